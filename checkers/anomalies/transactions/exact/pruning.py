"""Infers the orders of writes that the history forces.

A wrote a key before B did if the opposite order would close a cycle. That is so if A's write precedes B's commit, or if
A commits before a reader of B's version starts. Each inferred order adds edges, which may force further orders.

This runs before the SAT search for an order of the writes, and leaves it fewer choices. The graph says what must happen
before what. Transaction t has the `width` events from `width * t` on. Events from `first_junction` on only bundle
edges.

Each pass sorts the graph, computes the ancestors of every event, and adds the edges that each forced order implies
(`edges_of`). The edges carry a rising `step`, so that a proof can justify them by earlier ones.
"""

from collections.abc import Iterator, Sequence
from itertools import count
from typing import Any

from fencepost.checkers.anomalies.transactions.exact.precedence import Precedence, WriteOrder
from fencepost.checkers.anomalies.transactions.observations import INITIAL
from fencepost.checkers.core.budget import paced

#: Reachability needs memory quadratic in the number of events. A graph with more than `WHOLE` events is pruned in
#: overlapping ranges, which shrink to `WINDOW` events as it grows. What that misses is left to the search of choices.
WHOLE, WINDOW = 40_000, 4_096
#: The pruning of such a graph ends after a pass that adds less than one edge for this many events.
_EVENTS_PER_EDGE = 20


def prune(graph: Precedence, guess: Sequence[float]) -> list[int]:
    """Add the forced edges, and return `graph.sorted_events(guess)`. It lacks events if there is a cycle."""
    steps = count(1)
    _link_updates(graph, next(steps))
    negligible = len(graph.after) // _EVENTS_PER_EDGE if len(graph.after) > WHOLE else 0
    added = negligible + 1
    while len(events := graph.sorted_events(guess)) == len(graph.after) and added > negligible:
        added = sum(_Window(graph, window).infer(next(steps)) for window in _windows(events))
    return events


def _link_updates(graph: Precedence, step: int) -> None:
    """Order each write after the version of that key which the same transaction has read.

    These orders follow directly from the reads, so they are added without searching the graph.
    """
    for node, sources in enumerate(paced(graph.problem.sources, graph.spend)):
        for key in graph.problem.written[node]:
            if (source := sources.get(key, INITIAL)) != INITIAL:
                for tail, head in graph.edges_of(key, source, node):
                    graph.link(tail, head, WriteOrder(key, source, node, step))


def _windows(events: list[int]) -> Iterator[list[int]]:
    if len(events) <= WHOLE:
        yield events
    else:
        size = max(WINDOW, WHOLE * WHOLE // len(events))
        for begin in range(0, len(events) - size // 4, size - size // 4):
            yield events[begin : begin + size]


class _Window:
    """Reachability within a range of the sorted events. Sets of events are integers with a bit for each event."""

    def __init__(self, graph: Precedence, events: list[int]) -> None:
        self._graph = graph
        width = graph.width
        own = [event for event in events if event < graph.first_junction]
        self._transactions = list(dict.fromkeys([event // width for event in own]))
        slots = {transaction: slot for slot, transaction in enumerate(self._transactions)}
        #: A commit has the bit after that of its start.
        self._bit = bits = {event: width * slots[event // width] + event % width for event in own}
        # Event -> the set of itself and its ancestors.
        self._past: dict[int, int] = {}
        past = self._past
        graph.spend(len(events))
        for event in paced(events, graph.spend):
            reached = 1 << bits[event] if event in bits else 0
            for tail in graph.before[event]:
                if tail in past:
                    reached |= past[tail]
            past[event] = reached
        self._writers: dict[Any, list[int]] = {}
        for event in own:
            if event % width == width - 1:
                for key in graph.problem.written[event // width]:
                    self._writers.setdefault(key, []).append(event // width)

    def infer(self, step: int) -> int:
        """Add the edges of the forced orders. Return how many are new."""
        graph, added = self._graph, 0
        for key, writers in self._writers.items():
            if len(writers) < 2:
                continue
            for first, second in paced(self._forced(key, writers), graph.spend):
                for tail, head in graph.edges_of(key, first, second):
                    if head not in graph.after[tail] and not self._reaches(tail, head):
                        added += graph.link(tail, head, WriteOrder(key, first, second, step))
        return added

    def _reaches(self, tail: int, head: int) -> bool:
        return tail in self._bit and bool(self._past.get(head, 0) >> self._bit[tail] & 1)

    def _forced(self, key: Any, writers: list[int]) -> Iterator[tuple[int, int]]:
        """Yield (first, second) for the forced orders of a key, except those that follow from others."""
        graph, past, bits = self._graph, self._past, self._bit
        commits = sum(1 << bits[graph.commit(writer)] for writer in writers)
        # 1 under snapshot isolation, else 0. There the writers of a key cannot overlap, so one that only starts before
        # `second` commits is earlier. The shift turns the bit of its start into that of its commit.
        to_commit = graph.commit(0) - graph.first_write(0)
        read_ends = graph.read_ends[key]
        known: dict[int, int] = {}  # writer -> the commits of itself and of the writers before it
        for second in writers:
            commit = graph.commit(second)
            earlier = past[commit] << to_commit if to_commit else past[commit]
            # Add what precedes the reads of the version of `second`, without the reading event itself.
            for end in read_ends.get(second, ()):
                if end in past:
                    earlier |= past[end] ^ (1 << bits[end]) if end in bits else past[end]
            own = 1 << bits[commit]
            all_earlier = earlier & commits | own
            earlier = all_earlier ^ own
            while earlier:
                bit = earlier.bit_length() - 1
                first = self._transactions[bit // graph.width]
                yield first, second
                # Drop `first` and the writers before it, whose order follows by transitivity.
                earlier ^= earlier & known[first] if first in known else 1 << bit
            known[second] = all_earlier
