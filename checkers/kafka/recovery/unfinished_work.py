"""Work that the cluster has accepted or begun is finished by the end of the recovery period.

A cluster can look healthy although it has ignored a request: a partition that was never reassigned has a leader and a
full ISR. These rules are checked only at `quiet-end`, and only if no permanent fault remains.
"""

from collections.abc import Iterable
from typing import Any, NamedTuple

from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.routing import Handler
from fencepost.checkers.core.rule import INTACT_CLOCKS, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.state.metadata_view import PartitionMetadata, identity
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import INVOKE, OK, Event

REASSIGNMENT = Rule("ReassignmentTakesEffect", "An acknowledged reassignment is committed.", "KIP-455")
RESIGNS = Rule(
    "CoordinatorResigns",
    "A broker unloads the groups of a partition that it no longer leads.",
    "manual",
    assumes=INTACT_CLOCKS,
)
REBALANCE = Rule(
    "RebalanceCompletes",
    "After the faults, a group that keeps rebalancing gets an assignment.",
    "manual",
    assumes=INTACT_CLOCKS,
)
ANSWERED = Rule(
    "RequestAnswered", "A running server answers every request, even if too late.", "manual", assumes=INTACT_CLOCKS
)

#: Work that began less than this before the end may be unfinished. A coordinator's thread can be busy for a second.
_GRACE_US = 2_000_000
#: A single rebalance can end without an assignment, because a member joins or the group's leader leaves.
_FRUITLESS_GENERATIONS = 3


class _Reassignment(NamedTuple):
    """A request, and each (partition, target replicas) that was committed at or after its invocation."""

    invocation: Event
    targets: set[tuple[str, frozenset[int]]]


class UnfinishedWork(BaseChecker):
    """Checks the rules of this module."""

    name = "unfinished-work"
    rules = (REASSIGNMENT, RESIGNS, REBALANCE, ANSWERED)
    consumes = frozenset(
        {
            "heal",
            "recovered",
            "quiet-end",
            "reassign",
            "metadata-applied",
            "group-generation",
            "group-assignment",
            "coordinator-loaded",
            "coordinator-unloaded",
            "leader-start",
            "follower-start",
            "replica-stopped",
            "node-stopped",
            "request-unanswered",
            "consumer-group-changed",
        }
    )

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        #: The start of the second half of the recovery period. None before the heal, and if a permanent fault remains.
        self._late_us: int | None = None
        self._is_checked = False
        self._heal_us = 0
        #: process -> its open reassignment
        self._open: dict[int, _Reassignment] = {}
        self._acknowledged: list[tuple[_Reassignment, Event]] = []
        #: (broker, partition) -> the load of its groups; -> the end of its leadership
        self._loaded: dict[tuple[int | None, str | None], Event] = {}
        self._deposed: dict[tuple[int | None, str | None], Event] = {}
        #: group -> its generations with members since the heal; None once it has had an assignment
        self._generations: dict[str | None, list[Event] | None] = {}

    def handler_for(self, event: Event) -> Handler | None:
        return self._on_applied if event.process is None and event.f == "metadata-applied" else self._on_other

    def _on_other(self, event: Event) -> None:
        if event.process is not None:
            self._on_reassign(event, event.process)
        elif event.f == "heal":
            value = event.value or {}
            self._late_us = None if value.get("outside") else event.time_us + int(value.get("quiet_us", 0)) // 2
            self._generations.clear()
            self._heal_us = event.time_us
        elif event.f == "recovered":
            self._late_us = None if self._late_us is None else event.time_us
        elif event.f == "quiet-end":
            self._on_end(event)
        elif event.f == "request-unanswered":
            self._on_unanswered(event)
        elif event.f in ("group-assignment", "consumer-group-changed"):
            self._generations[event.key] = None
        elif event.f == "group-generation":
            generations = self._generations.setdefault(event.key, [])
            if generations is not None and event.value["members"]:
                generations.append(event)
        else:
            self._on_role(event)

    def finish(self) -> Result:
        return super().finish() if self._is_checked else self.not_applicable()

    def _on_reassign(self, event: Event, process: int) -> None:
        if event.type == INVOKE:
            if event.value.get("replicas") is not None:
                self._open[process] = _Reassignment(event, _targets(self.state.metadata.partitions.items()))
        elif (request := self._open.pop(process, None)) is not None and event.type == OK:
            self._acknowledged.append((request, event))

    def _on_applied(self, event: Event) -> None:
        changes = self.state.metadata.changes
        if changes is None or not (self._open or self._acknowledged):
            return
        targets = _targets((one.partition, one.after) for one in changes.partitions if one.after is not None)
        for request in (*self._open.values(), *(request for request, _ in self._acknowledged)):
            request.targets.update(targets)
        self._acknowledged = [one for one in self._acknowledged if not _is_committed(*one)]

    def _on_role(self, event: Event) -> None:
        replica = event.node, event.key
        if event.f == "coordinator-loaded":
            self._loaded[replica] = event
        elif event.f == "coordinator-unloaded":
            self._loaded.pop(replica, None)
        elif event.f == "node-stopped":
            self._loaded = {other: load for other, load in self._loaded.items() if other[0] != event.node}
        elif event.f == "leader-start":
            self._deposed.pop(replica, None)
        else:
            self._deposed.setdefault(replica, event)

    def _on_unanswered(self, event: Event) -> None:
        """A request that timed out before the heal has had the whole recovery period to complete or fail."""
        value = event.value
        if self._late_us is not None and value["timed_out_us"] <= self._heal_us:
            self.report(
                ANSWERED,
                f"Node {event.node} received a {value['request']} from node {value['from']}, which gave up "
                f"at {seconds(value['timed_out_us'])}. The process has run ever since, but never responded",
                event,
            )

    def _on_end(self, end: Event) -> None:
        if self._late_us is None:
            return
        self._is_checked = True
        due_us = end.time_us - _GRACE_US
        for request, response in self._acknowledged:
            if response.time_us <= due_us and not _is_committed(request, response):
                self.report(
                    REASSIGNMENT,
                    f"The reassignment of {response.key} to {request.invocation.value['replicas']} was "
                    f"acknowledged at {seconds(response.time_us)}, but the committed metadata never had these replicas",
                    end,
                    (request.invocation.index, response.index),
                    key=response.key,
                )
        for replica, load in self._loaded.items():
            deposed = self._deposed.get(replica)
            if deposed is not None and max(deposed.time_us, load.time_us) <= due_us:
                self.report(
                    RESIGNS,
                    f"Broker {load.node} stopped leading {load.key} at {seconds(deposed.time_us)}, but it "
                    "still has the groups of that partition loaded",
                    end,
                    (load.index, deposed.index),
                    *replica,
                )
        for group, generations in self._generations.items():
            due = [generation for generation in generations or () if generation.time_us <= due_us]
            if len(due) >= _FRUITLESS_GENERATIONS and due[-1].time_us >= self._late_us:
                self.report(
                    REBALANCE,
                    f"Group {group} completed {len(due)} joins after the faults had ended, but its members "
                    "never got an assignment",
                    end,
                    (due[0].index, due[-1].index),
                    due[-1].node,
                    group,
                )


def _targets(partitions: Iterable[tuple[str, PartitionMetadata]]) -> set[tuple[str, frozenset[int]]]:
    """Return each partition with its replicas, both with and without those that are being removed.

    If a request removes no replica, Kafka's controller commits its replicas but keeps the `removingReplicas` of the
    reassignment in progress (changePartitionReassignment). The partition then ends with fewer replicas than requested.
    """
    return {
        (name, frozenset(state.replicas).difference(removing))
        for name, state in partitions
        for removing in (state.removing, ())
    }


def _is_committed(request: _Reassignment, response: Event) -> bool:
    partition = identity(response.key or "", response.value["topic_id"])
    return (partition, frozenset(request.invocation.value["replicas"])) in request.targets
