"""Loads, unloads and appends to the partitions of __consumer_offsets (GroupMetadataManager, CoordinatorRuntime).

`LoadingCoordinator` runs the loads. The end of one activates whatever state the partition then has, as in Kafka. That
is the load's own, because a load of an earlier role is cancelled (GROUP-ELECTED-TWICE).

Elections and resignations run on background threads, which are sometimes busy. Before 4.0 they can also be reordered,
and an event of an older epoch never undoes a newer one (KAFKA-10614). An election in the very next epoch keeps the
cache, because no other broker can have led in between. After a gap in the epochs the partition is reloaded, where Kafka
keeps the cache too (GROUP-KEPT-CACHE).

Appends use the coordinator's epoch. An append is pending until the high watermark passes it, it times out, or the
partition is unloaded. Its effect is never undone, because the record stays in the log. Below min.insync.replicas the
high watermark stands still, so from 4.0 on the partition's commits, heartbeats and stable fetches time out. Earlier
releases refuse the append (CLASSIC-GROUP-COORDINATOR).
"""

from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.model.broker.coordinator_loads import Load, LoadingCoordinator, Unloading, busy_handover_us
from fencepost.model.broker.coordinator_log import CoordinatorLog, TransactionalWrite
from fencepost.model.broker.groups.consumer_records import ConsumerKey
from fencepost.model.broker.groups.group_witness import GroupWitness
from fencepost.model.broker.groups.offset_witness import Removal, WitnessedLog
from fencepost.model.broker.groups.partition import GroupPartition, KeyValue, Write
from fencepost.model.broker.groups.service import GroupService
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.component import Component
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.scheduler import cancel
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.protocol import errors
from fencepost.model.protocol.group import GroupResponse
from fencepost.model.protocol.records import Record

#: Append errors that the client sees as NOT_COORDINATOR. All others become COORDINATOR_NOT_AVAILABLE.
_NOT_COORDINATOR = (errors.NOT_LEADER_OR_FOLLOWER, errors.KAFKA_STORAGE_ERROR)
#: The partition's checks of a transactional append. The client gets these errors unchanged.
_PRODUCER_ERRORS = (errors.INVALID_PRODUCER_EPOCH, errors.INVALID_TXN_STATE)
#: Errors that mean that leadership was lost after the append, so the outcome of the write is unknown.
_ROLE_LOST = (errors.NOT_LEADER_OR_FOLLOWER, errors.UNKNOWN_TOPIC_OR_PARTITION)


def _answer_heartbeat(failure: str | None, error: str | None, reply: Reply) -> None:
    reply.send(GroupResponse(failure or error))


class GroupLoader(LoadingCoordinator[GroupPartition], GroupService, Component):
    """The partitions of __consumer_offsets that one broker coordinates."""

    topic = OFFSETS_TOPIC
    read_point = "coordinator.log-read"

    def __init__(self, node: Node, config: KafkaConfig, log: CoordinatorLog, image: MetadataImage) -> None:
        stream = node.simulation.streams(f"group threads {node.node_id}")
        super().__init__(node, log, config.offsets_load_buffer_size, stream)
        self._config = config
        self._image = image
        self._log = WitnessedLog(node, log, self._shards)
        self._witness = GroupWitness(node)
        #: partition -> the newest coordinator epoch that was handled
        self._epochs: dict[int, int] = {}

    # --- PartitionListener ----------------------------------------------------------------------------------------

    def on_resign(self, topic: str, partition: int, leader_epoch: int | None) -> None:
        if topic == OFFSETS_TOPIC and leader_epoch is not None and partition in self._shards:
            self._observe_state(self._shards[partition])
        super().on_resign(topic, partition, leader_epoch)

    def on_high_watermark(self, topic: str, partition: int, leader_epoch: int, high_watermark: int) -> None:
        if topic == OFFSETS_TOPIC:
            shard = self._shards.get(partition)
            if shard is not None and shard.loaded and not self.is_from_other_epoch(shard, leader_epoch):
                self._settle(shard, high_watermark)

    def _handover_us(self) -> int:
        return busy_handover_us(self._node, self._stream)

    # --- checks that model/bugs overrides -------------------------------------------------------------------------

    def needs_min_isr_to_append(self) -> bool:
        """Return whether an append is refused below min.insync.replicas. CoordinatorRuntime appends, and waits."""
        return False

    def heartbeat_awaits_commit(self) -> bool:
        """Return whether the response to a classic heartbeat waits for the partition's earlier writes."""
        return True

    def is_overtaken(self, partition: int, epoch: int) -> bool:
        """Return whether a newer election or resignation was handled before this one (KAFKA-10614)."""
        return epoch < self._epochs.get(partition, -1)

    def is_cache_current(self, shard: GroupPartition, epoch: int) -> bool:
        """Return whether the loaded (or loading) state is still valid in the new epoch."""
        return shard.epoch <= epoch <= shard.epoch + 1

    def is_from_other_epoch(self, shard: GroupPartition, leader_epoch: int) -> bool:
        """Return whether a high watermark belongs to another epoch than the coordinator's (KAFKA-20634)."""
        return shard.epoch != leader_epoch

    # --- elections and resignations -------------------------------------------------------------------------------

    def _elected(self, partition: int, epoch: int) -> None:
        if self.is_overtaken(partition, epoch):
            return
        self._epochs[partition] = epoch
        shard = self._shards.get(partition)
        if shard is None or not self.is_cache_current(shard, epoch):
            super()._elected(partition, epoch)
        elif shard.epoch != epoch:
            shard.epoch = epoch
            if shard.loaded:
                self._observe("coordinator-loaded", shard, self._extent(shard))
                self._settle(shard, self._high_watermark(shard))

    def _resigned(self, partition: int, epoch: int, why: Unloading) -> None:
        if not self.is_overtaken(partition, epoch):
            self._epochs[partition] = epoch
            super()._resigned(partition, epoch, why)

    def _unload(self, shard: GroupPartition, failure: str | None = None) -> None:
        """Drop the partition's state, and answer waiting requests with NOT_COORDINATOR."""
        del self._shards[shard.index]
        self.on_unloaded(shard)
        writes, shard.writes = shard.writes, []
        for write in writes:
            write.settle(errors.NOT_COORDINATOR)
        self._observe("coordinator-unloaded", shard, error=failure)

    # --- loading --------------------------------------------------------------------------------------------------

    def _add_shard(self, partition: int, epoch: int) -> GroupPartition:
        shard = self._shards[partition] = GroupPartition(partition, epoch)
        self._observe("coordinator-loading", shard)
        self._node.at_point("coordinator.loading")
        return shard

    def replay(self, shard: GroupPartition, record: Record) -> None:
        if isinstance(record.key, ConsumerKey):
            self.replay_consumer_record(shard, record.key, record.value)
        shard.replay(record.offset, record.key, record.value)

    def _install(self, load: Load[GroupPartition]) -> None:
        load.shard.end_offset = load.position
        shard = self._shards.get(load.shard.index)
        if shard is not None and shard.loaded:
            self._settle(shard, self._high_watermark(shard))
        elif shard is not None:
            self._serve(shard, load.log_end_offset)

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
        """Append in the coordinator's epoch; offsets take effect at once. why: of its tombstones."""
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
            needs_min_isr=self.needs_min_isr_to_append(),
        )
        if not write.refused:
            write.end_offset = shard.end_offset = write.base_offset + len(records)
            if self._is_behind_its_log(shard):
                write.settled, write.error = True, errors.NOT_COORDINATOR  # even if it is already committed
            elif not write.settled:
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

    def answer_heartbeat(self, shard: GroupPartition, error: str | None, reply: Reply) -> None:
        """Answer a classic heartbeat. A member that is refused is told at once."""
        is_accepted = error in (None, errors.REBALANCE_IN_PROGRESS)
        if is_accepted and shard.high_watermark < shard.end_offset and self.heartbeat_awaits_commit():
            self.await_commit(shard).then(_answer_heartbeat, error, reply)
        else:
            reply.send(GroupResponse(error))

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
