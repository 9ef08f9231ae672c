"""GroupEventuallyConverges: after the faults, one consumer owns each subscribed partition.

`GroupTracker` and `TopicChanges` note what has changed, and when. From the heal on, this checker asks `GroupComparison`
how each group differs from a converged one, and reports a difference that has lasted too long.

*GroupEventuallyConverges.* In the consumer protocol, the group must also be Stable, and each consumer must own its
target. Example: a consumer never sends a heartbeat again after an error. It is removed, and goes on reading what
another consumer now owns.

*GroupEventuallyConverges.* A group is reported if it stays wrong, without any change or a new coordinator, for a
session and a request timeout into the second half of the recovery period; or if it is never right after the heal. The
workload may go on changing the group meanwhile. Time does not count while the application of one of its consumers is
busy, or waits in a slow operation, or while an ACL denies a request to the group.

*GroupEventuallyConverges.* A finding is a loss by design if the surviving nodes cannot serve the group's partition of
__consumer_offsets, or if that partition has lost a membership record of a member that has heard nothing new since.

*GroupEventuallyConverges.* Kafka does not promise these for a classic group, so they are counted as not checked:

- A member whose JoinGroup has no response counts as absent until that request times out.
- The successor of a static member starts no rebalance, even for a topic that it no longer reads or a partition that the
  last assignment lacks.
- The leader notices new partitions only when its metadata expires.
- After a downgrade without a rebalance no member watches the topics, so the partitions that were new then may stay
  without an owner until the next generation.

*GroupEventuallyConverges.* Kafka's own coordinator resolves regular expressions at most every ten seconds. For that
much longer after a new expression or a change of its topics, the group's owners are counted as not checked.

*GroupEventuallyConverges.* If only some consumers of a run report their partitions, a partition without an owner or an
unreached target in a group with one of the others is counted as `not-observed`. Those that report must still join, and
must not share a partition.
"""

from collections import defaultdict
from dataclasses import dataclass
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.groups.consumers import ConsumerChecker
from fencepost.checkers.kafka.groups.converged_group import Deviation, GroupComparison, GroupDeadlines
from fencepost.checkers.kafka.groups.group_activity import GroupActivity, GroupTracker
from fencepost.checkers.kafka.groups.rules import CONVERGES
from fencepost.checkers.kafka.groups.topic_changes import TopicChanges
from fencepost.checkers.policy.causes import (
    BUSY_APPLICATION,
    Cause,
    Reason,
)
from fencepost.checkers.state.group_losses import loss_of_member
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.survivors import Survivors, first_expected
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

#: How often a group is checked again that has converged, and in which nothing changes.
_RECHECK_US = 250_000


@dataclass(slots=True)
class _GroupStatus:
    """What the checks of one group have shown since the heal.

    unchecked: why the last check that passed was incomplete, if it was.
    reported: the group's last change before its latest finding. That finding covers the group only until
        the next change.
    """

    checked_us: int = 0
    has_converged: bool = False
    unchecked: Reason | None = None
    reported: Event | None = None


class Convergence(ConsumerChecker):
    """Checks that each group converges in the recovery period, and stays converged."""

    name = "convergence"
    claim = ClaimKind.CONSUMER_GROUPS
    rules = (CONVERGES,)
    due = MappingProxyType({CONVERGES: ev.ConsumerRebalanced})
    consumes = frozenset({"heal"}).union(GroupTracker.consumes or (), TopicChanges.consumes or ())

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return bool(header.reports_rebalances)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._deadlines = GroupDeadlines.of(header)
        self._tracker = GroupTracker(header, state)
        self._topics = TopicChanges(header, state)
        self._statuses: dict[str, _GroupStatus] = defaultdict(_GroupStatus)

    @handles()
    def _on_event(self, event: Event) -> None:
        self._tracker.feed(event)
        self._topics.feed(event)

    def before(self, event: Event) -> None:
        """After the heal, check the groups as they are before this event."""
        if (heal := self.state.faults.heal) is not None:
            for name, group in self._tracker.groups.items():
                self._check(name, group, heal, event)

    def _check(self, name: str, group: GroupActivity, heal: ev.Heal, event: Event) -> None:
        status = self._statuses[name]
        now_us, reaction_us = event.time_us, self._deadlines.reaction_us
        is_end = isinstance(event, ev.QuietEnd) and now_us >= heal.time_us + heal.quiet_us
        # The servers get the first half of the recovery period. After that, a group in which nothing has changed for a
        # while has settled: if it is wrong, it will stay wrong.
        changed_us = max(group.changed.time_us, group.busy_until_us, group.loaded_us, heal.time_us)
        has_settled = now_us >= max(changed_us + reaction_us, heal.time_us + heal.quiet_us // 2)
        # The workload may change a converged group, so it is checked again, but not at every event.
        is_recheck_due = (has_settled or status.unchecked) and (is_end or now_us >= status.checked_us + _RECHECK_US)
        if status.reported is group.changed or (status.has_converged and not is_recheck_due):
            return
        status.checked_us = now_us
        if self._tracker.note_if_blocked(name, now_us):
            return  # a consumer joins and revokes only while its application polls
        comparison = GroupComparison(group, self.consumers_of(name), self._topics, self._deadlines, now_us)
        for partition, reason in comparison.half_deleted.items():
            if self.is_new(name, partition):
                self.skip(CONVERGES, reason)
        # A group that rebalances for ever never settles, so it is reported at the end.
        has_never_converged = is_end and not status.has_converged and now_us >= group.busy_until_us + reaction_us
        if comparison.deviation is None:
            status.has_converged = True
            status.unchecked = comparison.unchecked
        elif has_settled or has_never_converged:
            self._report(name, comparison.deviation, has_settled, heal, event)

    @handles()
    def _on_end(self, end: ev.QuietEnd) -> None:
        for name, group in self._tracker.groups.items():
            self.compared(CONVERGES)
            status = self._statuses[name]
            if status.reported is not None:
                continue
            if not status.has_converged and end.time_us < group.busy_until_us + self._deadlines.reaction_us:
                self.withdraw(CONVERGES, BUSY_APPLICATION)
            elif status.unchecked:
                self.withdraw(CONVERGES, status.unchecked)

    def _report(self, name: str, deviation: Deviation, has_settled: bool, heal: Event, event: Event) -> None:
        cause, changed = self._cause(name), self._tracker.groups[name].changed
        if cause.reason is None:
            self._statuses[name].reported = changed
        elif not self.is_new(name, cause.reason):
            return
        settled = f"Nothing has changed in the group since {seconds(changed.time_us)}"
        message = (
            f"Group {name} has not converged at {seconds(event.time_us)}: {deviation.text}. All faults had ended at "
            f"{seconds(heal.time_us)}. {settled if has_settled else 'The group has kept changing since then'}"
        )
        last_reports = [
            report.index
            for consumer in self.consumers_of(name)
            for report in (consumer.state, consumer.rebalanced)
            if report
        ]
        self.report(
            CONVERGES,
            message,
            event,
            (changed.index, *last_reports),
            key=name,
            cause=cause,
            decisive=self.state.last_change(name, event.index + 1),
            details=Details(keys=deviation.partitions, since_us=changed.time_us if has_settled else None),
        )

    def _cause(self, name: str) -> Cause:
        """Return what may keep the group from converging by design."""
        # Without its partition of __consumer_offsets, the group has no coordinator.
        causes = [Survivors(self.header, self.state).unavailable(self.state.metadata.home(OFFSETS_TOPIC, name))]
        for consumer in self.consumers_of(name):
            # A coordinator that has lost a change of a joined member does not send that member its state again.
            if consumer.state is not None and consumer.status == "joined":
                last_heard = max(consumer.state, consumer.rebalanced or consumer.state)
                causes.append(loss_of_member(self.header, self.state, name, last_heard, consumer.member))
        return first_expected(causes)
