"""A simulated cluster that real Kafka clients connect to, with its faults and the verdict about those clients."""

import contextlib
import copy
import re
import secrets
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, Self

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.suite.conclusion import injected_faults
from fencepost.harness.application import arguments
from fencepost.harness.application.arguments import typed_fault
from fencepost.harness.application.checking_commands import CheckingCommands
from fencepost.harness.application.cluster_server import ClusterServer
from fencepost.harness.application.control import SkippedFaultError, routes_of
from fencepost.harness.application.control_port import ControlPort
from fencepost.harness.application.course import Course, Outputs
from fencepost.harness.application.instances import RUN_DIR, Command, RealSupervisor, Supervisor
from fencepost.harness.application.output_tail import LINES
from fencepost.harness.application.profile import timeouts_us_of
from fencepost.harness.application.scenarios import SCENARIOS, Layout, Occurrence
from fencepost.harness.application.security import GivenUsers, Security, read_users, why_shut_out
from fencepost.harness.application.topic_access import Data, Headers, Record, Writer, new_record, read_topic
from fencepost.harness.application.verdict import ApplicationResult, check_application
from fencepost.harness.application.watch import ProgressWatch
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.runtime.shell import ShellCommand
from fencepost.harness.schedules.schedule_file import asked
from fencepost.harness.schedules.stored_schedule import is_generated
from fencepost.harness.simulation.recovered import has_recovered
from fencepost.harness.simulation.spec import check_shape
from fencepost.harness.wire.contents import ContentSpec
from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.recording import Kind
from fencepost.harness.wire.server import LOOPBACK, WireServer
from fencepost.harness.wire.spec import WireSpec, wire_spec
from fencepost.histories.durations import duration, rough_duration
from fencepost.histories.errors import InputError
from fencepost.histories.suggestions import did_you_mean
from fencepost.histories.vocabulary import Injected, LeaderStart
from fencepost.model.bugs.catalogue import composer_with
from fencepost.nemesis.kinds import KINDS

#: The time between two looks at the application's progress.
WATCH_S = 0.25
#: The simulation may stand still for this long at once, and for this share of the run. Clients' timers go on meanwhile.
_MAX_STALL_US, _MAX_STALLED_SHARE = 2_000_000, 0.25
#: What the clients sent last arrives within this time.
_DRAIN_US = 100_000
#: A rebalance can wait for a dead member until max.poll.interval.ms, by default 5 minutes.
_RECOVERY_STEP_US, _MAX_RECOVERY_US = 500_000, 360_000_000
_MOST_INSTANCES = 32


class LiveCluster:
    """Use it as a context manager, or through the pytest fixture `live_cluster`.

    topics: `name`, `name:partitions` or `name:partitions:replicas`; or a mapping from names to partitions.
    properties, topic_config: settings of the brokers and of these topics. bugs: known bugs to switch on.
    server_properties: a broker's file, for the settings that `properties` lacks. `remarks` says what is not used.
    instances: the number of application instances. Each has its own host in the simulated network.
    pipelines: `inputs:outputs`. key: where their records have an id: key, value, header:NAME or json:FIELD.
    expect: each, baseline or final. The last two compare with `baseline`: `result().outputs()` of a cluster that had
    the same `expect` and no faults.
    allow: what is accepted: losses, duplicates, reordering or skips; `duplicates:TOPIC` for one topic.
    recover_within: the time for progress after the faults, such as "30s". By default it follows the clients' timeouts.
    verify, input_ids, output_ids: command lines, as for `fencepost exec`. timeout: how long each may run.
    store: where `assert_valid` stores a run that is not valid. records: store what the clients sent, for a replay.
    host, port, advertised_host, controllers, zookeepers, combined, strict, first_broker_id: as for `fencepost cluster`.
    users: a mapping from names to passwords, or texts as for `--user`. With any, clients must log in with SASL.
    tls: clients must use TLS, and trust `ca_file`. client_certs: they must also show `client_cert_file`.
    directory: the value of FENCEPOST_RUN_DIR for the commands.
    Raises InputError if an argument is invalid, or if the cluster cannot listen.
    """

    def __init__(
        self,
        topics: Iterable[str] | Mapping[str, int] = (),
        *,
        seed: int = 1,
        mode: str = "kraft",
        brokers: int = 3,
        properties: Mapping[str, object] | None = None,
        topic_config: Mapping[str, object] | None = None,
        bugs: Iterable[str] = (),
        instances: int = 1,
        pipelines: Iterable[str] = (),
        key: str = "key",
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
    ) -> None:
        if mode not in ("kraft", "zk") or not 1 <= instances <= _MOST_INSTANCES:
            raise InputError(f"the mode must be kraft or zk, and the instances must be 1 to {_MOST_INSTANCES}")
        self.course = Course(
            list(map(arguments.read_pipeline, arguments.several(pipelines))),
            expect,
            baseline,
            arguments.read_allowances(allow),
            None if recover_within is None else arguments.read_time_us("--recover-within", recover_within),
        )
        #: What the commands get in their environment, beside the address.
        self.variables = {} if directory is None else {RUN_DIR: str(directory)}
        self._commands = CheckingCommands(
            _shell("--verify", verify),
            _shell("--input-ids", input_ids),
            _shell("--output-ids", output_ids),
            arguments.read_time_us("--timeout", timeout) / 1_000_000,
            self.variables,
        )
        arguments.check_combination(self.course, self._commands)
        if isinstance(topics, Mapping):
            topics = [f"{name}:{partitions}" for name, partitions in topics.items()]
        from_file, self.remarks = arguments.read_broker_file(server_properties, mode)
        settings, configs = from_file | arguments.as_texts(properties), arguments.as_texts(topic_config)
        first_topics = [arguments.read_topic_argument(text, configs) for text in arguments.several(topics)]
        spec = wire_spec(
            seed,
            brokers=brokers,
            instances=instances,
            mode=mode,
            properties=settings,
            topics=first_topics,
            first_broker_id=first_broker_id,
        )
        shape = replace(spec.run.shape, controllers=controllers, zookeepers=zookeepers, combined=combined)
        check_shape(shape, "the cluster")
        composer_with(bugs := tuple(arguments.several(bugs)), mode)
        related = (topic for pipeline in self.course.pipelines for side in pipeline for topic in side.split(","))
        contents = ContentSpec(secrets.token_hex(16), key, tuple(filter(None, related)), has_bodies=True)
        run = replace(spec.run, bugs=bugs, shape=shape, excuses=not strict)
        users = read_users(users)
        spec = replace(spec, run=run, contents=contents, users=users.passwords)
        self.server = self._new_server(spec, host, port, advertised_host)
        with contextlib.ExitStack() as opened:
            opened.callback(self.server.stop)
            self.security = Security(users, tls, client_certs, (host, advertised_host or host))
            opened.callback(self.security.close)
            self._control = ControlPort(routes_of(self, self.server.locked))
            opened.callback(self._control.close)
            self._closing = opened.pop_all()
        self.server.authority = self.security.authority
        self.variables |= self.security.variables
        if self.server.is_real_time:
            self.variables["FENCEPOST_CONTROL_URL"] = self.control_url
        self.store, self.keeps_records = Path(store), records
        #: The caller's reasons why the run cannot be valid.
        self.gaps: list[str] = []
        #: What `result` has returned, if it was called.
        self.last_result: ApplicationResult | None = None
        self._earlier_requests = self.server.execution.gateway.application_requests()
        self._writer = Writer(self.server)
        self._supervisors: list[Supervisor] = []
        self._has_ended = False

    def _new_server(self, spec: WireSpec, host: str, port: int, advertised_host: str | None) -> ClusterServer:
        return WireServer(spec, host, port, advertised_host)

    def new_supervisor(self, command: Command, instances: int) -> Supervisor:
        """Return a supervisor for the first instances, not yet started."""
        return RealSupervisor(self.server, command, instances, self.variables)

    def _serving_commands(self) -> contextlib.AbstractContextManager[str]:
        """Return a context with the bootstrap servers for the checking commands."""
        return contextlib.nullcontext(self.bootstrap_servers)

    def __enter__(self) -> Self:
        self.server.start()
        self._control.start()
        return self

    def __exit__(self, error_type: type[BaseException] | None, *_: object) -> None:
        if error_type is not None and self._commands and not self._has_ended:
            self.course.gaps.append(Gap(GapKind.UNFINISHED, "an exception ended the run before its checks"))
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
    def control_url(self) -> str:
        """The address of the control port, with its token."""
        return self._control.url

    @property
    def has_processes(self) -> bool:
        """Whether an application was started, so that faults can kill it."""
        return bool(self._supervisors)

    @property
    def has_unchecked_faults(self) -> bool:
        """Whether there are faults, commands or pipelines, and neither `result` nor `assert_valid` has been called."""
        has_faults = len(self.server.execution.spec.faults or ()) > len(self.course.refused)
        return self.last_result is None and any((has_faults, self._commands, self._supervisors, self.course.pipelines))

    @property
    def refusal(self) -> str | None:
        """Why a scenario cannot work: it kills a process, and none was started."""
        for name, _ in self.course.scenarios:
            if SCENARIOS[name].kills and not self._supervisors:
                return f"the scenario {name} has nothing to kill: run the application with live_cluster.start(command)"
        return None

    def servers_of(self, instance: int) -> str:
        """Return the value of bootstrap.servers for an instance, counted from 0."""
        return self.server.bootstrap_servers(instance)

    # --- faults -------------------------------------------------------------------------------------------------------

    def inject(self, *faults: str | Mapping[str, Any] | Occurrence) -> None:
        """Add faults. Each must happen, or the verdict is UNKNOWN. Raises InputError, also if one is skipped at once.

        A fault is the name of a scenario (`"lost-ack"`), a line (`"kill leader orders-0 for 3s"`), or an object as in a
        schedule file, whose times count from now.
        """
        self._require_running("it takes no more faults")
        if faults and self.course.expect != "each" and self.course.baseline is None:
            raise InputError(
                f"expect={self.course.expect!r} with faults needs baseline=: the result().outputs() of a "
                "cluster without faults"
            )
        with self.server.locked() as execution:
            first, added, scenarios = len(execution.spec.faults or ()), list[dict[str, Any]](), []
            for given in faults:
                fault = Occurrence(given) if isinstance(given, str) and given in SCENARIOS else given
                begin = first + len(added)
                added += self._faults_of(fault, f"{begin}:")
                if isinstance(fault, Occurrence):
                    scenarios.append((fault.name, range(begin, first + len(added))))
                    self.course.is_seeded |= fault.number > 1
            self.course.is_seeded |= is_generated(added)
            self.course.faults_from_us = self.course.faults_from_us or execution.cluster.now_us
            seen = len(execution.recorder.events)
            try:
                execution.inject(asked(added))
            except InputError as error:
                # The places in the whole schedule mean nothing to a caller with one fault.
                text = re.sub(r"^the faults: fault \d+: ", "", str(error)) if len(faults) == 1 else str(error)
                raise InputError(text) from None
            self.course.scenarios += scenarios
        with self.server.locked() as execution:
            for event in execution.recorder.events[seen:]:
                if isinstance(event, Injected) and event.error and event.fault is not None and event.fault >= first:
                    self.course.refused.add(event.fault)
                    others = "; the other faults were accepted" * (len(faults) > 1)
                    raise SkippedFaultError(f"{event.f} was not injected: {event.error}{others}")

    def _faults_of(self, fault: str | Mapping[str, Any] | Occurrence, prefix: str) -> list[dict[str, Any]]:
        if isinstance(fault, Mapping):
            return [{**({} if fault.keys() & {"at", "at_us", "at_point"} else {"at": "0s"}), **fault}]
        if isinstance(fault, Occurrence):
            execution, pipelines = self.server.execution, self.course.pipelines
            if len(execution.hosts) < SCENARIOS[fault.name].instances:
                raise InputError(f"{fault.name}: this scenario needs {SCENARIOS[fault.name].instances} instances")
            hosts, output = [host.node_id for host in execution.hosts], pipelines[0][1] if pipelines else None
            timeout_us = max(timeouts_us_of(execution.recorder.events), default=None)
            return fault.faults(Layout(execution.cluster.brokers, hosts, output, prefix, timeout_us))
        if not isinstance(fault, str):
            raise InputError(f"{fault!r:.60}: a fault is a text or an object; give several as separate arguments")
        kind = next(iter(fault.split()), "")
        if kind and kind not in KINDS:
            raise InputError(
                f"{kind!r:.60}: there is no such scenario or kind of fault; "
                f"{did_you_mean(kind, [*SCENARIOS, *KINDS], listed_by='fencepost faults')}"
            )
        return [typed_fault(fault)]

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
        """Like `produce`, in batches. records: values, (key, value) pairs, or a mapping from keys to values."""
        self._require_running("it takes no more records")
        if isinstance(records, str | bytes):
            raise InputError("produce_many takes a list of records; use produce for one")
        given = records.items() if isinstance(records, Mapping) else records
        self._writer.write(
            topic, [new_record(*one) if isinstance(one, tuple) else new_record(None, one) for one in given], partition
        )

    def records(self, topic: str) -> list[Record]:
        """Return the committed records, partition after partition; none if the topic does not exist yet.

        Each has `key`, `value`, `headers`, `partition` and `offset`. Raises InputError if a leader stays missing.
        """
        if self._has_ended:
            self._recover(self.server.execution)
        return read_topic(self.server, topic)

    # --- the application ----------------------------------------------------------------------------------------------

    def end_setup(self) -> None:
        """Note that the requests so far were not those of the application."""
        self._check_before()
        with self.server.locked() as execution:
            self._earlier_requests = execution.gateway.application_requests()
            self.course.first_event = len(execution.recorder.events)

    def _check_before(self) -> None:
        if self._commands.input_ids or self._commands.output_ids:
            with self._serving_commands() as servers:
                self._commands.run_before(self.course, servers)

    def start(self, command: str | Sequence[str | Path], *, restarts: int = 0) -> None:
        """Run the application in the background, once for each instance, so that faults kill and pause it.

        command: a line for the shell, or a program and its arguments. It gets the same variables and placeholders as
        under `fencepost exec`. restarts: how often an instance that fails is started again.
        `result` stops it with SIGTERM. If it fails, the verdict is UNKNOWN. Raises InputError if it cannot be started.
        """
        if not command:
            raise InputError("start: the command is empty")
        if not self._supervisors:
            self._check_before()
        words = ShellCommand("start", command) if isinstance(command, str) else list(map(str, command))
        self.supervise(Command(words, restarts=restarts))

    def supervise(self, command: Command) -> Supervisor:
        """Like `start`, and return the supervisor of the processes."""
        self._require_running("it starts no command")
        supervisor = self.new_supervisor(command, len(self.server.execution.hosts))
        self._supervisors.append(supervisor)
        supervisor.start()
        return supervisor

    def wait_until_caught_up(self, group: str | None = None, timeout: str | float = "2m") -> None:
        """Wait until the faults have ended and this group, or each, has reached the end of its partitions.

        timeout: such as "30s", or seconds. If the application stalls, fails or is late, this stops the cluster and
        raises AssertionError with the verdict.
        """
        __tracebackhide__ = True
        self._require_running("there is nothing to wait for")
        timeout_us, watch = arguments.read_time_us("timeout", timeout), ProgressWatch(self.server, self.course)
        deadline = self.server.monotonic_s() + timeout_us / 1_000_000
        while not (status := watch.status(group)).is_caught_up:
            if status.is_stalled or self.server.error is not None or any(one.failures for one in self._supervisors):
                break
            if self.server.monotonic_s() > deadline:
                late = f"the application had not caught up after {duration(timeout_us)}: {status.words}"
                self.course.gaps.append(Gap(GapKind.UNFINISHED, late))
                break
            self.server.sleep(WATCH_S)
        else:
            return
        self.course.must_catch_up = True
        self.assert_valid()
        raise AssertionError(f"the application did not catch up: {status.words}")

    def note_failures(self, failures: Iterable[str]) -> None:
        """Note how commands of the user have failed, a line each. The verdict cannot be valid then."""
        self.course.note_failures(failures)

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
            self._stop_application()
            is_complete = all(gap.kind == GapKind.FAULT_MISSED for gap in self.course.gaps)
            if self._commands and is_complete and self.server.error is None and self._recover_while_serving():
                watch.begin("running the checking commands")
                with self._serving_commands() as servers:
                    self._commands.run_after(self.course, servers)
            else:
                self.course.input_ids = None
        finally:
            self._closing.close()

    def result(self, watch: ProgressListener = NO_PROGRESS) -> ApplicationResult:
        """Stop the cluster, let it recover in virtual time, and check what the clients did. Close your own first."""
        if self.last_result is None:
            self.stop(watch)
            self.course.gaps += self._wire_gaps(self.course)
            self._recover(self.server.execution)
            self.last_result = check_application(self.server.execution, self.course, self.server.lag, watch)
        return self.last_result

    def result_so_far(self) -> ApplicationResult:
        """Check a replay of the run in which the application is stopped now. Raises InputError if it has stopped.

        The checking commands and the comparison with a baseline need the real end, so it is never valid with those.
        """
        self._require_running("it has no verdict so far")
        with self.server.locked() as running:
            recording, context = running.recording, running.context
            course = copy.deepcopy(replace(self.course, input_ids=None, baseline=None, must_catch_up=False))
            course.ended_us, course.was_stopped = running.cluster.now_us, True
            self._note_requests(course, running)
            course.gaps += self._wire_gaps(course)
            for supervisor in self._supervisors:
                self._note_processes(course, supervisor)
            at_sockets = context.gaps.copy(), context.refused.copy(), context.shut_out.copy()
        if self._commands or self.course.baseline is not None:
            course.gaps.append(Gap(GapKind.UNFINISHED, "the checking commands and the baseline count only at the end"))
        replay = WireExecution.replaying(recording)
        replay.run_until(course.ended_us)
        replay.context.gaps, replay.gateway.refused, replay.context.shut_out = at_sockets
        self._recover(replay)
        return check_application(replay, course, self.server.lag)

    def assert_valid(self) -> None:
        """Raise AssertionError unless `result` is valid. The message has the violations and the stored run."""
        __tracebackhide__ = True
        result = self.result()
        if result.verdict != "valid":
            result.store(self.store, "live", self.keeps_records)
            raise AssertionError(result.words())

    def _stop_application(self) -> None:
        course, supervisors = self.course, self._supervisors
        if supervisors:
            with self.server.locked() as execution:
                course.ended_us = execution.cluster.now_us
            course.was_stopped = not all(supervisor.has_ended for supervisor in supervisors)
            if (share := max(supervisor.starved_share for supervisor in supervisors)) > _MAX_STALLED_SHARE:
                course.doubt = f"it waited for a CPU for {share:.0%} of its time; run it again with less load"
        with contextlib.ExitStack() as closing:
            for supervisor in supervisors:
                closing.callback(supervisor.close)
        for supervisor in supervisors:
            self._note_processes(course, supervisor)
            course.output = [*course.output, *supervisor.output][-LINES:]
        if supervisors or self._commands:
            self.server.sleep(_DRAIN_US / 1_000_000)  # the last requests may still be in the sockets
        with self.server.locked() as execution:
            self._note_requests(course, execution)

    def _note_processes(self, course: Course, supervisor: Supervisor) -> None:
        has_asked = "requested_faults" in self.server.execution.header
        course.note_failures(supervisor.failures)
        course.gaps += [Gap(GapKind.FAULT_MISSED, message) for message in supervisor.missed if has_asked]
        course.restarts += supervisor.restarts

    def _note_requests(self, course: Course, execution: WireExecution) -> None:
        course.doubt = course.doubt or self._unavailable()
        course.used_apis = set(execution.gateway.application_requests() - self._earlier_requests)

    @property
    def _aftermath_us(self) -> int:
        return max([_DRAIN_US, *(SCENARIOS[name].aftermath_us for name, _ in self.course.scenarios)])

    def _recover_while_serving(self) -> bool:
        """End the faults, and skip the time until the cluster has recovered. Return whether it has."""
        self.server.skip(self._aftermath_us)
        self.server.end_faults()
        for _ in range(_MAX_RECOVERY_US // _RECOVERY_STEP_US):
            self.server.skip(_RECOVERY_STEP_US)
            with self.server.locked() as execution:
                self.course.last_event = len(execution.recorder.events)
                if has_recovered(execution.cluster.describe(), execution.injector.outside()):
                    return True
        self.course.gaps.append(Gap(GapKind.NOT_CHECKED, "the cluster did not recover, so no checking command was run"))
        return False

    def _recover(self, execution: WireExecution) -> None:
        if self.server.error is None and not execution.is_over:
            execution.run_until(execution.cluster.now_us + self._aftermath_us)
            if execution.injector.outside():  # without that broker, a high watermark may hide acknowledged records
                execution.take(Kind.END_FAULTS)
            execution.finish()

    def _unavailable(self) -> str | None:
        """Return which partition cannot work without the brokers that stay down, if there is one."""
        execution = self.server.execution
        gone = set(execution.injector.outside())
        leaders = {event.key: event for event in execution.recorder.events if gone and isinstance(event, LeaderStart)}
        for key, last in leaders.items():
            if last.node in gone or len(set(last.replicas) - gone) < (last.min_isr or 1):
                return f"{key} has too few replicas without the broker that stays down"
        return None

    def _wire_gaps(self, course: Course) -> list[Gap]:
        execution, lag = self.server.execution, self.server.lag
        gaps = [Gap(GapKind.NOT_CHECKED, gap) for gap in self.gaps]
        if (why := why_shut_out(execution, course.used_apis)) is not None:
            gaps.append(Gap(GapKind.NOT_CHECKED, f"the application could not connect: {why}"))
        elif not course.used_apis:
            refused = "".join(f" (a connection was closed: {why})" for why in list(execution.gateway.refused)[:1])
            advice = "it must use the cluster's bootstrap servers"
            gaps.append(Gap(GapKind.NOT_CHECKED, f"the application never connected{refused}; {advice}"))
        if self.refusal is not None:
            gaps.append(Gap(GapKind.FAULT_MISSED, self.refusal))
        elif not any(supervisor.kills for supervisor in self._supervisors):
            injected = injected_faults(execution.recorder.events)
            gaps += [
                Gap(GapKind.FAULT_MISSED, f"the scenario {name} killed nothing: no started process was running")
                for name, indexes in course.scenarios
                if SCENARIOS[name].kills and indexes[0] in injected
            ]
        elapsed_us = (course.ended_us or execution.cluster.now_us) - execution.ready_us + lag.skipped_us
        if lag.max_us > _MAX_STALL_US or lag.skipped_us > max(_MAX_STALL_US, _MAX_STALLED_SHARE * elapsed_us):
            stall = f"the cluster stood still for {rough_duration(lag.skipped_us)}; run it again with less load"
            course.doubt = f"the machine was too slow to keep time: {stall}"
            gaps.append(Gap(GapKind.ENVIRONMENT, course.doubt))
        return gaps


def _shell(option: str, text: str | None) -> ShellCommand | None:
    return None if text is None else ShellCommand(option, text)
