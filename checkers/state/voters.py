"""Tracks the voters of the metadata quorum.

With kraft.version 1 the voter set can change. Each controller reports the latest set in its log, committed or not, and
the rules check a leader or a candidate against its own set. A voter is a node together with its log directory. After a
disk replacement the node is a different replica, which has made no promises. Example: controller 103 restarts with an
empty disk. The voters are still 101, 102 and the old 103, and a majority needs two of them.

Otherwise the voters are those in the history's header, or in a procedure those in each controller's file.
"""

from typing import Any

from fencepost.checkers.core.routing import EventRouter, handles
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header

VOTERS = "raft-voters"


class VoterSets(EventRouter):
    """Follows which controllers are the quorum's voters.

    known: every node that has ever been a voter.
    can_change: the voter set is stored in the log, and voters are identified by their directories.
    """

    def __init__(self, header: Header) -> None:
        self.can_change = VOTERS in (header.observations or ())
        self.known: tuple[int, ...] = tuple(header.voters or header.controllers)
        #: voter -> its log directory and address: for the last elected leader, and for each controller
        self._in_force: dict[int, list[Any]] = {voter: [] for voter in self.known}
        self._by_node: dict[int, dict[int, list[Any]]] = {}
        #: node -> the offset of the record with the voter set that it uses
        self.offsets: dict[int, int] = {}
        #: node -> the voter set that it used before that
        self.earlier: dict[int, tuple[int, ...]] = {}
        #: node -> its current log directory and address
        self._own: dict[int, list[Any]] = {}
        #: Whether the last event changed `counted` or `lost`.
        self.changed = False
        #: (epoch, node) of the last elected leader
        self._leader: tuple[int, int | None] = (-1, None)

    @property
    def in_force(self) -> tuple[int, ...]:
        """The voter set of the last elected leader."""
        return tuple(self._in_force)

    @property
    def lost(self) -> tuple[int, ...]:
        """The voters in force that cannot vote any more, because their disk or their address has changed."""
        return self._lost_among(self._in_force)

    def lost_for(self, node: int) -> tuple[int, ...]:
        """Like `lost`, in the voter set that a controller uses."""
        return self._lost_among(self._by_node.get(node, self._in_force))

    def why_lost(self) -> dict[int, str]:
        """Return what has happened to each voter that is lost in some voter set, such as "has a new disk"."""
        return {
            voter: "has moved to another host" if self._own[voter][0] == voters[voter][0] else "has a new disk"
            for voters in (*self._by_node.values(), self._in_force)
            for voter in self._lost_among(voters)
        }

    def _lost_among(self, voters: dict[int, list[Any]]) -> tuple[int, ...]:
        # Until an upgrade of kraft.version, a voter has no directory.
        return tuple(voter for voter, named in voters.items() if any(named) and self._own.get(voter, named) != named)

    def of(self, node: int) -> tuple[int, ...]:
        """Return the voter set that a controller uses."""
        return tuple(self._by_node.get(node, self._in_force))

    @property
    def counted(self) -> tuple[tuple[int, ...], ...]:
        """The voter set in force, and the different sets of voters that have not learned of a change yet.

        An election may need a majority of each set.
        """
        return tuple(dict.fromkeys((self.in_force, *map(self.of, self.in_force))))

    @handles()
    def take(self, event: ev.RaftVoters | ev.RaftState | ev.NodeConfigured) -> None:
        """Update the voters from a controller's log, file or election. A voter is (id, log directory, address)."""
        node = event.node
        if not self.can_change and not self._by_node and not isinstance(event, ev.NodeConfigured):
            return
        before = self.counted, self.lost
        if isinstance(event, ev.RaftVoters):
            self.earlier[node] = self.of(node)
            self._by_node[node] = {voter: named for voter, *named in event.voters}
            self._own[node] = list(event.own[1:])
            self.offsets[node] = event.offset
            self.known = tuple(dict.fromkeys((*self.known, *self._by_node[node])))
        elif isinstance(event, ev.NodeConfigured):
            if "controller" in event.roles and event.voters and not self.can_change:
                self._by_node[node] = {voter: [] for voter in event.voters}
                self.known = tuple(dict.fromkeys((*self.known, *event.voters)))
        elif event.state == "leader" and event.leader_epoch > self._leader[0]:
            self._leader = (event.leader_epoch, node)
        if node == self._leader[1]:
            self._in_force = self._by_node.get(node, self._in_force)
        self.changed = before != (self.counted, self.lost)
