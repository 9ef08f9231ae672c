"""Finds dependency cycles and classifies each as an anomaly.

A node is a transaction. An edge from T1 to T2 is *ww* if T2 overwrote a write of T1, *wr* if T2 read one, and *rw* (an
anti-dependency) if T2 overwrote what T1 read. *Order edges* say that T1 came first in a process or in real time. An
edge can have several kinds, stored as bits. `graph` adds junctions, which stand for no transaction.

Transactions in a cycle have no serial order. The edges decide the kind: G0 has only ww edges, G1c has ww and wr edges,
G-single adds one rw edge, G-nonadjacent several rw edges that are not adjacent, and G2-item adjacent rw edges. Process
edges make it a `-process` variant, and realtime edges a `-realtime` variant.

Each strongly connected component is searched for every kind, the most severe first. A kind is skipped if a special case
of it was already found. The search returns the shortest cycle that it finds within a work limit. The limit never
affects whether a cycle is found. One case can be missed: a G-nonadjacent in a component that has a G0 or G1c. That is
harmless, because those rule out every model that it would.
"""

from collections.abc import Iterator
from itertools import islice
from typing import NamedTuple

from fencepost.checkers.anomalies.transactions.consistency import CYCLES, implied
from fencepost.checkers.anomalies.transactions.consistency import PROCESS as PROCESS_VARIANT
from fencepost.checkers.anomalies.transactions.consistency import REALTIME as REALTIME_VARIANT
from fencepost.checkers.anomalies.transactions.graph import (
    PROCESS,
    REALTIME,
    RW,
    WR,
    WW,
    DependencyGraph,
    strong_components,
)
from fencepost.checkers.anomalies.transactions.search import (
    Adjacency,
    Effort,
    returning,
    shortest_cycle,
    shortest_path,
    within,
)
from fencepost.checkers.anomalies.transactions.shortening import order_between, shortened
from fencepost.checkers.core.budget import Budget

#: How many edges may be visited to shorten one cycle in one component.
_EFFORT = 500_000
#: How many rw edges are compared to find the simplest G-single cycle.
_CANDIDATES = 2_000
#: Variant -> the order edges that its cycles may use, in addition to data edges.
_VARIANTS = {"": 0, PROCESS_VARIANT: PROCESS, REALTIME_VARIANT: PROCESS | REALTIME}
#: Variant -> the kind of edge that it requires.
_NEEDS = {PROCESS_VARIANT: PROCESS, REALTIME_VARIANT: REALTIME}


class Cycle(NamedTuple):
    """A cycle: each node depends on the one before it, the first on the last.

    edges: the kind of the edge from each node to the next.
    """

    kind: str
    nodes: list[int]
    edges: list[int]


def find_cycles(graph: DependencyGraph, budget: Budget) -> Iterator[Cycle]:
    """Yield a short cycle of each kind in each component, except kinds that another cycle there implies.

    Raises Exhausted, after the cycles found so far, when the budget runs out.
    """
    for component in graph.components():
        members = set(component)
        edges = {
            before: {after: kinds for after, kinds in graph.edges.get(before, {}).items() if after in members}
            for before in component
        }
        yield from _Component(edges, graph, budget).cycles()


class _Component:
    """One strongly connected component of the transactions' graph. `edges` is before -> after -> kinds."""

    def __init__(self, edges: dict[int, dict[int, int]], graph: DependencyGraph, budget: Budget) -> None:
        self.edges = edges
        self._graph = graph
        self._transactions = graph.transactions
        self._budget = budget
        #: The anomalies found so far, and those of which they are special cases.
        self.found: set[str] = set()
        #: The variant that is being searched, and the kinds of order edge that it may use.
        self.variant, self.order = "", 0
        #: All kinds of edge in the component.
        self.kinds = 0
        for out in edges.values():
            for kinds in out.values():
                self.kinds |= kinds

    def cycles(self) -> Iterator[Cycle]:
        searches = dict(
            zip(
                CYCLES,
                (self._write_cycles, self._information_cycles, self._single, self._nonadjacent, self._any_cycle),
                strict=True,
            )
        )
        for variant, order in _VARIANTS.items():
            self.variant, self.order = variant, order
            if self.order and not self.kinds & _NEEDS[self.variant]:
                continue
            for base, search in searches.items():
                self._budget.spend(1)
                if base + self.variant not in self.found:
                    for nodes in search():
                        cycle = self._classify(nodes, WR if base != "G0" else 0)
                        self.found |= implied(cycle.kind)
                        yield _rotated_to_first(cycle.kind, *shortened(*cycle, self._transactions))

    def _write_cycles(self) -> Iterator[list[int]]:
        return self._plain_cycles(WW | self.order)

    def _information_cycles(self) -> Iterator[list[int]]:
        return self._plain_cycles(WW | WR | self.order)

    def _plain_cycles(self, kinds: int) -> Iterator[list[int]]:
        adjacency = self._adjacency(kinds)
        effort = Effort(_EFFORT)
        for component in strong_components(adjacency, self._budget.spend):
            yield shortest_cycle(within(adjacency, component), component, effort)

    def _single(self) -> Iterator[list[int]]:
        """Find an rw edge with a return path free of rw edges. Prefer one order edge, which is easiest to explain."""
        adjacency = self._adjacency(WW | WR | self.order)
        edges = list(islice(returning(adjacency, self._anti_dependencies(), self._budget.spend), _CANDIDATES))
        simplest = next((edge for edge in edges if self._is_ordered(*reversed(edge))), None)
        best = _shortest_return(adjacency, edges if simplest is None else [simplest])
        if best:
            yield best

    def _nonadjacent(self) -> Iterator[list[int]]:
        """Find a cycle in which no rw edge directly follows another.

        Transaction t becomes two nodes: 2t + 1 if an rw edge led to it, and 2t otherwise. An rw edge (a *jump*) starts
        only at an even node, so no path in this doubled graph has two in a row.
        """
        doubled: Adjacency = {}
        for before, out in self._adjacency(WW | WR | self.order).items():
            by_rw = self._graph.is_junction(before)
            doubled[2 * before] = doubled[2 * before + 1] = [2 * after + (1 if by_rw else 0) for after in out]
        jumps = [(2 * before, 2 * after + 1) for before, after in self._anti_dependencies()]
        for before, after in jumps:
            doubled[before] = [*doubled.get(before, ()), after]
        group = self._groups(doubled)
        effort = Effort(_EFFORT)
        best: list[int] = []
        for before, after in jumps:
            if before in group and group[before] == group.get(after):
                path = shortest_path(doubled, after, before, effort, len(best) if best else None)
                if path:
                    best = _without_repeats(path) or best
                if effort.edges < 0:
                    break
        if best:
            yield [node // 2 for node in best]

    def _any_cycle(self) -> Iterator[list[int]]:
        adjacency = self._adjacency(WW | WR | RW | self.order)
        group = self._groups(adjacency)
        on_cycles = [
            (before, after)
            for before, after in self._anti_dependencies()
            if before in group and group[before] == group.get(after)
        ]
        best = _shortest_return(adjacency, on_cycles)
        if best:
            yield best

    def _groups(self, adjacency: Adjacency) -> dict[int, int]:
        """Return the component number of each node that is on a cycle."""
        components = strong_components(adjacency, self._budget.spend)
        return {node: position for position, nodes in enumerate(components) for node in nodes}

    def _adjacency(self, kinds: int) -> Adjacency:
        return {before: [after for after, has in out.items() if has & kinds] for before, out in self.edges.items()}

    def _anti_dependencies(self) -> list[tuple[int, int]]:
        """Return the rw edges that have no other kind usable in this variant."""
        milder = WW | WR | self.order
        return [
            (before, after)
            for before, out in self.edges.items()
            for after, has in out.items()
            if has & RW and not has & milder
        ]

    def _is_ordered(self, before: int, after: int) -> bool:
        return (
            not self._graph.is_junction(before)
            and order_between(self._transactions[before], self._transactions[after], self.order) != 0
        )

    def _classify(self, nodes: list[int], reading: int) -> Cycle:
        """Classify a cycle, preferring any other kind of edge to rw. `reading` is WR if wr edges may be used, or 0."""
        mildness = (WW, reading, PROCESS & self.order, REALTIME & self.order, RW)
        edges = []
        for place, before in enumerate(nodes):
            after = nodes[(place + 1) % len(nodes)]
            if self._graph.is_junction(before):
                self._graph.bypass(nodes[place - 1], before, after)
            else:
                edges.append(next(kind for kind in mildness if self.edges[before][after] & kind))
        nodes = [node for node in nodes if not self._graph.is_junction(node)]
        jumps = [position for position, kind in enumerate(edges) if kind == RW]
        if len(jumps) > 1:
            meet = any(edges[(place + 1) % len(edges)] == RW for place in jumps)
            base = "G2-item" if meet else "G-nonadjacent"
        elif jumps:
            base = "G-single"
        elif WR in edges:
            base = "G1c"
        else:
            base = "G0"
        if REALTIME in edges:
            variant = REALTIME_VARIANT
        elif PROCESS in edges:
            variant = PROCESS_VARIANT
        else:
            variant = ""
        return Cycle(base + variant, nodes, edges)


def _rotated_to_first(kind: str, nodes: list[int], edges: list[int]) -> Cycle:
    """Rotate the cycle so that it starts at the transaction that was invoked first."""
    start = nodes.index(min(nodes))
    return Cycle(kind, nodes[start:] + nodes[:start], edges[start:] + edges[:start])


def _shortest_return(adjacency: Adjacency, edges: Iterator[tuple[int, int]] | list[tuple[int, int]]) -> list[int]:
    """Return the shortest cycle through one of the edges that the work limit finds; empty if there is no edge."""
    effort = Effort(_EFFORT)
    best: list[int] = []
    for before, after in edges:
        best = shortest_path(adjacency, after, before, effort, len(best) if best else None) or best
        if best and (len(best) == 2 or effort.edges < 0):
            break
    return best


def _without_repeats(path: list[int]) -> list[int]:
    """Reduce a cycle of the doubled graph to one that visits no transaction twice; empty if that is impossible.

    If a transaction is reached both by an rw edge and otherwise, the part between the two visits is itself a cycle.
    That part is usable only if it has an rw edge.
    """
    places: dict[int, int] = {}
    for position, node in enumerate(path):
        earlier = places.setdefault(node // 2, position)
        if earlier != position:
            part = path[earlier:position] if path[earlier] % 2 else path[position:] + path[:earlier]
            part = [part[0] - 1, *part[1:]]
            return _without_repeats(part) if any(node % 2 for node in part) else []
    return path
