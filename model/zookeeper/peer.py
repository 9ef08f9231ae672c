"""One server of the ensemble (QuorumPeer). It elects a leader, leads or follows, and starts over when that ends.

The tree survives role changes. Before a server votes, it applies its whole log, committed or not, so that its vote
reflects its disk. If the new leader lacks some of these transactions, it makes the server truncate them.
"""

from typing import Any

from fencepost.model.configuration.modelled import ZooKeeperConfig
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.connection import Connection, Reply
from fencepost.model.kernel.node import Node
from fencepost.model.zookeeper.checksums import observe_znodes
from fencepost.model.zookeeper.election import FastLeaderElection
from fencepost.model.zookeeper.leader import Leader
from fencepost.model.zookeeper.learner import Learner
from fencepost.model.zookeeper.replica import Replica
from fencepost.model.zookeeper.storage import Storage
from fencepost.model.zookeeper.transactions import ZkTransaction
from fencepost.model.zookeeper.zab import Ack, AckEpoch, FollowerInfo, Forward, PingReply, Revalidate, Vote


class LoggedTransactions:
    """The transactions in the logs of all voters. They serve only to report commits in the history.

    A new leader commits its whole history. It may have that only as a snapshot, from a leader that failed before it
    could commit anything.
    """

    def __init__(self) -> None:
        #: zxid -> the zxid before it, and the transaction
        self._logged: dict[int, tuple[int, ZkTransaction]] = {}

    def note(self, storage: Storage) -> None:
        """Remember the log of a server that is about to vote."""
        previous = storage.base_zxid
        for transaction in storage.transactions():
            self._logged[transaction.zxid] = previous, transaction
            previous = transaction.zxid

    def take(self, zxid: int) -> list[ZkTransaction]:
        """Return and forget the history that ends at `zxid`, oldest first."""
        history = []
        while zxid in self._logged:
            zxid, transaction = self._logged.pop(zxid)
            history.append(transaction)
        return history[::-1]


class QuorumPeer(Replica):
    """One running server.

    leader, learner: the current role. Both are None during an election.
    """

    def __init__(self, node: Node, config: ZooKeeperConfig, ensemble: tuple[int, ...], composer: Composer) -> None:
        super().__init__(node, config, ensemble, composer)
        self.election = composer(FastLeaderElection)(node, config, ensemble, self._elected)
        self.leader: Leader | None = None
        self.learner: Learner | None = None
        self._vote_attempts = 0
        node.handlers[FollowerInfo] = self._on_follower_info
        for message_type in (AckEpoch, Ack, Forward, PingReply, Revalidate):
            node.handlers[message_type] = self._on_learner_message

    # --- roles --------------------------------------------------------------------------------------------------------

    def look_for_leader(self) -> None:
        """Leave the current role, disconnect all clients, and vote when the log and the epochs are synced."""
        for role in (self.leader, self.learner):
            if role is not None:
                role.stop()
        self.leader = self.learner = None
        self.service.stop()
        self.election.wait()
        self._vote_attempts += 1
        has_inherited_writes = self._vote_attempts == 1 and self.storage.synced_zxid < self.storage.last_zxid
        if has_inherited_writes and not self.must_sync_at_start():
            self.node.schedule(0, self._vote, self._vote_attempts)
        else:
            self.storage.flush(self.storage.await_epochs, self._vote, self._vote_attempts)

    def must_sync_at_start(self) -> bool:
        """Return whether it syncs what its last process left in the page cache, before it votes."""
        return True

    def must_exit_at_disk_error(self) -> bool:
        """Return whether a failed write ends the process. Its tree may have transactions that its log has lost."""
        return True

    def _vote(self, attempt: int) -> None:
        if attempt != self._vote_attempts:
            return
        if attempt == 1:
            self.storage.recover_current_epoch()
        self.storage.catch_up(self.tree)
        if self.on_committed is not None:
            self.node.simulation.shared(LoggedTransactions).note(self.storage)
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
            for each in self.node.simulation.shared(LoggedTransactions).take(self.storage.last_zxid):
                self.on_committed(self.node, each)
        self.observe_derived_state()
        self.service.serve(role, self.tree)
        self.node.at_point("zookeeper.leading" if isinstance(role, Leader) else "zookeeper.following")

    def _on_session_end(self, session_id: int) -> None:
        if self.leader is not None:
            self.leader.session_ended(session_id)

    def _observe_state(self, state: str, leader: int | None) -> None:
        value = {"state": state, "leader": leader, "last_zxid": self.storage.last_zxid}
        self.node.observe(
            "zk-state",
            value=value,
            current_epoch=self.storage.current_epoch,
            accepted_epoch=self.storage.accepted_epoch,
        )

    def observe_derived_state(self) -> None:
        """Record the tree's znodes, indexes and sessions, and on a leader also what it tracks beside the tree."""
        observe_znodes(self.node, "znodes", self.tree.last_zxid, self.tree.nodes)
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

    def on_stream_end(self, connection: Connection) -> None:
        """Handle the end of a client's or a learner's connection."""
        self.service.on_end(connection)
        if self.leader is not None:
            self.leader.on_end(connection)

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
