"""Adds invocations to a history that has only completions, such as the example in Elle's README.

A history with only completions does not say when an operation began. So each is assumed to begin as early as possible:
when the previous operation of its process completed. Any violation that is found is then real. But real-time order
cannot be checked. A model that depends on it gives `unknown` instead of `valid`, unless there is only one process.
"""

from collections.abc import Iterable, Iterator
from itertools import chain
from typing import Any

from fencepost.histories.event import INVOKE
from fencepost.histories.foreign.context import ReadContext, ReadGapKind
from fencepost.histories.foreign.logical_time import SORTED_COMPLETIONS
from fencepost.histories.foreign.names import normalize_name
from fencepost.histories.foreign.operations import NEMESIS, HistoryOp
from fencepost.histories.foreign.outcomes import QUERIES

_NO_REAL_TIME = "the history has no invocations, so real-time order was not checked"
#: Functions whose completion repeats the argument. `_BARE` has the functions without an argument.
_REPEATING = frozenset(
    {
        "txn",
        "write",
        "put",
        "cas",
        "add",
        "enqueue",
        "push",
        "transfer",
        "broadcast",
        "insert",
        "send",
        "poll",
        "assign",
        "subscribe",
    }
)
_BARE = QUERIES | {"generate", "drain"}


def with_invocations(ops: Iterable[HistoryOp], reading: ReadContext) -> Iterator[HistoryOp]:
    """Return the operations. If all are completions that reveal their arguments, add an invocation for each."""
    rest = iter(ops)
    seen: list[HistoryOp] = []
    for op in rest:
        seen.append(op)
        if op.process != NEMESIS and (op.type == INVOKE or not _shows_argument(op)):
            return chain(seen, rest)
    clients = [op for op in seen if op.process != NEMESIS]
    if not clients:
        return iter(seen)
    reading.note(
        "the history has only completions: each operation is assumed to begin when the previous one of its "
        "process completed"
    )
    if None not in (times := {op.time for op in clients}) and len(times) > 1:
        reading.note(SORTED_COMPLETIONS)
        clients.sort(key=lambda op: op.time or 0)
    clients = [
        op._replace(time=None, process=f"operation {op.index}" if op.process is None else op.process) for op in clients
    ]
    if len({op.process for op in clients}) > 1:
        reading.gap(_NO_REAL_TIME, ReadGapKind.REAL_TIME)
    return chain(_invoked(clients), (op for op in seen if op.process == NEMESIS))


def _shows_argument(op: HistoryOp) -> bool:
    f = normalize_name(op.f)
    if f in ("get", "put", "append"):
        return op.key is not None
    return f in _REPEATING or f in _BARE


def _invoked(completions: list[HistoryOp]) -> list[HistoryOp]:
    is_keyed = any(normalize_name(op.f) not in _BARE for op in completions) and all(
        isinstance(op.value, list) and len(op.value) == 2 for op in completions
    )
    following: dict[Any, HistoryOp] = {}
    backwards = []
    for op in reversed(completions):
        if op.process in following:
            backwards.append(following.pop(op.process))
        backwards.append(op)
        following[op.process] = op._replace(type=INVOKE, value=_argument(op, is_keyed), error=None, extra={})
    return [*reversed(following.values()), *reversed(backwards)]


def _argument(op: HistoryOp, is_keyed: bool) -> Any:
    value = op.value
    if (
        isinstance(value, list)
        and value
        and all(isinstance(step, list) and len(step) == 3 and isinstance(step[0], str) for step in value)
    ):
        return [[*step[:2], None] if step[0] in ("r", "read") else step for step in value]
    if normalize_name(op.f) in _BARE:
        return [value[0], None] if is_keyed else None
    return value
