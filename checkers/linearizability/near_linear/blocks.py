"""Blocks of operations that must be adjacent in every linearization, and the order between blocks.

The write of a unique value and its reads are adjacent. So are values that directly follow each other. Such a chain is a
block, and its inner order is known. Block A cannot precede block B if an operation in B returned before one in A was
called.

A linearization exists unless a block contradicts itself, or two blocks each must precede the other (Gibbons and Korach,
"Testing shared memories", SIAM J. Comput. 1997). Longer cycles need no test, because each contains a cycle of two: the
block with the earliest return and its predecessor. To get the order, take each block's earliest return and latest call,
and sort by the smaller of the two, then by the larger.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from math import inf
from typing import Any

from fencepost.checkers.core.budget import Spend, paced
from fencepost.checkers.linearizability.operation import Operation, PartOutcome, out_of_order
from fencepost.histories.text.notation import literal


@dataclass(slots=True)
class Value:
    """One value, with its write (None for the initial value), its reads, and the compare-and-set that replaced it."""

    value: Any
    writer: Operation | None
    reads: list[Operation] = field(default_factory=list)
    replaced_by: Operation | None = None

    def operations(self) -> list[Operation]:
        """Return the write and the reads."""
        return self.reads if self.writer is None else [self.writer, *self.reads]


@dataclass(slots=True)
class Block:
    """Values that directly follow each other, with the operations that return first and are called last."""

    values: list[Value]
    earliest: Operation | None = None
    latest: Operation | None = None
    initial: bool = False

    @property
    def first_return(self) -> float:
        """The earliest return. A block with a later call cannot precede this block."""
        if self.initial:
            return -inf
        return inf if self.earliest is None or self.earliest.ret is None else self.earliest.ret

    @property
    def last_call(self) -> float:
        """The latest call. A block with an earlier return cannot follow this block."""
        return -inf if self.latest is None else self.latest.call


def block_of(chain: Sequence[Value], initial: bool) -> Block:
    """Return the block of a chain of values. `initial` says that the chain starts with the initial value."""
    block = Block(list(chain), initial=initial)
    for value in chain:
        for operation in value.operations():
            if block.latest is None or operation.call > block.latest.call:
                block.latest = operation
            if operation.ret is not None and (
                block.earliest is None or block.earliest.ret is None or operation.ret < block.earliest.ret
            ):
                block.earliest = operation
    return block


def conflict_inside(name: str, blocks: Iterable[Block]) -> PartOutcome | None:
    """Return a violation if the inner order of a block contradicts real time."""
    for block in blocks:
        groups: list[list[Operation]] = []
        for link in block.values:
            groups += [[] if link.writer is None else [link.writer], link.reads]
        found = out_of_order(groups)
        if found is not None:
            earlier, later = found
            return _invalid(
                name,
                f"{earlier.words()} returned at {earlier.ret}, before {later.words()} was called at {later.call};"
                " but the values show that the first took effect after the second",
                earlier,
                later,
            )
    return None


def conflict_between(name: str, blocks: Sequence[Block], spend: Spend) -> PartOutcome | None:
    """Return a violation if two blocks each must precede the other. One pass over the sorted blocks finds it.

    At least one of the two is a forward block: one of its operations returned before another was called. Either two
    forward blocks overlap, or the other block lies inside a forward block.
    """
    reach: Block | None = None
    for block in paced(in_order(blocks, spend), spend):
        if reach is not None and block.first_return < reach.last_call and reach.first_return < block.last_call:
            return _excluding(name, reach, block)
        if block.first_return < block.last_call and (reach is None or block.last_call > reach.last_call):
            reach = block
    return None


def _excluding(name: str, one: Block, other: Block) -> PartOutcome:
    assert one.latest is not None
    assert other.latest is not None
    assert other.earliest is not None
    second = (
        f"{other.earliest.words()} returned at {other.earliest.ret}, before {one.latest.words()} was called at "
        f"{one.latest.call}, so the value of the first is older"
    )
    if one.initial:
        first = f"{literal(one.values[0].value)} is the initial value"
        related = [other.earliest, one.latest]
    else:
        assert one.earliest is not None
        first = (
            f"{one.earliest.words()} returned at {one.earliest.ret}, before {other.latest.words()} was called at "
            f"{other.latest.call}, so the value of the first is older"
        )
        related = [one.earliest, other.earliest, other.latest, one.latest]
    related = list(dict.fromkeys(sorted(related, key=lambda operation: operation.call)))
    return _invalid(name, f"{first}; but {second}: each value was written once, so it cannot come back", *related)


def in_order(blocks: Sequence[Block], spend: Spend) -> list[Block]:
    """Return the blocks in an order that real time allows, if `conflict_between` finds no violation."""
    keys = [
        (not block.initial, min(block.first_return, block.last_call), max(block.first_return, block.last_call))
        for block in paced(blocks, spend)
    ]
    return [blocks[place] for place in sorted(range(len(keys)), key=keys.__getitem__)]


def _invalid(name: str, reason: str, *operations: Operation) -> PartOutcome:
    return PartOutcome(name, False, operations, reason)
