"""Checks that no two consumers of a group own one partition, and that joins and leaves take effect.

Whenever a consumer gains a partition, no other consumer may still own it. A consumer whose assignment has expired does
not count; `GivenAssignments` knows which have.

*NoDoubleClientAssignment.* Example: a late heartbeat of m1 lists what it owned before it gained orders-0. The
coordinator takes it for the revocation of orders-0, and m2 gets the partition while m1 still reads it.

*NoDoubleClientAssignment.* A removed member may go on reading, so what it owned up to that epoch does not count.
Neither do assignments from before an upgrade or a downgrade. In a classic group, both consumers must take part in the
same generation, because a static member that misses a rebalance stays in the group.

*NoDoubleClientAssignment.* Two owners are counted as not checked if they may mean different topics of one name, or if
only one got its assignment in the consumer protocol. A loss is tolerated only if it took a record of the earlier
owner's membership.

*LeaveTakesEffect.* Example: a coordinator acknowledges LeaveGroup and keeps the member until its session expires.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.groups.assignments import GivenAssignments, MemberKey
from fencepost.checkers.kafka.groups.consumers import ConsumerChecker
from fencepost.checkers.kafka.groups.rules import DOUBLE_OWNER, LEAVES, SPURIOUS
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.group_losses import loss_of_member
from fencepost.checkers.state.roles import ConsumerInstance
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.durations import seconds

_FENCED = ("FENCED_MEMBER_EPOCH", "UNKNOWN_MEMBER_ID")


class Ownership(ConsumerChecker):
    """Compares what consumers believe with what their coordinators have decided."""

    name = "ownership"
    claim = ClaimKind.CONSUMER_GROUPS
    rules = (DOUBLE_OWNER, LEAVES, SPURIOUS)
    due = MappingProxyType({SPURIOUS: ev.ConsumerState})
    consumes = GivenAssignments.consumes

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._assignments = GivenAssignments()
        #: consumer of a classic group -> its partitions that others have gained in another generation than its own
        self._gained_by_others: dict[str, list[tuple[str, ev.ConsumerRebalanced]]] = {}
        #: member -> the event in which its consumer began to leave, until it has a response
        self._leaving: dict[MemberKey, ev.ConsumerState] = {}

    @handles()
    def _on_event(self, event: Event) -> None:
        self._assignments.feed(event)

    # --- owners ---------------------------------------------------------------------------------------------------

    @handles()
    def _on_rebalanced(self, event: ev.ConsumerRebalanced) -> None:
        consumer = self.state.timeline.consumers.now[event.consumer]
        gained_by_others = self._gained_by_others.pop(consumer.name, ())
        if self._assignments.has_expired(consumer) or event.how == "lost":
            return
        for partition, gain in gained_by_others:
            # The consumer has taken part in that generation after all, so it should have revoked the partition first.
            if gain.generation == consumer.generation:
                self._report_double(partition, gain, consumer, event)
        if event.how != "assigned":
            return
        for partition in event.partitions:
            self.compared(DOUBLE_OWNER)
            for owner in self.consumers_of(consumer.group):
                if owner is not consumer and partition in owner.owned and not self._assignments.has_expired(owner):
                    self._check_gain(partition, event, consumer, owner)

    def _check_gain(
        self, partition: str, gain: ev.ConsumerRebalanced, consumer: ConsumerInstance, owner: ConsumerInstance
    ) -> None:
        """Check a consumer's gain of a partition that `owner` has not given up."""
        of_consumer_protocol = list(map(self._assignments.is_of_consumer_protocol, (consumer, owner)))
        if not any(of_consumer_protocol):
            if consumer.generation != owner.generation:
                # A static member misses a rebalance, and stays in the group with its old partitions. That is allowed.
                # Its next rebalance shows whether it has really missed this one.
                self._gained_by_others.setdefault(owner.name, []).append((partition, gain))
                return
        elif self.is_exempt_in_advance(
            [DOUBLE_OWNER],
            exemptions.other_topic_id(self.state, topic_of(partition), owner.owned[partition], gain),
            gain,
        ):
            return
        elif not all(of_consumer_protocol):
            self.skip(DOUBLE_OWNER, NOT_OBSERVED)  # a generation and a member epoch cannot be compared
            return
        self._report_double(partition, gain, owner, gain, owner.owned[partition].index)

    def _report_double(
        self, partition: str, gain: ev.ConsumerRebalanced, owner: ConsumerInstance, event: Event, *others: int
    ) -> None:
        message = (
            f"At {seconds(gain.time_us)} consumer {gain.consumer} of group {gain.key} got {partition} in epoch "
            f"{gain.generation}. But {owner} had not given it up, and was still a member"
        )
        since, member = min(
            (self._assignments.decision_behind(rebalance), rebalance.member)
            for rebalance in (gain, owner.rebalanced or gain)
        )
        cause = loss_of_member(self.header, self.state, gain.key, since, member)
        self.report(
            DOUBLE_OWNER, message, event, (gain.index, *others), cause=cause, details=Details(keys=(partition,))
        )

    # --- leaving --------------------------------------------------------------------------------------------------

    @handles()
    def _on_stopped(self, event: ev.NodeStopped) -> None:
        self._leaving = {member: began for member, began in self._leaving.items() if began.node != event.node}

    @handles()
    def _on_removed(self, event: ev.GroupMemberRemoved) -> None:
        """Check that a delayed request to leave has not removed a member that has joined again."""
        sent = self._assignments.last_epoch_sent((event.key, event.member))
        if event.why != "left" or sent is None or (sent.coordinator_epoch != event.coordinator_epoch):
            return
        for consumer in self.consumers_of(event.key):
            if consumer.member == event.member and consumer.state is not None and consumer.status == "joined":
                self.report(
                    SPURIOUS,
                    f"At {seconds(event.time_us)} coordinator {event.node} removed {consumer} from group "
                    f"{event.key} because of a late request to leave. The member had joined again at "
                    f"{seconds(consumer.state.time_us)}",
                    event,
                    (consumer.state.index, sent.index),
                )

    @handles()
    def _check_join(self, event: ev.ConsumerState) -> None:
        """Check that a join is not fenced. In the consumer protocol it has no epoch that could be wrong."""
        self.compared(SPURIOUS)
        consumer = self.state.timeline.consumers.at(event.index - 1).get(event.consumer)
        if (
            event.error in _FENCED
            and event.state == "subscribed"
            and consumer is not None
            and (consumer.state is not None and consumer.status == "joining")
        ):
            self.report(
                SPURIOUS,
                f"At {seconds(event.time_us)} the join of {consumer} to group {event.key} ended with "
                f"{event.error}. A join must have epoch 0, and a coordinator must accept that from any member",
                event,
                (consumer.state.index,),
            )

    @handles()
    def _on_state(self, event: ev.ConsumerState) -> None:
        member = event.key, event.member
        if event.state == "leaving":
            self._leaving[member] = event
        elif event.state == "left" and (began := self._leaving.pop(member, None)) is not None:
            self.compared(LEAVES)
            removal = self._assignments.removals.get(member)
            if event.error is None and (removal is None or removal.index < began.index):
                self.report(
                    LEAVES,
                    f"At {seconds(event.time_us)} the leave of member {event.member} from group {event.key} was "
                    "acknowledged, but no coordinator had removed the member",
                    event,
                    (began.index,),
                )

    @handles()
    def _on_end(self, end: ev.QuietEnd) -> None:
        """Check that each leave has ended, with a response or an error, within the timeouts of two requests."""
        due_us = end.time_us - 2 * self.header.recovery_us["clients"]
        for (group, member), began in self._leaving.items():
            self.compared(LEAVES)
            if max(began.time_us, self.state.faults.healthy_since((began.node,))) < due_us:
                self.report(
                    LEAVES,
                    f"Member {member} of group {group} should have left at {seconds(began.time_us)}, but its "
                    "client never sent the request",
                    end,
                    (began.index,),
                    began.node,
                    group,
                )
