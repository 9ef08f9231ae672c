"""`check_history`: the Python form of `fencepost check FILE --model NAME`. The command calls it too."""

import gc
import math
import time
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any
from weakref import WeakValueDictionary

from fencepost.checkers.core.claims import Claim
from fencepost.checkers.core.decision import Evidence, verdict_of
from fencepost.checkers.core.verdict import INVALID, Verdict, verdict_word
from fencepost.checkers.linearizability.analysis import Analysis, AnalysisDetails, Undecided
from fencepost.checkers.linearizability.check import Engine
from fencepost.checkers.linearizability.operation import Model
from fencepost.harness.results.checking.check import run_check
from fencepost.harness.results.checking.models import level_option, model_name
from fencepost.harness.results.checking.outcome import NO_ENGINE, CheckOutcome, CheckSummary
from fencepost.harness.results.checking.outcome_json import outcome_to_data
from fencepost.harness.results.checking.own_models import own_model
from fencepost.harness.results.checking.request import CheckRequest
from fencepost.harness.runtime import budget
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.histories.errors import InputError
from fencepost.histories.foreign.names import NameMapping
from fencepost.histories.foreign.recordings import RecordedHistory
from fencepost.histories.text.durations import as_seconds
from fencepost.histories.text.escaping import printable

#: The default limits.
TIMEOUT_S, MEMORY_BYTES = 60.0, 2 * 1024**3
#: The recordings that a test has saved and not checked, by their files. A check of the file is one of the recording.
SAVED_RECORDINGS = WeakValueDictionary[Path, RecordedHistory]()


@dataclass(frozen=True, slots=True)
class HistoryResult:
    """The result of `check_history`.

    verdict: `valid`, `invalid` or `unknown`. Only `valid` is true.
    evidence: what was checked, what was left out, and any reasons why the verdict cannot be `valid`.
    violations: each violation as plain data.
    data: the full report, as `fencepost check --json` prints it.
    """

    verdict: Verdict
    evidence: Evidence
    violations: list[dict[str, Any]]
    data: dict[str, Any]
    #: For a recording: the result of the search alone, which knows nothing of the gaps.
    _analysis: Analysis | None = field(default=None, repr=False, compare=False)
    _summary: CheckSummary = field(default_factory=CheckSummary, repr=False, compare=False)

    def words(self) -> str:
        """Return the reason for the verdict, followed by the notes."""
        return "\n".join(dict.fromkeys([*self._summary.words.splitlines(), *map(printable, self._summary.notes)]))

    def __bool__(self) -> bool:
        """Only a valid history is true, so that `assert check_history(...)` cannot pass by mistake."""
        return self.verdict == "valid"


def check_history(
    path: Path | str | Sequence[Path | str] | RecordedHistory,
    model: str | Model | type[Model],
    *,
    format: str | None = None,  # noqa: A002
    level: str | Iterable[str] = (),
    per_key: bool | None = None,
    initial: Any = None,
    only: Iterable[str] = (),
    fields: Mapping[str, str] | None = None,
    functions: Mapping[str, str] | None = None,
    options: Iterable[str] | Mapping[str, Any] = (),
    engine: Engine = "auto",
    timeout_s: float | str | None = TIMEOUT_S,
    memory_bytes: int | None = MEMORY_BYTES,
    explain: bool = False,
    watch: ProgressListener = NO_PROGRESS,
    report: Path | str | None = None,
    orders: bool = True,
) -> HistoryResult:
    """Check a history in any format, or a recording, against a built-in model or your own.

    path: a file (may be gzipped), a run directory, "-" for standard input, or what `exercise` has returned. A list of
        files is one history, if their operations have times.
    model: a name that `fencepost check --models` lists, an object or a class with `step`, or "FILE.py:Class".
    format, level, per_key, initial, only, engine, explain: like the command's options; `per_key=False` is `--whole`.
    fields, functions: like `--field` and `--function`, such as {"Payload": "value"}.
    options: like `--option`, such as ["exact=no"] or {"linearizable_keys": False}.
    timeout_s, memory_bytes: if one is exceeded, the verdict is `unknown`. None means no limit.
    watch: receives progress reports.
    report: where to write the HTML page, like `--report`.
    orders: with False, `violations` lack their legal orders, which are as long as the history.
    Raises InputError if the arguments or the history cannot be used.
    """
    if isinstance(options, Mapping):
        options = [f"{name}={_option_text(value)}" for name, value in options.items() if value is not None]
    own = own_model(model)
    name = model_name(str(model)) if own is None else ""
    if levels := _texts(level):
        if own is not None:
            raise InputError("--level: your model is checked for linearizability; remove --level")
        options = [*_texts(options), level_option(name, levels)]
    request = CheckRequest(
        source=_source(path),
        model=name,
        own=own,
        orders=orders,
        format=format,
        per_key=per_key,
        initial=initial,
        only=_texts(only),
        engine=engine,
        options=_texts(options),
        explain=explain,
        names=NameMapping(fields, functions),
    )
    outcome = _checked(request, timeout_s, memory_bytes, watch, report)
    verdict = verdict_word(outcome.verdict)
    data: dict[str, Any] = outcome_to_data(outcome) | {"verdict": verdict}
    analysis = None if outcome.searched is None or not outcome.is_recording else outcome.searched.analysis
    result = HistoryResult(verdict, outcome.evidence, data["violations"], data, analysis, outcome.summary)
    if isinstance(path, RecordedHistory):
        concluded: HistoryResult = path.concluded(result)
        return concluded
    for file in [path] if isinstance(path, str | Path) else path:
        if (recording := SAVED_RECORDINGS.pop(Path(file).resolve(), None)) is not None:
            result = recording.concluded(result)
    return result


def _checked(
    request: CheckRequest,
    timeout_s: float | str | None,
    memory_bytes: int | None,
    watch: ProgressListener,
    report: Path | str | None,
) -> CheckOutcome:
    """Check the history, and write its page if the user has asked for one. Raises InputError."""
    if report is not None:
        from fencepost.harness.results.report import history_report

        history_report.check_request(Path(report), request)
    started_s = time.monotonic()
    was_frozen = gc.get_freeze_count() > 0
    try:
        outcome = run_check(
            request, budget.WallBudget(None if timeout_s is None else as_seconds(timeout_s), memory_bytes), watch
        )
        summary = outcome.summary
        summary.elapsed_s = round(time.monotonic() - started_s, 3)
        if report is not None and summary.engine == NO_ENGINE:
            summary.notes.append("no report was written, because the check did not finish")
        elif report is not None:
            watch.begin(f"writing the report of {request.name}", limit_s=math.inf)
            history_report.write_history_report(Path(report), request, outcome)
    finally:
        if not was_frozen:
            gc.unfreeze()  # reading freezes all objects, and the caller's garbage must be collected again
    return outcome


def with_claims(result: HistoryResult, claims: Sequence[Claim]) -> HistoryResult:
    """Return the result that a history has together with further claims."""
    gaps = [gap.message for claim in claims for gap in claim.gaps]
    if not gaps:
        return result
    every = [*map(Claim.from_json, result.data["claims"]), *claims]
    verdict, evidence = verdict_word(verdict_of(every)), Evidence.combined([result.evidence, Evidence(gaps=gaps)])
    summary = result._summary if verdict == INVALID else replace(result._summary, words="\n".join(evidence.gaps))
    data = result.data | {"verdict": verdict, "words": summary.words, "evidence": evidence.to_json()}
    data["claims"] = [claim.to_json() for claim in every]
    return replace(result, verdict=verdict, evidence=evidence, data=data, _summary=summary)


class _AnalysisWithoutSearch(Analysis):
    """The result of an anomaly model or of a system that has failed, for the callers of `Recording.check`."""

    def __init__(self, result: HistoryResult) -> None:
        summary = summary_of(result)
        super().__init__(result.verdict, summary.operations, AnalysisDetails([], [], 0, summary.engine))
        self._result = result

    def words(self) -> str:
        return self._result.words()

    def explain(self) -> str:
        return self._result.words()

    def to_json(self) -> dict[str, Any]:
        return self._result.data


def summary_of(result: HistoryResult) -> CheckSummary:
    """Return what is printed about a check."""
    return result._summary


def analysis_of(result: HistoryResult) -> Analysis:
    """Return the result of a recording as `linearizable` would, with its gaps."""
    search = result._analysis
    if search is None or result.verdict == INVALID != search.verdict:
        return _AnalysisWithoutSearch(result)
    if search.verdict == result.verdict:
        return search
    undecided = [Undecided(None, search.operations, 0, 0, f"the plan, because {gap}") for gap in result.evidence.gaps]
    return Analysis(result.verdict, search.operations, AnalysisDetails([], undecided, search.explored, search.engine))


def _source(
    path: Path | str | Sequence[Path | str] | RecordedHistory,
) -> Path | str | tuple[Path, ...] | RecordedHistory:
    if isinstance(path, str | RecordedHistory) or not isinstance(path, Sequence):
        return path
    if not path:
        raise InputError("there is no history to check; name at least one file")
    return tuple(map(Path, path)) if path[1:] else path[0]


def _option_text(value: object) -> str:
    return ",".join(map(str, value)) if isinstance(value, Iterable) and not isinstance(value, str) else str(value)


def _texts(given: Iterable[str]) -> tuple[str, ...]:
    return (given,) if isinstance(given, str) else tuple(given)
