"""Fetch (1) by a consumer. Source: KafkaApis.handleFetchRequest, ReplicaManager.fetchMessages, DelayedFetch.

A call is one request at a simulated broker. In `@api`, `records` lists the operations that the history gets; response
fields that begin with `_` serve only those. `errors` lists what a fault may inject, and `_as_sent` adapts such an error
to the request. A fetch session (KIP-227) remembers a consumer's partitions, so that later fetches name only changes.

Not modelled: fetching from followers. The records of internal topics are the model's own, written as text.
"""

import struct
from collections.abc import Iterator
from dataclasses import replace
from typing import Any

from fencepost.harness.wire.broker.api import (
    TOPIC_DENIED,
    Described,
    Errors,
    Received,
    RequestContext,
    api,
)
from fencepost.harness.wire.broker.call import Call, Refusal
from fencepost.harness.wire.broker.fetch_sessions import (
    OPENING,
    SESSION_ERRORS,
    WRONG_EPOCH,
    FetchSession,
    Place,
    is_incremental,
    next_epoch,
    wanted_by,
)
from fencepost.harness.wire.broker.partitions import OF_LEADER, Named, by_topic, current_leader, lookup_error, named
from fencepost.harness.wire.codec import batches
from fencepost.harness.wire.codec.batches import BatchHeader, ClientRecord
from fencepost.harness.wire.codec.compression import ZSTD
from fencepost.harness.wire.codec.reader import Message
from fencepost.harness.wire.codec.writer import Values
from fencepost.model.kernel.scheduler import Timer, cancel
from fencepost.model.protocol import errors
from fencepost.model.protocol.data import FetchRequest, FetchResponse
from fencepost.model.protocol.records import RecordBatch
from fencepost.nemesis.kinds.protocol import EvictFetchSessions

#: The first versions with KAFKA_STORAGE_ERROR, with zstd, and with the leader in an error (KIP-951).
_STORAGE_VERSION, _ZSTD_VERSION, _LEADER_VERSION = 6, 10, 16
_MOVED = (errors.NOT_LEADER_OR_FOLLOWER, errors.FENCED_LEADER_EPOCH)


def _partitions_of(response: Values) -> Iterator[tuple[str, Values]]:
    """Yield all partitions that were read, also those that an incremental response leaves out."""
    for topic in (*response.get("responses", ()), *response.get("_omitted", ())):
        for partition in topic["partitions"]:
            yield f"{topic['topic']}-{partition['partition_index']}", partition


def _reads(request: Message, response: Values) -> Iterator[Described]:
    for key, partition in _partitions_of(response):
        if partition.get("_batches"):
            aborted = partition["aborted_transactions"] or ()
            value = {
                "offset": partition["_offset"],
                "read_committed": bool(request.isolation_level),
                "batches": [
                    [batch_name(batch), batch.base_offset, batch.end_offset] for batch in partition["_batches"]
                ],
                "aborted": [[transaction["producer_id"], transaction["first_offset"]] for transaction in aborted],
            }
            yield key, value


def batch_name(batch: RecordBatch) -> str | None:
    """Return the name of a batch in the history."""
    if batch.marker is not None:
        return "commit" if batch.marker.committed else "abort"
    return None if batch.payload is None else batch.payload.name


def _waits(_: Message, response: Values) -> Iterator[Described]:
    """Yield the partitions that a connection fetches for the first time, and that have nothing to return."""
    for key, partition in _partitions_of(response):
        if partition.get("_is_first") and not partition["_batches"]:
            yield key, {"offset": partition["_offset"]}


def _as_sent(asked: RequestContext, error: str) -> str | None:
    request = asked.request
    epochs = [partition.get("current_leader_epoch", -1) for partition in request.wanted.values()]
    if error in SESSION_ERRORS:
        return error if is_incremental(request) else None
    if error == errors.UNKNOWN_TOPIC_OR_PARTITION:
        return errors.UNKNOWN_TOPIC_ID if any(place.topic_id for place in request.wanted) else error
    if error == errors.UNKNOWN_LEADER_EPOCH:  # the client knows an election that the broker has not seen yet
        return error if min(epochs, default=-1) > 0 else None
    if error == errors.FENCED_LEADER_EPOCH:
        return error if min(epochs, default=-1) >= 0 else None
    is_unknown = error == errors.KAFKA_STORAGE_ERROR and asked.version < _STORAGE_VERSION
    return errors.NOT_LEADER_OR_FOLLOWER if is_unknown else error


_RECORDS = (Received("app-fetch", _reads), Received("app-wait", _waits))
_ERRORS = Errors(
    before=(*OF_LEADER, errors.UNKNOWN_LEADER_EPOCH, errors.FENCED_LEADER_EPOCH, *SESSION_ERRORS),
    as_sent=_as_sent,
    final=TOPIC_DENIED,
)


@api(1, "Fetch", versions=(4, 18), records=_RECORDS, errors=_ERRORS)
def handle(call: Call) -> None:
    """Respond when there are `min_bytes` or an error, or after `max_wait`."""
    connection = call.frame.session
    # A throttled fetch gets an empty response. The next one is exempt, so that the consumer still advances.
    connection.was_throttled = call.throttle(is_exempt=connection.was_throttled) > 0
    session = _session_of(call)
    if isinstance(session, str):
        call.respond(error_code=session)
    elif connection.was_throttled:
        call.respond(session_id=session.id if session else 0)
    else:
        _Fetch(call, session).read(call)


def _session_of(call: Call) -> FetchSession | str | None:
    """Return the session that an incremental fetch continues, an error, or None. A full fetch closes its session."""
    sessions, request = call.process.fetch_sessions, call.request
    session_id = request.get("session_id", 0)
    error = call.injected_error_among(SESSION_ERRORS) if "session_id" in vars(request) else None
    if error is not None or not is_incremental(request):
        sessions.close(session_id)
        return error
    eviction = next(call.hitting(EvictFetchSessions.name), None)
    if eviction is not None and sessions.get(session_id) is not None:
        sessions.close(session_id)
        eviction.meet()
    return sessions.resume(request, call.version, call.node.now_us)


class _Fetch:
    """A fetch that reads its partitions again whenever one of them changes, until it can respond.

    session: the fetch session that it continues.
    """

    def __init__(self, call: Call, session: FetchSession | None) -> None:
        self._call, self._session = call, session
        wanted = session.wanted if session else wanted_by(call.request)
        self._places = {self._named(place): place for place in wanted}
        self._wanted = {partition: wanted[place] for partition, place in self._places.items()}
        self._deadline_us = call.node.now_us + call.request.max_wait * 1000
        self._timer: Timer | None = None
        #: partition -> the start of the batch in which its byte limit falls
        self._tails: dict[Named, bytes] = {}

    def _named(self, place: Place) -> Named:
        partition = named(self._call, Message(topic=place.topic, topic_id=place.topic_id), place.number)
        is_known = self._session is not None and place.topic_id in self._session.known_ids
        return partition._replace(is_unknown_id=False) if is_known else partition

    def read(self, call: Call) -> None:
        self._stop_waiting()
        self._tails.clear()
        responses: dict[Named, Any] = {}
        left_bytes = max_bytes = min(call.request.max_bytes, int(call.context.properties["fetch.max.bytes"]))
        for partition, wanted in self._wanted.items():
            limit_bytes = min(left_bytes, wanted.partition_max_bytes)
            refusal = lookup_error(call, partition, "READ")
            response = refusal or self._read_partition(partition, wanted, limit_bytes, is_first=left_bytes == max_bytes)
            responses[partition] = response
            if isinstance(response, FetchResponse) and response.batches:
                whole_bytes = sum(batch.size_bytes for batch in response.batches)
                self._tails[partition] = self._tail(partition, response.batches[-1], limit_bytes - whole_bytes)
                left_bytes -= whole_bytes + len(self._tails[partition])
        # A partition that the broker's metadata lacks does not end the wait for the others.
        served = [response for response in responses.values() if not isinstance(response, Refusal)]
        if (
            not served
            or call.node.now_us >= self._deadline_us
            or max_bytes - left_bytes >= call.request.min_bytes
            or any(response.error or response.diverging for response in served)
            or any(response.local_start_offset and response.batches for response in served)  # from the store
        ):
            self._respond(responses)
            return
        self._timer = call.node.schedule(self._deadline_us - call.node.now_us, call.run, self.read)
        for partition in self._wanted:
            call.process.watchers.setdefault(partition.key, {})[call] = self._wake

    def _read_partition(self, partition: Named, wanted: Message, max_bytes: int, is_first: bool) -> FetchResponse:
        """Read up to `max_bytes`. Only the first batch of the whole response may be larger (KIP-74)."""
        call = self._call
        request = call.request
        # A real client cannot act as a follower.
        if request.get("replica_id", getattr(request.get("replica_state"), "replica_id", -1)) >= 0:
            return FetchResponse(errors.NOT_LEADER_OR_FOLLOWER)
        topic_id = call.context.topic_id_of(partition.uuid) or None
        if topic_id not in (None, call.image.topics[partition.topic]):  # a session has outlived its topic
            return FetchResponse(errors.INCONSISTENT_TOPIC_ID)
        fetch = FetchRequest(
            topic=partition.key[0],
            partition=partition.key[1],
            topic_id=topic_id,
            replica_id=-1,
            replica_epoch=-1,
            current_leader_epoch=max(-1, wanted.get("current_leader_epoch", -1)),
            fetch_offset=wanted.fetch_offset,
            last_fetched_epoch=wanted.get("last_fetched_epoch", -1),
            log_start_offset=0,
            max_wait_us=-1,
            max_bytes=max(1, max_bytes),
            principal=call.principal,
            read_committed=bool(request.isolation_level),
        )
        response: FetchResponse = call.ask_now(fetch)
        if response.diverging and response.error is None:
            response.last_stable_offset = call.broker.replica_manager.partitions[partition.name].last_stable_offset
        if (call.reply.peer, partition.topic) in call.context.held_back:
            return replace(response, batches=(), aborted=())
        if not is_first and response.batches and response.batches[0].size_bytes > max_bytes:
            return replace(response, batches=(), aborted=())
        if call.version < _ZSTD_VERSION and any(map(_is_zstd, response.batches)):
            return FetchResponse("UNSUPPORTED_COMPRESSION_TYPE")
        return response

    def _tail(self, partition: Named, last: RecordBatch, room_bytes: int) -> bytes:
        """Return as much of the next batch as fits. Kafka sends a slice of its file (LogSegment.read)."""
        replica = self._call.broker.replica_manager.partitions[partition.name]
        following = replica.log.read(last.end_offset, 1, replica.readable_end(bool(self._call.request.isolation_level)))
        if not following or room_bytes <= 0 or last.end_offset < replica.log.local_start_offset:
            return b""
        data = encoded_batch(self._call, following[0])
        return data[: min(room_bytes, len(data) - 1)]  # the model only estimates the size of a marker

    def _wake(self) -> None:
        self._stop_waiting()
        self._timer = self._call.node.schedule(0, self._call.run, self.read)

    def _stop_waiting(self) -> None:
        if self._timer is not None:
            cancel(self._timer)
            watchers = self._call.process.watchers
            for partition in self._wanted:
                if watchers.get(partition.key, {}).pop(self._call, None) and not watchers[partition.key]:
                    del watchers[partition.key]

    def _respond(self, responses: dict[Named, Any]) -> None:
        call, session = self._call, self._session
        if session is not None and session.epoch != next_epoch(call.request.session_epoch):
            # While this fetch waited, the next one has come over another connection.
            call.respond(error_code=WRONG_EPOCH, session_id=session.id)
            return
        if call.request.get("session_epoch") == OPENING:
            session = call.process.fetch_sessions.open(wanted_by(call.request), call.version, call.node.now_us)
        listed = responses if session is None else self._news(session, responses)
        omitted = {partition: response for partition, response in responses.items() if partition not in listed}
        endpoints: dict[int, Values] = {}

        def values_of(partition: Named, response: Any) -> Values:
            if response.error is not None:
                has_moved = response.error in _MOVED and call.version >= _LEADER_VERSION
                leader = current_leader(call, partition, endpoints) if has_moved else {}
                return {"error_code": response.error, "high_watermark": -1, "records": b"", **leader}
            diverging = response.diverging
            aborted = [{"producer_id": producer_id, "first_offset": offset} for producer_id, offset in response.aborted]
            whole = [encoded_batch(call, batch) for batch in response.batches]
            return {
                "high_watermark": response.high_watermark,
                "last_stable_offset": response.last_stable_offset,
                "log_start_offset": response.log_start_offset,
                "diverging_epoch": diverging and {"epoch": diverging[0], "end_offset": diverging[1]},
                "aborted_transactions": aborted if call.request.isolation_level else None,
                "records": b"".join([*whole, self._tails.get(partition, b"")]),
                "_batches": response.batches,
                "_offset": self._wanted[partition].fetch_offset,
                "_is_first": partition.name not in call.frame.session.fetched,
            }

        fields = ("topic", "partitions", "partition_index")
        topics = {"responses": by_topic(listed, values_of, fields), "_omitted": by_topic(omitted, values_of, fields)}
        served = {partition: response for partition, response in responses.items() if response.error is None}
        call.frame.session.fetched.update(partition.name for partition in served)
        call.points["fetched"] = [partition.topic for partition, response in served.items() if response.batches]
        call.respond(**topics, session_id=session.id if session else 0, node_endpoints=tuple(endpoints.values()))

    def _news(self, session: FetchSession, responses: dict[Named, Any]) -> dict[Named, Any]:
        """Return the responses that the client does not know yet; in a new session, all. The session notes them."""
        news = {}
        for partition, response in responses.items():
            place = self._places[partition]
            if not partition.is_unknown_id:
                session.known_ids.add(place.topic_id)
            if response.error is not None:
                session.reported.pop(place, None)
                news[partition] = response
                continue
            has_changed = session.report(place, response.high_watermark, response.log_start_offset)
            if has_changed or response.batches or response.diverging:
                news[partition] = response
            if response.batches and is_incremental(self._call.request):
                session.move_to_end(place)
        return news


def _is_zstd(batch: RecordBatch) -> bool:
    return batch.payload is not None and batches.read_header(batch.payload.data).attributes & batches.CODEC_BITS == ZSTD


def encoded_batch(call: Call, batch: RecordBatch) -> bytes:
    """Return a batch of the simulated log as Kafka would send it.

    A real client's batch has its bytes as `payload`, and is encoded again only if compaction has removed records
    (`is_thinned`). Transaction markers and the coordinators' records have no bytes, and are encoded here.
    """
    if batch.payload is not None:
        data = batch.payload.data
        if batch.is_thinned:
            kept = [record.offset - batch.base_offset for record in batch.records]
            records = batches.read_records(data, call.context.limits.decompressed_bytes)
            data = batches.encoded(batches.read_header(data), [records[position] for position in kept])
        return batches.placed(data, batch.base_offset, batch.leader_epoch)
    time_ms = call.context.timestamp_ms(batch.max_timestamp_us)
    attributes = batches.TRANSACTIONAL if batch.is_transactional else 0
    if batch.marker is None:
        records = [
            ClientRecord(record.offset - batch.base_offset, time_ms, _text(record.key), _text(record.value))
            for record in batch.records
        ]
    else:
        attributes = batches.TRANSACTIONAL | batches.CONTROL
        key = struct.pack(">hh", 0, batch.marker.committed)
        value = struct.pack(">hi", 0, batch.marker.coordinator_epoch)
        records = [ClientRecord(0, time_ms, key, value) for _ in batch.records]
    header = BatchHeader(
        base_offset=batch.base_offset,
        leader_epoch=batch.leader_epoch,
        attributes=attributes,
        last_offset_delta=batch.end_offset - batch.base_offset - 1,
        base_timestamp_ms=time_ms,
        max_timestamp_ms=time_ms,
        producer_id=batch.producer_id,
        producer_epoch=batch.producer_epoch,
        base_sequence=batch.base_sequence,
    )
    return batches.encoded(header, records)


def _text(value: object) -> bytes | None:
    return None if value is None else str(value).encode()
