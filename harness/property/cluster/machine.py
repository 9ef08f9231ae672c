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

The steps, and the ways to look at the cluster, are those of `ClusterSteps`.
"""

import sys
from collections.abc import Callable, Mapping, Sequence
from copy import deepcopy
from dataclasses import replace
from functools import wraps
from pathlib import Path
from typing import Any, cast

from hypothesis import currently_in_test_context
from hypothesis import strategies as st
from hypothesis.errors import HypothesisException
from hypothesis.stateful import RuleBasedStateMachine, rule

from fencepost.checkers.kafka.run.requested_faults import injected_faults
from fencepost.harness.judging.run import injects_no_fault
from fencepost.harness.property.cluster.fixture import ClusterFailure, ClusterRun, run_for_test
from fencepost.harness.property.cluster.machine_settings import settings_of
from fencepost.harness.property.cluster.marker import FROM_FILES, OPTIONS, accept_in, specs_of
from fencepost.harness.property.cluster.run_spec import expect_workload, note_cluster
from fencepost.harness.property.cluster.steps import ClusterSteps
from fencepost.harness.property.context import OpenedCluster, context
from fencepost.harness.property.defaults import (
    QUORUM,
    QUORUM_SHARE,
    SHAPE,
    TOPICS,
    ClusterSettings,
    GeneratedCluster,
    partition_names,
)
from fencepost.harness.property.examples import expect, note_tested, warn_of
from fencepost.harness.property.strategies.clusters import needs_quorum, spec_for
from fencepost.harness.property.strategies.faults import fault_at, mild_faults
from fencepost.harness.runtime.frameworks.of_hypothesis import draw_chance
from fencepost.harness.spec.operations.kinds import KINDS
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.errors import InputError
from fencepost.histories.modes import Mode
from fencepost.histories.user_rule import UserRule


def _as_rule[SomeStep: Callable[..., Any]](step: SomeStep, **strategies: Any) -> SomeStep:
    """Turn a method of `ClusterSteps` into a rule of a Hypothesis state machine.

    Hypothesis does not allow such a rule to return a value, so it calls a wrapper that drops the result. The user's own
    code still gets the result when it calls the method.
    """

    @wraps(step)
    def without_result(*arguments: Any, **named: Any) -> None:
        step(*arguments, **named)

    make_rule: Callable[..., Any] = rule(**strategies)

    @wraps(make_rule(without_result))  # this copies the mark by which Hypothesis finds the rule
    def method(*arguments: Any, **named: Any) -> Any:
        return step(*arguments, **named)

    return cast("SomeStep", method)


def _by_machine(strategy: Callable[[ClusterMachine], st.SearchStrategy[Any]]) -> st.SearchStrategy[Any]:
    """Return a strategy that depends on the attributes of the running machine."""
    return st.runner().flatmap(strategy)


_PRODUCE = KINDS["produce"].fields
_CLIENTS = _by_machine(lambda machine: st.integers(0, machine.clients - 1))
_PARTITIONS = _by_machine(lambda machine: st.sampled_from(partition_names(machine.topics)))
_FAULTS = _by_machine(lambda machine: fault_at(st.just(0), machine._base, machine.topics, machine.kinds))


class ClusterMachine(ClusterSteps, RuleBasedStateMachine):
    """A Hypothesis state machine that drives one simulated cluster.

    Subclass it, add rules and invariants (see `hypothesis.stateful`), and let pytest collect its `TestCase`.

    mode, brokers, controllers, zookeepers, clients, bug, properties, topic_config, profile, workload, kafka_version:
        as for the `fencepost` marker. They override the module's marker; that of a test or a class overrides them.
    strict, plugin, user_rules, as_released, accept: likewise.
    duration: the shortest fault period. By default it ends with the last step, or with the last generated fault.
    seed: the seed of all choices that Hypothesis does not make; `--fencepost-seed` overrides it.
    topics: the topics, each with two partitions.
    kinds: the kinds of fault to generate, or fault lines; None for all.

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
    accept: str | Sequence[str] | None = None
    strict: bool = False
    user_rules: Sequence[UserRule | str | Path] = ()
    plugin: str | Path | Sequence[str | Path] = ()
    seed: int = 0
    topics: tuple[str, ...] = TOPICS
    kinds: tuple[str, ...] | None = None

    def __init__(self) -> None:
        super().__init__()
        #: The exception that was being handled at construction. Any other one in `teardown` comes from a rule.
        self._before = sys.exception()
        name, given = type(self).__name__, settings_of(self, ClusterMachine)
        if refused := [name for name in (*FROM_FILES, "real_kafka") if name in given]:
            raise InputError(f"{name}: a state machine takes no {refused[0]}; use the fixture `cluster`")
        self._base, *others = specs_of(given, context.seed, name)
        self._accept = accept_in(given)
        if others:
            raise InputError(
                f"{name}: a state machine is one test, and cannot have {len(others) + 1} seeds; set its seed"
            )
        vars(self).update({key: value for key, value in given.items() if hasattr(ClusterMachine, key)})
        self.seed = self._base.seed
        self._choose_quorum(ClusterSettings(self._base, frozenset(given)))
        self._applied = deepcopy(self._settings())
        self._begin_steps("duration" in given, skips_faults=currently_in_test_context())
        # The test fails with this message unless `teardown` cancels it with `note_tested`.
        expect(name, f"{name}.teardown() does not call super().teardown(), which checks the run")
        self._is_checked = False
        if not currently_in_test_context():
            # A test drives the machine by hand, so the pytest plugin checks it when the test ends.
            context.watch(OpenedCluster(self._why_failed))

    def _choose_quorum(self, settings: ClusterSettings) -> None:
        """Give most generated examples three controllers or ZooKeeper servers, unless their number is set."""
        is_open = self._generates_faults and settings.open_quorums
        if is_open and (needs_quorum(self.kinds, settings) or draw_chance(QUORUM_SHARE)):
            self._base = spec_for(GeneratedCluster(QUORUM), settings)
            vars(self).update(dict.fromkeys(settings.open_quorums, QUORUM))
            note_cluster(settings.spec, self._base)

    @property
    def _generates_faults(self) -> bool:
        return currently_in_test_context() and type(self).inject is ClusterMachine.inject

    def _settings(self) -> dict[str, Any]:
        values = {name: getattr(self, name, None) for name in (*OPTIONS, "seed")}
        return {
            name: dict(value) if isinstance(value, Mapping) else value
            for name, value in values.items()
            if not callable(value)
        }

    produce = _as_rule(
        ClusterSteps.produce,
        client=_CLIENTS,
        partition=_PARTITIONS,
        count=st.sampled_from(_PRODUCE["count"].examples),
        acks=st.sampled_from((-1, *_PRODUCE["acks"].examples)),
        idempotent=st.sampled_from((False, None)),
    )
    poll = _as_rule(ClusterSteps.poll, client=_CLIENTS)
    commit = _as_rule(ClusterSteps.commit, client=_CLIENTS)
    inject = _as_rule(ClusterSteps.inject, fault=_FAULTS)
    wait = _as_rule(ClusterSteps.wait, milliseconds=st.sampled_from([100, 300, 1_000]))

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
        """Return the checked run of all steps that the state machine has taken.

        If they inject no fault, add the mildest one of `kinds` that can be injected.
        """
        adds_fault = self._generates_faults
        if self._faults or not adds_fault:
            run = self._run()
            if not adds_fault or run.rules or run.result.crash or injected_faults(run.result.events):
                return run
        own = self._faults
        for fault in mild_faults(self._now_us, self._base, self.topics, self.kinds):
            self._faults = [*own, replace(fault, draws=len(own))]
            if not injects_no_fault(self._spec(self._heal_us)):
                break
        return self._run()

    def _run(self) -> ClusterRun:
        spec = self._spec(self._heal_us)
        test = context.test.removesuffix("::runTest") or type(self).__module__
        name = f"{test}::{type(self).__name__}[seed{spec.seed}]"
        run = run_for_test(spec, name, callable(self.inject), by_chance=True, accept=self._accept)
        self._warn_if_seen_otherwise(run.result.events)
        return run

    def _spec(self, heal_us: int) -> RunSpec:
        for name, value in self._settings().items():
            if value != self._applied.get(name):
                raise InputError(
                    f"{type(self).__name__}: {name} was changed after the cluster was made, and has no effect; "
                    "set it in the class, or before super().__init__()"
                )
        return super()._spec(heal_us)
