"""Checking anybody's history against a model: read, paired, understood, checked within limits, and decided once.

A model is an object (linearizability) or a kind of history whose anomalies are looked for; `contracts` lists them.
"""

import gc
import os
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field, fields, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from fencepost.checkers.anomalies.model_aliases import MODEL_ALIASES, OTHER_NAMES
from fencepost.checkers.core.budget import Budget, Exhausted
from fencepost.checkers.core.decision import Evidence, decide
from fencepost.checkers.core.findings import INVALID
from fencepost.checkers.linearizability import compiled
from fencepost.checkers.linearizability.check import Engine, linearizable
from fencepost.checkers.linearizability.counterexample import Death, Frontier
from fencepost.checkers.linearizability.evidence import evidence_of
from fencepost.checkers.linearizability.models import MODELS, make_model
from fencepost.checkers.linearizability.operation import Operation
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.histories.errors import FencepostError, HistoryError, InputError
from fencepost.histories.escaping import printable
from fencepost.histories.formats import read_operations
from fencepost.histories.invocations import NO_REAL_TIME, with_invocations
from fencepost.histories.names import Names
from fencepost.histories.operations import NEMESIS, HistoryOp
from fencepost.histories.pairing import FAIL, Call, Clock, pair
from fencepost.histories.reading import Reading
from fencepost.histories.suggestions import did_you_mean
from fencepost.histories.understood import understood

if TYPE_CHECKING:
    from fencepost.checkers.anomalies.report import AnomalyModel

#: The limits look at the clock every so many lines while a history is read.
_LINES_A_LOOK = 1_000
#: What people, Jepsen and Porcupine call the models.
MODEL_WORDS = {
    "linearizable-register": ("cas-register",), "compare-and-set": ("cas-register",), "cas": ("cas-register",),
    "key-value": ("kv",), "map": ("kv",), "dict": ("kv",), "lock": ("mutex",), "append": ("list-append",),
    "elle": ("list-append", "rw-register"), "txn": ("list-append", "rw-register"), "wr": ("rw-register",),
    "log-append": ("log", "kafka"), "fifo": ("fifo-queue",),
}
#: The further fields that the anomaly models read.
_REGISTERS = ("sequential", "monotonic-reads", "read-your-writes", "monotonic-writes", "writes-follow-reads",
              "bounded-staleness")
_FIELDS = {"kafka": ("seek-to-beginning?", "rebalance-log"),
           **dict.fromkeys(_REGISTERS, ("version", "expected_version")),
           **dict.fromkeys(("pn-counter", "set-full"), ("final?", "final"))}
#: The models whose verdict does not depend on when operations began.
_TIMELESS = (*_REGISTERS[:-1], "bank", "long-fork", "unique-ids", "g2")


@dataclass(frozen=True, slots=True)
class Question:
    """What is to be judged, and by what.

    source: a path, or "-" for standard input. format: one of the formats' names; None: recognised.
    model: a contract's name.
    per_key: True: values are [key value] where there is no key field; False: the object as one whole; None: as the
        contract has it, and as True where every read is asked with [key nil].
    initial: the object's first content, plain data; None: the model's own.
    only: the functions to keep; empty: all.
    engine: which search (see `linearizable`).
    options: "name=value" of each option of the anomalies that are looked for (see `AnomalyModel`).
    explain: the report's `words` tell the whole counterexample.
    names: what `--field` and `--function` say.
    """

    source: Path | str
    model: str
    format: str | None = None
    per_key: bool | None = None
    initial: Any = None
    only: tuple[str, ...] = ()
    engine: Engine = "auto"
    options: tuple[str, ...] = ()
    explain: bool = False
    names: Names = field(default_factory=Names)

    @property
    def name(self) -> str:
        """What messages call the source."""
        return "standard input" if str(self.source) == "-" else str(self.source)


class _Watched:
    """A budget that tells a watch of the work."""

    def __init__(self, budget: Budget, watch: ProgressListener) -> None:
        self.memory_bytes = budget.memory_bytes
        self._budget = budget
        self._watch = watch
        self._explored = 0

    def spend(self, configurations: int) -> None:
        """See `Budget`."""
        self._budget.spend(configurations)
        if configurations:
            self._explored += configurations
            self._watch.at(self._explored)


def contracts() -> list[tuple[str, str]]:
    """Every contract's name and what it is, in one line each."""
    return [(kind.name, kind.summary) for kind in MODELS.values()] + [
        (name, model.description) for name, model in _anomaly_models().items()]


def _anomaly_models() -> "dict[str, AnomalyModel]":
    """By name; imported only where one may be meant, for they take as long as to judge a short history."""
    from fencepost.checkers.anomaly_models import ANOMALY_MODELS

    return ANOMALY_MODELS


@dataclass(slots=True)
class _Outcome:
    """What is known so far; it outlives a check that ends early."""

    data: dict[str, Any]
    evidence: Evidence = field(default_factory=Evidence)
    violated: bool = False
    is_read: bool = False


def judge(question: Question, budget: Budget, watch: ProgressListener = NO_PROGRESS) -> dict[str, Any]:
    """The report: `verdict`, `evidence`, `model`, `operations`, `engine`, `violations`, and more of the model's own.

    Raises InputError or HistoryError, in one line, for what cannot be checked.
    """
    question = replace(question, model=_model_name(question.model))
    options = _check_options(question)
    watched = _Watched(budget, watch)
    reading = Reading(question.names, lambda: watched.spend(0))
    outcome = _Outcome({"model": question.model, "history": question.name, "operations": 0, "engine": "none",
                        "violations": [], "words": "", "notes": []})
    ended = ""
    try:
        _check(question, options, reading, watched, watch, outcome)
    except Exhausted as exhausted:
        ended = f"undecided within {exhausted}"
    except MemoryError:
        ended = "the system has no more memory for this process"
    except HistoryError as error:
        raise HistoryError(f"{question.name} {error}" if str(error).startswith("line ") else str(error)) from None
    except Exception as error:
        if isinstance(error, FencepostError) or os.environ.get("FENCEPOST_TRACEBACK"):
            raise
        ended = (f"the checker raised {type(error).__name__}: {str(error)[:200]} (FENCEPOST_TRACEBACK=1 shows where; "
                 "please report it)")
    if ended and outcome.violated:
        outcome.data["words"] = "a violation was found, but the check ended before it could be explained"
    if ended:
        outcome.evidence.gap(ended if outcome.is_read else f"{ended}: the history is not yet read")
    evidence = Evidence.combined([Evidence({}, dict(reading.left_out), reading.gaps), outcome.evidence])
    data = outcome.data
    reasons = evidence.gaps if outcome.violated else evidence.reasons
    if reasons and not outcome.violated and not data.get("undecided") and not data.get("allowed"):
        data["words"] = "\n".join(map(printable, reasons))
    told = data["words"].splitlines()
    notes = [note for note in reasons if ended or printable(note) not in told] + reading.notes + data["notes"]
    return {"verdict": decide(outcome.violated, evidence), **data, "notes": [*dict.fromkeys(notes)],
            "evidence": {**evidence.to_json(), "gaps": reasons}}


def lines_as_checked(question: Question) -> list[HistoryOp]:
    """The lines of the history, with the functions named as the model names them. Raises as `read_operations` does."""
    lines = list(_lines(question, Reading(question.names)))
    if question.model not in MODELS:
        return lines
    ours = MODELS[question.model].read.name_of
    return [line if line.process == NEMESIS else line._replace(f=ours(line.f) or line.f) for line in lines]


def _lines(question: Question, reading: Reading) -> Iterator[HistoryOp]:
    return with_invocations(read_operations(question.source, question.format, reading=reading), reading)


def _check(
    question: Question, options: dict[str, Any], reading: Reading, budget: Budget, watch: ProgressListener,
        outcome: _Outcome
) -> None:
    with _uncollected():
        watch.begin("reading", "lines")
        calls = _calls(question, reading, watch)
    outcome.data["operations"], outcome.is_read = len(calls), True
    watch.begin("searching", "configurations")
    if question.model in MODELS:
        _linearizability(question, calls, reading, budget, outcome)
    else:
        _anomalies(question, calls, options, reading, budget, outcome)


def _model_name(name: str) -> str:
    """Our name for the model. Raises InputError."""
    if name in MODELS or name in OTHER_NAMES or name in _anomaly_models():
        return name if name in MODELS else OTHER_NAMES.get(name, name)
    theirs = next((theirs for theirs in MODEL_ALIASES if theirs.name == name and theirs.ours), None)
    if theirs is not None:
        raise InputError(f"--model {name}: there is no such model; for the {name} of {theirs.tool} use --model "
                         f"{theirs.ours} ({theirs.remark}); `fencepost check --models` lists them all")
    names = [known for known, _ in contracts()]
    raise InputError(f"--model {name}: there is no such model; "
                     f"{did_you_mean(name, names, listed_by='fencepost check --models', other_words=MODEL_WORDS)}")


def _check_options(question: Question) -> dict[str, Any]:
    """Refuse what cannot be judged before a long history is read; the options of the anomalies that are looked for."""
    if question.engine == "compiled" and not compiled.is_available():
        raise InputError("--engine compiled: it was not built here; install with a C compiler, or leave --engine out")
    if question.model not in MODELS:
        model = _anomaly_models()[question.model]
        options = model.read_options(question.options)
        if question.initial is not None:
            if "initial" not in model.options:
                raise InputError(f"--initial: {question.model} has no first content; leave --initial out")
            options["initial"] = question.initial
        if "implied_keys" in model.options:
            options.setdefault("implied_keys", True)
        return options
    if question.options:
        raise InputError(f"--option {question.options[0]}: {question.model} has no options")
    make_model(question.model, question.initial, question.per_key is False)
    return {}


def _calls(question: Question, reading: Reading, watch: ProgressListener) -> list[Call]:
    calls = pair(_watched(_lines(question, reading), reading, watch), question.name, reading.notes)
    reading.spend()
    if not question.only:
        return calls
    kept = [call for call in calls if call.f in question.only]
    missing = [f for f in question.only if all(call.f != f for call in kept)]
    if missing and calls:
        there = sorted({call.f for call in calls})
        raise InputError(f"--only {missing[0]}: {question.name} has no such function; it has {', '.join(there)}")
    reading.left_out["operations dropped by --only"] += len(calls) - len(kept)
    return kept


@contextmanager
def _uncollected() -> Iterator[None]:
    """All that a history is read into is kept, and all that is inferred from it: to look for garbage in these again and
    again costs half of the time."""
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.freeze()
            gc.enable()


def _watched(ops: Iterator[HistoryOp], reading: Reading, watch: ProgressListener) -> Iterator[HistoryOp]:
    for number, op in enumerate(ops, 1):
        if number % _LINES_A_LOOK == 0:
            reading.spend()
            watch.at(number)
        if op[3] == NEMESIS:  # by position: there are many
            reading.left_out["lines of the nemesis"] += 1
        yield op


def _linearizability(
    question: Question, calls: list[Call], reading: Reading, budget: Budget, outcome: _Outcome
) -> None:
    whole = question.per_key is False
    model = make_model(question.model, question.initial, whole)
    with _uncollected():
        operations = MODELS[question.model].read.read(calls, reading, question.per_key)
    outcome.evidence = evidence_of(operations, model, operations.failed)
    if reading.says_not_found and question.model in ("register", "cas-register") and _nil_after_write(operations):
        outcome.evidence.gap(f"a read found nothing after a write had returned, but in {question.model} a read of nil "
                             "matches any value; use --model etcd, where nil is a value")
    analysis = linearizable(
        operations, model, per_key=not whole, budget=budget, engine=question.engine, require_evidence=False)
    outcome.violated = analysis.verdict == INVALID
    if calls and calls[0].clock.unit > 1:
        analysis.deaths[:] = [(part, _timed(death, calls[0].clock)) for part, death in analysis.deaths]
    outcome.evidence.gap(*(f"undecided within {undecided.reason}" for undecided in analysis.undecided))
    data = analysis.to_json()
    del data["verdict"]
    outcome.data |= {**data, "words": analysis.explain() if question.explain else analysis.words(),
                     "operations": len(calls), "judged": analysis.operations}


def _nil_after_write(operations: Sequence[Operation]) -> bool:
    """Whether a read that returned nil was called after a write of a value to its key had returned."""
    written: dict[object, int] = {}
    for one in operations:
        if one.f == "write" and one.ret is not None and one.argument is not None:
            written[one.key] = min(one.ret, written.get(one.key, one.ret))
    return any(one.f == "read" and one.ret is not None and one.result is None
               and written.get(one.key, one.call) < one.call for one in operations)


def _timed(told: Any, clock: Clock) -> Any:
    """A counterexample, or a part of one, with the history's own times for moments."""
    if isinstance(told, Operation):
        return told._replace(call=clock.time(told.call), ret=None if told.ret is None else clock.time(told.ret))
    if isinstance(told, tuple):
        return tuple([_timed(part, clock) for part in told])
    if isinstance(told, Death | Frontier):
        return replace(told, **{field.name: _timed(getattr(told, field.name), clock) for field in fields(told)})
    return told


def _anomalies(
    question: Question, calls: list[Call], options: dict[str, Any], reading: Reading, budget: Budget, outcome: _Outcome
) -> None:
    with _uncollected():
        used = (*_FIELDS.get(question.model, ()), *options.get("transaction_order", ()))
        calls = understood(calls, reading, question.per_key, used)
        report = _anomaly_models()[question.model].analyse(calls, **options, budget=budget)
    outcome.violated, outcome.evidence = bool(report.kinds), report.evidence
    if not any(what.startswith("failed") for what in (*report.evidence.left_out, *report.evidence.checked)):
        reading.left_out["failed operations"] += sum(call.type == FAIL for call in calls)
    if NO_REAL_TIME in reading.gaps and not _needs_real_time(question.model, options):
        reading.gaps.remove(NO_REAL_TIME)
    data = report.to_json()
    del data["verdict"]
    anomalies = data.pop("anomalies")
    outcome.data |= {
        **data, "engine": "inference", "words": report.words(),
        "violations": [anomaly for anomaly in anomalies if anomaly["allowed"] is None],
        "allowed": [anomaly for anomaly in anomalies if anomaly["allowed"] is not None]}


def _needs_real_time(model: str, options: dict[str, Any]) -> bool:
    levels = [level.lower() for level in options.get("consistency_models", ())]
    if not levels or options.get("linearizable_keys") or any("realtime" in one for one in options.get("anomalies", ())):
        return model not in _TIMELESS
    return any(level.startswith(("strict", "strong", "pl-ss", "linear")) and "session" not in level for level in levels)
