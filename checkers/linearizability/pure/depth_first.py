"""Depth first and lazily: linearize only what the next return needs, what fits only now first, and go on.

At the return of r, a configuration in which r is done goes on without it; any other explores the sequences of pending
operations that end in r. Every linearization can be delayed into this form (Lowe, "Testing for linearizability", 2017),
so the search is complete. Configurations that were tried at a return are remembered and not tried again. When
everything is tried the history is not linearizable, and the furthest return reached is the one that nothing survives.
"""

from collections.abc import Iterator

from fencepost.checkers.linearizability.pure.expansion import IDLE, Configuration, Expansion, new_configuration
from fencepost.checkers.linearizability.pure.failure_point import failure_point_at
from fencepost.checkers.linearizability.pure.preparation import Part
from fencepost.checkers.linearizability.pure.window import Window
from fencepost.checkers.linearizability.search.interface import FailurePoint, Progress, SteppedSearch, Steps

#: A remembered configuration with its share of the path and the stack, nearly.
_BYTES = 400


class DepthFirst(SteppedSearch):
    """See above."""

    def __init__(self, part: Part) -> None:
        super().__init__()
        self._part = part
        self._window = Window(part)
        self._expansion = Expansion(part, self._window)
        self._furthest: list[Configuration] = []
        #: By return, state and returning operations done: the crashed operations used, none within another.
        self._tried: dict[tuple[int, int, int], list[int]] = {}

    @property
    def memory_bytes(self) -> int:
        """See `Search`."""
        return _BYTES * len(self._tried)

    def failure_point(self) -> FailurePoint:
        """See `Search`."""
        self._window.go_to(self.placed)
        return failure_point_at(self._part, self._window, self._furthest)

    def _steps(self) -> Steps:
        return (yield from self._search_from(self._expansion.first()))

    def _search_from(self, start: Configuration) -> Steps:
        """Try everything that goes on from a configuration that entered the window's return."""
        window = self._window
        stack: list[tuple[int, Iterator[Configuration]]] = []
        configuration: Configuration | None = start
        entered = True
        while configuration is not None:
            place = window.place
            configuration = self._settle(configuration)
            if window.returning is None:
                return Progress.ACCEPTED
            if self._remember(configuration, entered or window.place > place):
                stack.append((window.place, iter(self._moves(configuration))))
            if self._spent >= self._allowed:
                yield
            entered = False
            configuration = self._next(stack)
        return Progress.REJECTED

    def _settle(self, configuration: Configuration) -> Configuration:
        """Go on to the first return whose operation is not done yet."""
        window = self._window
        while (returning := window.returning) is not None and configuration.done & returning.bit:
            state, done, crashed, path = configuration
            window.advance()
            configuration = self._expansion.enter(
                new_configuration((state, done ^ returning.bit, crashed & ~IDLE, path)), window.pure[window.fresh:])
            self._spent += 1
        return configuration

    def _remember(self, configuration: Configuration, entered: bool) -> bool:
        """False when a configuration that covers this one was tried at this return (DOM)."""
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
            if place > self.placed:
                self.placed = place
                self._furthest = []
            self._furthest.append(configuration)
        return True

    def _moves(self, configuration: Configuration) -> list[Configuration]:
        """What to try from here."""
        return self._expansion.successors(configuration)

    def _next(self, stack: list[tuple[int, Iterator[Configuration]]]) -> Configuration | None:
        """The next untried move, the window moved back to its return; None when all are tried."""
        while stack:
            place, moves = stack[-1]
            configuration = next(moves, None)
            if configuration is not None:
                self._window.go_to(place)
                return configuration
            stack.pop()
        return None
