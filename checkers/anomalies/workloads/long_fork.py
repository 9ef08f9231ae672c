"""Jepsen's long fork: two reads saw independent writes in opposite orders.

    write x, write y, read(x, y) -> (1, nil), read(x, y) -> (nil, 1)        x came both before and after y

Each key is written once, by a transaction `[["w", key, value]]`. Reads are transactions `[["r", key, value], ...]` over
groups of keys. Snapshot isolation forbids a fork; parallel snapshot isolation permits it.
"""

from collections import Counter
from collections.abc import Hashable, Iterable, Iterator
from itertools import pairwise

from fencepost.checkers.anomalies.function_names import READS, TRANSACTIONS, Functions, wrong_shape
from fencepost.checkers.anomalies.report import Anomaly, AnomalyModel, AnomalyReport
from fencepost.checkers.anomalies.weak_consistency.orders import OrderConstraints, Reason
from fencepost.checkers.anomalies.workloads.findings import NO_READ, Check, listed, named, run_rule
from fencepost.checkers.core.budget import Budget, paced
from fencepost.checkers.linearizability.counterexample import plain_value
from fencepost.checkers.linearizability.models.reading import hashable
from fencepost.histories.errors import LineError
from fencepost.histories.pairing import FAIL, INFO, OK, Call
from fencepost.histories.text.notation import literal

_PARTS = Functions("a long-fork transaction", {"r": ("read", "get"), "w": ("write", "put")})
_FUNCTIONS = Functions(
    "a long-fork workload", {"read": READS, "write": ("w", "put"), "txn": TRANSACTIONS}, parts=_PARTS
)
_ONCE = "nothing can be inferred unless each key is written once"

#: A read, and the value of each key that it found written.
type _Seen = tuple[Call, dict[Hashable, Hashable]]
#: The reads of each group of keys.
type _Groups = dict[tuple[Hashable, ...], list[_Seen]]


def analyse(calls: Iterable[Call], *, budget: Budget | None = None) -> AnomalyReport:
    """Find the forks, and the reads of unwritten values.

    The verdict is `unknown` if a key was written twice, or if no read saw a write and shared two keys with other reads.
    Raises HistoryError for a transaction that is neither a single write nor read-only.
    """
    return run_rule(_findings, _FUNCTIONS, calls, budget)


def _findings(calls: list[Call], check: Check) -> Iterator[Anomaly]:
    groups: _Groups = {}
    first_order: dict[frozenset[Hashable], tuple[Hashable, ...]] = {}
    written: dict[Hashable, tuple[Call, Hashable]] = {}
    has_writes = False
    for call in paced(calls, check.spend):
        parts = _parts(call)
        f, key, value = parts[0]
        if f == "w":
            has_writes = True
            if call.type == FAIL:
                continue
            first_writer, _ = written.setdefault(key, (call, value))
            if first_writer is not call:
                check.evidence.gap(
                    f"key {literal(key)} was written by {named(first_writer)} and by {named(call)}: {_ONCE}"
                )
                return
        elif call.type == OK:
            keys = tuple(dict.fromkeys(key for _, key, _ in parts))
            seen = {key: value for _, key, value in parts if value is not None}
            group = first_order.setdefault(frozenset(keys), keys)  # the same keys in another order are the same group
            groups.setdefault(group, []).append((call, seen))
        elif call.type == INFO:
            check.evidence.leave_out("indeterminate read operations")
    _count(groups, check)
    if has_writes:
        yield from _unexpected(groups, written, check)
    elif groups:
        check.evidence.gap("the history has no writes, so the values that were read cannot be checked")
    forks = [fork for reads in paced(groups.values(), check.spend) for fork in _forks(reads)]
    yield from forks or _forks_across_groups(groups, check)


def _parts(call: Call) -> list[tuple[str, Hashable, Hashable]]:
    """Return the micro-operations of a transaction, each as ("r" or "w", key, value)."""
    has_result = call.type == OK and call.result is not None and call.result is not True
    value = call.result if has_result else call.argument
    if isinstance(value, list | tuple) and value and all(map(_is_part, value)):
        parts = []
        for spelling, key, *rest in value:
            f = _PARTS.name(spelling)
            if f is None:
                raise LineError(f"line {call.line}: {_PARTS.refusal(spelling, 'micro-operation')}")
            parts.append((f, hashable(key), hashable(rest[0]) if rest else None))
        if len(parts) == 1 or all(f == "r" for f, _, _ in parts):
            return parts
    raise wrong_shape(call, 'be one write [["w", key, value]] or reads alone [["r", key, null], ...]', value)


def _is_part(part: object) -> bool:
    return isinstance(part, list | tuple) and len(part) in (2, 3) and isinstance(part[0], str)


def _count(groups: _Groups, check: Check) -> None:
    """Count the evidence: reads that saw a write and share two keys with other reads."""
    readers = Counter(key for keys, reads in groups.items() for _ in reads for key in keys)
    for keys, reads in groups.items():
        informative = len([call for call, seen in reads if seen])
        check.evidence.leave_out("reads that saw no write", len(reads) - informative)
        shared_keys = [key for key in keys if readers[key] > 1]
        if len(shared_keys) >= 2:
            check.evidence.check("reads", informative)
        else:
            check.evidence.leave_out("reads that share fewer than two keys with others", informative)
    if not check.evidence.checked:
        check.evidence.gap(
            "nothing was tested: no read saw a write and shared two keys with another read" if groups else NO_READ
        )


def _unexpected(groups: _Groups, written: dict[Hashable, tuple[Call, Hashable]], check: Check) -> Iterator[Anomaly]:
    for call, seen in paced((read for reads in groups.values() for read in reads), check.spend):
        for key, value in seen.items():
            if key not in written or written[key][1] != value:
                yield Anomaly(
                    "unexpected",
                    f"{named(call)} read {literal(value)} in key {literal(key)}, which was never written, "
                    f"or whose write failed",
                    (call.index,),
                    {"key": plain_value(key), "value": plain_value(value)},
                )


def _forks_across_groups(groups: _Groups, check: Check) -> Iterator[Anomaly]:
    """Find long forks among reads of different sets of keys.

    A read comes after the writes that it saw and before those that it missed; a cycle of these is a fork.
    """
    all_keys = [key for keys in groups for key in keys]
    if len(all_keys) == len(set(all_keys)):
        return  # no two groups overlap
    order = OrderConstraints(check.spend)
    for keys, reads in groups.items():
        for call, seen in paced(reads, check.spend):
            for key in keys:
                write, read = ("write", key), ("read", call.index)
                before, after = (write, read) if key in seen else (read, write)
                words = f"{named(call)} {'saw' if key in seen else 'missed'} the write of key {literal(key)}"
                order.add(before, after, Reason(words, (call,), key in seen))
    for cycle in order.cycles():
        sightings = cycle[::2]  # the steps alternate: a read saw one write, and missed another
        yield Anomaly(
            "long-fork",
            "; ".join(step.because.words for step in cycle) + ": no order of the writes explains this",
            tuple(step.because.calls[0].index for step in sightings),
            {"keys": [plain_value(step.before)[1] for step in sightings]},
        )


def _forks(reads: list[_Seen]) -> Iterator[Anomaly]:
    """Find forks among reads of the same keys. Without a fork, each read contains the next smaller one."""
    for (first, earlier), (second, later) in pairwise(sorted(reads, key=_size)):
        only_first = [key for key in earlier if key not in later]
        if only_first:
            only_second = [key for key in later if key not in earlier]
            yield Anomaly(
                "long-fork",
                f"{named(first)} saw the write of {listed(only_first)} but not of {listed(only_second)}, "
                f"and {named(second)} saw the opposite: no order of the writes explains both",
                (first.index, second.index),
                {"keys": [plain_value(only_first[0]), plain_value(only_second[0])]},
            )


def _size(seen: _Seen) -> int:
    return len(seen[1])


MODEL = AnomalyModel(
    "single writes, and reads of several keys that must agree on their order (Jepsen's long fork)",
    analyse,
    options={},
    kinds={
        "long-fork": "Two reads each saw a write that the other missed.",
        "unexpected": "A read has a value that was never written, or whose write failed.",
    },
    functions=_FUNCTIONS,
)
