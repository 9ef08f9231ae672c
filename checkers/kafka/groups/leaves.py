"""Checks that the joins and leaves of simulated consumers take effect.

*LeaveTakesEffect.* Example: a coordinator acknowledges LeaveGroup and keeps the member until its session expires.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.groups.consumers import ConsumerChecker
from fencepost.checkers.kafka.groups.rules import FENCED, LEAVES, SPURIOUS
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

#: (group, member id)
type _Member = tuple[str, str]


class Leaves(ConsumerChecker):
    """Compares what consumers believe with what their coordinators have decided."""

    name = "leaves"
    claim = ClaimKind.CONSUMER_GROUPS
    rules = (LEAVES, SPURIOUS)
    due = MappingProxyType({SPURIOUS: ev.ConsumerState})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: By member, the last event in which a coordinator sent it an epoch, and the last in which a coordinator
        #: removed it.
        self._sent: dict[_Member, ev.MemberEpochSent] = {}
        self._removals: dict[_Member, Event] = {}
        #: member -> the event in which its consumer began to leave, until it has a response
        self._leaving: dict[_Member, ev.ConsumerState] = {}

    @handles()
    def _on_epoch_sent(self, event: ev.MemberEpochSent) -> None:
        self._sent[event.key, event.member] = event

    @handles()
    def _on_static_leave(self, event: ev.ConsumerGroupChanged) -> None:
        if event.why == "static leave":
            self._removals[event.key, event.member or ""] = event

    @handles()
    def _on_stopped(self, event: ev.NodeStopped) -> None:
        self._leaving = {member: began for member, began in self._leaving.items() if began.node != event.node}

    @handles()
    def _on_removed(self, event: ev.GroupMemberRemoved) -> None:
        """Check that a delayed request to leave has not removed a member that has joined again."""
        self._removals[event.key, event.member] = event
        self._removals.pop((event.key, event.restored or ""), None)
        sent = self._sent.get((event.key, event.member))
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
        """Check that a join is not fenced. In the consumer protocol, a join has no member epoch that could be stale."""
        self.compared(SPURIOUS)
        consumer = self.state.timeline.consumers.at(event.index - 1).get(event.consumer)
        if (
            event.error in FENCED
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
            removal = self._removals.get(member)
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
