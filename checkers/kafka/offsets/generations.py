"""Checks offset commits and expiries against the members and the assignment of a consumer group.

*CommittedOffsetNeverOverwrittenByStaleGeneration.* Example: member m1 of generation 3 is removed at 5.0 s, and
generation 4 starts without it. At 6.0 s its commit for generation 3 is accepted. The check uses the order of one
coordinator's actions, and never the generation number alone. Numbers can repeat after a failover, because a generation
is persisted only with its assignment.

*AtMostOnceOwner.* Example: generation 4 assigns orders-0 to m1, and a commit of m2 for orders-0 is accepted.

*OffsetInUseNeverExpires.* Example: m1 owns orders-0, which gets no new records. Its last commit becomes older than the
retention and is deleted (KAFKA-4682).

*OffsetInUseNeverExpires.* On whole Kafka only the log shows that a classic group is empty, and too small an ISR refuses
that record. A tombstone is then not checked if every member has left, or was silent for `group.min.session.timeout.ms`.
"""

from collections import defaultdict
from dataclasses import dataclass, field
from types import MappingProxyType
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import INTACT_RECORDS, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.offsets.batches import has_changed_in_batch
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state.settings import MIN_ISR
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of
from fencepost.histories.text.durations import seconds

STALE = Rule(
    "CommittedOffsetNeverOverwrittenByStaleGeneration",
    "No offset commit is accepted from a member, generation or owner that has been replaced.",
    "KIP-345",
    assumes=INTACT_RECORDS,
    layer=Layer.COORDINATORS,
    refutes=(ClaimKind.EPOCH_FENCING, ClaimKind.COMMITTED_OFFSETS),
)
OWNER = Rule(
    "AtMostOnceOwner",
    "In one generation, a partition is assigned to at most one member, and no other member commits its offset.",
    "manual",
    assumes=INTACT_RECORDS,
    layer=Layer.COORDINATORS,
    refutes=(ClaimKind.COMMITTED_OFFSETS,),
)
IN_USE = Rule(
    "OffsetInUseNeverExpires",
    "No offset expires or is deleted while a member of its group uses it.",
    "KIP-211",
    assumes=INTACT_RECORDS,
    layer=Layer.COORDINATORS,
    refutes=(ClaimKind.COMMITTED_OFFSETS,),
)
#: The default of `group.min.session.timeout.ms`.
_MIN_SESSION_MS = 6_000


class _Owner(NamedTuple):
    """The member to which a generation has assigned a partition."""

    member: str
    generation: int


@dataclass(slots=True)
class _GroupState:
    """A group's state at one coordinator, in one coordinator epoch.

    members: member id -> its instance id, if it is static.
    removed: member id -> the event that removed it.
    assigned: partition -> its owner.
    """

    members: dict[str, str | None] = field(default_factory=dict)
    removed: dict[str, Event] = field(default_factory=dict)
    assigned: dict[str, _Owner] = field(default_factory=dict)


class Generations(BaseChecker):
    """Checks offset commits and deletions against the members and the assignment of their group."""

    name = "commit-generations"
    claim = ClaimKind.COMMITTED_OFFSETS
    rules = (STALE, OWNER, IN_USE)
    tapped_rules = rules
    due = MappingProxyType({OWNER: ev.GroupAssignment, IN_USE: ev.Tombstone})
    needs = frozenset({"offset-commit-accepted", "coordinator-loaded"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: By group, coordinator and coordinator epoch.
        self._groups: dict[tuple[str, int | None, int], _GroupState] = defaultdict(_GroupState)

    def is_due(self, event: Event) -> bool:
        """Whether the event calls for a check. Failures and the tombstones of a deleted topic do not.

        The deletion of a topic takes its offsets even if members use them.
        """
        return event.error is None and not (isinstance(event, ev.OffsetDeleted) and event.why == "topic")

    def _group(self, event: ev.GroupEvent | ev.OffsetsAccepted) -> _GroupState:
        """Return the group as this coordinator knows it. A new coordinator knows only what was persisted."""
        return self._groups[event.key, event.node, event.coordinator_epoch]

    def _last(self, event: Event, *kinds: type[Event]) -> Event | None:
        """Return this coordinator's last event of these kinds about the group."""
        return self.state.timeline.last(event.index, *kinds, node=event.node, key=event.key)

    @handles()
    def _started(self, event: ev.NodeStarted) -> None:
        """Forget the groups of a restarted broker.

        In ZooKeeper mode it may coordinate in its old epoch again, if no controller noticed the restart.
        """
        for key in [key for key in self._groups if key[1] == event.node]:
            del self._groups[key]

    @handles()
    def _converted(self, event: ev.ConsumerGroupChanged) -> None:
        """Forget a group that is, or has just been, a consumer group. `groups.coordinators` checks those."""
        self._groups.pop((event.key, event.node, event.coordinator_epoch), None)

    @handles()
    def _generation(self, event: ev.GroupGeneration) -> None:
        group, members = self._group(event), dict(event.members)
        for member in [*group.members, *event.replaced]:
            if member not in members:
                group.removed.setdefault(member, event)
        for member in members:
            group.removed.pop(member, None)
        group.members = members
        group.assigned = {}

    @handles()
    def _member_removed(self, event: ev.GroupMemberRemoved) -> None:
        group, member = self._group(event), event.member
        group.removed.setdefault(member, event)
        group.members.pop(member, None)
        if event.restored is not None:
            group.removed.pop(event.restored, None)
            group.members[event.restored] = event.instance
        if event.is_exchange:
            # Static membership: the instance's new member takes over what the old one owned.
            group.assigned = {key: owner for key, owner in group.assigned.items() if owner.member != member}

    @handles()
    def _assignment(self, event: ev.GroupAssignment) -> None:
        group, generation = self._group(event), event.generation
        self.compared(OWNER)
        owners: dict[str, str] = {}
        for member, partitions in sorted(event.assignment.items()):
            for partition in partitions:
                other = owners.setdefault(partition, member)
                if other != member:
                    self.report(
                        OWNER,
                        f"Generation {generation} of group {event.key} assigned {partition} to both {other} "
                        f"and {member} at {seconds(event.time_us)}",
                        event,
                        details=Details(keys=(partition,)),
                    )
        group.assigned = {partition: _Owner(member, generation) for partition, member in owners.items()}

    @handles()
    def _check_membership(self, event: ev.OffsetsAccepted) -> None:
        """Check the member, the generation and the partitions of a commit."""
        if isinstance(event, ev.OffsetCommitAccepted) and event.store == ev.ZOOKEEPER:
            return  # `owners` checks those.
        group, member = self._group(event), event.member
        generation, current = event.generation, event.current_generation
        if generation < 0 or event.protocol is not None:
            return
        self.compared(STALE)
        accepted = (
            f"Broker {event.node}, the coordinator of group {event.key} in epoch {event.coordinator_epoch}, "
            f"accepted a commit from member {member} of generation {generation} at {seconds(event.time_us)}"
        )
        of_instance = event.current_member_of_instance
        if has_changed_in_batch(self.state, event):  # The event's own fields are those of the decision.
            self.skip(OWNER, NOT_OBSERVED)
            removed = {name: removal for name, removal in group.removed.items() if removal.time_us < event.decided_us}
            group = _GroupState(removed=removed)
        removal = group.removed.get(member or "")
        if removal is not None:
            self.report(
                STALE,
                f"{accepted}, but it had removed that member at {seconds(removal.time_us)}",
                event,
                (removal.index,),
            )
        elif of_instance is not None and of_instance != member:
            self.report(
                STALE,
                f"{accepted}, but instance {event.instance} is now member {of_instance}",
                event,
                against=self._last(event, ev.GroupMemberRemoved, ev.GroupGeneration),
            )
        elif current is not None and generation != current:
            self.report(
                STALE,
                f"{accepted}, but the group's generation was {current}",
                event,
                against=self._last(event, ev.GroupGeneration),
            )
        advice = (
            ""
            if self.header.application is None
            else ". Kafka does not check this; forget the offsets of revoked partitions"
        )
        for partition in event.offsets:
            owner = group.assigned.get(partition)
            if owner is not None and owner.generation == generation and owner.member != member:
                self.report(
                    OWNER,
                    f"{accepted} for {partition}, which is assigned to member {owner.member} in that "
                    f"generation{advice}",
                    event,
                    against=self._last(event, ev.GroupAssignment),
                    details=Details(keys=(partition,)),
                )

    def _may_be_empty_unseen(self, event: ev.Tombstone) -> bool:
        """Whether a real coordinator may have removed all members, and failed to store the empty group."""
        members, generation = self._group(event).members, self._last(event, ev.GroupGeneration)
        if not self.header.is_tapped or not members or generation is None:
            return False
        session_us = int(self.header.properties.get("group.min.session.timeout.ms", _MIN_SESSION_MS)) * 1_000
        for request in self.state.timeline.earlier(event.index, ev.GroupRequest, node=event.node, key=event.key):
            if event.time_us - request.time_us >= session_us:
                break
            if request.api == "leave":
                members = {
                    name: instance
                    for name, instance in members.items()
                    if name != request.member and (instance is None or instance != request.instance)
                }
            elif request.member in members:
                return False
        for name, states in self.state.metadata.states.items():
            if key_of(name) == event.partition:
                first = max((at for at, (index, _) in enumerate(states) if index < generation.index), default=0)
                minimum = max(self.state.settings.numbers(event.node, name, MIN_ISR, generation.index), default=1)
                return any(len(state.isr) < minimum for _, state in states[first:])
        return False

    @handles()
    def _check_unused(self, event: ev.Tombstone) -> None:
        """Check that no member uses the offset or the group that a tombstone deletes."""
        if not self.is_due(event):
            return
        if has_changed_in_batch(self.state, event) or self._may_be_empty_unseen(event):
            self.skip(IN_USE, NOT_OBSERVED)
            return
        self.compared(IN_USE)
        group, partition = self._group(event), event.of
        owner = group.assigned.get(partition or "")
        ended = f"{'expired' if event.f == 'offset-expired' else 'was deleted'} at {seconds(event.time_us)}"
        if owner is not None and owner.member not in group.removed:
            self.report(
                IN_USE,
                f"The offset of group {event.key} for {partition} {ended}, although the partition is "
                f"assigned to member {owner.member}",
                event,
                against=self._last(event, ev.GroupAssignment),
                details=Details(keys=(str(partition),)),
            )
        elif partition is None and group.members:
            self.report(
                IN_USE,
                f"Group {event.key} {ended}, although it has the member {min(group.members)}",
                event,
                against=self._last(event, ev.GroupGeneration),
            )
