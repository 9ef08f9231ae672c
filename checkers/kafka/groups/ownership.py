"""Compares what simulated consumers believe with what their coordinators have decided.

After a gain, a consumer has a *hold* on its partitions, in its generation or member epoch. A hold is *void* if the
member has been removed or replaced since, or if the group has changed its protocol. Each gain is compared with the
other consumers' holds that are not void. *Consumer group* means a group of the consumer
protocol (KIP-848), as opposed to a classic group.

*NoDoubleClientAssignment.* Example: a late heartbeat of m1 lists what it owned before it gained orders-0. The
coordinator takes it for the revocation of orders-0, and m2 gets the partition while m1 still reads it.

*NoDoubleClientAssignment.* A removed member may go on reading, so its holds up to that epoch do not count. Neither do
holds from before an upgrade or a downgrade. In a classic group, both consumers must take part in the same generation,
because a static member that misses a rebalance stays in the group.

*NoDoubleClientAssignment.* Two holds are counted as not checked if they may be of different topics of one name, or if
only one is from a consumer group. A loss is tolerated only if it took a record of the earlier owner's membership.

*LeaveTakesEffect.* Example: a coordinator acknowledges LeaveGroup and keeps the member until its session expires.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.groups.consumers import ConsumerChecker
from fencepost.checkers.kafka.groups.rules import DOUBLE_OWNER, LEAVES, SPURIOUS
from fencepost.checkers.policy.causes import DELETED_TOPIC, NOT_OBSERVED
from fencepost.checkers.state.group_losses import loss_of_member
from fencepost.checkers.state.roles import ConsumerInstance
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.durations import seconds

#: (group, member id)
_Member = tuple[str, str]
_FENCED = ("FENCED_MEMBER_EPOCH", "UNKNOWN_MEMBER_ID")


class Ownership(ConsumerChecker):
    """Each gain of a partition costs one look at the other consumers."""

    name = "ownership"
    claim = ClaimKind.CONSUMER_GROUPS
    rules = (DOUBLE_OWNER, LEAVES, SPURIOUS)
    due = MappingProxyType({SPURIOUS: ev.ConsumerState})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: The highest epoch whose holds are void: of a member, and of all members of a group.
        self._void: dict[_Member, int] = {}
        self._void_in_group: dict[str, int] = {}
        #: member -> epoch -> the last event in which a consumer group sent it
        self._sent: dict[_Member, dict[int, ev.MemberEpochSent]] = {}
        #: (member, generation) -> the last event in which a classic group stored its assignment
        self._stored: dict[tuple[_Member, int], ev.GroupAssignment] = {}
        #: consumer of a classic group -> the gains of its partitions by others in a later generation
        self._overtaken: dict[str, list[tuple[str, ev.ConsumerRebalanced]]] = {}
        #: member -> the event in which its consumer began to leave, until it has a response; -> its last removal
        self._leaving: dict[_Member, ev.ConsumerState] = {}
        self._removed: dict[_Member, Event] = {}

    @handles()
    def _on_stopped(self, event: ev.NodeStopped) -> None:
        self._leaving = {member: began for member, began in self._leaving.items() if began.node != event.node}

    @handles()
    def _on_epoch_sent(self, event: ev.MemberEpochSent) -> None:
        self._sent.setdefault((event.key, event.member), {})[event.member_epoch] = event

    @handles()
    def _on_assignment(self, event: ev.GroupAssignment) -> None:
        self._stored.update((((event.key, member), event.generation), event) for member in event.assignment)

    @handles()
    def _on_generation(self, event: ev.GroupGeneration) -> None:
        for member in event.replaced:
            self._void[event.key, member] = max(self._void.get((event.key, member), -1), event.generation)

    # --- owners ---------------------------------------------------------------------------------------------------

    @handles()
    def _on_changed(self, event: ev.ConsumerGroupChanged) -> None:
        group = event.key
        if event.why == "upgrade":
            self._void_in_group[group] = max(self._void_in_group.get(group, -1), event.group_epoch - 1)
        elif event.why == "downgrade":
            self._void_in_group[group] = max(self._void_in_group.get(group, -1), event.group_epoch)
        elif event.why in ("creation", "deletion"):
            self._void_in_group.pop(group, None)
        elif event.why == "static leave":
            member = group, event.member or ""
            self._void[member], self._removed[member] = event.group_epoch, event

    @handles()
    def _on_tombstone(self, event: ev.Tombstone) -> None:
        """The next group of that name starts at generation 1."""
        if event.of is None and event.error is None:
            self._void_in_group.pop(event.key, None)

    def _is_void(self, consumer: ConsumerInstance) -> bool:
        return consumer.generation <= max(
            self._void.get((consumer.group, consumer.member), -1), self._void_in_group.get(consumer.group, -1)
        )

    def _is_in_consumer_group(self, consumer: ConsumerInstance) -> bool:
        return consumer.generation in self._sent.get((consumer.group, consumer.member), ())

    @handles()
    def _on_rebalanced(self, event: ev.ConsumerRebalanced) -> None:
        consumer = self.state.timeline.consumers.now[event.consumer]
        if self._is_void(consumer) or event.how == "lost":
            self._overtaken.pop(consumer.name, None)
            return
        for partition, gain in self._overtaken.pop(consumer.name, ()):
            if gain.generation == consumer.generation:
                self._report_double(partition, gain, consumer, event)
        if event.how != "assigned":
            return
        for partition in event.partitions:
            self.compared(DOUBLE_OWNER)
            for other in self.consumers_of(consumer.group):
                if other is not consumer and partition in other.owned and not self._is_void(other):
                    self._check_gain(partition, event, consumer, other)

    def _may_differ(self, topic: str, earlier: ev.ConsumerRebalanced, later: ev.ConsumerRebalanced) -> bool:
        """Whether two assignments may mean different topics of one name.

        A classic member is not told the id. It is the one that the coordinator had in that member's epoch.
        """
        if not self.state.requests.deletions(topic):
            return False
        ids = {gain.topic_ids.get(topic) for gain in (earlier, later)}
        if None not in ids:
            return len(ids) > 1
        first_epoch = min(earlier.generation, later.generation)
        changes = self.state.timeline.all(ev.ConsumerGroupChanged, key=later.key)
        ids.update(one.topics[topic][0] for one in changes if one.group_epoch >= first_epoch and topic in one.topics)
        return len(ids - {None}) > 1 or self.state.may_be_deleted(topic, earlier.index)

    def _check_gain(
        self, partition: str, gain: ev.ConsumerRebalanced, consumer: ConsumerInstance, other: ConsumerInstance
    ) -> None:
        """Check a consumer's gain of a partition that `other` still holds.

        If the two are in different generations of a classic group, the check waits for the next rebalance of `other`.
        """
        in_consumer_group = [self._is_in_consumer_group(one) for one in (consumer, other)]
        # A classic group knows only names.
        if any(in_consumer_group) and self._may_differ(topic_of(partition), other.owned[partition], gain):
            self.skip(DOUBLE_OWNER, DELETED_TOPIC)
        elif all(in_consumer_group) or (not any(in_consumer_group) and consumer.generation == other.generation):
            self._report_double(partition, gain, other, gain, other.owned[partition].index)
        elif not any(in_consumer_group):
            self._overtaken.setdefault(other.name, []).append((partition, gain))
        else:
            self.skip(DOUBLE_OWNER, NOT_OBSERVED)

    def _report_double(
        self, partition: str, gain: ev.ConsumerRebalanced, owner: ConsumerInstance, event: Event, *others: int
    ) -> None:
        message = (
            f"At {seconds(gain.time_us)} consumer {gain.consumer} of group {gain.key} got {partition} in epoch "
            f"{gain.generation}. But {owner} had not given it up, and was still a member"
        )
        since, member = min((self._origin_of(hold), hold.member) for hold in (gain, owner.rebalanced or gain))
        cause = loss_of_member(self.header, self.state, gain.key, since, member)
        self.report(
            DOUBLE_OWNER, message, event, (gain.index, *others), cause=cause, details=Details(keys=(partition,))
        )

    def _origin_of(self, hold: ev.ConsumerRebalanced) -> Event:
        """Return the coordinator's decision that a consumer has acted on, which a busy one does much later."""
        member = hold.key, hold.member
        decision = self._sent.get(member, {}).get(hold.generation) or self._stored.get((member, hold.generation))
        return decision if decision is not None and decision.index < hold.index else hold

    # --- leaving --------------------------------------------------------------------------------------------------

    @handles()
    def _on_removed(self, event: ev.GroupMemberRemoved) -> None:
        """Make the member's holds void, and check that an old request to leave has not removed a joined member."""
        member = event.key, event.member
        self._void[member] = max(self._void.get(member, -1), event.generation)
        self._removed[member] = event
        sent = max(self._sent.get(member, {}).values(), key=lambda one: one.index, default=None)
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
        """In the consumer protocol, a join has no epoch that could be wrong, and makes the member known."""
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
            removal = self._removed.get(member)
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
        """A leave ends with a response or an error within the timeouts of two requests."""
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
