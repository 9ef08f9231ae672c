"""Assigns the partitions of a share group. It keeps the bounds of Kafka's SimpleAssignor, but not its exact choices."""

from collections import Counter
from collections.abc import Mapping, Sequence

from fencepost.model.broker.groups.share_records import ShareMember
from fencepost.model.protocol.consumer_group import TopicIdPartition


def assign(
    members: Mapping[str, ShareMember], partitions: Sequence[TopicIdPartition], names: Mapping[str, str]
) -> dict[str, tuple[TopicIdPartition, ...]]:
    """Return each member's target assignment. names: topic id -> topic name.

    If P partitions have the same S subscribers, each partition goes to S / P members, rounded up. The members with the
    fewest partitions are preferred, and among them those that already have this one.
    """
    by_subscribers: dict[tuple[str, ...], list[TopicIdPartition]] = {}
    for partition in partitions:
        subscribers = tuple(name for name, member in members.items() if names[partition[0]] in member.topics)
        by_subscribers.setdefault(subscribers, []).append(partition)
    targets: dict[str, list[TopicIdPartition]] = {name: [] for name in members}
    for subscribers, shared in by_subscribers.items():
        load, sharing = Counter[str](), -(-len(subscribers) // len(shared))
        for partition in shared:
            ranks = sorted((load[name], partition not in members[name].target, name) for name in subscribers)
            for *_, name in ranks[:sharing]:
                load[name] += 1
                targets[name].append(partition)
    return {name: tuple(sorted(target)) for name, target in targets.items()}
