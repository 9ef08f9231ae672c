"""GroupEventuallyConverges: a group may differ from a converged one only until the deadline of a rebalance.

In a converged group, every subscribed consumer is a member, and each partition of the members' topics has exactly one
owner. In the consumer protocol (KIP-848), the group is also Stable. The checker notes when each difference begins and
ends. At the end of the history, it reports those that have lasted too long without a cause.

*GroupEventuallyConverges.* Example: a topic gets another partition, and no member is ever assigned it (KAFKA-21458).
Or a consumer never sends a heartbeat again after an error. It is removed, and goes on reading what another now owns.

*GroupEventuallyConverges.* The deadline is the session timeout, plus the time in which a request must succeed. In a run
without faults, a group's only consumer gets the initial rebalance delay in place of the session timeout. Kafka's own
coordinator gets ten more seconds to resolve a regular expression.

*GroupEventuallyConverges.* The deadline starts again after each cause: a disturbance of the coordinator or of a
member's client, an ACL that denies the group, a consumer that comes, goes or changes its topics, and an application
that does not poll. A classic consumer may then still wait for a lost JoinGroup response. A group has not converged
either if a consumer's partitions are revoked three times after that deadline, or its epoch rises three times,
without a change of a topic. If a difference outlasts the whole recovery period and its last cause, but the run ends
before the deadline, the verdict is UNKNOWN.

*GroupEventuallyConverges.* A consumer owns what its rebalance callbacks say. A consumer without a listener owns the
partitions of its last SyncGroup response, while it sends heartbeats. A finding is a loss by design if the group's
partition of __consumer_offsets has lost a membership record of a member that has got no new state or assignment since.

*GroupEventuallyConverges.* In a classic group, the leader notices a new partition only when its metadata expires.
So does a consumer that matches a pattern itself. After a static member was replaced, or the group was downgraded, Kafka
starts no rebalance (KIP-345, KIP-848). A partition that the last assignment lacks then needs no owner until the next
generation.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.groups.consumers import consumers_of
from fencepost.checkers.kafka.groups.differences import Difference, Share, differences
from fencepost.checkers.kafka.groups.memberships import Memberships
from fencepost.checkers.kafka.groups.rules import CONVERGES
from fencepost.checkers.kafka.specification.denials import denials
from fencepost.checkers.kafka.specification.explanations import Explanations
from fencepost.checkers.policy.causes import NOT_YET_DUE, Cause
from fencepost.checkers.state.group_losses import loss_of_member
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.spans import Span, merged, outside
from fencepost.checkers.state.survivors import first_expected
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of, topic_of
from fencepost.histories.text.durations import seconds

#: So many revocations without a cause cannot be the late end of a single rebalance.
_NEEDLESS = 3


@dataclass(slots=True)
class _Group:
    """The timeline of one group.

    sending: the client of each member that sends heartbeats. Only simulated consumers report that.
    shares, topics: by member, the partitions in its last SyncGroup response, and the topics in its last JoinGroup.
    reporting: the members whose consumers report their partitions themselves.
    open: the event with which each present difference began.
    ended: the earlier differences, each with its first and its last event.
    """

    sending: dict[str, int] = field(default_factory=dict)
    shares: dict[str, Sequence[str]] = field(default_factory=dict)
    topics: dict[str, Sequence[str]] = field(default_factory=dict)
    reporting: set[str] = field(default_factory=set)
    open: dict[Difference, Event] = field(default_factory=dict)
    ended: list[tuple[Difference, Event, Event]] = field(default_factory=list)


class Convergence(BaseChecker):
    """Checks that each group converges in time, during the faults and after them."""

    name = "convergence"
    claim = ClaimKind.CONSUMER_GROUPS
    rules = (CONVERGES,)
    due = MappingProxyType({CONVERGES: ev.ConsumerState | ev.GroupHeartbeats})
    needs = frozenset({ev.ConsumerState.F})
    consumes = Memberships.consumes

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._memberships = Memberships()
        self._groups: dict[str, _Group] = defaultdict(_Group)
        #: By topic, its partitions.
        self._partitions: dict[str, dict[str, None]] = defaultdict(dict)
        #: By partition, when it was created.
        self._creations_us: dict[str, list[int]] = defaultdict(list)
        #: When a partition was created or deleted.
        self._topic_changes_us: list[int] = []
        #: When a partition got other replicas. Their racks are a part of what a coordinator assigns from.
        self._moves_us: list[int] = []
        #: When the clients were stopped. Later differences do not count, because the consumers' sessions then expire.
        self._end_us = NEVER if header.clients_ended_us is None else header.clients_ended_us

    # --- the timeline -------------------------------------------------------------------------------------------------

    @handles()
    def _on_event(self, event: Event) -> None:
        self._memberships.feed(event)
        if isinstance(event, ev.GroupEvent) and event.key in self._groups:
            self._update(event.key, event)

    @handles()
    def _on_consumer(self, event: ev.ConsumerState | ev.ConsumerRebalanced | ev.GroupHeartbeats) -> None:
        group = self._groups[event.key]
        if not isinstance(event, ev.GroupHeartbeats):
            group.reporting.add(event.member)
        elif event.sending:
            group.sending[event.member] = event.node
        else:
            group.sending.pop(event.member, None)
        self._update(event.key, event)

    @handles()
    def _on_response(self, response: ev.GroupResponse) -> None:
        request = self.state.exchanges.answered
        if response.error is None and isinstance(request, ev.GroupRequest):
            if request.api == "join":
                self._groups[request.key].topics[response.member or request.member] = request.topics or ()
            elif request.api == "sync":
                self._groups[request.key].shares[request.member] = response.assignment or ()
                self._update(request.key, response)

    @handles()
    def _on_stopped(self, event: ev.NodeStopped) -> None:
        if event.node not in self.header.clients:
            return
        for name, group in self._groups.items():
            group.sending = {member: node for member, node in group.sending.items() if node != event.node}
            self._update(name, event)

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        if (changes := self.state.metadata.changes) is None:
            return
        for change in changes.partitions:
            key = key_of(change.partition)
            if change.after is None:
                self._partitions[topic_of(key)].pop(key, None)
            elif change.before is None:
                self._partitions[topic_of(key)][key] = None
                self._creations_us[key].append(event.time_us)
            else:
                if change.before.replicas != change.after.replicas:
                    self._moves_us.append(event.time_us)
                continue
            self._topic_changes_us.append(event.time_us)
            for name in self._groups:
                self._update(name, event)

    def _update(self, name: str, event: Event) -> None:
        if event.time_us > self._end_us:
            return
        group, present = self._groups[name], dict.fromkeys(self._differences(name))
        group.ended += ((gone, since, event) for gone, since in group.open.items() if gone not in present)
        group.open = {difference: group.open.get(difference, event) for difference in present}

    def _differences(self, name: str) -> Iterator[Difference]:
        group = self._groups[name]
        silent = (member for member in group.sending if member not in group.reporting)
        shares = [Share(group.topics.get(member, ()), group.shares.get(member, ())) for member in silent]
        return differences(consumers_of(self.state, name), self._memberships.groups[name], self._partitions, shares)

    # --- the deadlines ------------------------------------------------------------------------------------------------

    def finish(self) -> Result:
        reports = self.state.timeline.all(ev.ConsumerState, ev.ConsumerRebalanced, ev.GroupHeartbeats)
        groups = {report.key: self._groups[report.key] for report in reports}
        if not groups:
            return self.not_applicable()
        explanations, end = Explanations(self.header, self.state), self.state.faults.end
        for name, group in groups.items():
            self.compared(CONVERGES)
            unended = ((difference, since, end) for difference, since in group.open.items() if end)
            is_overdue = any(self._check(name, *period, explanations) for period in (*group.ended, *unended))
            self._check_revocations(name, explanations)
            self._check_epochs(name, explanations)
            if group.open and not is_overdue:
                self.withdraw(CONVERGES, NOT_YET_DUE)
        return super().finish()

    def _check(self, name: str, difference: Difference, since: Event, until: Event, explained: Explanations) -> bool:
        """Report a difference that has lasted too long without a cause. Return whether it is a violation."""
        whole, limit_us = Span(since.time_us, min(until.time_us, self._end_us)), explained.rebalances.limit_us(name)
        if whole.length_us <= limit_us:
            return False
        causes = [*explained.rebalances.of(name), *self._of_partition(name, difference.partition, explained)]
        if difference.partition is None:  # A simulated consumer joins only when it knows all its topics.
            causes += explained.awaited_by(name)
        calm = next((span for span in outside(whole, merged(causes)) if span.length_us > limit_us), None)
        if calm is None:
            if isinstance(until, ev.QuietEnd) and not any(cause.has(whole.until_us) for cause in causes):
                self._check_unfinished(name, difference, whole)
            return False
        message = (
            f"In group {name}, {difference.words} from {seconds(whole.from_us)} to {seconds(whole.until_us)}. Nothing "
            f"explains that after {seconds(calm.from_us)}, and a rebalance may take {seconds(limit_us)}"
        )
        details = Details(keys=tuple(filter(None, [difference.partition])), since_us=calm.from_us)
        cause = self._loss(name, until)
        decisive = self.state.last_change(name, until.index + 1) if isinstance(until, ev.QuietEnd) else None
        shown = (since.index,)
        reason = self.report(
            CONVERGES, message, until, shown, key=name, cause=cause, decisive=decisive, details=details
        )
        return reason is None

    def _check_unfinished(self, name: str, difference: Difference, whole: Span) -> None:
        """Record a gap if a difference that is not yet overdue has lasted for the whole recovery period."""
        heal = self.state.faults.heal
        if heal is not None and whole.from_us <= heal.time_us and whole.until_us >= heal.time_us + heal.quiet_us:
            self.gap(
                f"in group {name}, {difference.words} from {seconds(whole.from_us)} until the run ended, which was "
                "before the deadline of a rebalance; let the faults end earlier",
                about=[name],
            )

    def _check_revocations(self, name: str, explained: Explanations) -> None:
        """Report a consumer that keeps giving up partitions, although the last rebalance should have ended."""
        callbacks = self.state.timeline.all(ev.ConsumerRebalanced, key=name)
        revocations = [event for event in callbacks if event.how == "revoked" and event.partitions]
        for consumer in dict.fromkeys(event.consumer for event in revocations):
            own = [event for event in revocations if event.consumer == consumer]
            if events := self._needless(own, self._topic_changes_us, explained):
                self._report_needless(f"consumer {consumer} had its partitions revoked", events)
                return

    def _check_epochs(self, name: str, explained: Explanations) -> None:
        """Report a group of the consumer protocol whose epoch keeps rising, although it has the same members."""
        rises = [
            after
            for before, after in pairwise(self.state.timeline.all(ev.ConsumerGroupChanged, key=name))
            if after.group_epoch > before.group_epoch and after.members.keys() == before.members.keys()
        ]
        if events := self._needless(rises, [*self._topic_changes_us, *self._moves_us], explained):
            self._report_needless("the group epoch rose", events)

    def _needless[E: ev.KeyedObservation](
        self, events: list[E], news_us: list[int], explained: Explanations
    ) -> list[E]:
        """Return too many of a group's rebalances between two causes, or none. news_us: when a topic changed."""
        if len(events) < _NEEDLESS:
            return []
        limit_us = explained.rebalances.limit_us(events[0].key)
        causes = merged(cause.extended(limit_us) for cause in explained.rebalances.of(events[0].key))
        needless: dict[int, list[E]] = defaultdict(list)
        for event in events:
            # Each change of a topic can start a rebalance, as soon as the group's leader has learned of it.
            known_us = event.time_us - self.state.limits.metadata_age_us - limit_us
            has_news = any(known_us <= time_us <= event.time_us for time_us in news_us)
            if not has_news and not any(cause.has(event.time_us) for cause in causes):
                needless[sum(cause.from_us <= event.time_us for cause in causes)].append(event)
        return next((between for between in needless.values() if len(between) >= _NEEDLESS), [])

    def _report_needless(self, what: str, events: Sequence[ev.KeyedObservation]) -> None:
        first, last = events[0], events[-1]
        message = (
            f"In group {first.key}, {what} {len(events)} times from {seconds(first.time_us)} to "
            f"{seconds(last.time_us)}. Nothing explains these rebalances"
        )
        self.report(CONVERGES, message, last, (first.index,), key=first.key)

    def _of_partition(self, name: str, partition: str | None, explanations: Explanations) -> Iterator[Span]:
        """Yield when a group need not know of a partition."""
        if partition is None:
            return
        timeline = self.state.timeline
        yield from explanations.missing(partition)
        unknown = list(denials(self.header, self.state, f"topic:{topic_of(partition)}"))
        unknown += (Span(created_us, created_us) for created_us in self._creations_us[partition])
        changes = timeline.all(ev.ConsumerGroupChanged, key=name)
        for span in unknown:
            before = [change for change in changes if change.time_us <= span.until_us]
            is_watched = bool(before) and not before[-1].is_dropped and not any(map(_is_downgrade, changes))
            has_leader = any(event.time_us < span.until_us for event in timeline.all(ev.GroupGeneration, key=name))
            is_polled = (has_leader and not is_watched) or "by_pattern" in self.header.java_calls
            yield span.extended(self.state.limits.metadata_age_us if is_polled else 0)
        removals = timeline.all(ev.GroupMemberRemoved, key=name)
        for event in (*filter(_is_downgrade, changes), *(gone for gone in removals if gone.why == "replaced")):
            if self._may_be_left_out(partition, event):
                generation = next(timeline.later(event.index, ev.GroupGeneration, key=name), None)
                yield Span(event.time_us, NEVER if generation is None else generation.time_us)

    def _may_be_left_out(self, partition: str, event: ev.GroupEvent) -> bool:
        """Whether the assignment that a downgrade or a static member's successor keeps may lack a partition."""
        timeline = self.state.timeline
        if isinstance(event, ev.ConsumerGroupChanged):
            is_known = any(event.by_id(partition) in member["target"] for member in event.members.values())
            return not is_known and self._creations_us[partition][-1] + self.state.limits.rebalance_us >= event.time_us
        last = timeline.last(event.index, ev.GroupAssignment, ev.ConsumerGroupChanged, key=event.key)
        if not isinstance(last, ev.GroupAssignment):
            return False
        is_assigned = any(partition in share for share in last.assignment.values())
        joins = (request for request in timeline.later(last.index, ev.GroupRequest, key=event.key) if request.topics)
        return not is_assigned or any(topic_of(partition) not in (request.topics or ()) for request in joins)

    def _loss(self, name: str, until: Event) -> Cause:
        """Return the loss of records that explains a difference, if there is one.

        A coordinator that has lost a change of a joined member does not send that member its state again.
        """
        consumers = self.state.timeline.consumers.at(until.index - 1).values()
        return first_expected(
            loss_of_member(self.header, self.state, name, max(state, consumer.rebalanced or state), consumer.member)
            for consumer in consumers
            if consumer.group == name and (state := consumer.state) is not None and consumer.status == "joined"
        )


def _is_downgrade(change: ev.ConsumerGroupChanged) -> bool:
    return change.why == "downgrade" and change.state != "PreparingRebalance"
