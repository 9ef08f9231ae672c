"""A replica of the Raft quorum on __cluster_metadata: a voter (controller) or an observer (broker).

Fault model: messages may be delayed, lost or repeated, processes may stop at any time, and a power loss drops unsynced
data. Under these faults, each epoch has at most one leader, and no record below the high watermark is lost.

The behaviour is that of Kafka 4.0. `fencepost.raft.prevote` switches off only PreVote. Differences from Kafka:

- As in later releases (KAFKA-16926), a voter that keeps fetching gets no BeginQuorumEpoch. It would learn nothing.
  A voter with a wrong clock still gets it, because any message makes it notice that its timers have expired.
- A replica syncs its files when it starts, so it never acts on unsynced data of an earlier process.
  Kafka does not (RAFT-UNSYNCED-START).
- It has fixes that Kafka lacks for the flaws in `model.bugs.raft_flaws`.
- A listener gets the local snapshot at the start, before the high watermark is known. This is safe because a snapshot
  contains only committed records.
- Mixed versions of Vote and KIP-1166 are not modelled. Cluster ids are compared in `model.procedures.nodes`.
"""

from collections.abc import Callable
from functools import partial
from typing import Any

from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.model.protocol import raft as messages
from fencepost.model.raft.base import CANDIDATE, FOLLOWER, LEADER, RESIGNED, UNATTACHED, Replica
from fencepost.model.raft.follower import READY, FollowerRole
from fencepost.model.raft.snapshots import Snapshot
from fencepost.model.raft.thread import Deadline
from fencepost.model.raft.voter_changes import VoterChanges
from fencepost.model.raft.voters import Membership


class RaftReplica(VoterChanges, FollowerRole):
    """The model's own Raft client. Each process start creates a new instance."""

    def __init__(
        self, node: Node, config: KafkaConfig, voters: tuple[int, ...], membership: Membership | None = None
    ) -> None:
        super().__init__(node, config, voters, membership)
        self._check_quorum = Deadline(self.thread, self._on_check_quorum)
        self._begin_epoch = Deadline(self.thread, self._send_begin_quorum_epoch)
        self._parked = {}
        self._on_shut_down: tuple[Callable[..., None], tuple[Any, ...]] | None = None
        self._shutdown_timed_out = False
        node.handlers[messages.VoteRequest] = partial(self.witness.handle_vote, self._handle_vote)
        node.handlers[messages.BeginQuorumEpochRequest] = self._handle_begin_quorum_epoch
        node.handlers[messages.EndQuorumEpochRequest] = self._handle_end_quorum_epoch
        node.handlers[messages.RaftFetchRequest] = partial(self.thread.run, self._take_fetch_request)
        node.handlers[messages.FetchSnapshotRequest] = partial(self.thread.run, self._take_snapshot_request)
        node.handlers[messages.ApiVersionsRequest] = self._handle_api_versions
        node.handlers[messages.UpdateVoterRequest] = self._handle_update_voter

    # --- lifecycle ------------------------------------------------------------------------------------------------

    def start(self) -> None:
        """Recover and join the quorum. `epoch` is valid at once, and the other state after the files are synced."""
        self.thread.sync(self._election_file, self._sync_log)

    def _sync_log(self) -> None:
        if self.log.synced_end_offset == self.log.end_offset or self.must_sync_at_start():
            self.thread.sync(self.log.file, self._begin)
        else:
            self._begin()

    def must_sync_at_start(self) -> bool:
        """Return whether it syncs what its last process left in the page cache, before it acknowledges that."""
        return True

    def _begin(self) -> None:
        if self.log.torn_from is not None:
            self.witness.record_truncation(self.log.torn_from)
        latest = self.latest_snapshot_id
        if self.log.start_offset > (0 if latest is None else latest.end_offset):
            self._fail(f"the log begins at offset {self.log.start_offset}, and no snapshot reaches so far")
            return
        if latest is not None:
            self.witness.record_snapshot(latest, None)
            for progress in self._listeners:
                progress.load(self.log, latest)
        self._observe_voters()
        self.observe_derived_state()
        role = self.initial_role()
        if role.state == FOLLOWER:
            self._enter(role, self._became_follower, (self._nothing, ()))
        elif role.state == CANDIDATE and not self.may_start_as_candidate():
            self._fail(f"it cannot start as a candidate of epoch {role.epoch}, because it is not a voter")
        elif role.state == CANDIDATE:
            self._enter(role, self._ask_for_votes, (1,))
        elif role.state == RESIGNED:
            self._enter(role, self._became_resigned, ((),))
        elif role.state == LEADER:
            self._enter(role, self._became_leader, (self.voters,))
        else:
            self._enter(role, self._became_unattached, (None, self._elect_sole_voter, ()))

    def _elect_sole_voter(self) -> None:
        """Start an election at once if this replica is the only voter."""
        if self.is_voter and not self.other_voters:
            self._become_candidate()

    def _poll(self) -> None:
        if self._shutting_down and self.state == LEADER:
            self._resign()
        if self._fetching == READY and self.state in (FOLLOWER, UNATTACHED):
            self._fetch()
        if self._on_shut_down is not None and self._may_stop():
            callback, args = self._on_shut_down
            self._on_shut_down = None
            callback(*args)

    # --- giving up the leadership ---------------------------------------------------------------------------------

    def resign(self, epoch: int) -> None:
        """Resign if this replica still leads `epoch`. May be called from any thread."""
        self.thread.schedule(0, self._resign_from, epoch)

    def shut_down(self, callback: Callable[..., None] | None = None, *args: Any) -> None:
        """Shut down gracefully. A leader resigns in favour of its most advanced follower, and no election is started.

        `callback(*args)` runs when the process may stop: when another voter leads, when there is none to wait for, or
        after `fencepost.raft.shutdown.timeout.ms`.
        """
        if callback is not None:
            self._on_shut_down = (callback, args)
        self.thread.schedule(0, self._begin_shut_down)
        self.thread.schedule(self.config.raft_shutdown_timeout_us, self._on_shutdown_timeout)

    def _begin_shut_down(self) -> None:
        self._shutting_down = True

    def _on_shutdown_timeout(self) -> None:
        self._shutdown_timed_out = True

    def _may_stop(self) -> bool:
        if not self._shutting_down or self._shutdown_timed_out:
            return self._shutting_down
        alone = not self.is_voter or not self.other_voters
        return alone or (self.leader_id is not None and self.leader_id != self.node_id)

    # --- snapshots of the state machine ---------------------------------------------------------------------------

    def freeze_snapshot(self, snapshot_id: messages.SnapshotId, entries: tuple[Any, ...], digest: str) -> bool:
        """Write a snapshot of the committed state up to `snapshot_id`. Return False if it is no longer needed.

        The snapshot is written on the caller's thread. When it is durable, the log before the previous snapshot is
        deleted. A snapshot id that is not committed or not in the log is a fatal error.
        """
        if snapshot_id in self.log.snapshots or snapshot_id.end_offset < self.log.start_offset:
            return False
        if not self.is_valid_snapshot(snapshot_id):
            self._fail(f"{snapshot_id} is not in the log, or beyond the high watermark {self.high_watermark}")
            return False
        snapshot = Snapshot(snapshot_id, entries, self.log.voters.before(snapshot_id.end_offset))
        cell = self.log.snapshots.write(snapshot)
        self.node.disk.fsync(cell, self.node.schedule, self.thread.run, self._on_snapshot_durable, snapshot, digest)
        return True

    def is_valid_snapshot(self, snapshot_id: messages.SnapshotId) -> bool:
        """Return whether the snapshot's end offset and epoch match the log and are committed."""
        committed = self.high_watermark is not None and snapshot_id.end_offset <= self.high_watermark
        return committed and self.log.validate(snapshot_id.end_offset, snapshot_id.epoch) == (None, None)

    def _on_snapshot_durable(self, snapshot: Snapshot, digest: str) -> None:
        snapshot_id = snapshot.snapshot_id
        if snapshot_id in self.log.snapshots or snapshot_id.end_offset < self.log.start_offset:
            self.log.snapshots.discard(snapshot)
            return
        self.log.snapshots.add(snapshot, digest)
        self.node.at_point("raft.snapshot-created")
        if self.delete_old_records(snapshot_id):
            self.observe_derived_state()

    def delete_old_records(self, latest: messages.SnapshotId) -> bool:
        """Delete the records that the previous snapshot covers. Return False if there is nothing to delete.

        Records that no snapshot covers must never be deleted (KAFKA-14238).
        """
        previous = self.log.snapshots.previous_id(latest)
        return previous is not None and self.log.delete_before(previous)

    # --- BeginQuorumEpoch and EndQuorumEpoch ----------------------------------------------------------------------

    def _handle_begin_quorum_epoch(self, request: messages.BeginQuorumEpochRequest, reply: Reply) -> None:
        self.thread.run(
            self._take_quorum_request,
            request.leader_id,
            request.leader_epoch,
            reply,
            self._begin_quorum_epoch,
            request,
            reply,
        )

    def _handle_end_quorum_epoch(self, request: messages.EndQuorumEpochRequest, reply: Reply) -> None:
        self.thread.run(
            self._take_quorum_request,
            request.leader_id,
            request.leader_epoch,
            reply,
            self._end_quorum_epoch,
            request,
            reply,
        )


class ReplicaSource:
    """Chooses the implementation of a node's `Replica`. A run replaces the model's through a variant of this class."""

    def replica_class(self, composer: Composer) -> type[Replica]:
        return composer(RaftReplica)
