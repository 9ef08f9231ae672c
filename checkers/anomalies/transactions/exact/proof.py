"""Builds the proof that some transactions have no order at an isolation level, as short as it cheaply can.

The search has left a graph of "must come before" with a cycle. Its nodes are the events and junctions of `precedence`;
`event // width` is the transaction of an event. An edge goes from its `tail` to its `head`.

An edge may rest on an order of two writes to one key. Its `step` says where that comes from: the history has GIVEN it,
the solver has CHOSEN it, or it was inferred in that round of pruning. An inferred order needs a reason of its own,
which is a path of edges from earlier rounds. The proof is the cycles with all such paths.
"""

from collections.abc import Iterator
from functools import partial
from math import inf
from typing import NamedTuple

from fencepost.checkers.anomalies.transactions.exact.precedence import (
    CHOSEN,
    GIVEN,
    READ_FROM,
    SESSION,
    WITHIN,
    Edge,
    Precedence,
    Reason,
    WriteOrder,
)
from fencepost.checkers.anomalies.transactions.observations import INITIAL

#: The number of events through which cycles are compared to find a simple one.
_CANDIDATES = 12
#: What an edge costs in the search for the simplest cycle. The order within a transaction or a session is nearly free.
#: An inferred order of writes needs a proof of its own, which is the longer the later its step.
_OBVIOUS_COST = 1
_READ_COST = 100
_OTHER_COST = 110
_WRITE_ORDER_COST = 120
_STEP_COST = 300


class Inference(NamedTuple):
    """The path that forces an order of two writes. It ends at the second writer, or at a `reader` of its version."""

    path: list[Edge]
    reader: int | None


class Proof(NamedTuple):
    """A proof that the graph's problem has no order. Its paths have no junctions, and no edges within a transaction.

    cycles: one cycle without choices, or several of which every combination of choices closes one.
    inferences: the inferred orders that the cycles need, each after those that it needs itself.
    """

    graph: Precedence
    cycles: list[list[Edge]]
    inferences: dict[WriteOrder, Inference]

    def members(self) -> list[int]:
        """Return the transactions that the proof mentions."""
        found: set[int] = set()
        for path in (*self.cycles, *[inference.path for inference in self.inferences.values()]):
            for tail, head, reason in path:
                found.update((tail // self.graph.width, head // self.graph.width))
                if isinstance(reason, WriteOrder):
                    found.update((reason.first, reason.second))
        return sorted(found - {INITIAL})


def proof_of(graph: Precedence, cycles: list[list[Edge]]) -> Proof:
    """Complete the cycles to a proof."""
    cycles = [_between_transactions(graph, _from_a_transaction(cycle)) for cycle in cycles]
    inferences: dict[WriteOrder, Inference] = {}
    waiting = [order for cycle in cycles for order in _inferred(cycle)]
    while waiting:
        order = waiting.pop()
        if order not in inferences:
            inferences[order] = _inference(graph, order)
            waiting += _inferred(inferences[order].path)
    return Proof(graph, cycles, dict(sorted(inferences.items(), key=lambda item: (item[0].step, item[0][1:3]))))


def simple_cycle(graph: Precedence, sorted_events: list[int]) -> list[Edge]:
    """Return a cycle that is easy to explain. `sorted_events` is the incomplete result of sorting the graph."""
    done = set(sorted_events)
    event = next(event for event in range(len(graph.after)) if event not in done)
    walked: dict[int, int] = {}
    while event not in walked:  # an event is unsorted only if it leads to another that is
        walked[event] = len(walked)
        event = next(head for head in graph.after[event] if head not in done)
    on_cycle = list(walked)[walked[event] :]

    def cost(head: int, reason: Reason) -> float:
        return inf if head in done else _cost(inf, head, reason)

    candidates = on_cycle[:: -(-len(on_cycle) // _CANDIDATES)]
    return min(
        (graph.cheapest_path(candidate, (candidate,), cost) for candidate in candidates), key=lambda found: found[0]
    )[1]


def _cost(before_step: float, _head: int, reason: Reason) -> float:
    """Estimate how much an edge adds to the explanation. Only edges from earlier steps may be used."""
    if isinstance(reason, WriteOrder):
        if reason.step == CHOSEN or reason.step >= before_step:
            return inf
        return _WRITE_ORDER_COST + _STEP_COST * reason.step
    if reason in (WITHIN, SESSION):
        return _OBVIOUS_COST
    return _READ_COST if reason == READ_FROM else _OTHER_COST


def _inferred(path: list[Edge]) -> Iterator[WriteOrder]:
    return (reason for _, _, reason in path if isinstance(reason, WriteOrder) and reason.step > GIVEN)


def _inference(graph: Precedence, order: WriteOrder) -> Inference:
    """Return the simplest path that forces an inferred order: to the second writer, or to a reader of its version."""
    cost, commit = partial(_cost, order.step), graph.commit(order.first)
    direct, path = graph.cheapest_path(graph.first_write(order.first), (graph.commit(order.second),), cost)
    readers = {
        start
        for end in graph.read_ends[order.key].get(order.second, ())
        for start in (graph.before[end] if end >= graph.first_junction else (end,))
    } - {commit}
    through_reader, to_reader = graph.cheapest_path(commit, readers, cost) if readers else (inf, [])
    if through_reader < direct:
        return Inference(_between_transactions(graph, to_reader), to_reader[-1].head // graph.width)
    return Inference(_between_transactions(graph, path), None)


def _from_a_transaction(cycle: list[Edge]) -> list[Edge]:
    """Rotate the cycle so that it starts at its earliest event, which is no junction."""
    first = min(range(len(cycle)), key=lambda place: cycle[place].tail)
    return cycle[first:] + cycle[:first]


def _between_transactions(graph: Precedence, path: list[Edge]) -> list[Edge]:
    """Skip the junctions and the edges within a transaction, and merge consecutive edges of one session."""
    edges: list[Edge] = []
    tail = path[0].tail
    for _, head, reason in path:
        if head < graph.first_junction:
            if reason == SESSION and edges and edges[-1].reason == SESSION:
                tail = edges.pop().tail
            if reason != WITHIN:
                edges.append(Edge(tail, head, reason))
            tail = head
    return edges
