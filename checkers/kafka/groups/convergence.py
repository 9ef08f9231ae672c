"""GroupEventuallyConverges: after the faults, one consumer owns each subscribed partition.

The recovery period lasts `quiet_us`, and ends with `quiet-end`. The handlers only note what has changed in a group, and
when. From the heal on, `before` asks `_problem` how each group differs from a converged one, and reports a difference
that has lasted too long.

*GroupEventuallyConverges.* In the consumer protocol, the group must also be Stable, and each consumer must own its
target. Example: a consumer never sends a heartbeat again after an error. It is removed, and goes on reading what
another consumer now owns.

*GroupEventuallyConverges.* A group is reported if it stays wrong, without any change or a new coordinator, for a
session and a request timeout into the second half of the recovery period; or if it is never right after the heal. The
workload may go on changing the group meanwhile. Time does not count while the application of one of its consumers is
busy, or waits in a slow operation, or while an ACL denies a request to the group.

*GroupEventuallyConverges.* A finding is an expected loss if the surviving nodes cannot serve the group's partition of
__consumer_offsets, or if that partition has lost a membership record of a member that has heard nothing new since.

*GroupEventuallyConverges.* Kafka does not promise these for a classic group, so they are counted as not checked:

- A member whose JoinGroup has no response counts as absent until that request times out.
- The successor of a static member starts no rebalance, even for a topic that it no longer reads or a partition that the
  last assignment lacks.
- The leader notices new partitions only when its metadata expires.
- After a downgrade without a rebalance no member watches the topics, so the partitions that were new then may stay
  without an owner until the next generation.

*GroupEventuallyConverges.* If only some consumers of a run report their partitions, a partition without an owner or an
unreached target in a group with one of the others is counted as `not-observed`. Those that report must still join, and
must not share a partition.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from types import MappingProxyType
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import ZK
from fencepost.checkers.kafka.groups.consumers import ConsumerChecker
from fencepost.checkers.kafka.groups.rules import CONVERGES
from fencepost.checkers.kafka.offsets.loaded_groups import loaded_groups
from fencepost.checkers.policy.causes import (
    BUSY_APPLICATION,
    DELETED_TOPIC,
    NOT_OBSERVED,
    NOT_YET_DUE,
    POSTPONED,
    Cause,
    Reason,
)
from fencepost.checkers.state.group_losses import loss_of_member
from fencepost.checkers.state.metadata_view import identity
from fencepost.checkers.state.roles import ConsumerInstance
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.survivors import Survivors, first_expected
from fencepost.checkers.state.znode_writes import DELETIONS_ZNODE
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of, split_partition, topic_id_of, topic_of
from fencepost.histories.text.durations import seconds

#: An operation that takes longer than this keeps its application from polling.
_SLOW_US = 500_000
#: How often a group is checked again that has converged, and in which nothing changes.
_RECHECK_US = 250_000


class _Problem(NamedTuple):
    """How a group differs from a converged one: a clause, and the partitions that it names."""

    words: str
    partitions: tuple[str, ...] = ()


@dataclass(slots=True)
class _Group:
    """What is known about one group.

    changed: the last event of its coordinators or consumers.
    busy_until_us: when all its applications poll again.
    looked_us: when it was last checked.
    snapshot: that of the newest coordinator, if it is a consumer group.
    loaded_us: when a coordinator last loaded it.
    joins_us: member id -> its last JoinGroup before the heal.
    unled_since_us: its last snapshot, until a classic rebalance gives it a leader that watches the topics.
    is_replaced: a static member of the classic group was replaced without a rebalance.
    assigned: the partitions in its last classic assignment.
    unchecked: why its last check was incomplete.
    unobserved: the client nodes with a consumer that reports nothing.
    is_reported: it has broken the rule.
    """

    changed: Event
    busy_until_us: int = 0
    looked_us: int = 0
    loaded_us: int = 0
    joins_us: dict[str, int] = field(default_factory=dict)
    coordinator_epoch: int = -1
    unled_since_us: int | None = None
    snapshot: ev.ConsumerGroupChanged | None = None
    has_converged: bool = False
    is_reported: bool = False
    unobserved: set[int] = field(default_factory=set)
    is_replaced: bool = False
    assigned: frozenset[str] = frozenset()
    unchecked: Reason | None = None


class Convergence(ConsumerChecker):
    """After the heal, each event costs one pass over the groups that have not converged or have long been quiet."""

    name = "convergence"
    claim = ClaimKind.CONSUMER_GROUPS
    rules = (CONVERGES,)
    due = MappingProxyType({CONVERGES: ev.ConsumerRebalanced})
    consumes = frozenset({"heal"})

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return bool(header.reports_rebalances)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: The time that a group and its clients get to react to a change.
        self._bound_us: int = sum(header.recovery_us.get(part, 0) for part in ("groups", "clients"))
        self._join_timeout_us = _us(header, "max.poll.interval.ms") + self._bound_us
        self._metadata_age_us = _us(header, "metadata.max.age.ms") + self._bound_us
        self._groups: dict[str, _Group] = {}
        #: topic -> the last creation or deletion of one of its partitions; -> the fewest partitions that it has had
        self._topic_changed_us: dict[str, int] = {}
        self._fewest: dict[str, int] = {}
        #: partition -> its last creation
        self._created_us: dict[str, int] = {}
        self._clients = header.clients
        #: (group, client node) of the workers of pipelines
        self._workers: set[tuple[str | None, int]] = set()
        #: process -> its open operation
        self._open: dict[int, ev.KafkaOperation] = {}
        #: ZooKeeper mode: the ids of the topics whose deletion has begun
        self._half_deleted: set[str] = set()
        #: Why the last call of `_problem` has left something out.
        self._left_out: Reason | None = None

    def before(self, event: Event) -> None:
        """Check the groups as they are before this event. A converged group is checked again only now and then."""
        heal = self.state.faults.heal
        if heal is None:
            return
        is_end = event.f == "quiet-end" and event.time_us >= heal.time_us + heal.quiet_us
        for name, group in self._groups.items():
            changed_us = max(group.changed.time_us, group.busy_until_us, group.loaded_us, heal.time_us)
            is_quiet = event.time_us >= max(changed_us + self._bound_us, heal.time_us + heal.quiet_us // 2)
            is_due = (is_quiet or group.unchecked) and (is_end or event.time_us >= group.looked_us + _RECHECK_US)
            if group.is_reported or (group.has_converged and not is_due):
                continue
            group.looked_us = event.time_us
            if any(self._blocks(invocation, name, event.time_us) for invocation in self._open.values()):
                group.busy_until_us = max(group.busy_until_us, event.time_us)
                continue
            problem = self._problem(name, group, event.time_us)
            is_last_chance = is_end and not group.has_converged
            if problem is None:
                group.has_converged, group.unchecked = True, self._left_out
            elif is_quiet or (is_last_chance and event.time_us >= group.busy_until_us + self._bound_us):
                self._report(name, group, problem, is_quiet, heal, event)

    @handles()
    def _on_end(self, end: ev.QuietEnd) -> None:
        for group in self._groups.values():
            self.compared(CONVERGES)
            if group.is_reported:
                continue
            if not group.has_converged and end.time_us < group.busy_until_us + self._bound_us:
                self.withdraw(CONVERGES, BUSY_APPLICATION)
            elif group.unchecked:
                self.withdraw(CONVERGES, group.unchecked)

    @handles()
    def _on_decision(self, event: ev.Authorised) -> None:
        if not event.allowed and (group := self._groups.get(event.key.removeprefix("group:"))):
            group.busy_until_us = max(group.busy_until_us, event.time_us)

    @handles()
    def _on_stopped(self, event: ev.NodeStopped) -> None:
        for consumer in self.state.timeline.consumers.at(event.index - 1).values():
            if consumer.node == event.node:
                self._groups[consumer.group].changed = event
        for group in self._groups.values():
            if event.node in group.unobserved:
                group.unobserved.remove(event.node)
                group.changed = event

    @handles()
    def _on_consumer(self, event: ev.ConsumerState | ev.ConsumerRebalanced) -> None:
        self._groups.setdefault(event.key, _Group(event)).changed = event

    @handles()
    def _on_heartbeats(self, event: ev.GroupHeartbeats) -> None:
        """Note a pipeline's worker that reports nothing. It has no polls that would show that."""
        is_worker = event.sending and (event.key, event.node) in self._workers
        if is_worker and all(one.node != event.node for one in self.consumers_of(event.key)):
            self._groups.setdefault(event.key, _Group(event)).unobserved.add(event.node)

    @handles()
    def _on_loading(self, event: ev.CoordinatorLoading) -> None:
        """The last change of a group may not have been committed. The new coordinator reports what it finds."""
        epoch = event.coordinator_epoch
        for group in self._groups.values():
            if group.snapshot and group.snapshot.partition == event.key and epoch >= group.coordinator_epoch:
                group.snapshot, group.coordinator_epoch, group.changed = None, epoch, event

    @handles()
    def _on_loaded(self, event: ev.CoordinatorLoaded) -> None:
        """A new coordinator gives every member a whole session, also one whose consumer is gone."""
        for name, group in self._groups.items():
            if self.state.metadata.home(OFFSETS_TOPIC, name) == event.key:
                group.loaded_us = event.time_us

    @handles()
    def _on_request(self, event: ev.GroupRequest) -> None:
        if event.api == "join" and self.state.faults.heal is None and event.key in self._groups:
            self._groups[event.key].joins_us[event.member] = event.time_us

    @handles()
    def _on_coordinator(self, event: ev.ConsumerGroupChanged | ev.GroupGeneration | ev.GroupMemberRemoved) -> None:
        """Follow the group's protocol and membership at its newest coordinator."""
        group = self._groups.setdefault(event.key, _Group(event))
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
        if (group := self._groups.get(name)) is not None and coordinator_epoch >= group.coordinator_epoch:
            group.assigned = frozenset(partition for share in shares for partition in share)

    def _blocks(self, invocation: ev.KafkaOperation, group: str, now_us: int) -> bool:
        """Return whether the operation has long kept a consumer of the group from polling.

        A poll or a subscription runs only one consumer. A second one of the application cannot rejoin meanwhile, so a
        classic rebalance waits for it until the operation or the rebalance times out.
        """
        if now_us - invocation.time_us < _SLOW_US or (isinstance(invocation, ev.CommitOffsets) and invocation.auto):
            return False
        consumers = [one for one in self.consumers_of(group) if one.node == self._node_of(invocation)]
        if polled_group(invocation) == group:
            members = [one.state for one in consumers if one.state and one.status in ("joining", "joined")]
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
        if self.state.faults.heal:
            for name, group in self._groups.items():
                if self._blocks(invocation, name, event.time_us):
                    group.busy_until_us = max(group.busy_until_us, event.time_us)
        if event.type == OK and isinstance(event, ev.Poll | ev.Subscribe):
            if event.consumer is None and (polled := polled_group(event)):
                self._groups.setdefault(polled, _Group(event)).unobserved.add(self._node_of(event))
            if isinstance(event, ev.Poll) and event.busy_us:
                for consumer in self.state.timeline.consumers.now.values():
                    if consumer.node == self._node_of(event):
                        self._groups[consumer.group].busy_until_us = event.time_us + event.busy_us

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        changes = self.state.metadata.changes.partitions if self.state.metadata.changes else ()
        self._created_us.update((key_of(one.partition), event.time_us) for one in changes if one.before is None)
        for topic in {topic_of(one.partition): None for one in changes if one.before is None or one.after is None}:
            count = len(self._partitions_of(topic))
            self._topic_changed_us[topic] = event.time_us
            self._fewest[topic] = min(count, self._fewest.get(topic, count))

    @handles()
    def _on_znode(self, event: ev.ZkAnswered) -> None:
        """A deletion begins with its znode."""
        if event.operation == "Create" and event.error in (None, "NODEEXISTS"):
            parent, _, topic = (event.path or "").rpartition("/")
            if parent == DELETIONS_ZNODE:
                self._half_deleted.update(
                    topic_id_of(one) for one in self.state.metadata.partitions if topic_of(one) == topic
                )

    @handles()
    def _on_replica_stopped(self, event: ev.ReplicaStopped) -> None:
        """The znode's writer may get no response. Only a deletion takes a replica that the partition is to keep."""
        state = self.state.metadata.partitions.get(identity(event.key, event.topic_id))
        if event.deleted and state is not None and event.node in state.replicas and event.node not in state.removing:
            self._half_deleted.add(event.topic_id)

    def _partitions_of(self, topic: str) -> list[str]:
        return sorted(key_of(name) for name in self.state.metadata.partitions if topic_of(name) == topic)

    # --- what should be the case ----------------------------------------------------------------------------------

    def _problem(self, name: str, group: _Group, now_us: int) -> _Problem | None:
        """Return how the group differs from a converged one, or None."""
        self._left_out = None
        observed = [one for one in self.consumers_of(name) if one.node not in group.unobserved]
        consumers = [one for one in observed if self._is_present(one, group, now_us)]
        for consumer in consumers:
            if consumer.status != "joined":
                return _Problem(f"{consumer} has not joined")
        topics = {topic: None for one in consumers if one.state for topic in one.state.topics}
        if any(now_us - self._topic_changed_us.get(topic, -self._bound_us) < self._bound_us for topic in topics):
            self._left_out = NOT_YET_DUE
            return None
        for partition in (partition for topic in topics for partition in self._partitions_of(topic)):
            owners = [str(consumer) for consumer in consumers if partition in consumer.owned]
            if len(owners) > 1:
                return _Problem(f"{' and '.join(owners)} own {partition}", (partition,))
            if not owners and group.unobserved:
                self._left_out = NOT_OBSERVED
            elif not owners and not self._is_noticed(partition, group, consumers, now_us):
                self._left_out = NOT_YET_DUE
            elif not owners and not self._is_half_deleted(name, partition):
                return _Problem(f"no consumer owns {partition}", (partition,))
        problem = self._target_problem(group.snapshot, consumers) if group.snapshot and consumers else None
        if group.unobserved and (problem or not consumers):
            self._left_out = NOT_OBSERVED
            return None
        return None if problem is None else _Problem(problem)

    def _is_half_deleted(self, group: str, key: str) -> bool:
        """In ZooKeeper mode, brokers no longer list a topic whose deletion has begun."""
        name = next(name for name in self.state.metadata.partitions if key_of(name) == key)
        reason = Survivors(self.header, self.state).not_deleted(name).reason if self.state.faults.failed else None
        has_begun = self.header.mode == ZK and topic_id_of(name) in self._half_deleted
        if reason is None and has_begun and self.state.is_deletion_requested(name):
            reason = DELETED_TOPIC
        if reason is not None and self.is_new(group, key):
            self.skip(CONVERGES, reason)
        return reason is not None

    def _is_present(self, consumer: ConsumerInstance, group: _Group, now_us: int) -> bool:
        """Whether the consumer should be a member now. One whose classic JoinGroup may still be open need not."""
        state = consumer.state
        if state is None or consumer.status not in ("subscribed", "joining", "joined"):
            return False
        is_classic_join = consumer.status == "joining" and state.protocol == "classic"
        sent_us = max(state.time_us, group.joins_us.get(state.member, 0))  # a retry has its own timeout
        if is_classic_join and now_us - sent_us <= self._join_timeout_us:
            self._left_out = POSTPONED
            return False
        return True

    def _is_noticed(self, partition: str, group: _Group, consumers: list[ConsumerInstance], now_us: int) -> bool:
        """Return whether the group must know the partition. A coordinator looks for it in the consumer protocol."""
        topic, index = split_partition(partition)
        # The successor of a static member only inherits its partitions.
        if group.is_replaced and (
            partition not in group.assigned or any(one.state and topic not in one.state.topics for one in consumers)
        ):
            return False
        # A classic leader knows the original partitions, and learns of added ones when its metadata expires.
        if group.unled_since_us is None:
            return int(index) < self._fewest[topic] or now_us - self._topic_changed_us[topic] > self._metadata_age_us
        # Without a leader, it must be older than the last snapshot, unless a member uses the consumer protocol.
        return self._created_us[partition] + self._bound_us < group.unled_since_us or any(
            one.state and one.state.protocol == "consumer" for one in consumers
        )

    @staticmethod
    def _target_problem(snapshot: ev.ConsumerGroupChanged, consumers: list[ConsumerInstance]) -> str | None:
        for consumer in consumers:
            if consumer.member not in snapshot.members:
                return f"{consumer} believes that it has joined, but it is not a member"
            target, owned = snapshot.members[consumer.member]["target"], map(snapshot.by_id, consumer.owned)
            if sorted(owned) != sorted(target) and snapshot.members[consumer.member]["protocol"] == "consumer":
                return f"{consumer} owns {sorted(consumer.owned)}, and its target is {target}"
        return None if snapshot.state == "Stable" else f"the group is {snapshot.state}"

    def _report(self, name: str, group: _Group, problem: _Problem, is_quiet: bool, heal: Event, event: Event) -> None:
        cause = self._cause(name)
        group.is_reported = cause.reason is None
        if not self.is_new(name, cause.reason):
            return
        quiet = f"Nothing has changed in the group since {seconds(group.changed.time_us)}"
        message = (
            f"Group {name} has not converged at {seconds(event.time_us)}: {problem.words}. All faults had ended at "
            f"{seconds(heal.time_us)}. {quiet if is_quiet else 'The group has kept changing since then'}"
        )
        last = [one.index for each in self.consumers_of(name) for one in (each.state, each.rebalanced) if one]
        change = self.state.last_change(name, event.index + 1)
        since_us = group.changed.time_us if is_quiet else None
        details = Details(keys=problem.partitions, since_us=since_us)
        self.report(
            CONVERGES,
            message,
            event,
            (group.changed.index, *last),
            key=name,
            cause=cause,
            decisive=change,
            details=details,
        )

    def _cause(self, name: str) -> Cause:
        """A coordinator that has forgotten a change of a joined member does not send that member its state again."""
        found = [Survivors(self.header, self.state).unavailable(self.state.metadata.home(OFFSETS_TOPIC, name))]
        for one in self.consumers_of(name):
            if one.state is not None and one.status == "joined":
                heard = max(one.state, one.rebalanced or one.state)
                found.append(loss_of_member(self.header, self.state, name, heard, one.member))
        return first_expected(found)


def polled_group(operation: Event) -> str | None:
    """Return the group of a poll or a subscription; None for any other operation."""
    if isinstance(operation, ev.Poll):
        return operation.key or operation.group
    return operation.key if isinstance(operation, ev.Subscribe) else None


def _us(header: Header, name: str) -> int:
    return round(float(header.properties.get(name, 0)) * 1000)
