"""Configurations, and the moves between them.

A *blind* overwrite leads to the same state, its `target`, from any state.

Three rules prune the moves. None of them loses a linearization:

READ: a pending pure (read-only) operation is linearized as soon as it is legal. It changes nothing, so moving it
earlier breaks no order. It must be pure in every state: a write of the current value is not, and may be needed later.
If it narrows a set of possible states, it is an ordinary move.

SYM: of the pending operations of one class, only the one with the earliest deadline is tried. Crashed operations have
no deadline and come last, in the order of their calls. Two operations of one class can be swapped in any linearization.

DOM: a configuration is skipped if a visited one has the same state and the same returning operations done, and used a
subset of its crashed operations. This is safe because a crashed operation never has to be linearized. For the same
reason, a crashed operation is not used if it leaves the state unchanged, or if it is a blind overwrite directly before
another overwrite.
"""

from collections.abc import Callable, Iterable, Iterator
from functools import partial
from itertools import islice
from typing import Any, NamedTuple

from fencepost.checkers.linearizability.pure.preparation import Part, Pending
from fencepost.checkers.linearizability.pure.transitions import REFUSED
from fencepost.checkers.linearizability.pure.window import Window

#: A bit of `Configuration.crashed` that belongs to no operation. It is set directly after a crashed overwrite.
IDLE = 1


class Configuration(NamedTuple):
    """The summary of a partial linearization.

    state: the number of the object's state.
    done: a mask of the slots of the returning operations that are linearized.
    crashed: a mask of the crashed operations used, and `IDLE`.
    path: the linearization as a linked list, newest first: (operation index, earlier path).
    """

    state: int
    done: int
    crashed: int
    path: Any


#: Builds a `Configuration` from a tuple, at half the cost of the constructor. A search creates millions.
new_configuration: Callable[[tuple[int, int, int, Any]], Configuration] = partial(tuple.__new__, Configuration)


class Expansion:
    """Generates the moves between the configurations of one part."""

    def __init__(self, part: Part, window: Window) -> None:
        self._part = part
        self._window = window
        self._transitions = part.transitions
        self._memo = part.transitions.memo

    def first(self) -> Configuration:
        """Return the initial configuration."""
        return self.enter(Configuration(self._part.initial, 0, 0, None), self._window.pure)

    def enter(self, configuration: Configuration, pures: list[Pending]) -> Configuration:
        """Linearize those of the pure operations that are legal (READ)."""
        state, done, crashed, path = configuration
        for pending in pures:
            if not done & pending.bit and self._after(state, pending.class_id) == state:
                done |= pending.bit
                crashed &= ~IDLE
                path = (pending.operation, path)
        return new_configuration((state, done, crashed, path))

    def successors(self, configuration: Configuration, called_since: int = 0) -> list[Configuration]:
        """Return the configurations with one more operation linearized, in the order in which to try them.

        The returning operation comes first. Next, by deadline, come operations that may be illegal later. Blind
        overwrites come last, because they are always legal.

        called_since: a class of crashed operations is left out unless it has a call from this position on.
        """
        state, done, crashed, path = configuration
        window = self._window
        found = self._moves_of_sets(configuration) if self._transitions.has_state_sets else []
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
                moves = overwriting if is_blind and pending is not window.returning else found
                moves.append(self._moved(state, (after, done | bit, crashed, (index, path))))
        # In the mask, a class of crashed operations has one bit for each member, in the order of their calls.
        for (first_bit, members, class_id), called in zip(self._part.crashed, window.called, strict=True):
            if not called or class_id in tried or self._part.crashed_calls[members[called - 1]] < called_since:
                continue
            called_bits = (1 << called) - 1
            used = ((crashed >> first_bit) & called_bits).bit_count()
            is_blind = target[class_id] is not None
            after = REFUSED if used == called or (idle and is_blind) else self._after(state, class_id)
            if after not in (REFUSED, state):
                used_now = crashed | (1 << (first_bit + used))
                if is_blind:
                    used_now |= IDLE
                moves = overwriting if is_blind else found
                moves.append(self._moved(state, (after, done, used_now, (members[used], path))))
        return found + overwriting

    def _moves_of_sets(self, configuration: Configuration) -> list[Configuration]:
        """Return the moves that come first if the state is a set of possible states.

        Users of Porcupine let a timeout return after the last call, and their model keeps the states with and without
        its effect. Linearized at once, it is resolved by the next read. Linearized late, each one doubles the set.
        Then come the pure operations that narrow the set.
        """
        state, done, crashed, path = configuration
        window, last_call = self._window, self._part.last_call

        def moves(pendings: Iterable[Pending]) -> Iterator[Configuration]:
            for _, bit, class_id, index in pendings:
                if not done & bit and (after := self._after(state, class_id)) != REFUSED:
                    yield self._moved(state, (after, done | bit, crashed & ~IDLE, (index, path)))

        lasting = (pending for pending in window.active if window.position < last_call < pending.deadline)
        return [*islice(moves(lasting), 1), *moves(window.pure)]

    def _moved(self, before: int, after: tuple[int, int, int, Any]) -> Configuration:
        """Return the configuration after a move. If the state has changed, more pure operations may be legal."""
        configuration = new_configuration(after)
        return configuration if after[0] == before else self.enter(configuration, self._window.pure)

    def _after(self, state: int, class_id: int) -> int:
        """Return the state after an operation of this class, or REFUSED if it is illegal."""
        after = self._memo[class_id].get(state)
        return self._transitions.ask(state, class_id) if after is None else after
