"""A simulated cluster that real Kafka clients connect to, with its faults and the verdict about those clients.

`LiveCluster` is the public class. Its arguments become a `LiveClusterPlan`. Its `server` has the sockets and the
simulation behind them, and its `application` has the user's processes, input and checking commands.
"""

import contextlib
import os
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, Self

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.runtime.command_secrets import secrets_in_command
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.runtime.shell import ShellCommand
from fencepost.harness.tools.applications.cluster import ending, recovery
from fencepost.harness.tools.applications.cluster.control import routes_of
from fencepost.harness.tools.applications.cluster.control_port import ControlPort
from fencepost.harness.tools.applications.cluster.fed_input import feed_notes
from fencepost.harness.tools.applications.cluster.running_application import RunningApplication
from fencepost.harness.tools.applications.cluster.services import RunningServices
from fencepost.harness.tools.applications.cluster.topic_access import (
    Data,
    Headers,
    Record,
    Writer,
    new_record,
    read_topic,
    why_unknown,
)
from fencepost.harness.tools.applications.cluster.waiting import WaitingState
from fencepost.harness.tools.applications.cluster.watch import ProgressWatch
from fencepost.harness.tools.applications.dependencies.running import RunningDependencies
from fencepost.harness.tools.applications.deployment import arguments
from fencepost.harness.tools.applications.deployment.building import describe
from fencepost.harness.tools.applications.deployment.cluster_plan import LiveClusterPlan, Outputs
from fencepost.harness.tools.applications.deployment.description import Deployment
from fencepost.harness.tools.applications.deployment.diagnostics import Diagnostics
from fencepost.harness.tools.applications.deployment.run_records import Backlog, LiveClusterRecord
from fencepost.harness.tools.applications.deployment.scenarios import SCENARIOS, Occurrence
from fencepost.harness.tools.applications.deployment.security import GivenUsers, Security
from fencepost.harness.tools.applications.processes.cluster_server import ClusterServer
from fencepost.harness.tools.applications.processes.command import RUN_DIR, SCHEMA_REGISTRY, Command
from fencepost.harness.tools.applications.processes.instances import Supervisor
from fencepost.harness.tools.applications.processes.output_tail import hiding, inherited_secrets
from fencepost.harness.tools.applications.processes.real_supervisor import RealSupervisor
from fencepost.harness.tools.applications.registry.client import Registry
from fencepost.harness.tools.applications.results.verdict import ApplicationResult, check_application
from fencepost.harness.wire.server import LOOPBACK, WireServer
from fencepost.harness.wire.spec import WireSpec
from fencepost.histories.errors import InputError
from fencepost.histories.modes import Mode
from fencepost.nemesis.core.faults import Fault


class LiveCluster:
    """A simulated Kafka cluster for real clients, which injects faults and checks what the clients did.

    Use it as a context manager, or through the pytest fixture `live_cluster`.

    topics: `name`, `name:partitions` or `name:partitions:replicas`; or a mapping from names to partitions.
    properties, topic_config: settings of the brokers and of these topics.
    bugs: known bugs to switch on.
    server_properties: a broker's file, for the settings that `properties` lacks. `remarks` says what is not used.
    instances: the number of application instances. Each has its own host in the simulated network.
    pipelines: `inputs:outputs`.
    dead_letters: the topics for the input that they cannot process.
    key: where their records have an id: as for `--key`, or a mapping from topics to such places.
    expect: each, baseline or final. The last two compare with `baseline`: `result().outputs()` of a cluster that had
        the same `expect` and no faults.
    allow: losses, duplicates, duplicates-after-failure, reordering, skips or early-accepts;
        `duplicates:TOPIC` for one topic.
    recover_within: the time for progress after the faults, such as "30s". By default it follows the clients' timeouts.
    verify, input_ids, output_ids: command lines, as for `fencepost exec`.
    timeout: how long each may run.
    store: where `assert_valid` stores a run that is not valid.
    records: store what the clients sent, for a replay.
    host, port, advertised_host, controllers, zookeepers, combined, strict, first_broker_id: as for `fencepost cluster`.
    users: a mapping from names to passwords, or texts as for `--user`. With any, clients must log in with SASL.
    tls: clients must use TLS, and trust `ca_file`.
    client_certs: they must also show `client_cert_file`.
    oauth: clients must log in, and can do so with OAUTHBEARER and a token from `token_url`.
    token_lifetime: the lifetime of those tokens, such as "30s". By default an hour.
    directory: the value of FENCEPOST_RUN_DIR for the commands.
    dependencies: a mapping from names to `HOST:PORT` or URLs. Faults hit the calls that go to `address_of` them.
    schema_registry: the URL of a real registry, in place of the built-in one.
    kafka_version: the release that the cluster behaves as, such as "4.4". By default 4.1, and on ZooKeeper 3.9.
    Raises InputError if an argument is invalid, or if the cluster cannot listen.
    """

    def __init__(
        self,
        topics: Iterable[str] | Mapping[str, int] = (),
        *,
        seed: int = 1,
        mode: Mode = "kraft",
        brokers: int = 3,
        properties: Mapping[str, object] | None = None,
        topic_config: Mapping[str, object] | None = None,
        bugs: Iterable[str] = (),
        instances: int = 1,
        pipelines: Iterable[str] = (),
        key: str | Iterable[str] | Mapping[str, str] = "key",
        allow: Iterable[str] = (),
        store: Path | str = "store",
        records: bool = True,
        host: str = LOOPBACK,
        port: int = 0,
        advertised_host: str | None = None,
        server_properties: Path | str | None = None,
        expect: str = "each",
        baseline: Outputs | None = None,
        recover_within: str | float | None = None,
        verify: str | None = None,
        input_ids: str | None = None,
        output_ids: str | None = None,
        timeout: str | float = "10m",
        controllers: int = 3,
        zookeepers: int = 3,
        combined: bool = False,
        strict: bool = False,
        first_broker_id: int = 1,
        directory: Path | str | None = None,
        users: GivenUsers = (),
        tls: bool = False,
        client_certs: bool = False,
        dependencies: Mapping[str, str] | None = None,
        schema_registry: str | None = None,
        kafka_version: str | None = None,
        dead_letters: Iterable[str] = (),
        oauth: bool = False,
        token_lifetime: str | float | None = None,
    ) -> None:
        self._set_up(LiveClusterPlan(describe(locals()), seed, baseline, directory))

    def _set_up(self, plan: LiveClusterPlan) -> None:
        deployment, options = plan.deployment, plan.deployment.cluster
        if plan.baseline is not None and not plan.expected.needs_baseline:
            raise InputError("baseline: use it with expect='baseline' or expect='final'")
        self.plan = plan
        self.diagnostics = Diagnostics()
        self.remarks = list(options.remarks)
        #: What the commands get in their environment, beside the address.
        self.variables = {} if plan.directory is None else {RUN_DIR: str(plan.directory)}
        spec = arguments.wire_spec_of(deployment, plan.seed)
        self.server = self._new_server(spec, options.host, options.port, options.advertised_host)
        self._open(deployment)
        self.store, self.keeps_records = deployment.store, deployment.keeps_records
        #: The caller's reasons why the run cannot be valid.
        self.gaps: list[str] = []
        #: What `result` has returned, if it was called.
        self.last_result: ApplicationResult | None = None
        self.application = RunningApplication(plan, self.server, self.dependencies, self.variables, self.diagnostics)
        self.supervisors = self.application.processes.supervisors
        self._writer = Writer(self.server)
        self._has_ended = False
        #: The topics for which `records` has returned nothing.
        self._found_empty: set[str] = set()

    def _open(self, deployment: Deployment) -> None:
        """Create the TLS certificates, the control port, the schema registry and the dependencies.

        If that fails, the brokers' sockets are closed too.
        """
        options = deployment.cluster
        with contextlib.ExitStack() as opened:
            opened.callback(self.server.stop)
            opened.enter_context(hiding([*options.users.passwords.values(), *deployment.secrets, *inherited_secrets()]))
            hosts = options.host, options.advertised_host or options.host
            self.security = Security(options.users, options.tls, options.client_certs, hosts, options.oauth)
            opened.callback(self.security.close)
            self._control = ControlPort(routes_of(self, self.server.locked))
            opened.callback(self._control.close)
            self.registry = Registry(
                deployment.schema_registry, deployment.schemas, self.server.is_real_time, deployment.registry_listener
            )
            opened.callback(self.registry.close)
            self.dependencies = RunningDependencies(self.server, deployment, self.variables)
            opened.callback(self.dependencies.close)
            self._closing = opened.pop_all()
        self.server.authority = self.security.authority
        self.variables |= self.security.variables | self.dependencies.direct_variables | self.registry.variables
        self.server.execution.schemas.fetch = self.registry.fetch
        if self.server.is_real_time:
            self.variables["FENCEPOST_CONTROL_URL"] = self.control_url

    def _new_server(self, spec: WireSpec, host: str, port: int, advertised_host: str | None) -> ClusterServer:
        return WireServer(spec, host, port, advertised_host)

    def new_supervisor(self, command: Command, instances: Sequence[int]) -> Supervisor:
        """Return a supervisor for these instances, not yet started."""
        assert isinstance(self.server, WireServer)
        return RealSupervisor(self.server, command, instances, self.variables)

    def _serving_commands(self) -> contextlib.AbstractContextManager[str]:
        """Return a context with the bootstrap servers for `--verify`, `--input-ids` and `--output-ids`."""
        return contextlib.nullcontext(self.bootstrap_servers)

    def __enter__(self) -> Self:
        self.server.start()
        return self

    def __exit__(self, error_type: type[BaseException] | None, *_: object) -> None:
        if error_type is not None and self.application.checks and not self._has_ended:
            self.diagnostics.add_gaps(Gap(GapKind.UNFINISHED, "an exception ended the run before its checks"))
        self.stop()

    @property
    def bootstrap_servers(self) -> str:
        """The value of bootstrap.servers. `servers_of` has those of further instances."""
        return self.servers_of(0)

    @property
    def ca_file(self) -> str | None:
        """The path of the certificate that clients must trust, in PEM; None without TLS."""
        return self.security.fields.get("ca_file")

    @property
    def client_cert_file(self) -> str | None:
        """The path of a client's key and certificate, in PEM; None without `client_certs`."""
        return self.security.fields.get("client_cert_file")

    @property
    def token_url(self) -> str | None:
        """The address of the token endpoint, where faults hit the calls of instance 0; None without `oauth`."""
        return next(iter(self.dependencies.token_urls), None)

    @property
    def control_url(self) -> str:
        """The address of the control port, with its token."""
        return self._control.url

    @property
    def schema_registry_url(self) -> str:
        """The address of the schema registry, for the application's serializers."""
        return self.variables[SCHEMA_REGISTRY]

    @property
    def has_processes(self) -> bool:
        """Whether an application was started, so that faults can kill it."""
        return bool(self.supervisors)

    @property
    def has_unchecked_faults(self) -> bool:
        """Whether there are faults, commands or pipelines, and neither `result` nor `assert_valid` has been called."""
        # `refused` has the faults for which `inject` has raised already.
        has_faults = len(self.server.execution.spec.schedule) > len(self.application.faults.record.refused)
        return self.last_result is None and any(
            (has_faults, self.application.checks, self.supervisors, self.plan.expected.pipelines)
        )

    @property
    def refusal(self) -> str | None:
        """Why a scenario cannot work: it kills a process, and none was started."""
        for name, _ in self.application.faults.record.scenarios:
            if SCENARIOS[name].kills and not self.supervisors:
                return f"the scenario {name} has nothing to kill: run the application with live_cluster.start(command)"
        return None

    def servers_of(self, instance: int) -> str:
        """Return the value of bootstrap.servers for an instance, counted from 0."""
        return self.server.bootstrap_servers(instance)

    def address_of(self, dependency: str, instance: int = 0) -> str:
        """Return the address of a dependency with the host and the port of its proxy. Raises InputError."""
        return self.dependencies.address_of(dependency, instance)

    # --- faults -------------------------------------------------------------------------------------------------------

    def inject(self, *faults: str | Mapping[str, Any] | Fault | Occurrence) -> None:
        """Add faults. Each must happen, or the verdict is UNKNOWN. Raises InputError, also if one is skipped at once.

        A fault is the name of a scenario (`"lost-ack"`), a line (`"kill leader orders-0 for 3s"`), or an object as in a
        schedule file, whose times count from now.
        """
        self._require_running("it takes no more faults")
        self.application.faults.inject(faults)

    def heal(self) -> None:
        """End all faults. One that has not begun is cancelled, and makes the verdict UNKNOWN."""
        self.server.end_faults()

    # --- records ------------------------------------------------------------------------------------------------------

    def produce(
        self, topic: str, value: Data, key: Data = None, *, headers: Headers = (), partition: int | None = None
    ) -> None:
        """Write a record exactly once, and wait for its acknowledgement. It triggers no scenario. Raises InputError."""
        self._require_running("it takes no more records")
        self._writer.write(topic, [new_record(key, value, headers)], partition)

    def produce_many(
        self,
        topic: str,
        records: Mapping[Any, Data] | Iterable[Data | tuple[Data, Data]],
        *,
        partition: int | None = None,
    ) -> None:
        """Like `produce`, in batches.

        records: values, (key, value) pairs, or a mapping from keys to values.
        """
        self._require_running("it takes no more records")
        if isinstance(records, str | bytes):
            raise InputError("produce_many takes a list of records; use produce for one")
        given = records.items() if isinstance(records, Mapping) else records
        self._writer.write(
            topic,
            [new_record(*record) if isinstance(record, tuple) else new_record(None, record) for record in given],
            partition,
        )

    def records(self, topic: str) -> list[Record]:
        """Return the committed records, partition after partition. Those that have expired are among them.

        Each has `key`, `value`, `headers`, `partition` and `offset`. Raises InputError if a leader stays missing.
        A topic that does not exist yet has none. If it never comes to exist, and no pipeline has it, its name is taken
        as misspelt: the verdict is UNKNOWN, and a cluster that has stopped raises InputError.
        """
        if self._has_ended:
            recovery.finish(self.server, self.server.execution, self.application.faults.record)
        if not (records := read_topic(self.server, topic)):
            if self._has_ended and (why := why_unknown(self.server, self.plan.expected, topic)):
                raise InputError(why)
            self._found_empty.add(topic)
        return records

    @property
    def unknown_topics(self) -> list[str]:
        """A sentence for each topic that `records` was asked for, and that has never existed."""
        return [
            why for topic in sorted(self._found_empty) if (why := why_unknown(self.server, self.plan.expected, topic))
        ]

    # --- the application ----------------------------------------------------------------------------------------------

    def end_setup(self) -> None:
        """Mark the end of the setup, whose requests do not count as those of the application."""
        self.application.read_initial_ids(self._serving_commands)
        self.application.end_setup()

    def start(self, command: str | Sequence[str | Path] | None = None, *, restarts: int = 0) -> None:
        """Run the application in the background, once for each instance, so that faults kill and pause it.

        command: a line for the shell, or a program and its arguments. It gets the same variables and placeholders as
        under `fencepost exec`. Without one, the services of the marker's `config` are started; then it returns when
        they are ready and the feeds have begun, and raises AssertionError if they fail before that.
        restarts: how often an instance that fails is started again.
        `result` stops it with SIGTERM. If it fails, the verdict is UNKNOWN. Raises InputError if it cannot be started.
        """
        __tracebackhide__ = True
        services = self.plan.deployment.services
        starts_services = command is None and bool(services[0].command.words) and not self.supervisors
        if not command and not starts_services:
            raise InputError("start: the command is empty")
        if command and len(services) > 1:
            raise InputError("start: the file has several services, so one command cannot replace theirs; leave it out")

        def supervise(configured: Command, instances: Sequence[int] = ()) -> Supervisor:
            if command:
                command_line = ShellCommand("start", command) if isinstance(command, str) else list(map(str, command))
                given = command_line.text if isinstance(command_line, ShellCommand) else command_line
                self._closing.enter_context(hiding(secrets_in_command(given, os.environ)))
                configured = configured._replace(words=command_line, directory=None)
            return self.supervise(configured._replace(restarts=restarts or configured.restarts), instances)

        if self.supervisors:
            supervise(services[0].command)
            return
        self._require_running("it starts no command")
        self.application.read_initial_ids(self._serving_commands)
        if not self.application.start(RunningServices(self.application.context(), NO_PROGRESS), supervise):
            self.assert_valid()

    def supervise(self, command: Command, instances: Sequence[int] = ()) -> Supervisor:
        """Start a command on these instances, or on all, and return the supervisor of the processes."""
        self._require_running("it starts no command")
        supervisor = self.new_supervisor(
            self.dependencies.given_to(command, self.application.setup.ports),
            instances or range(len(self.server.execution.hosts)),
        )
        self.supervisors.append(supervisor)
        supervisor.start()
        return supervisor

    def wait_until_caught_up(self, group: str | None = None, timeout: str | float = "2m") -> None:
        """Wait until the faults and feeds have ended and this group, or each, is at the end of its partitions.

        timeout: such as "30s", or seconds. If the application stalls, fails or is late, this stops the cluster and
        raises AssertionError with the verdict.
        """
        __tracebackhide__ = True
        self._require_running("there is nothing to wait for")
        timeout_us = arguments.read_time_us("timeout", timeout)
        watch = ProgressWatch(self.application.context())
        if not self.application.wait_for_feed():
            self.assert_valid()
        watch.note_fed(self.application.record().fed)
        status = watch.wait(
            group, timeout_us, has_failed=lambda: any(supervisor.failures for supervisor in self.supervisors)
        )
        if status.state is WaitingState.DONE:
            return
        self.application.give_up(Backlog(status.behind, status.is_stalled, is_demanded=True))
        self.assert_valid()
        raise AssertionError(f"the application did not catch up: {status.words}")

    def note_failures(self, failures: Iterable[str]) -> None:
        """Note how commands of the user have failed, a line each. The verdict cannot be valid then."""
        self.diagnostics.add_failures(failures)

    def _require_running(self, consequence: str) -> None:
        if self._has_ended:
            raise InputError(f"the cluster has stopped, so {consequence}")

    # --- the end ------------------------------------------------------------------------------------------------------

    def stop(self, watch: ProgressListener = NO_PROGRESS) -> None:
        """Stop the application, run the checking commands, and close the cluster's sockets."""
        if self._has_ended:
            return
        self._has_ended = True
        try:
            self.application.stop(self._serving_commands, watch)
        finally:
            self._closing.close()

    def result(self, watch: ProgressListener = NO_PROGRESS) -> ApplicationResult:
        """Stop the cluster, let it recover in virtual time, and check what the clients did. Close your own first."""
        if self.last_result is None:
            self.stop(watch)
            run_record = self._completed(self.application.record())
            recovery.finish(self.server, self.server.execution, run_record.faults)
            run_record = self.application.with_traced_input(run_record)
            self.last_result = check_application(self.server.execution, run_record, self.server.lag, watch)
        return self.last_result

    def result_so_far(self) -> ApplicationResult:
        """Check a replay of the run in which the application is stopped now. Raises InputError if it has stopped.

        The checking commands and the comparison with a baseline need the real end, so it is never valid with those.
        """
        self._require_running("it has no verdict so far")
        if not self.server.execution.is_simulated:
            raise InputError("a run on real brokers has its verdict only at the end")
        with self.server.locked() as running:
            run_record = self._completed(self.application.record_as_if_stopped(running))
            snapshot = ending.Snapshot(running)
        if self.application.checks or self.plan.baseline is not None:
            run_record = run_record.with_gaps(
                Gap(GapKind.UNFINISHED, "the checking commands and the baseline count only at the end")
            )
        replay = snapshot.replay()
        recovery.finish(self.server, replay, run_record.faults)
        return check_application(replay, run_record, self.server.lag)

    def assert_valid(self) -> None:
        """Raise AssertionError unless `result` is valid. The message has the violations and the stored run."""
        __tracebackhide__ = True
        result = self.result()
        if result.verdict != "valid":
            result.store(self.store, "live", self.keeps_records, os.environ.get("PYTEST_CURRENT_TEST", ""))
            raise AssertionError(result.words())

    def _completed(self, run_record: LiveClusterRecord) -> LiveClusterRecord:
        """Add the cluster's own notes and reasons for UNKNOWN to a run's record. Subclasses add their clock."""
        run_record = run_record.with_gaps(*(Gap(GapKind.NOT_CHECKED, why) for why in self.gaps + self.unknown_topics))
        run_record = ending.with_gap_if_not_connected(self.server, run_record, self.has_processes)
        if self.refusal is not None:
            run_record = run_record.with_gaps(Gap(GapKind.FAULT_MISSED, self.refusal))
        run_record = ending.with_gap_if_cluster_was_late(self.server, run_record)
        unused = [*self.plan.deployment.unreplaced(self.variables), *feed_notes(run_record.setup.feeds), *self.remarks]
        return replace(run_record, notes=(*run_record.notes, *self.registry.notes(), *unused))


class DeployedCluster(LiveCluster):
    """A `LiveCluster` that is built from a `LiveClusterPlan` instead of from keyword arguments."""

    def __init__(self, plan: LiveClusterPlan) -> None:
        self._set_up(plan)
