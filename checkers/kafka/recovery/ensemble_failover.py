"""The extra time that deadlines get while ZooKeeper elects a leader, or a broker looks for another of its servers.

A fault on the ensemble begins an allowance of the longest such failover. It ends earlier when the history shows that
the broker is served again. Example: the limit is 7 s, and ZooKeeper's leader dies at 3 s. Its successor leads from 4 s,
and broker 2 connects at 4.2 s. The deadlines that need broker 2 then count from 4.2 s, and not from 10 s.
"""

from collections.abc import Iterable, Sequence

from fencepost.checkers.state.event_index import NOW
from fencepost.checkers.state.fault_windows import FOREVER_US
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev


class EnsembleFailover:
    """Tracks the extra time that deadlines get during a ZooKeeper failover.

    limit_us: the longest time that a failover takes.
    """

    def __init__(self, state: SharedState, servers: Sequence[int], limit_us: int) -> None:
        self._state, self._servers, self._limit_us = state, tuple(servers), limit_us
        #: Until when the ensemble may be electing a leader; broker -> until when it may be looking for a server.
        self._election_us = 0
        self._search_us: dict[int, int] = {}

    def allow(self, now_us: int, managed_us: Iterable[tuple[int, int]]) -> None:
        """Extend deadlines after a fault on a ZooKeeper server.

        If the ensemble may need an election, all nodes get extra time. Otherwise only the brokers that may have to
        connect to another server do.

        managed_us: each broker, and since when a controller has been able to manage it.
        """
        faults, timeline = self._state.faults, self._state.timeline
        leader = timeline.zookeeper_leader()
        if leader is None or faults.majorities_since([self._servers], (leader,)) > now_us:
            self._election_us = now_us + self._limit_us
            return
        for broker, since_us in managed_us:
            server = timeline.zookeeper_server(broker)
            if server is None or max(faults.healthy_since((broker, server, leader)), since_us) > now_us:
                self._search_us[broker] = now_us + self._limit_us

    def until_us(self, node: int) -> int:
        """Return the end of the node's extra time; 0 if it has had none."""
        longest_us = max(self._election_us, self._search_us.get(node, 0))
        return longest_us and min(longest_us, self._served_since_us(node))

    def reunion_us(self) -> int:
        """Return until when an ensemble that had no healthy majority may have been electing its leader."""
        healthy_us, timeline = self._state.faults.majorities_since([self._servers], ()), self._state.timeline
        if not healthy_us:
            return 0
        leader = timeline.zookeeper_leader()
        elected = None if leader is None else timeline.last(NOW, ev.ZkState, node=leader)
        return min(healthy_us + self._limit_us, FOREVER_US if elected is None else elected.time_us)

    def _served_since_us(self, broker: int) -> int:
        """Return since when a registered broker is connected to a healthy server that has a healthy leader."""
        timeline = self._state.timeline
        leader, attached = timeline.zookeeper_leader(), timeline.zookeeper_attachment(broker)
        if leader is None or attached is None or not self._state.metadata.is_unfenced(broker):
            return FOREVER_US
        # A server that changes its state closes the connections of its clients.
        if any(any(timeline.later(attached.index, ev.ZkState, node=server)) for server in (leader, attached.node)):
            return FOREVER_US
        healthy_us = self._state.faults.majorities_since([self._servers], (broker, attached.node, leader))
        return max(attached.time_us, healthy_us)
