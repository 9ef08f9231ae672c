"""What has happened in each consumer group, as far as the check of convergence needs it. Nothing is checked here."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field

from fencepost.checkers.core.routing import EventRouter, handles
from fencepost.checkers.kafka.groups.consumers import consumers_of
from fencepost.checkers.kafka.offsets.loaded_groups import loaded_groups
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import Header

#: An operation that takes longer than this keeps its application from polling.
_SLOW_US = 500_000


@dataclass(slots=True)
class GroupActivity:
    """The recent past of one group."""

    #: The last event of the group's coordinators or consumers.
    changed: Event
    #: When all of the group's applications poll again.
    busy_until_us: int = 0
    #: The client nodes with a consumer that does not report its partitions.
    unobserved: set[int] = field(default_factory=set)

    #: The epoch of the newest coordinator, and when a coordinator last loaded the group.
    coordinator_epoch: int = -1
    loaded_us: int = 0
    #: The group's state at that coordinator, if the group uses the consumer protocol (KIP-848).
    snapshot: ev.ConsumerGroupChanged | None = None
    #: The members whose last subscription is a regular expression, the newest such expression, and since when.
    regex_members: set[str] = field(default_factory=set)
    regex: str = ""
    regex_us: int = 0

    # The other fields are about the classic protocol.
    #: member id -> its last JoinGroup before the heal
    joins_us: dict[str, int] = field(default_factory=dict)
    #: The partitions in the leader's last assignment.
    assigned: frozenset[str] = frozenset()
    #: A static member was replaced without a rebalance.
    is_replaced: bool = False
    #: The time of the last snapshot, until a classic rebalance gives the group a leader that watches the topics.
    unled_since_us: int | None = None


class GroupTracker(EventRouter):
    """Follows the events of coordinators and consumers, and keeps the activity of each group in `groups`."""

    def __init__(self, header: Header, state: SharedState) -> None:
        self._state = state
        self._clients = header.clients
        self.groups: dict[str, GroupActivity] = {}
        #: (group, client node) of the workers of pipelines
        self._workers: set[tuple[str | None, int]] = set()
        #: process -> its open operation
        self._open: dict[int, ev.KafkaOperation] = {}

    def note_if_blocked(self, name: str, now_us: int) -> bool:
        """Return whether a slow operation keeps a consumer of the group from polling. If so, the group is busy."""
        is_blocked = any(self._blocks(invocation, name, now_us) for invocation in self._open.values())
        if is_blocked:
            self.groups[name].busy_until_us = max(self.groups[name].busy_until_us, now_us)
        return is_blocked

    @handles()
    def _on_decision(self, event: ev.Authorised) -> None:
        """Count a group as busy while an ACL denies its requests, because it cannot converge then."""
        if not event.allowed and (group := self.groups.get(event.key.removeprefix("group:"))):
            group.busy_until_us = max(group.busy_until_us, event.time_us)

    @handles()
    def _on_stopped(self, event: ev.NodeStopped) -> None:
        for consumer in self._state.timeline.consumers.at(event.index - 1).values():
            if consumer.node == event.node:
                self.groups[consumer.group].changed = event
        for group in self.groups.values():
            if event.node in group.unobserved:
                group.unobserved.remove(event.node)
                group.changed = event

    @handles()
    def _on_consumer(self, event: ev.ConsumerState | ev.ConsumerRebalanced) -> None:
        self.groups.setdefault(event.key, GroupActivity(event)).changed = event

    @handles()
    def _on_heartbeats(self, event: ev.GroupHeartbeats) -> None:
        """Note a group member whose partitions the history does not show: a worker of a transactional pipeline.

        Such a worker records no separate polls, so its heartbeats are the only sign that it is in the group.
        """
        is_worker = event.sending and (event.key, event.node) in self._workers
        if is_worker and all(consumer.node != event.node for consumer in consumers_of(self._state, event.key)):
            self.groups.setdefault(event.key, GroupActivity(event)).unobserved.add(event.node)

    @handles()
    def _on_loading(self, event: ev.CoordinatorLoading) -> None:
        """Forget the groups' snapshots when a new coordinator loads them: their last change may be uncommitted."""
        epoch = event.coordinator_epoch
        for group in self.groups.values():
            if group.snapshot and group.snapshot.partition == event.key and epoch >= group.coordinator_epoch:
                group.snapshot, group.coordinator_epoch, group.changed = None, epoch, event

    @handles()
    def _on_loaded(self, event: ev.CoordinatorLoaded) -> None:
        """Note the load of a group. The new coordinator gives every member a whole session, even a dead one."""
        for name, group in self.groups.items():
            if self._state.metadata.home(OFFSETS_TOPIC, name) == event.key:
                group.loaded_us = event.time_us

    @handles()
    def _on_request(self, event: ev.GroupRequest) -> None:
        if event.api == "join" and self._state.faults.heal is None and event.key in self.groups:
            self.groups[event.key].joins_us[event.member] = event.time_us
        if event.regex is None or (group := self.groups.get(event.key)) is None:
            return
        if not event.regex:
            group.regex_members.discard(event.member)
            return
        group.regex_members.add(event.member)
        if event.regex != group.regex:
            group.regex, group.regex_us = event.regex, event.time_us

    @handles()
    def _on_coordinator(self, event: ev.ConsumerGroupChanged | ev.GroupGeneration | ev.GroupMemberRemoved) -> None:
        """Follow the group's protocol and membership at its newest coordinator."""
        group = self.groups.setdefault(event.key, GroupActivity(event))
        if event.coordinator_epoch < group.coordinator_epoch:
            return
        if isinstance(event, ev.ConsumerGroupChanged):
            group.snapshot = None if event.is_dropped else event
            group.is_replaced = False
            is_rebalancing = event.why == "downgrade" and event.state == "PreparingRebalance"
            group.unled_since_us = None if is_rebalancing else event.time_us
            group.assigned = frozenset()
        elif isinstance(event, ev.GroupGeneration):
            group.snapshot, group.unled_since_us, group.is_replaced = None, None, False
        elif event.why == "replaced" and group.snapshot is None:
            group.is_replaced |= not isinstance(group.changed, ev.ConsumerGroupChanged)
        group.changed, group.coordinator_epoch = event, event.coordinator_epoch

    @handles()
    def _on_assignment(self, event: ev.GroupAssignment) -> None:
        self._note_assignment(event.key, event.coordinator_epoch, event.assignment.values())

    @handles()
    def _on_report(self, report: ev.DerivedState) -> None:
        for name, (_, assignment) in loaded_groups(report).items():
            self._note_assignment(name, report.coordinator_epoch, assignment.values())

    def _note_assignment(self, name: str, coordinator_epoch: int, shares: Iterable[Sequence[str]]) -> None:
        if (group := self.groups.get(name)) is not None and coordinator_epoch >= group.coordinator_epoch:
            group.assigned = frozenset(partition for share in shares for partition in share)

    def _blocks(self, invocation: ev.KafkaOperation, group: str, now_us: int) -> bool:
        """Return whether the operation has long kept a consumer of the group from polling.

        A poll or a subscription runs only one consumer. A second one of the application cannot rejoin meanwhile, so a
        classic rebalance waits for it until the operation or the rebalance times out.
        """
        if now_us - invocation.time_us < _SLOW_US or (isinstance(invocation, ev.CommitOffsets) and invocation.auto):
            return False
        consumers = [
            consumer for consumer in consumers_of(self._state, group) if consumer.node == self._node_of(invocation)
        ]
        if polled_group(invocation) == group:
            members = [
                consumer.state for consumer in consumers if consumer.state and consumer.status in ("joining", "joined")
            ]
            return len(members) > 1 and any(state.protocol == "classic" for state in members)
        return bool(consumers)

    def _node_of(self, operation: ev.Operation) -> int:
        return self._clients[operation.process % len(self._clients)]

    @handles()
    def _on_operation(self, event: ev.KafkaOperation) -> None:
        if event.type == INVOKE:
            self._open[event.process] = event
            if isinstance(event, ev.Txn) and event.transform:
                self._workers.add((event.group, self._node_of(event)))
            return
        invocation = self._open.pop(event.process, event)
        if self._state.faults.heal:
            for name, group in self.groups.items():
                if self._blocks(invocation, name, event.time_us):
                    group.busy_until_us = max(group.busy_until_us, event.time_us)
        if event.type == OK and isinstance(event, ev.Poll | ev.Subscribe):
            if event.consumer is None and (polled := polled_group(event)):
                self.groups.setdefault(polled, GroupActivity(event)).unobserved.add(self._node_of(event))
            if isinstance(event, ev.Poll) and event.busy_us:
                for consumer in self._state.timeline.consumers.now.values():
                    if consumer.node == self._node_of(event):
                        self.groups[consumer.group].busy_until_us = event.time_us + event.busy_us


def polled_group(operation: Event) -> str | None:
    """Return the group of a poll or a subscription; None for any other operation."""
    if isinstance(operation, ev.Poll):
        return operation.key or operation.group
    return operation.key if isinstance(operation, ev.Subscribe) else None
