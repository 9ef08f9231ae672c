"""A learner, which in this model is always a follower (Learner, Follower).

It follows Zab's order: accept the leader's epoch durably, receive the leader's history, sync that history, acknowledge
the leader, and serve clients when a quorum has acknowledged it. After that it logs proposals and applies commits.

The fix for ZOOKEEPER-4785 (3.8.5) is included: the learner syncs all received transactions, then writes the current
epoch, and only then acknowledges the leader.
"""

from collections import deque
from typing import Any

from fencepost.model.kernel.connection import Connection
from fencepost.model.protocol.zookeeper import Identity, Operation
from fencepost.model.zookeeper import zab
from fencepost.model.zookeeper.data_tree import Snapshot
from fencepost.model.zookeeper.replica import Replica
from fencepost.model.zookeeper.transactions import COUNTER_BITS, ZkTransaction

#: The number of attempts to reach the leader, and the pause between them (100 ms with a tick of 2 s).
_CONNECT_ATTEMPTS = 5
_PAUSES_PER_TICK = 20


class Learner:
    """The follower role for one leader. All durable state is in `Storage`."""

    def __init__(self, peer: Replica, leader_id: int) -> None:
        self.peer = peer
        self.leader_id = leader_id
        self._active = True
        self._connection: Connection | None = None
        self._began_us = self._heard_us = peer.node.now_us
        self._attempts = 0
        self._registered = False
        self._serving = False
        self._epoch = 0
        #: The last zxid of the history that the leader has sent, and whether a proposal was acknowledged.
        self._history_zxid = 0
        self._has_acknowledged = False
        #: The leader's snapshot, while it is only in memory.
        self._snapshot: Snapshot | None = None
        #: Transactions not yet logged; transactions logged but not committed; commits that wait for UPTODATE.
        self._unlogged: list[ZkTransaction] = []
        self._uncommitted: deque[ZkTransaction] = deque()
        self._commits: list[int] = []
        self._touched: dict[int, int] = {}

    # --- the connection -----------------------------------------------------------------------------------------------

    def start(self) -> None:
        """Connect to the leader."""
        self._connect()
        self.peer.node.schedule(self.peer.config.tick_time_us, self._check_leader)

    def stop(self) -> None:
        """Stop following and close the connection. Forget a snapshot that was not stored (Learner.shutdown)."""
        self._active = False
        if self._connection is not None:
            self._connection.close()
        if self._snapshot is not None:
            self.peer.recover_tree()

    def _connect(self) -> None:
        if not self._active:
            return
        self._attempts += 1
        node = self.peer.node
        self._connection = node.network.open(node, self.leader_id, zab.QUORUM_CHANNEL, self._on_message, self._on_end)
        self._send(zab.FollowerInfo(node.node_id, self.peer.storage.accepted_epoch))

    def _on_end(self) -> None:
        """Retry if the leader may not be ready yet. After registration or too many attempts, start an election."""
        self._connection = None
        if not self._active:
            return
        if self._registered or self._attempts >= _CONNECT_ATTEMPTS:
            self.peer.look_for_leader()
        else:
            self.peer.node.schedule(self.peer.config.tick_time_us // _PAUSES_PER_TICK, self._connect)

    def _check_leader(self) -> None:
        """Check the leader every half tick, but skip the checks that come too early for either limit."""
        if not self._active:
            return
        if self.has_lost_leader():
            self.peer.look_for_leader()
            return
        config, half_tick_us = self.peer.config, self.peer.config.tick_time_us // 2
        left_us = min(config.sync_limit_ticks, config.init_limit_ticks) * config.tick_time_us - self._silent_us()
        self.peer.node.schedule(max(1, left_us // half_tick_us) * half_tick_us, self._check_leader)

    def _silent_us(self) -> int:
        return self.peer.node.now_us - (self._heard_us if self._registered else self._began_us)

    def _send(self, message: Any) -> None:
        if self._connection is not None:
            self._connection.send(message)
            if type(message) is zab.Ack or type(message) is zab.AckEpoch:
                self._observe_promise(message)

    def _observe_promise(self, message: zab.Ack | zab.AckEpoch) -> None:
        """Record an acknowledgement. Those of proposals are recorded once, and whenever they are not durable."""
        node, storage = self.peer.node, self.peer.storage
        if isinstance(message, zab.AckEpoch):
            if message.current_epoch is not None:
                node.observe_promise("accepted epoch", self._epoch, storage.durable_accepted_epoch)
        elif message.zxid == self._epoch << COUNTER_BITS:
            node.observe_promise("current epoch", self._epoch, storage.durable_current_epoch)
            node.observe_promise("zxid", self._history_zxid, storage.synced_zxid)
        elif message.zxid > storage.synced_zxid or not self._has_acknowledged:
            self._has_acknowledged = True
            node.observe_promise("zxid", message.zxid, storage.synced_zxid)

    # --- safety checks ------------------------------------------------------------------------------------------------

    def has_lost_leader(self) -> bool:
        """Return whether the leader has been silent for syncLimit ticks, or initLimit ticks before serving begins."""
        config = self.peer.config
        ticks = config.sync_limit_ticks if self._serving else config.init_limit_ticks
        return self._silent_us() >= ticks * config.tick_time_us

    def is_acceptable_epoch(self, epoch: int) -> bool:
        """Return whether the epoch is not older than the one that this learner has already accepted."""
        return epoch >= self.peer.storage.accepted_epoch

    def must_persist_before_acknowledging_new_leader(self) -> bool:
        """Return whether the learner must sync the leader's history before it acknowledges the leader."""
        return True

    # --- messages from the leader -------------------------------------------------------------------------------------

    def _on_message(self, message: Any) -> None:
        if not self._active:
            return
        self._heard_us = self.peer.node.now_us
        if type(message) is zab.Proposal:
            self._on_proposal(message.transaction)
        elif type(message) is zab.Commit:
            self._on_commit(message.zxid)
        elif type(message) is zab.Ping:
            touched, self._touched = self._touched, {}
            self._send(zab.PingReply(tuple(touched.items())))
        elif type(message) is zab.SyncAnswer:
            self.peer.service.on_synced(message.session_id, message.cxid)
        elif type(message) is zab.Revalidated:
            self.peer.service.on_revalidated(message.session_id, message.valid)
        elif type(message) is zab.LeaderInfo:
            self._on_leader_info(message.epoch)
        elif type(message) is zab.SyncBegin:
            self._on_sync_begin(message)
        elif type(message) is zab.NewLeader:
            self._on_new_leader(message.zxid)
        elif type(message) is zab.UpToDate:
            self._on_up_to_date()

    def _on_leader_info(self, epoch: int) -> None:
        self._registered = True
        storage = self.peer.storage
        if not self.is_acceptable_epoch(epoch):
            self.peer.look_for_leader()
        elif epoch == storage.accepted_epoch:
            self._epoch = epoch
            self._send(zab.AckEpoch(None, self.peer.tree.last_zxid, self.peer.storage.base_zxid))
        else:
            self._epoch = epoch
            storage.accept_epoch(epoch, self._acknowledge_epoch, storage.current_epoch)

    def _acknowledge_epoch(self, current_epoch: int) -> None:
        if self._active:
            self._send(zab.AckEpoch(current_epoch, self.peer.tree.last_zxid, self.peer.storage.base_zxid))

    def _on_sync_begin(self, begin: zab.SyncBegin) -> None:
        if begin.transactions:
            self._history_zxid = begin.transactions[-1].zxid
        elif begin.snapshot is not None:
            self._history_zxid = begin.snapshot.zxid
        self.peer.storage.note_history(self._epoch, self._history_zxid)
        if begin.kind == zab.SNAP:
            assert begin.snapshot is not None
            self._snapshot = begin.snapshot
            self.peer.tree.restore(begin.snapshot)
        elif begin.kind == zab.TRUNC:
            if not self.peer.storage.can_truncate_to(begin.zxid):
                self.peer.fail(f"the leader wants the log cut to zxid {begin.zxid:#x}, below the snapshot")
                self.stop()
                return
            self.peer.storage.truncate(begin.zxid)
            self.peer.recover_tree()
        self._unlogged += begin.transactions
        self._commits += [each.zxid for each in begin.transactions]

    def _on_new_leader(self, zxid: int) -> None:
        """Handle NEWLEADER: sync the received history, write the current epoch, and acknowledge."""
        snapshot, self._snapshot = self._snapshot, None
        if snapshot is not None:
            self.peer.storage.install(snapshot, self._persist_history, zxid)
        else:
            self._persist_history(zxid)

    def _persist_history(self, zxid: int) -> None:
        if not self._active:
            return
        if self.must_persist_before_acknowledging_new_leader():
            self.peer.storage.append(self._take_unlogged(), self._enter_epoch, zxid)
        else:
            self._enter_epoch(zxid)

    def _take_unlogged(self) -> tuple[ZkTransaction, ...]:
        unlogged, self._unlogged = tuple(self._unlogged), []
        self._uncommitted += unlogged
        return unlogged

    def _enter_epoch(self, zxid: int) -> None:
        if self._active:
            self.peer.storage.enter_epoch(self._epoch, self._acknowledge_new_leader, zxid)

    def _acknowledge_new_leader(self, zxid: int) -> None:
        if self._active:
            self._send(zab.Ack(zxid))
            self.peer.node.at_point("zookeeper.new-leader-acknowledged")

    def _on_up_to_date(self) -> None:
        """Handle UPTODATE: apply the buffered commits and start serving clients."""
        logged = [each.zxid for each in self._uncommitted]
        self._serving = True
        for each in self._take_unlogged():
            self._log(each)
        commits, self._commits = dict.fromkeys(self._commits), []
        for zxid in commits:
            self._on_commit(zxid)
        for zxid in logged:
            if zxid not in commits:
                self._send(zab.Ack(zxid))
        self.peer.begin_serving(self, self._epoch)

    def _on_proposal(self, transaction: ZkTransaction) -> None:
        if not self._serving:
            self._unlogged.append(transaction)
            return
        self._uncommitted.append(transaction)
        self._log(transaction)

    def _log(self, transaction: ZkTransaction) -> None:
        self.peer.storage.append((transaction,), self._acknowledge, transaction.zxid)

    def _acknowledge(self, zxid: int) -> None:
        if self._active:
            self._send(zab.Ack(zxid))
            self.peer.node.at_point("zookeeper.proposal-acknowledged")

    def _on_commit(self, zxid: int) -> None:
        if not self._serving:
            self._commits.append(zxid)
            return
        transaction = self._uncommitted.popleft()
        assert transaction.zxid == zxid, "commits come in the order of the proposals"
        self.peer.apply(transaction)

    # --- the Upstream interface ---------------------------------------------------------------------------------------

    @property
    def answers_sync_itself(self) -> bool:
        """Always False: a follower forwards syncs to the leader."""
        return False

    def submit(self, session_id: int, cxid: int, operation: Operation, identities: tuple[Identity, ...]) -> None:
        """Forward a write or a sync."""
        self._send(zab.Forward(session_id, cxid, operation, identities))

    def revalidate(self, session_id: int, timeout_us: int) -> None:
        """Ask the leader about a session."""
        self._send(zab.Revalidate(session_id, timeout_us))

    def touch(self, session_id: int, timeout_us: int) -> None:
        """Note the session's activity. It goes to the leader with the next ping reply."""
        self._touched[session_id] = timeout_us

    def read_error(self, session_id: int) -> str | None:
        """Always None: a follower cannot check sessions, so it serves the read."""
        return None

    @property
    def is_serving(self) -> bool:
        """Whether its synchronisation with the leader has ended."""
        return self._serving

    def describe(self) -> dict[str, Any]:
        """Return the learner's state as plain data."""
        return {"leader": self.leader_id, "epoch": self._epoch, "serving": self._serving}
