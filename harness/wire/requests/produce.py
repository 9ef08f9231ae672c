"""Produce (0). Source: KafkaApis.handleProduceRequest, UnifiedLog.analyzeAndValidateRecords, LogValidator.

`handle` validates each partition's batch as Kafka does. A valid batch goes to the model of the broker, which appends
and replicates it. An invalid one gets a `Refusal`, an error that needs no model. `_respond` joins both kinds of result
into one response.

The history gets an operation `app-produce` for each batch: `_batches` gives its invocation, and `_outcome` its
completion. The response field `_outcomes` serves only that, and is not sent. `_ERRORS` lists the errors that a fault
may inject.
"""

from collections.abc import Iterator
from typing import Any

from fencepost.harness.wire.broker.api import (
    TOPIC_DENIED,
    TRANSACTION_DENIED,
    Described,
    Errors,
    Outcome,
    RequestContext,
    Sent,
    api,
)
from fencepost.harness.wire.broker.call import Call, Refusal
from fencepost.harness.wire.broker.operations import FENCED
from fencepost.harness.wire.broker.partitions import (
    OF_LEADER,
    Named,
    by_topic,
    current_leader,
    lookup_error,
    named,
    unknown_topic_error,
)
from fencepost.harness.wire.broker.settings import topic_config
from fencepost.harness.wire.broker.shared import SharedContext
from fencepost.harness.wire.codec import batches
from fencepost.harness.wire.codec.batches import BatchHeader, ClientRecord, InvalidRecordsError
from fencepost.harness.wire.codec.compression import NAMED_CODECS, ZSTD, DecompressionError, TooLargeError
from fencepost.harness.wire.codec.reader import Message
from fencepost.harness.wire.codec.writer import Values
from fencepost.histories.event import FAIL, INFO, OK
from fencepost.histories.group_partitions import INTERNAL_TOPICS
from fencepost.model.client.classification import PRODUCE, is_definite
from fencepost.model.configuration.modelled import NEVER
from fencepost.model.protocol import errors
from fencepost.model.protocol.data import ProduceRequest
from fencepost.model.protocol.records import Payload
from fencepost.nemesis.kinds.protocol import Fail

INVALID_RECORD = "INVALID_RECORD"
_TOO_LARGE = "MESSAGE_TOO_LARGE"
_WRONG_TIME = "INVALID_TIMESTAMP"
_DECOMPRESSED = "max.decompressed.message.bytes"
_NO_TIMESTAMP = -1
#: The first version with KAFKA_STORAGE_ERROR.
_STORAGE_VERSION = 4
#: The first versions with zstd, with the leader in an error (KIP-951), with TRANSACTION_ABORTABLE, and with
#: transaction protocol 2.
_ZSTD_VERSION, _LEADER_VERSION, _ABORTABLE_VERSION, _TRANSACTION_2_VERSION = 7, 10, 11, 12


class _RefusedError(Exception):
    """A batch is invalid.

    records: the positions of the records that cause this.
    """

    def __init__(self, error: str, message: str | None = None, records: tuple[int, ...] = ()) -> None:
        self.refusal = Refusal(error, message, records)


def _batches(request: Message, context: SharedContext) -> Iterator[Described]:
    """Describe each batch, and give it its name in the field `batch`."""
    for topic in request.topic_data:
        for partition in topic.partition_data:
            partition.batch = f"b{len(context.batches)}"
            data = context.batches[partition.batch] = partition.records or b""
            # A batch that is too short is recorded too. The padding makes its missing fields -1.
            header = batches.read_header(data.ljust(batches.HEADER_BYTES, b"\xff"))
            producer = [header.producer_id, header.producer_epoch, header.base_sequence]
            value = {
                "batch": partition.batch,
                "count": header.record_count,
                "acks": request.acks,
                "producer": producer if header.producer_id >= 0 else None,
                "transactional_id": request.transactional_id,
                "timeout_ms": request.timeout,
            }
            yield f"{context.name_in(topic)}-{partition.index}", value


def _outcome(value: Values, response: Values) -> Outcome:
    if value["acks"] == 0:
        return Outcome(OK, None, {"base_offset": None})
    # If the request names a partition twice, Kafka takes only the last batch.
    outcome: Outcome = response["_outcomes"].get(value["batch"], Outcome(FAIL, errors.INVALID_REQUEST))
    return outcome


def _as_sent(asked: RequestContext, error: str) -> str | None:
    """Return the error that Kafka would send this request in place of an injected one, or None if it cannot occur."""
    request, version = asked.request, asked.version
    if asked.is_applied or error == errors.NOT_ENOUGH_REPLICAS:  # only acks=all waits for the followers
        return error if request.acks == -1 else None
    if error == errors.CONCURRENT_TRANSACTIONS:  # in protocol 2 the write adds its partition to the transaction
        return error if request.transactional_id and version >= _TRANSACTION_2_VERSION else None
    if error in TRANSACTION_DENIED:
        return error if request.transactional_id else None
    if error == errors.UNKNOWN_TOPIC_OR_PARTITION:
        return unknown_topic_error(request.topic_data)
    if error == errors.KAFKA_STORAGE_ERROR:
        return error if version >= _STORAGE_VERSION else errors.NOT_LEADER_OR_FOLLOWER
    return error


_ERRORS = Errors(
    before=(*OF_LEADER, errors.NOT_ENOUGH_REPLICAS, errors.CONCURRENT_TRANSACTIONS),
    after=(errors.NOT_ENOUGH_REPLICAS_AFTER_APPEND, errors.REQUEST_TIMED_OUT, errors.NOT_LEADER_OR_FOLLOWER),
    as_sent=_as_sent,
    abortable=(*TOPIC_DENIED, _TOO_LARGE),
    final=(*TOPIC_DENIED, _TOO_LARGE, *TRANSACTION_DENIED),
)


@api(
    0,
    "Produce",
    versions=(3, 13),
    records=[Sent("app-produce", _batches, _outcome)],
    errors=_ERRORS,
)
def handle(call: Call) -> None:
    """Append each partition's batch. Without acks there is no response, and an error closes the connection."""
    sent = {
        named(call, topic, partition.index): partition
        for topic in call.request.topic_data
        for partition in topic.partition_data
    }
    requests: dict[Named, ProduceRequest | Refusal] = {}
    for partition, data in sent.items():
        try:
            requests[partition] = lookup_error(call, partition, "WRITE") or _request(call, partition, data)
        except _RefusedError as error:
            requests[partition] = error.refusal
    if call.request.transactional_id is None and any(map(_is_transactional, sent.values())):
        requests = dict.fromkeys(requests, Refusal(errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED))
    call.report(
        "producing", [partition.topic for partition, request in requests.items() if isinstance(request, ProduceRequest)]
    )
    call.ask_all(requests, _respond, sent, requests)


def _is_transactional(data: Message) -> bool:
    batch = data.records or b""
    return len(batch) >= batches.HEADER_BYTES and bool(batches.read_header(batch).attributes & batches.TRANSACTIONAL)


def _request(call: Call, partition: Named, data: Message) -> ProduceRequest:
    """Return the model's request for a batch. Raises _RefusedError."""
    request, batch = call.request, _only_batch(data.records or b"")
    header = batches.read_header(batch)
    if header.attributes & batches.CODEC_BITS == ZSTD and call.version < _ZSTD_VERSION:
        raise _RefusedError("UNSUPPORTED_COMPRESSION_TYPE")
    # With acks=0 the model would not respond, but we need its error. Acks=1 is the same in everything else.
    append = ProduceRequest(
        topic=partition.key[0],
        partition=partition.key[1],
        values=(),
        acks=request.acks or 1,
        timeout_us=0 if call.fails_unreplicated(partition.topic) else max(0, request.timeout) * 1000,
        principal=call.principal,
        producer_id=max(-1, header.producer_id),
        producer_epoch=header.producer_epoch,
        base_sequence=header.base_sequence,
        transactional_id=request.transactional_id if _is_transactional(data) else None,
        transaction_version=2 if call.version >= _TRANSACTION_2_VERSION else 1,
    )
    if request.acks not in (-1, 0, 1):
        raise _RefusedError("INVALID_REQUIRED_ACKS")
    if partition.topic in INTERNAL_TOPICS:
        raise _RefusedError(errors.INVALID_TOPIC_EXCEPTION, f"{partition.topic} is an internal topic")
    if not call.broker.replica_manager.is_leader(partition.name):
        raise _RefusedError(call.broker.replica_manager.missing_error(*partition.key))
    _check_header(call, partition.topic, batch, header)
    records = _records(call, batch, header)
    _check_sticky_errors(call, partition.topic, records)
    settings = call.broker.replica_manager.log_settings.of(partition.topic)
    if header.attributes & batches.CODEC_BITS and (most := topic_config(call, partition.topic, _DECOMPRESSED)):
        are_larger = [len(record.key or b"") + len(record.value or b"") > int(most) for record in records]
        _check_records(INVALID_RECORD, f"is larger than {_DECOMPRESSED}", are_larger)
    if settings.compacts:
        _check_records(
            INVALID_RECORD, "has no key, and the topic is compacted", [record.key is None for record in records]
        )
    # The topic may become a compacted one later.
    append.keys = tuple(record.key for record in records)
    append.values = tuple(None if record.value is None else "" for record in records)
    batch, max_timestamp_ms = _with_timestamps(call, partition.topic, batch, records)
    batch = _with_codec(call, partition.topic, batch)
    if len(batch) > settings.segment_bytes:
        raise _RefusedError("RECORD_LIST_TOO_LARGE", "the batch is larger than segment.bytes")
    has_timestamps = max_timestamp_ms != _NO_TIMESTAMP
    time_us = call.context.log_time_us(max_timestamp_ms) if has_timestamps else call.node.wall_us
    append.payload = Payload(data.batch, batch, len(records), time_us, has_timestamps)
    return append


def _check_sticky_errors(call: Call, topic: str, records: list[ClientRecord]) -> None:
    for active in call.hitting(Fail.name):
        is_due = active.fault.sticky and active.fault.subject in (None, topic)
        if is_due and call.context.refused_records.is_among(active, topic, records):
            active.meet()
            raise _RefusedError(active.fault.error or "")


def _only_batch(data: bytes) -> bytes:
    """Return the one batch that a partition's data must have. An incomplete batch at the end is ignored."""
    found: list[bytes] = []
    while len(data) >= batches.LOG_OVERHEAD_BYTES and len(found) < 2:
        size = batches.LOG_OVERHEAD_BYTES + int.from_bytes(data[8 : batches.LOG_OVERHEAD_BYTES], signed=True)
        if size < batches.MIN_OLD_BATCH_BYTES or (
            len(data) > batches.MAGIC_POSITION and data[batches.MAGIC_POSITION] > batches.MAGIC
        ):
            raise _RefusedError(errors.CORRUPT_MESSAGE)
        if size > len(data):
            break
        found.append(data[:size])
        data = data[size:]
    if len(found) != 1 or found[0][batches.MAGIC_POSITION] != batches.MAGIC:
        raise _RefusedError(INVALID_RECORD, "a partition's data must be exactly one batch of message format 2")
    if len(found[0]) < batches.HEADER_BYTES:
        raise _RefusedError(errors.UNKNOWN_SERVER_ERROR, "the batch is shorter than its header")
    return found[0]


def _check_header(call: Call, topic: str, batch: bytes, header: BatchHeader) -> None:
    if header.base_offset != 0:
        raise _RefusedError(INVALID_RECORD, "the base offset of a producer's batch must be 0")
    if len(batch) > int(topic_config(call, topic, "max.message.bytes")):
        raise _RefusedError(_TOO_LARGE)
    if not batches.has_valid_checksum(batch):
        raise _RefusedError(errors.CORRUPT_MESSAGE)
    if header.record_count <= 0 or header.record_count != header.last_offset_delta + 1:
        raise _RefusedError(INVALID_RECORD, "a batch needs at least one record, and one offset for each record")
    if header.attributes & batches.CONTROL:
        raise _RefusedError(INVALID_RECORD, "a client must not write control records")
    if header.producer_id >= 0 and header.base_sequence < 0:
        raise _RefusedError(INVALID_RECORD, "a batch with a producer id needs a sequence number")


def _records(call: Call, batch: bytes, header: BatchHeader) -> list[ClientRecord]:
    limit = call.context.limits.decompressed_bytes
    try:
        if header.record_count > batches.MAX_RECORDS:
            raise TooLargeError
        records = batches.read_records(batch, limit)
    except TooLargeError:
        message = f"a batch had more than {batches.MAX_RECORDS:,} records or {limit:,} bytes after decompression"
        call.context.note_gap(message)
        raise _RefusedError(_TOO_LARGE, message) from None
    except DecompressionError as error:
        raise _RefusedError(errors.UNKNOWN_SERVER_ERROR, f"the batch cannot be decompressed: {error}") from None
    except InvalidRecordsError as error:
        raise _RefusedError(INVALID_RECORD, str(error)) from None
    is_compressed = header.attributes & batches.CODEC_BITS
    if is_compressed and any(record.offset_delta != position for position, record in enumerate(records)):
        raise _RefusedError(errors.UNKNOWN_SERVER_ERROR, "the offsets in a compressed batch must count from 0")
    return records


def _check_records(error: str, problem: str, are_wrong: list[bool]) -> None:
    if any(are_wrong):
        wrong = tuple(position for position, is_wrong in enumerate(are_wrong) if is_wrong)
        raise _RefusedError(error, f"record {wrong[0]} of the batch {problem}", wrong)


def _with_codec(call: Call, topic: str, batch: bytes) -> bytes:
    """Return the batch with the topic's compression.type. It must still fit."""
    codec = NAMED_CODECS.get(topic_config(call, topic, "compression.type"))
    if codec is None:
        return batch
    batch = batches.recompressed(batch, codec, call.context.limits.decompressed_bytes)
    if len(batch) > int(topic_config(call, topic, "max.message.bytes")):
        raise _RefusedError(_TOO_LARGE)
    return batch


def _timestamp_limit_ms(call: Call, topic: str, name: str) -> int:
    """Return how far a record's timestamp may be before or after the broker's time.

    Before Kafka 4.0, an older setting counts for a side that has no limit of its own (KIP-937).
    """
    limit_ms = int(topic_config(call, topic, name))
    both_ms = topic_config(call, topic, "message.timestamp.difference.max.ms")
    return int(both_ms) if both_ms and limit_ms == NEVER else limit_ms


def _with_timestamps(call: Call, topic: str, batch: bytes, records: list[ClientRecord]) -> tuple[bytes, int]:
    """Check the records' times. Return the batch with the topic's timestamp type and its maximum timestamp."""
    header, now_ms = batches.read_header(batch), call.context.real_ms(call.node.wall_us)
    if topic_config(call, topic, "message.timestamp.type") == "LogAppendTime":
        are_marked = [bool(header.attributes & batches.LOG_APPEND_TIME)] * len(records)
        _check_records(_WRONG_TIME, "has the timestamp type LogAppendTime, which only a broker may set", are_marked)
        wanted = header._replace(attributes=header.attributes | batches.LOG_APPEND_TIME, max_timestamp_ms=now_ms)
    else:
        first_ms = max(-(1 << 63), now_ms - _timestamp_limit_ms(call, topic, "message.timestamp.before.max.ms"))
        last_ms = min((1 << 63) - 1, now_ms + _timestamp_limit_ms(call, topic, "message.timestamp.after.max.ms"))
        times_ms = [record.timestamp_ms for record in records]
        are_outside = [not first_ms <= time_ms <= last_ms and time_ms != _NO_TIMESTAMP for time_ms in times_ms]
        _check_records(_WRONG_TIME, "has a timestamp outside the topic's range", are_outside)
        wanted = header._replace(
            attributes=header.attributes & ~batches.LOG_APPEND_TIME, max_timestamp_ms=max(_NO_TIMESTAMP, *times_ms)
        )
    if wanted != header:
        batch = batches.assembled(wanted, batch[batches.HEADER_BYTES :])
    return batch, wanted.max_timestamp_ms


def _respond(call: Call, responses: dict[Named, Any], sent: dict[Named, Message], requests: dict[Named, Any]) -> None:
    if call.request.acks == 0:
        if any(response.error for response in responses.values()):
            call.hang_up()
        else:
            call.end()
        return
    endpoints: dict[int, Values] = {}
    outcomes: dict[str, Outcome] = {}

    def values_of(partition: Named, response: Any) -> Values:
        if response.error is None:
            outcomes[sent[partition].batch] = Outcome(OK, None, {"base_offset": response.base_offset})
            return _success(call, partition, requests[partition], response.base_offset)
        values = _error(call, partition, response, endpoints)
        error = values["error_code"]
        is_failed = isinstance(response, Refusal) or error in FENCED or is_definite(PRODUCE, error)
        outcomes[sent[partition].batch] = Outcome(FAIL if is_failed else INFO, error)
        return values

    topics = by_topic(responses, values_of, ("name", "partition_responses", "index"))
    written = call.points["acknowledged"] = [
        written.topic for written, response in responses.items() if not response.error
    ]
    call.points["acknowledged-in-transaction"] = written if call.request.transactional_id else []
    call.respond(responses=topics, node_endpoints=tuple(endpoints.values()), _outcomes=outcomes)


def _success(call: Call, partition: Named, request: ProduceRequest, base_offset: int) -> Values:
    """Return a partition's response to a successful append.

    Like Kafka, give a duplicate the timestamp of its first copy, whatever the topic's timestamp type is.
    """
    replica = call.broker.replica_manager.partitions.get(partition.name)
    producer = None if replica is None else replica.log.producers.entries.get(request.producer_id)
    copies = (
        [] if producer is None else [batch.payload for batch in producer.batches if batch.base_offset == base_offset]
    )
    stored = copies[0] if copies else request.payload
    assert stored is not None
    header = batches.read_header(stored.data)
    has_time = stored is not request.payload or header.attributes & batches.LOG_APPEND_TIME
    return {
        "error_code": None,
        "base_offset": base_offset,
        "log_append_time": header.max_timestamp_ms if has_time else -1,
        "log_start_offset": -1 if replica is None else replica.log.start_offset,
    }


def _error(call: Call, partition: Named, response: Any, endpoints: dict[int, Values]) -> Values:
    error, replica = response.error, call.broker.replica_manager.partitions.get(partition.name)
    if error == errors.TRANSACTION_ABORTABLE and call.version < _ABORTABLE_VERSION:
        error = errors.INVALID_TXN_STATE
    values = {"error_code": error, "base_offset": -1}
    if error == errors.NOT_LEADER_OR_FOLLOWER and call.version >= _LEADER_VERSION:
        return {**values, **current_leader(call, partition, endpoints)}
    if isinstance(response, Refusal):
        wrong = [{"batch_index": record, "batch_index_error_message": response.message} for record in response.records]
        return {**values, "error_message": response.message, "record_errors": wrong}
    return {**values, "log_start_offset": -1 if replica is None else replica.log.start_offset}
