"""The core of the KRaft controller (KIP-631): an event queue over a state that runs ahead of the committed log.

Requests, commits and periodic tasks share one queue, so operations never overlap. The active controller appends an
operation's records and applies them to its image at once (the optimistic state). It answers when they are committed. An
operation without records may have read uncommitted state, so its answer waits for all pending batches. If none is
pending it is answered at once, even by a controller that does not know that it was deposed. Standbys apply committed
batches, so a failover needs no reload.

A controller becomes active (claims) when it has consumed the LeaderChange record of its epoch (KAFKA-15345). It steps
down (renounces) when Raft reports another leader or epoch, or refuses an append. It then resigns, answers pending
requests with NOT_CONTROLLER (they may still commit) and rolls back to the committed state.

A fatal fault stops the process, as in Kafka: a snapshot to load while active, or a record that does not fit the image.

Not modelled: controller registrations, deadlines of queued requests other than heartbeats, metrics, and KIP-868
transactions (a result that exceeds the batch limit is split, even where Kafka would refuse it).
"""

from collections import deque
from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Any, NamedTuple, cast

from fencepost.model.configuration.cluster.precedence import MIN_ISR
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.configuration.releases import ELR_FEATURE
from fencepost.model.controller.decisions import DecisionSource, ModelDecisions, Question
from fencepost.model.controller.event_queue import EventQueue
from fencepost.model.controller.optimistic_state import OptimisticState
from fencepost.model.controller.periodic_tasks import PeriodicTask, PeriodicTasks
from fencepost.model.controller.result import ApiError, ControllerFault, Result, record_as_data
from fencepost.model.controller.role_witness import RoleWitness, WitnessedQuorum
from fencepost.model.controller.witness import DecisionWitness
from fencepost.model.kernel.boundary import witnessed
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.records import (
    WITHOUT_METADATA,
    ConfigRecord,
    FeatureLevelRecord,
    NoOpRecord,
    RemoveTopicRecord,
)
from fencepost.model.metadata.snapshot_schedule import SnapshotSchedule
from fencepost.model.metadata.state_rows import image_of, observe_image
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import (
    AdminResponse,
)
from fencepost.model.protocol.raft import LeaderChange, RaftBatch, SnapshotId
from fencepost.model.raft.base import NotLeaderError
from fencepost.model.raft.listener import MetadataQuorum

#: metadata.version 4.0-IV3.
METADATA_VERSION_LEVEL = 25
#: The claimed epoch of a controller that is not active.
NOT_ACTIVE = -1


class Deferred(NamedTuple):
    """A response that waits until `offset` is committed; `reply` is None if there is no caller."""

    offset: int
    reply: Reply | None
    response: Any


class ControllerStateMachine:
    """Runs operations and follows the metadata log; a `RaftListener`. `QuorumController` adds the requests.

    image: the optimistic state while active, the committed one otherwise.
    is_active: whether this controller believes that it is the active one.
    controller_epoch: the claimed epoch, NOT_ACTIVE on standbys.
    next_write_offset: where this controller's next append goes, by its own count.
    """

    is_active: bool = witnessed("is_active")

    def __init__(self, node: Node, config: KafkaConfig, raft: MetadataQuorum, composer: Composer) -> None:
        self._node = node
        self._incarnation = node.incarnation
        self._config = config
        self._raft: MetadataQuorum = cast("MetadataQuorum", WitnessedQuorum(node, raft))
        self.witness = RoleWitness(node, self)
        self._composer = composer
        self._state = OptimisticState()
        self.image = self._state.image
        model = ModelDecisions(node, config, self.image, composer)
        self.configuration, self.replication, self.cluster = model.configuration, model.replication, model.cluster
        self._admin = model.admin
        self._decisions = composer(DecisionSource)().decisions(model)
        self._decision_witness = DecisionWitness(
            node, self.image, config.broker_session_timeout_us, self.cluster.has_session_while_fenced
        )
        self._tasks = PeriodicTasks(node, config, self._decide, self.image, self._task_is_due)
        self.queue = EventQueue(node)
        self.replication.on_elect_again(self._elect_again)
        self._deferred: deque[Deferred] = deque()
        self._is_active, self.controller_epoch = False, NOT_ACTIVE
        self.next_write_offset = -1
        self._leader_change = (NOT_ACTIVE, -1)
        self._fails_next = False
        self._can_roll_back = True
        self._snapshots = SnapshotSchedule(node, config, raft)
        raft.register(self)

    def start(self) -> None:
        """Do nothing: the controller waits for Raft's first notification."""

    def describe(self) -> dict[str, Any]:
        """The controller's state as plain data; `metadata` is the committed part."""
        brokers = {
            str(broker.broker_id): {
                "broker_epoch": broker.broker_epoch,
                "fenced": broker.fenced,
                "in_controlled_shutdown": broker.in_controlled_shutdown,
            }
            for _, broker in sorted(self.image.brokers.items())
        }
        return {
            "active": self.is_active,
            "controller_epoch": self.controller_epoch,
            "metadata": {"offset": self._state.committed_end, "digest": self._state.committed_digest},
            "next_write_offset": self.next_write_offset if self.is_active else None,
            "pending_batches": self._state.pending_batches,
            "deferred": len(self._deferred),
            "brokers": brokers,
        }

    def observe_derived_state(self) -> None:
        """Record the image, without its uncommitted changes."""
        image = self.image
        if self._state.pending_batches and self._node.simulation.reports_copies:
            image = image_of(self.committed_entries())
            image.next_offset = self._state.committed_end
        observe_image(self._node, image)

    # --- on the Raft thread -----------------------------------------------------------------------------------------

    def handle_commit(self, batches: tuple[RaftBatch, ...]) -> None:
        self.queue.append(self._on_commit, batches)

    def handle_load_snapshot(self, snapshot_id: SnapshotId, entries: tuple[Any, ...]) -> None:
        self.queue.append(self._on_load_snapshot, snapshot_id, entries)

    def handle_leader_change(self, leader_id: int | None, epoch: int) -> None:
        self.queue.append(self._on_leader_change, leader_id, epoch)

    # --- operations -----------------------------------------------------------------------------------------------

    def _decide(self, question: Question) -> Result:
        return self._decision_witness.decide(self._decisions, question, self.next_write_offset)

    def _write(
        self,
        response_type: type,
        reply: Reply | None,
        operation: Callable[..., Result],
        *args: Any,
    ) -> None:
        """Run an operation, and answer when the records that it wrote or read are committed (ControllerWriteEvent)."""
        if not self.is_active:
            _answer(reply, response_type(errors.NOT_CONTROLLER))
            return
        try:
            if self._fails_next:
                self._fails_next = False
                raise ControllerFault("a fault was injected")
            result = operation(*args)
        except ControllerFault as fault:
            if fault.is_fatal:
                self._halt(str(fault))
                return
            _answer(reply, response_type(errors.UNKNOWN_SERVER_ERROR))
            self._renounce()
            return
        except ApiError as refusal:
            _answer(reply, response_type(refusal.error))
            return
        if result.records:
            self.queue.work(self._work_us(result), self._finish_write, result, reply, response_type)
        else:
            self._complete(result, reply)

    def _work_us(self, result: Result) -> int:
        return self._config.partition_metadata_work_us * len(result.records)

    def fail_next_request(self) -> None:
        """Make the next operation throw an unexpected exception, as a bug would.

        The state may then be half changed, so the controller fails over (EventHandlerExceptionInfo.causesFailover).
        """
        self._fails_next = True

    def _finish_write(self, result: Result, reply: Reply | None, response_type: type) -> None:
        try:
            if result.first_batch:
                self._append(result.records[: result.first_batch])
                rest = replace(result, records=result.records[result.first_batch :], first_batch=0)
                # Raft writes and replicates the first batch meanwhile.
                pause_us = 2 * self._config.controller_quorum_append_linger_us
                self.queue.work(pause_us, self._finish_write, rest, reply, response_type)
            else:
                self._complete(result, reply)
        except NotLeaderError:
            _answer(reply, response_type(errors.NOT_CONTROLLER))
            self._renounce()

    def _complete(self, result: Result, reply: Reply | None) -> None:
        """Append the records and defer the answer. Raises NotLeaderError."""
        response = result.response
        if result.records:
            self._append(result.records)
        offset = self.next_write_offset - 1
        if result.after_append is not None:
            callback, args = result.after_append
            callback(*args, offset)
        if isinstance(response, AdminResponse):
            response.offset = offset
        self._decision_witness.record(offset)
        if result.records or self.must_wait_for_pending():
            self._deferred.append(Deferred(offset, reply, response))
        elif reply is not None:
            reply.send(response)
        for point in result.points:
            self._node.at_point(point)

    def must_wait_for_pending(self) -> bool:
        """Return whether a read must wait, because it saw batches that are not committed yet (KAFKA-14457)."""
        return bool(self._deferred)

    def _append(self, records: list[Any]) -> None:
        """Append, then apply to the optimistic state. Raises NotLeaderError, before anything has changed."""
        limit = self._config.max_records_per_batch
        for start in range(0, len(records), limit):
            self._append_batch(tuple(records[start : start + limit]))

    def _append_batch(self, records: tuple[Any, ...]) -> None:
        base_offset = self._raft.append(self.controller_epoch, records)
        self._state.apply_appended(records, base_offset, self.controller_epoch)
        self._decisions.apply(records, base_offset, self._state.committed_end)
        self.next_write_offset = base_offset + len(records)
        if not all(isinstance(record, NoOpRecord) for record in records):
            self._node.at_point("controller.appended")

    def _elect_again(self) -> None:
        self.queue.append(self._write, AdminResponse, None, self.replication.elect_missing_leaders)

    def _task_is_due(self, task: PeriodicTask) -> None:
        self.queue.append(self._run_task, task, self.controller_epoch)

    def _run_task(self, task: PeriodicTask, controller_epoch: int) -> None:
        if not self.is_active or controller_epoch != self.controller_epoch:
            return
        try:
            result = task.operation()
        except ControllerFault as fault:
            self._tasks.pause(task)
            if fault.is_fatal:
                self._halt(str(fault))
            return
        if result.records:
            self.queue.work(self._work_us(result), self._finish_task, task, result)
        else:
            self._tasks.schedule(task, bool(result.response))

    def _finish_task(self, task: PeriodicTask, result: Result) -> None:
        self._tasks.schedule(task, bool(result.response))
        self._finish_write(result, None, AdminResponse)

    # --- becoming active and stepping down --------------------------------------------------------------------------

    def _on_leader_change(self, leader_id: int | None, epoch: int) -> None:
        if self.is_active:
            self._renounce()
        if leader_id == self._node.node_id and self._node.incarnation == self._incarnation:
            self._claim(epoch)

    def _claim(self, epoch: int) -> None:
        self.is_active, self.controller_epoch = True, epoch
        self._can_roll_back = True
        self.next_write_offset = self._raft.next_offset
        self._decisions.activate()
        self._decision_witness.activate()
        self.witness.catch_up()
        self.observe_derived_state()
        self._node.at_point("controller.claimed")
        self._tasks.activate()
        self._write(AdminResponse, None, self._complete_activation)

    def _complete_activation(self) -> Result:
        """Return the bootstrap records if the log does not have them yet (ActivationRecordsGenerator)."""
        if self.has_bootstrap_records():
            return Result()
        levels = self._first_levels()
        records: list[Any] = [FeatureLevelRecord(*level) for level in levels.items()]
        if levels.get(ELR_FEATURE):
            records.append(ConfigRecord("broker", "", MIN_ISR, str(self._config.min_insync_replicas)))
        return Result(records)

    def _first_levels(self) -> Mapping[str, int]:
        """Return the feature levels with which the disk was formatted."""
        with_elr = {ELR_FEATURE: 1} if self._config.eligible_leader_replicas_enable else {}
        return {"metadata.version": METADATA_VERSION_LEVEL, **with_elr}

    def has_bootstrap_records(self) -> bool:
        """Return whether the image has the bootstrap records. A rollback can remove them again (KAFKA-20839)."""
        return "feature metadata.version" in self.image.scalars

    def _renounce(self) -> None:
        """Step down: resign, fail the deferred requests and roll back uncommitted changes."""
        epoch = self.controller_epoch
        self.resign_from_quorum(epoch)
        self.is_active, self.controller_epoch = False, NOT_ACTIVE
        self._tasks.deactivate()
        deferred, self._deferred = self._deferred, deque()
        for entry in deferred:
            if entry.reply is not None:
                entry.reply.send(type(entry.response)(errors.NOT_CONTROLLER))
        if not self._can_roll_back:
            self._halt(f"no state is kept for offset {self._state.committed_end}, the last committed one")
            return
        self.roll_back_uncommitted()
        self.witness.catch_up()
        observe_image(self._node, self.image)

    def resign_from_quorum(self, epoch: int) -> None:
        """Resign as Raft leader too, because the leader and the active controller must be one node (KAFKA-13104)."""
        self._raft.resign(epoch)

    def is_state_kept_after(self, batch: RaftBatch) -> bool:
        """Return True: a rollback to this committed batch is possible, also if it is a control batch (KAFKA-17608)."""
        return True

    def roll_back_uncommitted(self) -> None:
        """Roll back uncommitted changes, because the next leader may not have them (KAFKA-13114)."""
        self._state.revert()
        self._decisions.revert(self._state.committed_end)

    # --- committed batches ------------------------------------------------------------------------------------------

    def _on_commit(self, batches: tuple[RaftBatch, ...]) -> None:
        for batch in batches:
            if isinstance(batch.records[0], LeaderChange):
                self._leader_change = (batch.epoch, batch.base_offset)
            if self.is_active:
                self._state.commit_applied(batch)
                self._can_roll_back = self.is_state_kept_after(batch)
            elif not self._replay(batch):
                self._halt(f"a record of the batch at offset {batch.base_offset} does not fit what was applied before")
                return
            self._observe_applied(batch)
            if self.is_active and isinstance(batch.records[-1], RemoveTopicRecord):
                self.observe_derived_state()
            if self._snapshots.is_due_after(batch):
                self._create_snapshot(batch)
        if self.is_active:
            self._answer_deferred()

    def _replay(self, batch: RaftBatch) -> bool:
        """Apply a batch on a standby; False if a record does not fit the image."""
        try:
            self._state.replay(batch)
        except KeyError:
            return False
        self._decisions.apply(batch.records, batch.base_offset, self._state.committed_end)
        return True

    def _observe_applied(self, batch: RaftBatch) -> None:
        if batch.as_data is None:
            batch.as_data = [
                [offset, *record_as_data(record)]
                for offset, record in enumerate(batch.records, batch.base_offset)
                if type(record) not in WITHOUT_METADATA
            ]
        if batch.as_data:
            value = {
                "end_offset": batch.end_offset,
                "digest": self._state.committed_digest,
                "role": "controller",
                "records": batch.as_data,
            }
            self._node.observe("metadata-applied", value=value, leader_epoch=batch.epoch)

    def _answer_deferred(self) -> None:
        deferred = self._deferred
        while deferred and deferred[0].offset < self._state.committed_end:
            entry = deferred.popleft()
            _answer(entry.reply, entry.response)

    # --- snapshots ------------------------------------------------------------------------------------------------

    def committed_entries(self) -> tuple[tuple[str, Any, Any], ...]:
        """Return the (table, key, value) entries of the committed image, as a snapshot has them."""
        return self._state.committed_entries()

    def _create_snapshot(self, batch: RaftBatch) -> None:
        self._snapshots.note_written()
        snapshot_id = SnapshotId(self.snapshot_end(batch), batch.epoch)
        self._raft.freeze_snapshot(snapshot_id, self._state.committed_entries(), self._state.committed_digest)

    def snapshot_end(self, batch: RaftBatch) -> int:
        """Return the end offset in the id of a snapshot that includes this batch. It is exclusive (KAFKA-14618)."""
        return batch.end_offset

    def _on_load_snapshot(self, snapshot_id: SnapshotId, entries: tuple[Any, ...]) -> None:
        self._state.load(snapshot_id, entries)
        self._decisions.load()
        self._snapshots.note_loaded()
        value = {
            "end_offset": snapshot_id.end_offset,
            "epoch": snapshot_id.epoch,
            "digest": self.image.digest,
            "state": self._raft.state,
            "role": "controller",
        }
        self._node.observe("raft-snapshot-loaded", value=value, leader_epoch=self._raft.epoch)
        self.observe_derived_state()
        if self.is_active:
            self._halt(f"it is active and was given {snapshot_id} to load")

    def _halt(self, reason: str) -> None:
        """Stop the process after a fatal fault, as Kafka's fault handler does."""
        self._node.observe("controller-fatal", value={"reason": reason}, leader_epoch=self._raft.epoch)
        self._node.kill()


def _answer(reply: Reply | None, response: Any) -> None:
    if reply is not None:
        reply.send(response)
