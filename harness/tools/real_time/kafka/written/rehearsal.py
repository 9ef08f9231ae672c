"""Simulates a spec, and turns its history into the steps of a real run.

The steps are what the simulated clients and the nemesis have done, and not what the spec lists. So a transaction's
implicit `init-transactions` and each further attempt are steps, and a skipped operation is none.

Two things that Kafka does by itself become steps too, because real servers would choose differently: the creation of
an internal topic, with its placement, and a periodic preferred election.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from functools import partial
from typing import Any, NamedTuple

from fencepost.checkers.core.observations import ABORTED_ON_PURPOSE, is_read_committed, polls_of
from fencepost.checkers.core.verdict import VALID
from fencepost.checkers.suite.requested import with_claims
from fencepost.harness.results.runs.on_real_brokers import checked_rules
from fencepost.harness.results.runs.result import RunResult, finish, gap_of_crash
from fencepost.harness.simulation.crash import drive
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.real_time.kafka.written.cluster_state import Aspect, Fact, MetadataFacts, State
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, INVOKE, OK, Event
from fencepost.histories.group_partitions import INTERNAL_TOPICS
from fencepost.histories.header import OPERATORS_PROCESS
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.plurals import count
from fencepost.histories.workload import Op
from fencepost.model.client.operation import READ_COMMITTED
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.kinds import KINDS


class Ending(StrEnum):
    """How an operation has ended. A transaction that aborts or crashes on purpose has succeeded."""

    SUCCEEDED = "succeeded"
    FAILED = "failed"
    SKIPPED = "had nothing to do"


class RehearsedOutcome(NamedTuple):
    """How an operation has ended, and how many records each of its polls returned, unless that was none."""

    ending: Ending
    polled: tuple[int, ...] = ()

    @classmethod
    def of(cls, completion: Event) -> RehearsedOutcome:
        polls = polls_of(completion) if isinstance(completion, ev.Txn) or completion.type == OK else ()
        sizes = [] if isinstance(completion, ev.FinalRead) else [sum(map(len, poll.values())) for poll in polls]
        is_intended = completion.type == OK or completion.error in (ABORTED_ON_PURPOSE, "CRASHED")
        return cls(Ending.SUCCEEDED if is_intended else Ending.FAILED, tuple(filter(None, sizes)))

    def __str__(self) -> str:
        return f"{self.ending} and polled {count(sum(self.polled), 'record')}" if self.polled else self.ending


@dataclass(kw_only=True)
class RehearsedStep:
    """Something to do at a simulated time.

    needs: the state before it, which the simulation has had since `since_us`.
    """

    at_us: int = 0
    since_us: int = 0
    needs: State = field(default_factory=dict)


@dataclass(kw_only=True)
class Creating(RehearsedStep):
    """A step that may create a topic. `placement` then has the replicas of each partition."""

    placement: Sequence[Sequence[int]] = ()


@dataclass
class Invoke(Creating):
    """A client begins an operation. `outcome` is None if it was open when the simulation ended."""

    operation: Op
    outcome: RehearsedOutcome | None = None

    def __str__(self) -> str:
        return f"the {self.operation.f} of client {self.operation.client}"


@dataclass
class Resume(RehearsedStep):
    """A client ends the pause in its transaction."""

    client: int

    def __str__(self) -> str:
        return f"the end of a pause of client {self.client}"


@dataclass
class CreateInternal(Creating):
    """A broker creates a coordinators' topic."""

    topic: str

    def __str__(self) -> str:
        return f"the creation of {self.topic}"


@dataclass
class ElectPreferred(RehearsedStep):
    """The controller's timer gives a partition back to its first replica."""

    partition: str

    def __str__(self) -> str:
        return f"the preferred election of {self.partition}"


@dataclass
class Inject(Creating):
    """The nemesis injects a fault of the spec.

    hits: its events, one for each node or set of nodes.
    controller: the active one at that moment.
    """

    index: int
    fault: Fault
    hits: list[ev.Injected]
    controller: int | None

    def __str__(self) -> str:
        return f"the fault {self.fault.kind}"


@dataclass
class Undo(RehearsedStep):
    """The nemesis ends a fault."""

    index: int
    kind: str

    def __str__(self) -> str:
        return f"the end of the fault {self.kind}"


class Heal(RehearsedStep):
    """The nemesis ends all faults."""

    def __str__(self) -> str:
        return "the end of all faults"


class Finish(RehearsedStep):
    """The simulation has ended."""

    def __str__(self) -> str:
        return "the final reads"


class Rehearsal(NamedTuple):
    """The steps of a simulation, and the reasons why no real run along them can be VALID.

    broken_rules: those that the simulation has broken. `objections` has all other reasons.
    checked_rules: those of them that a real run would find broken.
    """

    steps: list[RehearsedStep]
    objections: list[str]
    broken_rules: Sequence[str] = ()
    checked_rules: Sequence[str] = ()


def rehearse(spec: RunSpec) -> Rehearsal:
    """Simulate and check a spec with a workload. Raises InputError if it cannot be run."""
    execution = Execution(spec)
    path = _Path(execution)
    execution.recorder.subscribe(path.take)
    gaps = [] if (crash := drive(execution)) is None else [gap_of_crash(crash)]
    result = finish(partial(RunResult, spec), with_claims(execution.header), execution.recorder.events, gaps)
    violations = [violation for checked in result.results for violation in checked.violations]
    broken = dict.fromkeys(str(violation.rule) for violation in violations)
    objections = path.objections
    if result.verdict != VALID and not broken:
        why = "; ".join(gap.message for gap in result.gaps[:3])
        objections = [f"the simulation of this release is UNKNOWN: {why}", *objections]
    return Rehearsal(path.finish(), objections, list(broken), checked_rules(violations, result.events))


class _Path:
    """Collects the steps while the simulation runs, because only then a client tells which operation it has begun."""

    def __init__(self, execution: Execution) -> None:
        self._spec, self._clients = execution.spec, execution.cluster.clients
        self._injector = execution.injector
        self.objections: list[str] = []
        self._steps: list[RehearsedStep] = []
        self._metadata = MetadataFacts()
        self._others: dict[Fact, Any] = {}
        self._state: State = {}
        self._now_us = self._since_us = self._next_offset = 0
        self._is_formed = False
        self._controller: int | None = None
        self._epoch = -1
        #: The operation that each client has open, and the open elections and other requests of operators by process.
        self._open: dict[int, Invoke] = {}
        self._requests: dict[int, Event] = {}
        #: The steps that can have created the next topic of each name, and the placement of the latest topic.
        self._creators: dict[str, list[Creating]] = {}
        self._placement: list[Sequence[int]] = []
        self._faults: dict[int, Inject] = {}
        #: The ends of faults and of pauses, which leave no event, and the number of each client's pauses so far.
        self._due: list[Undo | Resume] = []
        self._pauses = [0] * len(self._clients)

    def take(self, event: Event) -> None:
        self._catch_up(event.time_us)
        if isinstance(event, ev.MetadataApplied):
            for offset, kind, record in event.records:
                if offset >= self._next_offset:
                    self._next_offset = offset + 1
                    self._take_record(kind, record)
        elif isinstance(event, ev.RaftState) and event.state == "leader" and event.leader_epoch > self._epoch:
            self._controller, self._epoch = event.node, event.leader_epoch
            if self._is_formed:
                self._count(Fact(Aspect.ELECTIONS))
        elif isinstance(event, ev.NodeStarted | ev.NodeStopped) and event.node not in self._spec.shape.client_ids():
            self._set(Fact(Aspect.RUNNING, event.node), isinstance(event, ev.NodeStarted))
        elif isinstance(event, ev.Injected) and event.error is None and event.fault is not None:
            self._take_fault(event.fault, event)
        elif isinstance(event, ev.EndedEarly):
            for step in [step for step in self._due if isinstance(step, Undo) and step.index == event.ended]:
                self._due.remove(step)
                self._add(step)
        elif isinstance(event, ev.Heal):
            self._due = [step for step in self._due if not isinstance(step, Undo)]
            self._add(Heal())
        elif event.process is not None:
            self._take_operation(event.process, event)

    def finish(self) -> list[RehearsedStep]:
        if not any(isinstance(step, Heal) for step in self._steps):  # the model has crashed
            self._add(Heal())
        self._now_us = max(self._since_us, self._steps[-1].at_us)
        self._add(Finish())
        return self._steps

    def _catch_up(self, now_us: int) -> None:
        """Add the pauses and the ends of faults since the last event."""
        for client in self._clients:
            for begin_us, end_us in client.pauses[self._pauses[client.index] :]:
                self._take_due(begin_us)
                self._now_us = max(self._now_us, begin_us)
                self._pauses[client.index] += 1
                self._count(Fact(Aspect.PAUSES, client.index))
                self._due.append(Resume(client.index, at_us=end_us))
        self._take_due(now_us)
        self._now_us = now_us

    def _take_due(self, now_us: int) -> None:
        for step in sorted((step for step in self._due if step.at_us <= now_us), key=lambda step: step.at_us):
            # Faults begin before others end in the same instant.
            if step.at_us < now_us or not (isinstance(step, Undo) and self._injector.is_active(step.index)):
                self._due.remove(step)
                self._now_us = max(self._now_us, step.at_us)
                self._add(step)

    def _add(self, step: RehearsedStep) -> None:
        step.at_us, step.since_us = self._now_us, self._since_us
        self._state = self._state or self._metadata.facts | self._others
        # The real cluster has formed before the first step.
        step.needs = (
            self._state
            if self._is_formed
            else {f: v for f, v in self._others.items() if f.aspect is not Aspect.RUNNING}
        )
        self._steps.append(step)

    def _changed(self) -> None:
        self._state, self._since_us = {}, self._now_us

    def _set(self, fact: Fact, value: Any) -> None:
        self._others[fact] = value
        self._changed()

    def _count(self, fact: Fact) -> None:
        self._set(fact, self._others.get(fact, 0) + 1)

    def _take_record(self, kind: str, record: Mapping[str, Any]) -> None:
        metadata = self._metadata
        if kind == "TopicRecord":
            self._take_topic(record["name"])
        elif kind == "PartitionRecord":
            self._placement.append(list(record["replicas"]))
        elif kind == "PartitionChangeRecord" and self._is_periodic_election(metadata.partition_of(record), record):
            self._add(ElectPreferred(metadata.partition_of(record)))
        before = dict(metadata.facts) if kind != "PartitionRecord" else None
        metadata.take(kind, record)
        if not self._is_formed and metadata.have_joined(self._spec.shape.broker_ids()):
            self._is_formed = True
            metadata.forget_start()
            self._set(Fact(Aspect.ELECTIONS), 0)
        if metadata.facts != before:
            self._changed()

    def _take_topic(self, topic: str) -> None:
        self._placement = []
        for step in self._creators.pop(topic, ()):
            step.placement = self._placement
        if topic in INTERNAL_TOPICS:
            # A real broker would create it at the first request that needs it, so the step comes before all open ones.
            creation = CreateInternal(topic, placement=self._placement)
            waiting = [
                step
                for step in self._open.values()
                if step.operation.group or step.operation.f.endswith(("txn", "transactions"))
            ]
            position = next((at for at, step in enumerate(self._steps) if any(step is one for one in waiting)), None)
            if position is None:
                self._add(creation)
            else:
                first = self._steps[position]
                creation.at_us, creation.since_us, creation.needs = first.at_us, first.since_us, first.needs
                self._steps.insert(position, creation)

    def _is_periodic_election(self, partition: str, record: Mapping[str, Any]) -> bool:
        """Whether the first replica takes over from a leader that stays in sync, although nobody has asked for that."""
        requests = [
            *((one.f, one.key) for one in self._requests.values()),
            *((one.operation.f, one.operation.key) for one in self._open.values()),
        ]
        return (
            (record["isr"], record["replicas"]) == (None, None)
            and record["leader"] == self._metadata.facts[Fact(Aspect.REPLICAS, partition)][0]
            and self._metadata.leader_of(partition) not in (None, record["leader"])
            and (ev.ElectLeader.F, partition) not in requests
        )

    def _take_fault(self, index: int, event: ev.Injected) -> None:
        if index in self._faults:
            if self._faults[index].at_us == event.time_us:
                self._faults[index].hits.append(event)
            return
        fault = self._spec.schedule[index]
        step = self._faults[index] = Inject(index, fault, [event], self._controller)
        self._add(step)
        if not self._is_formed:
            self.objections.append(f"{step} at {seconds(event.time_us)} hits the simulated cluster while it starts")
        if fault.kind == ev.CreateTopic.F:
            self._creators.setdefault(str(fault.topic), []).append(step)
        if KINDS[fault.kind].lasts and not fault.remains:
            self._due.append(Undo(index, fault.kind, at_us=event.time_us + fault.duration_us))

    def _take_operation(self, process: int, event: Event) -> None:
        client = next((client for client in self._clients if client.process == process), None)
        if client is None:
            if process >= OPERATORS_PROCESS:
                self._take_request(process, event)
        elif event.type == INVOKE:
            step = self._open[client.index] = Invoke(_as_invoked(client.started[-1], event) | Op(client=client.index))
            self._add(step)
            if isinstance(event, ev.CreateTopic):
                self._creators.setdefault(event.key, []).append(step)
        elif (done := self._open.pop(client.index, None)) is not None:
            done.outcome = RehearsedOutcome.of(event)
            self._count(Fact(Aspect.OPERATIONS, client.index))
            if isinstance(event, ev.CreateTopic) and event.type == FAIL:
                self._creators[event.key] = [one for one in self._creators.get(event.key, ()) if one is not done]

    def _take_request(self, process: int, event: Event) -> None:
        if event.type == INVOKE:
            self._requests[process] = event
        else:
            self._requests.pop(process, None)
        self._set(Fact(Aspect.REQUESTS), not self._requests)


def _as_invoked(operation: Op, invocation: Event) -> Op:
    """Return the operation with the defaults that the simulated client has filled in, and without its timing."""
    operation = operation.without("asked", "quiet", "pause_us", "attempts", "repeat_until_us")
    if isinstance(invocation, ev.InitTransactions):
        return Op(invocation.f) | operation.only("key", "timeout_us")
    if isinstance(invocation, ev.FinalRead):
        level = Op(isolation_level=READ_COMMITTED) if is_read_committed(invocation) else Op()
        return operation.without("isolation_level") | level
    if operation.f in ("fetch-offsets", "final-offsets"):
        return operation | Op(require_stable=operation.require_stable is not False)
    return operation
