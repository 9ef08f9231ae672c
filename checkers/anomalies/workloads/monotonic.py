"""The workload `monotonic` of TiDB's Jepsen tests: transactions increment one counter, or read several.

    inc(0) -> {0: 5}, read() -> {0: 5, 1: 7}, read() -> {0: 5, 1: 8}        allowed
    read() -> {0: 5, 1: 8} beside read() -> {0: 6, 1: 7}                    cycle: each saw a newer value than the other

Counters only grow, so their values order the transactions. So do the processes, real time, and TiDB's timestamps in the
field `txn-info`. These orders must not form a cycle. An increment returns the new value, or {} if it has not read it.
A counter that does not exist yet is -1 or nil.
"""

from collections import Counter
from collections.abc import Hashable, Iterable, Iterator, Sequence
from functools import partial
from itertools import pairwise
from typing import Any, NamedTuple

from fencepost.checkers.anomalies.function_names import READS, Functions, wrong_shape
from fencepost.checkers.anomalies.report import CONTRADICTION, Anomaly, AnomalyModel, AnomalyReport
from fencepost.checkers.anomalies.transactions.graph import strong_components
from fencepost.checkers.anomalies.workloads.findings import NO_READ, Check, as_map, group_by_key, named, run_rule
from fencepost.checkers.core.budget import Budget, Spend, paced
from fencepost.checkers.linearizability.models.reading import hashable
from fencepost.histories.pairing import FAIL, Call
from fencepost.histories.text.notation import key_name
from fencepost.histories.text.plurals import count

_FUNCTIONS = Functions("this workload", {"inc": ("increment",), "read": READS})
_ABSENT = -1


class _Transaction(NamedTuple):
    """A successful call, with the value that it read or wrote for each counter."""

    call: Call
    values: dict[Hashable, int]

    def did(self, key: Hashable) -> str:
        return f"{'read' if self.call.f == 'read' else 'wrote'} {key_name(key)} = {self.values[key]}"

    def rank(self, key: Hashable) -> int:
        """Return the transaction's position among those on this counter. The write of a value precedes its reads."""
        return 2 * self.values[key] + (1 if self.call.f == "read" else 0)

    def timestamp(self, name: str) -> int | None:
        details = self.call.extra_ok.get("txn-info")
        timestamp = details.get(name) if isinstance(details, dict) else None
        return timestamp if type(timestamp) is int and timestamp > 0 else None


class _Span(NamedTuple):
    """Where a transaction begins and ends in one order. It precedes those that begin after its end."""

    transaction: int
    begin: int | None
    end: int | None


def analyse(calls: Iterable[Call], *, real_time: bool = True, budget: Budget | None = None) -> AnomalyReport:
    """Find the transactions that saw the counters in contradictory orders, and the increments that were lost.

    real_time: whether a transaction must see all that completed before it began, and not only those of its process.
    Raises HistoryError if a result is not a map of counters to integers.
    """
    return run_rule(partial(_findings, real_time), _FUNCTIONS, calls, budget)


def _findings(real_time: bool, calls: list[Call], check: Check) -> Iterator[Anomaly]:
    for group in group_by_key(calls):
        transactions = [_Transaction(call, _values(call)) for call in check.returned(group, "inc", "read")]
        reads = sum(1 for call, values in transactions if call.f == "read" and values)
        check.evidence.check("reads", reads)
        versions = dict.fromkeys(version for _, values in transactions for version in values.items())
        if not reads:
            check.evidence.gap(NO_READ)
        elif len(versions) == len({key for key, _ in versions}):
            check.evidence.gap("nothing was tested: no counter was seen with two values")
        yield from _repeated_writes(paced(transactions, check.spend))
        yield from _excess(transactions, group)
        yield from _cycles(transactions, real_time, check.spend)
        if real_time:
            yield from _missed_increments(transactions, check.spend)


def _values(call: Call) -> dict[Hashable, int]:
    if call.f == "inc" and not isinstance(call.result, dict) and call.result in (None, call.argument):
        return {}
    values = as_map(call.result)
    if values is None or not all(value is None or type(value) is int for value in values.values()):
        raise wrong_shape(call, "give a map of counters to whole numbers", call.result)
    asked = dict.fromkeys(call.argument) if call.f == "read" and isinstance(call.argument, dict) else {}
    return {_counter(key): _ABSENT if value is None else value for key, value in (asked | values).items()}


def _counter(key: Any) -> Hashable:
    """Return a counter's key, with a string of digits converted to an integer.

    JSON writes the counter 3 as "3" where it is the key of a map.
    """
    return int(key) if isinstance(key, str) and key.isdecimal() else key


def _repeated_writes(transactions: Iterable[_Transaction]) -> Iterator[Anomaly]:
    writers: dict[tuple[Hashable, int], Call] = {}
    for transaction in transactions:
        call = transaction.call
        for key, value in transaction.values.items():
            if call.f == "inc" and (first := writers.setdefault((key, value), call)) is not call:
                message = f"{named(first)} and {named(call)} both {transaction.did(key)}"
                yield Anomaly("lost-increment", message, (first.index, call.index))


def _excess(transactions: Sequence[_Transaction], calls: Sequence[Call]) -> Iterator[Anomaly]:
    """Find the counters that have grown by more than the number of their increments.

    A counter whose first observed value is above 0 is not checked: it may have increments from before the history.
    """
    increments = Counter(_counter(hashable(call.argument)) for call in calls if call.f == "inc" and call.type != FAIL)
    first_values: dict[Hashable, int] = {}
    for transaction in transactions:
        for key, value in transaction.values.items():
            first = first_values.setdefault(key, value)
            if first <= 0 and 0 < increments[key] < value - first:
                limit = f"it was {first} and has only {count(increments.pop(key), 'increment')}"
                message = f"{named(transaction.call)} {transaction.did(key)}, but {limit}"
                yield Anomaly("excess-increment", message, (transaction.call.index,))


def _missed_increments(transactions: Sequence[_Transaction], spend: Spend) -> Iterator[Anomaly]:
    """Find lost increments among those that succeeded without returning the counter's new value.

    Such an increment still proves a lower bound for the counter, so a later value below that bound is wrong. The search
    for cycles cannot find this, because it orders transactions by their values.
    """
    ends = [(call.call, False, number) for number, (call, _) in enumerate(transactions)]
    ends += [(call.ret or 0, True, number) for number, (call, _) in enumerate(transactions)]
    # For each counter: the least value that it can have by now, and the transaction whose completion proves that.
    floors: dict[Hashable, tuple[int, _Transaction]] = {}
    written_at_least: dict[int, dict[Hashable, int]] = {}
    for _, is_return, number in paced(sorted(ends), spend):
        call, values = transaction = transactions[number]
        if is_return:
            for key, value in written_at_least.pop(number, values).items():
                if key not in floors or value > floors[key][0]:
                    floors[key] = value, transaction
            continue
        if call.f == "inc" and not values and isinstance(call.argument, int | str):
            key = _counter(call.argument)
            written_at_least[number] = {key: (floors[key][0] if key in floors else _ABSENT) + 1}
        for key, value in values.items():
            floor, proof = floors.get(key, (value, transaction))
            if (value if call.f == "read" else value - 1) < floor and not proof.values:
                message = (
                    f"{named(call)} {transaction.did(key)}, after {named(proof.call)} had made it at least {floor}"
                )
                yield Anomaly("lost-increment", message, (proof.call.index, call.index))


def _orders(transactions: Sequence[_Transaction], real_time: bool, spend: Spend) -> Iterable[list[_Span]]:
    orders: dict[tuple[str, Hashable], list[_Span]] = {}
    for number, transaction in enumerate(paced(transactions, spend)):
        call = transaction.call
        for key in transaction.values:
            orders.setdefault(("values", key), []).append(_Span(number, transaction.rank(key), transaction.rank(key)))
        orders.setdefault(("process", call.process), []).append(_Span(number, number, number))
        if real_time:
            orders.setdefault(("time", None), []).append(_Span(number, call.call, call.ret))
        start, commit = transaction.timestamp("start_ts"), transaction.timestamp("commit_ts")
        if start and commit and commit < start:
            raise wrong_shape(call, "commit after its start", call.extra_ok["txn-info"])
        orders.setdefault(("timestamps", None), []).append(_Span(number, start, commit))
    return orders.values()


def _cycles(transactions: Sequence[_Transaction], real_time: bool, spend: Spend) -> Iterator[Anomaly]:
    # Each order is a chain of extra nodes, which transactions enter at their end and leave at their beginning. That
    # keeps the number of edges linear.
    edges: dict[int, list[int]] = {number: [] for number in range(len(transactions))}
    for spans in _orders(transactions, real_time, spend):
        points = [(span.begin, False, span.transaction) for span in spans if span.begin is not None]
        points += [(span.end, True, span.transaction) for span in spans if span.end is not None]
        link = len(edges)
        edges[link] = []
        for _, is_end, number in paced(sorted(points), spend):
            if not is_end:
                edges[link].append(number)
                continue
            if edges[link]:
                edges[link].append(link + 1)
                link += 1
                edges[link] = []
            edges[number].append(link)
    for component in strong_components(edges, spend):
        spend(0)
        cycle = _short_cycle(edges, component, len(transactions))
        yield _explained([transactions[number] for number in cycle], real_time)


def _short_cycle(edges: dict[int, list[int]], component: list[int], transactions: int) -> list[int]:
    """Return a cycle through the component's first transaction that has the fewest others."""
    import networkx as nx  # imported late, because it takes a tenth of a second

    start, again = component[0], -1
    graph = nx.DiGraph()
    graph.add_weighted_edges_from(
        (node, again if after == start else after, 1 if after < transactions else 0)
        for node in component
        for after in edges[node]
    )
    return [node for node in nx.dijkstra_path(graph, start, again)[:-1] if node < transactions]


def _explained(cycle: list[_Transaction], real_time: bool) -> Anomaly:
    pairs = list(pairwise([*cycle, cycle[0]]))
    reasons = [f"{named(before.call)} {_why_before(before, after, real_time)}" for before, after in pairs]
    steps = [{"from": before.call.index, "to": after.call.index} for before, after in pairs]
    indexes = tuple(call.index for call, _ in cycle)
    return Anomaly("nonmonotonic-cycle", "; ".join(reasons) + CONTRADICTION, indexes, {"steps": steps})


def _why_before(before: _Transaction, after: _Transaction, real_time: bool) -> str:
    later = f"operation {after.call.index}"
    for key in before.values:
        if key in after.values and before.rank(key) < after.rank(key):
            return f"{before.did(key)}, so it came before {later}, which {after.did(key)}"
    if before.call.process == after.call.process and before.call.call < after.call.call:
        return f"came before {later} in its process"
    if real_time and (before.call.ret or 0) < after.call.call:
        return f"completed before {later} began"
    commit, start = before.timestamp("commit_ts"), after.timestamp("start_ts")
    return f"has the commit_ts {commit}, below the start_ts {start} of {later}"


MODEL = AnomalyModel(
    "counters that are incremented and read together, and must never go back (TiDB's monotonic)",
    analyse,
    options={"real_time": "a transaction must see all that completed before it began (default: yes)"},
    kinds={
        "nonmonotonic-cycle": "The values of the counters contradict each other, the order of a process, real time, or "
        "the `start_ts` and `commit_ts` in the field `txn-info`.",
        "excess-increment": "A counter that began at -1 or 0 has grown by more than its increments.",
        "lost-increment": "Two increments wrote the same value, or a counter is too low for the earlier increments.",
    },
    functions=_FUNCTIONS,
)
