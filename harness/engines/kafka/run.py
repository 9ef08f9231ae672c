"""One run of whole Kafka: it starts the servers and clients, injects the faults and checks the history."""

import signal
import threading
from collections.abc import Sequence
from contextlib import nullcontext
from functools import cached_property

from fencepost.checkers.core.findings import Result
from fencepost.checkers.suite.checker_set import is_found_on_the_way
from fencepost.checkers.suite.requested import with_claims
from fencepost.harness.engines.engine import EngineRun
from fencepost.harness.engines.kafka.classes import class_path_for, hash_of_code
from fencepost.harness.engines.kafka.clients import VirtualClients
from fencepost.harness.engines.kafka.cluster import VirtualCluster
from fencepost.harness.engines.kafka.evidence.collector import EvidenceCollector
from fencepost.harness.engines.kafka.first_difference import Side
from fencepost.harness.engines.kafka.jvm.virtual_jvm import FileSystem, VirtualJvm
from fencepost.harness.engines.kafka.jvms import NO_AGENT, borrowed_jvm, heap_mb_for, options_for
from fencepost.harness.engines.kafka.message_list import begin_message_list, listed_messages
from fencepost.harness.engines.kafka.migration.cluster import MigratingCluster
from fencepost.harness.engines.kafka.patch import MeasuredBuild
from fencepost.harness.engines.kafka.principals import principals_of
from fencepost.harness.engines.kafka.setup import VirtualSetup
from fencepost.harness.engines.kafka.upgrade import UpgradingCluster
from fencepost.harness.engines.recording import Recording
from fencepost.harness.engines.servers.clients.choice import ClientChoice
from fencepost.harness.engines.servers.execution import execute, logs_of, recorded_history, start_servers
from fencepost.harness.java.kafka_code.findings import CodeFindings
from fencepost.harness.results.analysis.causes.trace import Trace
from fencepost.harness.results.analysis.history_index import HistoryIndex
from fencepost.harness.results.analysis.wire_messages import WireMessage
from fencepost.harness.results.runs.result import check_events
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.runtime.signals import deferred
from fencepost.harness.simulation.plugin_use import check_plugins, plugins_in_header
from fencepost.harness.spec.contents import uses_share_groups, uses_transactions
from fencepost.harness.spec.operations.reading import workload_in_header
from fencepost.harness.spec.run_spec import SHARE, RunSpec
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.model.configuration.effective import SHORTENED, SHORTENED_BY
from fencepost.model.kernel.change_activity import ChangeActivity
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.generators.selection import named_kinds

_OF_POLLS_AND_CLIENTS = (
    *("leader-seen", "broker-polled", "stale-request", "node-started"),
    *("consumer-rebalanced", "consumer-sought", "consumer-state", "client-spun"),
)


class KafkaRun(EngineRun):
    """One run of whole Kafka. `advance` borrows a JVM, starts the servers, and performs the workload and the faults.

    given: the spec before it was completed.
    is_fresh: the run gets a new JVM.
    has_evidence: False leaves the servers' messages and files unobserved, to measure what observing them costs.
    build: measures the classes of `--kafka-code`.
    logs: after the run, each server's log by its file name.
    messages: after the run, the decoded messages, if a patch is compared or the debugger has asked for them.
    Raises InputError without JDK 25. `advance` raises FencepostError if a server does not start.
    """

    def __init__(
        self,
        spec: RunSpec,
        given: RunSpec,
        is_one_of_many: bool = False,
        watch: ProgressListener = NO_PROGRESS,
        *,
        is_fresh: bool = False,
        has_evidence: bool = True,
    ) -> None:
        check_plugins(spec.plugins, spec.schedule)
        self.spec, self.header = spec, _header_of_spec(spec, given, is_one_of_many)
        self.build = None if spec.kafka_code is None else MeasuredBuild(spec.kafka_code)
        self._setup, self._class_path = VirtualSetup(spec), class_path_for(spec)
        self._watch, self._is_fresh, self._has_evidence = watch, is_fresh, has_evidence
        self._events: list[Event] | None = None
        self.logs: dict[str, str] = {}
        self.messages: list[WireMessage] = []
        self._origin_us = 0
        self._end_us: int | None = None
        self._evidence: EvidenceCollector | None = None

    def breaks(self, rule: str, until_us: int | None = None) -> bool:
        """With a time, the run ends there without a recovery, and only a violation before that counts."""
        if until_us is None:
            return super().breaks(rule)
        self._end_us = until_us
        self.advance()
        before = (event for event in self.events if event.time_us < until_us)
        return self.is_finished and is_found_on_the_way(self.header, before, rule, self.spec.user_rules)

    def advance(self, until_us: int | None = None) -> None:
        if self._events is not None:
            return
        agent = self.build.agent if self.build else NO_AGENT
        inspecting = options_for(self._setup.kafka.inspection)
        agent = agent._replace(edition=agent.edition + repr(self._setup.shared_by_jvm))
        agent = agent._replace(options=agent.options + inspecting)
        kafka, is_fresh = self._setup.kafka, self._is_fresh or bool(inspecting)
        may_cache = self.build is None and not kafka.is_local_build and kafka.inspection.debug_port is None
        with borrowed_jvm(self._class_path, is_fresh, agent, heap_mb_for(self._setup), may_cache) as jvm:
            self.perform_in(jvm)

    def perform_in(self, jvm: VirtualJvm) -> None:
        """Perform the run in a JVM that has its class path."""
        self.is_warm = jvm.runs > 0
        jvm.begin(self.spec.seed, file_system_of(self.spec))
        cluster = _kind_of_cluster(self._setup)(self._setup, jvm, self._class_path, self._has_evidence)
        self._evidence = cluster.evidence
        if self.build is not None:
            self.build.begin(jvm)
        is_compared = self.spec.has_patch and not self._is_fresh
        if lists_messages := is_compared or self._setup.kafka.inspection.lists_messages:
            begin_message_list(cluster)
        cluster.points.faults = self.spec.schedule
        clients = VirtualClients(cluster)
        self._watch.begin("starting the servers")
        start_servers(cluster, clients)
        # An exception in the middle of a message to the JVM would leave the run unable to stop its clients.
        with deferred() if _gets_signals() else nullcontext(threading.Event()) as interrupted:
            execute(cluster, clients, self.spec, self._setup.recovery_us, self._watch, interrupted, self._end_us)
        if interrupted.is_set():
            raise KeyboardInterrupt
        self.messages = listed_messages(cluster) if lists_messages else []
        self._origin_us = cluster.clock.origin_us or 0
        own = self._header_of(cluster).updated(self.header)
        own.clients_ended_us = clients.stopped_us
        cluster.gaps += self.spec.further.doubts(is_real=True)
        header, self._events = recorded_history(cluster, self.spec)
        self.header, self.logs = with_claims(header.updated(own)), logs_of(cluster)

    def _header_of(self, cluster: VirtualCluster) -> Header:
        header = _header_of_cluster(cluster)
        return header if self.build is None else header.updated(self.build.end(cluster))

    @property
    def events(self) -> Sequence[Event]:
        return self._events or ()

    @property
    def is_finished(self) -> bool:
        return self._events is not None and not self.header.doubts

    @cached_property
    def results(self) -> list[Result]:
        return check_events(self.header, self.events, self._watch, self.spec.user_rules)

    @property
    def findings(self) -> CodeFindings | None:
        return self.build.findings if self.build and self.spec.has_patch else None

    def compared_with(self, baseline: EngineRun) -> Header:
        if isinstance(baseline, KafkaRun) and baseline.is_finished and self.build and baseline.build:
            return self.build.compare(baseline.build, lambda: (self._side(), baseline._side()))
        return Header()

    def _side(self) -> Side:
        return Side(HistoryIndex(self.header, self.events), self.messages, self._origin_us)

    def trace_for(self, violation: ReportedViolation) -> Trace | None:
        return self._evidence.trace(violation.time_us, [violation.key or ""]) if self._evidence else None

    def recording(self, until_us: int | None = None) -> Recording:
        self.advance()
        return Recording(
            spec=self.spec,
            header=self.header,
            events=self.events,
            results=self.results,
            end_us=round(self.events[-1].time_us, -5),
            logs=self.logs,
            fingerprint=hash_of_code(self._class_path, self._setup.kafka.is_local_build),
        )


def history_of_servers(cluster: VirtualCluster, spec: RunSpec) -> tuple[Header, list[Event]]:
    """End a run that had none of Fencepost's clients, and return its history. Without them, no recovery is checked."""
    cluster.recovery_checked = False
    cluster.record_exits()
    cluster.read_final_state()
    own = _header_of_cluster(cluster).updated(_header_of_spec(spec, spec, is_one_of_many=True))
    own.transactions = True  # the spec does not say whether the user's program has any
    header, events = recorded_history(cluster, spec)
    return with_claims(header.updated(own)), events


def _header_of_cluster(cluster: VirtualCluster) -> Header:
    setup = cluster.setup
    evidence = Header() if cluster.evidence is None else cluster.evidence.header()
    header = Header(
        observations=[*_OF_POLLS_AND_CLIENTS, "server-examined", *(evidence.observations or ())],
        voters=list(cluster.first_voters),
        properties=setup.properties,
        recovery_us=setup.limits_us,
        producer_properties=setup.checked_producer,
    )
    return evidence.updated(header).updated(_header_of_clients(setup))


def _kind_of_cluster(setup: VirtualSetup) -> type[VirtualCluster]:
    if setup.spec.mode == "migration":
        return MigratingCluster
    return VirtualCluster if setup.kafka.upgrade_to is None else UpgradingCluster


def _header_of_clients(setup: VirtualSetup) -> Header:
    operations = setup.spec.operations
    header = ClientChoice(uses_transactions(setup.spec), setup.checked_consumer).header
    if uses_share_groups(setup.spec):
        header.workload, header.transactions = SHARE, header.has_transactions
    if principals := principals_of(setup.spec):
        header.principals, header.has_config_permissions = principals, True
    if any(operation.auto_commit for operation in operations):
        header.consumer_properties = {**header.consumer_properties, "enable.auto.commit": "true"}
    written = workload_in_header(operations)
    header.asked_operations, header.optional_writes = written.asked_operations, written.optional_writes
    header.keeps_producers = written.keeps_producers
    if written.asked_entries:
        header.asked_entries = written.asked_entries
    if written.has_record_keys:
        header.has_record_keys = True
    if calls := sorted({name for operation in operations for name in operation.java_calls}):
        header.java_calls, header.has_generated_calls = calls, setup.kafka.has_generated_load
    header.largest_record_bytes = max((size for operation in operations for size in operation.sizes or ()), default=0)
    return header


def file_system_of(spec: RunSpec) -> FileSystem:
    """Return the file system that a run's seed chooses for all disks."""
    return Stream(spec.seed, "file system").choice(list(FileSystem))


def _gets_signals() -> bool:
    """A worker of a campaign leaves signals to its parent."""
    is_main = threading.current_thread() is threading.main_thread()
    return is_main and signal.getsignal(signal.SIGINT) is signal.default_int_handler


def _header_of_spec(spec: RunSpec, given: RunSpec, is_one_of_many: bool) -> Header:
    assert spec.whole_kafka is not None
    header = Header(
        target="kafka",
        release=spec.whole_kafka.release,
        virtual_time=True,
        file_system=file_system_of(spec).value,
        excuses=spec.excuses,
        # It is a patch's baseline that must fail.
        expects_failure=spec.expects_failure and not spec.has_patch,
        # A single run is valid only if it has injected each kind that --faults names.
        named_faults=named_kinds(given.draw_from) if given.faults is None and not is_one_of_many else [],
        topic_config={**spec.further.topics, **spec.topic_config},
        retries_without_idempotence=any(operation.retries for operation in spec.operations),
        times_divided_by=SHORTENED_BY if spec.profile == SHORTENED else 1,
    )
    if spec.whole_kafka.upgrade_to is not None:
        header.upgrade_to = spec.whole_kafka.upgrade_to
    if racks := spec.shape.rack_members():
        header.racks = {name: list(nodes) for name, nodes in racks.items()}
    if spec.user_rules:
        header.user_rules = [rule.to_data() for rule in spec.user_rules]
    if spec.plugins:
        header.update(plugins_in_header(given, spec.schedule, ChangeActivity(), is_one_of_many))
    if spec.has_patch:
        header.is_one_of_many = is_one_of_many
    return header
