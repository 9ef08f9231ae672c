"""Moves one member towards its target (CurrentAssignmentBuilder of Kafka 4.2).

A member first revokes what it must give up, in its old epoch. Only then does it get the epoch of the target, and those
of its new partitions that no other member holds. It gets the others with later heartbeats.
"""

from collections.abc import Collection

from fencepost.model.broker.groups.consumer_records import STABLE, UNRELEASED, UNREVOKED, CurrentAssignment
from fencepost.model.broker.groups.consumer_state import ConsumerGroup
from fencepost.model.protocol.consumer_group import TopicIdPartition

#: The partitions that a request lists as owned. None: it lists none, so the member may still own all.
Owned = Collection[TopicIdPartition] | None


def reconciled(group: ConsumerGroup, member_id: str, owned: Owned, has_new_subscription: bool) -> CurrentAssignment:
    """Return the member's next assignment. It loses the topics that it unsubscribes from at once (KAFKA-19431)."""
    current = group.current[member_id]
    is_waiting = (
        current.epoch == group.target_epoch.epoch
        if current.state == STABLE
        else current.state == UNREVOKED and _may_own(owned, dict(current.revoking))
    )
    if is_waiting and not has_new_subscription:
        return current
    names = group.topics_of(member_id)
    subscribed = [topic.topic_id for topic in group.metadata.topics if topic.name in names]
    if is_waiting:
        return _without_unsubscribed(current, subscribed, owned)
    target = [partition for partition in group.target_of(member_id) if partition[0] in subscribed]
    kept = {partition: epoch for partition, epoch in current.assigned if partition in target}
    revoked = {partition: epoch for partition, epoch in current.assigned if partition not in kept}
    if revoked and _may_own(owned, revoked):
        return CurrentAssignment(
            current.epoch, current.epoch, UNREVOKED, tuple(kept.items()), tuple(revoked.items()), current.sequence
        )
    epoch = group.target_epoch.epoch
    free = [partition for partition in target if group.held.get(partition, member_id) == member_id]
    assigned = dict.fromkeys(free, epoch) | kept
    state = STABLE if len(assigned) == len(target) else UNRELEASED
    return CurrentAssignment(epoch, current.epoch, state, tuple(sorted(assigned.items())), (), current.sequence)


def _without_unsubscribed(current: CurrentAssignment, subscribed: Collection[str], owned: Owned) -> CurrentAssignment:
    kept = tuple(entry for entry in current.assigned if entry[0][0] in subscribed)
    if kept == current.assigned:
        return current
    revoking = tuple(sorted(entry for entry in current.held.items() if entry not in kept))
    if _may_own(owned, dict(revoking)):
        return current._replace(previous_epoch=current.epoch, state=UNREVOKED, assigned=kept, revoking=revoking)
    return current._replace(previous_epoch=current.epoch, assigned=kept)


def _may_own(owned: Owned, partitions: Collection[TopicIdPartition]) -> bool:
    return owned is None or any(partition in partitions for partition in owned)
