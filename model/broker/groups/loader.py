"""Loads, unloads and appends to the partitions of __consumer_offsets (GroupMetadataManager, CoordinatorRuntime).

A new leader of a partition reads it from the log start to the log end, and looks up the end again at each step. It
serves the groups only after it has reached the end. A load that stops early leaves the partition unserved (KAFKA-16030;
3.9 serves the partial state).

Elections and resignations run on background threads, which are sometimes busy, so they can be reordered. An event of an
older epoch never undoes a newer one (KAFKA-10614). An election in the very next epoch keeps the cache, because no other
broker can have led in between. After a gap in the epochs the partition is reloaded, because the resignation may still
be queued. Kafka keeps the events of one partition in order, and keeps the cache in both cases (GROUP-KEPT-CACHE).

Appends use the coordinator's epoch. An append is pending until the high watermark passes it, it times out, or the
partition is unloaded. Its effect is never undone, because the record stays in the log.
"""

from collections.abc import Callable
from typing import Any

from fencepost.histories.group_partitions import OFFSETS_TOPIC, group_partition
from fencepost.model.broker.coordinator_log import CoordinatorLog, TransactionalWrite
from fencepost.model.broker.groups.consumer.store import ConsumerProtocolUse
from fencepost.model.broker.groups.consumer_records import ConsumerKey
from fencepost.model.broker.groups.offset_witness import Removal, WitnessedLog
from fencepost.model.broker.groups.partition import GroupPartition, KeyValue, ReplayError, Write
from fencepost.model.broker.groups.state_rows import consumer_group_rows, coordinator_rows, instance_rows
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.component import Component
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.scheduler import cancel
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.protocol import errors
from fencepost.model.protocol.records import Record

#: A background thread is busy for one event in BUSY_ONE_IN, for at most BUSY_US.
BUSY_ONE_IN = 4
BUSY_US = 1_000_000

#: Append errors that the client sees as NOT_COORDINATOR. All others become COORDINATOR_NOT_AVAILABLE.
_NOT_COORDINATOR = (errors.NOT_LEADER_OR_FOLLOWER, errors.KAFKA_STORAGE_ERROR)
#: The partition's checks of a transactional append. The client gets these errors unchanged.
_PRODUCER_ERRORS = (errors.INVALID_PRODUCER_EPOCH, errors.INVALID_TXN_STATE)
#: Errors that mean that leadership was lost after the append, so the outcome of the write is unknown.
_ROLE_LOST = (errors.NOT_LEADER_OR_FOLLOWER, errors.UNKNOWN_TOPIC_OR_PARTITION)


class GroupLoader(Component):
    """The partitions that one broker coordinates; a listener of the replica manager."""

    def __init__(self, node: Node, config: KafkaConfig, log: CoordinatorLog, image: MetadataImage) -> None:
        self._node = node
        self._config = config
        self._image = image
        self._shards: dict[int, GroupPartition] = {}
        self._log = WitnessedLog(node, log, self._shards)
        #: For each partition: the newest coordinator epoch that was handled, and the newest that was announced.
        self._epochs: dict[int, int] = {}
        self._announced: dict[int, int] = {}
        self._stream = node.simulation.streams(f"group threads {node.node_id}")

    # --- PartitionListener ----------------------------------------------------------------------------------------

    def on_become_leader(self, topic: str, partition: int, leader_epoch: int) -> None:
        if topic == OFFSETS_TOPIC:
            self._announced[partition] = leader_epoch
            self._on_background_thread(self._elected, partition, leader_epoch)

    def on_resign(self, topic: str, partition: int, leader_epoch: int | None) -> None:
        """Queue the resignation. Without an epoch the replica was removed; the last announced epoch is used."""
        if topic == OFFSETS_TOPIC:
            if leader_epoch is not None and partition in self._shards:
                self._observe_state(self._shards[partition])
            epoch = self._announced.get(partition, -1) if leader_epoch is None else leader_epoch
            self._announced[partition] = epoch
            self._on_background_thread(self._resigned, partition, epoch)

    def on_high_watermark(self, topic: str, partition: int, leader_epoch: int, high_watermark: int) -> None:
        if topic == OFFSETS_TOPIC:
            shard = self._shards.get(partition)
            if shard is not None and shard.loaded and not self.is_from_other_epoch(shard, leader_epoch):
                self._settle(shard, high_watermark)

    def _on_background_thread(self, work: Callable[..., None], *args: Any) -> None:
        latencies = self._node.simulation.latencies
        delay_us = latencies.sample_us(latencies.queue_latency_us, self._stream)
        if self._stream.chance(1, BUSY_ONE_IN):
            delay_us += self._stream.below(BUSY_US)
        self._node.schedule(delay_us, work, *args)

    # --- checks that model/bugs overrides -------------------------------------------------------------------------

    def is_overtaken(self, partition: int, epoch: int) -> bool:
        """Return whether a newer election or resignation was handled before this one (KAFKA-10614)."""
        return epoch < self._epochs.get(partition, -1)

    def is_cache_current(self, shard: GroupPartition, epoch: int) -> bool:
        """Return whether the loaded (or loading) state is still valid in the new epoch."""
        return shard.epoch <= epoch <= shard.epoch + 1

    def is_loaded(self, position: int, end_offset: int, error: str | None) -> bool:
        """Return whether the load has reached the current log end without an error (KAFKA-16030)."""
        return error is None and position >= end_offset

    def is_from_other_epoch(self, shard: GroupPartition, leader_epoch: int) -> bool:
        """Return whether a high watermark belongs to another epoch than the coordinator's (KAFKA-20634)."""
        return shard.epoch != leader_epoch

    # --- elections and resignations -------------------------------------------------------------------------------

    def _elected(self, partition: int, epoch: int) -> None:
        if self.is_overtaken(partition, epoch):
            return
        self._epochs[partition] = epoch
        shard = self._shards.get(partition)
        if shard is not None and not self.is_cache_current(shard, epoch):
            self._unload(shard)
            shard = None
        if shard is None:
            shard = self._shards[partition] = GroupPartition(partition, epoch)
            self._observe("coordinator-loading", shard)
            self._node.at_point("coordinator.loading")
            self._load_later(shard)
        elif shard.epoch != epoch:
            shard.epoch = epoch
            if shard.loaded:
                self._observe("coordinator-loaded", shard, self._extent(shard))
                self._settle(shard, self._high_watermark(shard))

    def _resigned(self, partition: int, epoch: int) -> None:
        if self.is_overtaken(partition, epoch):
            return
        self._epochs[partition] = epoch
        shard = self._shards.get(partition)
        if shard is not None:
            self._unload(shard)

    def _unload(self, shard: GroupPartition, failure: str | None = None) -> None:
        """Drop the partition's state, and answer waiting requests with NOT_COORDINATOR. failure: of its load."""
        del self._shards[shard.index]
        self.on_unloaded(shard)
        writes, shard.writes = shard.writes, []
        for write in writes:
            write.settle(errors.NOT_COORDINATOR)
        self._observe("coordinator-unloaded", shard, error=failure)

    # --- loading --------------------------------------------------------------------------------------------------

    def _load_later(self, shard: GroupPartition) -> None:
        """Schedule the next load step after the time of a disk read."""
        latencies = self._node.simulation.latencies
        self._node.schedule(latencies.sample_us(latencies.fsync_latency_us, self._stream), self._load, shard)

    def _load(self, shard: GroupPartition) -> None:
        if self._shards.get(shard.index) is not shard:
            return
        error, records, end_offset = self._log.read_log(
            OFFSETS_TOPIC,
            shard.index,
            shard.end_offset,
            self._config.offsets_load_buffer_size,
            required_leader_epoch=shard.epoch,
        )
        for record in records:
            if isinstance(record.key, ConsumerKey):
                try:
                    self.replay_consumer_record(shard, record.key, record.value)
                except ReplayError as failure:
                    self._unload(shard, f"offset {record.offset}: {failure}")
                    return
            self.replay(shard, record)
        self._node.at_point("coordinator.log-read")
        if error is None and not records:
            shard.end_offset = end_offset
        if self.is_loaded(shard.end_offset, end_offset, error):
            self._serve(shard, end_offset)
        elif error is not None:
            self._unload(shard)
        else:
            self._load_later(shard)

    def replay(self, shard: GroupPartition, record: Record) -> None:
        """Apply a record that the load has read."""
        shard.replay(record.offset, record.key, record.value)

    def _serve(self, shard: GroupPartition, log_end_offset: int) -> None:
        shard.loaded = True
        value = {"loaded_to": shard.end_offset, "log_end_offset": log_end_offset}
        self._observe("coordinator-loaded", shard, value)
        self._settle(shard, self._high_watermark(shard))
        self._observe_state(shard, is_just_loaded=True)
        self.on_loaded(shard)
        self._node.at_point("coordinator.loaded")

    def _high_watermark(self, shard: GroupPartition) -> int:
        return self._log.read_log(OFFSETS_TOPIC, shard.index, shard.end_offset, 0, "high_watermark")[2]

    @staticmethod
    def _extent(shard: GroupPartition) -> dict[str, int]:
        return {"loaded_to": shard.end_offset, "log_end_offset": shard.end_offset}

    def replay_consumer_record(self, shard: GroupPartition, key: ConsumerKey, value: object) -> None:
        """Hook: apply a loaded record of a consumer group. Raises ReplayError if that is not possible."""

    def on_loaded(self, shard: GroupPartition) -> None:
        """Hook: the partition is now served."""

    def on_unloaded(self, shard: GroupPartition) -> None:
        """Hook: the partition is no longer served."""

    # --- appending ------------------------------------------------------------------------------------------------

    def append(
        self,
        shard: GroupPartition,
        records: list[KeyValue],
        transaction: TransactionalWrite | None = None,
        why: Removal = "offsets",
    ) -> Write:
        """Append with acks=all in the coordinator's epoch; offsets take effect at once. why: of its tombstones."""
        write = Write()
        write.base_offset = self._log.append_records(
            OFFSETS_TOPIC,
            shard.index,
            records,
            shard.epoch,
            self._config.offsets_commit_timeout_us,
            self._on_appended,
            shard,
            write,
            transaction=transaction,
            why=why,
        )
        if not write.refused:
            write.end_offset = shard.end_offset = write.base_offset + len(records)
            if not write.settled:
                shard.writes.append(write)
            self._node.at_point("coordinator.appended")
        return write

    def await_commit(self, shard: GroupPartition) -> Write:
        """Return a write without records that ends when all earlier ones are committed, or with their timeout."""
        write = Write()
        write.base_offset = write.end_offset = shard.end_offset
        if shard.high_watermark >= shard.end_offset:
            write.settle(None)
        else:
            shard.writes.append(write)
            self._node.schedule(
                self._config.offsets_commit_timeout_us, self._settle_write, shard, write, errors.REQUEST_TIMED_OUT
            )
        return write

    def _on_appended(self, error: str | None, base_offset: int, shard: GroupPartition, write: Write) -> None:
        if base_offset < 0 or error not in _ROLE_LOST:
            if error is None:
                # The write is committed, perhaps in a newer epoch of this leader that the coordinator has not seen yet.
                shard.settle(max(shard.high_watermark, write.end_offset))
            self._settle_write(shard, write, error)

    @staticmethod
    def _settle_write(shard: GroupPartition, write: Write, error: str | None) -> None:
        if write in shard.writes:
            shard.writes.remove(write)
        if error is None or error in _PRODUCER_ERRORS:
            write.settle(error)
        else:
            write.settle(errors.NOT_COORDINATOR if error in _NOT_COORDINATOR else errors.COORDINATOR_NOT_AVAILABLE)

    def _settle(self, shard: GroupPartition, high_watermark: int) -> None:
        """Complete the writes and offset fetches that the high watermark has passed."""
        shard.settle(high_watermark)
        for write in [write for write in shard.writes if write.end_offset <= high_watermark]:
            self._settle_write(shard, write, None)
        for fetch in [fetch for fetch in shard.fetches if fetch.end_offset <= high_watermark]:
            shard.fetches.remove(fetch)
            cancel(fetch.timer)
            fetch.reply.send(fetch.response)

    # --- the partition of a group ---------------------------------------------------------------------------------

    def partition_of(self, group_id: str) -> int:
        """The partition of __consumer_offsets that a group belongs to."""
        topic_id = self._image.topics.get(OFFSETS_TOPIC, "")
        count = self._image.partition_counts.get(topic_id, 0) or self._config.offsets_topic_num_partitions
        return group_partition(group_id, count, self._config.coordinator_hash)

    @property
    def shards(self) -> list[GroupPartition]:
        """The partitions that are served or being loaded."""
        return list(self._shards.values())

    def loaded_shard_of(self, group_id: str, is_share_group: bool = False) -> tuple[GroupPartition | None, str | None]:
        """Return (the group's partition, None) if it is served here as that type of group, else (None, error)."""
        shard = self._shards.get(self.partition_of(group_id))
        if shard is None:
            return None, errors.NOT_COORDINATOR
        if group_id in shard.share_groups and shard.loaded and not is_share_group:
            return None, errors.GROUP_ID_NOT_FOUND
        return (shard, None) if shard.loaded else (None, errors.COORDINATOR_LOAD_IN_PROGRESS)

    # --- recording the history ------------------------------------------------------------------------------------

    def observe_derived_state(self) -> None:
        """Record the offsets and groups of all served partitions."""
        for shard in self._shards.values():
            self._observe_state(shard)

    def _observe_state(self, shard: GroupPartition, is_just_loaded: bool = False) -> None:
        """Record a partition's state, unless its log may have changed in a later epoch."""
        if not shard.loaded or shard.epoch != self._announced.get(shard.index):
            return
        self._observe(
            "derived-state",
            shard,
            {
                "what": "loaded groups" if is_just_loaded else "groups",
                "offset": shard.high_watermark,
                "rows": coordinator_rows(shard, is_just_loaded),
            },
        )
        if self._node.simulation.shared(ConsumerProtocolUse).is_used:
            self._observe("derived-state", shard, {"what": "consumer groups", "rows": consumer_group_rows(shard)})
        rows, source = instance_rows(shard)
        if rows or source:
            self._observe("derived-state", shard, {"what": "static members", "rows": rows, "source": source})

    def _observe(
        self, f: str, shard: GroupPartition, value: dict[str, Any] | None = None, error: str | None = None
    ) -> None:
        self._node.observe(f, f"{OFFSETS_TOPIC}-{shard.index}", value, error, coordinator_epoch=shard.epoch)
