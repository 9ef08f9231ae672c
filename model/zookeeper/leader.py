"""The ZooKeeper leader (Leader, LearnerHandler, ProposalRequestProcessor).

It establishes an epoch with a quorum of learners, synchronises each with its own history, and orders all writes. A
write is committed when a quorum has synced it. The leader's own log counts as one server. All transactions in its log
from earlier epochs become committed when a quorum acknowledges it as the new leader. It steps down when it has not
heard from a quorum for too long. A learner that it does not list follows, but counts for no quorum.
"""

from typing import Any

from fencepost.model.kernel.connection import Connection, Reply
from fencepost.model.kernel.fencing_checks import fencing_check
from fencepost.model.kernel.process import WorkQueue
from fencepost.model.protocol.zookeeper import CloseSessionOp, CreateSessionOp, Identity, Operation, SyncOp
from fencepost.model.zookeeper import zab
from fencepost.model.zookeeper.preparation import Preparation
from fencepost.model.zookeeper.replica import Replica
from fencepost.model.zookeeper.sessions import OWN_CLIENTS, SessionTracker
from fencepost.model.zookeeper.storage import plan_synchronisation
from fencepost.model.zookeeper.transactions import COUNTER_BITS, ZkTransaction, transaction, zxid_of

# The phases of a leader (QuorumPeer.ZabState).
DISCOVERY, SYNCHRONISATION, BROADCAST = "discovery", "synchronisation", "broadcast"

#: ZooKeeper's shell requests a session timeout of 30 s, which is 15 ticks of 2 s.
_SHELL_SESSION_TICKS = 15


class LearnerHandler:
    """The leader's state for one learner's connection.

    owner: a number that distinguishes this connection from earlier ones of the same server.
    forwarding: the learner gets every new proposal.
    acknowledged: the learner has acknowledged the new leader.
    active: the learner serves clients.
    """

    __slots__ = ("acknowledged", "active", "epoch_acknowledged", "forwarding", "heard_us", "owner", "reply", "server")

    def __init__(self, server: int, owner: int, reply: Reply, now_us: int) -> None:
        self.server = server
        self.owner = owner
        self.reply = reply
        self.heard_us = now_us
        self.epoch_acknowledged: zab.AckEpoch | None = None
        self.forwarding = self.acknowledged = self.active = False


class _Outstanding:
    """A proposal that is not committed yet."""

    __slots__ = ("acknowledged", "syncs", "transaction")

    def __init__(self, proposed: ZkTransaction) -> None:
        self.transaction = proposed
        self.acknowledged: dict[int, None] = {}
        #: The syncs to respond to after this proposal commits: (handler, session id, cxid)
        self.syncs: list[tuple[LearnerHandler, int, int]] = []


class Leader:
    """The leader role for one epoch. It gives up if it cannot establish the epoch within initLimit ticks."""

    def __init__(self, peer: Replica) -> None:
        self.peer = peer
        self.phase = DISCOVERY
        self.epoch = 0
        self.sessions: SessionTracker | None = None
        self._active = True
        self._handlers: dict[Connection, LearnerHandler] = {}
        self._owners = OWN_CLIENTS
        self._proposed_epoch = peer.storage.accepted_epoch + 1
        self._connecting: dict[int, None] = {peer.node.node_id: None}
        self._epoch_acknowledged: dict[int, None] = {}
        self._current_epoch = peer.storage.current_epoch
        self._epoch_accepted = self._epoch_entered = False
        self._counter = 0
        self._outstanding: dict[int, _Outstanding] = {}
        self._preparation: Preparation | None = None
        self._phase_began_us = peer.node.now_us
        self._ticks = 0
        self._work_queue = WorkQueue(peer.node)

    def start(self) -> None:
        """Wait for learners."""
        if self.must_snapshot_at_election():
            self.peer.storage.save_at_election(self.peer.tree)
        self._maybe_begin_epoch()
        self.peer.node.schedule(self.peer.config.tick_time_us // 2, self._tick)

    def stop(self) -> None:
        """Stop leading and disconnect all learners."""
        self._active = False
        if self.sessions is not None:
            self.sessions.stop()
        for handler in self._handlers.values():
            handler.reply.hang_up()
        self._handlers.clear()

    # --- safety checks ------------------------------------------------------------------------------------------------

    def is_quorum(self, servers: int) -> bool:
        """Return whether this many servers are a majority of the ensemble."""
        return servers >= len(self.peer.ensemble) // 2 + 1

    def must_snapshot_at_election(self) -> bool:
        """Return whether a new leader writes a snapshot before its history is committed (ZooKeeperServer.loadData)."""
        return False

    def truncation_limit(self, learner: zab.AckEpoch) -> int:
        """Return the zxid below which a learner needs a snapshot, because it cannot truncate its log so far."""
        return learner.base_zxid

    def must_discard_acknowledgement(self) -> bool:
        """Return whether a learner's acknowledgement ends when it connects again. It may have to truncate its log."""
        return True

    @fencing_check
    def is_ahead_of_leader(self, acknowledgement: zab.AckEpoch) -> bool:
        """Return whether a learner's history is more recent than the leader's. Its log must not be truncated."""
        if acknowledgement.current_epoch is None:
            return False
        theirs = (acknowledgement.current_epoch, acknowledgement.last_zxid)
        return theirs > (self._current_epoch, self.peer.tree.last_zxid)

    def may_commit(self, outstanding: _Outstanding) -> bool:
        """Return whether a quorum has synced the proposal."""
        return self.is_quorum(len(outstanding.acknowledged))

    def must_step_down(self) -> bool:
        """Return whether the leader and its active learners are no longer a quorum."""
        servers = 1
        for handler in self._handlers.values():
            servers += handler.active and handler.server in self.peer.ensemble
        return not self.is_quorum(servers)

    # --- discovery ----------------------------------------------------------------------------------------------------

    def on_follower_info(self, info: zab.FollowerInfo, reply: Reply) -> None:
        """Register a learner that has connected."""
        for connection, handler in list(self._handlers.items()):
            if handler.server == info.server:
                self._disconnect(connection)
        for outstanding in self._outstanding.values():
            if info.server in outstanding.acknowledged and self.must_discard_acknowledgement():
                del outstanding.acknowledged[info.server]
        self._owners += 1
        handler = LearnerHandler(info.server, self._owners, reply, self.peer.node.now_us)
        self._handlers[reply.connection] = handler
        if self._epoch_accepted:
            reply.push(zab.LeaderInfo(self.epoch))
        elif not self.epoch:
            self._proposed_epoch = max(self._proposed_epoch, info.accepted_epoch + 1)
            if info.server in self.peer.ensemble:
                self._connecting[info.server] = None
            self._maybe_begin_epoch()

    def _maybe_begin_epoch(self) -> None:
        """When a quorum has connected, choose an epoch above all epochs that its members have accepted."""
        if not self.epoch and self.is_quorum(len(self._connecting)):
            self.epoch = self._proposed_epoch
            self.peer.storage.accept_epoch(self.epoch, self._propose_epoch)

    def _propose_epoch(self) -> None:
        if not self._active:
            return
        self._epoch_accepted = True
        self.peer.node.observe_promise("accepted epoch", self.epoch, self.peer.storage.durable_accepted_epoch)
        self._phase_began_us = self.peer.node.now_us
        for handler in self._handlers.values():
            handler.reply.push(zab.LeaderInfo(self.epoch))
        self._acknowledge_epoch(self.peer.node.node_id)

    def _on_ack_epoch(self, acknowledgement: zab.AckEpoch, handler: LearnerHandler) -> None:
        if self.phase == DISCOVERY and self.is_ahead_of_leader(acknowledgement):
            self._disconnect(handler.reply.connection)
            return
        handler.epoch_acknowledged = acknowledgement
        if self.phase != DISCOVERY:
            self._synchronise(handler, acknowledgement)
        elif acknowledgement.current_epoch is not None and handler.server in self.peer.ensemble:
            self._acknowledge_epoch(handler.server)

    def _acknowledge_epoch(self, server: int) -> None:
        self._epoch_acknowledged[server] = None
        own = self.peer.node.node_id in self._epoch_acknowledged
        if self.phase == DISCOVERY and own and self.is_quorum(len(self._epoch_acknowledged)):
            self.phase = SYNCHRONISATION
            self._phase_began_us = self.peer.node.now_us
            self.peer.storage.enter_epoch(self.epoch, self._entered)
            for handler in list(self._handlers.values()):
                if handler.epoch_acknowledged is not None:
                    self._synchronise(handler, handler.epoch_acknowledged)

    # --- synchronisation ----------------------------------------------------------------------------------------------

    def _synchronise(self, handler: LearnerHandler, learner: zab.AckEpoch) -> None:
        """Send a learner the leader's history, and forward all new proposals to it."""
        handler.reply.push(
            plan_synchronisation(self.peer.storage, self.peer.tree, learner.last_zxid, self.truncation_limit(learner))
        )
        for outstanding in self._outstanding.values():
            handler.reply.push(zab.Proposal(outstanding.transaction))
        handler.forwarding = True
        handler.reply.push(zab.NewLeader(zxid_of(self.epoch, 0)))

    def _entered(self) -> None:
        if self._active:
            self._epoch_entered = True
            self._maybe_activate()

    def _maybe_activate(self) -> None:
        """Start accepting writes when a quorum has acknowledged the new leader. This commits its history."""
        acknowledged = sum(
            1 for handler in self._handlers.values() if handler.acknowledged and handler.server in self.peer.ensemble
        )
        if self.phase != SYNCHRONISATION or not self._epoch_entered or not self.is_quorum(1 + acknowledged):
            return
        self.phase = BROADCAST
        peer = self.peer
        peer.node.observe_promise("current epoch", self.epoch, peer.storage.durable_current_epoch)
        peer.tree.last_zxid = zxid_of(self.epoch, 0)
        self._preparation = peer.composer(Preparation)(peer.tree)
        sessions = self.sessions = peer.composer(SessionTracker)(
            peer.node, peer.config.tick_time_us, self._close_session
        )
        for session_id, timeout_us in peer.tree.sessions.items():
            sessions.track(session_id, timeout_us)
        peer.begin_serving(self, self.epoch)
        for handler in self._handlers.values():
            self._maybe_send_up_to_date(handler)

    def _maybe_send_up_to_date(self, handler: LearnerHandler) -> None:
        if self.phase == BROADCAST and handler.acknowledged and not handler.active:
            handler.active = True
            handler.reply.push(zab.UpToDate())

    # --- broadcast ----------------------------------------------------------------------------------------------------

    def _propose(
        self, session_id: int, cxid: int, operation: Any, identities: tuple[Identity, ...], owner: int
    ) -> None:
        """Queue a write on the leader's work queue."""
        work_us = self.peer.config.write_work_us
        self._work_queue.spend(work_us, self._propose_now, session_id, cxid, operation, identities, owner)

    def _propose_now(
        self, session_id: int, cxid: int, operation: Any, identities: tuple[Identity, ...], owner: int
    ) -> None:
        """Validate a write, append it to the leader's log, and send it to the learners."""
        if not self._active:
            return
        assert self.sessions is not None
        assert self._preparation is not None
        error = None
        if type(operation) is CreateSessionOp:
            self.sessions.track(session_id, operation.timeout_us)
            self.sessions.set_owner(session_id, owner)
        elif type(operation) is CloseSessionOp:
            self.sessions.set_closing(session_id)
        else:
            error = self.sessions.session_error(session_id, owner)
        self._counter += 1
        zxid = zxid_of(self.epoch, self._counter)
        body = self._preparation.prepare(zxid, session_id, operation, identities, error)
        proposed = transaction(zxid, session_id, cxid, body)
        self._outstanding[zxid] = _Outstanding(proposed)
        for handler in self._handlers.values():
            if handler.forwarding:
                handler.reply.push(zab.Proposal(proposed))
        self.peer.storage.append((proposed,), self._acknowledge, zxid, self.peer.node.node_id)
        self.peer.node.at_point("zookeeper.proposed")

    def _acknowledge(self, zxid: int, server: int) -> None:
        outstanding = self._outstanding.get(zxid)
        if outstanding is None or not self._active:
            return
        outstanding.acknowledged[server] = None
        while self._outstanding:
            first = next(iter(self._outstanding.values()))
            if not self.may_commit(first):
                return
            self._commit(first)

    def _rests_on_own_copy(self, outstanding: _Outstanding) -> bool:
        """Return whether a commit relies on the leader's own log: the leader has acknowledged it, or no majority has.

        It counts without `is_quorum`, so that a bug in that method cannot hide.
        """
        is_minority = 2 * len(outstanding.acknowledged) <= len(self.peer.ensemble)
        return is_minority or self.peer.node.node_id in outstanding.acknowledged

    def _commit(self, outstanding: _Outstanding) -> None:
        zxid = outstanding.transaction.zxid
        if self._rests_on_own_copy(outstanding) and zxid > self.peer.storage.synced_zxid:
            self.peer.node.observe_promise("zxid", zxid, self.peer.storage.synced_zxid)
        del self._outstanding[zxid]
        for handler in self._handlers.values():
            if handler.forwarding:
                handler.reply.push(zab.Commit(zxid))
        self.peer.apply(outstanding.transaction)
        assert self._preparation is not None
        self._preparation.applied(zxid)
        for handler, session_id, cxid in outstanding.syncs:
            handler.reply.push(zab.SyncAnswer(session_id, cxid))
        self.peer.node.at_point("zookeeper.committed")

    def _close_session(self, session_id: int) -> None:
        """Propose the transaction that closes an expired session."""
        self._propose(session_id, 0, CloseSessionOp(), (), OWN_CLIENTS)

    def write_once(self, session_id: int, operation: Operation) -> None:
        """Act like a shell that runs one command: create a session, write, and close the session."""
        timeout_us = _SHELL_SESSION_TICKS * self.peer.config.tick_time_us
        for cxid, each in enumerate((CreateSessionOp(timeout_us), operation, CloseSessionOp())):
            self._propose(session_id, cxid, each, (), OWN_CLIENTS)

    def session_ended(self, session_id: int) -> None:
        """Stop tracking a session whose close has been applied."""
        if self.sessions is not None:
            self.sessions.remove(session_id)

    # --- learners -----------------------------------------------------------------------------------------------------

    def on_learner_message(self, message: Any, reply: Reply) -> None:
        """Handle any message of a learner after its FollowerInfo."""
        handler = self._handlers.get(reply.connection)
        if handler is None:
            reply.connection.refuse()
            return
        handler.heard_us = self.peer.node.now_us
        if type(message) is zab.Ack:
            self._on_ack(message.zxid, handler)
        elif type(message) is zab.Forward:
            self._on_forward(message, handler)
        elif type(message) is zab.PingReply:
            for session_id, timeout_us in message.touched:
                if self.sessions is not None:
                    self.sessions.touch(session_id, timeout_us)
        elif type(message) is zab.Revalidate:
            valid = self._revalidate(message.session_id, message.timeout_us, handler.owner)
            reply.push(zab.Revalidated(message.session_id, valid))
        elif type(message) is zab.AckEpoch:
            self._on_ack_epoch(message, handler)

    def _on_ack(self, zxid: int, handler: LearnerHandler) -> None:
        if zxid == self.epoch << COUNTER_BITS:
            handler.acknowledged = True
            self._maybe_activate()
            self._maybe_send_up_to_date(handler)
        elif handler.server in self.peer.ensemble:
            self._acknowledge(zxid, handler.server)

    def _on_forward(self, forward: zab.Forward, handler: LearnerHandler) -> None:
        if type(forward.operation) is not SyncOp:
            self._propose(forward.session_id, forward.cxid, forward.operation, forward.identities, handler.owner)
        elif self._outstanding:
            last = self._outstanding[next(reversed(self._outstanding))]
            last.syncs.append((handler, forward.session_id, forward.cxid))
        else:
            handler.reply.push(zab.SyncAnswer(forward.session_id, forward.cxid))

    def _revalidate(self, session_id: int, timeout_us: int, owner: int) -> bool:
        """Return whether a session is alive. If so, assign it to this owner."""
        assert self.sessions is not None
        valid = self.sessions.touch(session_id, timeout_us)
        if valid:
            self.sessions.set_owner(session_id, owner)
        return valid

    def on_end(self, connection: Connection) -> None:
        """Drop the handler of a learner whose connection has ended."""
        self._handlers.pop(connection, None)

    def _disconnect(self, connection: Connection) -> None:
        self._handlers.pop(connection).reply.hang_up()

    def _tick(self) -> None:
        """Every half tick, disconnect silent learners and ping the others. Step down if there is no quorum."""
        if not self._active:
            return
        self._ticks += 1
        config, now_us = self.peer.config, self.peer.node.now_us
        for connection, handler in list(self._handlers.items()):
            ticks = config.sync_limit_ticks if handler.active else config.init_limit_ticks
            if now_us - handler.heard_us > ticks * config.tick_time_us:
                self._disconnect(connection)
            elif handler.forwarding:
                handler.reply.push(zab.Ping())
        if self.phase != BROADCAST:
            if now_us - self._phase_began_us >= config.init_limit_ticks * config.tick_time_us:
                self.peer.look_for_leader()
                return
        elif self._ticks % 2 == 0 and self.must_step_down():
            self.peer.look_for_leader()
            return
        self.peer.node.schedule(config.tick_time_us // 2, self._tick)

    # --- the Upstream interface ---------------------------------------------------------------------------------------

    @property
    def answers_sync_itself(self) -> bool:
        """Always True: the leader assumes that it is up to date, even if it has been deposed."""
        return True

    def submit(self, session_id: int, cxid: int, operation: Operation, identities: tuple[Identity, ...]) -> None:
        """Propose a write of a client of this server."""
        self._propose(session_id, cxid, operation, identities, OWN_CLIENTS)

    def revalidate(self, session_id: int, timeout_us: int) -> None:
        """Check a session locally and report the result to the client service."""
        valid = self._revalidate(session_id, timeout_us, OWN_CLIENTS)
        self.peer.service.on_revalidated(session_id, valid)

    def touch(self, session_id: int, timeout_us: int) -> None:
        """Extend the session of a client of this server."""
        if self.sessions is not None:
            self.sessions.touch(session_id, timeout_us)

    def read_error(self, session_id: int) -> str | None:
        """Return the session error for a read, or None. Unlike a follower, the leader checks the session."""
        assert self.sessions is not None
        return self.sessions.session_error(session_id, OWN_CLIENTS)

    def tracking_rows(self) -> dict[str, Any]:
        """Return the tracked sessions and the outstanding changes; nothing while any write is in progress."""
        if self.sessions is None or self._preparation is None or self._outstanding:
            return {}
        return {"tracked sessions": self.sessions.session_ids(), "outstanding changes": self._preparation.paths()}

    def describe(self) -> dict[str, Any]:
        """Return the leader's state as plain data."""
        learners = sorted(handler.server for handler in self._handlers.values() if handler.active)
        return {"phase": self.phase, "epoch": self.epoch, "learners": learners, "outstanding": len(self._outstanding)}
