"""Describes a group for ListGroups, DescribeGroups and ConsumerGroupDescribe."""

from fencepost.model.broker.groups.classic.state import STABLE, Group
from fencepost.model.protocol.consumer_group import CLASSIC, DescribedMember, DescribeGroupResponse, ListedGroup


def listed_group(group: Group) -> ListedGroup:
    return ListedGroup(group.group_id, CLASSIC, group.protocol_type, group.state)


def described_group(group: Group) -> DescribeGroupResponse:
    is_stable = group.state == STABLE
    members = tuple(
        DescribedMember(
            member.member_id, member.instance_id, member.client_id, member.topics,
            *((member.metadata(group.protocol_name), member.assignment, member.opaque_assignment) if is_stable else ()))
        for member in group.members.values())
    return DescribeGroupResponse(
        None, group.state, group.protocol_type, group.protocol_name if is_stable else "", group.generation,
        members=members)
