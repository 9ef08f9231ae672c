"""A depth-first search of the orders in which each crashed operation takes effect soon after its call, or never.

A request that was lost stays pending for ever. At each dead end, the complete search tries all orders of all such
requests before it revises a recent choice. If each order gives another state, as in a stream, that never ends.

A crashed operation is *late* once each client has had time for a few more operations. This search first uses no late
ones. If that fails, it starts again and allows one at each return, and then two. Every order that it finds is an order
of the history, but it does not try all, so it can only accept a history or give up.
"""

from fencepost.checkers.linearizability.pure.depth_first import DepthFirst
from fencepost.checkers.linearizability.pure.expansion import IDLE, Configuration
from fencepost.checkers.linearizability.pure.preparation import Part
from fencepost.checkers.linearizability.search.interface import SearchStatus, Steps

#: A crashed operation is late after this many calls and returns for each concurrent operation.
_TIMELY_EVENTS = 6
_MOST_LATE = 2


class TimelySearch(DepthFirst):
    """A depth-first search that uses a late operation only among the first `_late_limit` crashed ones of a return."""

    def __init__(self, part: Part) -> None:
        super().__init__(part)
        self._late_limit = 0
        self._timely_events = _TIMELY_EVENTS * (part.width - part.crashed_count)
        #: For each return, the crashed operations with which the current order has arrived there.
        self._on_arrival: dict[int, int] = {}

    def _steps(self) -> Steps:
        while (yield from super()._steps()) is not SearchStatus.ACCEPTED:
            if self._late_limit == _MOST_LATE:
                return SearchStatus.GAVE_UP
            self._late_limit += 1
            self._tried, self._is_furthest_stale = {}, True
            self._window.go_to(0)
        return SearchStatus.ACCEPTED

    def _remember(self, configuration: Configuration, entered: bool) -> bool:
        if entered:
            self._on_arrival[self._window.place] = configuration.crashed
        return super()._remember(configuration, entered)

    def _moves(self, configuration: Configuration) -> list[Configuration]:
        used_here = configuration.crashed & ~IDLE & ~self._on_arrival[self._window.place]
        if used_here.bit_count() < self._late_limit:
            return super()._moves(configuration)
        return self._expansion.successors(configuration, self._window.position - self._timely_events)
