"""Checks versioned registers. The version after each operation gives its position in the linearization.

    write("a") -> 1 over [0, 10], cas((1, "b")) -> 2 over [5, 30], read() -> (1, "a") over [20, 40]        valid
    with the cas over [5, 15], the read is called after version 2 was written                              invalid

Versions with no known writer are filled with crashed writes: by value if the value was read, otherwise in the order of
their calls. A failed cas must see, at some time in its interval, a version other than the one that it expected.

A version without a known writer is a *hole*. When all are filled, a `Ladder` checks real time: no operation may see or
make a version and return before another is called that shows this version was not yet reached.

The checker does not decide a history with writes or reads that returned no version. It also gives up if the verdict
depends on which of several crashed writes of one value took effect.
"""

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any, Literal

from fencepost.checkers.core.budget import Spend, paced
from fencepost.checkers.linearizability.near_linear.ladder import (
    Contradiction,
    HoleAssignment,
    Ladder,
    UnplacedWrite,
    avoiding,
    fill,
)
from fencepost.checkers.linearizability.operation import Operation, PartOutcome
from fencepost.histories.text.notation import literal

NAME = "versions"

#: The expected version of an unconditional write.
_ANY = -1


@dataclass(slots=True)
class _Versions:
    """The operations, grouped by what they show about each version.

    first: the initial version.
    writers: version -> the write that made it.
    reads: each read with the version that it saw.
    values: version -> its value, and the first operation that showed it (None for the initial value).
    candidates: the crashed writes, which may fill holes.
    refused: each failed cas with the version that it expected.
    """

    first: int
    writers: dict[int, Operation] = field(default_factory=dict)
    reads: list[tuple[int, Operation]] = field(default_factory=list)
    values: dict[int, tuple[Any, Operation | None]] = field(default_factory=dict)
    candidates: list[UnplacedWrite] = field(default_factory=list)
    refused: list[tuple[Operation, int]] = field(default_factory=list)

    def take(self, operation: Operation) -> PartOutcome | Literal[True] | None:
        """Record an operation. Return True, or None if it lacks a version, or the violation that it causes."""
        if operation.f in ("read", "sync-read"):
            return True if operation.ret is None else self._read(operation)
        if operation.f == "write":
            expected, value = _ANY, operation.argument
        elif operation.f == "cas":
            expected, value = operation.argument
        else:
            return None
        if operation.ret is None:
            self.candidates.append(UnplacedWrite(operation, value, None if expected == _ANY else expected + 1))
            return True
        if operation.result is False:
            self.refused.append((operation, expected))
            return (
                True
                if expected != _ANY
                else _invalid(f"{operation.words()} was refused, but it expected no version", operation)
            )
        version = operation.result if expected == _ANY or operation.result is not None else expected + 1
        if version is None:
            return None
        if expected not in (_ANY, version - 1):
            return _invalid(
                f"{operation.words()} expected version {expected}, so it cannot have made version {version}", operation
            )
        return self._made(version, value, operation)

    def _read(self, operation: Operation) -> PartOutcome | Literal[True] | None:
        version, value = operation.result
        if version is None:
            return None
        if version < self.first:
            return _invalid(f"{operation.words()} is below the first version, {self.first}", operation)
        self.reads.append((version, operation))
        return True if value is None else self._holds(version, value, operation)

    def _made(self, version: int, value: Any, operation: Operation) -> PartOutcome | Literal[True]:
        other = self.writers.get(version)
        if other is not None:
            return _invalid(f"{other.words()} and {operation.words()} both made version {version}", other, operation)
        if version <= self.first:
            return _invalid(f"{operation.words()} made version {version}, but the first is {self.first}", operation)
        self.writers[version] = operation
        return self._holds(version, value, operation)

    def _holds(self, version: int, value: Any, operation: Operation) -> PartOutcome | Literal[True]:
        held, by = self.values.setdefault(version, (value, operation))
        if held == value:
            return True
        says = f"version {version} holds {literal(held)}" if by is None else by.words()
        related = (operation,) if by is None else (by, operation)
        return _invalid(f"{operation.words()} contradicts {says}: a version has one value", *related)


def decide(operations: Iterable[Operation], first: int, value: tuple[Any, ...], spend: Spend) -> PartOutcome | None:
    """Check a register that starts at version `first`. `value` holds its initial value, or is empty if unknown."""
    known = _Versions(first)
    if value:
        known.values[first] = (value[0], None)
    for operation in paced(operations, spend):
        taken = known.take(operation)
        if taken is not True:
            return taken
    top, highest = max([(first, None), *known.writers.items(), *known.reads], key=_version)
    changes = len(known.writers) + len(known.candidates)
    if highest is not None and top - first > changes:
        return _invalid(
            f"{highest.words()} shows version {top}, but only {changes} changes were called since version {first}",
            highest,
        )
    holes = [version for version in range(first + 1, top + 1) if version not in known.writers]
    filled = fill(holes, {version: held for version, (held, _) in known.values.items()}, known.candidates)
    if filled.unfilled is not None:
        return _unmade(known, filled.unfilled) if filled.exact else None
    known.writers.update(filled.writers)
    return _in_real_time(known, top, filled, spend)


def _version(item: tuple[int, Operation | None]) -> int:
    return item[0]


def _in_real_time(known: _Versions, top: int, filled: HoleAssignment, spend: Spend) -> PartOutcome | None:
    """Check the order of the versions against real time. Return None to leave the history to the general search.

    A failure counts only if the holes could not be filled in a better way (`filled.exact`). For a failed cas, no
    crashed write may be `left` either, because that could have changed the version.
    """
    ladder = Ladder(known.first, top, spend)
    for version, writer in paced(known.writers.items(), spend):
        ladder.below(version, writer)
        ladder.reached(version, writer)
    for version, read in paced(known.reads, spend):
        ladder.reached(version, read)
        if version < top:
            ladder.below(version + 1, read)
    found = ladder.contradiction()
    if found is not None:
        return _too_late(found) if filled.exact else None
    refused = ladder.unplaceable((operation, avoiding(expected)) for operation, expected in known.refused)
    if refused is None:
        return PartOutcome(NAME, True)
    if not filled.exact or filled.left:
        return None
    return _invalid(
        f"{refused.words()} was refused, but the register was at version {refused.argument[0]} from its "
        f"call at {refused.call} to its return at {refused.ret}",
        refused,
    )


def _too_late(found: Contradiction) -> PartOutcome:
    reached, below = found.reached, found.below
    return _invalid(
        f"{below.words()} was called at {below.call}, after {reached.words()} had returned at {reached.ret}; but the "
        f"earlier operation shows that version {found.high} was reached, and the later one that version {found.low} "
        "was not",
        reached,
        below,
    )


def _unmade(known: _Versions, version: int) -> PartOutcome:
    """Return the violation for a hole that no write can fill."""
    _, by = known.values.get(version, (None, None))
    if by is not None:
        return _invalid(f"{by.words()}, but no write can have given version {version} that value", by)
    _, beyond = min((item for item in [*known.writers.items(), *known.reads] if item[0] >= version), key=_version)
    return _invalid(f"{beyond.words()} implies version {version}, which no write can have made", beyond)


def _invalid(reason: str, *operations: Operation) -> PartOutcome:
    return PartOutcome(NAME, False, operations, reason)
