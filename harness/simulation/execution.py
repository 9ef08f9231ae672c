"""A run in progress: the cluster, its clients and its nemesis, built from a spec.

The spec describes the run, and the nemesis injects its faults. The phases are: faults under load, the heal, which ends
them, a period of recovery, and the clients' final reads. These begin early if the cluster has recovered early.
An operator's steps are one more input of the first phase, which then ends when they are done.

The phases are scheduled in virtual time, so a run can be stopped and inspected at any moment.
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Self

from fencepost.harness.java.kafka_code.choice import Part
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.simulation.further_reads import outdated_reads
from fencepost.harness.simulation.plugin_use import (
    PluginTargets,
    check_plugins,
    plugins_in_header,
    watch_shared_state,
    with_changes,
)
from fencepost.harness.simulation.procedure_progress import ProcedureProgress
from fencepost.harness.simulation.procedure_setup import node_config, procedure_in_header, slowest_recovery_us
from fencepost.harness.simulation.recovered import has_recovered, have_converged
from fencepost.harness.spec.as_released import exact_release
from fencepost.harness.spec.configuration import config_of, with_required_quorum
from fencepost.harness.spec.contents import forced_in_header, uses_transactions
from fencepost.harness.spec.generated_cluster import given_producer_properties, with_generated_cluster
from fencepost.harness.spec.generators.clients import (
    brought_forward,
    services_us,
    without_load,
)
from fencepost.harness.spec.generators.generation import complete as complete
from fencepost.harness.spec.generators.generation import fault_timing_of as fault_timing_of
from fencepost.harness.spec.generators.own_workload import with_own_operations
from fencepost.harness.spec.kafka_code_checks import with_usable_parts
from fencepost.harness.spec.obstacles.model_obstacles import refuse_for_model
from fencepost.harness.spec.operations.reading import workload_in_header
from fencepost.harness.spec.plugins.plugin import running
from fencepost.harness.spec.procedures.nemesis import RunNemesis
from fencepost.harness.spec.run_spec import ON_ZOOKEEPER, RunSpec
from fencepost.harness.spec.shape_checks import reports_rebalances
from fencepost.harness.spec.timing import (
    FINAL_ROUNDS,
    Phases,
    latencies,
    phases,
    recovery_period_us,
    tiering_us,
)
from fencepost.harness.spec.validation import in_stored_form
from fencepost.histories.errors import InputError
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.modes import Mode
from fencepost.histories.recorder import Recorder
from fencepost.histories.workload import Op
from fencepost.model.bugs.catalogue import composer_with
from fencepost.model.bugs.raft_flaws import ONLY_VOTER_UNSYNCED
from fencepost.model.client.classification import FINAL_READS
from fencepost.model.cluster.kraft_cluster import KRaftCluster
from fencepost.model.cluster.simulated_cluster import ClusterSetup, SimulatedCluster
from fencepost.model.cluster.zk_cluster import ZkCluster
from fencepost.model.configuration.effective import SHORTENED, SHORTENED_BY, EffectiveConfig
from fencepost.model.configuration.known import client_fields
from fencepost.model.configuration.modelled import field_text
from fencepost.model.kernel.randomness import Stream
from fencepost.model.metadata.placement import Placement
from fencepost.model.migration.mixed_cluster import MixedCluster
from fencepost.model.procedures.hosts import Hosts
from fencepost.model.procedures.migration_cluster import MigrationCluster
from fencepost.model.procedures.operator import Operator
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.generators.selection import named_kinds
from fencepost.nemesis.schedule.injector import Injector

if TYPE_CHECKING:
    from fencepost.harness.java.kafka_code.activity import CodeActivity

#: The interval between checks for the end of the run, once the final reads have begun.
_END_CHECK_US = 50_000
#: The interval between checks whether the cluster has recovered.
_RECOVERY_CHECK_US = 500_000


def make_cluster(
    spec: RunSpec,
    config: EffectiveConfig,
    recorder: Recorder,
    refusals: Counter[str] | None = None,
    acts: Counter[type] | None = None,
    variants: Mapping[type, type] | None = None,
) -> SimulatedCluster:
    """Build the cluster of the spec's mode, with the spec's bugs, flaws and changes enabled.

    refusals: if set, it counts the refusals of the fencing checks.
    acts: if set, it counts how often each patch of a bug acts.
    variants: component -> the subclass that replaces it.
    """
    composer = composer_with(spec.bugs, spec.mode, spec.flaws or (), exact_release(spec)).counting(refusals, acts)
    composer = with_changes(composer.with_variants(variants or {}), spec.plugins)
    world = latencies(spec.profile, spec.steady)
    setup = ClusterSetup(spec.seed, spec.shape, config.kafka, config.client, world, composer, recorder)
    if spec.mode == "zk":
        return ZkCluster(setup, config.zookeeper, config.consumer)
    if spec.mode == "migration" and spec.procedure is not None:
        return MixedCluster(setup, config.zookeeper, config.consumer)
    if spec.mode == "migration":
        return MigrationCluster(setup, config.zookeeper, config.consumer, spec.duration_us)
    return KRaftCluster(setup)


_CLUSTERS: dict[str, type[SimulatedCluster]] = {"kraft": KRaftCluster, "zk": ZkCluster, "migration": MigrationCluster}


def branches_of(mode: Mode) -> list[str]:
    """Return the names of the observations that a run in this mode can record."""
    return _CLUSTERS[mode].observations()


def _retries(operation: Op) -> bool:
    return bool(operation.retries) and not operation.idempotent


class Execution:
    """A run that can be advanced step by step. `spec` is the completed spec; `header` is the history's header.

    is_one_of_many: the run is part of a campaign, so any other run may inject the kinds of fault that --faults names.
    counts_refusals: count in `refusals` how often each fencing check refuses something.
    acts: if set, it counts how often the code of each bug or flaw makes a difference.
    """

    def __init__(
        self,
        spec: RunSpec,
        is_one_of_many: bool = False,
        counts_refusals: bool = False,
        acts: Counter[type] | None = None,
    ) -> None:
        if spec.abilities.has_real_servers:
            raise InputError("this is a run of whole Kafka, which only `run`, `replay` and `shrink` can repeat")
        # `draw_from` is the value of --faults. A run that never injects a kind which it names cannot be valid.
        named = named_kinds(spec.draw_from)  # by the user; the seed may add more
        # Normalise the spec, let the seed choose its settings, and make the quorum dynamic if the faults need that.
        spec = with_required_quorum(with_generated_cluster(in_stored_form(with_own_operations(spec), "the spec")))
        refuse_for_model(spec)
        spec = with_usable_parts(spec)
        config = config_of(spec)
        self.phases = phases(spec.mode, spec.duration_us, config, spec.shape)
        self.spec = complete(spec, config, self.phases)
        spec = replace(spec, shape=self.spec.shape)  # The canary of a procedure may be one more client.
        self._recovery_us = slowest_recovery_us(spec, config)
        #: A procedure can give nodes longer timeouts than those for which the workload was made.
        self._slower_us = sum(self._recovery_us.values()) - recovery_period_us(spec.mode, config)
        self._plan_recovery(self.phases.heal_us, self._slower_us)
        self._tiering_us = tiering_us(config)
        self._ends_early = config.kafka.takes_shortcuts
        #: How often the clients have been given the time for their final reads. Late ones get it again.
        self._final_rounds = 1
        #: When the last repetition of outdated reads must have ended.
        self._further_end_us = 0
        #: The longest gap between two operations that are moved forward after an early recovery.
        self._pause_us = config.client.session_timeout_us // 3
        self.recorder = Recorder()
        self.refusals = Counter[str]()
        self.acts = acts
        self.code_activity: CodeActivity | None = None
        self.cluster = self._new_cluster(spec, config, self.refusals if counts_refusals else None, acts)
        self.operator = self.cluster.operator if isinstance(self.cluster, MigrationCluster) else None
        if self.spec.procedure is not None:
            self.operator = Operator(
                Hosts(self.cluster, spec.mode, self.spec.procedure, partial(node_config, spec, config))
            )
        self.cluster.simulation.shared(Placement).pinned = spec.assignments
        for client in self.cluster.clients:
            client.producer_config = config.producer
        is_generated = spec.faults is None and spec.procedure is None and not is_one_of_many
        self.header = self._header(config, named if is_generated else [])
        self.finished = False
        self._load_clients()
        faults = self.spec.schedule
        self.injector = Injector(self.cluster, faults, self._fault_stream, PluginTargets(spec.plugins, self.cluster))
        check_plugins(spec.plugins, faults)
        if spec.plugins:
            self.header.update(plugins_in_header(spec, faults, self.cluster.composer.activity, is_one_of_many))
            watch_shared_state(spec.plugins, self.recorder)
        if spec.kafka_code is not None:
            self.header.update(Header(kafka_code=spec.kafka_code.to_data(), is_one_of_many=is_one_of_many))
        with self._running_plugins():
            self.cluster.start()
        self.injector.start()
        self._last_fault_sequence = self.cluster.simulation.scheduler.sequence
        #: When the load ends, generated operations that were due before this time are dropped. Hand-written ones are
        #: kept.
        self._stale_us = 0
        self._steps: ProcedureProgress | None = None
        if self.operator is not None:
            self.operator.nemesis = RunNemesis(self.cluster, self.injector)
            if spec.procedure is not None:
                self._steps = ProcedureProgress(self.spec, self.operator, self.injector, self.phases, self._heal)
        self.cluster.schedule(self.phases.heal_us, self._heal)
        if self._steps is None:
            self._schedule_end_of_load()

    def _new_cluster(
        self, spec: RunSpec, config: EffectiveConfig, refusals: Counter[str] | None, acts: Counter[type] | None
    ) -> SimulatedCluster:
        """Build the simulated cluster. A run on real brokers overrides this."""
        if spec.kafka_code is None:
            return make_cluster(spec, config, self.recorder, refusals, acts)
        from fencepost.harness.java.kafka_code.activity import CodeActivity
        from fencepost.harness.java.kafka_code.parts import packages_of, variants_of

        cluster = make_cluster(spec, config, self.recorder, refusals, acts, variants_of(spec.kafka_code.parts))
        self.code_activity = cluster.simulation.shared(CodeActivity)
        self.code_activity.start(spec.kafka_code, packages_of(spec.kafka_code.parts))
        return cluster

    def _plan_recovery(self, heal_us: int, longer_us: int = 0) -> None:
        """Move the heal and all later phases to this time, and make the recovery period longer."""
        times, later_us = self.phases, heal_us - self.phases.heal_us + longer_us
        self.phases = Phases(times.faults_us, heal_us, times.final_us + later_us, times.end_us + later_us)
        #: The start of the final reads, and the next check whether they can start earlier. The first check waits until
        #: groups have had time to remove their dead members.
        self._final_us = self.phases.final_us
        self._next_check_us = heal_us + self._recovery_us["groups"]

    def _heal(self) -> None:
        if self.injector.is_healed:
            return
        if self._steps is not None:
            now_us, planned_us = self.cluster.now_us, self.phases.heal_us
            self._plan_recovery(now_us)
            self._next_check_us = max(self._next_check_us, now_us + self._recovery_us["brokers"])
            if now_us < planned_us or self._slower_us:
                for client in self.cluster.clients:
                    client.reload(self._steps.after_heal(client.remaining, self._slower_us))
            self._schedule_end_of_load()
        self.injector.heal(self.phases.final_us - self.phases.heal_us, self._retired)
        self._close_dead_connections()
        if self.injector.outside():  # Until the cluster has noticed such a node, clients are still sent to it.
            self.cluster.schedule((self.phases.final_us - self.phases.heal_us) // 2, self._close_dead_connections)

    def _close_dead_connections(self) -> None:
        """Keep the faults from outlasting the heal in a client's wait, which can take minutes for a JoinGroup."""
        self.cluster.network.close_dead(self.cluster.client_ids, [*self.injector.outside(), *self._retired])

    @property
    def _retired(self) -> list[int]:
        """The nodes that a procedure has left stopped."""
        return self.operator.hosts.retired if self.operator and self._steps else []

    def _schedule_end_of_load(self) -> None:
        # A generated workload goes on with ordinary "load" after the heal, until it tests each service once.
        if any(operation.quiet == "load" for operation in self.spec.operations):
            self._stale_us = self.phases.heal_us
            self.cluster.schedule(services_us(self.phases) - self.cluster.now_us, self._end_load)

    def _finish(self) -> None:
        self.finished = True
        self._note_totals()
        if self._steps is not None:
            self._steps.record_end()
        self.cluster.observe_derived_state()
        self.recorder.fault(self.cluster.now_us, "quiet-end", None, self.cluster.describe())

    def add_faults(self, faults: Sequence[Fault]) -> None:
        """Add future faults as if the spec had had them: each comes before the nodes' events of the same instant."""
        scheduler = self.cluster.simulation.scheduler
        since = scheduler.sequence
        self.injector.add(faults)
        scheduler.backdate(since, self._last_fault_sequence)

    def end_fault(self, index: int, time_us: int) -> None:
        """Let an active fault end at this time, as if the spec had given it that duration."""
        self.cluster.simulation.scheduler.move(self.injector.end_timers[index], time_us)

    def leave_out(self, index: int) -> bool:
        """Cancel a fault, or end it now, so that the verdict no longer demands it. Return False if it is over."""
        if not self.injector.leave_out(index):
            return False
        if index not in self.injector.fired:
            self.header.scheduled_faults -= 1
            self.header.requested_faults = [other for other in self.header.requested_faults if other != index]
        return True

    def run_until(self, time_us: int) -> None:
        """Advance the run to `time_us`, or to its end if that is earlier. Raises PluginError."""
        with self._running_plugins():
            self._advance(time_us)

    def _running_plugins(self) -> AbstractContextManager[None]:
        return running(self.spec.plugins) if self.spec.plugins else nullcontext()

    def _advance(self, time_us: int) -> None:
        if self.finished:
            return
        cluster = self.cluster
        while cluster.now_us < min(time_us, self._final_us) and not self.is_over:
            # The last step can bring the heal forward, and with it the first check.
            soonest_us = cluster.now_us + self._recovery_us["groups"] if self._steps else time_us
            cluster.run_until(min(time_us, soonest_us, self._final_us, self._next_check_us))
            if cluster.now_us == self._next_check_us and not self.is_over:
                self._check_recovery()
        self._run_final_reads(time_us)

    def _run_final_reads(self, time_us: int) -> None:
        """Advance in short steps. The run is finished when all clients are idle, or their time is over."""
        cluster, reads_us = self.cluster, self.phases.end_us - self.phases.final_us
        while cluster.now_us < time_us and not self.is_over:
            elapsed_us = cluster.now_us - self._final_us
            is_round_over = elapsed_us == self._final_rounds * reads_us and not self._further_end_us
            if is_round_over and self._final_rounds < FINAL_ROUNDS and self._skip_to_final_reads():
                self._final_rounds += 1
            end_us = max(self._final_us + self._final_rounds * reads_us, self._further_end_us)
            since_check_us = elapsed_us % _END_CHECK_US
            if cluster.now_us >= end_us or (since_check_us == 0 and all(client.idle for client in cluster.clients)):
                if not self._read_again(reads_us):
                    self._finish()
            else:
                cluster.run_until(min(cluster.now_us + _END_CHECK_US - since_check_us, end_us, time_us))

    def _read_again(self, reads_us: int) -> bool:
        """Repeat the final reads that began too early, and give them this time. Return False if there is none."""
        clients, now_us = self.cluster.clients, self.cluster.now_us
        operations = (
            operation | Op(client=client.index)
            for client in clients
            for operation in client.started
            if operation.f in FINAL_READS
        )
        reads = outdated_reads(operations, self.recorder.events)
        running = [client for client in clients if client.running and not client.paused]
        if not reads or not running or now_us + reads_us > self.phases.latest_us:
            return False
        self._further_end_us = now_us + reads_us
        # A client whose time is over drops its other operations, but its open one must end before the reads begin.
        is_busy = not all(client.idle for client in running)
        for client in running:
            client.has_finished = True
            client.reload([operation for operation in client.remaining if operation.f in FINAL_READS])
        if is_busy:
            return True
        for read in reads:
            reader = next((client for client in running if client.index == read.client), running[0])
            reader.do(read | Op(at_us=now_us))
        return True

    def _skip_to_final_reads(self) -> bool:
        """Drop the operations before the final reads of clients that are late. Return whether there is such a client.

        After a permanent fault, each operation on an unavailable partition takes a whole timeout.
        """
        clients = [client for client in self.cluster.clients if client.running]
        reads = [[operation for operation in client.remaining if operation.f in FINAL_READS] for client in clients]
        if any(reads):
            for client, operations in zip(clients, reads, strict=True):
                client.reload(operations)
        return any(reads)

    def _note_totals(self) -> None:
        """Put into the header what the clients, the nemesis and the transport have counted."""
        begun = sum((Counter(client.begun) for client in self.cluster.clients), Counter[str]())
        self.header.begun_operations = dict(begun)
        self.header.stale_requests = self.cluster.witness.stale_requests
        self.header.refused_requests = dict(self.cluster.witness.refused)
        self.header.late_answers = sum(node.late_answers for node in self.cluster.servers.values())
        self.header.fired_faults = sorted(self.injector.fired)
        if self.code_activity is not None:
            self.header.update(self.code_activity.in_header())

    def _end_load(self) -> None:
        for client in self.cluster.clients:
            client.reload(without_load(client.remaining, self._stale_us))

    def _check_recovery(self) -> None:
        """If the cluster has recovered, record that, and bring the remaining operations forward to end early."""
        cluster, clients, now_us = self.cluster, self.cluster.clients, self.cluster.now_us
        self._next_check_us = now_us + _RECOVERY_CHECK_US
        state = cluster.describe()
        # `outside` has the nodes that a fault has removed for good.
        if not has_recovered(state, [*self.injector.outside(), *self._retired]):
            return
        # The consumers that track their partitions must also agree with their coordinators.
        members = [member for client in clients for member in client.listening_members()]
        if members and not have_converged(members, state, cluster.partitions()):
            return
        remaining = brought_forward(
            [without_load(client.remaining, self._stale_us) for client in clients], now_us, self._pause_us
        )
        final_us = max((operation.at_us for operations in remaining for operation in operations), default=now_us)
        if final_us >= self._final_us:
            return  # no time would be saved
        if now_us + self._tiering_us < self._final_us:
            final_us = max(final_us, now_us + self._tiering_us)
        self.recorder.fault(now_us, "recovered", None, None)
        self._close_dead_connections()
        self._next_check_us = self.phases.end_us  # no further checks
        if self._ends_early:
            self._final_us = final_us
            for client, operations in zip(clients, remaining, strict=True):
                client.reload(operations)

    def with_progress(self, watch: ProgressListener, until_us: int | None = None) -> Self:
        """Report progress from now on, in virtual seconds up to `until_us` or the end. Return self."""
        if watch is NO_PROGRESS:
            return self
        if (steps := self._steps) is not None:
            watch.begin("simulating", "steps", len(self.header.steps))
            self.recorder.subscribe(lambda _: watch.at(steps.done))
            return self
        watch.begin("simulating", "virtual seconds", (until_us or self.phases.final_us) / 1_000_000)
        self.recorder.subscribe(lambda event: watch.at(event.time_us / 1_000_000))
        return self

    def run_to_end(self) -> None:
        self.run_until(self.phases.latest_us + 1)

    def stop(self) -> None:
        """End the run after the simulator's current event."""
        self.cluster.simulation.scheduler.stopped = True

    def stop_after(self, events: int | None) -> None:
        """End the run when its history has so many events, as a stored run that a violation has stopped."""

        def count(event: Event) -> None:
            if events is not None and event.index + 1 >= events:
                self.stop()

        if events is not None:
            self.recorder.subscribe(count)

    @property
    def is_over(self) -> bool:
        """Whether the run has finished or was stopped."""
        return self.finished or self.cluster.simulation.scheduler.stopped

    def _fault_stream(self, index: int) -> Stream:
        """Return the random stream of one fault. Each has its own, so removing a fault does not change the others."""
        return self.cluster.simulation.streams(f"fault {index}")

    def _load_clients(self) -> None:
        """Prepare the clients before the start. A run with real applications overrides this."""
        by_client: dict[int, list[Op]] = {}
        for operation in self.spec.operations:
            by_client.setdefault(operation.client, []).append(operation)
        for index, client in enumerate(self.cluster.clients):
            client.load(by_client.get(index, []))

    def _header(self, config: EffectiveConfig, named_faults: list[str]) -> Header:
        """Return what the checkers must know about the run beside its events. `_note_totals` adds the counts."""
        spec = self.spec
        header = Header(
            mode=spec.mode,
            seed=spec.seed,
            profile=spec.profile,
            coordinator_hash=config.kafka.coordinator_hash,
            properties=config.properties,
            topic_config=spec.topic_config,
            zookeeper_properties=config.zookeeper_properties if spec.mode in ON_ZOOKEEPER else {},
            consumer_config=config.consumer_properties,
            producer_properties=_given_to_producers(spec, config),
            excuses=spec.excuses,
            recovery_us=self._recovery_us,
            times_divided_by=SHORTENED_BY if spec.profile == SHORTENED else 1,
            retries_without_idempotence=any(map(_retries, spec.operations)),
            transactions=uses_transactions(spec),
            reports_rebalances=reports_rebalances(config, spec.operations),
            api_timeout_us=config.client.default_api_timeout_us,
            named_faults=named_faults,
            refused_faults=[],
            fired_faults=[],
            begun_operations={},
            repeats_final_reads=True,
            closes_dead_connections=True,
            has_config_permissions=True,
        )
        for part in (
            self.cluster.header(),
            workload_in_header(spec.operations),
            forced_in_header(spec.schedule),
        ):
            header.update(part)
        if spec.procedure is not None:
            header.update(procedure_in_header(spec, header))
        if ONLY_VOTER_UNSYNCED in (spec.flaws or ()) or (spec.kafka_code and Part.RAFT in spec.kafka_code.parts):
            header.only_voter_commits_early = True
        if spec.assignments:
            header.assignments = {topic: list(map(list, rows)) for topic, rows in spec.assignments.items()}
        if doubts := spec.further.doubts(is_real=False):
            header.gaps = doubts
        if spec.expects_failure:
            header.expects_failure = True
        if spec.user_rules:
            header.user_rules = [rule.to_data() for rule in spec.user_rules]
        return header


def _given_to_producers(spec: RunSpec, config: EffectiveConfig) -> dict[str, str]:
    """Return the values with which the producers start, of the settings that the user has given, and of acks."""
    given = given_producer_properties(spec)
    fields = {name: client_fields()[name] for name in ("acks", *given)} if given else {}
    return {name: field_text(item, getattr(config.producer, item.name)) for name, item in fields.items()}
