"""Checks that the description of a group has each of its settled members, and no others.

*GroupResponseIsTrue.* Example: a consumer has had orders-0 since 2 s, and still has it at 20 s. At 8 s a description of
its group lists no member with that partition.

*GroupResponseIsTrue.* A consumer learns of a change with its next heartbeat. So a description must show a consumer only
if its partitions have not changed from before the request until a poll after its next heartbeat, with no disturbance in
that time.

*GroupResponseIsTrue.* If a group has not changed since its last assignment, and there has been no disturbance, its
description has exactly the members of that assignment.
"""

from collections.abc import Iterator

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource
from fencepost.checkers.kafka.groups.rules import TRUE_RESPONSE
from fencepost.checkers.kafka.specification.checker import uses_specification
from fencepost.checkers.state.client_calls import ClientCall
from fencepost.checkers.state.spans import Span, overlapping
from fencepost.histories import vocabulary as ev
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

_CHANGES = (ev.GroupAssignment, ev.ConsumerGroupChanged, ev.GroupGeneration, ev.GroupMemberRemoved, ev.Tombstone)


class KeptMembers(BaseChecker):
    """Compares each description with the consumers. Only simulated ones report every change of their membership."""

    name = "kept-members"
    claim = ClaimKind.CONSUMER_GROUPS
    rules = (TRUE_RESPONSE,)
    targets = (HistorySource.SIMULATION,)
    consumes = frozenset({ev.DescribeGroup.F})

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return uses_specification(header)

    def finish(self) -> Result:
        for call in self.state.calls.of(ev.DescribeGroup):
            if not call.is_ok:
                continue
            self._compare_with_decision(call)
            for member, poll in self._settled(call):
                self.compared(TRUE_RESPONSE)
                missing = sorted({*(poll.partitions or ())} - {*call.answer.members.get(member.member, ())})
                if missing and self.is_new(member.key, member.member, member.index):
                    message = (
                        f"At {seconds(call.answer.time_us)} a description of group {member.key} did not list "
                        f"{member.member} with {missing[0]}. But that member had it from {seconds(member.time_us)} "
                        f"until at least {seconds(poll.time_us)}"
                    )
                    self.report(TRUE_RESPONSE, message, call.answer, (member.index, poll.index))
        return super().finish()

    def _compare_with_decision(self, call: ClientCall[ev.DescribeGroup]) -> None:
        timeline, group = self.state.timeline, call.asked.key
        decision = timeline.last(call.answer.index, *_CHANGES, key=group)
        if not isinstance(decision, ev.GroupAssignment | ev.ConsumerGroupChanged):
            return
        since = Span(decision.time_us, call.answer.time_us)
        requests = timeline.later(decision.index, ev.GroupRequest, key=group)
        is_joining = any(request.api == "join" and request < call.answer for request in requests)
        is_spreading = decision.time_us + self.state.limits.spread_us > call.asked.time_us
        if is_joining or is_spreading or overlapping(since, self.state.disturbances.of_servers([OFFSETS_TOPIC])):
            return
        described = {member: sorted(partitions) for member, partitions in call.answer.members.items()}
        self.compared(TRUE_RESPONSE)
        if isinstance(decision, ev.GroupAssignment):
            decided = {member: sorted(partitions) for member, partitions in decision.assignment.items()}
            is_true = described == decided
        else:  # A description leaves out the partitions of deleted topics, so only the members are compared.
            decided = {member: sorted(state["assigned"]) for member, state in decision.members.items()}
            is_true = decision.is_dropped or described.keys() == decided.keys()
        if not is_true and self.is_new(group, decision.index):
            message = (
                f"At {seconds(call.answer.time_us)} a description of group {group} had the members {described}. Its "
                f"coordinator had decided on {decided} at {seconds(decision.time_us)}"
            )
            self.report(TRUE_RESPONSE, message, call.answer, (decision.index,))

    def _settled(self, call: ClientCall[ev.DescribeGroup]) -> Iterator[tuple[ev.ConsumerEvent, ev.Poll]]:
        """Yield the last change of each consumer that the description must show, and the poll that proves it."""
        group, disturbances = call.asked.key, self.state.disturbances
        heartbeat_us = max(
            self.state.limits.setting_us("heartbeat.interval.ms", 3_000),
            self.state.limits.setting_us("group.consumer.heartbeat.interval.ms", 5_000),
            *(
                int(str(change.value_)) * 1_000
                for change in self.state.timeline.all(ev.AlterGroupConfig, key=group)
                if change.name == "consumer.heartbeat.interval.ms" and str(change.value_).isdecimal()
            ),
        )
        learn_us = heartbeat_us + self.state.limits.spread_us
        polls: dict[str | None, ClientCall[ev.Poll]] = {}
        for poll in self.state.calls.of(ev.Poll):
            if poll.is_ok and poll.asked.group == group and poll.asked.time_us > call.answer.time_us + learn_us:
                polls.setdefault(poll.answer.consumer, poll)
        changes = sorted(self.state.timeline.all(ev.ConsumerState, ev.ConsumerRebalanced, key=group))
        for consumer, poll in polls.items():
            own = [change for change in changes if change.consumer == consumer and change < poll.answer]
            if poll.answer.partitions and own and own[-1] < call.asked:
                span = Span(call.asked.time_us, poll.answer.time_us)
                spans = (
                    *disturbances.of_requests(poll.client, (OFFSETS_TOPIC,)),
                    *disturbances.of_coordinator(group, span),
                )
                if not any(window.from_us <= span.until_us and span.from_us <= window.until_us for window in spans):
                    yield own[-1], poll.answer
