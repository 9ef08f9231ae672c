"""Bounded staleness: a read may return an old value, up to a maximum age.

Method of Golab, Li and Shah, "Analyzing consistency properties for fun and profit" (PODC 2011): move the start of every
read earlier by the bound. The history is within the bound exactly if it is then linearizable. Writes and
compare-and-sets keep their intervals. The unit is that of the history's times, or line positions if it has no times.

    write(1) over [0, 1], write(2) over [2, 3], read() -> 1 over [10, 11]        older than 6, not older than 7
"""

from collections.abc import Hashable, Iterable, Sequence
from typing import Any

from fencepost.checkers.anomalies.report import Anomaly, AnomalyModel, AnomalyReport, report
from fencepost.checkers.anomalies.weak_consistency.registers import FUNCTIONS, read_gaps
from fencepost.checkers.core.budget import Budget, Exhausted, Unlimited, paced
from fencepost.checkers.core.decision import Evidence
from fencepost.checkers.linearizability import Analysis, Model, Operation, linearizable
from fencepost.checkers.linearizability.counterexample import plain_value
from fencepost.checkers.linearizability.models import MODELS as OBJECTS
from fencepost.checkers.linearizability.models import make_model
from fencepost.histories.errors import InputError
from fencepost.histories.foreign.logical_time import PLAIN_CLOCK, Clock
from fencepost.histories.formats.times import FIRST_TIME
from fencepost.histories.pairing import INFO, OK, Call
from fencepost.histories.text.notation import literal

NAME = "bounded-staleness"

_READS = ("read", "sync-read")


def within(operations: Iterable[Operation], bound: int, clock: Clock = PLAIN_CLOCK) -> list[Operation]:
    """Return the operations with each read starting `bound` earlier.

    clock: converts `call` and `ret` to the history's times, in whose unit the bound is given.
    """
    if not bound:
        return list(operations)

    def earlier(read: Operation) -> Operation:
        return read._replace(call=max(clock.moment(clock.time(read.call) - bound), FIRST_TIME))

    return [earlier(operation) if operation.f in _READS else operation for operation in operations]


def analyse(
    calls: Sequence[Call],
    initial: Any = None,
    staleness: int | None = None,
    budget: Budget | None = None,
    negative_answers: str | None = None,
) -> AnomalyReport:
    """Check that no read is older than `staleness`. Without a bound, a note gives the age of the oldest read.

    budget: the limits on work, time and memory; None for no limit. Beyond them the verdict is `unknown`.
    negative_answers: "check" or "ignore", like the option of `fencepost check`.

    Raises HistoryError if this is not a register history, and InputError for a negative bound.
    """
    if staleness is not None and staleness < 0:
        raise InputError(f"staleness={staleness}: the bound cannot be negative; give 0 or more")
    evidence, limits = Evidence(), budget or Unlimited()
    anomalies: list[Anomaly] = []
    notes = []
    try:
        calls = FUNCTIONS.read(paced(calls, limits.spend), evidence, initial, negative_answers)
        versioned = any(call.type == OK and call.extra_ok.get("version") is not None for call in calls)
        name = "versioned-register" if versioned else "cas-register"
        model, operations = make_model(name, initial), OBJECTS[name].read(paced(calls, limits.spend))
        clock = calls[0].clock if calls else PLAIN_CLOCK
        times = [time for operation in operations for time in (operation.call, operation.ret) if time is not None]
        longest = clock.time(max(times, default=0)) - clock.time(min(times, default=0)) + 1
        bound = longest if staleness is None else staleness
        analysis = linearizable(within(operations, bound, clock), model, budget=budget)
        anomalies = _anomalies(analysis, calls, staleness)
        if analysis.undecided:
            raise Exhausted(analysis.undecided[0].reason)
        _count(calls, evidence)
        evidence.gap(*read_gaps(calls, initial, may_lag=staleness is None and not anomalies))
        if staleness is None and not anomalies and not evidence.reasons:
            oldest = _oldest(operations, model, longest, clock, limits)
            notes.append(f"no read is older than {oldest}, in the unit of the history's times")
    except Exhausted as exhausted:
        evidence.gap(f"the age of the oldest read was not found within {exhausted}")
    return report(anomalies, notes=notes, evidence=evidence)


def _count(calls: Sequence[Call], evidence: Evidence) -> None:
    for call in calls:
        if call.f in _READS and call.type == INFO:
            evidence.leave_out("indeterminate read operations")
        elif call.f in _READS and call.type == OK:
            evidence.check("reads")


def _oldest(operations: list[Operation], model: Model, longest: int, clock: Clock, budget: Budget) -> int:
    """Return the smallest bound that all keys satisfy, at most `longest`. Raises Exhausted if the budget runs out."""
    oldest = 0
    by_key: dict[Hashable, list[Operation]] = {}
    for operation in operations:
        by_key.setdefault(operation.key, []).append(operation)
    for key, _ in _decided(operations, model, budget).counterexamples:
        # Most keys satisfy the bound of the earlier keys, so try that first.
        low, high, middle = oldest, longest, oldest
        while low < high:
            budget.spend(0)
            if _decided(within(by_key[key], middle, clock), model, budget).counterexamples:
                low = middle + 1
            else:
                high = middle
            middle = (low + high) // 2
        oldest = low
    return oldest


def _decided(operations: list[Operation], model: Model, budget: Budget) -> Analysis:
    analysis = linearizable(operations, model, budget=budget)
    if analysis.undecided:
        raise Exhausted(analysis.undecided[0].reason)
    return analysis


def _anomalies(analysis: Analysis, calls: Sequence[Call], staleness: int | None) -> list[Anomaly]:
    anomalies = []
    indexes: dict[tuple[Hashable, int | None], list[int]] = {}
    if analysis.counterexamples:
        for call in calls:
            indexes.setdefault((call.process, call.ret), []).append(call.index)
    for key, counterexample in analysis.counterexamples:
        words = f"is older than {staleness}" if staleness is not None else "is impossible with any staleness"
        where = "" if key is None else f"key {literal(key)}: "
        culprit = next(
            (
                operation
                for operation in (counterexample.operation, *reversed(counterexample.related))
                if operation.f in _READS
            ),
            counterexample.operation,
        )
        reasons = "; ".join(counterexample.reasons)
        returned = None if culprit.ret is None else calls[0].clock.time(culprit.ret)
        found = indexes.get((culprit.process, culprit.ret), ())
        who = f"process {culprit.process}" + "".join(f" (:index {index})" for index in found[:1])
        message = f"{where}{culprit.words()} by {who}, returned at {returned}, {words}: {reasons}"
        anomalies.append(Anomaly(NAME, message, tuple(found), {"key": plain_value(key)}).in_one_line())
    return anomalies


MODEL = AnomalyModel(
    "registers whose reads may be stale, up to a bound",
    analyse,
    options={
        "initial": "the initial value of every key",
        "staleness": "the bound, in the history's time unit; without it, the oldest read's age is reported",
    },
    kinds={NAME: "The history is not linearizable even if every read begins earlier by the bound."},
    functions=FUNCTIONS,
)
