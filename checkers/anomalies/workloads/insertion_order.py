"""Checks that a later insert is never visible without the earlier ones.

causal-reverse (Jepsen; `comments` in elle-cli): writes insert values, and reads return all values.
    write(1) ok, write(2) ok, read() -> [2]             invalid: 1 was written before the write of 2 began
subkeys (elle-cli's `sequential`): a process inserts the subkeys of a key in order, and reads fetch them in reverse.
    read() -> [key, [nil, 1]]                           valid: the last subkey is not written yet
    read() -> [key, [2, nil]]                           invalid: the last subkey exists without the earlier one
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
    group_by_key,
    listed,
    named,
    run_rule,
)
from fencepost.checkers.core.budget import Budget, paced
from fencepost.checkers.linearizability.counterexample import plain_value
from fencepost.checkers.linearizability.models.reading import done, hashable
from fencepost.histories.pairing import FAIL, OK, Call
from fencepost.histories.text.notation import literal

_FUNCTIONS = Functions("this workload", {"write": ("w", "insert", "add", "put"), "read": READS})
_EMPTY = "reads that saw no write"
_NOTHING_SEEN = "nothing was tested: no read saw any write, so the writes may all be lost"


def analyse(calls: Iterable[Call], *, budget: Budget | None = None) -> AnomalyReport:
    """Find the reads that have a value without an earlier one, or that have an unwritten value.

    The verdict is `unknown` if no read saw a value. Raises HistoryError if a read does not return a list.
    """
    return run_rule(_findings, _FUNCTIONS, calls, budget)


class _Writes:
    """The writes of one key. Of several writes of a value, the first to begin and the first to return count."""

    def __init__(self, calls: Iterable[Call]) -> None:
        writes = [(element_of(call), call) for call in calls if call.f == "write" and call.type != FAIL]
        self.begun = dict(reversed(writes))
        self.acknowledged: dict[Hashable, Call] = {}
        for value, call in sorted(
            (write for write in writes if write[1].type == OK), key=lambda placed: placed[1].ret or 0
        ):
            self.acknowledged.setdefault(value, call)
        self._returns = [call.ret or 0 for call in self.acknowledged.values()]
        self._rank = {value: rank for rank, value in enumerate(self.acknowledged)}

    def missing_before(self, write: Call, seen: dict[Hashable, None]) -> tuple[int, list[Hashable]]:
        """Return the count and the first few of the values acknowledged before `write` began that `seen` lacks."""
        due = bisect_left(self._returns, write.call)
        count = due - sum(self._rank.get(value, due) < due for value in seen)
        return count, list(islice((value for value in self.acknowledged if value not in seen), min(count, KEPT_VALUES)))


def _findings(calls: list[Call], check: Check) -> Iterator[Anomaly]:
    for own in group_by_key(calls):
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
    _require_a_seen_write(check)


def _require_a_seen_write(check: Check) -> None:
    if not check.evidence.checked:
        check.evidence.gap(_NOTHING_SEEN if _EMPTY in check.evidence.left_out else NO_READ)


def _wrong(read: Call, seen: dict[Hashable, None], writes: _Writes) -> Iterator[Anomaly]:
    unexpected = [value for value in seen if value not in writes.begun]
    if unexpected:
        yield Anomaly(
            "unexpected",
            f"{named(read)} read {listed(unexpected)}, which was never written, or whose write failed",
            (read.index,),
            {"elements": plain_value(tuple(unexpected))},
        )
    latest = max((writes.begun[value] for value in seen if value in writes.begun), key=_called, default=None)
    if latest is None:
        return
    count, missing = writes.missing_before(latest, seen)
    if count:
        yield Anomaly(
            "missing-predecessor",
            f"{named(read)} read {literal(done(latest))} but not {listed(missing, count)}, which had been "
            f"written before {named(latest)} began",
            (writes.acknowledged[missing[0]].index, latest.index, read.index),
            {"missing": plain_value(tuple(missing)), "count": count},
        )


def _called(call: Call) -> int:
    return call.call


def analyse_subkeys(calls: Iterable[Call], *, budget: Budget | None = None) -> AnomalyReport:
    """Find the reads that have a subkey without an earlier one, or that have subkeys of an unwritten key.

    The verdict is `unknown` if no read saw a subkey. Raises HistoryError if a read is not [key, [value, ...]].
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
            yield Anomaly(
                "unexpected",
                f"{named(call)} read {literal(found)} of key {literal(key)}, which was never written",
                (call.index,),
                {"values": plain_value(found)},
            )
        if False in there[there.index(True) :]:
            yield Anomaly(
                "gap",
                f"{named(call)} read {literal(found)} (newest subkey first): a subkey exists, but an "
                f"earlier one is missing",
                (call.index,),
                {"values": plain_value(found)},
            )
    _require_a_seen_write(check)


def _written_key(call: Call) -> Any:
    value = done(call) if call.key is None else [call.key]
    return hashable(value[0] if isinstance(value, list | tuple) and value else value)


def _subkeys(call: Call) -> tuple[Hashable, list[object]]:
    """Return the key of a read and its subkeys. Nil means no subkeys."""
    value = call.result if call.key is None and call.result is not None else [call.key, call.result]
    if isinstance(value, list | tuple) and len(value) == 2 and isinstance(value[1], list | tuple | None):
        return hashable(value[0]), list(value[1] or ())
    raise wrong_shape(call, "give [key, [value, ...]]", call.result)


MODELS = {
    "causal-reverse": AnomalyModel(
        "inserts that must become visible in order (Jepsen's causal-reverse, elle-cli's comments)",
        analyse,
        options={},
        kinds={
            "missing-predecessor": "A read has a value, but lacks one that was acknowledged before that write began.",
            "unexpected": "A read has a value that was never written, or whose write failed.",
        },
        functions=_FUNCTIONS,
    ),
    "subkeys": AnomalyModel(
        "subkeys that are inserted in order and read in reverse (elle-cli's sequential)",
        analyse_subkeys,
        options={},
        kinds={
            "gap": "A read has a subkey without an earlier one: `[key, [2, null]]`.",
            "unexpected": "A read has subkeys of a key that no write, even a failed one, used.",
        },
        functions=_FUNCTIONS,
    ),
}
