"""Appends the batches of Kafka's coordinator to the simulated log, and reads that log for its loads."""

from collections import deque
from collections.abc import Callable, Mapping, Sequence
from itertools import groupby
from typing import Any

from fencepost.harness.java.kafka_code.coordinator.calls import CoordinatorCall
from fencepost.harness.java.kafka_code.coordinator.records import Encoded, Written
from fencepost.harness.java.kafka_code.coordinator.requests import Commit, Deletion
from fencepost.harness.java.kafka_code.coordinator.settings import Command
from fencepost.harness.java.kafka_code.jvm import BridgeError
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.model.broker.coordinator_log import CoordinatorLog, TransactionalWrite
from fencepost.model.broker.groups.consumer_records import CURRENT, ConsumerKey
from fencepost.model.broker.groups.offset_witness import Decision, Removal, record_commits, record_tombstones
from fencepost.model.broker.groups.partition import AnyGroup, GroupPartition, KeyValue, Write
from fencepost.model.broker.groups.records import GroupValue, OffsetKey, OffsetValue
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.node import Node
from fencepost.model.protocol.group import DeleteGroupRequest
from fencepost.model.protocol.records import Marker, Record

#: The names of the operations and timers that write tombstones. The checkers verify each reason.
_REMOVALS: dict[str, Removal] = {
    "delete-groups": "group",
    "delete-offsets": "offsets",
    "on-topics-deleted": "topic",
    "on-partition-deleted": "topic",
    "expire-group-metadata": "expiry",
}


def _settle(error: str | None, base_offset: int, write: Write) -> None:
    write.settle(error)


class Appends:
    """Like Kafka's writer, it appends in any leader epoch and below min.insync.replicas. calls: the open ones."""

    def __init__(
        self, node: Node, config: KafkaConfig, log: CoordinatorLog, calls: Mapping[int, CoordinatorCall]
    ) -> None:
        self._node, self._log, self._calls = node, log, calls
        self._timeout_us = config.offsets_commit_timeout_us

    def marker(
        self, shard: GroupPartition, producer_id: int, producer_epoch: int, marker: Marker, version: int
    ) -> str | None:
        """Append a marker. Return the error if the log refuses it."""
        write, place = Write(), (OFFSETS_TOPIC, shard.index, producer_id, producer_epoch)
        offset = self._log.append_marker(
            *place, marker, version, None, self._timeout_us, _settle, write, needs_min_isr=False
        )
        if offset < 0:
            return write.error
        shard.end_offset = offset + 1
        return None

    def records(
        self, shard: GroupPartition, batch: Sequence[Written], transaction: TransactionalWrite | None
    ) -> str | None:
        """Append a batch, and record its commits and tombstones. Return the error if the log refuses it."""
        write, encoded = Write(), list[KeyValue](entry.encoded for entry in batch)
        offset = self._log.append_records(
            *(OFFSETS_TOPIC, shard.index, encoded, None, self._timeout_us, _settle, write),
            transaction=transaction,
            needs_min_isr=False,
        )
        error = write.error if offset < 0 else None
        for (number, operation, time_us), part in groupby(
            batch, lambda entry: (entry.call, entry.operation, entry.time_us)
        ):
            records, call = [(entry.key, entry.value) for entry in part], self._calls.get(number or 0)
            decision = Decision(shard.index, shard.epoch, _removal(operation, call, records), time_us)
            record_tombstones(self._node, decision, records, offset, error)
            if error is None:
                self._note_commit(decision, call, records, offset, transaction)
                self._note_deletion(decision, call, records, offset)
                offset += len(records)
        if error is None:
            shard.end_offset = offset
            self._hit_points(batch, transaction is not None)
        return error

    def _note_commit(
        self,
        decision: Decision,
        call: CoordinatorCall | None,
        records: Sequence[KeyValue],
        base_offset: int,
        transaction: TransactionalWrite | None,
    ) -> None:
        """Only the request tells who has committed. Offsets without one are recorded for no member."""
        groups: dict[str, AnyGroup | None] = {}
        if call is not None and isinstance(request := call.request, Commit):
            committer = {name: getattr(request, name) for name in ("member_id", "generation", "instance_id")}
            records = [(key, _of_committer(value, committer)) for key, value in records]
            groups[request.group] = call.group
            _place(call, decision, base_offset + len(records) - 1)
        record_commits(self._node, decision, records, base_offset, groups.get, transaction)

    def _note_deletion(
        self,
        decision: Decision,
        writer: CoordinatorCall | None,
        records: Sequence[tuple[Any, object]],
        base_offset: int,
    ) -> None:
        """DeleteGroups can write in a later command than its own, so its tombstones are found by their group."""
        calls = [writer] if writer else []
        if decision.why == "group":
            calls = [call for call in self._calls.values() if isinstance(call.request, DeleteGroupRequest)]
        for offset, (key, value) in enumerate(records, base_offset):
            for call in calls:
                if value is None and isinstance(call.request, Deletion) and call.request.group == key.group:
                    _place(call, decision, offset)

    def _hit_points(self, batch: Sequence[Written], is_transactional: bool) -> None:
        self._node.at_point("coordinator.appended")
        if any(isinstance(entry.value, OffsetValue) for entry in batch):
            self._node.at_point("transaction.offsets-appended" if is_transactional else "coordinator.commit-appended")
        if any(map(_is_assignment, batch)):
            self._node.at_point("coordinator.assignment-appended")


def _removal(operation: str, call: CoordinatorCall | None, records: Sequence[KeyValue]) -> Removal:
    """Return the reason for an operation's tombstones. Raises BridgeError, because a guess could blame correct code."""
    if call is not None:
        return "group" if isinstance(call.request, DeleteGroupRequest) else "offsets"
    if operation not in _REMOVALS and any(isinstance(key, OffsetKey) and value is None for key, value in records):
        raise BridgeError(
            f"the unknown operation {operation} has deleted offsets; keep the names of Kafka's operations"
        )
    return _REMOVALS.get(operation, "offsets")


def _of_committer(value: object, committer: Mapping[str, Any]) -> object:
    return value._replace(**committer) if isinstance(value, OffsetValue) else value


def _place(call: CoordinatorCall, decision: Decision, offset: int) -> None:
    partition = f"{OFFSETS_TOPIC}-{decision.partition}"
    call.place = call.place._replace(epoch=decision.epoch, record_offset=offset, partition=partition)


def _is_assignment(record: Written) -> bool:
    if isinstance(record.key, ConsumerKey):
        return record.key.table == CURRENT and record.value is not None
    return isinstance(record.value, GroupValue) and bool(record.value.members)


class Loads:
    """The thread that reads one buffer in each step, for the oldest load. post: gives the coordinator a command.

    log_end_offset: as of the last read.
    """

    def __init__(self, node: Node, config: KafkaConfig, log: CoordinatorLog, post: Callable[[Command], None]) -> None:
        self._node, self._log, self._post = node, log, post
        self._buffer_size = config.offsets_load_buffer_size
        self._stream = node.simulation.streams(f"group threads {node.node_id}")
        self._partitions: deque[int] = deque()
        self._position = self.log_end_offset = 0
        self._is_reading = False

    def begin(self, partition: int) -> None:
        """Queue a load."""
        self._partitions.append(partition)
        self._read_later()

    def end(self) -> None:
        """End the oldest load."""
        self._partitions.popleft()
        self._position = 0

    def _read_later(self) -> None:
        if self._partitions and not self._is_reading:
            latencies, self._is_reading = self._node.simulation.latencies, True
            self._node.schedule(latencies.sample_us(latencies.fsync_latency_us, self._stream), self._read)

    def _read(self) -> None:
        index = self._partitions[0]
        error, records, end_offset = self._log.read_log(OFFSETS_TOPIC, index, self._position, self._buffer_size)
        if error is not None:
            self._post({"do": "unreadable", "partition": index, "error": error})
        else:
            self._position = records[-1].offset + 1 if records else max(end_offset, self._position)
            self.log_end_offset = end_offset
            high_watermark = self._log.read_log(OFFSETS_TOPIC, index, 0, 0, "high_watermark")[2]
            read = {"records": list(map(_loaded, records)), "position": self._position, "highWatermark": high_watermark}
            self._node.at_point("coordinator.log-read")
            self._post({"do": "read", "partition": index, **read, "isLast": self._position >= end_offset})
        self._is_reading = False
        self._read_later()


def _loaded(record: Record) -> dict[str, object]:
    fields = {"offset": record.offset, "producer": record.producer_id, "epoch": record.producer_epoch}
    if isinstance(record.value, Marker):
        return {**fields, "commits": record.value.committed}
    if not isinstance(record.key, Encoded):
        raise BridgeError(f"{OFFSETS_TOPIC} has a record that no coordinator has written; do not produce to it")
    return {**fields, "key": record.key.data, "value": record.value.data if isinstance(record.value, Encoded) else None}
