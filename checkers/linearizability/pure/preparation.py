"""From a list of operations to what the searches walk: parts, classes, slots and events in the order of time.

Each operation that returns gets a slot from its call to its return, reused afterwards, so that the mask of a
configuration is as wide as the concurrency. Crashed operations of one class get neighbouring bits in the order of their
calls; as they are used in that order (SYM), used ones fill their class's bits from the lowest. Crashed pure operations
prove nothing and are left out.
"""

from collections.abc import Hashable, Iterable
from dataclasses import dataclass, field
from typing import NamedTuple

from fencepost.checkers.core.pace import Spend, paced
from fencepost.checkers.linearizability.models.base import SequentialModel
from fencepost.checkers.linearizability.operation import Model, Operation
from fencepost.checkers.linearizability.pure.transitions import Transitions


class Pending(NamedTuple):
    """An operation as the searches see it while it is pending.

    deadline: the place of its return among the part's events. bit: its slot. class_id: see Transitions. operation: its
    index in the part's operations.
    """

    deadline: int
    bit: int
    class_id: int
    operation: int


class CrashedClass(NamedTuple):
    """Crashed operations that are alike: the lowest of their bits, their indexes by call, and what they are."""

    shift: int
    members: list[int]
    class_id: int


@dataclass(slots=True)
class Part:
    """One part of the history, ready to be searched.

    operations: its operations as they were given. initial: its first state's number.
    pendings: those that return, by index (crashed ones have None).
    events: index of an operation for its call, -1 - index for its return. returns: how many of the latter.
    width: how many may be pending at a time, crashed ones included. explored: configurations, at the glance.
    crashed: the classes of crashed operations; crashed_class: by operation, which of them.
    """

    key: Hashable
    operations: list[Operation]
    transitions: Transitions
    initial: int
    pendings: list[Pending | None] = field(default_factory=list)
    events: list[int] = field(default_factory=list)
    returns: int = 0
    width: int = 0
    explored: int = 0
    crashed: list[CrashedClass] = field(default_factory=list)
    crashed_class: dict[int, int] = field(default_factory=dict)

    @property
    def size(self) -> int:
        """See `SearchablePart`."""
        return len(self.operations)


def prepare(
    operations: Iterable[Operation], model: Model, per_key: bool, spend: Spend,
) -> list[Part]:
    """The parts, in the order in which they first appear. Raises ValueError for an operation that returns before it is
    called, and what `spend` raises."""
    transitions = Transitions(model)
    members: dict[Hashable, list[Operation]] = {}
    keys: dict[Hashable, Hashable] = {}
    by_key = per_key and getattr(type(model), "partition", None) is SequentialModel.partition
    for place, operation in enumerate(paced(operations, spend)):
        call, ret, f, argument, result, _, key = operation
        if ret is not None and ret < call:
            raise ValueError(f"operation {place}, {operation.words()}, returns at {ret} before it is called at {call}")
        if by_key:
            members.setdefault(key, []).append(operation)
        elif per_key:
            alike = (f, argument, result, ret is None, key)
            if alike not in keys:
                keys[alike] = model.partition(operation)
            members.setdefault(keys[alike], []).append(operation)
        else:
            members.setdefault(None, []).append(operation)
    init_part = getattr(model, "init_part", None) if per_key else None
    return [_prepare_part(Part(
        key, own, transitions, transitions.initial if init_part is None else transitions.number(init_part(key))), spend)
        for key, own in members.items()]


def _prepare_part(part: Part, spend: Spend) -> Part:
    spend(0)
    classes = [part.transitions.class_of(operation) for operation in paced(part.operations, spend)]
    ordered = _events(part, classes, spend)
    free: list[int] = []
    width = 0
    part.pendings = [None] * len(part.operations)
    crashed: dict[int, list[int]] = {}
    deadlines = {-1 - event: place for place, event in enumerate(ordered) if event < 0}
    for event in paced(ordered, spend):
        if event < 0:
            pending = part.pendings[-1 - event]
            assert pending is not None
            free.append(pending.bit)
            continue
        class_id = classes[event]
        if event not in deadlines:
            crashed.setdefault(class_id, []).append(event)
            continue
        bit = free.pop() if free else 1 << width
        width += bit == 1 << width
        part.pendings[event] = tuple.__new__(Pending, (deadlines[event], bit, class_id, event))  # at half the cost
    part.events, part.width = ordered, width + sum(map(len, crashed.values()))
    part.returns = len(deadlines)
    shift = 1  # see IDLE in expansion.py
    for number, (class_id, indexes) in enumerate(crashed.items()):
        part.crashed.append(CrashedClass(shift, indexes, class_id))
        part.crashed_class.update(dict.fromkeys(indexes, number))
        shift += len(indexes)
    return part


def _events(part: Part, classes: list[int], spend: Spend) -> list[int]:
    """Calls and returns in the order of time; at one time calls come first, then the order of the operations."""
    count = len(part.operations)
    keys = []
    for index, (call, ret, *_) in enumerate(paced(part.operations, spend)):
        if ret is not None:
            keys.append((2 * ret + 1) * count + index)
        elif part.transitions.pure[classes[index]]:
            continue
        keys.append(2 * call * count + index)
    keys.sort()
    return [key % count if key // count % 2 == 0 else -1 - key % count for key in keys]
