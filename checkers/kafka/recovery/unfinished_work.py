"""Checks that work which the cluster has accepted or begun is finished by the end of the recovery period.

*ReassignmentTakesEffect.* Example: the controller acknowledges a reassignment and ignores it. The partition looks
healthy, with a leader and a full ISR.

*RebalanceCompletes.* A generation does not count if its leader sends nothing any more, because that consumer was closed
while it waited for the join.

*RequestAnswered.* Kafka never answers the SyncGroup of a member that leaves while it waits. That is counted as not
checked.

*VoterAdditionEnds.* Example: the leader never asks the new voter for its versions, so each attempt times out. The first
attempts after the faults may meet a broken connection, or a voter that is still starting.

These rules are checked at the end of the recovery period, `quiet-end`. A permanent fault covers only its own node, and
the groups whose partition is unavailable without that node.
"""

from collections.abc import Iterable, Sequence
from types import MappingProxyType
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import KRAFT, MECHANISM, Layer, Rule
from fencepost.checkers.kafka.deadlines import RecoveryChecker, timed_rule
from fencepost.checkers.kafka.recovery.liveness import WORK_GRACE_US
from fencepost.checkers.policy.causes import NODE_MISSING, NOT_OBSERVED, Cause
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.metadata_view import PartitionMetadata, identity
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.survivors import Survivors, first_expected
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of
from fencepost.histories.text.durations import seconds

REASSIGNMENT = Rule(
    "ReassignmentTakesEffect", "An acknowledged reassignment is committed.", "KIP-455", layer=Layer.REPLICATION
)
RESIGNS = timed_rule(
    "CoordinatorResigns",
    "A broker unloads the groups of a partition that it no longer leads, and its transactions before it loads again.",
    kind=MECHANISM,
    layer=Layer.COORDINATORS,
)
REBALANCE = timed_rule(
    "RebalanceCompletes",
    "After the faults, a group that keeps rebalancing gets an assignment.",
    layer=Layer.COORDINATORS,
)
ANSWERED = timed_rule(
    "RequestAnswered", "A running server answers every request, even if too late.", layer=Layer.CLIENTS
)
ADDITION = timed_rule(
    "VoterAdditionEnds",
    "After the faults, the quorum's leader decides a request to add a voter.",
    modes=(KRAFT,),
    layer=Layer.METADATA,
)

#: A single rebalance can end without an assignment, because a member joins or the group's leader leaves.
_FRUITLESS_GENERATIONS = 3
#: One request to a new voter can be under way at the heal, and one can meet a half-open connection.
_FRUITLESS_ATTEMPTS = 3


class _Reassignment(NamedTuple):
    """A request, and each (partition, target replicas) that was committed at or after its invocation."""

    invocation: Event
    replicas: Sequence[int]
    targets: set[tuple[str, frozenset[int]]]

    def is_committed(self, response: ev.Reassign) -> bool:
        if response.topic_id is None:  # Java's Admin does not learn it.
            return any(
                (key_of(name), target) == (response.key, frozenset(self.replicas)) for name, target in self.targets
            )
        return (identity(response.key, response.topic_id), frozenset(self.replicas)) in self.targets


class UnfinishedWork(RecoveryChecker):
    """Checks that begun work, such as a reassignment, a rebalance or a request, is finished after the faults.

    Follows the reassignments, and looks up everything else in the timeline at the end.
    """

    name = "unfinished-work"
    claim = ClaimKind.RECOVERY
    rules = (REASSIGNMENT, RESIGNS, REBALANCE, ANSWERED, ADDITION)
    tapped_rules = (REASSIGNMENT,)
    other_claims = MappingProxyType({REASSIGNMENT: ClaimKind.METADATA_CONSISTENCY})
    due = MappingProxyType({RESIGNS: ev.CoordinatorLoaded, ANSWERED: ev.RequestUnanswered})
    needs = frozenset({"metadata-applied"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: process -> its open reassignment
        self._open: dict[int, _Reassignment] = {}
        self._acknowledged: list[tuple[_Reassignment, ev.Reassign]] = []

    @handles()
    def _on_end(self, event: ev.RequestUnanswered | ev.QuietEnd) -> None:
        heal = self.state.faults.heal
        if heal is None:
            return
        if isinstance(event, ev.RequestUnanswered):
            self._check_answer(event, heal)
        else:
            self.compared(ANSWERED, self.header.late_answers)
            self._check_reassignments(event)
            self._check_coordinators(event)
            self._check_rebalances(event, heal)
            self._check_additions(heal)

    @property
    def is_applicable(self) -> bool:
        return self.state.faults.heal is not None and self.state.faults.end is not None and super().is_applicable

    @handles()
    def _on_reassign(self, event: ev.Reassign) -> None:
        if event.type == INVOKE and event.replicas is not None:
            targets = _targets(self.state.metadata.partitions.items())
            self._open[event.process] = _Reassignment(event, event.replicas, targets)
        elif (request := self._open.pop(event.process, None)) is not None and event.type == OK:
            self._acknowledged.append((request, event))

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        if (self._open or self._acknowledged) and (changes := self.state.metadata.changes) is not None:
            targets = _targets(
                (partition.partition, partition.after)
                for partition in changes.partitions
                if partition.after is not None
            )
            for request in (*self._open.values(), *(request for request, _ in self._acknowledged)):
                request.targets.update(targets)
            pending = [(request, answer) for request, answer in self._acknowledged if not request.is_committed(answer)]
            self.compared(REASSIGNMENT, len(self._acknowledged) - len(pending))
            self._acknowledged = pending

    @handles()
    def _on_transactions_loaded(self, load: ev.TxnCoordinatorLoaded) -> None:
        """Check that a transaction coordinator has unloaded a partition before it loads it again.

        State that was not unloaded goes on sending markers and answers for its former epoch.
        """
        timeline, node, key = self.state.timeline, load.node, load.key
        last = timeline.last(load.index, ev.TxnCoordinatorLoaded, ev.TxnCoordinatorUnloaded, node=node, key=key)
        self.compared(RESIGNS)
        if isinstance(last, ev.TxnCoordinatorLoaded) and not timeline.following(last, ev.NodeStopped):
            words = f"At {seconds(load.time_us)} broker {node} loaded the transactions of {key} again"
            self.report(
                RESIGNS, f"{words}, but it had kept those of epoch {last.coordinator_epoch}", load, against=last
            )

    def _check_answer(self, event: ev.RequestUnanswered, heal: ev.Heal) -> None:
        """Report a request that timed out before the heal, and that the node never answered.

        A request that timed out before the heal has had the whole recovery period to complete or fail.
        """
        self.compared(ANSWERED)
        left = exemptions.departed_member(self.state, event.node) if event.request == "SyncGroupRequest" else ()
        if event.timed_out_us > heal.time_us:
            self.withdraw(ANSWERED, NOT_OBSERVED)  # The run ends too soon to tell.
        elif not self.is_exempt(ANSWERED, left, event):
            message = (
                f"Node {event.node} received a {event.request} from node {event.from_}, which gave up at "
                f"{seconds(event.timed_out_us)}. The process has run ever since, but never responded"
            )
            self.report(ANSWERED, message, event, cause=self._cause(event.node))

    def _check_reassignments(self, end: Event) -> None:
        for request, response in self._acknowledged:
            self.compared(REASSIGNMENT)
            if not request.is_committed(response) and not self.is_recent(
                REASSIGNMENT, response.key, response, WORK_GRACE_US
            ):
                what = (
                    f"the committed metadata has never had the replicas {request.replicas} for {response.key}, "
                    f"although that reassignment was acknowledged at {seconds(response.time_us)}"
                )
                shown = (request.invocation.index, response.index)
                cause = self._cause(None)
                self.report_unrecovered(REASSIGNMENT, what, *shown, key=response.key, cause=cause)

    def _check_coordinators(self, end: Event) -> None:
        timeline = self.state.timeline
        last_loads = {(event.node, event.key): event for event in timeline.all(ev.CoordinatorLoaded)}
        for load in last_loads.values():
            node, key = load.node, load.key
            self.compared(RESIGNS)
            if timeline.following(load, ev.CoordinatorUnloaded, key=key) or timeline.following(load, ev.NodeStopped):
                continue
            start = timeline.last(end.index, ev.LeaderStart, node=node, key=key)
            stops = timeline.later(
                start.index if start else -1, ev.FollowerStart, ev.ReplicaStopped, node=node, key=key
            )
            if (deposed := next(stops, None)) and not self.is_recent(RESIGNS, key, max(deposed, load), WORK_GRACE_US):
                what = f"broker {node} has the groups of {key} loaded. It stopped leading at {seconds(deposed.time_us)}"
                self.report_unrecovered(
                    RESIGNS, what, load.index, deposed.index, node=node, key=key, cause=self._cause(node)
                )

    def _check_rebalances(self, end: Event, heal: Event) -> None:
        timeline = self.state.timeline
        joins: dict[str, list[ev.GroupGeneration]] = {}
        for generation in timeline.later(heal.index, ev.GroupGeneration):
            if generation.members and generation.time_us <= end.time_us - WORK_GRACE_US:
                joins.setdefault(generation.key, []).append(generation)
        for group, due in joins.items():
            is_assigned = any(timeline.later(heal.index, ev.GroupAssignment, ev.ConsumerGroupChanged, key=group))
            is_late = due[-1].time_us >= (self.state.faults.late_us or 0)
            self.compared(REBALANCE)
            if len(due) < _FRUITLESS_GENERATIONS or not is_late or is_assigned:
                continue
            self.compared(REBALANCE, len(due))
            led = [
                generation
                for generation in due
                if not self.is_exempt(REBALANCE, exemptions.silent_group_leader(self.state, generation), generation)
            ]
            if len(led) >= _FRUITLESS_GENERATIONS:
                what = f"group {group} has completed {len(due)} joins since the faults, but never got an assignment"
                first = due[0]
                last = due[-1]
                cause = self._cause(None, self.state.metadata.home(OFFSETS_TOPIC, group))
                self.report_unrecovered(
                    REBALANCE, what, first.index, last.index, node=last.node, key=group, cause=cause
                )

    def _check_additions(self, heal: ev.Heal) -> None:
        timeline = self.state.timeline
        expiries: dict[tuple[int, int], list[ev.RaftAdditionExpired]] = {}
        for expiry in timeline.later(heal.index, ev.RaftAdditionExpired):
            expiries.setdefault((expiry.node, expiry.voter), []).append(expiry)
        for (leader, voter), expired in expiries.items():
            first, last = expired[0], expired[-1]
            if last.time_us - first.time_us > WORK_GRACE_US and len(expired) >= _FRUITLESS_ATTEMPTS:
                self.compared(ADDITION)
                what = f"controller {leader} has let {len(expired)} requests to add the voter {voter} time out"
                cause = first_expected([self._cause(voter), self._cause(leader)])
                self.report_unrecovered(ADDITION, what, first.index, last.index, node=leader, cause=cause)

    @handles(OK)
    def _on_added(self, event: ev.AddController) -> None:
        self.compared(ADDITION)

    def _cause(self, node: int | None, *partitions: str) -> Cause:
        """Return why this node, or the cluster for these partitions, cannot do its work."""
        survivors = Survivors(self.header, self.state)
        if node in survivors.failed:
            return Cause(NODE_MISSING, f"Node {node} has failed")
        return survivors.unavailable(*partitions)


def _targets(partitions: Iterable[tuple[str, PartitionMetadata]]) -> set[tuple[str, frozenset[int]]]:
    """Return each partition with the replicas that it has when its reassignment is complete."""
    return {(name, frozenset(state.replicas).difference(state.removing)) for name, state in partitions}
