"""A lazy depth-first search: it linearizes only what the next return needs.

At the return of operation r, a configuration that has linearized r moves on to the next return. Any other configuration
explores the sequences of pending operations that end in r. Every linearization can be delayed into this form (Lowe,
"Testing for linearizability", 2017), so the search is complete. A configuration is visited at most once at each return.
If no configuration is left, the history is not linearizable, and it fails at the furthest return reached.

A configuration has two bit masks: `done` for the operations that will return, and `crashed` for those that never do.
The window's `place` is the number of its return.
"""

from collections.abc import Iterator

from fencepost.checkers.linearizability.pure.expansion import IDLE, Configuration, Expansion, new_configuration
from fencepost.checkers.linearizability.pure.failure_point import failure_point_at, order_of
from fencepost.checkers.linearizability.pure.preparation import Part
from fencepost.checkers.linearizability.pure.window import Window
from fencepost.checkers.linearizability.search.interface import FailurePoint, SearchStatus, SteppedSearch, Steps

#: The approximate size of a visited configuration, with its share of the path and the stack.
_CONFIGURATION_BYTES = 400


class DepthFirst(SteppedSearch):
    """A depth-first search for a linearization.

    The search is a generator, which pauses when the work `_spent` reaches the work `_allowed`.
    placed: the furthest return reached. `_furthest` has the configurations that arrived there.
    """

    def __init__(self, part: Part) -> None:
        super().__init__()
        self._part = part
        self._window = Window(part)
        self._expansion = Expansion(part, self._window)
        self._furthest: list[Configuration] = []
        self._is_furthest_stale = False  # whether they are from before a restart
        #: (return, state, done mask) -> the masks of crashed operations used. No mask is a subset of another.
        self._tried: dict[tuple[int, int, int], list[int]] = {}

    @property
    def memory_bytes(self) -> int:
        return _CONFIGURATION_BYTES * len(self._tried)

    def failure_point(self) -> FailurePoint:
        self._window.go_to(self.placed)
        return failure_point_at(self._part, self._window, self._furthest)

    def _steps(self) -> Steps:
        return (yield from self._search_from(self._expansion.first()))

    def _search_from(self, start: Configuration) -> Steps:
        """Explore everything that follows from a configuration that has just reached the window's return."""
        window = self._window
        stack: list[tuple[int, Iterator[Configuration]]] = []
        configuration: Configuration | None = start
        entered = True
        while configuration is not None:
            place = window.place
            configuration = self._settle(configuration)
            if window.returning is None:
                if self._part.transitions.contract is not None:
                    self._part.order = [self._part.operations[index] for index in order_of(configuration.path)]
                return SearchStatus.ACCEPTED
            if self._remember(configuration, entered or window.place > place):
                stack.append((window.place, iter(self._moves(configuration))))
            self._spent += self._part.transitions.take_work()
            if self._spent >= self._allowed:
                yield
            entered = False
            configuration = self._next(stack)
        return SearchStatus.REJECTED

    def _settle(self, configuration: Configuration) -> Configuration:
        """Skip the returns of operations that are already linearized."""
        window = self._window
        while (returning := window.returning) is not None and configuration.done & returning.bit:
            state, done, crashed, path = configuration
            window.advance()
            # Free the operation's bit. IDLE only marks that the last move was a crashed overwrite.
            without_returned = new_configuration((state, done ^ returning.bit, crashed & ~IDLE, path))
            # Reads that were called since the last return change nothing, so linearize the legal ones at once.
            new_reads = window.pure[window.fresh :]
            configuration = self._expansion.enter(without_returned, new_reads)
            self._spent += 1
        return configuration

    def _remember(self, configuration: Configuration, entered: bool) -> bool:
        """Mark the configuration as visited. Return False if an equal one used a subset of its crashed operations.

        entered: it has just arrived at this return.
        """
        place = self._window.place
        state, done, crashed, _ = configuration
        self.explored += 1
        self._spent += 1
        tried = self._tried.setdefault((place, state, done), [])
        if any(other & crashed == other for other in tried):
            return False
        tried[:] = [other for other in tried if other & crashed != crashed]
        tried.append(crashed)
        if entered and place >= self.placed:
            if place > self.placed or self._is_furthest_stale:
                self.placed, self._is_furthest_stale = place, False
                self._furthest = []
            self._furthest.append(configuration)
        return True

    def _moves(self, configuration: Configuration) -> list[Configuration]:
        """Return the successors, in the order in which to try them."""
        return self._expansion.successors(configuration)

    def _next(self, stack: list[tuple[int, Iterator[Configuration]]]) -> Configuration | None:
        """Return the next untried configuration and move the window to its return. Return None if none is left."""
        while stack:
            place, moves = stack[-1]
            configuration = next(moves, None)
            if configuration is not None:
                self._window.go_to(place)
                return configuration
            stack.pop()
        return None
