"""Cycles that `prefix` and `update-serializable` forbid, although these levels permit the general kind.

A cycle is one of dependencies between transactions: the later one read what the earlier wrote (wr), overwrote what it
wrote (ww), or overwrote what it read (rw). `prefix` forbids a cycle in which each rw edge follows a wr edge.
`update-serializable` forbids one among the transactions that write.

Both searches use a graph of *states*: state 2n is transaction n, and state 2n + 1 is transaction n reached by a wr
edge.
"""

from collections.abc import Collection, Iterator

from fencepost.checkers.anomalies.transactions.consistency import G_UPDATE, NON_PREFIX
from fencepost.checkers.anomalies.transactions.cycles import Cycle
from fencepost.checkers.anomalies.transactions.graph import RW, WR, WW, DependencyGraph, strong_components
from fencepost.checkers.anomalies.transactions.search import Effort, shortest_cycle, within
from fencepost.checkers.core.budget import Spend, paced

#: state -> following state -> the kind of the edge; 0 between the two states of one transaction.
type _States = dict[int, dict[int, int]]
#: How many edges may be visited to shorten one cycle.
_EFFORT = 100_000


def restricted_cycles(
    graph: DependencyGraph, forbidden: Collection[str], read_only: Collection[int], spend: Spend
) -> Iterator[Cycle]:
    """Yield the cycles that `prefix` and `update-serializable` forbid, one for each strongly connected component.

    They are special cases of G-nonadjacent and G2-item, so they are left out if those are forbidden too.
    """
    if NON_PREFIX in forbidden and "G-nonadjacent" not in forbidden:
        yield from _cycles(NON_PREFIX, graph, _snapshots(graph, spend), spend)
    if G_UPDATE in forbidden and "G2-item" not in forbidden:
        yield from _cycles(G_UPDATE, graph, _updates(graph, read_only, spend), spend)


def _snapshots(graph: DependencyGraph, spend: Spend) -> _States:
    """Return the graph in which to search for the cycles that `prefix` forbids.

    Allow an rw edge only after a wr edge: the writes that a reader saw committed before those that it missed.
    """
    states: _States = {}
    for before, out in paced(graph.edges.items(), spend):
        states[2 * before] = {2 * after: WW for after, has in out.items() if has & WW} | {
            2 * after + 1: WR for after, has in out.items() if has & WR
        }
        states[2 * before + 1] = {2 * before: 0} | {2 * after: RW for after, has in out.items() if has & RW}
    return states


def _updates(graph: DependencyGraph, read_only: Collection[int], spend: Spend) -> _States:
    """The data edges of transactions that write."""
    return {
        2 * before: {
            2 * after: next(kind for kind in (WW, WR, RW) if has & kind)
            for after, has in out.items()
            if has & (WW | WR | RW)
        }
        for before, out in paced(graph.edges.items(), spend)
        if before not in read_only
    }


def _cycles(kind: str, graph: DependencyGraph, states: _States, spend: Spend) -> Iterator[Cycle]:
    for component in strong_components(states, spend):
        path = shortest_cycle(within(states, component), component, Effort(_EFFORT))
        cycle = Cycle(kind, [], [])
        for position, state in enumerate(path):
            following = path[(position + 1) % len(path)]
            # A junction is a helper node that bundles rw edges. Leave it out, and record the direct edge.
            if graph.is_junction(state // 2):
                graph.bypass(path[position - 1] // 2, state // 2, following // 2)
            elif states[state][following]:
                cycle.nodes.append(state // 2)
                cycle.edges.append(states[state][following])
        if RW in cycle.edges:  # without one it is a G0 or G1c, which the general search finds
            yield cycle
