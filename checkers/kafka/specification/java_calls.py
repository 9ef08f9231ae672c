"""Checks how Java's consumer closes, and that the wakeups and asynchronous commits of a workload took place.

The rules about polls and commits check the results of the last two: a poll after `wakeup` continues at the consumer's
position, and an asynchronous commit counts like any other once its callback has run.

*ConsumerClosesAsAsked.* Example: a consumer closes with REMAIN_IN_GROUP, and its coordinator gets a request to leave. A
close is not checked during a disturbance. A classic member may wait behind its own JoinGroup until the close times out.
"""

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.rule import Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state.client_calls import ClientCall
from fencepost.checkers.state.spans import overlapping
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

CLOSES = Rule(
    "ConsumerClosesAsAsked",
    "A consumer's close ends in time, and leaves the group exactly if its options say so.",
    "KIP-1092",
    layer=Layer.CLIENTS,
)

#: The timeout of a close with a membership option, as in `Member.java`.
_CLOSE_US = 5_000_000
#: The member epoch with which a KIP-848 member leaves for good.
_LEAVE_EPOCH = -1


class JavaCalls(BaseChecker):
    """Checks each close that has a `membership`, at the end of the history."""

    name = "java-calls"
    claim = ClaimKind.CONSUMER_GROUPS
    rules = (CLOSES,)
    targets = (HistorySource.REAL_KAFKA,)
    consumes = frozenset({ev.Unsubscribe.F})

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return bool(header.java_calls)

    def feed(self, event: Event) -> None:
        """Do nothing: the disturbances are known only at the end."""

    def finish(self) -> Result:
        calls = self.state.calls
        closes = [self._check(call) for call in calls.of(ev.Unsubscribe) if call.asked.membership and call.is_ok]
        untested = {
            "membership": not any(closes) and "no consumer was closed with a membership outside of a disturbance",
            "wakeup_us": not any(poll.answer.is_woken for poll in calls.of(ev.Poll))
            and "no wakeup interrupted a poll; poll while no record waits, or lower wakeup",
            "asynchronous": not any(commit.is_ok and commit.asked.asynchronous for commit in calls.of(ev.CommitOffsets))
            and "no asynchronous commit succeeded; poll a record first",
        }
        for name in self.header.java_calls:
            if why := untested.get(name):
                self.gap(why)
        return super().finish()

    def _check(self, close: ClientCall[ev.Unsubscribe]) -> bool:
        """Check one close, and return whether that was possible."""
        timeline, disturbances, group = self.state.timeline, self.state.disturbances, close.asked.key
        closed = timeline.last(close.answer.index, ev.ConsumerState, node=close.client, key=group)
        coordinator = disturbances.of_servers([self.state.metadata.home(OFFSETS_TOPIC, group)])
        is_disturbed = overlapping(close.span, coordinator) or overlapping(
            close.span, disturbances.of_client(close.client)
        )
        has_timed_out = close.span.until_us - close.span.from_us >= _CLOSE_US
        if closed is None or not closed.member or is_disturbed or (has_timed_out and closed.protocol == "classic"):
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
            self._report(close, f"waited for its timeout of {seconds(_CLOSE_US)}")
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
