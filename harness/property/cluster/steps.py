"""The steps with which a test drives one simulated cluster, in `cluster.start()` and in `ClusterMachine`.

Each step is recorded as a fault or an operation with its time, so the steps are an ordinary spec. From the first look
at the cluster on, they are also applied to one running simulation, in the order in which that spec would have them.
The final check runs the spec, so a stored failure replays what the test saw.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any, cast
from weakref import WeakSet

from hypothesis import currently_in_test_context

from fencepost.harness.property.cluster.given_faults import read_step_faults
from fencepost.harness.property.context import context
from fencepost.harness.property.defaults import BEGIN_US, TOPICS, partition_names
from fencepost.harness.property.examples import warn
from fencepost.harness.property.strategies.operations import check_topics
from fencepost.harness.property.untraced import untraced
from fencepost.harness.simulation.cluster_state import ClusterState
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.simulation.running_state import ReadOnly, RunningState
from fencepost.harness.simulation.stepping import advance_until
from fencepost.harness.spec.configuration import config_of, with_required_quorum
from fencepost.harness.spec.contents import uses_tiered_topics
from fencepost.harness.spec.generators.clients import membership
from fencepost.harness.spec.generators.framing import framed_from
from fencepost.harness.spec.given_settings import with_producer_fields, with_topic_settings
from fencepost.harness.spec.obstacles.model_obstacles import refuse_java_calls
from fencepost.harness.spec.operations.reading import read_written
from fencepost.harness.spec.renumbered_nodes import RunIds
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.errors import InputError
from fencepost.histories.event import COMPLETIONS, FAULT, Event
from fencepost.histories.fault_traits import UNTIL_HEALED_US
from fencepost.histories.group_partitions import INTERNAL_TOPICS
from fencepost.histories.partition_names import split_partition, topic_of
from fencepost.histories.text.durations import duration, seconds
from fencepost.histories.text.suggestions import did_you_mean
from fencepost.histories.vocabulary import OPERATIONS, Injected
from fencepost.histories.workload import Op
from fencepost.model.cluster.epoch_witness import StaleRequest
from fencepost.model.cluster.simulated_cluster import SimulatedCluster
from fencepost.nemesis.core.faults import NOT_GIVEN, Fault, later
from fencepost.nemesis.core.spellings import stored_times
from fencepost.nemesis.kinds.log_directories import LogDirectoryFailure

#: The duration of one step, and the minimum length of the fault period.
STEP_US, _SHORTEST_US = 10_000, 2_000_000
#: Topics are always created at this time, so that later steps cannot change the past.
_CREATED_US = 150_000
#: Later than any step: the heal of the running simulation, and the duration of a fault that the test will end.
_FAR_US = UNTIL_HEALED_US


class InjectedFault:
    """What `inject` returns: a fault that the test can look at, and end."""

    def __init__(self, steps: ClusterSteps, positions: range) -> None:
        self._steps = steps
        self._positions = positions

    @property
    def nodes(self) -> list[int]:
        """The nodes that the fault has hit. Empty if it has not begun, or was skipped."""
        faults = [event for event in self._steps.events if isinstance(event, Injected)]
        return list(dict.fromkeys(node for fault in faults if fault.fault in self._positions for node in fault.nodes))

    def end(self) -> None:
        """End the fault now, unless it is over. This is a step. Raises InputError if it has not begun, or remains."""
        self._steps._end_faults(self._positions)


class ClusterSteps:
    """The base class of `SteppedCluster` and `ClusterMachine`. A subclass calls `_begin_steps` first."""

    topics: tuple[str, ...] = TOPICS
    _base: RunSpec

    def _begin_steps(self, has_duration: bool, skips_faults: bool) -> None:
        """Start without any step.

        has_duration: the test has given the shortest fault period.
        skips_faults: Hypothesis chooses the order of the steps, so any fault may be skipped.
        """
        check_topics(self.topics)
        self._waits_for_faults = not has_duration
        self._skips_faults = skips_faults
        self._shortest_us = self._base.duration_us if has_duration else _SHORTEST_US
        self._now_us = BEGIN_US
        self._faults: list[Fault] = []
        self._operations: list[Op] = []
        self._execution: Execution | None = None
        #: The states that the test still holds, and the histories of all simulations that it has looked at.
        self._held_states: WeakSet[RunningState] = WeakSet()
        self._seen_histories: list[Sequence[Event]] = []
        #: The cluster is not healed before the last fault has begun, or a generated one has ended.
        self._last_fault_us = 0

    # --- steps ----------------------------------------------------------------------------------------------------

    def produce(
        self,
        client: int = 0,
        partition: str = TOPICS[0] + "-0",
        count: int = 1,
        acks: int | str | None = None,
        idempotent: bool | None = False,
    ) -> None:
        """A client writes `count` records to a partition.

        acks: "all" (or -1), 1 or 0. By default that of the test's producers, or else "all".
        idempotent: needs acks="all". None, like Kafka's default, switches it on if `acks` allows that.
        """
        if acks is None:
            acks = config_of(self._base).producer.required_acks if self._base.producer_properties else -1
        if idempotent is True and acks in (0, 1):
            warn(f'{type(self).__name__}.produce: idempotent has no effect with acks={acks}; use acks="all"')
        topic, index = split_partition(partition)
        self.operate(
            "produce",
            client,
            topic=topic,
            partition=int(index),
            count=count,
            acks=acks,
            idempotent=(idempotent is None or idempotent) and acks not in (0, 1),
            # An "asked" write must succeed, so a misspelt partition does not go unnoticed. Others may fail.
            asked=partition not in partition_names(self.topics),
        )

    def poll(self, client: int = 0) -> None:
        """A client polls, after joining its group if necessary."""
        self.operate("poll", client, asked=False, **{**membership(client).to_data(), "topics": list(self.topics)})

    def commit(self, client: int = 0) -> None:
        """A client commits its position. It does nothing if it has not read anything."""
        fields = {**membership(client).to_data(), "topics": list(self.topics)}
        self.operate("commit-offsets", client, asked=False, **fields)

    def operate(self, f: str, client: int = 0, **fields: Any) -> None:
        """Start any operation, with the fields of a workload in `spec.json`. Raises InputError if it is invalid."""
        written = {"at_us": self._now_us, "client": client, "f": f, **fields}
        where = type(self).__name__
        read = read_written(
            with_producer_fields([written], self._base),
            where,
            self._base.shape.clients,
            asks_each=not self._skips_faults,  # the steps of a state machine are random, so any may be refused
            first_entry=len(self._operations),
        )
        operations = (with_topic_settings(Op.from_data(fields), self._base) for fields in read)
        for operation in map(RunIds(self._base.renumbered_nodes, where).in_operation, operations):
            self._operations.append(operation)
            if self._execution is not None:
                self._add_to(self._execution, operation)
        self._pass(STEP_US)

    def _add_to(self, execution: Execution, operation: Op) -> None:
        """Add an operation to the running simulation.

        If that would differ from a run that had the operation from the start, discard the simulation instead. It is
        rebuilt from all steps when the test next looks at the cluster.
        """
        refuse_java_calls([operation])
        client = execution.cluster.clients[operation.client]
        needs_store = not execution.cluster.stores and uses_tiered_topics(self._base.with_operations([operation]))
        # With late timers, the start of an operation depends on when the client began to wait for it.
        if needs_store or client.stalls is not None or operation.at_us < self._now_us:
            self._execution = None
        else:
            client.insert(operation)

    def inject(self, fault: Fault | Mapping[str, Any] | str) -> InjectedFault:
        """Inject a fault: a line such as "pause active-controller for 3s", a `Fault`, or a dict as in schedule files.

        Its times count from this step, and by default it begins now. A line without `for` lasts until the result's
        `end()`, or until `heal()`. In the examples of a state machine any fault may be skipped, such as the second kill
        of one broker. Raises InputError for a fault that could never be injected.
        """
        first = len(self._faults)
        for part in read_step_faults(fault, self._spec(_FAR_US), type(self).__name__):
            timed = later(part, self._now_us)
            if timed.duration_us == _FAR_US:
                self._check_can_end(timed)
            awaited_us = timed.duration_us if self._waits_for_faults and timed.is_generated else 0
            self._last_fault_us = max(self._last_fault_us, timed.begin_us + awaited_us)
            if timed.is_generated or self._skips_faults:
                # Mark it as generated, so that it may be skipped.
                timed = replace(timed, asked=NOT_GIVEN, draws=len(self._faults))
            self._faults.append(timed)
        if self._execution is not None:
            self._execution.add_faults(self._faults[first:])
            spec = self._execution.spec.with_schedule(self._faults[first:])
            if with_required_quorum(spec) is not spec:
                self._execution = None
        self._pass(STEP_US)
        return InjectedFault(self, range(first, len(self._faults)))

    def heal(self) -> None:
        """End all faults that are active, except those that remain. The test can go on afterwards."""
        injector = self._simulation().injector
        self._end_faults(list(filter(injector.is_active, injector.end_timers)))

    def _end_faults(self, positions: Sequence[int]) -> None:
        """Shorten these faults so that they end now, in the spec and in the running simulation."""
        execution = self._simulation()
        injector = execution.injector
        if not self._skips_faults and any(index not in injector.fired_us for index in positions):
            raise InputError(f"{type(self).__name__}: the fault has not begun, so it cannot end; wait for it first")
        for index in filter(injector.is_active, positions):
            self._check_can_end(self._faults[index])
            self._faults[index] = replace(self._faults[index], duration_us=self._now_us - injector.fired_us[index])
            execution.end_fault(index, self._now_us)
        self._pass(STEP_US)

    def _check_can_end(self, fault: Fault) -> None:
        # The broker of a failed log directory begins to shut down some time before the end.
        if fault.remains or fault.kind == LogDirectoryFailure.name:
            raise InputError(
                f"{type(self).__name__}: a step cannot end this {fault.kind}; give it a duration, and wait"
            )

    def wait(self, milliseconds: float | str) -> None:
        """Let virtual time pass: a number of milliseconds, or a duration such as "300ms". Raises InputError."""
        self._pass(_read_time_us(milliseconds, f"{type(self).__name__}.wait"))

    def run_until(
        self, condition: Callable[[ClusterState], object], timeout: float | str = "60s", every: float | str = "10ms"
    ) -> ClusterState:
        """Let virtual time pass until `condition(state)` is true, and return that state.

        timeout, every: how long to wait, and how often to look; in virtual time, written as for `wait`.
        Raises AssertionError after the timeout.
        """
        __tracebackhide__ = True
        where = f"{type(self).__name__}.run_until"
        if not callable(condition):
            raise InputError(f"{where}: it takes a function, such as lambda state: state.controller is not None")
        timeout_us, every_us = _read_time_us(timeout, where), max(1, _read_time_us(every, where))
        if not advance_until(self, self._pass, lambda: condition(self._new_state()), timeout_us, every_us):
            raise AssertionError(f"{where}: the condition did not hold within {duration(timeout_us)} of virtual time")
        return self._new_state()

    def _pass(self, time_us: int) -> None:
        self._now_us += time_us

    # --- inspection -----------------------------------------------------------------------------------------------

    @property
    def state(self) -> ClusterState:
        """The cluster at this moment, as for a stored run. A state that the test keeps stays that of its time."""
        return vars(self)["state"] if "state" in vars(self) else self._new_state()

    @state.setter
    def state(self, own: Any) -> None:
        """Let a user's state machine keep an attribute of its own under this name."""
        vars(self)["state"] = own

    def _new_state(self) -> ClusterState:
        state = RunningState(self._simulation())
        self._held_states.add(state)
        return state

    @property
    def now_us(self) -> int:
        """Virtual microseconds since the cluster was started."""
        return self._now_us

    @property
    def cluster(self) -> SimulatedCluster:
        """The simulated cluster, for looking. A method that would change it raises InputError.

        `leaders_of(partition)` and `roles()` list all nodes that believe they have a role, also replaced ones.
        """
        cluster = self._simulation().cluster
        finders = {
            find.__name__: partial(self._of_known_partition, find) for find in (cluster.leaders_of, cluster.replicas_of)
        }
        return cast("SimulatedCluster", ReadOnly(cluster, **finders))

    def _of_known_partition(self, find: Callable[[str], list[int]], partition: str) -> list[int]:
        """Return the nodes that `find` gives for a partition. Raises InputError if the partition is misspelt.

        A misspelt partition has no nodes, so an invariant about them could not fail.
        A later step may create another topic, so Hypothesis fails the test only if no example has had the partition.
        """
        nodes = find(partition)
        known = [*partition_names(self.topics), *self._simulation().cluster.partitions()]
        created: list[str | None] = [step.key for step in self._operations if step.f == "create-topic"]
        created += [fault.topic for fault in self._faults]
        words = f"{type(self).__name__}: there is no partition {partition!r:.60}; {did_you_mean(partition, known)}"
        if partition in known or topic_of(partition) in {*INTERNAL_TOPICS, *created}.difference(self.topics):
            context.unmatched[partition] = None
        elif currently_in_test_context():
            context.unmatched.setdefault(partition, words)
        else:
            raise InputError(words)
        return nodes

    @property
    def events(self) -> tuple[Event, ...]:
        """The history up to this moment."""
        return tuple(self._simulation().recorder.events)

    def answers(self, f: str | None = None) -> list[Event]:
        """Return the completions (`ok`, `fail` or `info`) so far, of all operations or only of the function `f`.

        Raises InputError if no operation has that name.
        """
        if f is not None and f not in OPERATIONS:
            advice = did_you_mean(f, OPERATIONS, other_words={"commit": ("commit-offsets",)})
            raise InputError(f"{type(self).__name__}.answers: no operation is named {f!r:.60}; {advice}")
        return [event for event in self.events if event.type in COMPLETIONS and f in (None, event.f)]

    def stale_requests(self, sender: int | None = None) -> list[StaleRequest]:
        """Return the requests between servers that have arrived with an outdated epoch so far, or those of one node."""
        requests = self._simulation().cluster.witness.kept_requests()
        return [request for request in requests if sender in (None, request.sender)]

    def _simulation(self) -> Execution:
        """Return the simulation just before the current time. The next step comes before the events of that instant."""
        with untraced():
            if self._execution is None or self._now_us > self._execution.phases.heal_us:
                self._execution = self._new_simulation()
            if self._execution.cluster.now_us < self._now_us - 1:
                while self._held_states:
                    self._held_states.pop().freeze()
                self._execution.run_until(self._now_us - 1)
        return self._execution

    def _new_simulation(self) -> Execution:
        # The operator of a migration takes its pace from the length of the fault period.
        is_paced = self._base.mode == "migration" and self._now_us <= self._shortest_us
        spec = self._spec(self._shortest_us if is_paced else _FAR_US)
        # Each client waits for a last operation that never comes, so that `insert` finds a timer to move.
        last = [Op("describe-topics", at_us=2 * _FAR_US, client=client) for client in range(spec.shape.clients)]
        execution = Execution(spec.with_operations([*spec.operations, *last]))
        execution.cluster.witness.kept = []
        self._seen_histories.append(execution.recorder.events)
        return execution

    # --- the spec -------------------------------------------------------------------------------------------------

    @property
    def _heal_us(self) -> int:
        last_us = max((fault.at_us or 0 for fault in self._faults), default=0)
        return max(self._now_us, max(last_us, self._last_fault_us) + STEP_US, self._shortest_us)

    def _spec(self, heal_us: int) -> RunSpec:
        """Return the steps as a spec. A fault that the test has not ended lasts until the heal."""
        faults = [
            replace(fault, duration_us=max(0, heal_us - fault.begin_us)) if fault.duration_us == _FAR_US else fault
            for fault in self._faults
        ]
        spec = replace(self._base, duration_us=heal_us).with_schedule(faults)
        return spec.with_operations(framed_from(_CREATED_US, self._operations, self.topics, spec))

    def _warn_if_seen_otherwise(self, checked: Sequence[Event]) -> None:
        """Warn if the history that the test saw between its steps differs from that of the final, checked run.

        Fault events may differ, because a fault's duration is not known until the test ends it.
        """
        pairs = (pair for history in self._seen_histories for pair in zip(history, checked, strict=False))
        first = next((seen for seen, event in pairs if seen != event and not seen.type == event.type == FAULT), None)
        if first is not None:
            warn(
                f"{type(self).__name__}: from {seconds(first.time_us)} on, the checked run differs from what the test "
                "saw; if later steps need a dynamic quorum, tiered storage or a longer migration, tell the marker"
            )


def _read_time_us(milliseconds: float | str, where: str) -> int:
    if isinstance(milliseconds, int | float):
        time_us = round(milliseconds * 1_000)
    else:
        time_us = stored_times({"time": milliseconds}, {"time": "time_us"}, where)["time_us"]
    if time_us < 0:
        raise InputError(f"{where}: {milliseconds!r} is negative; time only goes forward")
    return time_us
