"""Checks strings that are put and appended to. If pieces rarely repeat, each read reveals all earlier appends.

    append("a1"), append("b1"), get() -> "b1a1", get() -> "b1"        valid if the last get overlaps append("a1")
    append("a1"), append("b1"), get() -> "b1a1", get() -> "a1"        invalid: a1 came directly after two strings

A string that was read ends with an appended piece. Removing the piece gives the previous string, and so on back to a
put or to the initial value. All strings that descend from one put form an uninterrupted chain: a block (see `blocks`).
A piece that was never read was appended at the end of some block.

The steps are:

1. Trace each string that was read back to its put (`_Strings.read`). Each string of a chain is a `Value`, with the
   operation that wrote it and its reads.
2. Check the blocks against real time: none may contradict itself, and no two may each have to precede the other.
3. Put the blocks in order, and fit each unread append into the gap after one of them. A `Ladder` numbers the blocks and
   gaps as *levels*, and knows which levels real time allows for an operation.

If a piece was appended several times, steps 2 and 3 are tried for each way to match its appends to the strings.

The checker does not decide a history with:
- a string that was put twice, a delete, or a string that can be split into pieces in several ways;
- pieces that repeat so often that there are too many ways to match them to appends;
- several blocks, and an unread piece that does not fit into the order that was constructed.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import chain, islice, permutations, product
from typing import Any

from fencepost.checkers.core.budget import Spend, paced
from fencepost.checkers.linearizability.near_linear.blocks import (
    Value,
    block_of,
    conflict_between,
    conflict_inside,
    in_order,
)
from fencepost.checkers.linearizability.near_linear.ladder import Ladder
from fencepost.checkers.linearizability.operation import Operation, PartOutcome
from fencepost.histories.text.notation import literal

NAME = "appends"

#: The most ways to match repeated pieces to their appends that are tried.
_ASSIGNMENTS = 64


class _UndecidedError(Exception):
    """This checker cannot decide the history."""


class _RefutedError(Exception):
    """The history contradicts itself."""

    def __init__(self, reason: str, *operations: Operation) -> None:
        super().__init__(reason)
        self.outcome = PartOutcome(NAME, False, operations, reason)


@dataclass(slots=True)
class _Strings:
    """The strings that the key held at some time.

    initial: the initial value.
    puts: string -> its put.
    pieces: piece -> its appends.
    lengths: the pieces' lengths.
    values: the strings that were read, and their predecessors.
    following: string -> the string that directly followed it.
    ends: piece -> the strings that end with it.
    either: strings that were read, and that were both put and appended as a piece.
    appended_first: the string of `either`, if any, that is assumed to come from an append to the empty string.
    """

    initial: str
    puts: dict[str, Operation] = field(default_factory=dict)
    pieces: dict[str, list[Operation]] = field(default_factory=dict)
    lengths: dict[int, None] = field(default_factory=dict)
    values: dict[str, Value] = field(default_factory=dict)
    following: dict[str, str] = field(default_factory=dict)
    ends: dict[str, list[str]] = field(default_factory=dict)
    appended_first: str | None = None
    either: list[str] = field(default_factory=list)

    def take(self, operation: Operation) -> None:
        """Record a put or an append."""
        if operation.f not in ("put", "append"):
            raise _UndecidedError
        piece = operation.argument[1]
        if not isinstance(piece, str) or piece in ("", self.initial):
            raise _UndecidedError
        if operation.f == "append":
            self.pieces.setdefault(piece, []).append(operation)
            self.lengths[len(piece)] = None
        elif self.puts.setdefault(piece, operation) is not operation:
            raise _UndecidedError

    def read(self, read: Operation, text: str) -> None:
        """Trace the string that was read back to a known string."""
        here = text
        while here not in self.values:
            ends = [here[-length:] for length in self.lengths if length <= len(here) and here[-length:] in self.pieces]
            both = here in self.puts and ends == [here]
            if both:
                self.either.append(here)
            elif len(ends) > 1 or (ends and here in self.puts):
                raise _UndecidedError
            if here in self.puts and not (both and here == self.appended_first):
                self.values[here] = Value(here, self.puts[here])
                break
            if not ends:
                raise _RefutedError(f"{read.words()}, but {literal(here)} was never written", read)
            appends = self.pieces[ends[0]]
            self.values[here] = Value(here, appends[0] if len(appends) == 1 else None)
            before = here[: -len(ends[0])]
            self._tie(before, ends[0], here)
            here = before
        self.values[text].reads.append(read)

    def _tie(self, before: str, piece: str, after: str) -> None:
        """Note that appending `piece` turned `before` into `after`.

        Raises _RefutedError if `before` has another successor, or if the piece is needed more often than it was
        appended.
        """
        other = self.following.setdefault(before, after)
        if other is not after:
            operations = self.pieces[piece][0], self.pieces[other[len(before) :]][0]
            raise _RefutedError(
                f"{operations[0].words()} and {operations[1].words()} both came directly after {literal(before)}",
                *operations,
            )
        ends = self.ends.setdefault(piece, [])
        ends.append(after)
        if len(ends) > len(self.pieces[piece]):
            operation = self.pieces[piece][0]
            raise _RefutedError(
                f"{operation.words()} came directly after {literal(ends[0][: -len(piece)])} and after "
                f"{literal(before)}",
                operation,
            )

    def chains(self) -> Iterator[list[Value]]:
        """Yield the chains of consecutive strings: one from the initial value, one from each put."""
        for text, put in chain([(self.initial, None)], self.puts.items()):
            value = None if put is not None and text == self.appended_first else self.values.get(text)
            if value is None:
                if put is not None and put.ret is not None:
                    yield [Value(text, put)]
                continue
            links = [value]
            while text in self.following:
                text = self.following[text]
                links.append(self.values[text])
            yield links


def decide(operations: Sequence[Operation], initial: Any, spend: Spend) -> PartOutcome | None:
    """Check the gets, puts and appends of one key that starts with `initial`."""
    if not isinstance(initial, str):
        return None
    outcome, either = _decide(operations, initial, None, spend)
    if either and not initial and not (outcome is not None and outcome.valid):
        # The string may come from the put in one read and from the append in another, so a failure proves nothing.
        others = (_decide(operations, initial, text, spend)[0] for text in either[:_ASSIGNMENTS])
        return next((other for other in others if other is not None and other.valid), None)
    return outcome


def _decide(
    operations: Iterable[Operation],
    initial: str,
    appended_first: str | None,
    spend: Spend,
) -> tuple[PartOutcome | None, list[str]]:
    """Return the outcome (None if undecided), and the strings that may come from either a put or an append."""
    strings = _Strings(initial, appended_first=appended_first)
    strings.values[initial] = Value(initial, None)
    reads = []
    try:
        for operation in paced(operations, spend):
            if operation.f != "get":
                strings.take(operation)
            elif operation.ret is not None:
                reads.append(operation)
        for read in paced(reads, spend):
            text = "" if read.result is None else read.result
            if not isinstance(text, str):
                raise _UndecidedError
            strings.read(read, text)
    except _UndecidedError:
        return None, []
    except _RefutedError as refuted:
        return refuted.outcome, strings.either
    found = _certain_contradiction(strings, spend)
    return (found, []) if found is not None else (_any_assignment(strings, spend), strings.either)


def _certain_contradiction(strings: _Strings, spend: Spend) -> PartOutcome | None:
    """Find a contradiction that holds for every matching of pieces to appends. Skip strings that may recur."""
    runs: list[list[Value]] = []
    for links in strings.chains():
        runs.append([])
        before, may_return = "", links[0].value in strings.either
        for link in links:
            may_return = may_return and (link is links[0] or len(strings.pieces[link.value[len(before) :]]) > 1)
            before = link.value
            if may_return:
                runs.append([])
            else:
                runs[-1].append(link)
    blocks = [block_of(run, run[0].value == strings.initial) for run in paced(runs, spend) if run]
    return conflict_inside(NAME, paced(blocks, spend)) or conflict_between(NAME, blocks, spend)


def _any_assignment(strings: _Strings, spend: Spend) -> PartOutcome | None:
    """Try the ways to match repeated pieces to their appends."""
    choices = []
    count = 1
    for piece, ends in strings.ends.items():
        appends = sorted(strings.pieces[piece], key=_called)
        choices.append(
            [
                list(zip(ends, chosen, strict=False))
                for chosen in islice(permutations(appends, len(ends)), _ASSIGNMENTS + 1)
            ]
            if len(appends) > 1
            else [list(zip(ends, appends, strict=True))]
        )
        count *= len(choices[-1])
    refuted: PartOutcome | None = None
    undecided = count > _ASSIGNMENTS
    for assignment in islice(product(*choices), _ASSIGNMENTS):
        for text, append in chain.from_iterable(assignment):
            strings.values[text].writer = append
        outcome = _in_blocks(strings, spend)
        if outcome is None:
            undecided = True
        elif outcome.valid:
            return outcome
        refuted = refuted or outcome
    return None if undecided else refuted


def _in_blocks(strings: _Strings, spend: Spend) -> PartOutcome | None:
    """Decide the history for one matching of appends to strings. Return None if it stays undecided."""
    blocks = []
    used: dict[Operation, int] = {}
    for links in paced(strings.chains(), spend):
        for link in links:
            if link.writer is not None:
                used[link.writer] = used.get(link.writer, 0) + 1
        blocks.append(block_of(links, links[0].writer is None))
    found = conflict_inside(NAME, paced(blocks, spend)) or conflict_between(NAME, blocks, spend)
    if found is not None:
        return found
    # Each block is an even level. The gap after it is an odd level.
    ladder = Ladder(0, 2 * len(blocks) - 1, spend)
    for position, block in enumerate(in_order(blocks, spend)):
        for link in paced(block.values, spend):
            for operation in link.operations():
                ladder.reached(2 * position, operation)
                ladder.below(2 * position + 1, operation)
    left_over = ladder.unplaceable((append, _gap) for append in _unread(strings, used))
    if left_over is None:
        return PartOutcome(NAME, True)
    if len(blocks) > 1:
        return None
    later = blocks[0].latest
    assert later is not None
    return PartOutcome(
        NAME,
        False,
        (left_over, later),
        (
            f"{left_over.words()} returned at {left_over.ret}, before {later.words()} was called at {later.call}; but "
            "no read shows the appended piece, so the append must have come later"
        ),
    )


def _unread(strings: _Strings, used: dict[Operation, int]) -> Iterator[Operation]:
    """Yield the appends that returned and that no read shows."""
    for append in chain.from_iterable(strings.pieces.values()):
        if used.get(append, 0):
            used[append] -= 1
        elif append.ret is not None:
            yield append


def _called(operation: Operation) -> int:
    return operation.call


def _gap(level: int) -> int:
    """Return the first gap at or above this level. Gaps have the odd numbers."""
    return level | 1
