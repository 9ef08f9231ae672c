"""What the workload rules share: running a rule within a budget, and reading the values of operations.

A rule checks one of Jepsen's simple workloads, such as bank or set-full. It gets the history's calls (each an
invocation with its completion) and yields anomalies. In its `Evidence` it counts what it has checked, and records gaps.
The budget limits time and memory: `spend` raises Exhausted at a limit, and `paced` calls it regularly during a loop.
"""

from collections.abc import Callable, Hashable, Iterable, Iterator
from typing import Any

from fencepost.checkers.anomalies.function_names import Functions, wrong_shape
from fencepost.checkers.anomalies.report import Anomaly, AnomalyReport, report
from fencepost.checkers.core.budget import Budget, Exhausted, Unlimited, paced
from fencepost.checkers.core.decision import Evidence
from fencepost.checkers.linearizability.models.reading import done, hashable
from fencepost.histories.interpretation.negative_answers import NegativeAnswers
from fencepost.histories.pairing import INFO, OK, Call
from fencepost.histories.text.notation import literal

#: The gap of a history, or of one of its keys, without a successful read.
NO_READ = "nothing was tested: no read ever returned"
#: A read that fails with "not found" is a read of nil.
EMPTY_READS = NegativeAnswers({"read": None})
#: How many values an anomaly keeps in its data. The rest are only counted.
KEPT_VALUES = 32


class Check:
    """One run of a rule: its evidence so far, and the budget that its loops spend."""

    def __init__(self, budget: Budget) -> None:
        self.evidence = Evidence()
        self.spend = budget.spend

    def returned(self, calls: Iterable[Call], *functions: str) -> Iterator[Call]:
        """Yield the `ok` calls of these functions. Indeterminate calls are counted as left out."""
        for call in paced(calls, self.spend):
            if call.f in functions:
                if call.type == OK:
                    # A read of a large collection is expensive, so check the budget after each.
                    if isinstance(call.result, list | tuple | dict) and len(call.result) > KEPT_VALUES:
                        self.spend(1)
                    yield call
                elif call.type == INFO:
                    self.evidence.leave_out(f"indeterminate {call.f} operations")


#: Takes the calls under the model's function names, records its evidence, and yields the anomalies.
Rule = Callable[[list[Call], Check], Iterable[Anomaly]]


def run_rule(rule: Rule, functions: Functions, calls: Iterable[Call], budget: Budget | None) -> AnomalyReport:
    """Run a rule and return its report. If the budget runs out, the report has the anomalies found so far."""
    check = Check(budget or Unlimited())
    anomalies: list[Anomaly] = []
    try:
        check.spend(1)
        for anomaly in rule(functions.read(paced(calls, check.spend), check.evidence), check):
            anomalies.append(anomaly.in_one_line())
            check.spend(1)
    except Exhausted as exhausted:
        check.evidence.gap(f"not everything was looked at within {exhausted}")
    return report(anomalies, evidence=check.evidence)


def group_by_key(calls: Iterable[Call]) -> list[list[Call]]:
    """Group the calls by key, in order of first appearance."""
    members: dict[Hashable, list[Call]] = {}
    for call in calls:
        members.setdefault(hashable(call.key), []).append(call)
    return list(members.values())


def elements(call: Call) -> tuple[Any, ...]:
    """Return the elements of a read. Nil (Go's empty slice) has none. Raises HistoryError for other values."""
    if call.result is None:
        return ()
    if not isinstance(call.result, list | tuple | set | frozenset):
        raise wrong_shape(call, "give a list of elements", call.result)
    found: tuple[Any, ...] = hashable(call.result)
    return found


def as_map(value: Any) -> dict[Hashable, Any] | None:
    """Read a map, a list of [key, value], or a list whose positions are the keys. Return None for any other value."""
    if value is None or isinstance(value, dict):
        return value or {}
    if not isinstance(value, list | tuple):
        return None
    if not all(isinstance(item, list | tuple) and len(item) == 2 for item in value):
        return dict(enumerate(value))
    entries = {hashable(key): item for key, item in value}
    return entries if len(entries) == len(value) else None


def element_of(call: Call) -> Hashable:
    """The element that an operation inserts. Raises HistoryError if it has none."""
    element: Hashable = hashable(done(call))
    if element is None:
        raise wrong_shape(call, "have an element as its value (--field NAME=value reads another field)", None)
    return element


def is_final(call: Call) -> bool:
    """Whether the history marks a read as final, as Jepsen and Maelstrom do after the system has recovered."""
    return any(extra.get(field) for extra in (call.extra_invoke, call.extra_ok) for field in ("final?", "final"))


def named(call: Call) -> str:
    """Return the name of the operation in messages."""
    return f"operation {call.index} (process {call.process}, {call.type})"


def listed(values: Iterable[Any], total: int | None = None, limit: int = 8) -> str:
    """Format the first few values. `total` is the full count, if `values` holds only the first ones."""
    words = [literal(value) for value in values]
    more = (total or len(words)) - limit
    return ", ".join(words[:limit]) + (f" and {more} more" if more > 0 else "")
