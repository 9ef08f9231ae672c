"""Keeps the events sorted while edges are added, and finds the cycle that an edge would close.

Only the events between the two ends of an edge are visited (Pearce and Kelly, *A dynamic topological sort algorithm for
directed acyclic graphs*, 2006). Removing an edge needs no work.

The search for a valid order of transactions uses this. An event is a node of its graph of "must happen before", such
as a commit. An edge leads from its `tail` to its `head`; `graph.after` and `graph.before` are the adjacency lists.
The search tries an order of two writes (a CHOSEN `WriteOrder`) by adding its edges, and a cycle refutes that choice.
"""

from collections.abc import Iterable, Sequence
from math import inf

from fencepost.checkers.anomalies.transactions.exact.precedence import CHOSEN, Edge, Precedence, Reason, WriteOrder

#: The number of visited events after which the budget is charged.
_WORK_AT_ONCE = 1_000


class EventOrder:
    """A topological order of the graph.

    position: event -> its place in the order.
    moved: the events whose place changed. The caller clears it.
    """

    def __init__(self, graph: Precedence, events: list[int]) -> None:
        self._graph = graph
        self.position = [0] * len(events)
        for position, event in enumerate(events):
            self.position[event] = position
        self.moved = dict.fromkeys(events)
        self._unspent = 0

    def make_room(self, edge: Edge) -> list[Edge]:
        """Move events so that the edge leads forward. If that is impossible, return the cycle that it closes."""
        position = self.position
        low, high = position[edge.head], position[edge.tail]
        if high < low:
            return []
        following = self._reachable(edge.head, self._graph.after, low, high)
        if edge.tail in following:
            return [edge, *self._path_with_fewest_choices(edge.head, edge.tail)]
        preceding = self._reachable(edge.tail, self._graph.before, low, high)
        # Reuse the same positions, but put all that leads to the tail before all that follows the head.
        events = [*sorted(preceding, key=position.__getitem__), *sorted(following, key=position.__getitem__)]
        for event, place in zip(events, sorted([position[event] for event in events]), strict=True):
            position[event] = place
            self.moved[event] = None
        return []

    def _reachable(self, source: int, neighbours: Sequence[Iterable[int]], low: int, high: int) -> dict[int, None]:
        position = self.position
        found, stack = {source: None}, [source]
        while stack:
            for event in neighbours[stack.pop()]:
                if low <= position[event] <= high and event not in found:
                    found[event] = None
                    stack.append(event)
        self._unspent += len(found)
        if self._unspent > _WORK_AT_ONCE:
            self._graph.spend(self._unspent)
            self._unspent = 0
        return found

    def _path_with_fewest_choices(self, source: int, target: int) -> list[Edge]:
        """Return the path between two events that has the fewest chosen edges.

        The fewer choices a cycle has, the more combinations of choices it rules out.
        """

        def cost(head: int, reason: Reason) -> float:
            if self.position[head] > self.position[target]:
                return inf
            return 1_000 if isinstance(reason, WriteOrder) and reason.step == CHOSEN else 1

        return self._graph.cheapest_path(source, (target,), cost)[1]
