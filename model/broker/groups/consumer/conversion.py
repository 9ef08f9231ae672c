"""Converts between a classic group and a consumer group (fromClassicGroup, fromConsumerGroup).

An upgrade makes the generation the epoch of the group, of its target and of each member. A downgrade makes the group
epoch the generation, and the target the assignment. If a rebalance follows, the repaired model stores what each member
holds instead, because an upgrade may come first and take that assignment for what the members own.
"""

from collections.abc import Iterable, Iterator

from fencepost.model.broker.groups import consumer_records as records
from fencepost.model.broker.groups.classic_state import Group, elect_protocol
from fencepost.model.broker.groups.consumer_state import ConsumerGroup
from fencepost.model.broker.groups.records import GroupValue, MemberValue
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.protocol.consumer_group import TopicIdPartition
from fencepost.model.protocol.group import CONSUMER_PROTOCOL_TYPE, TopicPartition


def by_id(partitions: Iterable[TopicPartition], image: MetadataImage) -> tuple[TopicIdPartition, ...]:
    """Return the partitions with topic ids for names, sorted. Those of unknown topics are left out."""
    return tuple(sorted((image.topics[topic], index) for topic, index in partitions if topic in image.topics))


def by_name(partitions: Iterable[TopicIdPartition], image: MetadataImage) -> tuple[TopicPartition, ...]:
    """The reverse of `by_id`."""
    names = image.topic_names
    return tuple(sorted((names[topic_id], index) for topic_id, index in partitions if topic_id in names))


def upgraded_rows(group: Group, image: MetadataImage) -> Iterator[tuple[str, str, object]]:
    """Yield (table, member id, value) for each record of the consumer group that replaces a classic one."""
    epoch = group.generation
    for member_id, member in group.members.items():
        partitions = by_id(member.assignment, image)
        yield (
            records.MEMBER,
            member_id,
            records.MemberMetadata(
                member.instance_id,
                member.rebalance_timeout_us,
                member.topics,
                client_id=member.client_id,
                classic=records.ClassicMetadata(member.session_timeout_us, member.protocols),
            ),
        )
        yield records.TARGET, member_id, records.MemberTarget(partitions)
        yield (
            records.CURRENT,
            member_id,
            records.CurrentAssignment(
                epoch, epoch, records.STABLE, tuple((partition, epoch) for partition in partitions)
            ),
        )
    yield records.GROUP, "", records.GroupEpoch(epoch)
    yield records.TARGET_EPOCH, "", records.TargetEpoch(epoch)


def downgraded_value(group: ConsumerGroup, image: MetadataImage, rebalances: bool, keeps_held: bool) -> GroupValue:
    """Return the record of the classic group that the classic members of a consumer group form.

    keeps_held: a member's assignment is what it holds, and not its target.
    """

    def share_of(member_id: str) -> Iterable[TopicIdPartition]:
        current = group.current[member_id]
        held = (partition for partition, _ in (*current.assigned, *current.revoking))
        return held if keeps_held else group.target_of(member_id)

    members = tuple(
        MemberValue(
            member_id,
            member.instance_id,
            member.classic.session_timeout_us,
            member.rebalance_timeout_us,
            member.topics,
            by_name(share_of(member_id), image),
            member.classic.protocols,
            member.client_id,
        )
        for member_id, member in sorted(group.members.items())
        if member.classic is not None
    )
    return GroupValue(
        group.metadata.epoch,
        members[0].member_id,
        members,
        None,
        CONSUMER_PROTOCOL_TYPE,
        elect_protocol(member.protocols for member in members),
        is_rebalance_due=rebalances,
    )
