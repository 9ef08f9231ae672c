"""Shortens cycles by using the transitivity of process order and real time.

The graph stores only a transitive reduction of these orders, so a path from an early transaction to a late one may pass
dozens of others. One edge explains the same: the first completed before the second began.

A cycle of transactions is an anomaly, and a short one is easier to read. `edges[i]` is the kind of the edge from
`nodes[i]` to the next node. An rw edge says that the next transaction overwrote what this one read. These edges
decide the anomaly's name, so they must stay. The name's suffix, -process or -realtime, says which orders may be
used.
"""

from collections.abc import Sequence

from fencepost.checkers.anomalies.transactions.consistency import PROCESS as PROCESS_VARIANT
from fencepost.checkers.anomalies.transactions.consistency import REALTIME as REALTIME_VARIANT
from fencepost.checkers.anomalies.transactions.graph import PROCESS, REALTIME, RW, Node
from fencepost.histories.event import OK

_ORDERS = PROCESS | REALTIME


def order_between(before: Node, after: Node, orders: int) -> int:
    """Return PROCESS or REALTIME if that kind is in `orders` and puts `before` first; otherwise 0."""
    if before.type == OK:
        if orders & PROCESS and before.process == after.process and before.number < after.number:
            return PROCESS
        if orders & REALTIME and before.ret is not None and before.ret < after.call:
            return REALTIME
    return 0


def shortened(
    kind: str, nodes: list[int], edges: list[int], transactions: Sequence[Node]
) -> tuple[list[int], list[int]]:
    """Return the nodes and edges of the cycle, with paths between rw edges replaced by one order edge if possible.

    The kind stays the same. All rw edges are kept, and a more severe cycle without the dropped data edges would have
    been found earlier.
    """
    if kind.endswith(REALTIME_VARIANT):
        orders = _ORDERS
    elif kind.endswith(PROCESS_VARIANT):
        orders = PROCESS
    else:
        orders = 0
    if not orders:
        return nodes, edges
    # Rotate the cycle so that it ends with an edge that stays: an rw edge, or else another data edge.
    last = next((position for position, edge in enumerate(edges) if edge == RW), None)
    if last is None:
        last = next(position for position, edge in enumerate(edges) if not edge & _ORDERS)
    nodes, edges = nodes[last + 1 :] + nodes[: last + 1], edges[last + 1 :] + edges[: last + 1]
    kept_nodes, kept_edges = [], []
    place = 0
    while place < len(nodes):
        # Jump to the furthest node before the next such edge that one order edge reaches.
        end = next(at for at in range(place, len(nodes)) if edges[at] == RW or at == len(nodes) - 1)
        step, edge = place + 1, edges[place]
        for further in range(end, place + 1, -1):
            order = order_between(transactions[nodes[place]], transactions[nodes[further]], orders)
            if order:
                step, edge = further, order
                break
        kept_nodes.append(nodes[place])
        kept_edges.append(edge)
        place = step
    return kept_nodes, kept_edges
