"""Tracks the leader of the ZooKeeper ensemble, and the server that each broker is connected to.

Example: server 203 is isolated while 201 leads and the controller is connected to 202. Only the brokers that were
connected to 203 have to reconnect.
"""

from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event


class Ensemble:
    """leader: the server that reports itself as the leader, or None."""

    CONSUMES = frozenset({"zk-state", "zk-session-attached", "broker-registered"})

    def __init__(self) -> None:
        self.leader: int | None = None
        #: session -> the server that last accepted it; broker -> the session of its latest registration
        self._attached: dict[int, int | None] = {}
        self._sessions: dict[int | None, int] = {}

    def take(self, event: Event) -> None:
        if isinstance(event, ev.ZkSessionAttached):
            self._attached[event.session] = event.node
        elif isinstance(event, ev.BrokerRegistered):
            self._sessions[event.node] = event.session
        elif isinstance(event, ev.ZkState) and event.state == "leading":
            self.leader = event.node
        elif event.node == self.leader:
            self.leader = None

    def server_of(self, broker: int) -> int | None:
        """Return the server that the broker last connected to, or None if it is unknown."""
        return self._attached.get(self._sessions.get(broker, -1))
