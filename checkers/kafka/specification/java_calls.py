"""Checks how Java's consumer pauses, reports its lag and closes, and that a written workload's calls took place.

The rules about polls, commits and logs check the results of the other calls. A poll after `wakeup`, `resume` or a seek
continues at the consumer's position. A seek finds the log's start or end. An asynchronous commit counts like any other
once its callback has run, and so does a commit in a rebalance callback.

*PauseHoldsBackRecords.* Example: a consumer pauses orders-0, a rebalance assigns it again, and a poll returns a record.

*LagBecomesKnown.* Example: a consumer has paused orders-0. Its request for the end offset fails once, and `currentLag`
stays empty from then on (KAFKA-20131). The deadline is the time in which a request must succeed, and starts again after
each rebalance and each cause of empty polls.

*ConsumerClosesAsAsked.* Example: a consumer closes with REMAIN_IN_GROUP, and its coordinator gets a request to leave. A
close is not checked during a disturbance. A classic member may wait behind its own JoinGroup until the close times out.
"""

from collections import defaultdict
from collections.abc import Sequence
from functools import cached_property
from itertools import takewhile

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.rule import Assumption, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource
from fencepost.checkers.kafka.run.asked_entries import OPT_OUT
from fencepost.checkers.kafka.specification.denials import denials
from fencepost.checkers.kafka.specification.explanations import Explanations
from fencepost.checkers.kafka.specification.objects import Offset
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state.client_calls import ClientCall
from fencepost.checkers.state.spans import Span, merged, outside, overlapping
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds
from fencepost.histories.workload import AskedEntry

CLOSES = Rule(
    "ConsumerClosesAsAsked",
    "A consumer's close ends in time, and leaves the group exactly if its options say so.",
    "KIP-1092",
    layer=Layer.CLIENTS,
)
PAUSES = Rule("PauseHoldsBackRecords", "A poll returns no record of a paused partition.", "manual", layer=Layer.CLIENTS)
LAG = Rule(
    "LagBecomesKnown",
    "A consumer that keeps asking learns the lag of each of its partitions.",
    "KIP-695",
    assumes=(Assumption.TIME,),
    layer=Layer.CLIENTS,
)

#: The first `currentLag` only sends a request. The next poll gets the response, or may have to open the connection.
_LAG_CALLS = 4
#: The timeout of a close with a membership option, as in `Member.java`.
CLOSE_US = 5_000_000
#: The member epoch with which a KIP-848 member leaves for good.
_LEAVE_EPOCH = -1
#: What has not happened, for each of `SINGLE_CALLS`.
_MISSED = {
    "seek": "no seek moved a position; poll a record first, and leave some unread for a seek to the end",
    "current_lag": "no lag was asked of an assigned partition",
    "wakeup_us": "no wakeup interrupted a poll; poll while no record waits, or lower wakeup",
    "membership": "no consumer was closed with a membership outside of a disturbance",
}


class JavaCalls(BaseChecker):
    """Checks each pause, lag, and close that has a `membership`, at the end of the history."""

    name = "java-calls"
    claim = ClaimKind.CONSUMER_GROUPS
    rules = (CLOSES, PAUSES, LAG)
    targets = (HistorySource.REAL_KAFKA,)
    consumes = frozenset({ev.Unsubscribe.F, ev.Poll.F})

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return bool(header.java_calls)

    def feed(self, event: Event) -> None:
        """Do nothing: the disturbances are known only at the end."""

    def finish(self) -> Result:
        calls = self.state.calls
        closes = [call for call in calls.of(ev.Unsubscribe) if call.asked.membership and self._check(call)]
        polls = [poll for poll in calls.of(ev.Poll) if poll.is_ok]
        for poll in polls:
            self._check_pause(poll)
        self._check_lags(polls)
        if not self.header.has_generated_calls:
            self._require_tested(polls)
            self._require_each("seek", [poll for poll in calls.of(ev.Poll) if self._has_sought(poll)])
            self._require_each("current_lag", [poll for poll in polls if poll.answer.lags])
            self._require_each("wakeup_us", [poll for poll in calls.of(ev.Poll) if poll.answer.is_woken])
            self._require_each("membership", closes)
        return super().finish()

    def _require_tested(self, polls: list[ClientCall[ev.Poll]]) -> None:
        commits: list[ClientCall[ev.CommitOffsets | ev.ShareAcknowledge]]
        commits = self.state.calls.of(ev.CommitOffsets, ev.ShareAcknowledge)
        callbacks = self.state.timeline.all(ev.ConsumerRebalanced)
        untested = {
            "paused": self._why_pause_is_untested(polls),
            "commit_on_revoke": not any(callback.committed for callback in callbacks)
            and "no commit in a rebalance callback succeeded; poll a record before the rebalance",
            "asynchronous": not any(commit.is_ok and commit.asked.asynchronous for commit in commits)
            and "no asynchronous commit succeeded; poll a record first",
        }
        for name in self.header.java_calls:
            if why := untested.get(name):
                self.gap(why)

    def _require_each(self, name: str, done: Sequence[ClientCall[ev.KafkaOperation]]) -> None:
        """Leave a gap for each written operation whose call has not taken place. done: those in which it has."""
        if name in self.header.java_calls and not done:
            self.gap(_MISSED[name])
            return
        served = {call.asked.entry for call in done}
        for entry in map(AskedEntry._make, self.header.asked_entries):
            if name in entry.single_calls and entry.number not in served:
                self.gap(f"in {entry.words}, {_MISSED[name]}; {OPT_OUT}")

    def _has_sought(self, poll: ClientCall[ev.Poll]) -> bool:
        seeks = self.state.timeline.later(poll.asked.index, ev.ConsumerSought, node=poll.client, key=poll.asked.group)
        return any(seek.offset != seek.former for seek in takewhile(lambda seek: seek < poll.answer, seeks))

    def _paused_by(self, poll: ClientCall[ev.Poll]) -> list[str]:
        """Return the partitions that a poll has paused while its consumer owned them."""
        consumer = self.state.timeline.consumers.at(poll.answer.index).get(poll.answer.consumer or "")
        return [key for key in poll.asked.paused if consumer is not None and key in consumer.owned]

    def _why_pause_is_untested(self, polls: list[ClientCall[ev.Poll]]) -> str | None:
        named = {key for poll in self.state.calls.of(ev.Poll) for key in poll.asked.paused}
        held = {key for poll in polls for key in self._paused_by(poll) if self._has_unread_record(poll.answer, key)}
        if held and held == named:
            return None
        return (
            f"no poll paused {min(named - held, default='a partition')} while it was assigned and had an unread record"
        )

    def _has_unread_record(self, poll: ev.Poll, key: str) -> bool:
        append = self.state.timeline.last(poll.index, ev.LogAppend, key=key)
        return append is not None and self._position(poll, key) < append.base_offset + len(append.records)

    def _position(self, poll: ev.Poll, key: str) -> int:
        """Return where the last record or seek before a poll has left its consumer, or 0."""
        for event in self.state.timeline.earlier(poll.index, ev.Poll, ev.ConsumerSought):
            match event:
                case ev.ConsumerSought() if (event.consumer, event.partition) == (poll.consumer, key):
                    return event.offset
                case ev.Poll() if event.consumer == poll.consumer and event.records.get(key):
                    return event.records[key][-1][0] + 1
        return 0

    def _check_pause(self, poll: ClientCall[ev.Poll]) -> None:
        answer = poll.answer
        self.compared(PAUSES, int(bool(self._paused_by(poll))))
        for partition in poll.asked.paused:
            if records := answer.records.get(partition):
                message = (
                    f"At {seconds(answer.time_us)} a poll of consumer {answer.consumer} in group {answer.group} "
                    f"returned offset {records[0][0]} of {partition}, although that partition was paused"
                )
                self.report(PAUSES, message, answer, (poll.asked.index,), key=partition)

    def _check_lags(self, polls: list[ClientCall[ev.Poll]]) -> None:
        #: The polls after which a lag was unknown, since it was last known.
        unknown: dict[Offset, list[ClientCall[ev.Poll]]] = defaultdict(list)
        for poll in polls:
            for partition, lag in poll.answer.lags.items():
                self.compared(LAG)
                own = Offset(poll.asked.group or "", partition, poll.answer.consumer)
                if lag is None:
                    unknown[own].append(poll)
                elif own in unknown:
                    self._check_unknown_lag(own, unknown.pop(own))
        for own, series in unknown.items():
            self._check_unknown_lag(own, series)

    def _check_unknown_lag(self, own: Offset, polls: list[ClientCall[ev.Poll]]) -> None:
        if len(polls) < _LAG_CALLS:
            return
        callbacks = self.state.timeline.all(ev.ConsumerRebalanced, key=own.group)
        causes = [
            Span(callback.time_us, callback.time_us) for callback in callbacks if callback.consumer == own.consumer
        ]
        causes += self._explanations.of_empty_polls(own, polls[-1])
        # A consumer has no lag before it has fetched the group's offset, which waits for open transactions.
        causes += self._explanations.of_offset_fetches()
        limits = self.state.limits
        for calm in outside(Span(polls[0].answer.time_us, polls[-1].answer.time_us), merged(causes)):
            within = [poll.answer for poll in polls if calm.has(poll.answer.time_us)]
            silence_us = limits.silence_us if overlapping(calm, self.state.disturbances.silences) else 0
            if len(within) >= _LAG_CALLS and within[-1].time_us - within[0].time_us > limits.response_us + silence_us:
                message = (
                    f"Consumer {own.consumer} of group {own.group} asked for its lag in {own.key} {len(within)} times "
                    f"from {seconds(within[0].time_us)} to {seconds(within[-1].time_us)}, and got none, although no "
                    "fault was active"
                )
                self.report(LAG, message, within[-1], (within[0].index,), key=own.key)
                return

    @cached_property
    def _explanations(self) -> Explanations:
        return Explanations(self.header, self.state)

    def _check(self, close: ClientCall[ev.Unsubscribe]) -> bool:
        """Check one close, and return whether that was possible."""
        timeline, disturbances, group = self.state.timeline, self.state.disturbances, close.asked.key
        closed = timeline.last(close.answer.index, ev.ConsumerState, node=close.client, key=group)
        coordinator = disturbances.of_servers([self.state.metadata.home(OFFSETS_TOPIC, group)])
        refusals = denials(self.header, self.state, f"group:{group}")
        is_disturbed = overlapping(close.span, merged([*coordinator, *disturbances.of_client(close.client), *refusals]))
        has_timed_out = close.span.until_us - close.span.from_us >= CLOSE_US
        is_open = (
            closed is None or not closed.member or (closed.protocol == "classic" if has_timed_out else not close.is_ok)
        )
        if closed is None or is_open or is_disturbed:
            self.skip(CLOSES, NOT_OBSERVED)
            return False
        self.compared(CLOSES)
        leaves = [
            request
            for request in timeline.all(ev.GroupRequest, key=group)
            if request.member == closed.member and _leaves(request)
        ]
        removals = timeline.all(ev.GroupMemberRemoved, key=group)
        if has_timed_out:
            self._report(close, f"did not end within its timeout of {seconds(CLOSE_US)}")
        elif close.asked.membership == "remain" and any(close.asked < leave for leave in leaves):
            self._report(close, "left its group")
        elif (
            close.asked.membership == "leave"
            and not leaves
            and all(removal.member != closed.member for removal in removals)
        ):
            self._report(close, "sent no request to leave its group")
        return True

    def _report(self, close: ClientCall[ev.Unsubscribe], what: str) -> None:
        asked = close.asked
        message = (
            f"At {seconds(asked.time_us)} a consumer of group {asked.key} was closed with the option to "
            f"{asked.membership}. It {what}, although no fault was active."
        )
        self.report(CLOSES, message, close.answer, (asked.index,))


def _leaves(request: ev.GroupRequest) -> bool:
    return request.api == "leave" or (request.api == "consumer-heartbeat" and request.generation == _LEAVE_EPOCH)
