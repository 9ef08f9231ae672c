"""Prepares a history for the linearizability searches, which work on small integers and bit masks.

A part's calls and returns become one list of *events*, sorted by time.

A search keeps a mask of the pending operations that it has linearized. An operation that returns occupies a bit (a
*slot*) from its call to its return. Slots are reused, so the mask is only as wide as the concurrency.

Crashed operations never return, and have a second mask. Those of one class get adjacent bits in the order of their
calls. They are interchangeable, so the search uses them in that order. Crashed reads prove nothing and are dropped.
"""

from collections.abc import Hashable, Iterable
from dataclasses import dataclass, field
from typing import NamedTuple

from fencepost.checkers.core.budget import Spend, paced
from fencepost.checkers.linearizability.contract import Contract
from fencepost.checkers.linearizability.models.base import splits_by_key
from fencepost.checkers.linearizability.operation import Model, Operation
from fencepost.checkers.linearizability.pure.transitions import Transitions


class Pending(NamedTuple):
    """A pending operation, as the searches see it.

    deadline: the position of its return among the part's events.
    bit: its slot.
    class_id: see `Transitions`.
    operation: its index in the part's operations.
    """

    deadline: int
    bit: int
    class_id: int
    operation: int


class CrashedClass(NamedTuple):
    """The crashed operations of one class: their lowest bit, their indexes sorted by call, and the class."""

    shift: int
    members: list[int]
    class_id: int


@dataclass(slots=True)
class Part:
    """One part of the history, prepared for the searches.

    operations: the operations, as the caller gave them.
    initial: the number of the initial state.
    pendings: a `Pending` for each operation, or None for a crashed one.
    events: an operation's index for its call, and -1 - index for its return.
    returns: the number of returns.
    last_call: the position of the last call among the events.
    width: the most operations that are pending at once, including crashed ones.
    explored: the number of configurations that the probe explored.
    crashed: the classes of crashed operations.
    crashed_class: operation index -> index in `crashed`.
    crashed_calls: operation index -> the position of its call among the events.
    order: for a user's model, the linearization that a search has found.
    """

    key: Hashable
    operations: list[Operation]
    transitions: Transitions
    initial: int
    pendings: list[Pending | None] = field(default_factory=list)
    events: list[int] = field(default_factory=list)
    returns: int = 0
    last_call: int = 0
    width: int = 0
    explored: int = 0
    crashed: list[CrashedClass] = field(default_factory=list)
    crashed_class: dict[int, int] = field(default_factory=dict)
    crashed_calls: dict[int, int] = field(default_factory=dict)
    order: list[Operation] | None = None

    @property
    def crashed_count(self) -> int:
        return len(self.crashed_calls)

    @property
    def size(self) -> int:
        return len(self.operations)


def prepare(
    operations: Iterable[Operation],
    model: Model,
    per_key: bool,
    spend: Spend,
    contract: Contract | None = None,
) -> list[Part]:
    """Split the operations into parts, in the order of their first appearance.

    Raises ValueError if an operation returns before it is called, and whatever `spend` raises.
    """
    transitions = Transitions(model, contract)
    members: dict[Hashable, list[Operation]] = {}
    keys: dict[Hashable, Hashable] = {}
    by_key = per_key and splits_by_key(model)
    for position, operation in enumerate(paced(operations, spend)):
        call, ret, f, argument, result, _, key = operation
        if ret is not None and ret < call:
            raise ValueError(
                f"operation {position}, {operation.words()}, returns at {ret} before it is called at {call}"
            )
        if by_key:
            members.setdefault(key, []).append(operation)
        elif per_key:
            alike = (f, argument, result, ret is None, key)
            if alike not in keys or contract is not None:  # a user's `partition` may read any field
                keys[alike] = model.partition(operation)
            members.setdefault(keys[alike], []).append(operation)
        else:
            members.setdefault(None, []).append(operation)
    init_part = getattr(model, "init_part", None) if per_key else None
    return [
        _prepare_part(
            Part(
                key, own, transitions, transitions.initial if init_part is None else transitions.number(init_part(key))
            ),
            spend,
        )
        for key, own in members.items()
    ]


def _prepare_part(part: Part, spend: Spend) -> Part:
    spend(0)
    classes = [part.transitions.class_of(operation) for operation in paced(part.operations, spend)]
    ordered = _events(part, classes, spend)
    free: list[int] = []
    width = 0
    part.pendings = [None] * len(part.operations)
    crashed: dict[int, list[int]] = {}
    deadlines = {-1 - event: position for position, event in enumerate(ordered) if event < 0}
    for position, event in enumerate(paced(ordered, spend)):
        if event < 0:
            pending = part.pendings[-1 - event]
            assert pending is not None
            free.append(pending.bit)
            continue
        class_id, part.last_call = classes[event], position
        if event not in deadlines:
            crashed.setdefault(class_id, []).append(event)
            part.crashed_calls[event] = position
            continue
        bit = free.pop() if free else 1 << width
        if bit == 1 << width:
            width += 1
        part.pendings[event] = tuple.__new__(Pending, (deadlines[event], bit, class_id, event))  # twice as fast
    part.events, part.width = ordered, width + sum(map(len, crashed.values()))
    part.returns = len(deadlines)
    shift = 1  # the search uses bit 0 as a flag (`expansion.IDLE`)
    for number, (class_id, indexes) in enumerate(crashed.items()):
        part.crashed.append(CrashedClass(shift, indexes, class_id))
        part.crashed_class.update(dict.fromkeys(indexes, number))
        shift += len(indexes)
    return part


def _events(part: Part, classes: list[int], spend: Spend) -> list[int]:
    """Return the calls and returns sorted by time. Ties: calls first, then the order of the operations."""
    count = len(part.operations)
    # Each key packs (time, 0 for a call or 1 for a return, index) into one integer, which sorts faster than a tuple.
    keys = []
    for index, (call, ret, *_) in enumerate(paced(part.operations, spend)):
        if ret is not None:
            keys.append((2 * ret + 1) * count + index)
        elif part.transitions.pure[classes[index]]:
            continue
        keys.append(2 * call * count + index)
    keys.sort()
    return [key % count if key // count % 2 == 0 else -1 - key % count for key in keys]
