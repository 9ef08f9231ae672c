"""Checks the share coordinators' logs, the assignments of share groups, and their service after the faults.

*ShareStateMatchesLog.* A coordinator that has replayed its pruned log up to a record must have the states that the
writer of that record had. Example: a leader's epoch was kept only in memory, so the next coordinator has a lower one.

*ShareStatePruned.* Example: the last snapshot of a deleted topic is at offset 12, and those of all other keys are above
400. The coordinator goes on keeping its log from 12.

*ShareGroupServed.* The workload's final poll must get an assignment, and an error-free response for each partition.
OFFSET_NOT_AVAILABLE counts as such a response, because `by_duration` gives it until a record is new enough.

*ShareOnlySubscribed.* Example: a member changes its subscription from orders to returns, and then gets a record of
orders. If its assignment no longer has the partition, a fetch may have been under way. The record then counts only 30 s
after the change and after the member's next acknowledgement there, and if no fault came since 30 s before the change.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field
from types import MappingProxyType
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.share_groups.rules import leader_words, loss_of_state, partition_by_id, share_rule
from fencepost.checkers.policy.causes import DELETED_TOPIC, NO_CAUSE, NODE_MISSING, NOT_OBSERVED, Cause
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.survivors import Survivors, first_expected
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, OK, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC, SHARE_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.durations import seconds

REPLAY = share_rule(
    "ShareStateMatchesLog", "A replay of `__share_group_state` gives the states that its writer had.", kind=MECHANISM
)
PRUNED = share_rule(
    "ShareStatePruned",
    "`__share_group_state` is pruned up to the oldest snapshot that is still needed.",
    kind=MECHANISM,
)
ASSIGNED = share_rule(
    "SharePartitionsAssigned",
    "Each partition of a share group goes to subscribers, and each of them gets one.",
    kind=MECHANISM,
)
SERVED = share_rule("ShareGroupServed", "After the faults, a member of each share group can fetch from its partitions.")
SUBSCRIBED = share_rule("ShareOnlySubscribed", "A member gets no record of a topic from which it has unsubscribed.")
#: The default of request.timeout.ms, within which a heartbeat or a fetch has ended.
_UNDER_WAY_US = 30_000_000


@dataclass(slots=True)
class _Subscription:
    """The topics to which a member of a share group subscribes.

    changed: the event in which they last changed.
    acknowledged_us: partition -> the time of the member's first acknowledgement since that change.
    """

    topics: Sequence[str]
    changed: Event
    assignment: Sequence[str] = ()
    acknowledged_us: dict[str, int] = field(default_factory=dict)


class _Table(NamedTuple):
    """A coordinator's memory after an event: the last change of each share-partition that it has."""

    changes: dict[str, ev.ShareStateChanged]
    event: Event | None = None


class ShareCoordinators(BaseChecker):
    """Checks the share coordinators' state, the assignments of share groups, and their service after the faults.

    Keeps what the coordinator knew at each record of __share_group_state.
    """

    name = "share-coordinators"
    claim = ClaimKind.SHARE_GROUPS
    rules = (REPLAY, PRUNED, ASSIGNED, SERVED, SUBSCRIBED)
    due = MappingProxyType(
        {
            REPLAY: ev.ShareStatesLoaded,
            PRUNED: ev.ShareStatesPruning,
            ASSIGNED: ev.ShareGroupChanged,
            SERVED: ev.SharePoll,
            SUBSCRIBED: ev.ShareAcquired,
        }
    )

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: By partition, with the epoch of the last record and the log's end.
        self._at_record: dict[tuple[str, int, int], _Table] = {}
        #: By coordinator and partition. A coordinator whose replay has differed has none.
        self._current: dict[tuple[int, str], _Table] = {}
        #: By group and member.
        self._subscriptions: dict[tuple[str, str], _Subscription] = {}

    def is_due(self, event: Event) -> bool:
        if isinstance(event, ev.ShareGroupChanged):
            return event.assignment_epoch == event.group_epoch
        return not isinstance(event, ev.SharePoll) or (event.final and event.type == OK)

    @handles()
    def _on_change(self, event: ev.ShareStateChanged) -> None:
        if (table := self._current.get((event.node, event.key))) is not None:
            table = _Table({**table.changes, event.share_partition: event}, event)
            if event.state is None:
                del table.changes[event.share_partition]
            self._current[event.node, event.key] = self._at_record[event.key, event.last_epoch, event.end_offset] = (
                table
            )

    @handles()
    def _on_loaded(self, event: ev.ShareStatesLoaded) -> None:
        self._current.pop((event.node, event.key), None)
        table = self._at_record.get((event.key, event.last_epoch, event.end_offset))
        if table is None and event.last_epoch >= 0:
            self.skip(REPLAY, NOT_OBSERVED)
            return
        table = table or _Table({})
        self.compared(REPLAY)
        for name in sorted({*table.changes, *event.states}):
            change, replayed = table.changes.get(name), event.states.get(name)
            if (had := change.state if change else None) != replayed:
                message = (
                    f"At {seconds(event.time_us)} share coordinator {event.node} replayed {event.key}, and got "
                    f"{_words(replayed)} for {name}. The writer of that log had {_words(had)}"
                )
                cause = loss_of_state(self.state, f"{name}=")
                self.report(REPLAY, message, event, cause=cause, against=change or table.event)
                return
        self._current[event.node, event.key] = table

    @handles()
    def _on_pruning(self, event: ev.ShareStatesPruning) -> None:
        if (table := self._current.get((event.node, event.key))) is None:
            self.skip(PRUNED, NOT_OBSERVED)
            return
        self.compared(PRUNED)
        needed = min((change.snapshot_offset for change in table.changes.values()), default=event.end_offset - 1)
        if event.needed_offset != needed and self.is_new(event.key, event.needed_offset):
            message = (
                f"At {seconds(event.time_us)} share coordinator {event.node} kept {event.key} from offset "
                f"{event.needed_offset}, but it needs the log from offset {needed}"
            )
            self.report(PRUNED, message, event, against=table.event)

    @handles()
    def _on_assignment(self, event: ev.ShareGroupChanged) -> None:
        self._note_subscription(event)
        topics = event.topics.get(event.member or "", ())
        unwanted = [partition for partition in event.assignment if partition.partition("@")[0] not in topics]
        wrong = [f"{partition} to {event.member}, which has unsubscribed from its topic" for partition in unwanted]
        if event.assignment_epoch == event.group_epoch:
            self.compared(ASSIGNED)
            wrong += _wrong_targets(event)
        if wrong:
            words = f"At {seconds(event.time_us)} coordinator {event.node} of share group {event.key} assigned"
            self.report(ASSIGNED, f"{words} {wrong[0]}", event)

    def _note_subscription(self, event: ev.ShareGroupChanged) -> None:
        member = event.member or ""
        known = self._subscriptions.pop((event.key, member), None)
        if (topics := event.topics.get(member)) is not None:
            subscription = known if known and known.topics == topics else _Subscription(topics, event)
            subscription.assignment = event.assignment
            self._subscriptions[event.key, member] = subscription

    @handles()
    def _on_acknowledging(self, event: ev.ShareAcknowledging) -> None:
        """Note a member's first acknowledgement for a partition since its subscription changed.

        A fetch that carries the last acknowledgements of a partition also reads it.
        """
        if subscription := self._subscriptions.get((event.group, event.member)):
            subscription.acknowledged_us.setdefault(event.key, event.time_us)

    @handles()
    def _on_acquired(self, event: ev.ShareAcquired) -> None:
        self.compared(SUBSCRIBED)
        subscription = self._subscriptions.get((event.group, event.member))
        if subscription is None or topic_of(event.key) in subscription.topics:
            return
        changed = subscription.changed
        healthy_us = self.state.faults.healthy_since([*self.header.brokers, *self.header.clients])
        was_told = healthy_us <= max(0, changed.time_us - _UNDER_WAY_US)
        is_late = event.time_us > subscription.acknowledged_us.get(event.key, changed.time_us) + _UNDER_WAY_US
        is_assigned = partition_by_id(event) in subscription.assignment
        if (is_assigned or (was_told and is_late)) and self.is_new(SUBSCRIBED, changed.index):
            why = "The partition was still assigned to it" if is_assigned else "Its client went on fetching"
            message = (
                f"{leader_words(event)} gave offset {event.ranges[0][0]} to {event.member}, which had not subscribed "
                f"to that topic since {seconds(changed.time_us)}. {why}"
            )
            self.report(SUBSCRIBED, message, event, (changed.index,))

    @handles(OK, FAIL)
    def _on_final_poll(self, event: ev.SharePoll) -> None:
        if not event.final:
            return
        self.compared(SERVED)
        if event.type == FAIL and (heal := self.state.faults.heal) is not None:
            message = (
                f"All faults had ended at {seconds(heal.time_us)}, but until {seconds(event.time_us)} consumer "
                f"{event.consumer} of share group {event.key} could not fetch from all of its partitions"
            )
            self.report(SERVED, message, event, (heal.index,), cause=self._why_unserved(event, heal))

    def _why_unserved(self, poll: ev.SharePoll, heal: Event) -> Cause:
        survivors = Survivors(self.header, self.state)
        is_deleted = any(self.state.may_be_deleted(topic, heal.index) for topic in poll.topics)
        client = self.header.clients[poll.process % len(self.header.clients)]
        return first_expected(
            [
                survivors.unavailable(self.state.metadata.home(OFFSETS_TOPIC, poll.key), SHARE_TOPIC, *poll.topics),
                Cause(NODE_MISSING) if client in survivors.failed else NO_CAUSE,
                Cause(DELETED_TOPIC) if is_deleted else NO_CAUSE,
                loss_of_state(self.state, f"{poll.key}:"),
            ]
        )


def _wrong_targets(event: ev.ShareGroupChanged) -> list[str]:
    given = {partition for target in event.targets.values() for partition in target}
    wrong = [f"{partition} to nobody" for partition in event.assignable if partition not in given]
    for member, target in event.targets.items():
        wanted = [partition for partition in event.assignable if partition.partition("@")[0] in event.topics[member]]
        wrong += [f"{partition} to {member}, which cannot read it" for partition in target if partition not in wanted]
        wrong += [f"nothing to {member}"] if wanted and not target else []
    return wrong


def _words(state: ev.StoredState | None) -> str:
    if state is None:
        return "no state"
    ranges = ", ".join(
        f"{first}-{last} {'finished' if done else f'at count {count}'}" for first, last, done, count in state[3]
    )
    return f"state epoch {state[0]}, leader epoch {state[1]} and start offset {state[2]}" + (ranges and f" ({ranges})")
