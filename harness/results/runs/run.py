"""One run: spec -> cluster -> history -> checkers -> verdict. The result is a pure function of the spec.

The spec describes the cluster, its faults and its workload. An `Execution` simulates it, and records the history. A
claim is something that the run was to show, and a gap is a reason why it has not: with a gap, a run without violations
is unknown. The module also turns a result into the data of `results.json`, and stores it.
"""

import traceback
from dataclasses import asdict, dataclass, field, replace
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any, Generic, TypeVar, cast

from fencepost.checkers.core.claims import Claim
from fencepost.checkers.core.conclusion import Conclusion
from fencepost.checkers.core.decision import Evidence
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.verdict import INVALID, UNKNOWN, VALID, Verdict, verdict_word
from fencepost.checkers.kafka.run.requested_faults import injected_faults
from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.checkers.suite.conclusion import conclude
from fencepost.checkers.suite.layers import Layer, layer_of
from fencepost.checkers.suite.requested import with_claims
from fencepost.harness.results.analysis.causes import Causes
from fencepost.harness.results.analysis.coverage import Coverage, coverage
from fencepost.harness.results.analysis.outages.measurement import outages
from fencepost.harness.results.analysis.outages.totals import OutageStats
from fencepost.harness.results.analysis.sentences import fenced_requests
from fencepost.harness.results.analysis.skips import skipped_faults
from fencepost.harness.results.runs.cluster_under_test import cluster_under_test
from fencepost.harness.results.runs.fingerprint import written_by
from fencepost.harness.results.runs.known_flaws import add_flaws, confirm_flaws, doubt_about
from fencepost.harness.results.runs.online_checker import OnlineChecker
from fencepost.harness.results.violations.explanation import Explanation
from fencepost.harness.results.violations.reported import ReportedViolation, violations_in, violations_of
from fencepost.harness.runtime.gc_tuning import infrequent_gc
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.simulation.procedures.execution import execution_of
from fencepost.histories.errors import InputError
from fencepost.histories.header import Header
from fencepost.histories.recorder import digest
from fencepost.histories.store import RESULTS, RunWriter, read_json, run_file
from fencepost.histories.text.durations import seconds
from fencepost.histories.user_rule import UserRule

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Iterator, Sequence

    from fencepost.harness.simulation.spec import RunSpec
    from fencepost.histories.event import Event

#: The checkers get events in batches, because switching between model and checkers at every event slows both.
_SEARCH_BATCH_EVENTS = 512
#: The interval, in virtual time, at which `injects_no_fault` inspects the history.
_STEP_US = 500_000
#: Later violations of a rule mostly repeat the first. So only the first of each key gets steps, for this many keys.
_EXPLAINED_PER_RULE = 3

T = TypeVar("T")
R = TypeVar("R", bound="RunResult")


@dataclass(frozen=True, slots=True)
class Crash:
    """An exception in the model itself, with its location and virtual time. The run's verdict is `unknown`."""

    error: str
    where: str
    time_us: int
    details: str

    def words(self) -> str:
        """Describe the crash in one line."""
        return f"the model crashed at {seconds(self.time_us)}: {self.error} in {self.where}"


class Deferred(Generic[T]):
    """A descriptor for a field that may be given as a `partial`. That is called when the field is first read."""

    def __init__(self, default: T | partial[T]) -> None:
        self._default = default

    def __set_name__(self, _: type, name: str) -> None:
        self._name = name

    def __get__(self, result: "RunResult | None", _: type | None = None) -> T:
        if result is None:  # `dataclass` asks for the default
            return cast("T", self._default)
        own = vars(result)
        if isinstance(own[self._name], partial):
            own[self._name] = own[self._name]()
        return cast("T", own[self._name])

    def __set__(self, result: "RunResult", value: T | partial[T]) -> None:
        vars(result)[self._name] = value


@dataclass
class RunResult:
    """The result of a run.

    verdict: `valid`, `invalid` or `unknown`. Only `valid` is true.
    spec: the complete spec, with the generated faults and workload.
    digest: the hash of the history.
    kernel_events: the number of callbacks that the scheduler ran.
    stopped_at: the number of events after which `until_failure` stopped the run, or None if it ran to its end.
    away: the downtime of the services that clients need.
    evidence: what was checked and what was left out; its `reasons` say why the verdict cannot be `valid`.
    explained: the fields that explain each violation, by its position in `report`, once they are known.
    gaps: the reasons of `evidence`, with their kinds.
    claims: what the run was to show, and whether each held, was violated, was waived or is open.
    flaws_by_rule: as released, the ids of the flaws behind each rule that was traced; empty if none explains it.
    """

    spec: "RunSpec"
    header: Header
    events: "Sequence[Event]"
    results: list[Result]
    verdict: Verdict
    coverage: Deferred[Coverage] = Deferred(partial(Coverage))
    kernel_events: int = 0
    end_us: int = 0
    crash: Crash | None = None
    stopped_at: int | None = None
    notes: list[str] = field(default_factory=list)
    run_directory: Path | None = None
    away: Deferred[OutageStats] = Deferred(partial(OutageStats))
    digest: Deferred[str] = Deferred("")
    evidence: Evidence = field(default_factory=Evidence)
    explained: dict[int, Explanation] = field(default_factory=dict)
    gaps: "Sequence[Gap]" = ()
    claims: "Sequence[Claim]" = ()
    flaws_by_rule: dict[str, tuple[str, ...]] = field(default_factory=dict)

    def __post_init__(self) -> None:
        self.verdict = verdict_word(self.verdict)
        if not vars(self)["digest"]:
            self.digest = partial(digest, self.events)

    def __bool__(self) -> bool:
        """Whether the verdict is `valid`, so that `assert run(spec)` checks the run."""
        return self.verdict == VALID

    @property
    def conclusion(self) -> Conclusion:
        """The verdict with its claims, gaps and evidence."""
        return Conclusion(self.verdict, self.claims, self.gaps, self.evidence)

    def under_test(self) -> dict[str, Any]:
        """Return the configuration of the cluster under test, as JSON data."""
        cluster = cluster_under_test(self.spec)
        is_real = bool(self.header.release)
        return (replace(cluster, model=None) if is_real else cluster).to_data()


def run(
    spec: "RunSpec",
    *,
    until_failure: bool = False,
    until_rules: "Collection[str]" = (),
    watch: ProgressListener = NO_PROGRESS,
    is_one_of_many: bool = False,
) -> RunResult:
    """Run a spec and check its history.

    until_failure: stop at the first violation that a checker detects during the run.
    until_rules: stop only at a violation of one of these rules.
    watch: receives progress reports.
    is_one_of_many: the run need not inject each kind of fault that `draw_from` names, because other runs may.
    Raises InputError if the spec cannot be run. An exception in the model is returned in `crash`, not raised.
    """
    with infrequent_gc():
        execution = _begin(spec, is_one_of_many).with_progress(watch)
        checker = OnlineChecker(execution, until_rules) if until_failure or until_rules else None
        crash = drive(execution)
        result = _result(execution, None if checker is None else checker.results(), crash, checker, watch)
    if result.verdict == INVALID and (gap := doubt_about(result.spec, lambda other: run(other).verdict == INVALID)):
        result.verdict, result.gaps = verdict_word(UNKNOWN), (gap, *result.gaps)
        result.evidence.gaps.insert(0, gap.message)
    return result


def run_seeking(spec: "RunSpec", rules: "Collection[str]") -> RunResult:
    """A faster `run(until_rules=rules)` for searches in which few runs fail. It stops a little after the violation."""
    with infrequent_gc():
        return end_search_run(_begin(spec, is_one_of_many=True), rules)


def begin_search_run(spec: "RunSpec") -> Execution:
    """Return a run of a campaign, not yet advanced. It counts the refusals of its fencing checks."""
    return _begin(spec, is_one_of_many=True, counts_refusals=True)


def end_search_run(execution: Execution, rules: "Collection[str] | None") -> RunResult:
    """Perform and check a run that has not been advanced.

    rules: stop a little after a violation of one of these, or of any rule if it is empty. None never stops early.
    """
    checker = None if rules is None else OnlineChecker(execution, rules, _SEARCH_BATCH_EVENTS)
    crash = drive(execution)
    return _result(execution, None if checker is None else checker.results(), crash, checker)


def run_until_broken(spec: "RunSpec", rule: str, until_us: int | None = None) -> RunResult | None:
    """Run a spec until it violates the rule. Return None if it does not, or if the model crashes.

    until_us: the virtual time at which to give up. Use None for a rule that is checked only at the end of a run.
    Raises InputError if the spec cannot be run.
    """
    with infrequent_gc():
        execution = _begin(spec)
        checker = OnlineChecker(execution, (rule,))
        crash = drive(execution, until_us)
        if crash is not None or not (checker.failed or execution.finished):
            return None
        results = checker.results()
        if not any(violation.rule == rule for result in results for violation in result.violations):
            return None
        return _result(execution, results, None, checker)


def injects_no_fault(spec: "RunSpec") -> bool:
    """Return whether every fault of the spec is skipped; False if the model crashes. Runs up to the first fault."""
    execution = execution_of(spec)
    for until_us in range(_STEP_US, execution.phases.heal_us + _STEP_US, _STEP_US):
        if drive(execution, until_us) is not None or injected_faults(execution.recorder.events):
            return False
    return True


def finish(
    make: "Callable[..., R]",
    header: Header,
    events: "Sequence[Event]",
    gaps: "Iterable[Gap]" = (),
    *,
    results: list[Result] | None = None,
    watch: ProgressListener = NO_PROGRESS,
) -> R:
    """Check a history and return the result. Every run ends here: simulated, real, or that of an application.

    make: a class of results, with the fields that do not follow from the history already bound, such as `spec`.
    gaps: what the caller knows against VALID.
    results: those of checkers that have read the events during the run.
    """
    results = check_events(header, events, watch) if results is None else results
    conclusion = conclude(header, events, results, gaps)
    return make(
        header=header,
        events=events,
        results=results,
        verdict=conclusion.verdict,
        evidence=conclusion.evidence,
        gaps=conclusion.gaps,
        claims=conclusion.claims,
        coverage=partial(coverage, events),
    )


def check_events(
    header: Header, events: "Sequence[Event]", watch: ProgressListener, user_rules: "Sequence[UserRule]" = ()
) -> list[Result]:
    """Run all checkers over a complete history."""
    return run_checkers(
        header, events if watch is NO_PROGRESS else _with_progress(events, watch), user_rules=user_rules
    )


def _with_progress(events: "Sequence[Event]", watch: ProgressListener) -> "Iterator[Event]":
    watch.begin("checking", "events", len(events))
    yield from watch.each(events)
    watch.begin("checking the clients' operations")


def _begin(spec: "RunSpec", is_one_of_many: bool = False, counts_refusals: bool = False) -> Execution:
    """Return the run, not yet advanced, with its claims in its header."""
    execution = execution_of(spec, is_one_of_many, counts_refusals)
    execution.header = with_claims(execution.header)
    return execution


def drive(execution: Execution, until_us: int | None = None) -> Crash | None:
    """Run to the end or to `until_us`. Return the crash if the model raised an exception."""
    try:
        if until_us is None:
            execution.run_to_end()
        else:
            execution.run_until(until_us)
    except Exception as error:
        return _crash(error, execution.cluster.now_us)
    return None


def _result(
    execution: Execution,
    results: list[Result] | None,
    crash: Crash | None,
    checker: OnlineChecker | None,
    watch: ProgressListener = NO_PROGRESS,
) -> RunResult:
    # The cluster is full of cycles. Without its reference, the history is freed without the slow cycle collector.
    events, execution.recorder.events = execution.recorder.events, []
    gaps = [] if crash is None else [Gap(GapKind.CRASH, crash.words())]
    if crash is None and not execution.finished and not any(result.violations for result in results or ()):
        gaps.append(Gap(GapKind.UNFINISHED, "the run was stopped before its end"))
    make = partial(
        RunResult,
        execution.spec,
        kernel_events=execution.cluster.simulation.scheduler.events,
        end_us=execution.cluster.now_us,
        crash=crash,
        away=partial(_downtime, execution.header, events),
        stopped_at=len(events) if checker is not None and checker.failed else None,
    )
    if results is None:
        results = check_events(execution.header, events, watch, execution.spec.user_rules)
    result = finish(make, execution.header, events, gaps, results=results, watch=watch)
    confirm_flaws(execution.spec, result.results, _passes)
    return result


def _passes(spec: "RunSpec") -> bool:
    execution = _begin(replace(spec, user_rules=()), is_one_of_many=True)
    if drive(execution) is not None:
        return False
    return bool(finish(partial(RunResult, spec), execution.header, execution.recorder.events))


def _downtime(header: Header, events: "Sequence[Event]") -> OutageStats:
    return OutageStats.of(outages(header, events))


def store_run(
    result: RunResult,
    store: Path,
    not_modelled: "Sequence[str]" = (),
    name: str | None = None,
    test: str | None = None,
    shrunk_from: str | None = None,
) -> Path:
    """Write a run into the store and return its directory. The default name is that of the spec.

    test: the id of the test that made the run. The run then replaces the earlier run of this test, not of this spec.
    shrunk_from: the digest of the run that this one was shrunk from.
    Raises StoreError.
    """

    def is_of_test(directory: Path) -> bool:
        try:
            results = read_json(run_file(directory, RESULTS))
        except InputError:
            return False
        return isinstance(results, dict) and results.get("test") == test

    data = report(result, not_modelled)
    if test is not None:
        data["test"] = test
    if shrunk_from is not None:
        data["shrunk_from"] = shrunk_from
    with RunWriter(
        store, name or result.spec.name, result.spec.to_data(), None if test is None else is_of_test
    ) as writer:
        writer.history(result.header, result.events)
        result.run_directory = writer.finish(data, result.spec.replay_command)
    return result.run_directory


def report(result: RunResult, not_modelled: "Sequence[str]" = ()) -> dict[str, Any]:
    """Return the verdict with its evidence, as written to `results.json` and printed by `--json`."""
    data = verdict_report(
        result.conclusion, result.digest, result.header, result.events, result.results, result.explained
    )
    data = {
        "verdict": data.pop("verdict"),
        "digest": data.pop("digest"),
        "mode": result.spec.mode,
        "seed": result.spec.seed,
        "bugs": list(result.spec.bugs),
        **data,
        "coverage": result.coverage.to_data(),
        "away": result.away.to_data(),
        "skipped": _skipped(result),
        "fenced": fenced_requests(result.header, result.events),
        "not_modelled": list(not_modelled),
        "virtual_us": result.end_us,
        "kernel_events": result.kernel_events,
        "judged": result.under_test(),
        "written_by": written_by(),
    }
    add_flaws(violations_in(data), result.spec, result.flaws_by_rule)
    if result.stopped_at is not None:
        data["stopped_at"] = result.stopped_at
    if result.crash is not None:
        data["crash"] = asdict(result.crash)
    return data


def _skipped(result: RunResult) -> list[dict[str, Any]]:
    ended = result.crash is None and result.stopped_at is None
    return skipped_faults(result.spec.schedule, result.events, result.spec.duration_us, ended)


def verdict_report(
    conclusion: Conclusion,
    digest_: str,
    header: Header,
    events: "Sequence[Event]",
    results: "Sequence[Result]",
    explained: dict[int, Explanation] | None = None,
) -> dict[str, Any]:
    """Return the part of a report that any history has: verdict, violations, expected losses and checkers' notes.

    explained: as in `RunResult`; the violations that it lacks are added.
    """
    violations = _explained_violations(header, events, results, {} if explained is None else explained)
    excused = [
        {
            "rule": loss.rule,
            "checker": result.checker,
            "reason": loss.reason,
            "message": loss.message,
            "events": list(loss.events),
        }
        for result in results
        for loss in result.excused
    ]
    checkers = [
        {"checker": one.checker, "verdict": one.verdict, "counts": dict(one.counts), "notes": list(one.notes)}
        for one in results
    ]
    return {
        "verdict": conclusion.verdict,
        "digest": digest_,
        "events": len(events),
        "violations": violations,
        "excused": excused,
        "unchecked": [
            {"rule": rule, "checker": result.checker, "reason": reason, "count": number}
            for result in results
            for (rule, reason), number in result.unchecked.items()
        ],
        "checkers": checkers,
        **conclusion.to_json(),
    }


def _explained_violations(
    header: Header, events: "Sequence[Event]", results: "Sequence[Result]", explained: dict[int, Explanation]
) -> list[ReportedViolation]:
    causes, violations = Causes(header, events), violations_of(results)
    keys_by_rule: dict[str, list[str | None]] = {}
    for position, violation in enumerate(violations):
        explained_keys = keys_by_rule.setdefault(violation.rule, [])
        is_new = violation.key not in explained_keys and len(explained_keys) < _EXPLAINED_PER_RULE
        if is_new:
            explained_keys.append(violation.key)
        if position not in explained:
            explained[position] = _explanation(causes, violation) if is_new else Explanation()
        violation.explanation = explained[position]
        if header.target is not None:
            violation.faults = causes.faults(violation) if is_new else []
    return violations


def _explanation(causes: Causes, violation: ReportedViolation) -> Explanation:
    steps = causes.steps(violation)
    # A mistake of a user's program is no decision of a server.
    if not steps or layer_of(violation.rule, violation.checker) is Layer.PROGRAM:
        return Explanation(steps)
    return Explanation(steps, is_about_servers=True, before=causes.before(violation, steps))


def _crash(error: Exception, time_us: int) -> Crash:
    frames = traceback.extract_tb(error.__traceback__)
    last = frames[-1]
    where = f"{'/'.join(Path(last.filename).parts[-2:])} line {last.lineno} ({last.name})"
    return Crash(f"{type(error).__name__}: {error}", where, time_us, "".join(traceback.format_exception(error)))
