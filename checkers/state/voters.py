"""Who the voters of the metadata quorum are at each moment.

Where voters can change (kraft.version 1), each controller says by which ones it counts, from the moment on which they
are in its log, committed or not; what a leader or a candidate does is judged by its own. A voter is a node with a log
directory: once its disk was replaced it is another one, which has promised nothing. Example: controller 103 comes back
with an empty disk; the voters are 101, 102 and the 103 that is gone, of whom two make a majority.

Elsewhere the voters are those of the history's header.
"""

from typing import Any

from fencepost.histories.event import Event

VOTERS = "raft-voters"


class VoterSets:
    """Takes the events named in `CONSUMES`. known: everybody who ever was a voter.

    can_change: whether voters are told by the log, and known by their directories.
    """

    CONSUMES = frozenset({VOTERS, "raft-state"})

    def __init__(self, header: dict[str, Any]) -> None:
        self.can_change = VOTERS in (header.get("observations") or ())
        self.known: tuple[int, ...] = tuple(header.get("voters") or header.get("controllers") or ())
        #: Voters, each with its log directory and address: those in force, which are the last elected leader's, and
        #: each controller's.
        self._in_force: dict[int, list[Any]] = {voter: [] for voter in self.known}
        self._by_node: dict[int, dict[int, list[Any]]] = {}
        #: node -> the directory and the address that it has now
        self._own: dict[int, list[Any]] = {}
        #: Whether the last event changed `counted` or `lost`.
        self.changed = False
        self._leader: tuple[int, int | None] = (-1, None)

    @property
    def in_force(self) -> tuple[int, ...]:
        """The voters by which the last elected leader counts."""
        return tuple(self._in_force)

    @property
    def lost(self) -> tuple[int, ...]:
        """Those of them whose disks were replaced, so that they will never vote again, and those whom nobody finds."""
        return tuple(voter for voter, named in self._in_force.items() if named and self._own.get(voter, named) != named)

    def of(self, node: int) -> tuple[int, ...]:
        """The voters by which a controller counts."""
        return tuple(self._by_node.get(node, self._in_force))

    @property
    def counted(self) -> tuple[tuple[int, ...], ...]:
        """The voters in force, and others by which some of them still count, for they have not heard of a change: it
        may take a majority of each to elect a leader."""
        return tuple(dict.fromkeys((self.in_force, *map(self.of, self.in_force))))

    def take(self, event: Event) -> None:
        """Learn from an event of `CONSUMES`."""
        node = event.node
        if not self.can_change or node is None:
            return
        before = self.counted, self.lost
        if event.f == VOTERS:
            self._by_node[node] = {voter: named for voter, *named in event.value["voters"]}
            self._own[node] = event.value["own"][1:]
            self.known = tuple(dict.fromkeys((*self.known, *self._by_node[node])))
        elif event.value["state"] == "leader" and (event.epochs or {})["leader_epoch"] > self._leader[0]:
            self._leader = ((event.epochs or {})["leader_epoch"], node)
        if node == self._leader[1]:
            self._in_force = self._by_node.get(node, self._in_force)
        self.changed = before != (self.counted, self.lost)
