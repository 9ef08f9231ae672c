"""Writes and reads records for a test, without a client library.

The writer is a minimal idempotent producer (KIP-98). It uses the cluster's sockets, so its records are in the history
and the recording. It needs only the oldest versions of its requests.
"""

import struct
import threading
import zlib
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping
from functools import partial
from typing import NamedTuple

from fencepost.harness.tools.applications.deployment.description import Expectations
from fencepost.harness.tools.applications.processes.cluster_server import ClusterServer
from fencepost.harness.tools.applications.results.missed_faults import partitions_so_far
from fencepost.harness.wire.codec.batches import TRANSACTIONAL, BatchHeader, ClientRecord, encoded
from fencepost.harness.wire.codec.schemas import error_names
from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.spec import Topic
from fencepost.histories.errors import InputError
from fencepost.histories.group_partitions import INTERNAL_TOPICS
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.suggestions import nearest
from fencepost.histories.vocabulary import OWN_CLIENT_ID
from fencepost.model.protocol.records import RecordBatch
from fencepost.nemesis.core.targets import is_topic

#: Text is written as UTF-8.
Data = bytes | str | None
Headers = Mapping[str, Data] | Iterable[tuple[str, Data]]

#: The key and the version of each request.
_PRODUCE, _METADATA, _INIT_PRODUCER_ID = (0, 3), (3, 1), (22, 0)
_FIND_COORDINATOR, _ADD_PARTITIONS, _END_TXN = (10, 1), (24, 0), (26, 0)
#: As a record's timestamp: the time at which it is written.
NOW_MS = -1
_NULL_STRING = struct.pack(">h", -1)
_BATCH_RECORDS, _BATCH_BYTES = 1_000, 500_000
_ATTEMPT_S, _BACKOFF_S, _PATIENCE_S = 5, 0.2, 60
#: No retry helps against these errors.
_FINAL_ERRORS = (
    "MESSAGE_TOO_LARGE",
    "RECORD_LIST_TOO_LARGE",
    "INVALID_RECORD",
    "INVALID_TOPIC_EXCEPTION",
    "OUT_OF_ORDER_SEQUENCE_NUMBER",
    "TOPIC_AUTHORIZATION_FAILED",
)


class Record(NamedTuple):
    """A committed record of a topic."""

    key: bytes | None
    value: bytes | None
    headers: list[tuple[str, bytes | None]]
    partition: int
    offset: int


def new_record(key: Data, value: Data, headers: Headers = ()) -> ClientRecord:
    """Return a record for `Writer.write`, which gives it the time. Raises InputError."""
    pairs = headers.items() if isinstance(headers, Mapping) else headers
    encoded_headers = tuple((name.encode(), _bytes(data)) for name, data in pairs)
    return ClientRecord(0, NOW_MS, _bytes(key), _bytes(value), encoded_headers)


class Writer:
    """Fencepost's own producer, with acks=all.

    It retries during faults: for a minute, or until `is_over` is set if that is given.
    """

    def __init__(self, server: ClusterServer, is_over: threading.Event | None = None) -> None:
        self._server, self._is_over = server, is_over
        self._producer: tuple[int, int] | None = None
        self._sequences = Counter[tuple[str, int]]()
        self._keyless = 0

    def write(self, topic: str, records: Iterable[ClientRecord], partition: int | None) -> None:
        """Write records, and wait until all are acknowledged. Raises InputError.

        A key chooses the partition as in librdkafka.
        """
        if not isinstance(topic, str) or not is_topic(topic):
            raise InputError(f"topic {topic!r:.60}: a name has 1 to 249 letters, digits, '.', '_' and '-'")
        partitions = with_retries(self._server, topic, partial(self._count_partitions, topic), self._is_over)
        if partition is not None and partition not in range(partitions):
            raise InputError(f"topic {topic}: it has no partition {partition!r:.20}; the last is {partitions - 1}")
        shares: dict[int, list[ClientRecord]] = {}
        now_ms = self._server.time_ms()
        for record in records:
            if record.key is None:
                self._keyless += 1
            chosen = (self._keyless if record.key is None else zlib.crc32(record.key)) % partitions
            stamped = record._replace(timestamp_ms=now_ms) if record.timestamp_ms == NOW_MS else record
            shares.setdefault(chosen if partition is None else partition, []).append(stamped)
        try:
            for index, share in shares.items():
                self._write_share(topic, index, share)
        except InputError:
            self._producer = None  # the last batch may have used its sequence numbers
            raise

    def _write_share(self, topic: str, index: int, records: list[ClientRecord]) -> None:
        for batch in _batches(records):
            with_retries(self._server, topic, partial(self._produce, topic, index, batch), self._is_over)
            self._sequences[topic, index] += len(batch)

    def _write_transaction(
        self, topic: str, index: int, records: list[ClientRecord], commits: bool, batch_bytes: int = _BATCH_BYTES
    ) -> None:
        """Write records in a transaction, and commit or abort that. A new attempt aborts the one before."""

        def write() -> tuple[int, bytes]:
            with self._server.locked() as execution:
                leader = execution.newest_leader(f"{topic}-{index}")
            name = string(OWN_CLIENT_ID)
            # Key type 1 is a transactional id. The response has: throttle time, error code, error message, node id.
            coordinator_response = ask_broker(self._server, leader, _FIND_COORDINATOR, name + b"\x01")
            code, message_bytes = struct.unpack_from(">4xhh", coordinator_response)
            check_code(topic, code)
            (coordinator,) = struct.unpack_from(">i", coordinator_response, 8 + max(0, message_bytes))
            producer_id, epoch = self._new_producer(topic, coordinator, name)
            producer = name + struct.pack(">qh", producer_id, epoch)
            partition = struct.pack(">i", 1) + string(topic) + struct.pack(">ii", 1, index)
            tell(coordinator, _ADD_PARTITIONS, producer + partition)
            header = BatchHeader(
                attributes=TRANSACTIONAL, producer_id=producer_id, producer_epoch=epoch, base_sequence=0
            )
            for batch in _batches(records, batch_bytes):
                self._send(leader, (topic, index), header, batch, name)
                header = header._replace(base_sequence=header.base_sequence + len(batch))
            return coordinator, producer

        def tell(coordinator: int, api: tuple[int, int], body: bytes) -> None:
            # Both responses end with their error code.
            check_code(topic, int.from_bytes(ask_broker(self._server, coordinator, api, body)[-2:], signed=True))

        coordinator, producer = with_retries(self._server, topic, write, self._is_over)
        # Only this request is repeated, because a commit without a response may have taken effect.
        with_retries(
            self._server, topic, partial(tell, coordinator, _END_TXN, producer + bytes([commits])), self._is_over
        )

    def _count_partitions(self, topic: str) -> int:
        """Return the number of a topic's partitions.

        If the topic is missing, have a Metadata request create it, and raise LookupError for a retry.
        """
        with self._server.locked() as execution:
            number, brokers = execution.view.topics()[topic], execution.view.running_brokers()
            is_created = execution.context.properties["auto.create.topics.enable"] == "true"
        if number:
            return number
        if brokers and not is_created:
            raise InputError(f"topic {topic}: it does not exist; add it to the cluster's topics")
        if brokers:
            ask_broker(self._server, brokers[0], _METADATA, struct.pack(">i", 1) + string(topic))
        raise LookupError("it does not exist")

    def _produce(self, topic: str, index: int, records: list[ClientRecord]) -> None:
        with self._server.locked() as execution:
            leader = execution.newest_leader(f"{topic}-{index}")
        if self._producer is None:
            self._producer = self._new_producer(topic, leader)
            self._sequences.clear()
        producer_id, epoch = self._producer
        header = BatchHeader(producer_id=producer_id, producer_epoch=epoch, base_sequence=self._sequences[topic, index])
        self._send(leader, (topic, index), header, records)

    def _new_producer(self, topic: str, broker_id: int, transactional_id: bytes = _NULL_STRING) -> tuple[int, int]:
        timeout_ms = -1 if transactional_id == _NULL_STRING else _ATTEMPT_S * 1000
        response = ask_broker(
            self._server, broker_id, _INIT_PRODUCER_ID, transactional_id + struct.pack(">i", timeout_ms)
        )
        code, producer_id, epoch = struct.unpack(">4xhqh", response)
        check_code(topic, code)
        return producer_id, epoch

    def _send(
        self,
        leader: int,
        topic_partition: tuple[str, int],
        header: BatchHeader,
        records: list[ClientRecord],
        transactional_id: bytes = _NULL_STRING,
    ) -> None:
        topic, index = topic_partition
        header = header._replace(
            last_offset_delta=len(records) - 1,
            base_timestamp_ms=records[0].timestamp_ms,
            max_timestamp_ms=max(record.timestamp_ms for record in records),
        )
        batch = encoded(header, records)
        # acks=all, the timeout, and one topic; then one partition, its index, and the size of its batch.
        settings = transactional_id + struct.pack(">hii", -1, _ATTEMPT_S * 1000, 1)
        partition = string(topic) + struct.pack(">iii", 1, index, len(batch))
        response = ask_broker(self._server, leader, _PRODUCE, settings + partition + batch)
        # The error code follows the topic count, the topic's name, the partition count and the index.
        check_code(topic, struct.unpack_from(">4x8xh", response, len(string(topic)))[0])


def ask_broker(server: ClusterServer, broker_id: int, api: tuple[int, int], body: bytes) -> bytes:
    """Send a Kafka request to a broker, and return the body of the response.

    The request leaves from the host of an instance that is neither down nor paused.
    """
    with server.locked() as execution:
        instance = next((host.index for host in execution.hosts if host.running and not host.paused), 0)
    # The correlation id is 0. The first 8 bytes of the response are its size and that id.
    request = struct.pack(">hhi", *api, 0) + string(OWN_CLIENT_ID) + body
    return server.ask(instance, broker_id, struct.pack(">i", len(request)) + request, _ATTEMPT_S)[8:]


def topics_of(execution: WireExecution) -> list[Topic]:
    """Return the topics that exist, without Kafka's own."""
    images = [broker.image for broker in execution.cluster.running_brokers().values()]
    topics: dict[str, Topic] = {}
    for image in images:
        for name in image.topics:
            partitions = list(image.topic_partitions(image.topics[name]))
            if partitions and name not in INTERNAL_TOPICS:
                configs = {key[2]: value for key, value in sorted(image.configs.items()) if key[:2] == ("topic", name)}
                topics[name] = Topic(name, len(partitions), len(partitions[0].replicas), configs)
    return [topics[name] for name in sorted(topics)]


def why_unknown(server: ClusterServer, expected: Expectations, topic: str) -> str | None:
    """Return why the topic's name looks misspelt: it has never existed, and no pipeline has it."""
    with server.locked() as execution:
        known = {topic_of(partition) for partition in partitions_so_far(execution)}
        known.update(execution.view.topics())
    known.update(expected.topics)
    if topic in known:
        return None
    near = nearest(topic, sorted(known))
    advice = f"did you mean {near[0]}?" if near else "if it may stay empty, add it to topics="
    return f"the test read the records of {topic!r:.60}, but there was never such a topic; {advice}"


def read_topic(server: ClusterServer, topic: str) -> list[Record]:
    """Return the committed records, partition after partition. Raises InputError if one stays without a leader."""
    return [
        Record(
            record.key,
            record.value,
            [(name.decode(errors="replace"), value) for name, value in record.headers],
            index,
            offset,
        )
        for index, offset, record in read_client_records(server, topic)
    ]


def read_client_records(server: ClusterServer, topic: str) -> list[tuple[int, int, ClientRecord]]:
    """Return (partition, offset, record) for the committed records of a topic, as their producers encoded them."""

    def read() -> list[tuple[int, int, ClientRecord]]:
        with server.locked() as execution:
            if not execution.view.running_brokers():
                raise LookupError("no broker is running")
            logs = [
                list(execution.committed_batches(f"{topic}-{index}")) for index in range(execution.view.topics()[topic])
            ]
        return [
            (index, offset, record)
            for index, log in enumerate(logs)
            for batch in without_undecided_and_aborted(log)
            for offset, record in _records_of(execution, batch)
        ]

    return with_retries(server, topic, read)


def without_undecided_and_aborted(log: list[RecordBatch]) -> list[RecordBatch]:
    """Return the batches whose records a consumer with read_committed gets."""
    kept, is_committed = [], dict[int, bool]()
    for batch in reversed(log):
        if batch.marker is not None:
            is_committed[batch.producer_id] = batch.marker.committed
        elif not batch.is_transactional or is_committed.get(batch.producer_id):
            kept.append(batch)
    return kept[::-1]


def _records_of(execution: WireExecution, batch: RecordBatch) -> Iterator[tuple[int, ClientRecord]]:
    """Yield the offsets and the records of a batch, without those that compaction has removed (`is_thinned`).

    A simulated log holds only a name for the client's bytes, and the execution has the bytes.
    """
    if not batch.payload:
        return
    left = {record.offset for record in batch.records}
    for offset, record in enumerate(execution.records_of(batch.payload.name), batch.base_offset):
        if not batch.is_thinned or offset in left:
            yield offset, record


def _batches(records: list[ClientRecord], batch_bytes: int = _BATCH_BYTES) -> Iterator[list[ClientRecord]]:
    batch, size = list[ClientRecord](), 0
    for record in records:
        record_bytes = sum(len(part or b"") for pair in ((record.key, record.value), *record.headers) for part in pair)
        if batch and (len(batch) == _BATCH_RECORDS or size + record_bytes > batch_bytes):
            yield batch
            batch, size = [], 0
        batch.append(record._replace(offset_delta=len(batch)))
        size += record_bytes
    yield batch


def with_retries[T](
    server: ClusterServer, topic: str, attempt: Callable[[], T], is_over: threading.Event | None = None
) -> T:
    """Repeat an attempt after LookupError or OSError: for a minute, or until `is_over`. Then raise InputError."""
    deadline = server.monotonic_s() + _PATIENCE_S
    while True:
        try:
            return attempt()
        except (LookupError, OSError) as error:
            gives_up = server.monotonic_s() > deadline if is_over is None else is_over.is_set()
            if gives_up:
                raise InputError(
                    f"topic {topic}: not available for {_PATIENCE_S} s: {error}; end the faults first"
                ) from None
        server.sleep(_BACKOFF_S)


def check_code(topic: str, code: int) -> None:
    """Raise LookupError for the code of a retriable error, and InputError for that of a final one."""
    error = error_names()[code]
    if error in _FINAL_ERRORS:
        raise InputError(f"topic {topic}: the cluster refused the records with {error}")
    if error is not None:
        raise LookupError(error)


def string(text: str) -> bytes:
    """Encode ASCII text as a STRING of Kafka's protocol."""
    return struct.pack(">h", len(text)) + text.encode()


def _bytes(data: Data) -> bytes | None:
    if not isinstance(data, Data):
        raise InputError(f"{data!r:.60}: a key, a value or a header must be bytes, text or None")
    return data.encode() if isinstance(data, str) else data
