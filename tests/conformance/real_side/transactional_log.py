"""Runs the steps of `steps.transactional_log` on one real node, which is leader and transaction coordinator."""

import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from io import BytesIO
from typing import Any

from kio.records.schema import NewRecordBatch, Record
from kio.records.writers import write_new_batch
from steps.transactional_log import BASE_TIME_MS, Batch, End, Fetched, Identity, Mark, Offset, Read, Send
from testbeds.real_kraft import batches

from fencepost.harness.engines.servers.connection.wire import Connection, schema
from real_side.broker import combined_node
from real_side.controller import error_name
from real_side.processes import START_S

_PROPERTIES = {
    "min.insync.replicas": "1",
    "transaction.state.log.num.partitions": "1",
    "transaction.state.log.min.isr": "1",
    "transaction.state.log.replication.factor": "1",
    "log.cleaner.enable": "true",
    "log.cleaner.backoff.ms": "50",
    "log.cleaner.dedupe.buffer.size": "2097152",
    "log.message.timestamp.after.max.ms": str(2**63 - 1),
    "num.io.threads": "2",
    "log.initial.task.delay.ms": "0",
}
_TIMEOUT = timedelta(seconds=30)
_TRANSACTIONAL, _CONTROL = 0x10, 0x20
_LOADING = ("NOT_COORDINATOR", "COORDINATOR_NOT_AVAILABLE", "COORDINATOR_LOAD_IN_PROGRESS")


@contextmanager
def real_side(version: str) -> Iterator[RealSide]:
    """Start a node of that version. It ends with the block."""
    with combined_node(version, _PROPERTIES) as ports, Connection(ports.broker) as connection:
        side, find = RealSide(connection), schema("find_coordinator", 3).FindCoordinatorRequest(key="any", key_type=1)
        assert wait_until(lambda: not connection.ask(find).error_code and side.init("any")[0] not in _LOADING)
        yield side


def wait_until(is_done: Callable[[], object], patience_s: float = START_S) -> bool:
    """Return whether the condition comes true in time."""
    deadline_s = time.monotonic() + patience_s
    while not is_done():
        if time.monotonic() > deadline_s:
            return False
        time.sleep(0.02)
    return True


class RealSide:
    """A `Side` in Kafka."""

    def __init__(self, connection: Connection) -> None:
        self._ask = connection.ask

    def create_topic(self, topic: str, configs: dict[str, str]) -> None:
        api = schema("create_topics", 7)
        response = self._ask(
            api.CreateTopicsRequest(
                timeout=_TIMEOUT,
                topics=(
                    api.CreatableTopic(
                        name=topic,
                        num_partitions=1,
                        replication_factor=1,
                        assignments=(),
                        configs=tuple(
                            api.CreatableTopicConfig(name=name, value=value) for name, value in configs.items()
                        ),
                    ),
                ),
            )
        )
        assert not response.topics[0].error_code
        assert wait_until(lambda: self.offset(topic, Offset())[0] is None)

    def init(self, transactional_id: str) -> tuple[str | None, int, int]:
        response = self._ask(
            schema("init_producer_id", 4).InitProducerIdRequest(
                transactional_id=transactional_id, transaction_timeout=timedelta(minutes=10)
            )
        )
        return error_name(response.error_code), response.producer_id, response.producer_epoch

    def add(self, who: Identity, topic: str) -> str | None:
        api = schema("add_partitions_to_txn", 3)
        response = self._ask(
            api.AddPartitionsToTxnRequest(
                v3_and_below_transactional_id=who.transactional_id,
                v3_and_below_producer_id=who.producer_id,
                v3_and_below_producer_epoch=who.epoch,
                v3_and_below_topics=(api.AddPartitionsToTxnTopic(name=topic, partitions=(0,)),),
            )
        )
        return error_name(response.results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code)

    def end(self, who: Identity, step: End) -> tuple[str | None, int]:
        response = self._ask(
            schema("end_txn", 5 if step.version == 2 else 4).EndTxnRequest(
                transactional_id=who.transactional_id,
                producer_id=who.producer_id,
                producer_epoch=who.epoch,
                committed=step.commit,
            )
        )
        return error_name(response.error_code), getattr(response, "producer_epoch", -1)

    def is_ending(self, transactional_id: str, expected: bool) -> bool:
        api = schema("list_transactions", 0)
        request = api.ListTransactionsRequest(state_filters=("PrepareCommit", "PrepareAbort"))
        return not wait_until(
            lambda: all(one.transactional_id != transactional_id for one in self._ask(request).transaction_states),
            0.5 if expected else 30,
        )

    def send(self, who: Identity, topic: str, sequence: int, step: Send) -> tuple[str | None, int]:
        at = (
            datetime.now(UTC)
            if step.time_ms is None
            else datetime.fromtimestamp((BASE_TIME_MS + step.time_ms) / 1000, UTC)
        )
        records = tuple(
            Record(
                attributes=0,
                timestamp=at,
                offset=place,
                key=key and key.encode(),
                value=value and value.encode(),
                headers=(),
            )
            for place, (key, value) in enumerate(step.records)
        )
        batch = BytesIO()
        write_new_batch(
            batch,
            NewRecordBatch(
                producer_id=who.producer_id,
                producer_epoch=who.epoch,
                base_sequence=sequence,
                records=records,
                attributes=_TRANSACTIONAL if who.transactional_id else 0,
            ),
        )
        api = schema("produce", 12 if step.version == 2 else 11)
        partition = api.PartitionProduceData(index=0, records=batch.getvalue())
        answer = (
            self._ask(
                api.ProduceRequest(
                    transactional_id=who.transactional_id,
                    acks=step.acks,
                    timeout=_TIMEOUT,
                    topic_data=(api.TopicProduceData(name=topic, partition_data=(partition,)),),
                )
            )
            .responses[0]
            .partition_responses[0]
        )
        return error_name(answer.error_code), answer.base_offset

    def mark(self, who: Identity, topic: str, step: Mark) -> str | None:
        api = schema("write_txn_markers", 2)
        response = self._ask(
            api.WriteTxnMarkersRequest(
                markers=(
                    api.WritableTxnMarker(
                        producer_id=who.producer_id,
                        producer_epoch=who.epoch,
                        transaction_result=step.commit,
                        topics=(api.WritableTxnMarkerTopic(name=topic, partition_indexes=(0,)),),
                        coordinator_epoch=step.coordinator_epoch,
                        transaction_version=step.version,
                    ),
                )
            )
        )
        return error_name(response.markers[0].topics[0].partitions[0].error_code)

    def read(self, topic: str, step: Read) -> Fetched:
        api = schema("fetch", 12)
        partition = api.FetchPartition(partition=0, fetch_offset=step.offset, partition_max_bytes=step.max_bytes)
        answer = (
            self._ask(
                api.FetchRequest(
                    replica_id=-1,
                    max_wait=timedelta(0),
                    min_bytes=0,
                    isolation_level=int(step.read_committed),
                    topics=(api.FetchTopic(topic=topic, partitions=(partition,)),),
                    forgotten_topics_data=(),
                )
            )
            .responses[0]
            .partitions[0]
        )
        if answer.error_code:
            return Fetched(error_name(answer.error_code))
        aborted = tuple((each.producer_id, each.first_offset) for each in answer.aborted_transactions or ())
        found = tuple(map(_batch, batches(answer.records or b"")))
        return Fetched(None, answer.high_watermark, answer.last_stable_offset, aborted, found)

    def offset(self, topic: str, step: Offset) -> tuple[str | None, int]:
        api = schema("list_offsets", 8)
        timestamp = step.time_ms if step.time_ms < 0 else BASE_TIME_MS + step.time_ms
        partition = api.ListOffsetsPartition(partition_index=0, current_leader_epoch=-1, timestamp=timestamp)
        answer = (
            self._ask(
                api.ListOffsetsRequest(
                    replica_id=-1,
                    isolation_level=int(step.read_committed),
                    topics=(api.ListOffsetsTopic(name=topic, partitions=(partition,)),),
                )
            )
            .topics[0]
            .partitions[0]
        )
        return error_name(answer.error_code), answer.offset


def _batch(batch: Any) -> Batch:
    if batch.attributes & _CONTROL:
        records: Any = [(record.offset, None, "COMMIT" if record.key[-1] else "ABORT") for record in batch.records]
    else:
        records = [
            (record.offset, record.key and record.key.decode(), record.value and record.value.decode())
            for record in batch.records
        ]
    return Batch(
        batch.base_offset,
        batch.base_offset + batch.last_offset_delta + 1,
        batch.producer_id,
        batch.producer_epoch,
        bool(batch.attributes & _TRANSACTIONAL),
        tuple(records),
    )
