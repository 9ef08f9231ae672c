"""OffsetCommit (8), OffsetFetch (9) and OffsetDelete (47).

A call is one request at a simulated broker, which the handler translates for the model's group coordinator. `Named` is
a partition as the client named it. In `@api`, `records` lists the operations that the history gets, and `errors` those
that a fault may inject, before or after the request's effect. `_as_sent` adapts such an error to the request.
"""

from collections.abc import Iterator
from typing import Any

from fencepost.harness.wire.broker.api import (
    GROUP_DENIED,
    MOVED,
    OF_COORDINATOR,
    Change,
    Described,
    Errors,
    Outcome,
    Received,
    RequestContext,
    Sent,
    api,
)
from fencepost.harness.wire.broker.call import Call
from fencepost.harness.wire.broker.operations import FENCED
from fencepost.harness.wire.broker.partitions import Named, by_topic, lookup_error, named
from fencepost.harness.wire.broker.shared import SharedContext
from fencepost.harness.wire.codec.reader import Message
from fencepost.harness.wire.codec.writer import Values
from fencepost.histories.event import FAIL, INFO, OK
from fencepost.model.client.classification import COMMIT, GROUP_DELETION, is_definite
from fencepost.model.protocol import errors
from fencepost.model.protocol.group import (
    DeletionResponse,
    OffsetCommitRequest,
    OffsetDeleteRequest,
    OffsetFetchRequest,
    OffsetFetchResponse,
    TopicPartition,
    partition_name,
)

#: The first version of OffsetCommit for members of the consumer protocol.
_MEMBER_EPOCH_VERSION = 9
#: The first version of TxnOffsetCommit with TRANSACTION_ABORTABLE.
_ABORTABLE_VERSION = 4
#: The first versions of OffsetFetch with an error for the whole group, and with several groups.
_GROUP_ERROR_VERSION, _GROUPS_VERSION = 2, 8
_OF_MEMBERS = (
    errors.ILLEGAL_GENERATION,
    errors.STALE_MEMBER_EPOCH,
    errors.UNKNOWN_MEMBER_ID,
    errors.REBALANCE_IN_PROGRESS,
)


def _commits(request: Message, context: SharedContext) -> Iterator[Described]:
    transactional_id = request.get("transactional_id")
    value = {
        "offsets": {
            f"{context.name_in(topic)}-{partition.partition_index}": partition.committed_offset
            for topic in request.topics
            for partition in topic.partitions
        },
        "member": request.get("member_id", ""),
        "generation": request.get("generation_id_or_member_epoch", -1),
        "producer": None if transactional_id is None else [request.producer_id, request.producer_epoch],
        "transactional_id": transactional_id,
    }
    yield request.group_id, value


def _by_partition(response: Values) -> dict[str, Values]:
    topics = response["topics"]
    return {
        f"{topic['name']}-{partition['partition_index']}": partition
        for topic in topics
        for partition in topic["partitions"]
    }


def _commit_outcome(value: Values, response: Values) -> Outcome:
    refused = {name: answer["error_code"] for name, answer in _by_partition(response).items() if answer["error_code"]}
    if len(refused) < len(value["offsets"]) or not refused:
        offsets = {name: offset for name, offset in value["offsets"].items() if name not in refused}
        return Outcome(OK, None, {"offsets": offsets, "refused": refused})
    is_failed = all(error in FENCED or is_definite(COMMIT, error) for error in refused.values())
    return Outcome(FAIL if is_failed else INFO, next(iter(refused.values())))


def _as_sent(asked: RequestContext, error: str) -> str | None:
    request = asked.request
    if error == errors.REQUEST_TIMED_OUT:  # the coordinator of Kafka 4 maps it
        return error if asked.mode == "zk" else errors.COORDINATOR_NOT_AVAILABLE
    if error in _OF_MEMBERS:  # a consumer that chooses its own partitions is no member
        return _for_member(asked, error) if request.get("member_id") else None
    if error == errors.UNSTABLE_OFFSET_COMMIT:
        return error if request.get("require_stable") else None
    return error


def _for_member(asked: RequestContext, error: str) -> str:
    """Return the form of an injected commit error that fits the member's group protocol.

    Each protocol has its own error for a commit that a rebalance has overtaken. Transactions keep the old one.
    """
    if error == errors.UNKNOWN_MEMBER_ID:
        return error
    if asked.request.get("transactional_id") is not None:
        return errors.ILLEGAL_GENERATION
    if asked.has_member_epoch:
        return errors.STALE_MEMBER_EPOCH
    return errors.ILLEGAL_GENERATION if error == errors.STALE_MEMBER_EPOCH else error


COMMITS = Sent("app-commit", _commits, _commit_outcome)
COMMIT_ERRORS = Errors(
    before=OF_COORDINATOR,
    after=(*MOVED, errors.REQUEST_TIMED_OUT),
    as_sent=_as_sent,
    abortable=_OF_MEMBERS,
    final=GROUP_DENIED,
)
#: Kafka avoids COORDINATOR_NOT_AVAILABLE here, because it is fatal for Java clients before 3.9.
_FETCH_ERRORS = Errors(
    before=(errors.COORDINATOR_LOAD_IN_PROGRESS, errors.NOT_COORDINATOR, errors.UNSTABLE_OFFSET_COMMIT),
    as_sent=_as_sent,
    final=GROUP_DENIED,
)


class OffsetsToCommit:
    """The offsets of an OffsetCommit or a TxnOffsetCommit.

    results: the error of each partition so far.
    offsets, metadata: those of the others, for the coordinator.
    """

    def __init__(self, call: Call) -> None:
        call.report("committing", [call.request.group_id])
        self.results: dict[Named, str | None] = {}
        self.metadata: dict[TopicPartition, str] = {}
        offsets = {}
        max_length = int(call.context.properties["offset.metadata.max.bytes"])
        for topic in call.request.topics:
            for entry in topic.partitions:
                partition = named(call, topic, entry.partition_index)
                refusal = lookup_error(call, partition, "READ")
                is_too_large = len(entry.committed_metadata or "") > max_length
                if refusal:
                    self.results[partition] = refusal.error
                elif is_too_large:
                    self.results[partition] = "OFFSET_METADATA_TOO_LARGE"
                else:
                    self.results[partition] = None
                if self.results[partition] is None:
                    epoch = entry.get("committed_leader_epoch", -1)
                    offsets[partition.key] = (partition.key, entry.committed_offset, epoch)
                    self.metadata[partition.key] = entry.committed_metadata or ""
        self.offsets = tuple(offsets.values())

    def send(self, call: Call, request: Any) -> None:
        """Pass the request to the coordinator, unless no offset is left, and respond."""
        if self.offsets:
            call.ask(request, self._respond)
        else:
            call.respond(topics=by_topic(self.results))

    def _respond(self, call: Call, response: Any) -> None:
        is_unknown = response.error == errors.TRANSACTION_ABORTABLE and call.version < _ABORTABLE_VERSION
        error = errors.INVALID_TXN_STATE if is_unknown else response.error
        results = {partition: own or error for partition, own in self.results.items()}
        call.points["committed"] = [call.request.group_id] if None in results.values() else []
        call.respond(topics=by_topic(results))


@api(8, "OffsetCommit", versions=(2, 10), records=[COMMITS], errors=COMMIT_ERRORS)
def handle_commit(call: Call) -> None:
    """Commit the offsets of the partitions that exist."""
    request, commit = call.request, OffsetsToCommit(call)
    retention_ms = request.get("retention_time", -1)
    offsets = OffsetCommitRequest(
        group=request.group_id,
        generation=request.generation_id_or_member_epoch,
        member_id=request.member_id,
        instance_id=request.get("group_instance_id"),
        offsets=commit.offsets,
        principal=call.principal,
        retention_us=None if retention_ms == -1 else retention_ms * 1000,
        metadata=commit.metadata,
        knows_member_epochs=call.version >= _MEMBER_EPOCH_VERSION,
    )
    commit.send(call, offsets)


def _reads(_: Message, response: Values) -> Iterator[Described]:
    for group in response["groups"]:
        if group["error_code"] is None:
            found = {name: answer for name, answer in _by_partition(group).items() if not answer["error_code"]}
            yield group["group_id"], {"offsets": {name: answer["committed_offset"] for name, answer in found.items()}}


@api(
    9,
    "OffsetFetch",
    versions=(1, 10),
    records=[Received("app-fetch-offsets", _reads)],
    errors=_FETCH_ERRORS,
)
def handle_fetch(call: Call) -> None:
    """Respond with the committed offsets of each group: those of the named partitions, or all."""
    groups = call.request.get("groups", (call.request,))
    asked, requests = [], []
    for group in groups:
        partitions = [named(call, topic, index) for topic in group.topics or () for index in topic.partition_indexes]
        asked.append(None if group.topics is None else partitions)
        keys = (
            None
            if group.topics is None
            else tuple(partition.key for partition in partitions if not partition.is_unknown_id)
        )
        member = group.get("member_id"), group.get("member_epoch", -1)
        is_stable = call.request.get("require_stable", False)
        requests.append(OffsetFetchRequest(group.group_id, keys, is_stable, call.principal, *member))
    call.ask_all(dict(enumerate(requests)), _respond_fetch, groups, asked)


def _respond_fetch(
    call: Call, responses: dict[int, OffsetFetchResponse], groups: tuple[Message, ...], asked: list[list[Named] | None]
) -> None:
    results = [_fetched(call, response, asked[position]) for position, response in responses.items()]
    of_groups = [{"group_id": group.group_id, **result} for group, result in zip(groups, results, strict=True)]
    call.respond(groups=of_groups, **(results[0] if call.version < _GROUPS_VERSION else {}))


def _fetched(call: Call, response: OffsetFetchResponse, asked: list[Named] | None) -> Values:
    error = None if response.error == errors.UNSTABLE_OFFSET_COMMIT else response.error
    if error is not None and call.version >= _GROUP_ERROR_VERSION:
        return {"error_code": error, "topics": []}
    found = {key: position for position, (key, _) in enumerate(response.offsets)}
    if asked is None:
        topics = call.image.topics
        asked = [Named(topic, index, call.context.uuid_of(topics[topic])) for topic, index in found if topic in topics]
        asked = asked if call.version >= _GROUPS_VERSION else [Named(*described.key) for described in asked]

    def values_of(partition: Named, _: None) -> Values:
        position = found.get(partition.key)
        # The error of a fault names no partition, and stands for all.
        unstable = response.error if partition.key in response.unstable or not response.unstable else None
        own_error = error or (errors.UNKNOWN_TOPIC_ID if partition.is_unknown_id else unstable)
        if own_error is not None or position is None:
            return {"error_code": own_error, "committed_offset": -1, "metadata": ""}
        return {
            "error_code": None,
            "committed_offset": response.offsets[position][1],
            "committed_leader_epoch": response.leader_epochs[position],
            "metadata": response.metadata[position],
        }

    return {"error_code": error, "topics": by_topic(dict.fromkeys(asked), values_of)}


def _deletion(request: OffsetDeleteRequest) -> Described:
    return request.group, {"partitions": list(map(partition_name, request.partitions))}


@api(47, "OffsetDelete", versions=(0, 0), records=[Change("delete-offsets", _deletion, GROUP_DELETION)])
def handle_delete(call: Call) -> None:
    """Delete offsets. Each topic is a request of its own, because only those that the group reads are refused."""
    group = call.request.group_id
    if not group:
        call.respond(error_code=errors.INVALID_GROUP_ID)
        return
    results: dict[Named, str | None] = {}
    requests: dict[str, OffsetDeleteRequest] = {}
    for topic in call.request.topics:
        for entry in topic.partitions:
            partition = named(call, topic, entry.partition_index)
            refusal = lookup_error(call, partition, "READ")
            results[partition] = refusal and refusal.error
            if refusal is None:
                request = requests.setdefault(topic.name, OffsetDeleteRequest(group, (), call.principal))
                request.partitions += (partition.key,)
    call.ask_all(requests or {"": OffsetDeleteRequest(group, (), call.principal)}, _respond_delete, results)


def _respond_delete(call: Call, responses: dict[str, DeletionResponse], results: dict[Named, str | None]) -> None:
    for response in responses.values():
        if response.error not in (None, errors.GROUP_SUBSCRIBED_TO_TOPIC):
            call.respond(error_code=response.error)
            return
    call.respond(
        topics=by_topic({partition: error or responses[partition.topic].error for partition, error in results.items()})
    )
