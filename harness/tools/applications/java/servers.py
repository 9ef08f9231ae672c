"""Whole Kafka in a JVM, as the real servers behind the stand-ins of `real_brokers`.

The *bridge* (`network/Bridge.java`) has the connections of which this process has one end. Its reports, and the exits
of the user's processes, wait until `deliver` is called. So they never interrupt a step of the simulation.
"""

from base64 import b64decode, b64encode
from collections import deque
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import replace
from itertools import count
from typing import Any

from fencepost.checkers.core.findings import Result
from fencepost.harness.engines.kafka.classes import class_path_for
from fencepost.harness.engines.kafka.cluster import VirtualCluster
from fencepost.harness.engines.kafka.jvm.virtual_jvm import Exited, Message, Said, VirtualJvm
from fencepost.harness.engines.kafka.jvms import Agent, borrowed_jvm, heap_mb_for, options_for
from fencepost.harness.engines.kafka.run import file_system_of, history_of_servers
from fencepost.harness.engines.kafka.setup import VirtualSetup
from fencepost.harness.engines.servers.execution import logs_of
from fencepost.harness.engines.servers.kafka_servers import BROKER_PORT
from fencepost.harness.results.runs.result import check_events
from fencepost.harness.results.violations.reported import earliest_first
from fencepost.harness.runtime.progress_listener import NO_PROGRESS
from fencepost.harness.spec.further_settings import FurtherSettings
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.whole_kafka import WholeKafka
from fencepost.harness.tools.applications.real_brokers.keeper import KeeperStatus, exit_words
from fencepost.harness.wire.spec import WireSpec
from fencepost.histories.event import FAULT, Event
from fencepost.histories.text.durations import seconds
from fencepost.histories.vocabulary import NodeStopped

#: The brokers see all requests of the programs come from this host.
_RELAY_HOST = 65_005
_LENGTH_BYTES = 4
#: Each process of a program gets this much more heap. Scenarios add instances, which must not need another JVM.
_PROCESS_HEAP_MB, _LEAST_PROCESSES = 256, 4

#: Lets so many seconds pass, or less if the condition holds.
Wait = Callable[[float, Callable[[], bool]], None]


class _BridgedCluster(VirtualCluster):
    """Whole Kafka, which keeps in `reports` what the bridge and the hosts of the programs have sent."""

    def __init__(self, setup: VirtualSetup, jvm: VirtualJvm, class_path: str) -> None:
        self.reports: deque[Said | Exited] = deque()
        super().__init__(setup, jvm, class_path)

    def _receive(self, message: Message) -> None:
        if isinstance(message, Said | Exited) and (message.host == _RELAY_HOST or message.host in self.client_ids):
            self.reports.append(message)
        else:
            super()._receive(message)


class BrokerLine:
    """A connection to a broker in the JVM.

    on_change: is called when a response has arrived, or the broker has closed the connection.
    answers: the responses that were not taken yet, without their lengths.
    """

    def __init__(self, servers: WholeKafkaServers, number: int, timeout_s: float) -> None:
        self._servers, self._number, self._timeout_s = servers, number, timeout_s
        self._unread = bytearray()
        self.answers: deque[bytes] = deque()
        self.is_closed = False
        self.on_change: Callable[[], object] = bool

    def send_raw(self, data: bytes) -> None:
        """Send a request with its length."""
        self._servers.send(self._number, data)

    def raw_answer(self) -> bytes:
        """Let virtual time pass until a response is there, and return it. Raises OSError."""
        self._servers.wait(self._timeout_s, lambda: bool(self.answers) or self.is_closed)
        if not self.answers:
            raise ConnectionError("the connection was closed" if self.is_closed else "timed out")
        return self.answers.popleft()

    def close(self) -> None:
        """Close the connection. What was sent still arrives."""
        self._servers.send(self._number, None)

    def take(self, data: bytes | None) -> None:
        """Take bytes from the broker, or None at the end of the connection."""
        self.is_closed |= data is None
        unread = self._unread
        unread += data or b""
        while len(unread) >= (end := _LENGTH_BYTES + int.from_bytes(unread[:_LENGTH_BYTES])):
            self.answers.append(bytes(unread[_LENGTH_BYTES:end]))
            del unread[:end]
        self.on_change()


class WholeKafkaServers:
    """Starts whole Kafka in a JVM, which `close` hands back. Implements `stand_ins.Servers`. Raises FencepostError.

    edition: identifies the programs' classes, which a JVM keeps from one run to the next.
    receivers: by the number of a connection, what gets its bytes, and None at its end.
    on_program: gets each other report about a host of the programs.
    wait: lets virtual time pass.
    """

    wait: Wait

    def __init__(self, spec: WireSpec, kafka: WholeKafka, edition: str) -> None:
        run = _spec_of_servers(spec, kafka)
        setup, class_path, options = VirtualSetup(run), class_path_for(run), options_for(kafka.inspection)
        self.release, self.unsupported = kafka.release, dict[str, str]()
        self.receivers: dict[int, Callable[[bytes | None], None]] = {}
        self.on_program: Callable[[Said | Exited], object] = bool
        self._numbers, self._exits = count(-1, -1), list[str]()
        agent = Agent(options, edition=edition)
        heap_mb = heap_mb_for(setup) + max(run.shape.clients, _LEAST_PROCESSES) * _PROCESS_HEAP_MB
        may_cache = kafka.inspection.debug_port is None
        with ExitStack() as self._borrowed:
            self.jvm = self._borrowed.enter_context(borrowed_jvm(class_path, bool(options), agent, heap_mb, may_cache))
            self.jvm.begin(run.seed, file_system_of(run))
            self._kafka = _BridgedCluster(setup, self.jvm, class_path)
            self._kafka.recorder.subscribe(self._note_exit)
            self._kafka.start()
            self._kafka.clock.begin()
            self._borrowed = self._borrowed.pop_all()

    def close(self) -> None:
        """End the run in the JVM."""
        self._borrowed.close()

    @property
    def doubts(self) -> list[str]:
        """Why the run has ended early and cannot be trusted. The JVM then stands still."""
        return self._kafka.doubts

    def distrust(self, why: str) -> None:
        """End the run."""
        self._kafka.distrust(why)

    # --- time ---------------------------------------------------------------------------------------------------------

    def run(self, until_us: int) -> int:
        """Let the JVM run up to this time, or until there is a report. Return the time that it has reached."""
        clock, reports = self._kafka.clock, self._kafka.reports
        if not self.doubts:
            clock.sleep(until_us - clock.elapsed_us, until=reports.__len__)
        return until_us if self.doubts else clock.elapsed_us

    def wall_us(self) -> int:
        """Return what the programs' wall clocks show."""
        return self._kafka.clock.wall_us()

    def monotonic_s(self) -> float:
        return self._kafka.clock.elapsed_us / 1_000_000

    def sleep(self, time_s: float) -> None:
        self.wait(time_s, bool)

    # --- connections --------------------------------------------------------------------------------------------------

    def connect(self, broker: int, timeout_s: float) -> BrokerLine:
        line = BrokerLine(self, number := next(self._numbers), timeout_s)
        self.receivers[number] = line.take
        self.jvm.bridge("open", number, _RELAY_HOST, broker, BROKER_PORT)
        return line

    def send(self, number: int, data: bytes | None) -> None:
        """Send bytes on a connection of the bridge, or close it with None."""
        if data is None:
            self.receivers.pop(number, None)
            self.jvm.bridge("close", number)
        else:
            self.jvm.bridge("data", number, b64encode(data).decode())

    def deliver(self) -> None:
        """Pass on the reports so far."""
        while self._kafka.reports:
            report = self._kafka.reports.popleft()
            match report.text.split(" ") if isinstance(report, Said) else ():
                case "data", number, data:
                    self.receivers.get(int(number), bool)(b64decode(data))
                case "close", number:
                    self.receivers.pop(int(number), bool)(None)
                case _:
                    self.on_program(report)

    # --- faults, and Kafka's own rules --------------------------------------------------------------------------------

    def cannot(self, kind: str, node_id: int | None) -> str | None:
        """Return why whole Kafka does not have this kind of fault at this node, or None."""
        return self._kafka.cannot(kind, node_id)

    def order(self, method: str, *arguments: Any) -> None:
        if not self.doubts:
            getattr(self._kafka, method)(*arguments)

    def status(self) -> KeeperStatus:
        if self.doubts:
            raise EOFError(self.doubts[0])
        return KeeperStatus(self._kafka.roles(), self._exits)

    def _note_exit(self, event: Event) -> None:
        if isinstance(event, NodeStopped) and event.exit_code is not None:
            self._exits.append(exit_words(event))

    def copy_fault(self, event: Event) -> None:
        """Copy an event of the application's history to that of the servers, if it is a fault."""
        if event.type == FAULT:
            self._kafka.recorder.fault(event.time_us, event.f, event.node, event.value, event.error)

    def broken_rules(self, spec: RunSpec, fired_faults: list[int]) -> list[str]:
        """End the servers, and return why they may be at fault, if so. spec: has the run's faults."""
        self._kafka.points.faults, self._kafka.fired_faults = spec.schedule, fired_faults
        header, events = history_of_servers(self._kafka, self._kafka.setup.spec.with_schedule(spec.schedule))
        return doubts_about_kafka(self.release, check_events(header, events, NO_PROGRESS))

    def logs(self) -> dict[str, str]:
        """Return the logs of the servers, by the names of their files."""
        return logs_of(self._kafka)


def doubts_about_kafka(release: str, results: list[Result]) -> list[str]:
    """Return a sentence for each rule that the servers have broken, and for each of their checkers that has crashed."""
    first: dict[str, str] = {}
    for _, violation in earliest_first(results):
        when = f"Kafka {release} itself broke {violation.rule} at {seconds(violation.time_us)}"
        first.setdefault(violation.rule, f"{when}, so the program cannot be checked: {violation.message}")
    crashes = (f"Kafka's own rules were not checked: {result.notes[0]}" for result in results if result.crashed)
    return [*first.values(), *crashes]


def _spec_of_servers(spec: WireSpec, kafka: WholeKafka) -> RunSpec:
    """Unlike Fencepost's own clients, programs count on topics that are created at their first use."""
    settings = FurtherSettings(servers={"auto.create.topics.enable": "true", **spec.properties})
    return replace(spec.run, faults=[], further=spec.run.further | settings).on_whole_kafka(kafka)
