"""Compares the rebalance callbacks of Java's consumers with their applications' calls, and with descriptions.

*NoCallbackAfterUnsubscribe.* Example: `unsubscribe` revokes orders-0. The consumer is closed later, and reports that
partition as lost (KAFKA-21455).

*PollingMemberStays.* Example: max.poll.interval.ms is 3 s, and an application polls every 2 s. Its consumer leaves the
group, and reports its partitions as lost (KAFKA-21808). A leave is not checked if a disturbance may have delayed it.

*GroupResponseIsTrue.* A description of a classic group lists no partition that its member gave up before the JoinGroup
that the coordinator is holding (KAFKA-21648). A former coordinator may still list it.
"""

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.checker import HistorySource
from fencepost.checkers.kafka.groups.consumers import ConsumerChecker
from fencepost.checkers.kafka.groups.rules import AFTER_UNSUBSCRIBE, STAYS, TRUE_RESPONSE
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state.client_calls import ClientCall
from fencepost.checkers.state.spans import Span, overlapping
from fencepost.histories import vocabulary as ev
from fencepost.histories.text.durations import seconds

#: A request that arrives this long after a poll was not sent before that poll, unless a disturbance has delayed it.
_TRANSIT_US = 100_000


class JavaMembers(ConsumerChecker):
    """Checks the consumers of whole Kafka, whose history has both their callbacks and their requests."""

    name = "java-members"
    claim = ClaimKind.CONSUMER_GROUPS
    rules = (AFTER_UNSUBSCRIBE, STAYS, TRUE_RESPONSE)
    targets = (HistorySource.REAL_KAFKA,)
    needs = frozenset({ev.ConsumerRebalanced.F, ev.ConsumerState.F, ev.GroupRequest.F})

    @handles()
    def _on_callback(self, callback: ev.ConsumerRebalanced) -> None:
        self.compared(AFTER_UNSUBSCRIBE)
        state = self.state.timeline.consumers.now[callback.consumer].state
        if state is not None and state.state == "left" and callback.partitions:
            message = (
                f"At {seconds(callback.time_us)} consumer {callback.consumer} of group {callback.key} was told that "
                f"{', '.join(callback.partitions)} was {callback.how}, but it had unsubscribed at "
                f"{seconds(state.time_us)}"
            )
            self.report(AFTER_UNSUBSCRIBE, message, callback, (state.index,))

    def finish(self) -> Result:
        for callback in self.state.timeline.all(ev.ConsumerRebalanced):
            if callback.how == "lost":
                self._check_loss(callback)
        for description in (call for call in self.state.calls.of(ev.DescribeGroup) if call.is_ok):
            for member in description.answer.members:
                self._check_described(member, description)
        return super().finish()

    def _check_loss(self, loss: ev.ConsumerRebalanced) -> None:
        """Check that a consumer which has left by itself was not polled in time."""
        timeline = self.state.timeline
        requests = (
            sent for sent in timeline.earlier(loss.index, ev.GroupRequest, key=loss.key) if sent.api != "commit"
        )
        leave = next((request for request in requests if request.member == loss.member), None)
        if leave is None or not leave.is_leave:
            return
        polls = (poll for poll in self.state.calls.of(ev.Poll) if poll.answer.consumer == loss.consumer)
        polled = [
            poll for poll in polls if poll.answer.time_us + _TRANSIT_US < leave.time_us and not poll.answer.is_woken
        ]
        disturbed = self.state.disturbances.of_requests(loss.node, ())
        if not polled or overlapping(Span(polled[-1].asked.time_us, leave.time_us), disturbed):
            self.skip(STAYS, NOT_OBSERVED)
            return
        self.compared(STAYS)
        poll, interval_us = polled[-1].asked, self.state.limits.setting_us("max.poll.interval.ms", 300_000)
        if leave.time_us - poll.time_us < interval_us - _TRANSIT_US:
            message = (
                f"At {seconds(leave.time_us)} consumer {loss.consumer} left group {loss.key} by itself, and lost its "
                f"partitions. But it had been polled at {seconds(poll.time_us)}, and max.poll.interval.ms allows "
                f"{seconds(interval_us)}"
            )
            self.report(STAYS, message, loss, (poll.index, leave.index))

    def _check_described(self, member: str, description: ClientCall[ev.DescribeGroup]) -> None:
        timeline, asked, answer = self.state.timeline, description.asked, description.answer
        assigned = timeline.last(answer.index, ev.GroupAssignment, ev.ConsumerGroupChanged, key=asked.key)
        if not isinstance(assigned, ev.GroupAssignment):
            return
        requests = timeline.later(assigned.index, ev.GroupRequest, key=asked.key)
        join = next((sent for sent in requests if (sent.api, sent.member) == ("join", member)), None)
        if join is None or asked < join:
            return
        held = Span(join.time_us, answer.time_us)
        if overlapping(held, self.state.disturbances.of_coordinator(asked.key, held)):
            return
        responses = timeline.later(join.index, ev.GroupResponse, node=join.node, key=asked.key)
        if any(response.request == join.request and response < answer for response in responses):
            return
        self.compared(TRUE_RESPONSE)
        callbacks = timeline.earlier(join.index, ev.ConsumerRebalanced, key=asked.key)
        last = next((callback for callback in callbacks if callback.member == member), None)
        if last is None or last.how != "revoked":
            return
        stale = [partition for partition in answer.members[member] if partition in last.partitions]
        if stale and self.is_new(asked.key, assigned.index):
            message = (
                f"At {seconds(answer.time_us)} a description of group {asked.key} listed {', '.join(stale)} at member "
                f"{member}. But that member had given it up at {seconds(last.time_us)}, and its coordinator had had "
                f"its new JoinGroup since {seconds(join.time_us)}"
            )
            self.report(TRUE_RESPONSE, message, answer, (last.index, join.index), details=Details(keys=(*stale,)))
