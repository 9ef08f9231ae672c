"""One server of the ensemble (QuorumPeer). It elects a leader, leads or follows, and starts over when that ends.

The tree survives role changes. Before a server votes, it applies its whole log, committed or not, so that its vote
reflects its disk. If the new leader lacks some of these transactions, it makes the server truncate them.

A deliberate difference: after a restart, the server syncs its log before it votes. ZooKeeper assumes that the log is
durable, although part of it may be only in the page cache.
"""

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

from fencepost.model.configuration.modelled import ZooKeeperConfig
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.model.zookeeper.data_tree import DataTree
from fencepost.model.zookeeper.election import FastLeaderElection
from fencepost.model.zookeeper.leader import Leader
from fencepost.model.zookeeper.learner import Learner
from fencepost.model.zookeeper.service import ClientService
from fencepost.model.zookeeper.storage import Storage
from fencepost.model.zookeeper.transactions import CloseSessionTxn, CreateSessionTxn, Transaction
from fencepost.model.zookeeper.zab import Ack, AckEpoch, FollowerInfo, Forward, PingReply, Revalidate, Vote

if TYPE_CHECKING:
    from fencepost.model.kernel.connection import Connection


class QuorumPeer:
    """The components of one running server.

    leader, learner: the current role. Both are None during an election.
    """

    def __init__(self, node: Node, config: ZooKeeperConfig, ensemble: tuple[int, ...], composer: Composer) -> None:
        self.node = node
        self.config = config
        self.ensemble = ensemble
        self.composer = composer
        self.storage = composer(Storage)(node)
        self.tree: DataTree = self.storage.recover()
        self.service = composer(ClientService)(node, config, self.tree)
        self.election = composer(FastLeaderElection)(node, config, ensemble, self._elected)
        self.leader: Leader | None = None
        self.learner: Learner | None = None
        #: Called in order with every transaction that this server knows to be committed. It may get duplicates.
        self.on_committed: Callable[[Node, Transaction], None] | None = None
        self._random = node.simulation.streams(f"zookeeper {node.node_id}")
        self._vote_attempts = 0
        self._applied = 0
        self._snapshot_after = self._next_snapshot_distance()
        node.handlers[FollowerInfo] = self._on_follower_info
        for message_type in (AckEpoch, Ack, Forward, PingReply, Revalidate):
            node.handlers[message_type] = self._on_learner_message

    # --- roles --------------------------------------------------------------------------------------------------------

    def look_for_leader(self) -> None:
        """Leave the current role, disconnect all clients, and vote when the log is synced."""
        for role in (self.leader, self.learner):
            if role is not None:
                role.stop()
        self.leader = self.learner = None
        self.service.stop()
        self.election.wait()
        self._vote_attempts += 1
        self.storage.flush(self._vote, self._vote_attempts)

    def _vote(self, attempt: int) -> None:
        if attempt != self._vote_attempts:
            return
        self.storage.catch_up(self.tree)
        self._observe_state("looking", None)
        self.election.look(Vote(self.storage.current_epoch, self.tree.last_zxid, self.node.node_id))

    def _elected(self, leader_id: int) -> None:
        if leader_id == self.node.node_id:
            self.leader = self.composer(Leader)(self)
            self.leader.start()
        else:
            self.learner = self.composer(Learner)(self, leader_id)
            self.learner.start()

    def begin_serving(self, role: Leader | Learner, epoch: int) -> None:
        """Start serving clients, because the epoch is established."""
        self.election.settle(epoch)
        self._observe_state("leading" if isinstance(role, Leader) else "following", self.election.vote.leader)
        if isinstance(role, Leader) and self.on_committed is not None:
            for each in self.storage.transactions():
                self.on_committed(self.node, each)
        self.observe_derived_state()
        self.service.serve(role, self.tree)
        self.node.at_point("zookeeper.leading" if isinstance(role, Leader) else "zookeeper.following")

    def _observe_state(self, state: str, leader: int | None) -> None:
        value = {"state": state, "leader": leader, "last_zxid": self.storage.last_zxid}
        self.node.observe(
            "zk-state",
            value=value,
            current_epoch=self.storage.current_epoch,
            accepted_epoch=self.storage.accepted_epoch,
        )

    def observe_derived_state(self) -> None:
        """Record the tree's indexes and sessions, and on a leader also what it tracks beside the tree."""
        rows, source = self.tree.index_rows()
        sessions = sorted(self.tree.sessions)
        tracked = {} if self.leader is None else self.leader.tracking_rows()
        if tracked:
            rows |= tracked
            source |= {"tracked sessions": sessions, "outstanding changes": []}
        self.node.observe(
            "derived-state",
            value={"what": "tree", "rows": rows, "source": source, "offset": self.tree.last_zxid, "sessions": sessions},
        )

    def fail(self, reason: str) -> None:
        """Record a fatal error and kill the process, as ZooKeeper does."""
        self.node.observe("zk-fatal", value={"reason": reason}, current_epoch=self.storage.current_epoch)
        self.node.schedule(0, self.node.kill)

    def recover_tree(self) -> None:
        """Rebuild the tree from disk, after a truncation or an unfinished SNAP."""
        self.tree = self.storage.recover()

    # --- messages -----------------------------------------------------------------------------------------------------

    def _on_follower_info(self, info: FollowerInfo, reply: Reply) -> None:
        if self.leader is None:
            reply.connection.refuse()
        else:
            self.leader.on_follower_info(info, reply)

    def _on_learner_message(self, message: Any, reply: Reply) -> None:
        if self.leader is None:
            reply.connection.refuse()
        else:
            self.leader.on_learner_message(message, reply)

    def on_stream_end(self, connection: "Connection") -> None:
        """Handle the end of a client's or a learner's connection."""
        self.service.on_end(connection)
        if self.leader is not None:
            self.leader.on_end(connection)

    # --- transactions -------------------------------------------------------------------------------------------------

    def apply(self, transaction: Transaction) -> None:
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

    def _observe_session(self, transaction: Transaction) -> None:
        session_id, body = transaction.session_id, transaction.body
        if type(body) is CreateSessionTxn:
            value = {"session": session_id, "what": "created", "zxid": transaction.zxid, "timeout_us": body.timeout_us}
        elif type(body) is CloseSessionTxn:
            if self.leader is not None:
                self.leader.session_ended(session_id)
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

        It is random between snapCount / 2 and snapCount, so that servers do not all take snapshots at once. It is
        larger for a large tree, because copying the tree slows the simulation down.
        """
        half = max(1, self.config.snap_count // 2, self.tree.size // 10)
        return half + self._random.below(half)

    def describe(self) -> dict[str, Any]:
        """Return the server's state as plain data."""
        role = self.leader or self.learner
        return {
            "state": self.election.state,
            "current_epoch": self.storage.current_epoch,
            "accepted_epoch": self.storage.accepted_epoch,
            "last_zxid": self.storage.last_zxid,
            "clients": self.service.clients,
            "tree": self.tree.describe(),
            "role": None if role is None else role.describe(),
        }
