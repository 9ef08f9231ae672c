"""The run of a procedure. Each of its stages lasts as long as it needs; the spec's duration only limits the steps.

A step is given up when it has got no further for the whole recovery time, and no fault was active or due in that time.
"""

from collections import Counter
from dataclasses import replace
from enum import IntEnum, auto
from functools import partial
from typing import Any, Self

from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.simulation.execution import Execution, make_cluster
from fencepost.harness.simulation.plugins.plugin import changes_in
from fencepost.harness.simulation.procedures.faults import fault_around_step
from fencepost.harness.simulation.procedures.load import ProcedureLoad
from fencepost.harness.simulation.spec import RunSpec, config_of
from fencepost.harness.simulation.step_validation import all_settings, config_of_node
from fencepost.harness.simulation.timing import recovery_period_us
from fencepost.histories.vocabulary import ClusterHealth, ProcedureEnded
from fencepost.model.bugs.catalogue import composer_with
from fencepost.model.cluster.simulated_cluster import SimulatedCluster
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.migration.migration_cluster import MigrationCluster
from fencepost.model.migration.rollback import QuorumRemoval
from fencepost.model.procedures.health import Health
from fencepost.model.procedures.hosts import Hosts
from fencepost.model.procedures.operator import ProcedureOperator
from fencepost.model.procedures.steps import Condition

#: The cluster is polled so often in a broker's session: every 20 ms with shortened times.
_POLLS_PER_SESSION = 45
#: In polls: the interval between two writes, the pause after a step, and the delay of a supervisor's restart.
_WRITE_POLLS, _PAUSE_POLLS, _RESTART_POLLS = 4, 10, 45


class _Stage(IntEnum):
    """The stages of a procedure's run, in their order. STEP and PAUSE alternate until the last step is done."""

    #: Clients show that the unchanged cluster works.
    WARM_UP = auto()
    #: The operator carries out one step.
    STEP = auto()
    #: The operator waits before the next step.
    PAUSE = auto()
    #: The steps are done or stuck, and the remaining faults run out.
    LAST_FAULTS = auto()
    #: The faults have ended, and the cluster must become healthy.
    RECOVERY = auto()
    #: Clients use the cluster once more.
    SERVICES = auto()
    #: Clients read everything back.
    READS = auto()
    #: The nodes learn of the last changes.
    AGREEMENT = auto()


def execution_of(spec: RunSpec, is_one_of_many: bool = False, counts_refusals: bool = False) -> Execution:
    """Return the run of any spec, not yet advanced. The arguments are those of `Execution`."""
    return (Execution if spec.procedure is None else ProcedureExecution)(spec, is_one_of_many, counts_refusals)


class ProcedureExecution(Execution):
    """Polls the cluster, records what changes, and lets the operator and the clients act."""

    def __init__(self, spec: RunSpec, is_one_of_many: bool = False, counts_refusals: bool = False) -> None:
        assert spec.procedure is not None
        self._procedure = spec.procedure
        generated = [fault_around_step(spec).to_data()] if spec.draws_step_fault else []
        spec = replace(spec, faults=[*(spec.faults or ()), *generated], workload=[], draws_step_fault=False)
        super().__init__(spec, is_one_of_many, counts_refusals)
        self.header.steps = [step.words for step in self._procedure.steps]
        configs = [config_of_node(spec, settings) for _, settings in all_settings(spec)]
        self._recovery_us = max(recovery_period_us(spec.mode, config) for config in configs)
        #: A node that has lost its cluster looks healthy until its session ends.
        self._session_us = max(
            max(
                config.kafka.broker_session_timeout_us,
                0 if spec.mode == "kraft" else config.zookeeper_session_timeout_us,
            )
            for config in configs
        )
        self.phases = replace(self.phases, end_us=self.phases.final_us + self._recovery_us)
        self._poll_us = max(1_000, self.cluster.config.broker_session_timeout_us // _POLLS_PER_SESSION)
        self._load = ProcedureLoad(self.cluster, spec, config_of(spec))
        self._stage = _Stage.WARM_UP
        self._stage_began_us = self._last_fault_us = self._done_steps = self._polls = 0
        self._obstacle: str | None = None
        self._recorded: dict[str, Any] = {}

    def _new_cluster(self, spec: RunSpec, config: EffectiveConfig, refusals: Counter[str] | None) -> SimulatedCluster:
        cluster, composer = make_cluster(spec, config, self.recorder), composer_with(spec.bugs, spec.mode)
        composer = composer.with_changes(changes_in(spec.plugins), cluster.calls_of_changes)
        if isinstance(cluster, MigrationCluster):
            cluster.operator = None
        self._hosts = Hosts(cluster, spec.mode, self._procedure, composer, partial(config_of_node, spec))
        self._operator = ProcedureOperator(self._hosts, self._procedure.steps, composer(QuorumRemoval))
        return cluster

    def _schedule_heal(self) -> None:
        """Do nothing: a procedure heals the cluster when its steps and faults are over, not at a fixed time."""

    def with_progress(self, watch: ProgressListener, until_us: int | None = None) -> Self:
        if watch is not NO_PROGRESS:
            watch.begin("simulating", "steps", len(self._procedure.steps))
            self.recorder.subscribe(lambda _: watch.at(self._done_steps))
        return self

    def _advance(self, time_us: int) -> None:
        cluster = self.cluster
        while cluster.now_us < time_us and not self.is_over:
            due_us = (self._polls + 1) * self._poll_us
            cluster.run_until(min(time_us, due_us))
            if cluster.now_us == due_us and not self.is_over:
                self._polls += 1
                self._poll()

    def _poll(self) -> None:
        cluster, faulty = self.cluster, self.injector.kept_down()
        if self._polls % _RESTART_POLLS == 0:
            for node_id, node in self._hosts.nodes.items():
                if node_id not in faulty and node.disk.failure is None:
                    node.start()
        health = Health(self._hosts, self.injector.outside())
        if (data := health.to_data()) != self._recorded:
            self._recorded = data
            self.recorder.fault(cluster.now_us, ClusterHealth.F, None, data)
        if self._stage < _Stage.RECOVERY:
            self._before_heal(health, faulty)
        else:
            self._after_heal(health)
        if self._stage is not _Stage.WARM_UP or not health.unready:
            self._load.dispatch()

    def _enter(self, stage: _Stage) -> None:
        self._stage, self._stage_began_us = stage, self.cluster.now_us

    def _before_heal(self, health: Health, faulty: list[int]) -> None:
        now_us, operator = self.cluster.now_us, self._operator
        if self.injector.has_passing_faults or now_us <= self.injector.last_due_us:
            self._last_fault_us = now_us
        if self._stage is not _Stage.WARM_UP and self._polls % _WRITE_POLLS == 0:
            self._load.write()
        obstacle = None
        if now_us > self.spec.duration_us or (self._stage is _Stage.LAST_FAULTS and self._last_fault_us < now_us):
            self.injector.heal(self._recovery_us)
            self._enter(_Stage.RECOVERY)
        elif self._stage is _Stage.WARM_UP and not (self._load.is_done and health.holds(Condition.READY)):
            obstacle = "clients cannot create a topic, write and commit"
        elif self._stage is _Stage.WARM_UP:
            self._enter(_Stage.PAUSE)
        elif self._stage is _Stage.STEP and not (obstacle := operator.advance(health, faulty)):
            self._done_steps += 1
            if not operator.drained:
                self._load.create_topic(self._done_steps)
            self._enter(_Stage.PAUSE)
        elif self._stage is _Stage.PAUSE and now_us - self._stage_began_us >= _PAUSE_POLLS * self._poll_us:
            self._enter(_Stage.STEP if self._done_steps < len(self._procedure.steps) else _Stage.LAST_FAULTS)
            if self._done_steps < len(self._procedure.steps):
                operator.begin_next()
        if obstacle and now_us - max(operator.progress_us, self._last_fault_us) > self._recovery_us:
            self._obstacle = obstacle
            self._enter(_Stage.LAST_FAULTS)

    def _after_heal(self, health: Health) -> None:
        elapsed_us = self.cluster.now_us - self._stage_began_us
        is_late = elapsed_us >= self._recovery_us
        # A procedure that has not reached its end need not work, and a stuck one has had its recovery time.
        is_unfinished = self._done_steps < len(self._procedure.steps)
        if self._stage is _Stage.RECOVERY:
            is_calm = elapsed_us >= 2 * self._session_us and health.holds(Condition.READY) and not health.is_split
            if is_late or is_unfinished or (is_calm and health.holds(Condition.IN_SYNC)):
                self._load.test_services()
                self._enter(_Stage.SERVICES)
        elif self._stage is _Stage.SERVICES and (is_late or self._load.is_done):
            self._load.read_back()
            self._enter(_Stage.READS)
        elif self._stage is _Stage.READS and (is_late or self._load.is_done):
            self._enter(_Stage.AGREEMENT)
        elif self._stage is _Stage.AGREEMENT and elapsed_us >= self._session_us:
            ending = {
                "done": self._done_steps,
                "obstacle": self._obstacle,
                "known_topics": {str(node_id): topics for node_id, topics in health.known_topics.items()},
                "started": [node_id for node_id, node in self._hosts.nodes.items() if node.is_enabled],
                "stopped": [
                    node_id for node_id, node in self._hosts.nodes.items() if not node.is_enabled and node.incarnation
                ],
            }
            self.recorder.fault(self.cluster.now_us, ProcedureEnded.F, None, ending)
            self._finish()
