"""Checks a value that rises one level at a time, such as a version or the length of a log.

Let step v be the time at which level v is reached. If an operation saw a level below v, step v is no earlier than its
call. If it saw level v or higher, step v is no later than its return. Steps happen in order. So the steps have valid
times exactly if, for each v, the latest such call for the steps up to v is not after the earliest such return for step
v. Intervals are closed, so times may be equal.
"""

from bisect import bisect_left
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from heapq import heappop, heappush
from typing import Any, NamedTuple

from fencepost.checkers.core.budget import Spend, paced
from fencepost.checkers.linearizability.operation import Operation

#: Maps a level to the lowest level, at or above it, that an operation may see.
type Choice = Callable[[int], int]


class Contradiction(NamedTuple):
    """Two operations whose levels contradict real time.

    `reached` saw level `high`, and returned before `below` was called. But `below` saw a level < `low` <= `high`.
    """

    reached: Operation
    high: int
    below: Operation
    low: int


class Ladder:
    """The steps from the initial level `first` to level `top`, with the bounds that operations put on their times."""

    def __init__(self, first: int, top: int, spend: Spend) -> None:
        self._spend = spend
        self._first = first
        self._below: list[Operation | None] = [None] * (top - first + 1)
        self._reached: list[Operation | None] = [None] * (top - first + 1)

    def below(self, level: int, operation: Operation) -> None:
        """Record that the operation saw a level below this one, or produced this one."""
        place = level - self._first
        known = self._below[place]
        if known is None or operation.call > known.call:
            self._below[place] = operation

    def reached(self, level: int, operation: Operation) -> None:
        """Record that the operation saw this level or a higher one, or produced this one. A crashed one is ignored."""
        if operation.ret is None:
            return
        place = level - self._first
        known = self._reached[place]
        if known is None or known.ret is None or operation.ret < known.ret:
            self._reached[place] = operation

    def contradiction(self) -> Contradiction | None:
        """Return the first contradiction, or None if all steps have valid times."""
        latest: Operation | None = None
        low = 0
        for position, (below, reached) in enumerate(paced(zip(self._below, self._reached, strict=True), self._spend)):
            if below is not None and (latest is None or below.call > latest.call):
                latest, low = below, position
            if latest is not None and reached is not None and reached.ret is not None and reached.ret < latest.call:
                return Contradiction(reached, self._first + position, latest, self._first + low)
        return None

    def unplaceable(self, constrained: Iterable[tuple[Operation, Choice]]) -> Operation | None:
        """Return the first operation that has no possible level, or None.

        In the order of calls, each operation takes the lowest level that its interval, its `Choice` and the operations
        that returned earlier allow. This greedy choice is optimal, because operations put only lower bounds on each
        other.
        """
        after = self._latest_calls()
        before = self._earliest_returns()
        running: list[tuple[int, int]] = []
        bound = 0
        for operation, choice in paced(sorted(constrained, key=_called), self._spend):
            if operation.ret is None:
                continue
            while running and running[0][0] < operation.call:
                bound = max(bound, heappop(running)[1])
            level = max(bound, bisect_left(before, operation.call))
            level = choice(self._first + level) - self._first
            if level >= len(after) or after[level] > operation.ret:
                return operation
            heappush(running, (operation.ret, level))
        return None

    def _latest_calls(self) -> list[float]:
        """Return the earliest time at which an operation can see each level."""
        latest = float("-inf")
        calls = []
        for below in paced(self._below, self._spend):
            latest = latest if below is None else max(latest, below.call)
            calls.append(latest)
        return calls

    def _earliest_returns(self) -> list[float]:
        """Return the latest time at which an operation can see each level."""
        earliest = float("inf")
        returns = []
        for reached in paced(reversed(self._reached), self._spend):
            returns.append(earliest)
            if reached is not None and reached.ret is not None:
                earliest = min(earliest, reached.ret)
        return returns[::-1]


def _called(constrained: tuple[Operation, Choice]) -> int:
    return constrained[0].call


def avoiding(avoided: int) -> Choice:
    """Return a `Choice` that allows every level except this one."""
    return lambda level: level + 1 if level == avoided else level


@dataclass(frozen=True, slots=True)
class UnplacedWrite:
    """A write whose level is unknown. It may fill a hole: a level with no known writer.

    value: the value that it wrote.
    level: the only level that it can have produced, or None for any.
    """

    operation: Operation
    value: Any
    level: int | None = None


@dataclass(frozen=True, slots=True)
class HoleAssignment:
    """An assignment of writes to holes.

    writers: level -> its write.
    unfilled: the first hole that no write can fill.
    exact: whether no other assignment could be better.
    left: the writes that fill no hole.
    """

    writers: Mapping[int, Operation]
    unfilled: int | None
    exact: bool
    left: Sequence[Operation]


def fill(holes: Sequence[int], known: Mapping[int, Any], candidates: Sequence[UnplacedWrite]) -> HoleAssignment:
    """Assign writes to the levels `holes` (ascending). `known` has the values that were read at some levels.

    A level with a known value gets a write of that value. The other levels get the remaining writes in the order of
    their calls. That is optimal if each of these writes could have produced any of these levels.
    """
    by_value: dict[Any, list[UnplacedWrite]] = {}
    for candidate in sorted(candidates, key=lambda candidate: candidate.operation.call):
        by_value.setdefault(candidate.value, []).append(candidate)
    writers: dict[int, Operation] = {}
    exact = True
    for level in holes:
        if level in known:
            able = [candidate for candidate in by_value.get(known[level], ()) if candidate.level in (None, level)]
            if not able:
                return HoleAssignment(writers, level, exact, ())
            exact = exact and len(able) == 1
            writers[level] = able[0].operation
            by_value[known[level]].remove(able[0])
    left = sorted(
        (candidate for able in by_value.values() for candidate in able), key=lambda candidate: candidate.operation.call
    )
    anywhere = [candidate for candidate in left if candidate.level is None]
    at_level: dict[int, list[UnplacedWrite]] = {}
    for candidate in left:
        if candidate.level is not None:
            at_level.setdefault(candidate.level, []).append(candidate)
    used = 0
    for level in holes:
        if level in writers:
            continue
        tied = at_level.get(level)
        if tied:
            exact = exact and len(tied) == 1 and not anywhere
            writers[level] = tied.pop(0).operation
        elif used < len(anywhere):
            # The order of calls is proved optimal only for crashed writes, which have no deadline.
            exact = exact and anywhere[used].operation.ret is None
            writers[level] = anywhere[used].operation
            used += 1
        else:
            return HoleAssignment(writers, level, exact, ())
    unused = [*anywhere[used:], *(candidate for tied in at_level.values() for candidate in tied)]
    return HoleAssignment(writers, None, exact, [candidate.operation for candidate in unused])
