"""ShareFetch (78) and ShareAcknowledge (79): a member of a share group acquires and acknowledges records (KIP-932).

The history gets an `app-fetch` for each acquired range, and an `app-acknowledge` for a request with acknowledgements.
Not modelled: `min_bytes`, and that Kafka leaves partitions without news out of a session's later responses.
"""

from collections.abc import Iterator
from typing import Any

from fencepost.harness.wire.broker.api import (
    GROUP_DENIED,
    TOPIC_DENIED,
    Described,
    Errors,
    Outcome,
    Received,
    Sent,
    api,
)
from fencepost.harness.wire.broker.call import Call, Refusal
from fencepost.harness.wire.broker.partitions import Named, by_topic, current_leader
from fencepost.harness.wire.broker.shared import SharedContext
from fencepost.harness.wire.codec.reader import Message
from fencepost.harness.wire.codec.schemas import error_codes
from fencepost.harness.wire.codec.writer import Values
from fencepost.harness.wire.requests.fetch import batch_name, encoded_batch
from fencepost.harness.wire.requests.missing_groups import needs_share_groups, share_apis
from fencepost.histories.event import INFO, OK
from fencepost.histories.offset_ranges import ranges_of
from fencepost.histories.vocabulary import ACKNOWLEDGEMENTS, RENEW
from fencepost.model.protocol import errors
from fencepost.model.protocol.consumer_group import TopicIdPartition
from fencepost.model.protocol.share_group import (
    Acknowledgement,
    Delivery,
    ShareAcknowledgeRequest,
    ShareFetchRequest,
    ShareFetchResponse,
)

_OF_SESSION = (errors.SHARE_SESSION_NOT_FOUND, errors.INVALID_SHARE_SESSION_EPOCH)
_OF_LEADER = (errors.NOT_LEADER_OR_FOLLOWER, errors.UNKNOWN_TOPIC_OR_PARTITION)
#: The errors that Kafka gives the whole request. It gives the others to each partition.
_OF_REQUEST = (*_OF_SESSION, *GROUP_DENIED, errors.SHARE_SESSION_LIMIT_REACHED, errors.INVALID_REQUEST)
_MOST_MEMBER_ID_CHARACTERS = 36
_RECORD_LIMIT = 1


def _acknowledgements(request: Message, partition: Message) -> tuple[Acknowledgement, ...]:
    """Convert a partition's acknowledgement batches to ranges of offsets, each with its type.

    A batch has one type, or one for each offset. An invalid batch gets a type that the model refuses.
    """
    names = {code: how for code, how in enumerate(ACKNOWLEDGEMENTS) if how != RENEW or request.get("is_renew_ack")}
    ranges: list[tuple[int, int, str]] = []
    for batch in partition.acknowledgement_batches:
        first, last, hows = (
            batch.first_offset,
            batch.last_offset,
            [names.get(acknowledge_type, "") for acknowledge_type in batch.acknowledge_types],
        )
        is_each = len(hows) == last - first + 1 > 0
        ranges += ranges_of(enumerate(hows, first)) if is_each else [(first, last, hows[0] if len(hows) == 1 else "")]
    return tuple(map(Acknowledgement._make, ranges))


def has_acknowledgements(request: Message) -> bool:
    """Return whether a ShareFetch or a ShareAcknowledge acknowledges anything."""
    return any(partition.acknowledgement_batches for topic in request.topics for partition in topic.partitions)


def _acknowledges(request: Message, context: SharedContext) -> Iterator[Described]:
    ranges: dict[str, list[list[Any]]] = {
        f"{context.name_in(topic)}-{partition.partition_index}": list(map(list, _acknowledgements(request, partition)))
        for topic in request.topics
        for partition in topic.partitions
        if partition.acknowledgement_batches
    }
    if ranges and request.group_id:
        offsets = {key: found[-1][1] + 1 for key, found in ranges.items()}
        member = {"member": request.member_id or "", "generation": -1, "producer": None, "transactional_id": None}
        yield request.group_id, {"ranges": ranges, "offsets": offsets, **member}


def _acknowledged(value: Values, response: Values) -> Outcome:
    """Return the outcome of an acknowledgement for the history.

    Even an acknowledgement that has failed may have been stored.
    """
    refused = response.get("_refused", {})
    offsets = {key: offset for key, offset in value["offsets"].items() if key not in refused}
    if response.get("error_code") or not offsets:
        return Outcome(INFO, response.get("error_code") or next(iter(refused.values())))
    return Outcome(OK, None, {"offsets": offsets, "refused": refused} if refused else {})


def _reads(request: Message, response: Values) -> Iterator[Described]:
    for key, delivery in response.get("_deliveries", {}).items():
        for first, last, deliveries in delivery.acquired:
            batches = [batch for batch in delivery.batches if batch.end_offset > first and batch.base_offset <= last]
            named = [[batch_name(batch), batch.base_offset, min(batch.end_offset, last + 1)] for batch in batches]
            shared = {"share_group": request.group_id, "deliveries": deliveries}
            if named:
                yield key, {"offset": first, "read_committed": False, "batches": named, "aborted": [], **shared}


def _waits(_: Message, response: Values) -> Iterator[Described]:
    for key, offset in response.get("_first_waits", {}).items():
        yield key, {"offset": offset}


ACKNOWLEDGES = Sent("app-acknowledge", _acknowledges, _acknowledged)
_FETCH_RECORDS = (ACKNOWLEDGES, Received("app-fetch", _reads), Received("app-wait", _waits))
_FETCH_ERRORS = Errors(before=(*_OF_LEADER, *_OF_SESSION), final=(*TOPIC_DENIED, *GROUP_DENIED))
_ACKNOWLEDGE_ERRORS = _FETCH_ERRORS._replace(after=(errors.COORDINATOR_NOT_AVAILABLE,))


@api(78, "ShareFetch", versions=(1, 2), records=_FETCH_RECORDS, errors=_FETCH_ERRORS)
@api(79, "ShareAcknowledge", versions=(1, 2), records=[ACKNOWLEDGES], errors=_ACKNOWLEDGE_ERRORS)
@needs_share_groups
def handle(call: Call) -> None:
    """Take the acknowledgements. A fetch also waits for records, unless it renews locks."""
    asked, is_fetch = call.request, call.frame.api.title == "ShareFetch"
    if is_fetch and any(host == call.reply.peer for host, _ in call.context.held_back):
        call.node.schedule(max(1, asked.max_wait) * 1000, call.run, handle)
        return
    limits = [asked.get(name) for name in ("max_wait", "min_bytes", "max_bytes", "max_records")]
    has_ids = asked.group_id and 0 < len(asked.member_id or "") <= _MOST_MEMBER_ID_CHARACTERS
    if not has_ids or (asked.get("is_renew_ack") and any(limits)):
        call.respond(error_code=errors.INVALID_REQUEST)
        return
    named = {
        (_topic_id(call, topic), partition.partition_index): partition
        for topic in asked.topics
        for partition in topic.partitions
    }
    acknowledgements = {
        place: _acknowledgements(asked, entry) for place, entry in named.items() if entry.acknowledgement_batches
    }
    common = asked.group_id, asked.member_id, asked.share_session_epoch, acknowledgements, call.principal
    request = ShareAcknowledgeRequest(*common)
    if is_fetch:
        request = ShareFetchRequest(
            *common,
            added=tuple(named),
            forgotten=tuple(
                (_topic_id(call, topic), index) for topic in asked.forgotten_topics_data for index in topic.partitions
            ),
            max_wait_us=asked.max_wait * 1000,
            max_bytes=asked.max_bytes,
            max_records=asked.max_records,
            batch_size=asked.batch_size,
            is_strict=asked.get("share_acquire_mode") == _RECORD_LIMIT,
        )
    call.report("committing", [asked.group_id] if acknowledgements else [])
    call.ask(request, _respond, request)


def _topic_id(call: Call, topic: Message) -> str:
    """Return the model's id for a topic of the request.

    A UUID that no client was given stands for itself, without the "@" of the model's ids.
    """
    return call.context.topic_id_of(topic.topic_id) or (topic.topic_id or bytes(16)).hex()


def _named(call: Call, place: TopicIdPartition) -> Named:
    name, is_known, rest = place[0].rpartition("@")
    return Named(name, place[1], call.context.uuid_of(place[0]) if is_known else bytes.fromhex(rest))


def _with_partition_errors(
    call: Call, response: ShareFetchResponse | Refusal, request: ShareAcknowledgeRequest
) -> ShareFetchResponse:
    """Give a fault's error to each partition. The session goes on, also if the request has not reached the model."""
    if isinstance(response, ShareFetchResponse) and response.error is None:
        return response
    sessions, error = share_apis(call).fetches.sessions, response.error
    if error in _OF_REQUEST:
        return ShareFetchResponse(error)
    if isinstance(response, Refusal) and (of_session := sessions.advance(request, call.reply)):
        return ShareFetchResponse(of_session)
    session = sessions.sessions.get((request.group, request.member_id))
    fetched = session.partitions if session and isinstance(request, ShareFetchRequest) else ()
    return ShareFetchResponse(
        None, dict.fromkeys(request.acknowledgements, error), dict.fromkeys(fetched, Delivery(error))
    )


def _respond(call: Call, answer: ShareFetchResponse | Refusal, request: ShareAcknowledgeRequest) -> None:
    response, endpoints = _with_partition_errors(call, answer, request), dict[int, Values]()
    deliveries = {_named(call, place): delivery for place, delivery in response.deliveries.items()}
    acknowledged = {_named(call, place): error for place, error in response.acknowledged.items()}

    def values_of(partition: Named, _: object) -> Values:
        delivery, error = deliveries.get(partition, Delivery()), acknowledged.get(partition)
        has_moved = errors.NOT_LEADER_OR_FOLLOWER in (error, delivery.error)
        leader = current_leader(call, partition, endpoints) if has_moved else {}
        leader = leader or {"current_leader": {"leader_id": -1, "leader_epoch": -1}}
        if not isinstance(request, ShareFetchRequest):
            return {"error_code": error, **leader}
        fields = "first_offset", "last_offset", "delivery_count"
        return {
            "error_code": delivery.error,
            "acknowledge_error_code": error_codes()[error],
            "records": b"".join(encoded_batch(call, batch) for batch in delivery.batches),
            "acquired_records": [dict(zip(fields, acquired, strict=True)) for acquired in delivery.acquired],
            **leader,
        }

    topics = by_topic({**deliveries, **acknowledged}, values_of, ("_name", "partitions", "partition_index"))
    known, served = (
        call.frame.session.fetched,
        {delivered.name: got for delivered, got in deliveries.items() if not got.error},
    )
    waits = {key: got.start_offset for key, got in served.items() if key not in known and not got.acquired}
    known.update(served)
    with_records = [partition.topic for partition, delivery in deliveries.items() if delivery.acquired]
    call.points["fetched"] = [*with_records, request.group] if with_records else []
    call.points["committed"] = [request.group] if None in acknowledged.values() else []
    call.respond(
        error_code=response.error,
        acquisition_lock_timeout=response.lock_us // 1000,
        responses=topics,
        node_endpoints=tuple(endpoints.values()),
        _deliveries=served,
        _first_waits=waits,
        _refused={partition.name: error for partition, error in acknowledged.items() if error},
    )
