"""A simulated cluster as a Hypothesis state machine, to which users add their own rules and invariants.

    from hypothesis.stateful import invariant
    from fencepost.testing import ClusterMachine

    class Orders(ClusterMachine):
        bug = "KAFKA-1211"

        @invariant()
        def one_leader(self):
            assert len(self.cluster.leaders_of("orders-0")) <= 1

    TestOrders = Orders.TestCase

The built-in rules produce, poll, commit, inject a fault and wait. Each step takes 10 ms of virtual time, so operations
overlap; `wait` takes longer. After the last step all faults are healed, and Fencepost's checkers check the history.
An example in which no fault was injected gets one after its last step, so even a test with few examples has faults.

A step is only recorded. When a rule or an invariant inspects the cluster, the simulation runs up to that time, from the
start if there are new steps. The final check is of one run with all steps. So a stored failure replays exactly what the
rules saw.
"""

import sys
from collections.abc import Callable, Mapping, Sequence
from copy import copy, deepcopy
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from hypothesis import currently_in_test_context
from hypothesis import strategies as st
from hypothesis.errors import HypothesisException
from hypothesis.stateful import RuleBasedStateMachine, rule

from fencepost.checkers.kafka.run.requested_faults import injected_faults
from fencepost.harness.property.cluster.fixture import ClusterFailure, ClusterRun, run_for_test
from fencepost.harness.property.cluster.given_faults import check_written, read_faults
from fencepost.harness.property.cluster.machine_settings import settings_of
from fencepost.harness.property.cluster.marker import OPTIONS, specs_of
from fencepost.harness.property.cluster.run_spec import expect_workload, note_cluster
from fencepost.harness.property.context import OpenedCluster, context
from fencepost.harness.property.defaults import (
    BEGIN_US,
    QUORUM,
    SHAPE,
    TOPICS,
    ClusterSettings,
    GeneratedCluster,
    partition_names,
)
from fencepost.harness.property.examples import expect, note_tested, warn, warn_of
from fencepost.harness.property.strategies.clusters import spec_for
from fencepost.harness.property.strategies.faults import fault_at, later, mild_faults, timing_of
from fencepost.harness.property.strategies.operations import check_topics, framed_from
from fencepost.harness.property.untraced import untraced
from fencepost.harness.results.runs.run import injects_no_fault
from fencepost.harness.runtime.frameworks.of_hypothesis import draw_chance
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.simulation.operations.kinds import KINDS
from fencepost.harness.simulation.operations.reading import read_written
from fencepost.harness.simulation.spec import RunSpec
from fencepost.harness.simulation.workload import membership
from fencepost.histories.errors import InputError
from fencepost.histories.event import COMPLETIONS, Event
from fencepost.histories.group_partitions import INTERNAL_TOPICS
from fencepost.histories.modes import Mode
from fencepost.histories.partition_names import split_partition, topic_of
from fencepost.histories.text.suggestions import did_you_mean
from fencepost.histories.user_rule import UserRule
from fencepost.histories.vocabulary import OPERATIONS
from fencepost.histories.workload import Op
from fencepost.model.cluster.simulated_cluster import SimulatedCluster
from fencepost.nemesis.core.faults import NOT_GIVEN, Fault
from fencepost.nemesis.core.spellings import stored_times

#: The duration of one step, and the minimum length of the fault period.
STEP_US, _SHORTEST_US = 10_000, 2_000_000
#: Topics are always created at this time, so that later steps cannot change the past.
_CREATED_US = 150_000
#: The heal time of a partial run. It is later than any step, so that inspecting the cluster never heals it.
_FAR_US = 24 * 3_600_000_000


def _by_machine(strategy: Callable[["ClusterMachine"], st.SearchStrategy[Any]]) -> st.SearchStrategy[Any]:
    """Return a strategy that depends on the attributes of the running machine."""
    return st.runner().flatmap(strategy)


_PRODUCE = KINDS["produce"].fields
_CLIENTS = _by_machine(lambda machine: st.integers(0, machine.clients - 1))
_PARTITIONS = _by_machine(lambda machine: st.sampled_from(partition_names(machine.topics)))
_FAULTS = _by_machine(lambda machine: fault_at(st.just(0), timing_of(machine._base), machine.topics, machine.kinds))


class ClusterMachine(RuleBasedStateMachine):
    """Subclass it, add rules and invariants (see `hypothesis.stateful`), and let pytest collect its `TestCase`.

    mode, brokers, controllers, zookeepers, clients, bug, properties, topic_config, profile, workload, kafka_version:
        as for the `fencepost` marker. They override the module's marker; that of a test or a class overrides them.
    strict, user_rules, as_released: likewise.
    duration: the shortest fault period. By default it ends with the last step, or with the last generated fault.
    seed: the seed of all choices that Hypothesis does not make; `--fencepost-seed` overrides it.
    topics: the topics, each with two partitions.
    kinds: the kinds of fault to generate; None for all.

    Set a rule to None to remove it. Raises InputError for an invalid attribute.
    """

    mode: Mode = "kraft"
    brokers: int = SHAPE.brokers
    controllers: int = SHAPE.controllers
    zookeepers: int = SHAPE.zookeepers
    clients: int = SHAPE.clients
    bug: str | tuple[str, ...] | None = None
    properties: Mapping[str, Any] = {}
    topic_config: Mapping[str, Any] = {}
    profile: str = "campaign"
    kafka_version: str | None = None
    as_released: bool = False
    strict: bool = False
    user_rules: Sequence[UserRule | str | Path] = ()
    seed: int = 0
    topics: tuple[str, ...] = TOPICS
    kinds: tuple[str, ...] | None = None
    _base: RunSpec

    def __init__(self) -> None:
        super().__init__()
        #: The exception that was being handled at construction. Any other one in `teardown` comes from a rule.
        self._before = sys.exception()
        name, given = type(self).__name__, settings_of(self, ClusterMachine)
        self._base, *others = specs_of(given, context.seed, name)
        if others:
            raise InputError(
                f"{name}: a state machine is one test, and cannot have {len(others) + 1} seeds; set its seed"
            )
        vars(self).update({key: value for key, value in given.items() if hasattr(ClusterMachine, key)})
        self.seed = self._base.seed
        self._choose_quorum(ClusterSettings(self._base, frozenset(given)))
        self._waits_for_faults = "duration" not in given
        self._shortest_us = self._base.duration_us if "duration" in given else _SHORTEST_US
        self._applied = deepcopy(self._settings())
        check_topics(self.topics)
        self._now_us = BEGIN_US
        self._faults: list[Fault] = []
        self._operations: list[Op] = []
        self._execution: Execution | None = None
        #: The cluster is not healed before the last fault has begun, or a generated one has ended.
        self._last_fault_us = 0
        # The test fails with this message unless `teardown` cancels it with `note_tested`.
        expect(name, f"{name}.teardown() does not call super().teardown(), which checks the run")
        self._is_checked = False
        if not currently_in_test_context():
            # A test drives the machine by hand, so the pytest plugin checks it when the test ends.
            context.watch(OpenedCluster(self._why_failed))

    def _choose_quorum(self, settings: ClusterSettings) -> None:
        """Half of the examples with generated faults have a quorum, unless its size is given."""
        if self._generates_faults and settings.open_quorums and draw_chance(0.5):
            self._base = spec_for(GeneratedCluster(QUORUM), settings)
            vars(self).update(dict.fromkeys(settings.open_quorums, QUORUM))
            note_cluster(settings.spec, self._base)

    @property
    def _generates_faults(self) -> bool:
        return currently_in_test_context() and type(self).inject is ClusterMachine.inject

    def _settings(self) -> dict[str, Any]:
        values = {name: getattr(self, name, None) for name in (*OPTIONS, "seed")}
        return {
            name: dict(one) if isinstance(one, Mapping) else one for name, one in values.items() if not callable(one)
        }

    # --- steps ----------------------------------------------------------------------------------------------------

    @rule(
        client=_CLIENTS,
        partition=_PARTITIONS,
        count=st.sampled_from(_PRODUCE["count"].examples),
        acks=st.sampled_from((-1, *_PRODUCE["acks"].examples)),
        idempotent=st.sampled_from((False, None)),
    )
    def produce(
        self,
        client: int = 0,
        partition: str = TOPICS[0] + "-0",
        count: int = 1,
        acks: int | str = -1,
        idempotent: bool | None = False,
    ) -> None:
        """A client writes `count` records to a partition.

        acks: "all" (or -1), 1 or 0.
        idempotent: needs acks="all". None, like Kafka's default, switches it on if `acks` allows that.
        """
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

    @rule(client=_CLIENTS)
    def poll(self, client: int = 0) -> None:
        """A client polls, after joining its group if necessary."""
        self.operate("poll", client, asked=False, **{**membership(client).to_data(), "topics": list(self.topics)})

    @rule(client=_CLIENTS)
    def commit(self, client: int = 0) -> None:
        """A client commits its position. It does nothing if it has not read anything."""
        self.operate("commit-offsets", client, **{**membership(client).to_data(), "topics": list(self.topics)})

    @rule(fault=_FAULTS)
    def inject(self, fault: Fault | Mapping[str, Any]) -> None:
        """Inject a fault, which may be a dict as in schedule files. Its times count from this step: `at_us=0` is now.

        Hypothesis chooses the order of rules, so in its examples any fault may be skipped, such as the second kill of
        one broker. Raises InputError for a fault that could never be injected.
        """
        where = type(self).__name__
        alone = replace(self._spec(_FAR_US), faults=read_faults([fault], self.mode, where))
        timed = later(alone.schedule[0], self._now_us)
        # A target that refers to an earlier fault cannot be validated alone.
        if timed.target.get("role") != "previous":
            check_written(alone, where)
        awaited_us = timed.duration_us if self._waits_for_faults and timed.is_generated else 0
        self._last_fault_us = max(self._last_fault_us, timed.begin_us + awaited_us)
        if timed.is_generated or currently_in_test_context():
            # Mark it as generated, so that it may be skipped.
            timed = replace(timed, asked=NOT_GIVEN, draws=len(self._faults))
        self._faults.append(timed)
        self._end_step()

    @rule(milliseconds=st.sampled_from([100, 300, 1_000]))
    def wait(self, milliseconds: float | str) -> None:
        """Let virtual time pass: a number of milliseconds, or a duration such as "300ms". Raises InputError."""
        where = f"{type(self).__name__}.wait"
        if isinstance(milliseconds, int | float):
            time_us = round(milliseconds * 1_000)
        else:
            time_us = stored_times({"time": milliseconds}, {"time": "time_us"}, where)["time_us"]
        if time_us < 0:
            raise InputError(f"{where}: {milliseconds!r} is negative; time only goes forward")
        self._now_us += time_us

    def operate(self, f: str, client: int = 0, **fields: Any) -> None:
        """Start any operation, with the fields of a workload in `spec.json`. Raises InputError if it is invalid."""
        operation = {"at_us": self._now_us, "client": client, "f": f, **fields}
        self._operations += map(Op.from_data, read_written([operation], type(self).__name__, self.clients))
        self._end_step()

    def _end_step(self) -> None:
        self._execution = None
        self._now_us += STEP_US

    # --- inspection -----------------------------------------------------------------------------------------------

    @property
    def now_us(self) -> int:
        """Virtual microseconds since the cluster was started."""
        return self._now_us

    @property
    def cluster(self) -> SimulatedCluster:
        """The cluster at this moment. Inspect it (`leaders_of`, `roles`, `describe`), but change it only by steps."""
        cluster = copy(self._simulation().cluster)
        for find in (cluster.leaders_of, cluster.replicas_of):
            setattr(cluster, find.__name__, partial(self._of_known_partition, find))
        return cluster

    def _of_known_partition(self, find: Callable[[str], list[int]], partition: str) -> list[int]:
        """A misspelt partition has no nodes, so an invariant about them could not fail.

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

    def _simulation(self) -> Execution:
        """Return the simulation at the current time. It restarts if there are new steps."""
        with untraced():
            if self._execution is None:
                self._execution = Execution(self._spec(_FAR_US))
            self._execution.run_until(self._now_us)
        return self._execution

    # --- the end --------------------------------------------------------------------------------------------------

    def teardown(self) -> None:
        """Heal all faults and check the history. Raises ClusterFailure unless it is valid.

        If a rule or an invariant has already failed, only add the replay command to that error.
        """
        note_tested(type(self).__name__)
        failure, self._is_checked = sys.exception(), True
        if failure is self._before:
            warn_of(self._final_run().assert_valid().notes)
            expect_workload(self._spec(self._heal_us), type(self).__name__)
        elif isinstance(failure, Exception) and not isinstance(failure, HypothesisException):
            failure.add_note(f"To replay the steps up to this failure:\n{self._run().commands()}")

    def _why_failed(self) -> str | None:
        """Check a machine with faults that a test has driven by hand, and has not torn down."""
        if self._faults and not self._is_checked:
            try:
                warn_of(self._run().assert_valid().notes)
            except ClusterFailure as error:
                return f"{error}\nCall {type(self).__name__}.teardown() to check it in the test."
        return None

    def _final_run(self) -> ClusterRun:
        """Check the steps. If they inject no fault, add the mildest one of `kinds` that can be injected."""
        adds_fault = self._generates_faults
        if self._faults or not adds_fault:
            run = self._run()
            if not adds_fault or run.rules or run.result.crash or injected_faults(run.result.events):
                return run
        own = self._faults
        for fault in mild_faults(self._now_us, self.mode, self.topics, self.kinds):
            self._faults = [*own, replace(fault, draws=len(own))]
            if not injects_no_fault(self._spec(self._heal_us)):
                break
        return self._run()

    @property
    def _heal_us(self) -> int:
        last_us = max((fault.at_us or 0 for fault in self._faults), default=0)
        return max(self._now_us, max(last_us, self._last_fault_us) + STEP_US, self._shortest_us)

    def _run(self) -> ClusterRun:
        spec = self._spec(self._heal_us)
        test = context.test.removesuffix("::runTest") or type(self).__module__
        name = f"{test}::{type(self).__name__}[seed{spec.seed}]"
        return run_for_test(spec, name, callable(self.inject), by_chance=True)

    def _spec(self, heal_us: int) -> RunSpec:
        for name, value in self._settings().items():
            if value != self._applied.get(name):
                raise InputError(
                    f"{type(self).__name__}: {name} was changed after the cluster was made, and has no effect; "
                    "set it in the class, or before super().__init__()"
                )
        spec = replace(self._base, duration_us=heal_us).with_schedule(self._faults)
        return spec.with_operations(framed_from(_CREATED_US, self._operations, self.topics, spec))
