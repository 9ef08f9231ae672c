"""ListOffsets (2), OffsetForLeaderEpoch (23) and DeleteRecords (21).

A call is one request at a simulated broker, which the handler translates for the model's replicas. `Named` is a
partition as the client named it. In `@api`, `errors` lists what a fault may inject, and `_as_sent` leaves out an error
that Kafka could not give this request.
"""

from collections import Counter
from dataclasses import replace
from typing import Any

from fencepost.harness.wire.broker.api import TOPIC_DENIED, Errors, RequestContext, api
from fencepost.harness.wire.broker.call import Call, Refusal
from fencepost.harness.wire.broker.partitions import OF_LEADER, Named, by_topic, lookup_error, named
from fencepost.harness.wire.codec import batches
from fencepost.harness.wire.codec.reader import Message
from fencepost.harness.wire.codec.writer import Values
from fencepost.harness.wire.requests.fetch import encoded_batch
from fencepost.histories.group_partitions import INTERNAL_TOPICS
from fencepost.model.protocol import errors
from fencepost.model.protocol.data import (
    EARLIEST,
    EARLIEST_LOCAL,
    EARLIEST_PENDING_UPLOAD,
    LATEST,
    LATEST_TIERED,
    MAX_TIMESTAMP,
    DeleteRecordsRequest,
    ListOffsetsRequest,
    ListOffsetsResponse,
    OffsetsForLeaderEpochRequest,
)

#: The first version of each special timestamp.
_SINCE = {LATEST: 1, EARLIEST: 1, MAX_TIMESTAMP: 7, EARLIEST_LOCAL: 8, LATEST_TIERED: 9, EARLIEST_PENDING_UPLOAD: 11}
_NOT_AVAILABLE_VERSION = 5


def _as_sent(asked: RequestContext, error: str) -> str | None:
    """Return the injected error, or None if Kafka could not send it for this request.

    A new leader withholds only the latest offset (KIP-207).
    """
    are_latest = all(partition.timestamp == LATEST for topic in asked.request.topics for partition in topic.partitions)
    return error if are_latest or error != errors.OFFSET_NOT_AVAILABLE else None


_ERRORS = Errors(before=(*OF_LEADER, errors.OFFSET_NOT_AVAILABLE), as_sent=_as_sent, final=TOPIC_DENIED)


@api(2, "ListOffsets", versions=(1, 11), records=[], errors=_ERRORS)
def handle(call: Call) -> None:
    """Respond with an offset for each partition. A partition that is named twice is refused."""
    asked = [
        (named(call, topic, partition.partition_index), partition)
        for topic in call.request.topics
        for partition in topic.partitions
    ]
    times = Counter(partition for partition, _ in asked)

    def values_of(partition: Named, wanted: Message) -> Values:
        if times[partition] > 1:
            return {"error_code": errors.INVALID_REQUEST}
        if wanted.timestamp < 0 and call.version < _SINCE.get(wanted.timestamp, call.version + 1):
            return {"error_code": errors.UNSUPPORTED_VERSION}
        return _offset(call, partition, wanted)

    call.respond(topics=by_topic(dict(asked), values_of))


def _offset(call: Call, partition: Named, wanted: Message) -> Values:
    time = wanted.timestamp
    model_time = call.context.log_time_us(time) if time >= 0 else time
    request = ListOffsetsRequest(
        *partition.key,
        model_time,
        max(-1, wanted.get("current_leader_epoch", -1)),
        call.principal,
        bool(call.request.get("isolation_level")),
    )
    response: ListOffsetsResponse = call.ask_now(request)
    if response.error == errors.OFFSET_NOT_AVAILABLE and call.version < _NOT_AVAILABLE_VERSION:
        response = replace(response, error=errors.LEADER_NOT_AVAILABLE)
    if response.error is not None:
        return {"error_code": response.error}
    if response.batch is None:
        return {"offset": response.offset, "leader_epoch": response.leader_epoch}
    # The model has found only the batch. Find the first record in it that reaches the time.
    data = encoded_batch(call, response.batch)
    header = batches.read_header(data)
    time_ms = header.max_timestamp_ms if time == MAX_TIMESTAMP else time
    for record in batches.read_records(data, call.context.limits.decompressed_bytes):
        offset = header.base_offset + record.offset_delta
        record_ms = header.max_timestamp_ms if header.attributes & batches.LOG_APPEND_TIME else record.timestamp_ms
        if record_ms >= time_ms and offset >= response.offset:
            return {"offset": offset, "timestamp": record_ms, "leader_epoch": response.leader_epoch}
    # The records of this batch that reach the time have been deleted.
    return {"offset": header.base_offset + header.last_offset_delta + 1, "leader_epoch": response.leader_epoch}


@api(23, "OffsetForLeaderEpoch", versions=(2, 4), records=[], errors=Errors(before=OF_LEADER, final=TOPIC_DENIED))
def handle_leader_epoch(call: Call) -> None:
    """Respond with the end offset of an epoch in each partition."""
    requests: dict[Named, OffsetsForLeaderEpochRequest | Refusal] = {}
    for topic in call.request.topics:
        for asked_partition in topic.partitions:
            partition = named(call, topic, asked_partition.partition)
            requests[partition] = lookup_error(call, partition, "DESCRIBE") or OffsetsForLeaderEpochRequest(
                *partition.key, -1, max(-1, asked_partition.current_leader_epoch), asked_partition.leader_epoch
            )
    call.ask_all(requests, _respond_leader_epoch)


def _respond_leader_epoch(call: Call, responses: dict[Named, Any]) -> None:
    def values_of(_: Named, response: Any) -> Values:
        if response.error:
            return {"error_code": response.error}
        return {"leader_epoch": response.leader_epoch, "end_offset": response.end_offset}

    call.respond(topics=by_topic(responses, values_of, ("topic", "partitions", "partition")))


@api(21, "DeleteRecords", versions=(0, 2), records=[])
def handle_delete_records(call: Call) -> None:
    """Raise the log start offset of each partition."""
    requests: dict[Named, DeleteRecordsRequest | Refusal] = {}
    for topic in call.request.topics:
        for entry in topic.partitions:
            partition = Named(topic.name, entry.partition_index)
            requests[partition] = lookup_error(call, partition, "DELETE") or (
                Refusal(errors.INVALID_TOPIC_EXCEPTION)
                if topic.name in INTERNAL_TOPICS
                else DeleteRecordsRequest(*partition.key, entry.offset, call.request.timeout * 1000, call.principal)
            )
    call.ask_all(requests, _respond_delete_records)


def _respond_delete_records(call: Call, responses: dict[Named, Any]) -> None:
    def values_of(_: Named, response: Any) -> Values:
        return {"error_code": response.error, "low_watermark": getattr(response, "low_watermark", -1)}

    call.respond(topics=by_topic(responses, values_of))
