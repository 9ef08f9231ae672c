"""Describes a group for ListGroups, DescribeGroups and ConsumerGroupDescribe."""

from fencepost.model.broker.groups.classic_state import STABLE, Group
from fencepost.model.broker.groups.consumer_state import ConsumerGroup
from fencepost.model.protocol.consumer_group import (
    CLASSIC,
    CONSUMER,
    DescribedConsumer,
    DescribedMember,
    DescribeGroupResponse,
    ListedGroup,
)
from fencepost.model.protocol.group import CONSUMER_PROTOCOL_TYPE


def listed_group(group: Group | ConsumerGroup) -> ListedGroup:
    if isinstance(group, ConsumerGroup):
        return ListedGroup(group.group_id, CONSUMER, CONSUMER_PROTOCOL_TYPE, group.state)
    return ListedGroup(group.group_id, CLASSIC, group.protocol_type, group.state)


def described_group(group: Group) -> DescribeGroupResponse:
    is_stable = group.state == STABLE
    members = tuple(
        DescribedMember(
            member.member_id,
            member.instance_id,
            member.client_id,
            member.topics,
            *((member.metadata(group.protocol_name), member.assignment, member.opaque_assignment) if is_stable else ()),
        )
        for member in group.members.values()
    )
    return DescribeGroupResponse(
        None,
        group.state,
        group.protocol_type,
        group.protocol_name if is_stable else "",
        group.generation,
        members=members,
    )


def described_consumer_group(group: ConsumerGroup, assignor: str) -> DescribeGroupResponse:
    consumers = tuple(
        DescribedConsumer(
            member_id,
            member.instance_id,
            member.client_id,
            member.topics,
            member.regex,
            CLASSIC if member.classic else CONSUMER,
            group.generation_of(member_id),
            tuple(sorted(group.current[member_id].held)),
            group.target_of(member_id),
        )
        for member_id, member in sorted(group.members.items())
    )
    return DescribeGroupResponse(
        None,
        group.state,
        CONSUMER_PROTOCOL_TYPE,
        assignor,
        group.metadata.epoch,
        group.target_epoch.epoch,
        consumers=consumers,
    )
