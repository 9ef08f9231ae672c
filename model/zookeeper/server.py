"""A ZooKeeper server as a process."""

from collections.abc import Callable
from typing import Any

from fencepost.model.configuration.modelled import ZooKeeperConfig
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.connection import Connection
from fencepost.model.kernel.network import Network
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.simulation import Simulation
from fencepost.model.protocol.zookeeper import DeleteOp, SetDataOp
from fencepost.model.zookeeper.peer import QuorumPeer
from fencepost.model.zookeeper.storage import Storage
from fencepost.model.zookeeper.transactions import ZkTransaction


class ZooKeeperServer(Node):
    """One of the 1 to 7 servers of an ensemble. `peer` has all in-memory state, and is None while it is stopped.

    on_committed: called with committed transactions. At least one server reports each of them.
    shell_sessions: the sessions that an operator's shell has opened here. Only the recording of the history uses them.
    """

    def __init__(
        self,
        node_id: int,
        simulation: Simulation,
        network: Network,
        config: ZooKeeperConfig,
        composer: Composer,
        ensemble: tuple[int, ...],
    ) -> None:
        super().__init__(node_id, f"zookeeper {node_id}", simulation, network)
        self.config = config
        self.composer = composer
        self.ensemble = tuple(sorted(ensemble))
        self.peer: QuorumPeer | None = None
        self.on_committed: Callable[[Node, ZkTransaction], None] | None = None
        self.shell_sessions: set[int] = set()

    def on_start(self) -> None:
        """Recover from disk and look for a leader."""
        self.peer = self.composer(QuorumPeer)(self, self.config, self.ensemble, self.composer)
        self.peer.on_committed = self.on_committed
        self.peer.look_for_leader()

    def on_stop(self, how: str) -> None:
        """Drop the in-memory state. A clean shutdown also flushes all files."""
        if how == "shutdown":
            self.disk.mark_all_synced()
        self.peer = None

    def _end_by_disk(self, file: str, failure: str) -> None:
        if self.peer is None or self.peer.must_exit_at_disk_error():
            super()._end_by_disk(file, failure)
        else:
            # Only the thread that writes the log has ended. A leader notices that at its next ping (Leader.lead).
            self.schedule(self.config.tick_time_us // 2, self._reopen_files, self.peer, file, failure)

    def _reopen_files(self, peer: QuorumPeer, file: str, failure: str) -> None:
        """Begin an election with the tree in memory, and a log that lacks the failed writes."""
        self._observe_lost(self.disk.lose_failed(file, failure))
        self._disk_has_failed = False
        peer.storage = self.composer(Storage)(self)
        peer.storage.truncate(peer.storage.synced_zxid)
        peer.look_for_leader()

    def on_stream_end(self, connection: Connection) -> None:
        if self.peer is not None:
            self.peer.on_stream_end(connection)

    @property
    def is_leading(self) -> bool:
        """Whether this server believes that it leads an established epoch."""
        peer = self.peer
        return peer is not None and peer.leader is not None and peer.service.upstream is peer.leader

    @property
    def established_epoch(self) -> int | None:
        """The epoch in which the server serves clients, or None if it does not serve any."""
        peer = self.peer
        if peer is None or peer.service.upstream is None:
            return None
        return peer.storage.current_epoch

    def begin_controlled_shutdown(self) -> None:
        """Handle SIGTERM. A ZooKeeper server simply exits."""
        if self.running and not self.paused:
            self.shut_down()

    def expire_session(self, session_id: int) -> bool:
        """Inject a session expiry. Return False unless this server is the leader and the session is alive."""
        leader = None if self.peer is None or self.paused else self.peer.leader
        return (
            self.is_leading
            and leader is not None
            and leader.sessions is not None
            and leader.sessions.close_now(session_id)
        )

    def delete(self, path: str) -> bool:
        """Delete a znode like an operator's shell (a fault). Return whether the request was sent, like `write`."""
        return self.write(DeleteOp(path))

    def write(self, operation: DeleteOp | SetDataOp) -> bool:
        """Change a znode like an operator's shell. Return False unless this server leads and the znode exists."""
        peer = None if self.paused else self.peer
        if peer is None or peer.leader is None or not self.is_leading or peer.tree.get(operation.path) is None:
            return False
        session_id = peer.service.new_session_id()
        self.shell_sessions.add(session_id)
        peer.leader.write_once(session_id, operation)
        return True

    def observe_derived_state(self) -> None:
        if self.peer is not None:
            self.peer.observe_derived_state()

    def describe(self) -> dict[str, Any]:
        """Return the server's state as plain data."""
        state: dict[str, Any] = {"name": self.name, "running": self.running, "paused": self.paused}
        if self.peer is not None:
            state["zookeeper"] = self.peer.describe()
        return state
