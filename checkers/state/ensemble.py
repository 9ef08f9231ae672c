"""What each server of a ZooKeeper ensemble is there for: who leads it, and to whom brokers' sessions are attached.

Example: server 203 is cut off while 201 leads and the controller is attached to 202. Nobody has to look for anything,
except for the brokers that were attached to 203.
"""

from fencepost.histories.event import Event


class Ensemble:
    """Takes the events named in `CONSUMES`. leader: the server that leads, as it says itself, or None."""

    CONSUMES = frozenset({"zk-state", "zk-session-attached", "broker-registered"})

    def __init__(self) -> None:
        self.leader: int | None = None
        #: session -> the server that let it in last; broker -> the session under which it registered last
        self._attached: dict[int, int | None] = {}
        self._sessions: dict[int | None, int] = {}

    def take(self, event: Event) -> None:
        """Learn from an event."""
        if event.f == "zk-session-attached":
            self._attached[event.value["session"]] = event.node
        elif event.f == "broker-registered":
            self._sessions[event.node] = event.value["session"]
        elif event.value["state"] == "leading":
            self.leader = event.node
        elif event.node == self.leader:
            self.leader = None

    def server_of(self, broker: int) -> int | None:
        """The server to which the broker was attached last; None if that is not known."""
        return self._attached.get(self._sessions.get(broker, -1))
