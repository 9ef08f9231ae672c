"""Rules about the members of a group and the offsets of their partitions.

*CommittedOffsetNeverOverwrittenByStaleGeneration.* A coordinator accepts no commit from a member or generation that it
had already replaced. What it had replaced is judged by the order in which it did things, never by the number alone: a
generation is persisted only when it is assigned, so that numbers recur after a fail-over. Example: member m1 of
generation 3 was removed at 5.0 s, generation 4 began without it, and at 6.0 s its commit under generation 3 is
accepted.

*AtMostOnceOwner.* In one generation a partition has one owner: no assignment gives it to two members, and the
coordinator accepts no commit for it from a member while it is assigned to another one.

*OffsetInUseNeverExpires.* No offset expires while its partition is assigned to a member (KIP-211). Example: m1 owns
orders-0, to which nobody writes; its last commit grows older than the retention, and is deleted (KAFKA-4682).
"""

from typing import Any

from fencepost.checkers.core.rule import (
    INTACT_RECORDS,
    Rule,
)
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import Event

STALE = Rule(
    "CommittedOffsetNeverOverwrittenByStaleGeneration",
    "No offset commit is accepted from a member, generation or owner that has been replaced.",
    "KIP-345", assumes=INTACT_RECORDS)
OWNER = Rule(
    "AtMostOnceOwner",
    "In one generation, a partition is assigned to one member, and only that member commits its offset.",
    "manual", assumes=INTACT_RECORDS)
IN_USE = Rule(
    "OffsetInUseNeverExpires", "An offset does not expire while its partition is assigned to a member.",
    "KIP-211", assumes=INTACT_RECORDS)



class _Coordination:
    """What one coordinator, in one coordinator epoch, has decided about a group."""

    __slots__ = ("assigned", "generation", "members", "removed")

    def __init__(self) -> None:
        self.generation: int | None = None
        self.members: dict[str, str | None] = {}
        self.removed: dict[str, Event] = {}
        #: topic-partition -> (member, generation)
        self.assigned: dict[str, tuple[str, int]] = {}


class Generations(BaseChecker):
    """The part of `CommittedOffsets` that knows who owns what, and checks the rules above."""

    name = "committed-offsets"

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._groups: dict[tuple[str, int | None, int], _Coordination] = {}

    def _group(self, event: Event) -> _Coordination:
        """Keyed by who decides: a new coordinator begins with what was persisted, not with what the old one knew."""
        key = (event.key or "", event.node, (event.epochs or {}).get("coordinator_epoch", -1))
        group = self._groups.get(key)
        if group is None:
            group = self._groups[key] = _Coordination()
        return group

    def _started(self, event: Event) -> None:
        """A process that is back knows nothing of what it had decided; with ZooKeeper it may coordinate in its old
        epoch, if nobody noticed that it was away."""
        self._groups = {key: group for key, group in self._groups.items() if key[1] != event.node}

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
        group, generation = self._group(event), (event.epochs or {}).get("generation", -1)
        owners: dict[str, str] = {}
        for member, partitions in sorted((event.value.get("assignment") or {}).items()):
            for partition in partitions:
                other = owners.setdefault(partition, member)
                if other != member:
                    self.report(
                        OWNER, f"generation {generation} of group {event.key} gives {partition} to both {other} and "
                        f"{member} at {seconds(event.time_us)}", event)
        group.assigned = {partition: (member, generation) for partition, member in owners.items()}

    def _check_membership(self, event: Event, value: dict[str, Any], epochs: dict[str, int]) -> None:
        group, member = self._group(event), value.get("member")
        generation = epochs.get("generation", -1)
        current = epochs.get("current_generation")
        if generation < 0:
            return
        words = (f"the coordinator of group {event.key}, broker {event.node} in coordinator epoch "
                 f"{epochs.get('coordinator_epoch')}, accepted a commit of member {member} in generation "
                 f"{generation} at {seconds(event.time_us)}")
        of_instance = value.get("current_member_of_instance")
        removed = group.removed.get(member or "")
        if removed is not None:
            self.report(STALE, f"{words}, but it had removed that member at {seconds(removed.time_us)}", event,
                         (removed.index,))
        elif of_instance is not None and of_instance != member:
            self.report(STALE, f"{words}, but instance {value.get('instance')} is now member {of_instance}", event)
        elif current is not None and generation != current:
            self.report(STALE, f"{words}, but the group's generation was {current}", event)
        for partition in value.get("offsets") or {}:
            owner = group.assigned.get(partition)
            if owner is not None and owner[1] == generation and owner[0] != member:
                self.report(OWNER, f"{words} for {partition}, which is assigned to member {owner[0]} in that "
                             "generation", event)

    def _check_unused(self, event: Event) -> None:
        group, partition = self._group(event), event.value["of"]
        owner = group.assigned.get(partition)
        if owner is not None and owner[0] not in group.removed:
            self.report(IN_USE, f"group {event.key}'s offset of {partition} expired at {seconds(event.time_us)}, "
                         f"though the partition is assigned to member {owner[0]}", event)
