"""Looks after the instances of a Java program, whose processes are groups of threads in whole Kafka's JVM."""

import os
import signal
import subprocess
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from fencepost.harness.engines.kafka.jvm.virtual_jvm import RUN_DIRECTORY, JavaProgram
from fencepost.harness.tools.applications.java.server import JavaServer
from fencepost.harness.tools.applications.processes.command import RUN_DIR, filled, placeholders_in
from fencepost.harness.tools.applications.processes.instances import Instance, SupervisedProcess
from fencepost.harness.tools.applications.processes.java_command import read_command
from fencepost.harness.tools.applications.processes.output_tail import STDOUT
from fencepost.harness.tools.applications.virtual.supervisor import VirtualSupervisor


@dataclass(slots=True)
class _JavaProcess:
    """A process in the JVM, with the interface of `Popen`. Implements `ProgramHost`.

    hosts: each address that is fixed in the program, with the one that it is to reach.
    """

    server: JavaServer
    host: int
    printed: Callable[[bytes], None]
    hosts: Mapping[str, str]
    returncode: int | None = None

    @property
    def pid(self) -> int:
        return self.server.kafka.jvm.pid

    def poll(self) -> int | None:
        return self.returncode

    def wait(self, timeout: float | None = None) -> int:
        if self.returncode is None:
            self.server.sleep(timeout or 0, until=lambda: self.returncode is not None)
        if self.returncode is None:
            raise subprocess.TimeoutExpired("the application", timeout or 0)
        return self.returncode

    def exited(self, code: int) -> None:
        self.returncode = code
        self.server.disturb()

    def redirected(self, address: str) -> str:
        return self.hosts.get(address, address)

    def send_signal(self, number: int) -> None:
        if self.returncode is not None:
            return
        jvm = self.server.kafka.jvm
        commands = {signal.SIGKILL: jvm.kill, signal.SIGSTOP: jvm.pause, signal.SIGCONT: jvm.resume}
        commands.get(signal.Signals(number), jvm.terminate)(self.host)
        if number == signal.SIGKILL:
            self.exited(-number)


class JavaSupervisor(VirtualSupervisor):
    """Starts, signals and restarts a Java service's processes."""

    _virtual: JavaServer

    def _check_command(self) -> None:
        """Do nothing: the plan has read the command."""

    def kill(self) -> None:
        for instance in self._instances.values():
            self._signal(instance, signal.SIGKILL)
        super().kill()

    def _watch(self) -> None:
        if (doubts := self._virtual.kafka.doubts) and not self._are_all_done:
            self._end_run(f"{doubts[0]}; run the program with --skip-waits instead of --virtual-time")
        super()._watch()

    def _spawn(self, instance: Instance, argv: list[str], variables: Mapping[str, str]) -> SupervisedProcess:
        # The name of the real directory differs in each run, and would decide the order of the program's hash tables.
        real = variables[RUN_DIR]
        variables = {name: value.replace(real, RUN_DIRECTORY) for name, value in variables.items()}
        values, environment = placeholders_in(variables), {**os.environ, **variables}
        java = read_command(self._command, values, environment, Path())
        program = JavaProgram(
            class_path=os.pathsep.join(map(str, java.class_path)),
            main_class=java.main_class,
            directory=os.path.realpath(self._command.directory or ""),
            run_directory=real,
            has_assertions=java.has_assertions,
            arguments=java.arguments,
            properties=java.properties,
            environment=environment,
        )
        host = self._virtual.execution.hosts[instance.number].node_id
        printed = partial(self._on_output, instance.number, instance.starts, STDOUT)
        hosts = {address: filled(placeholder, values, {}) for address, placeholder in self.hosts}
        process = self._virtual.programs[host] = _JavaProcess(self._virtual, host, printed, hosts)
        self._virtual.kafka.jvm.start_program(host, program)
        return process

    def _signal(self, instance: Instance, *numbers: int) -> None:
        for number in numbers:
            if isinstance(instance.process, _JavaProcess):
                instance.process.send_signal(number)
