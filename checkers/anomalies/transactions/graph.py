"""The dependency graph of transactions.

An edge from T1 to T2 means that T1 comes before T2 in every order that explains the history. The kinds are Adya's:

- ww: T2 wrote the version of a key that follows one that T1 wrote;
- wr: T2 read a version that T1 wrote;
- rw: T1 read a version, and T2 wrote the one that follows it (an anti-dependency);
- process: one process ran T1 before T2;
- realtime: T1 completed before T2 was invoked.

Process and realtime edges are stored as a transitive reduction. An indeterminate transaction has no outgoing process or
realtime edge, because it may still take effect. Its writes count like any others, because nothing follows them unless a
read saw them.

If many transactions read a version and many others overwrote it, their rw edges go through a *junction*: an extra node
with an rw edge from each reader and a ww edge to each writer. That keeps the size of the graph linear.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple, Protocol

from fencepost.checkers.core.budget import Spend, no_limit, paced
from fencepost.histories.event import OK

WW, WR, RW, PROCESS, REALTIME = 1, 2, 4, 8, 16
EDGE_NAMES = {WW: "ww", WR: "wr", RW: "rw", PROCESS: "process", REALTIME: "realtime"}
#: A junction is used where it saves more than this many edges.
JUNCTION_SAVES = 16


class Node(Protocol):
    """What the graph needs of a transaction (see `Transaction`)."""

    @property
    def number(self) -> int:
        """The index of the transaction's invocation in the history."""

    @property
    def process(self) -> Any:
        """The client process that ran the transaction."""

    @property
    def type(self) -> str:
        """`ok`, `fail` or `info`."""

    @property
    def call(self) -> int:
        """When the transaction was invoked."""

    @property
    def ret(self) -> int | None:
        """When the transaction completed; None if it is indeterminate."""

    def words(self) -> str:
        """Return the transaction's name in messages."""

    def content(self) -> str:
        """Describe the transaction's micro-operations."""


class EdgeReason(NamedTuple):
    """The reason for a data edge.

    key, value: the version that the earlier transaction wrote or read.
    following: the next version.
    because: why `following` is assumed to be later, if the versions do not show it.
    """

    key: Any
    value: Any
    following: Any = None
    because: str = ""


class DependencyGraph:
    """A graph whose nodes are indexes into `transactions`.

    edges: before -> after -> the kinds of the edge, as bits.
    evidence: the first reason found for each (before, after, data edge kind).

    Methods that traverse the whole graph call `spend` and propagate its exceptions.
    """

    def __init__(self, transactions: Sequence[Node], spend: Spend = no_limit) -> None:
        self._spend = spend
        self.transactions = transactions
        self.edges: dict[int, dict[int, int]] = {}
        self.evidence: dict[tuple[int, int, int], EdgeReason] = {}
        self._junctions = 0

    def link(self, before: int, after: int, kind: int, evidence: EdgeReason | None = None) -> None:
        """Add an edge, or a kind to it. A transaction is never linked to itself."""
        if before != after:
            out = self.edges.setdefault(before, {})
            kinds = out.get(after, 0)
            if not kinds & kind:
                out[after] = kinds | kind
                if evidence is not None:
                    self.evidence[before, after, kind] = evidence

    def link_overwriters(self, readers: Iterable[int], writers: Mapping[int, EdgeReason]) -> None:
        """Add an rw edge from each reader of a version to each other transaction that overwrote it."""
        distinct = dict.fromkeys(readers)
        both = [node for node in distinct if node in writers]
        self._link_disjoint([node for node in distinct if node not in writers], list(writers), writers)
        if both:
            self._link_disjoint(both, [node for node in writers if node not in distinct], writers)
            self._link_each_other(both, writers)

    def _link_each_other(self, nodes: list[int], evidence: Mapping[int, EdgeReason]) -> None:
        """Add an rw edge from each of these transactions to every other.

        One junction for all would also give each a path to itself. So the list is split in two, the halves are linked
        with each other, and each half is split again.
        """
        if len(nodes) > 1:
            halves = nodes[: len(nodes) // 2], nodes[len(nodes) // 2 :]
            for half, other in (halves, halves[::-1]):
                self._link_disjoint(half, other, evidence)
                self._link_each_other(half, evidence)

    def _link_disjoint(self, readers: list[int], writers: list[int], evidence: Mapping[int, EdgeReason]) -> None:
        if len(readers) * len(writers) - len(readers) - len(writers) <= JUNCTION_SAVES:
            for reader in readers:
                for writer in writers:
                    self.link(reader, writer, RW, evidence[writer])
            return
        self._spend(1)
        junction = len(self.transactions) + self._junctions
        self._junctions += 1
        for reader in readers:
            self.link(reader, junction, RW)
        for writer in writers:
            self.link(junction, writer, WW, evidence[writer])

    def is_junction(self, node: int) -> bool:
        """Whether the node stands for rw edges, and not for a transaction."""
        return node >= len(self.transactions)

    def bypass(self, reader: int, junction: int, writer: int) -> None:
        """Record the evidence of one rw edge that goes through a junction."""
        self.evidence.setdefault((reader, writer, RW), self.evidence[junction, writer, WW])

    def link_processes(self) -> None:
        """Add the process edges."""
        last: dict[Any, int] = {}
        for node, transaction in enumerate(paced(self.transactions, self._spend)):
            if transaction.process in last:
                self.link(last[transaction.process], node, PROCESS)
            if transaction.type == OK:
                last[transaction.process] = node

    def link_real_time(self) -> None:
        """Add the realtime edges."""
        for before, after in paced(real_time_order(dict(enumerate(self.transactions)), self._spend), self._spend):
            self.link(before, after, REALTIME)

    def components(self) -> list[list[int]]:
        """Return the strongly connected components of more than one node. All cycles lie within these."""
        return strong_components(self.edges, self._spend)


def strong_components(edges: Mapping[int, Iterable[int]], spend: Spend = no_limit) -> list[list[int]]:
    """Return the strongly connected components of more than one node, in a deterministic order."""
    left = _without_sources(edges, spend)
    if not left:
        return []
    import networkx as nx  # imported late, because it takes a tenth of a second

    graph = nx.DiGraph()
    graph.add_edges_from((before, after) for before, out in paced(left.items(), spend) for after in out)
    components = paced(nx.strongly_connected_components(graph), spend)
    return sorted([sorted(found) for found in components if len(found) > 1])


def _without_sources(edges: Mapping[int, Iterable[int]], spend: Spend) -> dict[int, list[int]]:
    """Repeatedly remove the nodes without incoming edges. An acyclic graph ends up empty and is never copied."""
    leading: dict[int, int] = {}
    for out in paced(edges.values(), spend):
        for after in out:
            leading[after] = leading.get(after, 0) + 1
    first = [node for node in edges if node not in leading]
    for position, node in enumerate(first):  # the list grows during the loop
        if position % 1_000 == 0:
            spend(0)
        for after in edges.get(node, ()):
            leading[after] -= 1
            if not leading[after]:
                first.append(after)
    gone = dict.fromkeys(first)
    return {node: list(out) for node, out in paced(edges.items(), spend) if node not in gone}


def real_time_order(transactions: Mapping[int, Node], spend: Spend = no_limit) -> list[tuple[int, int]]:
    """Return the transitive reduction of "completed before the other was invoked", as (before, after) pairs.

    Intervals are closed: a transaction invoked exactly when another completes overlaps it.
    """
    moments = []
    for node, transaction in paced(transactions.items(), spend):
        moments.append((transaction.call, 0, node))
        if transaction.ret is not None:
            moments.append((transaction.ret, 1, node))
    moments.sort()
    order: list[tuple[int, int]] = []
    frontier: dict[int, None] = {}
    before: dict[int, list[int]] = {}
    for _, returns, node in paced(moments, spend):
        if returns:
            for covered in before.pop(node, ()):
                frontier.pop(covered, None)
            frontier[node] = None
        else:
            before[node] = list(frontier)
            order += [(earlier, node) for earlier in frontier]
    return order
