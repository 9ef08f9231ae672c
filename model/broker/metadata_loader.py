"""Applies committed metadata to the broker's image and publishes the changes (MetadataLoader, BrokerMetadataPublisher).

Batches are applied in offset order on the loader's own thread. As in Kafka, all that have been committed since the last
read form one delta, and a snapshot forms its own. A snapshot is published together with the batches queued around it.

Nothing is published until the controller reports that the broker has caught up with its registration; the first
publication then covers everything. From then on the broker also writes snapshots, unless a controller in the same
process does. Kafka publishes earlier, at the high watermark that it knows (FETCH-BEFORE-REGISTRATION).
"""

from collections.abc import Callable
from typing import Any, Protocol

from fencepost.model.broker.storage.log_directory import wait_for_disk
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.delta import MetadataChanges, MetadataDelta
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.metadata.records import NO_LEADER_CHANGE, WITHOUT_METADATA, PartitionChangeRecord, PartitionRecord
from fencepost.model.metadata.snapshot_schedule import SnapshotSchedule
from fencepost.model.protocol.raft import RaftBatch, SnapshotId
from fencepost.model.raft.base import Replica


class MetadataPublisher(Protocol):
    """Receives the changes after they have been applied to the image."""

    def publish(self, changes: MetadataChanges) -> None:
        """Act on what the deltas since the last call report."""


class MetadataLoader:
    """A `RaftListener` that keeps the broker's image."""

    def __init__(
        self,
        node: Node,
        config: KafkaConfig,
        raft: Replica,
        image: MetadataImage,
        publisher: MetadataPublisher,
        delta_class: type[MetadataDelta] = MetadataDelta,
        on_high_watermark: Callable[[], None] = lambda: None,
    ) -> None:
        self._node = node
        self._metadata_work_us = config.partition_metadata_work_us
        self._role_work_us = config.replica_role_work_us
        self._raft = raft
        self._publisher = publisher
        #: Called whenever the image has reached the leader's high watermark, until the first publication.
        self._on_high_watermark = on_high_watermark
        self._publishing = self.writes_snapshots = self._busy = self._is_syncing = False
        self._snapshots = SnapshotSchedule(node, config, raft)
        self._queue: list[tuple[Callable[..., None], tuple[Any, ...]]] = []
        self._stream = node.simulation.streams(f"queue {node.node_id}")
        self.image = image
        self._delta_class = delta_class
        self._unpublished = MetadataChanges()
        raft.register(self)

    def start_publishing(self) -> None:
        """Publish everything loaded so far, and every change from now on."""
        self._publishing = self.writes_snapshots = True
        self._publish()

    # --- on the Raft thread ---------------------------------------------------------------------------------------

    def handle_commit(self, batches: tuple[RaftBatch, ...]) -> None:
        if self._queue and self._queue[-1][0] == self._apply_all:
            self._queue[-1][1][0].extend(batches)
        else:
            self._enqueue(self._apply_all, list(batches))

    def handle_load_snapshot(self, snapshot_id: SnapshotId, entries: tuple[Any, ...]) -> None:
        self._enqueue(self._load_snapshot, snapshot_id, entries)

    def handle_leader_change(self, leader_id: int | None, epoch: int) -> None:
        """Do nothing: a broker asks its Raft replica for the leader when it needs it."""

    def _enqueue(self, work: Callable[..., None], *args: Any) -> None:
        self._queue.append((work, args))
        if len(self._queue) == 1 and not self._busy:
            self._wake()

    def _wake(self) -> None:
        latencies = self._node.simulation.latencies
        self._node.schedule(latencies.sample_us(latencies.queue_latency_us, self._stream), self._run)

    # --- on the loader's thread -----------------------------------------------------------------------------------

    def _run(self) -> None:
        """Run the queued work after its simulated processing time."""
        if self._is_syncing or self._busy:
            return
        queue, self._queue = self._queue, []
        work_us = sum(self._work_us(args) for _, args in queue) if self._metadata_work_us or self._role_work_us else 0
        if work_us:
            self._busy = True
            self._node.schedule(work_us, self._do_late, queue)
        else:
            self._do(queue)

    def _work_us(self, args: tuple[Any, ...]) -> int:
        """Return the processing time of one queue entry. Loading a snapshot counts as free."""
        batches = args[0] if len(args) == 1 else ()
        records = [record for batch in batches for record in batch.records]
        return self._metadata_work_us * len(records) + self._role_work_us * sum(map(self._is_new_role, records))

    def _is_new_role(self, record: Any) -> bool:
        """Return whether the record starts a new leader or follower role for a replica on this broker."""
        if isinstance(record, PartitionRecord):
            return self._node.node_id in record.replicas
        if not isinstance(record, PartitionChangeRecord) or record.leader == NO_LEADER_CHANGE:
            return False
        known = self.image.partitions.get((record.topic_id, record.partition))
        return known is not None and self._node.node_id in known.replicas

    def _do_late(self, queue: list[tuple[Callable[..., None], tuple[Any, ...]]]) -> None:
        self._busy = False
        if self._queue:
            self._wake()
        self._do(queue)

    def _do(self, queue: list[tuple[Callable[..., None], tuple[Any, ...]]]) -> None:
        for work, args in queue:
            work(*args)
        if self._publishing:
            self._publish()
        elif (committed := self._raft.leader_high_watermark) is not None and self.image.next_offset >= committed:
            self._on_high_watermark()

    def _apply_all(self, batches: list[RaftBatch]) -> None:
        delta = self._delta_class(self.image, self._node.node_id)
        for batch in batches:
            self._apply(batch, delta)
            if not (self._raft.is_voter or self._raft.may_join) and self.is_snapshot_due(batch):
                self._snapshots.note_written()
                snapshot_id = SnapshotId(batch.end_offset, batch.epoch)
                self._raft.freeze_snapshot(snapshot_id, self.image.entries(), self.image.digest)
        delta.finish(self._unpublished)

    def is_snapshot_due(self, batch: RaftBatch) -> bool:
        """Return whether to write a snapshot after this batch; never before the first publication (KAFKA-13968)."""
        return self._snapshots.is_due_after(batch) and self.writes_snapshots

    def _apply(self, batch: RaftBatch, delta: MetadataDelta) -> None:
        offset = batch.base_offset
        real = False
        for record in batch.records:
            delta.replay(record, offset)
            offset += 1
            real = real or type(record) not in WITHOUT_METADATA
        self.image.epoch = batch.epoch
        if real:
            self.observe_applied(offset, batch.epoch)

    def observe_applied(self, end_offset: int, epoch: int) -> None:
        """Record the offset and digest of the broker's image in the history."""
        value = {"end_offset": end_offset, "digest": self.image.digest, "role": "broker"}
        self._node.observe("metadata-applied", value=value, leader_epoch=epoch)

    def _load_snapshot(self, snapshot_id: SnapshotId, entries: tuple[Any, ...]) -> None:
        delta = self._delta_class(self.image, self._node.node_id)
        delta.replay_snapshot(entries, snapshot_id.end_offset, snapshot_id.epoch)
        delta.finish(self._unpublished)
        self._snapshots.note_loaded()
        self.observe_loaded(snapshot_id)

    def observe_loaded(self, snapshot_id: SnapshotId) -> None:
        """Record a loaded snapshot, with the digest of the broker's image."""
        value = {
            "end_offset": snapshot_id.end_offset,
            "epoch": snapshot_id.epoch,
            "digest": self.image.digest,
            "state": self._raft.state,
            "role": "broker",
        }
        self._node.observe("raft-snapshot-loaded", value=value, leader_epoch=self._raft.epoch)

    def _publish(self) -> None:
        if not self._unpublished.keys:
            return
        changes, self._unpublished = self._unpublished, MetadataChanges()
        disk = self._node.disk
        files = list(disk.files) if disk.is_stalled else []
        self._publisher.publish(changes)
        if any(name not in disk.files for name in files):
            # Deleting a log syncs its directory on this thread (LogManager.asyncDelete). Only a stall makes that slow.
            self._is_syncing = True
            wait_for_disk(self._node, self._on_directory_synced)

    def _on_directory_synced(self) -> None:
        self._is_syncing = False
        self._run()
