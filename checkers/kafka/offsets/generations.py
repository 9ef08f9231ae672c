"""Checks offset commits and expiries against the members and the assignment of a consumer group.

*CommittedOffsetNeverOverwrittenByStaleGeneration.* Example: member m1 of generation 3 is removed at 5.0 s, and
generation 4 starts without it. At 6.0 s its commit for generation 3 is accepted. The check uses the order of one
coordinator's actions, and never the generation number alone. Numbers can repeat after a failover, because a generation
is persisted only with its assignment.

*AtMostOnceOwner.* Example: generation 4 assigns orders-0 to m1, and a commit of m2 for orders-0 is accepted.

*OffsetInUseNeverExpires.* Example: m1 owns orders-0, which gets no new records. Its last commit becomes older than the
retention and is deleted (KAFKA-4682).
"""

from typing import Any

from fencepost.checkers.core.observations import OffsetCommitAccepted, OptionalEpochs, Tombstone
from fencepost.checkers.core.rule import INTACT_RECORDS, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import Event

STALE = Rule(
    "CommittedOffsetNeverOverwrittenByStaleGeneration",
    "No offset commit is accepted from a member, generation or owner that has been replaced.",
    "KIP-345",
    assumes=INTACT_RECORDS,
)
OWNER = Rule(
    "AtMostOnceOwner",
    "In one generation, a partition is assigned to at most one member, and no other member commits its offset.",
    "manual",
    assumes=INTACT_RECORDS,
)
IN_USE = Rule(
    "OffsetInUseNeverExpires",
    "No offset expires or is deleted while its partition is assigned to a member.",
    "KIP-211",
    assumes=INTACT_RECORDS,
)


class _GroupState:
    """What one coordinator, in one coordinator epoch, has decided about a group."""

    __slots__ = ("assigned", "generation", "members", "removed")

    def __init__(self) -> None:
        self.generation: int | None = None
        self.members: dict[str, str | None] = {}
        self.removed: dict[str, Event] = {}
        #: topic-partition -> (member, generation)
        self.assigned: dict[str, tuple[str, int]] = {}


class Generations(BaseChecker):
    """The base class of `CommittedOffsets`. It tracks the members and assignments of groups."""

    name = "committed-offsets"

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._groups: dict[tuple[str, int | None, int], _GroupState] = {}

    def _group(self, event: Event) -> _GroupState:
        """Return the group as this coordinator knows it. A new coordinator knows only what was persisted."""
        key = (event.key or "", event.node, OptionalEpochs(event).coordinator_epoch)
        group = self._groups.get(key)
        if group is None:
            group = self._groups[key] = _GroupState()
        return group

    def _started(self, event: Event) -> None:
        """Forget the groups of a restarted broker.

        In ZooKeeper mode it may coordinate in its old epoch again, if no controller noticed the restart.
        """
        self._groups = {key: group for key, group in self._groups.items() if key[1] != event.node}

    def _converted(self, event: Event) -> None:
        """Forget a group that is, or has just been, a consumer group. `groups.coordinators` checks those."""
        self._groups.pop((event.key or "", event.node, OptionalEpochs(event).coordinator_epoch), None)

    def _generation(self, event: Event) -> None:
        group, value = self._group(event), event.value
        group.generation = (event.epochs or {}).get("generation")
        members = dict(value.get("members") or {})
        for member in [*group.members, *(value.get("replaced") or ())]:
            if member not in members:
                group.removed.setdefault(member, event)
        for member in members:
            group.removed.pop(member, None)
        group.members = members
        group.assigned = {}

    def _member_removed(self, event: Event) -> None:
        group, member = self._group(event), event.value["member"]
        group.removed.setdefault(member, event)
        group.members.pop(member, None)
        if event.value.get("why") == "replaced":
            # Static membership: the instance's new member takes over what the old one owned.
            group.assigned = {key: owner for key, owner in group.assigned.items() if owner[0] != member}

    def _assignment(self, event: Event) -> None:
        group, generation = self._group(event), OptionalEpochs(event).generation
        owners: dict[str, str] = {}
        for member, partitions in sorted((event.value.get("assignment") or {}).items()):
            for partition in partitions:
                other = owners.setdefault(partition, member)
                if other != member:
                    self.report(
                        OWNER,
                        f"Generation {generation} of group {event.key} assigned {partition} to both {other} "
                        f"and {member} at {seconds(event.time_us)}",
                        event,
                    )
        group.assigned = {partition: (member, generation) for partition, member in owners.items()}

    def _check_membership(self, event: Event, commit: OffsetCommitAccepted) -> None:
        group, member, epochs = self._group(event), commit.member, OptionalEpochs(event)
        generation, current = epochs.generation, epochs.current_generation
        if generation < 0 or commit.protocol is not None:
            return
        accepted = (
            f"Broker {event.node}, the coordinator of group {event.key} in epoch {epochs.coordinator_epoch}, "
            f"accepted a commit from member {member} of generation {generation} at {seconds(event.time_us)}"
        )
        of_instance = commit.current_member_of_instance
        removed = group.removed.get(member or "")
        if removed is not None:
            self.report(
                STALE,
                f"{accepted}, but it had removed that member at {seconds(removed.time_us)}",
                event,
                (removed.index,),
            )
        elif of_instance is not None and of_instance != member:
            self.report(STALE, f"{accepted}, but instance {commit.instance} is now member {of_instance}", event)
        elif current is not None and generation != current:
            self.report(STALE, f"{accepted}, but the group's generation was {current}", event)
        for partition in commit.offsets:
            owner = group.assigned.get(partition)
            if owner is not None and owner[1] == generation and owner[0] != member:
                self.report(
                    OWNER,
                    f"{accepted} for {partition}, which is assigned to member {owner[0]} in that generation",
                    event,
                )

    def _check_unused(self, event: Event) -> None:
        group, partition = self._group(event), Tombstone(event).of
        owner = group.assigned.get(partition or "")
        ended = f"{'expired' if event.f == 'offset-expired' else 'was deleted'} at {seconds(event.time_us)}"
        if owner is not None and owner[0] not in group.removed:
            self.report(
                IN_USE,
                f"The offset of group {event.key} for {partition} {ended}, although the partition is "
                f"assigned to member {owner[0]}",
                event,
            )
        elif partition is None and group.members:
            self.report(IN_USE, f"Group {event.key} {ended}, although it has the member {min(group.members)}", event)
