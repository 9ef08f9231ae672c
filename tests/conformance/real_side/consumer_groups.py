"""Sends the requests of a `steps.consumer_group.Script` to a real coordinator. A topic's name serves as its id."""

import struct
import time
import uuid
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from datetime import timedelta
from typing import Any

from steps.consumer_group import TOPICS
from steps.controller import CreateTopic

from fencepost.harness.engines.servers.connection.wire import Connection, schema
from fencepost.harness.engines.servers.observation.metadata_records import MetadataSchemas
from fencepost.harness.java.distributions import kafka_artifacts
from fencepost.model.protocol import consumer_group, group
from real_side.broker import combined_node
from real_side.controller import RealController, error_name
from real_side.groups import RealGroups

#: Each heartbeat computes the target itself, by ranges, and no session expires.
PROPERTIES = {
    "group.consumer.assignors": "range,uniform",
    "group.consumer.assignment.interval.ms": "0",
    "group.consumer.assignor.offload.enable": "false",
    "group.consumer.session.timeout.ms": "600000",
    "group.consumer.max.session.timeout.ms": "600000",
}


@contextmanager
def real_consumer_groups(version: str) -> Iterator[RealConsumerGroups]:
    """Start a combined node of that version as a coordinator. It ends with the block."""
    with combined_node(version, PROPERTIES) as ports, Connection(ports.controller) as connection:
        controller = RealController(connection, MetadataSchemas(kafka_artifacts(version)))
        for topic, partitions in TOPICS.items():
            controller.do(CreateTopic(topic, ((1,),) * partitions))
        classic = RealGroups(ports.broker)
        classic.await_coordinator()
        classic.close()
        with Connection(ports.broker) as broker:
            yield RealConsumerGroups(broker)


def _by_topic(partitions: Iterable[tuple[str, int]]) -> dict[str, tuple[int, ...]]:
    pairs = list(partitions)
    return {topic: tuple(index for other, index in pairs if other == topic) for topic, _ in pairs}


def _text(text: str) -> bytes:
    return struct.pack(">h", len(text)) + text.encode()


def _array(items: list[bytes]) -> bytes:
    return struct.pack(">i", len(items)) + b"".join(items)


def _encoded(partitions: Iterable[tuple[str, int]]) -> bytes:
    """Encode partitions as the consumer protocol's subscription and assignment have them."""
    return _array(
        [
            _text(topic) + _array([struct.pack(">i", index) for index in indexes])
            for topic, indexes in _by_topic(partitions).items()
        ]
    )


def _decoded(assignment: bytes) -> Iterator[tuple[str, int]]:
    at = 6
    for _ in range(struct.unpack_from(">i", assignment, 2)[0] if assignment else 0):
        length = struct.unpack_from(">h", assignment, at)[0]
        topic, at = assignment[at + 2 : at + 2 + length].decode(), at + 2 + length
        count = struct.unpack_from(">i", assignment, at)[0]
        yield from ((topic, index) for index in struct.unpack_from(f">{count}i", assignment, at + 4))
        at += 4 + 4 * count


_NO_USER_DATA = struct.pack(">i", -1)


class RealConsumerGroups:
    """One connection to a broker that has the topics."""

    def __init__(self, connection: Connection) -> None:
        self._ask = connection.ask
        api = schema("metadata", 12)
        self._ids: dict[str, uuid.UUID] = {}
        while not TOPICS.keys() <= self._ids.keys():
            time.sleep(0.05)
            response = self._ask(
                api.MetadataRequest(
                    topics=None, allow_auto_topic_creation=False, include_topic_authorized_operations=False
                )
            )
            self._ids = {topic.name: topic.topic_id for topic in response.topics}
        self._names = {topic_id: name for name, topic_id in self._ids.items()}

    def send(self, request: Any) -> Any:
        return {
            consumer_group.ConsumerGroupHeartbeatRequest: self._consumer_heartbeat,
            consumer_group.DescribeGroupRequest: self._describe,
            group.OffsetCommitRequest: self._commit,
            group.OffsetFetchRequest: self._fetch,
            group.JoinGroupRequest: self._join,
            group.SyncGroupRequest: self._sync,
            group.GroupHeartbeatRequest: self._heartbeat,
            group.LeaveGroupRequest: self._leave,
            group.DeleteGroupRequest: self._delete,
        }[type(request)](request)

    def _partitions(self, assignment: Any) -> Any:
        return assignment and tuple(
            (self._names[topic.topic_id], index) for topic in assignment.topic_partitions for index in topic.partitions
        )

    def _consumer_heartbeat(self, request: consumer_group.ConsumerGroupHeartbeatRequest) -> Any:
        api = schema("consumer_group_heartbeat", 1)
        owned = (
            None
            if request.owned is None
            else tuple(
                api.TopicPartitions(topic_id=self._ids[topic], partitions=indexes)
                for topic, indexes in _by_topic(request.owned).items()
            )
        )
        response = self._ask(
            api.ConsumerGroupHeartbeatRequest(
                group_id=request.group,
                member_id=request.member_id,
                member_epoch=request.member_epoch,
                instance_id=request.instance_id,
                subscribed_topic_names=request.topics,
                server_assignor=request.assignor,
                rebalance_timeout=timedelta(microseconds=request.rebalance_timeout_us or -1000),
                topic_partitions=owned,
            )
        )
        return consumer_group.ConsumerGroupHeartbeatResponse(
            error_name(response.error_code),
            response.member_id,
            response.member_epoch,
            0,
            self._partitions(response.assignment),
        )

    def _describe(self, request: consumer_group.DescribeGroupRequest) -> Any:
        if request.protocol == consumer_group.CLASSIC:
            (found,) = self._ask(
                schema("describe_groups", 6).DescribeGroupsRequest(
                    groups=(request.group,), include_authorized_operations=False
                )
            ).groups
            error = error_name(found.error_code)
            return consumer_group.DescribeGroupResponse(
                error,
                "" if error else found.group_state,
                members=tuple(
                    consumer_group.DescribedMember(one.member_id, one.group_instance_id, "", ())
                    for one in found.members
                ),
            )
        (found,) = self._ask(
            schema("consumer_group_describe", 1).ConsumerGroupDescribeRequest(
                group_ids=(request.group,), include_authorized_operations=False
            )
        ).groups
        return consumer_group.DescribeGroupResponse(
            error_name(found.error_code),
            found.group_state,
            "",
            "",
            found.group_epoch,
            found.assignment_epoch,
            consumers=tuple(
                consumer_group.DescribedConsumer(
                    one.member_id,
                    one.instance_id,
                    "",
                    (),
                    "",
                    ("classic", "consumer")[one.member_type],
                    one.member_epoch,
                    self._partitions(one.assignment),
                    self._partitions(one.target_assignment),
                )
                for one in found.members
            ),
        )

    def _commit(self, request: group.OffsetCommitRequest) -> Any:
        api, ((topic, index), offset, _) = schema("offset_commit", 8 + request.knows_member_epochs), request.offsets[0]
        partition = api.OffsetCommitRequestPartition(
            partition_index=index, committed_offset=offset, committed_metadata=""
        )
        response = self._ask(
            api.OffsetCommitRequest(
                group_id=request.group,
                generation_id_or_member_epoch=request.generation,
                member_id=request.member_id,
                group_instance_id=None,
                topics=(api.OffsetCommitRequestTopic(name=topic, partitions=(partition,)),),
            )
        )
        return group.OffsetCommitResponse(error_name(response.topics[0].partitions[0].error_code))

    def _fetch(self, request: group.OffsetFetchRequest) -> Any:
        api = schema("offset_fetch", 9)
        asked = api.OffsetFetchRequestGroup(
            group_id=request.group, member_id=request.member_id, member_epoch=request.member_epoch, topics=None
        )
        response = self._ask(api.OffsetFetchRequest(groups=(asked,), require_stable=True))
        return group.OffsetFetchResponse(error_name(response.groups[0].error_code))

    def _join(self, request: group.JoinGroupRequest) -> Any:
        api = schema("join_group", 5)
        topics = _array(list(map(_text, request.topics)))
        metadata = struct.pack(">h", 1) + topics + _NO_USER_DATA + _encoded(request.owned)
        response = self._ask(
            api.JoinGroupRequest(
                group_id=request.group,
                session_timeout=timedelta(microseconds=request.session_timeout_us),
                rebalance_timeout=timedelta(microseconds=request.rebalance_timeout_us),
                member_id=request.member_id,
                group_instance_id=request.instance_id,
                protocol_type=request.protocol_type,
                protocols=(api.JoinGroupRequestProtocol(name=request.protocols[0][0], metadata=metadata),),
            )
        )
        return group.JoinGroupResponse(error_name(response.error_code), response.generation_id, response.member_id)

    def _sync(self, request: group.SyncGroupRequest) -> Any:
        api = schema("sync_group", 3)
        assignments = tuple(
            api.SyncGroupRequestAssignment(
                member_id=member_id, assignment=struct.pack(">h", 1) + _encoded(partitions) + _NO_USER_DATA
            )
            for member_id, partitions in request.assignments
        )
        response = self._ask(
            api.SyncGroupRequest(
                group_id=request.group,
                generation_id=request.generation,
                member_id=request.member_id,
                group_instance_id=request.instance_id,
                assignments=assignments,
            )
        )
        return group.SyncGroupResponse(error_name(response.error_code), tuple(_decoded(response.assignment)))

    def _heartbeat(self, request: group.GroupHeartbeatRequest) -> Any:
        return group.GroupResponse(
            error_name(
                self._ask(
                    schema("heartbeat", 3).HeartbeatRequest(
                        group_id=request.group,
                        generation_id=request.generation,
                        member_id=request.member_id,
                        group_instance_id=request.instance_id,
                    )
                ).error_code
            )
        )

    def _leave(self, request: group.LeaveGroupRequest) -> Any:
        api = schema("leave_group", 5)
        identity = api.MemberIdentity(member_id=request.member_id, group_instance_id=request.instance_id)
        response = self._ask(api.LeaveGroupRequest(group_id=request.group, members=(identity,)))
        return group.GroupResponse(error_name(response.error_code) or error_name(response.members[0].error_code))

    def _delete(self, request: group.DeleteGroupRequest) -> Any:
        response = self._ask(schema("delete_groups", 2).DeleteGroupsRequest(groups_names=(request.group,)))
        return group.DeletionResponse(error_name(response.results[0].error_code))
