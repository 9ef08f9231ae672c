"""AcceptedOperationEnds: in ZooKeeper mode, the controller completes what a broker has accepted.

*AcceptedOperationEnds.* A broker accepts a topic's creation or deletion by writing a znode, and the controller does the
work later. Example: the controller waits for a replica that it never asks again, so the topic is never deleted. KRaft
does either in one batch of records; `ReassignmentEnds` checks its reassignments. A deletion may wait for a failed
broker.
"""

from collections.abc import Iterator
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import ZK, Layer
from fencepost.checkers.kafka.deadlines import RecoveryChecker, timed_rule
from fencepost.checkers.kafka.recovery.liveness import GRACE_US
from fencepost.checkers.policy.causes import NO_CAUSE, NODE_MISSING, Cause
from fencepost.checkers.state.majorities import lost_majority
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.survivors import Survivors, first_expected
from fencepost.checkers.state.znode_writes import DELETIONS_ZNODE
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import key_of, topic_of
from fencepost.histories.text.durations import seconds

ENDS = timed_rule(
    "AcceptedOperationEnds",
    "After the faults, the controller has completed each accepted creation, deletion and reassignment.",
    modes=(ZK,),
    layer=Layer.METADATA,
)
_TOPICS = "/brokers/topics"


class AcceptedOperations(RecoveryChecker):
    """Checks that a ZooKeeper-mode controller completes the operations that brokers have accepted.

    Notes the accepted operations, and compares them with the committed metadata at the end.
    """

    name = "accepted-operations"
    claim = ClaimKind.RECOVERY
    rules = (ENDS,)
    due = MappingProxyType({ENDS: ev.ZkAnswered})
    needs = frozenset({ev.ZkAnswered.F})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: topic -> the last write that created it
        self._creations: dict[str, Event] = {}
        #: partition -> the first write that asked to delete its topic
        self._deletions: dict[str, Event] = {}
        #: partition that has been reassigned -> its last change
        self._moves: dict[str, Event] = {}

    def is_due(self, event: Event) -> bool:
        is_creation = isinstance(event, ev.ZkAnswered) and _created(event)[0] == _TOPICS
        return is_creation and self._has_had_time(self.state.faults.end)

    def _has_had_time(self, end: Event | None) -> bool:
        late_us = self.state.faults.late_us
        return end is not None and late_us is not None and end.time_us >= late_us

    @handles()
    def _on_written(self, event: ev.ZkAnswered) -> None:
        parent, topic = _created(event)
        if parent == _TOPICS:
            self._creations[topic] = event
        elif parent == DELETIONS_ZNODE:
            self._deletions = dict.fromkeys(self._partitions_of(topic), event) | self._deletions

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        if (changes := self.state.metadata.changes) is None:
            return
        for change in changes.partitions:
            if change.after is not None and (change.after.adding or change.after.removing):
                self._moves[change.partition] = event

    def _partitions_of(self, topic: str) -> Iterator[str]:
        return (name for name in self.state.metadata.partitions if topic_of(name) == topic)

    @handles()
    def _on_end(self, end: ev.QuietEnd) -> None:
        if not self._has_had_time(end):
            return
        survivors, partitions = Survivors(self.header, self.state), self.state.metadata.partitions
        for name, request in self._deletions.items():
            cause = survivors.not_deleted(name) if name in partitions else NO_CAUSE
            self._check(name not in partitions, "deletion", topic_of(name), request, end, cause)
        for topic, request in self._creations.items():
            has_ended = any(self._partitions_of(topic)) or self.state.may_be_deleted(topic, request.index)
            failed = sorted(survivors.failed.intersection(self.header.brokers))
            cause = Cause(NODE_MISSING, f"Its replicas may all be on the failed brokers {failed}")
            self._check(has_ended, "creation", topic, request, end, cause if failed else NO_CAUSE)
        for name, change in self._moves.items():
            state = partitions.get(name)
            if state is not None and set(state.replicas) <= {*state.removing, *state.isr}:
                has_ended = not state.adding and not state.removing
                self._check(has_ended, "reassignment", key_of(name), change, end, survivors.no_leader(name))

    def _check(self, has_ended: bool, noun: str, key: str, since: Event, end: Event, cause: Cause) -> None:
        self.compared(ENDS)
        if not has_ended and not self.is_recent(ENDS, key, since, GRACE_US) and self.is_new(noun, key):
            claim = self.state.timeline.last(end.index, ev.ControllerClaimed)
            who = "no controller has" if claim is None else f"the controller, broker {claim.node}, has not"
            what = f"{who} completed the {noun} of {key}, which has been due since {seconds(since.time_us)}"
            cause = first_expected([cause, lost_majority(self.state)])
            node = None if claim is None else claim.node
            self.report_unrecovered(ENDS, what, since.index, node=node, key=key, cause=cause)


def _created(event: ev.ZkAnswered) -> tuple[str, str]:
    """Return the parent and the name of the znode that the request has created; both are empty if there is none."""
    path = event.path if event.operation == "Create" and event.error is None else None
    parent, _, name = (path or "").rpartition("/")
    return parent, name
