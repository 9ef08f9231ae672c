"""Connects the sockets of Java programs to the simulated network, and runs both in lockstep."""

from base64 import b64decode
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Protocol

from fencepost.harness.engines.kafka.jvm.virtual_jvm import Exited, Said
from fencepost.harness.tools.applications.java.execution import JavaExecution
from fencepost.harness.tools.applications.virtual.guest import channel
from fencepost.harness.tools.applications.virtual.server import VirtualServer
from fencepost.harness.wire.recording import Kind

_SURVEY_S, _LONGEST_LOOKS_S = 0.5, 60
#: The default of most programs' bootstrap.servers. It leads to a live broker.
_LOCAL_BROKER = (f"localhost:{channel.BROKER_PORT}", f"127.0.0.1:{channel.BROKER_PORT}")


class ProgramHost(Protocol):
    """Takes what the process of an instance does."""

    def printed(self, data: bytes) -> None: ...

    def exited(self, code: int) -> None: ...

    def redirected(self, address: str) -> str:
        """Return the HOST:PORT that a connection to this one is to reach."""


class JavaServer(VirtualServer):
    """A `VirtualServer` whose programs and brokers are in a JVM.

    programs: by the node id of its host, the last process of each instance.
    """

    def __init__(self, execution: JavaExecution) -> None:
        self._java, self.kafka = execution, execution.cluster.real
        super().__init__(execution)
        self.programs: dict[int, ProgramHost] = {}
        self.kafka.wait, self.kafka.on_program = self.sleep, self._on_program
        self._looks = 0
        self._survey = self.in_background(self._watch)

    def time_ms(self) -> int:
        return self.kafka.wall_us() // 1_000

    def stop(self) -> None:
        self._java.relay.is_open = False
        self._survey.join()
        super().stop()

    def await_logs(self) -> None:
        """Let time pass until the copies of the brokers' logs have all that was written so far."""
        looks = self._looks + 2  # the one that is under way may have read a partition already
        self.sleep(_LONGEST_LOOKS_S, until=lambda: self._looks >= looks)

    def _watch(self) -> None:
        with suppress(EOFError):  # the supervisors report why
            while self._java.relay.is_open:
                self._java.look()
                self._looks += 1
                self.sleep(_SURVEY_S)

    def _run_cluster(self, end_us: int) -> None:
        self._java.cluster.step(end_us)
        if self.kafka.doubts:
            self.disturb()

    def _on_program(self, report: Said | Exited) -> None:
        program = self.programs[report.host]
        if isinstance(report, Exited):
            program.exited(report.code)
            return
        match report.text.split(" "):
            case "printed", _, data:
                program.printed(b64decode(data))
            case "connect", number, port, caller, name:
                self._connect(report.host, int(number), f"{name}:{port}", caller)

    def _connect(self, host: int, own: int, address: str, caller: str) -> None:
        """Answer a program's attempt to connect. own: the bridge's number for it."""
        cluster, reached = self.execution.cluster, self.programs[host].redirected(address)
        brokers = dict.fromkeys(_LOCAL_BROKER, self._any_broker) | {
            f"{channel.BROKER_HOST.format(broker)}:{channel.BROKER_PORT}": broker
            for broker in (*cluster.brokers, self._any_broker)
        }
        if reached not in brokers:
            self.kafka.distrust(f"{caller} tried to connect to {address:.200}, which is not a broker of the run")
            return
        to_program: Callable[[bytes | None], None] = partial(self.kafka.send, own)
        if (number := self._open(cluster.client_ids.index(host), brokers[reached], to_program)) is None:
            to_program(None)
        else:
            self.kafka.receivers[own] = partial(self._take, number)
            self.kafka.jvm.bridge("accept", own)

    def _take(self, number: int, data: bytes | None) -> None:
        if number not in self._owners:
            return
        if data is None:
            self._close(number)
        else:
            self.execution.take(Kind.DATA, number, data)
