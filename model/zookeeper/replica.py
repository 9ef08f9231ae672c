"""What a server of the ensemble has in every role: its log, its tree and its clients (ZooKeeperServer, ZKDatabase)."""

from collections.abc import Callable
from typing import Any

from fencepost.model.configuration.modelled import ZooKeeperConfig
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.node import Node
from fencepost.model.zookeeper.data_tree import DataTree
from fencepost.model.zookeeper.service import ClientService
from fencepost.model.zookeeper.storage import Storage
from fencepost.model.zookeeper.transactions import CloseSessionTxn, CreateSessionTxn, ZkTransaction


class Replica:
    """Applies committed transactions. `QuorumPeer` adds the election and the roles."""

    def __init__(self, node: Node, config: ZooKeeperConfig, ensemble: tuple[int, ...], composer: Composer) -> None:
        self.node = node
        self.config = config
        self.ensemble = ensemble
        self.composer = composer
        self.storage = composer(Storage)(node)
        self.tree: DataTree = self.storage.recover()
        self.service = composer(ClientService)(node, config, self.tree)
        #: Called in order with every transaction that this server knows to be committed. It may get duplicates.
        self.on_committed: Callable[[Node, ZkTransaction], None] | None = None
        self._random = node.simulation.streams(f"zookeeper {node.node_id}")
        self._applied = 0
        self._snapshot_after = self._next_snapshot_distance()

    def look_for_leader(self) -> None:
        """Leave the current role."""
        raise NotImplementedError

    def begin_serving(self, role: Any, epoch: int) -> None:
        """Start serving clients as this leader or learner."""
        raise NotImplementedError

    def _on_session_end(self, session_id: int) -> None:
        raise NotImplementedError

    def fail(self, reason: str) -> None:
        """Record a fatal error and kill the process, as ZooKeeper does. A supervisor restarts it."""
        self.node.observe("zk-fatal", value={"reason": reason}, current_epoch=self.storage.current_epoch)
        self.node.schedule(0, self._exit)

    def _exit(self) -> None:
        self.node.kill()
        self.node.restart_in(self.config.sync_limit_ticks * self.config.tick_time_us)

    def recover_tree(self) -> None:
        """Rebuild the tree from disk, after a truncation or an unfinished SNAP."""
        self.tree = self.storage.recover()

    def apply(self, transaction: ZkTransaction) -> None:
        """Apply a committed transaction, notify watches and clients, and take a snapshot if one is due."""
        applied = self.tree.apply(transaction)
        self.node.observe(
            "zk-apply",
            None,
            {"zxid": transaction.zxid, "digest": self.tree.digest},
            current_epoch=self.storage.current_epoch,
        )
        if type(transaction.body) in (CreateSessionTxn, CloseSessionTxn):
            self._observe_session(transaction)
        if self.on_committed is not None:
            self.on_committed(self.node, transaction)
        self.service.on_applied(transaction, applied)
        self._applied += 1
        if self._applied >= self._snapshot_after:
            self._applied = 0
            self._snapshot_after = self._next_snapshot_distance()
            self.storage.save(self.tree.snapshot())

    def _observe_session(self, transaction: ZkTransaction) -> None:
        session_id, body = transaction.session_id, transaction.body
        if type(body) is CreateSessionTxn:
            value = {"session": session_id, "what": "created", "zxid": transaction.zxid, "timeout_us": body.timeout_us}
        elif type(body) is CloseSessionTxn:
            self._on_session_end(session_id)
            value = {
                "session": session_id,
                "what": "closed",
                "zxid": transaction.zxid,
                "removed": list(body.paths),
                "left": list(self.tree.ephemerals(session_id)),
            }
        else:
            return
        self.node.observe("zk-session", value=value)

    def _next_snapshot_distance(self) -> int:
        """Return the number of transactions until the next snapshot.

        It is random between snapCount / 2 and snapCount, so that servers do not all take snapshots at once. As a
        shortcut it is larger for a large tree, because copying the tree slows the simulation down.
        """
        half = max(1, self.config.snap_count // 2, self.tree.size // 10 if self.node.simulation.takes_shortcuts else 0)
        return half + self._random.below(half)
