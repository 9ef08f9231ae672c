"""Checks each change of a partition's owner, from the consumers' rebalance callbacks and their coordinator's decisions.

*NoDoubleClientAssignment.* Example: a late heartbeat of m1 lists what it owned before it gained orders-0. The
coordinator takes it for the revocation of orders-0, and m2 gets the partition while m1 still reads it.

*NoDoubleClientAssignment.* Each gain of a partition is checked, also during faults, upgrades and downgrades. Only a
member that its coordinator has removed may still own the partition. So may a static member of a classic group that has
missed the rebalance (KIP-345). Two owners are counted as not checked if they may mean different topics of one name. A
loss is tolerated only if it took a record of either owner's membership.

*LostIsNotRevoked.* Example: a consumer exceeds max.poll.interval.ms and leaves its group, and another gets orders-0.
The first consumer is then closed, and its callback reports orders-0 as revoked instead of lost. Its application commits
an old offset (KAFKA-21834).

*LostIsNotRevoked.* A consumer knows that it was removed if it has sent the request to leave itself. It also knows if a
heartbeat was refused, and no disturbance can have dropped that response.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.groups.consumers import ConsumerChecker
from fencepost.checkers.kafka.groups.memberships import Memberships
from fencepost.checkers.kafka.groups.rules import DOUBLE_OWNER, FENCED, LOST
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.group_losses import loss_of_member
from fencepost.checkers.state.roles import ConsumerInstance
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.spans import Span, overlapping
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.durations import seconds


class Ownership(ConsumerChecker):
    """Checks that no partition gets a second owner, and that a consumer reports a lost partition as lost."""

    name = "ownership"
    claim = ClaimKind.CONSUMER_GROUPS
    rules = (DOUBLE_OWNER, LOST)
    due = MappingProxyType({DOUBLE_OWNER: ev.ConsumerRebalanced})
    needs = frozenset({ev.ConsumerRebalanced.F, ev.GroupGeneration.F})
    consumes = Memberships.consumes

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._memberships = Memberships()
        #: (group, member id) -> the member's request to leave, or a refusal that it got, since it last joined
        self._removals: dict[tuple[str, str], ev.GroupRequest | ev.GroupResponse] = {}
        #: For each revocation of a partition that another consumer already owned: the revocation, the other consumer's
        #: gain, and the removal of the revoking member.
        self._late: list[tuple[ev.ConsumerRebalanced, ev.ConsumerRebalanced, Event]] = []
        #: (group, partition) -> its last gain
        self._gains: dict[tuple[str, str], ev.ConsumerRebalanced] = {}

    def is_due(self, event: Event) -> bool:
        return isinstance(event, ev.ConsumerRebalanced) and event.how == "assigned" and bool(event.partitions)

    @handles()
    def _on_event(self, event: Event) -> None:
        self._memberships.feed(event)

    @handles()
    def _on_request(self, request: ev.GroupRequest) -> None:
        if request.is_leave:
            self._removals[request.key, request.member] = request

    @handles()
    def _on_response(self, response: ev.GroupResponse) -> None:
        request = self.state.exchanges.answered
        if response.error in FENCED and isinstance(request, ev.GroupRequest) and request.api.endswith("heartbeat"):
            self._removals.setdefault((request.key, request.member), response)

    @handles()
    def _on_rebalanced(self, event: ev.ConsumerRebalanced) -> None:
        if event.how == "assigned":
            self._removals.pop((event.key, event.member), None)
            for partition in event.partitions:
                self._check_gain(partition, event)
        elif event.how == "revoked" and event.partitions:
            self._note_revocation(event)

    # --- a second owner -----------------------------------------------------------------------------------------------

    def _check_gain(self, partition: str, gain: ev.ConsumerRebalanced) -> None:
        self.compared(DOUBLE_OWNER)
        group = self._memberships.groups[gain.key]
        if not group.has(gain.member):  # The callback is late, and its consumer is a zombie already.
            return
        self._gains[gain.key, partition] = gain
        for owner in self.consumers_of(gain.key):
            earlier = owner.owned.get(partition)
            if earlier is None or owner.name == gain.consumer or not group.has(earlier.member):
                continue
            topics = exemptions.other_topic_id(self.state, topic_of(partition), earlier, gain)
            if not self.is_exempt(DOUBLE_OWNER, topics, gain):
                self._report_double(partition, gain, owner)

    def _report_double(self, partition: str, gain: ev.ConsumerRebalanced, owner: ConsumerInstance) -> None:
        earlier, decisions = owner.owned[partition], self._memberships.groups[gain.key].decisions
        message = (
            f"At {seconds(gain.time_us)} consumer {gain.consumer} of group {gain.key} got {partition}. But {owner} had "
            f"owned it since {seconds(earlier.time_us)}, had not given it up, and was still a member"
        )
        # A busy consumer can run its callback long after the coordinator's decision, so the decision's time counts.
        since, member = min(
            (min(decisions.get(report.member, report), report), report.member)
            for report in (gain, owner.rebalanced or gain)
        )
        cause = loss_of_member(self.header, self.state, gain.key, since, member)
        self.report(DOUBLE_OWNER, message, gain, (earlier.index,), cause=cause, details=Details(keys=(partition,)))

    # --- revoked after it was lost ------------------------------------------------------------------------------------

    def _note_revocation(self, revocation: ev.ConsumerRebalanced) -> None:
        self.compared(LOST)
        before = self.state.timeline.consumers.at(revocation.index - 1).get(revocation.consumer)
        for partition in revocation.partitions:
            own, last = before and before.owned.get(partition), self._gains.get((revocation.key, partition))
            removal = self._removals.get((revocation.key, own.member)) if own else None
            if own and last and removal and own < last and last.consumer != revocation.consumer:
                self._late.append((revocation, last, removal))
                return

    def finish(self) -> Result:
        for revocation, gain, removal in self._late:
            if isinstance(removal, ev.GroupRequest):
                known = "had left its group"
            elif self._has_reached(removal, revocation):
                known = f"had been refused with {removal.error}"
            else:
                continue
            partitions = [partition for partition in revocation.partitions if partition in gain.partitions]
            message = (
                f"At {seconds(revocation.time_us)} consumer {revocation.consumer} of group {revocation.key} was told "
                f"that {', '.join(partitions)} was revoked, and not that it was lost. It {known} at "
                f"{seconds(removal.time_us)}, and consumer {gain.consumer} had taken over at {seconds(gain.time_us)}"
            )
            self.report(LOST, message, revocation, (removal.index, gain.index), details=Details(keys=(*partitions,)))
        return super().finish()

    def _has_reached(self, refusal: Event, revocation: ev.ConsumerRebalanced) -> bool:
        """Whether a response has certainly reached its consumer before a revocation."""
        on_the_way = Span(refusal.time_us, refusal.time_us + self.state.limits.spread_us)
        disturbed = self.state.disturbances.of_requests(revocation.node, ())
        return on_the_way.until_us < revocation.time_us and overlapping(on_the_way, disturbed) is None
