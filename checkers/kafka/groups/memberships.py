"""Who is a member of each group, according to its newest coordinator.

A consumer can go on reading after its coordinator has removed it, for example during a GC pause. Kafka allows that, so
the partitions that such a zombie believes it owns do not count as a second ownership.
"""

from collections import defaultdict
from dataclasses import dataclass, field

from fencepost.checkers.core.routing import EventRouter, handles
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event


@dataclass(slots=True)
class Membership:
    """The members of one group.

    members: the ids of those that hold their partitions. None until the coordinator has shown them.
    joining: the members of a classic group that have sent a JoinGroup since its last generation.
    snapshot: the group's state, while it uses the consumer protocol (KIP-848).
    decisions: by member, the last event in which the coordinator has given it partitions.
    """

    coordinator_epoch: int = -1
    members: set[str] | None = None
    joining: set[str] = field(default_factory=set)
    snapshot: ev.ConsumerGroupChanged | None = None
    decisions: dict[str, Event] = field(default_factory=dict)

    def has(self, member: str) -> bool:
        return self.members is None or member in self.members


class Memberships(EventRouter):
    """Follows the coordinators' decisions. `groups` has each group by its name."""

    def __init__(self) -> None:
        self.groups: dict[str, Membership] = defaultdict(Membership)

    def _current(self, event: ev.GroupEvent) -> Membership | None:
        """Return an event's group, unless the event is that of a deposed coordinator."""
        group = self.groups[event.key]
        group.coordinator_epoch = max(group.coordinator_epoch, event.coordinator_epoch)
        return group if event.coordinator_epoch == group.coordinator_epoch else None

    @handles()
    def _on_request(self, request: ev.GroupRequest) -> None:
        if request.api == "join":
            self.groups[request.key].joining.add(request.member)

    @handles()
    def _on_generation(self, event: ev.GroupGeneration) -> None:
        """A static member that misses a rebalance stays in the group, but its partitions are given out (KIP-345)."""
        if group := self._current(event):
            listed = event.members.items()
            group.members = {member for member, instance in listed if instance is None or member in group.joining}
            group.joining, group.snapshot = set(), None

    @handles()
    def _on_assignment(self, event: ev.GroupAssignment) -> None:
        self.groups[event.key].decisions.update(dict.fromkeys(event.assignment, event))

    @handles()
    def _on_epoch_sent(self, event: ev.MemberEpochSent) -> None:
        self.groups[event.key].decisions[event.member] = event

    @handles()
    def _on_removed(self, event: ev.GroupMemberRemoved) -> None:
        if (group := self._current(event)) and group.members is not None:
            group.members.discard(event.member)
            group.members.update(filter(None, [event.restored]))

    @handles()
    def _on_changed(self, event: ev.ConsumerGroupChanged) -> None:
        if group := self._current(event):
            group.snapshot = None if event.is_dropped else event
            group.members = {name for name, member in event.members.items() if member["epoch"] >= ev.JOIN_EPOCH}

    @handles()
    def _on_new_coordinator(self, event: ev.CoordinatorLoading | ev.CoordinatorUnloaded) -> None:
        """The last change of a group may be uncommitted, so the next coordinator may not have it."""
        for group in self.groups.values():
            is_own = group.snapshot is not None and group.snapshot.partition == event.key
            if is_own and event.coordinator_epoch >= group.coordinator_epoch:
                group.snapshot = None
