"""Checks append-only logs. The offset of each append gives its position in the linearization.

    append("a") -> 0 over [0, 10], read(0) -> None over [5, 20], read(0) -> "a" over [8, 9]      valid
    append("a") -> 0 over [0, 10], read(0) -> None over [11, 20]                                 invalid

A read that found a value proves that the log was longer than the offset. A read that found nothing proves that it was
not. Offsets with no known writer are filled with crashed appends, and with appends that returned no offset but whose
value was read.

The checker does not decide a history in which an append returned no offset and was never read. It also gives up if the
verdict depends on which of several appends of one value is at an offset.

`decide` returns None then, and the general search takes over. A `Ladder` collects what each operation proves about the
log's length, and finds two whose real-time order contradicts that.
"""

from collections.abc import Iterable
from itertools import chain
from typing import Any

from fencepost.checkers.core.budget import Spend, paced
from fencepost.checkers.linearizability.near_linear.ladder import Contradiction, Ladder, UnplacedWrite, fill
from fencepost.checkers.linearizability.operation import Operation, PartOutcome
from fencepost.histories.text.notation import literal

NAME = "offsets"


def decide(operations: Iterable[Operation], initial: tuple[Any, ...], spend: Spend) -> PartOutcome | None:
    """Check the appends and reads of a log that starts with the values `initial`."""
    appends: dict[int, Operation] = {}
    found: list[Operation] = []
    nothing: list[Operation] = []
    candidates: list[UnplacedWrite] = []
    for operation in paced(operations, spend):
        if operation.f == "append":
            if operation.result is None:
                candidates.append(UnplacedWrite(operation, operation.argument))
                continue
            other = appends.setdefault(operation.result, operation)
            if other is not operation:
                return _invalid(f"{other.words()} and {operation.words()} have the same offset", other, operation)
            if operation.result < len(initial):
                return _invalid(f"{operation.words()} is at an offset that the log had from the start", operation)
        elif operation.f != "read":
            return None
        elif operation.ret is not None:
            (nothing if operation.result is None else found).append(operation)
    ends = [*appends.items(), *((read.argument, read) for read in found)]
    highest, witness = max(ends, key=_offset, default=(-1, None))
    length = max(len(initial), highest + 1)
    called = len(appends) + len(candidates)
    if witness is not None and length - len(initial) > called:
        return _invalid(
            f"{witness.words()} is at offset {highest}, but only {called} appends were called on a log of "
            f"{len(initial)}",
            witness,
        )
    return _values(appends, paced(found, spend), initial) or _check_real_time(
        appends, found, nothing, candidates, len(initial), length, spend
    )


def _offset(end: tuple[int, Operation | None]) -> int:
    return end[0]


def _values(appends: dict[int, Operation], found: Iterable[Operation], initial: tuple[Any, ...]) -> PartOutcome | None:
    """Return a violation if two operations disagree about the value at an offset."""
    first_reads: dict[int, Operation] = {}
    for read in found:
        offset = read.argument
        if offset < len(initial):
            if initial[offset] != read.result:
                return _invalid(f"{read.words()}, but the log starts with {literal(initial[offset])} there", read)
            continue
        append = appends.get(offset)
        if append is not None and append.argument != read.result:
            return _invalid(f"{read.words()}, but {append.words()} is there", append, read)
        other = first_reads.setdefault(offset, read)
        if other.result != read.result:
            return _invalid(f"{other.words()} and {read.words()} disagree about offset {offset}", other, read)
    return None


def _check_real_time(
    appends: dict[int, Operation],
    found: list[Operation],
    nothing: list[Operation],
    candidates: list[UnplacedWrite],
    first: int,
    length: int,
    spend: Spend,
) -> PartOutcome | None:
    """Check whether real time allows the offsets from `first` to `length` to be written in order."""
    holes = [offset for offset in range(first, length) if offset not in appends]
    # `unfilled` is a hole that no append fits, and `left` has the unused appends. A failure proves the history invalid
    # only if the assignment is `exact`: no other one could do better.
    filled = fill(holes, {read.argument: read.result for read in found}, candidates)
    if filled.unfilled is not None:
        return _unwritten(filled.unfilled, appends, found) if filled.exact else None
    if any(append.ret is not None for append in filled.left):
        return None
    # `below(n, op)`: the log was shorter than n when op was called. `reached(n, op)`: it was not when op returned.
    ladder = Ladder(first, length, spend)
    for offset, append in paced(chain(appends.items(), filled.writers.items()), spend):
        ladder.below(offset + 1, append)
        ladder.reached(offset + 1, append)
    for read in paced(found, spend):
        if read.argument >= first:
            ladder.reached(read.argument + 1, read)
    for read in paced(nothing, spend):
        if read.argument < first:
            return _invalid(f"{read.words()} -> None, but the log had that offset from the start", read)
        if read.argument < length:
            ladder.below(read.argument + 1, read)
    contradiction = ladder.contradiction()
    if contradiction is None:
        return PartOutcome(NAME, True)
    return _too_late(contradiction) if filled.exact else None


def _too_late(contradiction: Contradiction) -> PartOutcome:
    reached, below = contradiction.reached, contradiction.below
    return _invalid(
        f"{below.words()} was called at {below.call}, after {reached.words()} had returned at {reached.ret}; but the "
        f"earlier operation shows that offset {contradiction.high - 1} was written, and the later one that offset "
        f"{contradiction.low - 1} was not",
        reached,
        below,
    )


def _unwritten(offset: int, appends: dict[int, Operation], found: list[Operation]) -> PartOutcome:
    read = next((read for read in found if read.argument == offset), None)
    if read is not None:
        return _invalid(f"{read.words()}, but no append can have written that value at that offset", read)
    beyond = min(
        [*appends.items(), *((read.argument, read) for read in found)], key=lambda end: (end[0] < offset, end[0])
    )[1]
    return _invalid(f"{beyond.words()} is beyond offset {offset}, which no append can have written", beyond)


def _invalid(reason: str, *operations: Operation) -> PartOutcome:
    return PartOutcome(NAME, False, operations, reason)
