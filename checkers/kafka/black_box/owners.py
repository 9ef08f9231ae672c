"""Checks that two members of a real group never own one partition, using their callbacks and the group's description.

*NoDoubleClientAssignment.* Example: consumer A is assigned orders-1, and then consumer B is, although A has neither
revoked nor lost it. A description of the group then lists both as members, with orders-1 at B.

*NoDoubleClientAssignment.* A consumer that was removed from its group may go on reading, so callbacks alone prove
nothing. The description must begin after both callbacks, and end before either consumer gives the partition up. A
static member is exempt, because the group still lists it after it has left. A description that fails counts as not
checked.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource
from fencepost.checkers.kafka.groups.rules import DOUBLE_OWNER
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds


class DescribedOwners(BaseChecker):
    """Checks at each description of a group that no partition has two owners."""

    name = "described-owners"
    claim = ClaimKind.CONSUMER_GROUPS
    rules = (DOUBLE_OWNER,)
    due = MappingProxyType({DOUBLE_OWNER: ev.DescribeGroup})
    targets = (HistorySource.REAL_KAFKA,)
    needs = frozenset({"consumer-rebalanced"})

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        """Whether the history lacks the coordinators' decisions, with which `Ownership` checks every change."""
        return not header.offers(ev.GroupGeneration.F)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: (group, partition) -> consumer -> the callback that assigned it, oldest first
        self._owners: dict[tuple[str | None, str], dict[str, ev.ConsumerRebalanced]] = {}
        self._begun: dict[int | None, int] = {}
        self._is_asked = False

    def is_due(self, event: Event) -> bool:
        return isinstance(event, ev.DescribeGroup) and event.type == OK and any(event.members.values())

    @handles()
    def _on_rebalanced(self, event: ev.ConsumerRebalanced) -> None:
        for partition in event.partitions:
            owners = self._owners.setdefault((event.key, partition), {})
            owners.pop(event.consumer, None)
            if event.how == "assigned":
                owners[event.consumer] = event

    @handles()
    def _on_description(self, event: ev.DescribeGroup) -> None:
        if event.type == INVOKE:
            self._begun[event.process] = event.index
            return
        self._is_asked = True
        if event.type != OK:
            self.skip(DOUBLE_OWNER, NOT_OBSERVED)
        else:
            for member, partitions in event.members.items():
                for partition in partitions:
                    self._check(partition, member, event)

    def _check(self, partition: str, member: str, description: ev.DescribeGroup) -> None:
        """Look for a member that got the partition before `member`, to which the coordinator has assigned it."""
        self.compared(DOUBLE_OWNER)
        callbacks = [
            callback
            for callback in self._owners.get((description.key, partition), {}).values()
            if callback.index < self._begun.get(description.process, 0)
        ]
        heir = next((callback for callback in reversed(callbacks) if callback.member == member), None)
        if heir is None:
            return
        others = description.members.keys() - {member, *description.static}
        for first in callbacks:
            if first.index > heir.index or first.member not in others or not self.is_new(partition, heir.index):
                continue
            self.report(
                DOUBLE_OWNER,
                f"{partition} has two owners in group {description.key}. Consumer "
                f"{first.consumer} got it at {seconds(first.time_us)}, and consumer {heir.consumer} "
                f"at {seconds(heir.time_us)}. At {seconds(description.time_us)} both were members, and neither had "
                "revoked or lost it",
                description,
                (first.index, heir.index),
                heir.node,
                partition,
            )

    def finish(self) -> Result:
        return super().finish() if self._is_asked else self.not_applicable()
