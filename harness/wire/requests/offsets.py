"""OffsetCommit (8), OffsetFetch (9) and OffsetDelete (47)."""

from typing import Any

from fencepost.harness.wire.broker.call import PRINCIPAL, Call
from fencepost.harness.wire.codec.reader import Message
from fencepost.harness.wire.codec.writer import Values
from fencepost.harness.wire.requests.partitions import Named, by_topic, lookup_error, named
from fencepost.model.protocol import errors
from fencepost.model.protocol.group import (
    DeletionResponse,
    OffsetCommitRequest,
    OffsetDeleteRequest,
    OffsetFetchRequest,
    OffsetFetchResponse,
    TopicPartition,
)

#: The first version of OffsetCommit for members of the consumer protocol.
_MEMBER_EPOCH_VERSION = 9
#: The first version of TxnOffsetCommit with TRANSACTION_ABORTABLE.
_ABORTABLE_VERSION = 4
#: The first version of OffsetFetch with an error for the whole group.
_GROUP_ERROR_VERSION = 2


class Commit:
    """The offsets of an OffsetCommit or a TxnOffsetCommit.

    results: the error of each partition so far. offsets, metadata: those of the others, for the coordinator.
    """

    def __init__(self, call: Call) -> None:
        self.results: dict[Named, str | None] = {}
        self.metadata: dict[TopicPartition, str] = {}
        offsets = {}
        max_length = int(call.context.properties["offset.metadata.max.bytes"])
        for topic in call.request.topics:
            for one in topic.partitions:
                partition = named(call, topic, one.partition_index)
                refusal = lookup_error(call, partition, "READ")
                is_too_large = len(one.committed_metadata or "") > max_length
                self.results[partition] = (
                    refusal.error if refusal else "OFFSET_METADATA_TOO_LARGE" if is_too_large else None
                )
                if self.results[partition] is None:
                    epoch = one.get("committed_leader_epoch", -1)
                    offsets[partition.key] = (partition.key, one.committed_offset, epoch)
                    self.metadata[partition.key] = one.committed_metadata or ""
        self.offsets = tuple(offsets.values())

    def send(self, call: Call, request: Any) -> None:
        """Pass the request to the coordinator, unless no offset is left, and respond."""
        if self.offsets:
            call.ask(request, self._respond)
        else:
            call.respond(topics=by_topic(self.results, "partitions"))

    def _respond(self, call: Call, response: Any) -> None:
        is_unknown = response.error == errors.TRANSACTION_ABORTABLE and call.version < _ABORTABLE_VERSION
        error = errors.INVALID_TXN_STATE if is_unknown else response.error
        results = {partition: own or error for partition, own in self.results.items()}
        call.respond(topics=by_topic(results, "partitions"))


def handle_commit(call: Call) -> None:
    """Commit the offsets of the partitions that exist."""
    request, commit = call.request, Commit(call)
    retention_ms = request.get("retention_time", -1)
    commit.send(
        call,
        OffsetCommitRequest(
            request.group_id,
            request.generation_id_or_member_epoch,
            request.member_id,
            request.get("group_instance_id"),
            commit.offsets,
            PRINCIPAL,
            None if retention_ms == -1 else retention_ms * 1000,
            commit.metadata,
            knows_member_epochs=call.version >= _MEMBER_EPOCH_VERSION,
        ),
    )


def handle_fetch(call: Call) -> None:
    """Respond with the committed offsets of each group: those of the named partitions, or all."""
    groups = call.request.get("groups", (call.request,))
    asked = [
        None
        if group.topics is None
        else [named(call, topic, index) for topic in group.topics for index in topic.partition_indexes]
        for group in groups
    ]
    call.ask_all(
        {
            position: OffsetFetchRequest(
                group.group_id,
                None if partitions is None else tuple(one.key for one in partitions if not one.is_unknown_id),
                call.request.get("require_stable", False),
                PRINCIPAL,
                group.get("member_id"),
                group.get("member_epoch", -1),
            )
            for position, (group, partitions) in enumerate(zip(groups, asked, strict=True))
        },
        _respond_fetch,
        groups,
        asked,
    )


def _respond_fetch(
    call: Call, responses: dict[int, OffsetFetchResponse], groups: tuple[Message, ...], asked: list[list[Named] | None]
) -> None:
    results = [
        {"group_id": groups[position].group_id, **_fetched(call, response, asked[position])}
        for position, response in responses.items()
    ]
    call.respond(groups=results, **(results[0] if results else {}))


def _fetched(call: Call, response: OffsetFetchResponse, asked: list[Named] | None) -> Values:
    error = None if response.unstable else response.error
    if error is not None and call.version >= _GROUP_ERROR_VERSION:
        return {"error_code": error, "topics": []}
    found = {key: position for position, (key, _) in enumerate(response.offsets)}
    if asked is None:
        topics = call.image.topics
        asked = [Named(topic, index, call.context.uuid_of(topics[topic])) for topic, index in found if topic in topics]

    def values_of(partition: Named, _: None) -> Values:
        position = found.get(partition.key)
        own_error = error or (
            errors.UNKNOWN_TOPIC_ID
            if partition.is_unknown_id
            else errors.UNSTABLE_OFFSET_COMMIT
            if partition.key in response.unstable
            else None
        )
        if own_error is not None or position is None:
            return {"error_code": own_error, "committed_offset": -1, "metadata": ""}
        return {
            "error_code": None,
            "committed_offset": response.offsets[position][1],
            "committed_leader_epoch": response.leader_epochs[position],
            "metadata": response.metadata[position],
        }

    return {"error_code": error, "topics": by_topic(dict.fromkeys(asked), "partitions", values_of)}


def handle_delete(call: Call) -> None:
    """Delete offsets. Each topic is a request of its own, because only those that the group reads are refused."""
    if not call.request.group_id:
        call.respond(error_code=errors.INVALID_GROUP_ID)
        return
    results: dict[Named, str | None] = {}
    requests: dict[str, OffsetDeleteRequest] = {}
    for topic in call.request.topics:
        for one in topic.partitions:
            partition = named(call, topic, one.partition_index)
            refusal = lookup_error(call, partition, "READ")
            results[partition] = refusal and refusal.error
            if refusal is None:
                request = requests.setdefault(topic.name, OffsetDeleteRequest(call.request.group_id, (), PRINCIPAL))
                request.partitions += (partition.key,)
    call.ask_all(requests or {"": OffsetDeleteRequest(call.request.group_id, (), PRINCIPAL)}, _respond_delete, results)


def _respond_delete(call: Call, responses: dict[str, DeletionResponse], results: dict[Named, str | None]) -> None:
    for response in responses.values():
        if response.error not in (None, errors.GROUP_SUBSCRIBED_TO_TOPIC):
            call.respond(error_code=response.error)
            return
    call.respond(
        topics=by_topic(
            {partition: error or responses[partition.topic].error for partition, error in results.items()}, "partitions"
        )
    )
