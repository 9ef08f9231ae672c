"""The assignments that coordinators have given to members, and which of them they have taken back since.

A consumer can go on reading after its coordinator has removed it, for example during a GC pause. Kafka allows that, so
the partitions that such a zombie believes it owns do not conflict with anyone's.
"""

from fencepost.checkers.core.routing import EventRouter, handles
from fencepost.checkers.state.roles import ConsumerInstance
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event

#: (group, member id)
MemberKey = tuple[str, str]


class GivenAssignments(EventRouter):
    """Follows what the coordinators have decided about each member. "Epoch" also stands for a classic generation.

    removals: the last event in which a coordinator removed each member.
    """

    def __init__(self) -> None:
        self.removals: dict[MemberKey, Event] = {}
        #: Assignments up to this epoch have expired: those of one member, and those of a whole group.
        self._expired: dict[MemberKey, int] = {}
        self._expired_in_group: dict[str, int] = {}
        #: Consumer protocol: member -> epoch -> the last event in which a coordinator sent that epoch
        self._sent: dict[MemberKey, dict[int, ev.MemberEpochSent]] = {}
        #: Classic protocol: (member, generation) -> the last event in which a coordinator stored its assignment
        self._stored: dict[tuple[MemberKey, int], ev.GroupAssignment] = {}

    def has_expired(self, consumer: ConsumerInstance) -> bool:
        """Return whether the coordinator no longer counts on the assignment that the consumer has."""
        return consumer.generation <= max(
            self._expired.get((consumer.group, consumer.member), -1), self._expired_in_group.get(consumer.group, -1)
        )

    def is_of_consumer_protocol(self, consumer: ConsumerInstance) -> bool:
        """Return whether the consumer got its assignment from a group of the consumer protocol (KIP-848)."""
        return consumer.generation in self._sent.get((consumer.group, consumer.member), ())

    def last_epoch_sent(self, member: MemberKey) -> ev.MemberEpochSent | None:
        """Return the last event in which a coordinator sent the member an epoch, in the consumer protocol."""
        return max(self._sent.get(member, {}).values(), key=lambda sent: sent.index, default=None)

    def decision_behind(self, rebalance: ev.ConsumerRebalanced) -> Event:
        """Return the coordinator's decision that a consumer has acted on. A busy consumer acts much later."""
        member, epoch = (rebalance.key, rebalance.member), rebalance.generation
        decision = self._sent.get(member, {}).get(epoch) or self._stored.get((member, epoch))
        return decision if decision is not None and decision.index < rebalance.index else rebalance

    @handles()
    def _on_epoch_sent(self, event: ev.MemberEpochSent) -> None:
        self._sent.setdefault((event.key, event.member), {})[event.member_epoch] = event

    @handles()
    def _on_assignment(self, event: ev.GroupAssignment) -> None:
        self._stored.update((((event.key, member), event.generation), event) for member in event.assignment)

    @handles()
    def _on_generation(self, event: ev.GroupGeneration) -> None:
        """Expire the assignments of replaced static members, whose old processes may still run."""
        for member in event.replaced:
            self._expired[event.key, member] = max(self._expired.get((event.key, member), -1), event.generation)

    @handles()
    def _on_removed(self, event: ev.GroupMemberRemoved) -> None:
        member = event.key, event.member
        self._expired[member] = max(self._expired.get(member, -1), event.generation)
        self.removals[member] = event
        if event.restored is not None:
            self._expired.pop((event.key, event.restored), None)
            self.removals.pop((event.key, event.restored), None)

    @handles()
    def _on_changed(self, event: ev.ConsumerGroupChanged) -> None:
        group = event.key
        if event.why in ("upgrade", "downgrade"):
            # The epochs of the two protocols cannot be compared. An upgrade keeps the current assignment.
            last_epoch = event.group_epoch - 1 if event.why == "upgrade" else event.group_epoch
            self._expired_in_group[group] = max(self._expired_in_group.get(group, -1), last_epoch)
        elif event.why in ("creation", "deletion"):
            self._expired_in_group.pop(group, None)  # a new group of that name begins its epochs again
        elif event.why == "static leave":
            member = group, event.member or ""
            self._expired[member] = event.group_epoch
            self.removals[member] = event

    @handles()
    def _on_tombstone(self, event: ev.Tombstone) -> None:
        """Reset a deleted group's epochs, because the next group of that name starts at generation 1."""
        if event.of is None and event.error is None:
            self._expired_in_group.pop(event.key, None)
