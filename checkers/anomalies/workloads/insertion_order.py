"""Whether what was inserted later can be seen without what was inserted before.

causal-reverse (Jepsen; `comments` in elle-cli): writes insert values, reads return all that there are.
    write(1) ok, write(2) ok, read() -> [2]             refused: 1 was there before 2 was begun
subkeys (elle-cli's `sequential`): a process inserts the subkeys of a key in their order, and reads ask them in reverse.
    read() -> [key, [nil, 1]]                           allowed: the last is not there yet
    read() -> [key, [2, nil]]                           refused: the last is there, and the one before it is not
"""

from bisect import bisect_left
from collections.abc import Hashable, Iterable, Iterator
from itertools import islice
from typing import Any

from fencepost.checkers.anomalies.function_names import READS, Functions, wrong_shape
from fencepost.checkers.anomalies.report import Anomaly, AnomalyModel, AnomalyReport
from fencepost.checkers.anomalies.workloads.findings import (
    KEPT_VALUES,
    NO_READ,
    Check,
    element_of,
    elements,
    listed,
    named,
    of_each_key,
    run_rule,
)
from fencepost.checkers.core.budget import Budget
from fencepost.checkers.core.pace import paced
from fencepost.checkers.linearizability.counterexample import plain_value
from fencepost.checkers.linearizability.models.reading import done, hashable
from fencepost.histories.pairing import FAIL, OK, Call

_FUNCTIONS = Functions("this workload", {"write": ("w", "insert", "add", "put"), "read": READS})
_EMPTY = "reads that saw no write"
_NOTHING_SEEN = "nothing was tested: no read saw any write, so the writes may all be lost"


def analyse(calls: Iterable[Call], *, budget: Budget | None = None) -> AnomalyReport:
    """The reads that have a value and lack one that had been written before that was begun, or that nobody wrote.

    The verdict is `unknown` if no read saw a value. Raises HistoryError for a read that gives no list.
    """
    return run_rule(_findings, _FUNCTIONS, calls, budget)


class _Writes:
    """The writes of one key. Of several writes of a value, the first to begin and the first to return count."""

    def __init__(self, calls: Iterable[Call]) -> None:
        writes = [(element_of(call), call) for call in calls if call.f == "write" and call.type != FAIL]
        self.begun = dict(reversed(writes))
        self.acknowledged: dict[Hashable, Call] = {}
        for value, call in sorted((write for write in writes if write[1].type == OK), key=lambda one: one[1].ret or 0):
            self.acknowledged.setdefault(value, call)
        self._returns = [call.ret or 0 for call in self.acknowledged.values()]
        self._rank = {value: rank for rank, value in enumerate(self.acknowledged)}

    def missing_before(self, write: Call, seen: dict[Hashable, None]) -> tuple[int, list[Hashable]]:
        """How many values were acknowledged before `write` began and are not in `seen`, and the first few of them."""
        due = bisect_left(self._returns, write.call)
        count = due - sum(self._rank.get(value, due) < due for value in seen)
        return count, list(islice((value for value in self.acknowledged if value not in seen), min(count, KEPT_VALUES)))


def _findings(calls: list[Call], check: Check) -> Iterator[Anomaly]:
    for own in of_each_key(calls):
        writes = _Writes(paced(own, check.spend))
        has_read = False
        for call in check.returned(own, "read"):
            has_read = True
            seen = dict.fromkeys(elements(call))
            if seen:
                check.evidence.check("reads")
                yield from _wrong(call, seen, writes)
            else:
                check.evidence.leave_out(_EMPTY)
        if not has_read:
            check.evidence.gap(NO_READ)
    _require_a_sighting(check)


def _require_a_sighting(check: Check) -> None:
    if not check.evidence.checked:
        check.evidence.gap(_NOTHING_SEEN if _EMPTY in check.evidence.left_out else NO_READ)


def _wrong(read: Call, seen: dict[Hashable, None], writes: _Writes) -> Iterator[Anomaly]:
    unexpected = [value for value in seen if value not in writes.begun]
    if unexpected:
        yield Anomaly("unexpected", f"{named(read)} read {listed(unexpected)}, which nobody wrote, or whose write "
                      "failed", (read.index,), {"elements": plain_value(tuple(unexpected))})
    latest = max((writes.begun[value] for value in seen if value in writes.begun), key=_called, default=None)
    if latest is None:
        return
    count, missing = writes.missing_before(latest, seen)
    if count:
        yield Anomaly(
            "missing-predecessor",
            f"{named(read)} read {done(latest)!r} but not {listed(missing, count)}, which had been written before "
            f"{named(latest)} began", (writes.acknowledged[missing[0]].index, latest.index, read.index),
            {"missing": plain_value(tuple(missing)), "count": count})


def _called(call: Call) -> int:
    return call.call


def analyse_subkeys(calls: Iterable[Call], *, budget: Budget | None = None) -> AnomalyReport:
    """The reads in which a subkey is there and one that was inserted before it is not, or whose key nobody wrote.

    The verdict is `unknown` if no read saw a subkey. Raises HistoryError for a read that gives no [key, [value, ...]].
    """
    return run_rule(_gaps, _FUNCTIONS, calls, budget)


def _gaps(calls: list[Call], check: Check) -> Iterator[Anomaly]:
    # A write is several transactions, so one that failed may have inserted some subkeys.
    written = {_written_key(call) for call in paced(calls, check.spend) if call.f == "write"}
    for call in check.returned(calls, "read"):
        key, found = _subkeys(call)
        there = [value is not None for value in found]
        if True not in there:
            check.evidence.leave_out(_EMPTY)
            continue
        check.evidence.check("reads")
        if written and key not in written:
            yield Anomaly("unexpected", f"{named(call)} read {found!r} of key {key!r}, which nobody wrote",
                          (call.index,), {"values": plain_value(found)})
        if False in there[there.index(True):]:
            yield Anomaly(
                "gap", f"{named(call)} read {found!r}, the last subkey first: one is there, and one that was "
                "inserted before it is not", (call.index,), {"values": plain_value(found)})
    _require_a_sighting(check)


def _written_key(call: Call) -> Any:
    value = done(call) if call.key is None else [call.key]
    return hashable(value[0] if isinstance(value, list | tuple) and value else value)


def _subkeys(call: Call) -> tuple[Hashable, list[object]]:
    """The key that a read asked for, and its subkeys; nil stands for none."""
    value = call.result if call.key is None and call.result is not None else [call.key, call.result]
    if isinstance(value, list | tuple) and len(value) == 2 and isinstance(value[1], list | tuple | None):
        return hashable(value[0]), list(value[1] or ())
    raise wrong_shape(call, "give [key, [value, ...]]", call.result)


MODELS = {
    "causal-reverse": AnomalyModel(
        "inserts, and reads that have no later one without the earlier ones (Jepsen's causal-reverse, comments)",
        analyse, {},
        {"missing-predecessor": "A read has a value and lacks one that was there before that was begun: `write(1)`, "
                                "`write(2)`, `read() -> [2]`. `info`: an indeterminate write may be missing.",
         "unexpected": "A read has a value that nobody wrote, or whose write failed: `read() -> [7]`. `info`: an "
                       "indeterminate write may be seen."},
        _FUNCTIONS),
    "subkeys": AnomalyModel(
        "subkeys inserted in their order and read in reverse, without a gap (elle-cli's sequential)", analyse_subkeys,
        {},
        {"gap": "A subkey is there and one that the same process had inserted before is not: `read() -> [key, [2, "
                "null]]`, the last first. `info`: only what returned counts.",
         "unexpected": "A read has subkeys of a key that nobody wrote: `write(1)`, `read() -> [7, [2, 1]]`. `info`: "
                       "any write may have inserted subkeys."},
        _FUNCTIONS),
}
