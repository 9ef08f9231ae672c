"""Configurations, and the moves that lead from one to others.

A configuration is what a partial linearization amounts to: the object's state, and which pending operations are done.
Not every move is tried. Each rule has its argument why it loses no linearization:

READ - pending pure operations that fit the state are linearized at once. Such an operation is pending and changes
nothing, so moving it earlier breaks no order. Pure means pure in every state, not "left this state unchanged": a write
of the value that is held anyway may be needed later.

SYM - among pending operations that are alike, only the one with the earliest deadline is tried, crashed ones (no
deadline) last, those in the order of their calls. In any completion the two can be swapped.

DOM - a configuration is not tried when another had the same state and the same returning operations done, but used
fewer crashed ones: a crashed operation need never be linearized. One that would leave the state as it is, is not used,
nor is a crashed blind overwrite directly before another overwrite.
"""

from collections.abc import Callable
from functools import partial
from typing import Any, NamedTuple

from fencepost.checkers.linearizability.pure.preparation import Part, Pending
from fencepost.checkers.linearizability.pure.transitions import REFUSED
from fencepost.checkers.linearizability.pure.window import Window

#: A bit that no crashed operation has.
IDLE = 1


class Configuration(NamedTuple):
    """See above.

    state: number of the object's state. done: slots of the returning operations that are done. crashed: bits of the
    crashed operations used, and `IDLE` directly after a crashed overwrite. path: the order that led here, the last
    first, as (index, path before).
    """

    state: int
    done: int
    crashed: int
    path: Any


#: `Configuration(*fields)` from a tuple of the fields, at half the cost: millions of them are made.
new_configuration: Callable[[tuple[int, int, int, Any]], Configuration] = partial(tuple.__new__, Configuration)


class Expansion:
    """The moves from configurations of one part."""

    def __init__(self, part: Part, window: Window) -> None:
        self._part = part
        self._window = window
        self._transitions = part.transitions
        self._memo = part.transitions.memo

    def first(self) -> Configuration:
        """The configuration at the start."""
        return self.enter(Configuration(self._part.initial, 0, 0, None), self._window.pure)

    def enter(self, configuration: Configuration, pures: list[Pending]) -> Configuration:
        """READ: of these pure operations, linearize those that fit."""
        state, done, crashed, path = configuration
        for pending in pures:
            if not done & pending.bit and self._after(state, pending.class_id) != REFUSED:
                done |= pending.bit
                crashed &= ~IDLE
                path = (pending.operation, path)
        return new_configuration((state, done, crashed, path))

    def successors(self, configuration: Configuration) -> list[Configuration]:
        """Linearize one more pending operation, in every way worth trying.

        In the order in which they should be tried: the returning operation, then by deadline first those that may not
        fit later, then blind overwrites, which always fit.
        """
        state, done, crashed, path = configuration
        window = self._window
        found: list[Configuration] = []
        overwriting: list[Configuration] = []
        tried: dict[int, None] = {}
        target = self._transitions.target
        idle, crashed = crashed & IDLE, crashed & ~IDLE
        for pending in window.active:
            _, bit, class_id, index = pending
            if done & bit or class_id in tried:
                continue
            tried[class_id] = None
            is_blind = target[class_id] is not None
            after = REFUSED if idle and is_blind else self._after(state, class_id)
            if after != REFUSED:
                (overwriting if is_blind and pending is not window.returning else found).append(
                    self._moved(state, (after, done | bit, crashed, (index, path))))
        for (shift, members, class_id), called in zip(self._part.crashed, window.called, strict=True):
            if not called or class_id in tried:
                continue
            used = (crashed >> shift & (1 << called) - 1).bit_count()
            is_blind = target[class_id] is not None
            after = REFUSED if used == called or (idle and is_blind) else self._after(state, class_id)
            if after not in (REFUSED, state):
                used_now = crashed | 1 << shift + used | (IDLE if is_blind else 0)
                (overwriting if is_blind else found).append(
                    self._moved(state, (after, done, used_now, (members[used], path))))
        return found + overwriting

    def _moved(self, before: int, after: tuple[int, int, int, Any]) -> Configuration:
        configuration = new_configuration(after)
        return configuration if after[0] == before else self.enter(configuration, self._window.pure)

    def _after(self, state: int, class_id: int) -> int:
        after = self._memo[class_id].get(state)
        return self._transitions.ask(state, class_id) if after is None else after
