"""Checks registers with compare-and-set in which every value is written at most once.

The operations on one value are adjacent in a linearization. A successful compare-and-set also makes its expected value
adjacent to its new value. Such a chain of values with their operations is a *block*. The history is linearizable unless
real time contradicts the order inside a block, or puts two blocks each before the other. That needs no search. If
`decide` returns None, the general search takes over.

    write(1) over [0, 2], cas((1, 2)) over [1, 5], read() -> 1 over [3, 4]       valid: the cas follows the read
    write(1) over [0, 2], cas((1, 2)) over [1, 5], read() -> 1 over [6, 7]       invalid

A crashed write whose value was never seen is dropped. The checker does not decide a history that writes a value twice.
It also gives up if a failed compare-and-set does not fit into the order that was constructed, because it may fit into
another order.
"""

from collections.abc import Iterable
from typing import Any

from fencepost.checkers.core.budget import Spend, paced
from fencepost.checkers.linearizability.near_linear.blocks import (
    Block,
    Value,
    block_of,
    conflict_between,
    conflict_inside,
    in_order,
)
from fencepost.checkers.linearizability.near_linear.ladder import Ladder, avoiding
from fencepost.checkers.linearizability.operation import Operation, PartOutcome
from fencepost.histories.text.notation import literal

NAME = "zones"


def decide(operations: Iterable[Operation], initial: Any, spend: Spend) -> PartOutcome | None:
    """Check the reads, writes and compare-and-sets of a register that starts with `initial`."""
    values: dict[Any, Value] = {initial: Value(initial, None)}
    reads: list[Operation] = []
    swaps: list[Operation] = []
    refused: list[Operation] = []
    for operation in paced(operations, spend):
        if operation.f == "read":
            if operation.ret is not None:
                reads.append(operation)
            continue
        if operation.f == "write":
            written = operation.argument
        elif operation.f != "cas":
            return None
        elif operation.result is False:
            refused.append(operation)
            continue
        else:
            written = operation.argument[1]
            swaps.append(operation)
        if written in values:
            return None
        values[written] = Value(written, operation)
    found = _attribute(values, paced(reads, spend), paced(swaps, spend))
    if found is not None:
        return found
    blocks = _blocks(values, initial, spend)
    return (
        _cas_cycle(values, blocks)
        or conflict_inside(NAME, paced(blocks, spend))
        or conflict_between(NAME, blocks, spend)
        or (_with_refusals(blocks, refused, spend))
    )


def _attribute(
    values: dict[Any, Value],
    reads: Iterable[Operation],
    swaps: Iterable[Operation],
) -> PartOutcome | None:
    """Link each read and compare-and-set to the value that it saw. Return a violation if that is impossible."""
    for read in reads:
        seen = values.get(read.result)
        if seen is None:
            return _invalid(f"{read.words()}, but {literal(read.result)} was never written", read)
        seen.reads.append(read)
    crashed = []
    for swap in swaps:
        if swap.ret is None:
            crashed.append(swap)
            continue
        found = _replace(values, swap)
        if found is not None:
            return found
    # A crashed cas took effect if its value was seen, possibly by another crashed cas. So follow each chain backwards.
    waiting = [swap for swap in crashed if _seen(values[swap.argument[1]])]
    happened = dict.fromkeys(swap.argument[1] for swap in waiting)
    while waiting:
        swap = waiting.pop()
        found = _replace(values, swap)
        if found is not None:
            return found
        before = values[swap.argument[0]].writer
        if before is not None and before.f == "cas" and before.ret is None and before.argument[1] not in happened:
            happened[before.argument[1]] = None
            waiting.append(before)
    return None


def _replace(values: dict[Any, Value], swap: Operation) -> PartOutcome | None:
    expected = swap.argument[0]
    seen = values.get(expected)
    if seen is None:
        return _invalid(f"{swap.words()} took effect, but {literal(expected)} was never written", swap)
    if seen.replaced_by is not None:
        return _invalid(
            f"{seen.replaced_by.words()} and {swap.words()} both replaced {literal(expected)}, which was written once",
            seen.replaced_by,
            swap,
        )
    seen.replaced_by = swap
    return None


def _seen(value: Value) -> bool:
    return bool(value.reads) or value.replaced_by is not None


def _blocks(values: dict[Any, Value], initial: Any, spend: Spend) -> list[Block]:
    """Return the blocks. Each starts with a plain write or with the initial value."""
    blocks = []
    for value in paced(values.values(), spend):
        writer = value.writer
        if writer is not None and (writer.f == "cas" or (writer.ret is None and not _seen(value))):
            continue
        chain = [value]
        while chain[-1].replaced_by is not None:
            chain.append(values[chain[-1].replaced_by.argument[1]])
        blocks.append(block_of(chain, value.value == initial))
    return blocks


def _cas_cycle(values: dict[Any, Value], blocks: list[Block]) -> PartOutcome | None:
    """Return a violation if compare-and-sets expect each other's values in a cycle, so that none can be first."""
    tied = {link.value for block in blocks for link in block.values}
    loose = [value.replaced_by for value in values.values() if value.replaced_by and value.value not in tied]
    if not loose:
        return None
    return _invalid(
        "each of these expected a value that only another of them can have set: "
        + ", ".join(swap.words() for swap in loose[:8]),
        *loose,
    )


def _with_refusals(blocks: list[Block], refused: list[Operation], spend: Spend) -> PartOutcome | None:
    """Return a valid outcome if the failed compare-and-sets fit into the order of the blocks; otherwise None.

    The values are numbered in that order as levels. A `Ladder` bounds the time at which each level began: after the
    call of an operation that is `below` it, and before the return of one that has `reached` it. Each failed
    compare-and-set needs a moment in its interval with another level than the one that it expected.
    """
    if not refused:
        return PartOutcome(NAME, True)
    links = [link for block in in_order(blocks, spend) for link in block.values]
    levels = {link.value: level for level, link in enumerate(links)}
    ladder = Ladder(0, len(links) - 1, spend)
    for level, link in enumerate(paced(links, spend)):
        if link.writer is not None:
            ladder.below(level, link.writer)
            ladder.reached(level, link.writer)
        for read in link.reads:
            ladder.reached(level, read)
            if level + 1 < len(links):
                ladder.below(level + 1, read)
    constrained = [
        (operation, avoiding(levels[operation.argument[0]])) for operation in refused if operation.argument[0] in levels
    ]
    return PartOutcome(NAME, True) if ladder.unplaceable(constrained) is None else None


def _invalid(reason: str, *operations: Operation) -> PartOutcome:
    return PartOutcome(NAME, False, operations, reason)
