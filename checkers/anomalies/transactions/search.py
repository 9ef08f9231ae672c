"""Searches a directed graph for short paths and cycles.

The work limit (in visited edges) only ends the search for a shorter result. It never affects whether one is found.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence

from fencepost.checkers.core.budget import Spend, no_limit, paced

#: A directed graph: node -> the nodes that its edges lead to.
type Adjacency = dict[int, list[int]]

#: Targets whose reachability is computed together, one bit each.
_TARGETS_AT_ONCE = 4096


class Effort:
    """The number of edges that may still be visited."""

    def __init__(self, edges: int) -> None:
        self.edges = edges


def shortest_path(
    adjacency: Adjacency, source: int, target: int, effort: Effort, shorter_than: int | None = None
) -> list[int] | None:
    """Return the nodes of a shortest path, both ends included; None if no path has fewer than `shorter_than` nodes.

    A path from a node to itself is a cycle, and ends with its first node.
    """
    came_from: dict[int, int] = {}
    layer, length = [source], 1
    while layer and (shorter_than is None or length + 1 < shorter_than):
        following: list[int] = []
        for node in layer:
            out = adjacency.get(node, ())
            effort.edges -= len(out)
            for successor in out:
                if successor not in came_from:
                    came_from[successor] = node
                    if successor == target:
                        return _walk_back(came_from, source, target)
                    following.append(successor)
        layer = following
        length += 1
    return None


def _walk_back(came_from: dict[int, int], source: int, target: int) -> list[int]:
    path = [target]
    while len(path) == 1 or path[-1] != source:
        path.append(came_from[path[-1]])
    return path[::-1]


def within(edges: Mapping[int, Iterable[int]], component: Sequence[int]) -> Adjacency:
    """The part of a graph that lies within a strongly connected component."""
    members = set(component)
    return {before: [after for after in edges[before] if after in members] for before in component}


def shortest_cycle(adjacency: Adjacency, component: Sequence[int], effort: Effort) -> list[int]:
    """The nodes of a short cycle within a strongly connected component, each once."""
    best: list[int] | None = None
    for start in component:
        found = shortest_path(adjacency, start, start, effort, None if best is None else len(best))
        best = found or best
        if best is not None and (len(best) == 3 or effort.edges < 0):
            break
    assert best is not None, "a strongly connected component of several nodes has a cycle"
    return best[:-1]


def returning(
    adjacency: Adjacency, edges: Iterable[tuple[int, int]], spend: Spend = no_limit
) -> Iterator[tuple[int, int]]:
    """Yield the edges that close a cycle: `adjacency` has a path, possibly empty, from their end to their start."""
    wanted = sorted(edges)
    if not wanted:
        return
    import networkx as nx  # slow to import

    graph = nx.DiGraph()
    graph.add_nodes_from([node for edge in wanted for node in edge])
    graph.add_edges_from([(before, after) for before, out in adjacency.items() for after in out])
    condensed = nx.condensation(graph)
    group: dict[int, int] = condensed.graph["mapping"]
    upwards = list(reversed(list(nx.topological_sort(condensed))))
    targets = sorted({before for before, _ in wanted})
    for begin in range(0, len(targets), _TARGETS_AT_ONCE):
        bit = {target: 1 << position for position, target in enumerate(targets[begin : begin + _TARGETS_AT_ONCE])}
        reached = dict.fromkeys(upwards, 0)
        for target, mask in bit.items():
            reached[group[target]] |= mask
        for node in paced(upwards, spend):
            for successor in condensed[node]:
                reached[node] |= reached[successor]
        for before, after in wanted:
            if reached[group[after]] & bit.get(before, 0):
                yield before, after
