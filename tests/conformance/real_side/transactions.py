"""Sends the requests of transactions to a real broker."""

import struct
import time
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from io import BytesIO
from typing import Any

from kio.records.schema import NewRecordBatch, Record
from kio.records.writers import write_new_batch
from steps.controller import CreateTopic
from steps.transaction import LAST_EPOCH, LONG_MS, ORDERS, IdState, Outcome

from fencepost.harness.engines.servers.connection.wire import Connection, schema
from fencepost.harness.engines.servers.observation.metadata_records import MetadataSchemas
from fencepost.harness.java.distributions import kafka_artifacts
from fencepost.model.protocol import data, group, transaction
from real_side.broker import combined_node
from real_side.controller import RealController, error_name
from real_side.processes import START_S

_PROPERTIES = {
    "transaction.state.log.num.partitions": "1",
    "transaction.state.log.replication.factor": "1",
    "transaction.state.log.min.isr": "1",
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": "100",
}
_PATIENCE_S = 30.0
#: The attribute of a transactional batch.
_TRANSACTIONAL = 0x10


@contextmanager
def real_transactions(version: str) -> Iterator[RealTransactions]:
    """Start a combined node of that version as a coordinator. It ends with the block."""
    with (
        combined_node(version, _PROPERTIES) as ports,
        Connection(ports.controller) as control,
        Connection(ports.broker) as broker,
    ):
        RealController(control, MetadataSchemas(kafka_artifacts(version))).do(
            CreateTopic("orders", ((1,), (1,)), (("min.insync.replicas", "1"),))
        )
        side = RealTransactions(broker)
        side.await_coordinators()
        yield side


class RealTransactions:
    """A `Side`. Each request has the newest version of its protocol."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection

    def await_coordinators(self) -> None:
        """Wait until the broker coordinates groups and transactions. Raises RuntimeError after `START_S`."""
        deadline_s = time.monotonic() + START_S
        probes = (group.OffsetFetchRequest("first", (ORDERS,)), _init("first"))
        while any(self.ask(probe).errors != (None,) for probe in probes):
            if time.monotonic() > deadline_s:
                raise RuntimeError(f"Kafka has no coordinators after {START_S} s")
            for key_type in (0, 1):
                find = schema("find_coordinator", 4)
                self._connection.ask(find.FindCoordinatorRequest(key_type=key_type, coordinator_keys=("first",)))
            time.sleep(0.05)

    def settled_state(self, transactional_id: str, unsettled: tuple[str, ...]) -> IdState | None:
        request = schema("describe_transactions", 0).DescribeTransactionsRequest(transactional_ids=(transactional_id,))
        deadline_s = time.monotonic() + _PATIENCE_S
        while True:
            self._connection.send(request)
            found = _described(BytesIO(self._connection.raw_answer()))
            if found is None or found.state not in unsettled or time.monotonic() > deadline_s:
                return found
            time.sleep(0.005)

    def exhaust(self, transactional_id: str) -> None:
        while self.ask(_init(transactional_id)).producer_epoch < LAST_EPOCH - 1:
            pass

    def ask(self, request: Any) -> Outcome:
        senders: dict[type, Any] = {
            data.InitProducerIdRequest: self._init_producer_id,
            data.ProduceRequest: self._produce,
            transaction.AddPartitionsToTxnRequest: self._add_partitions,
            transaction.EndTxnRequest: self._end_txn,
            transaction.AddOffsetsToTxnRequest: self._add_offsets,
            transaction.TxnOffsetCommitRequest: self._send_offset,
            group.OffsetCommitRequest: self._commit_offset,
            group.OffsetFetchRequest: self._fetch_offset,
        }
        outcome: Outcome = senders[type(request)](request)
        return outcome

    def _init_producer_id(self, request: data.InitProducerIdRequest) -> Outcome:
        answer = self._connection.ask(
            schema("init_producer_id", 5).InitProducerIdRequest(
                transaction_timeout=timedelta(microseconds=request.transaction_timeout_us), **_producer(request)
            )
        )
        return Outcome((error_name(answer.error_code),), answer.producer_id, answer.producer_epoch)

    def _add_partitions(self, request: transaction.AddPartitionsToTxnRequest) -> Outcome:
        api = schema("add_partitions_to_txn", 5 if request.from_broker else 3)
        topics = tuple(
            api.AddPartitionsToTxnTopic(
                name=name, partitions=tuple(index for topic, index in request.partitions if topic == name)
            )
            for name in dict(request.partitions)
        )
        if request.from_broker:
            one = api.AddPartitionsToTxnTransaction(
                verify_only=request.verify_only, topics=topics, **_producer(request)
            )
            answer = self._connection.ask(api.AddPartitionsToTxnRequest(transactions=(one,)))
            results = answer.results_by_transaction[0].topic_results
        else:
            fields = {f"v3_and_below_{name}": value for name, value in {**_producer(request), "topics": topics}.items()}
            results = self._connection.ask(api.AddPartitionsToTxnRequest(**fields)).results_by_topic_v3_and_below
        found = {
            (topic.name, result.partition_index): error_name(result.partition_error_code)
            for topic in results
            for result in topic.results_by_partition
        }
        return Outcome(tuple(found[partition] for partition in request.partitions))

    def _add_offsets(self, request: transaction.AddOffsetsToTxnRequest) -> Outcome:
        api = schema("add_offsets_to_txn", 4)
        return _only(self._connection.ask(api.AddOffsetsToTxnRequest(group_id=request.group, **_producer(request))))

    def _end_txn(self, request: transaction.EndTxnRequest) -> Outcome:
        api = schema("end_txn", 3 + request.transaction_version)
        answer = self._connection.ask(api.EndTxnRequest(committed=request.commit, **_producer(request)))
        return Outcome(
            (error_name(answer.error_code),), getattr(answer, "producer_id", -1), getattr(answer, "producer_epoch", -1)
        )

    def _produce(self, request: data.ProduceRequest) -> Outcome:
        record = Record(
            attributes=0, timestamp=datetime.now(UTC).replace(microsecond=0), offset=0, key=None, value=b"v", headers=()
        )
        batch = BytesIO()
        write_new_batch(
            batch,
            NewRecordBatch(
                producer_id=request.producer_id,
                producer_epoch=request.producer_epoch,
                base_sequence=request.base_sequence,
                records=(record,),
                attributes=_TRANSACTIONAL,
            ),
        )
        api = schema("produce", 10 + request.transaction_version)
        partition = api.PartitionProduceData(index=request.partition, records=batch.getvalue())
        answer = self._connection.ask(
            api.ProduceRequest(
                transactional_id=request.transactional_id,
                acks=-1,
                timeout=timedelta(microseconds=request.timeout_us),
                topic_data=(api.TopicProduceData(name=request.topic, partition_data=(partition,)),),
            )
        )
        return _only(answer.responses[0].partition_responses[0])

    def _send_offset(self, request: transaction.TxnOffsetCommitRequest) -> Outcome:
        api = schema("txn_offset_commit", 3 + request.transaction_version)
        [((topic, index), offset, _)] = request.offsets
        partition = api.TxnOffsetCommitRequestPartition(
            partition_index=index, committed_offset=offset, committed_metadata=""
        )
        answer = self._connection.ask(
            api.TxnOffsetCommitRequest(
                group_id=request.group,
                generation_id_or_member_epoch=request.generation,
                member_id=request.member_id,
                topics=(api.TxnOffsetCommitRequestTopic(name=topic, partitions=(partition,)),),
                **_producer(request),
            )
        )
        return _only(answer.topics[0].partitions[0])

    def _commit_offset(self, request: group.OffsetCommitRequest) -> Outcome:
        api = schema("offset_commit", 8)
        [((topic, index), offset, _)] = request.offsets
        partition = api.OffsetCommitRequestPartition(
            partition_index=index, committed_offset=offset, committed_metadata=""
        )
        answer = self._connection.ask(
            api.OffsetCommitRequest(
                group_id=request.group,
                generation_id_or_member_epoch=-1,
                member_id="",
                group_instance_id=None,
                topics=(api.OffsetCommitRequestTopic(name=topic, partitions=(partition,)),),
            )
        )
        return _only(answer.topics[0].partitions[0])

    def _fetch_offset(self, request: group.OffsetFetchRequest) -> Outcome:
        api = schema("offset_fetch", 7)
        topic = api.OffsetFetchRequestTopic(name=ORDERS[0], partition_indexes=(ORDERS[1],))
        answer = self._connection.ask(
            api.OffsetFetchRequest(group_id=request.group, topics=(topic,), require_stable=request.require_stable)
        )
        if answer.error_code.value:
            return _only(answer)
        partition = answer.topics[0].partitions[0]
        return _only(partition)._replace(offset=partition.committed_offset)


def _described(response: BytesIO) -> IdState | None:
    """Read a response of DescribeTransactions with short names. kio refuses the start time -1 of an empty id."""

    def take(form: str) -> tuple[Any, ...]:
        return struct.unpack(f">{form}", response.read(struct.calcsize(f">{form}")))

    def length() -> int:
        return response.read(1)[0] - 1

    if take("10xh")[0]:
        return None
    _, state = response.read(length()), response.read(length()).decode()
    producer_id, epoch = take("12xqh")
    partitions = []
    for _ in range(length()):
        topic = response.read(length()).decode()
        partitions += [(topic, index) for index in take(f"{length()}ix")]
    return IdState(state, producer_id, epoch, tuple(sorted(partitions)))


def _init(transactional_id: str) -> data.InitProducerIdRequest:
    return data.InitProducerIdRequest("User:admin", transactional_id, LONG_MS * 1000)


def _producer(request: Any) -> dict[str, Any]:
    return {name: getattr(request, name) for name in ("transactional_id", "producer_id", "producer_epoch")}


def _only(answer: Any) -> Outcome:
    return Outcome((error_name(answer.error_code),))
