"""A polynomial-time search that can only prove a history invalid. It over-approximates the possible states.

For each state that the object may be in, it keeps two sets of pending operations: those that may be done (linearized)
there, and those that may be open. If q may be open in a state, q leads to another state, which inherits both sets. At
the return of r, only the states in which r may be done remain.

This ignores dependencies between operations, and how often a crashed operation was used. So it may allow too much, but
never too little. If no state remains, the history is not linearizable.

The search reports the return at which this happened. If another search reached that return, it is the first one that
fails, and that search's configurations give the counterexample.
"""

from fencepost.checkers.linearizability.pure.failure_point import failure_point_at
from fencepost.checkers.linearizability.pure.preparation import Part
from fencepost.checkers.linearizability.pure.transitions import REFUSED
from fencepost.checkers.linearizability.pure.window import Window
from fencepost.checkers.linearizability.search.interface import FailurePoint, SearchStatus, SteppedSearch, Steps

#: The search gives up if there are more states.
_MAX_STATES = 2_000
#: This many (state, operation) pairs count as one explored configuration.
_LOOKS = 64


class PossibleStates(SteppedSearch):
    """A search that over-approximates the possible states. It ends with REFUTED or GAVE_UP."""

    def __init__(self, part: Part) -> None:
        super().__init__()
        self._part = part
        # It moves from return to return, and has the pending reads (`pure`) and writes (`active`).
        self._window = Window(part)
        # State -> a bit mask of pending operations. `_known` has those that were pending at the last return too.
        self._done: dict[int, int] = {part.initial: 0}
        self._open: dict[int, int] = {part.initial: 0}
        self._known = 0
        self._looks = 0

    @property
    def memory_bytes(self) -> int:
        return 200 * len(self._done)

    def failure_point(self) -> FailurePoint:
        """Return the failure point, which has no configurations."""
        return failure_point_at(self._part, self._window, [])

    def _steps(self) -> Steps:
        window = self._window
        while (returning := window.returning) is not None:
            pending = sum(candidate.bit for candidate in (*window.pure, *window.active))
            called = pending & ~self._known
            for state in self._open:
                self._open[state] |= called
            yield from self._close()
            if len(self._done) > _MAX_STATES:
                break
            bit = returning.bit
            self._open = {state: self._open[state] & ~bit for state, done in self._done.items() if done & bit}
            self._done = {state: self._done[state] & ~bit for state in self._open}
            if not self._done:
                return SearchStatus.REFUTED
            self._known = pending & ~bit
            self.placed += 1
            self._spent += 1
            window.advance()
        return SearchStatus.GAVE_UP

    def _close(self) -> Steps:
        """Apply all moves until a fixed point is reached."""
        window, memo, ask = self._window, self._part.transitions.memo, self._part.transitions.ask
        # A move is (the operation's bit, its class of equal operations). A crashed operation has no bit, so it can be
        # used any number of times once it is called. `memo` caches the next states that `ask` gets from the model.
        moves = [(candidate.bit, candidate.class_id) for candidate in (*window.pure, *window.active)]
        moves += [
            (0, crashed.class_id) for crashed, called in zip(self._part.crashed, window.called, strict=True) if called
        ]
        changed = list(self._done)
        while changed and len(self._done) <= _MAX_STATES:
            state = changed.pop()
            self._looks += 1 + len(moves)
            for bit, class_id in moves:
                done, left = self._done[state], self._open[state]
                if bit and not left & bit:
                    continue
                after = memo[class_id].get(state)
                if after is None:
                    after = ask(state, class_id)
                if after == REFUSED:
                    continue
                was = self._done.get(after), self._open.get(after)
                now = (was[0] or 0) | done | bit, (was[1] or 0) | (left & ~bit)
                if now != was:
                    self._done[after], self._open[after] = now
                    changed.append(after)
            self._spent += self._part.transitions.take_work()
            if self._spent + self._looks // _LOOKS >= self._allowed:
                self._spent, self._looks = self._spent + self._looks // _LOOKS, 0
                yield
        return SearchStatus.RUNNING
