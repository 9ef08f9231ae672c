"""Runs the instances of an application as processes, and passes the faults of their simulated hosts on to them."""

import contextlib
import os
import re
import shutil
import signal
import subprocess
from abc import ABC, abstractmethod
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, NamedTuple, Protocol

from fencepost.harness.application.processes.cluster_server import ClusterServer
from fencepost.harness.application.processes.output_tail import STDOUT, Guard, last_lines
from fencepost.harness.application.processes.signalled import Miss, Signalled, is_process_fault
from fencepost.harness.runtime.shell import ShellCommand
from fencepost.histories.errors import InputError
from fencepost.histories.event import FAULT, Event

#: After SIGTERM, a process has this long to end.
STOP_S = 10
RUN_DIR = "FENCEPOST_RUN_DIR"
_HOST_EVENTS = ("node-started", "node-stopped", "node-paused", "node-resumed")
#: With this trap, a shell that gets SIGTERM waits for its program, which can then end cleanly.
_PATIENT_SHELL = "trap exit TERM; "
_SHELL_OPERATOR = re.compile(r"[;&|\n]")


class Command(NamedTuple):
    """words: the program and its arguments, or a line for the shell.

    output: the file descriptor that gets its standard output; None shows neither output.
    guard: is entered for each write to the terminal.
    restarts: how often an instance that fails is started again. variables: more of the environment, by instance.
    listener: gets an instance's number and whole lines of its standard output, in place of `output`.
    on_exit: gets its number and exit code after these lines, if no fault has ended the process.
    """

    words: Sequence[str] | ShellCommand
    output: int | None = STDOUT
    restarts: int = 0
    guard: Guard = contextlib.nullcontext
    variables: Sequence[Mapping[str, str]] = ()
    listener: Callable[[int, list[bytes]], None] | None = None
    on_exit: Callable[[int, int], None] | None = None


class Process(Protocol):
    """The part of `subprocess.Popen` that a supervisor uses."""

    @property
    def pid(self) -> int: ...

    def poll(self) -> int | None: ...

    def wait(self, timeout: float | None = None) -> int: ...


@dataclass(slots=True)
class Instance:
    """is_up, is_paused: the state of its host. is_killed: a fault has killed its process, or has asked it to end.

    fault: the last fault for its process. stop: the `shutdown` that has sent SIGTERM, until that fault ends.
    """

    number: int
    is_up: bool
    is_paused: bool
    process: Process | None = None
    is_killed: bool = False
    is_done: bool = False
    starts: int = 0
    started_s: float = 0.0
    failures: int = 0
    fault: Signalled | None = None
    stop: Signalled | None = None

    @property
    def is_running(self) -> bool:
        """Whether its process has not ended."""
        return self.process is not None and self.process.poll() is None


class Supervisor(ABC):
    """Runs the first `number` instances. No process is left after `close`.

    failures: how they failed, a line each.
    variables: further ones for the environment.
    has_ended: an instance has failed, or all that were started have ended by themselves.
    """

    def __init__(self, server: ClusterServer, command: Command, number: int, variables: Mapping[str, str]) -> None:
        self._server, self._command, self._variables = server, command, variables
        self.failures: list[str] = []
        self._signalled: list[Signalled] = []
        self._is_closing = self.has_ended = False
        with server.locked() as execution:
            self._instances = {
                host.node_id: Instance(index, host.running, host.paused)
                for index, host in enumerate(execution.hosts[:number])
            }
            execution.recorder.subscribe(self._on_event)

    @property
    def restarts(self) -> int:
        """How often an instance was started again."""
        return sum(max(0, instance.starts - 1) for instance in self._instances.values())

    def signalled(self) -> list[Signalled]:
        """Return what has become of the faults that were to kill, stop or pause the processes."""
        return [replace(fault) for fault in self._signalled]

    @property
    @abstractmethod
    def output(self) -> list[str]:
        """The last lines that the processes printed. Read it after `close`."""

    @property
    @abstractmethod
    def starved_share(self) -> float:
        """The largest share of its life for which a thread of a running instance has waited for a CPU."""

    @abstractmethod
    def start(self) -> None:
        """Start the instances whose hosts are up. Raises InputError if the program cannot be started."""

    @abstractmethod
    def wait(self, limit_s: float) -> bool:
        """Wait until `has_ended`, for at most this time, and return it."""

    @abstractmethod
    def close(self) -> None:
        """Ask the processes to end, then kill what is left. From now on, faults do not reach them."""

    @abstractmethod
    def _spawn(self, instance: Instance, words: list[str], variables: Mapping[str, str]) -> Process:
        """Start a process with these further environment variables. Raises InputError."""

    @abstractmethod
    def _signal(self, instance: Instance, *numbers: int) -> None:
        """Send signals to the instance's process, if it has one."""

    @abstractmethod
    def _read_last_lines(self, instance: Instance) -> None:
        """Give the command's listener the rest of the output of a process that has ended."""

    @abstractmethod
    def _on_processes_changed(self) -> None:
        """Called when an instance has got or lost its process."""

    def _on_event(self, event: Event) -> None:
        """Called in the cluster's thread, which holds its lock."""
        if is_process_fault(event) and not self._is_closing:
            for node in self._instances.keys() & event.nodes:
                self._note_fault(self._instances[node], event)
        is_shutdown = event.type == FAULT and event.f == "shutdown" and event.error is None
        instance = self._instances.get(event.node or 0) if is_shutdown or event.f in _HOST_EVENTS else None
        if instance is None or self._is_closing:
            return
        is_running = instance.is_running
        if event.f in ("node-paused", "node-resumed"):
            instance.is_paused = event.f == "node-paused"
            number = signal.SIGSTOP if instance.is_paused else signal.SIGCONT
        else:
            instance.is_up = event.f == "node-started"
            instance.is_paused &= is_shutdown
            instance.is_killed |= is_running and not instance.is_up
            instance.stop = instance.fault if is_shutdown and is_running else None
            number = signal.SIGTERM if is_shutdown else signal.SIGKILL
        if is_running and event.f != "node-started":
            self._signal(instance, number)

    def _note_fault(self, instance: Instance, event: Event) -> None:
        """An instance that is about to start again after a fault counts as hit, because the new fault delays that."""
        has_process = instance.is_running or instance.is_killed
        instance.fault = Signalled(event.index, instance.number, None if has_process else Miss.NO_PROCESS)
        self._signalled.append(instance.fault)

    def _look(self) -> None:
        """Note the processes that have ended, and start those that are due."""
        try:
            for instance in self._instances.values():
                self._look_after(instance)
        except InputError as error:
            self.failures.append(str(error))
        started = [instance.is_done for instance in self._instances.values() if instance.starts]
        self.has_ended = bool(self.failures) or (bool(started) and all(started))

    def _look_after(self, instance: Instance) -> None:
        process = instance.process
        if process is not None and (code := process.poll()) is not None:
            self._signal(instance, signal.SIGKILL)  # its children
            self._read_last_lines(instance)
            with self._server.locked():
                instance.process = None
                self._note_end(instance, code)
            self._on_processes_changed()
        if (
            instance.process is None
            and instance.is_up
            and not (instance.is_done or instance.is_paused or self._is_closing)
        ):
            self._start(instance)

    def _note_end(self, instance: Instance, code: int) -> None:
        if instance.is_killed:
            return
        if self._command.on_exit is not None:
            self._command.on_exit(instance.number, code)
        instance.failures += code != 0
        instance.is_done = code == 0 or instance.failures > self._command.restarts
        if code != 0 and instance.is_done:
            self.failures.append(_failure(instance, code))

    def _start(self, instance: Instance) -> None:
        servers = self._server.bootstrap_servers(instance.number)
        values = {"bootstrap": servers, "instance": str(instance.number)}
        words = _words(
            self._command, values | {"run_dir": self._variables[RUN_DIR]} if RUN_DIR in self._variables else values
        )
        own = {"KAFKA_BOOTSTRAP_SERVERS": servers, "FENCEPOST_INSTANCE": str(instance.number)}
        own |= self._command.variables[instance.number] if self._command.variables else {}
        process = self._spawn(instance, words, {**self._variables, **own})
        with self._server.locked():
            instance.process, instance.starts, instance.is_killed = process, instance.starts + 1, not instance.is_up
            instance.started_s = self._server.monotonic_s()
            if instance.is_killed or instance.is_paused:
                self._signal(instance, signal.SIGKILL if instance.is_killed else signal.SIGSTOP)
        self._on_processes_changed()

    def _end_processes(self) -> None:
        instances = self._instances.values()
        for instance in instances:
            self._signal(instance, signal.SIGTERM, signal.SIGCONT)
        deadline = self._server.monotonic_s() + STOP_S
        for instance in instances:
            if instance.process is not None:
                with contextlib.suppress(subprocess.TimeoutExpired):
                    code = instance.process.wait(max(0.0, deadline - self._server.monotonic_s()))
                    if code not in (0, -signal.SIGTERM, 128 + signal.SIGTERM) and not (
                        instance.is_killed or self.failures
                    ):
                        self.failures.append(_failure(instance, code))
                if instance.stop is not None and instance.is_running:
                    instance.stop.miss = Miss.IGNORED
                self._signal(instance, signal.SIGKILL)
                instance.process.wait()
                instance.process = None
            self._read_last_lines(instance)


def start_program(words: Sequence[str], variables: Mapping[str, str], **options: Any) -> "subprocess.Popen[bytes]":
    """Start a program with further environment variables, and these options of `Popen`. Raises InputError."""
    try:
        return subprocess.Popen(words, env={"PYTHONUNBUFFERED": "1", **os.environ, **variables}, **options)
    except (OSError, ValueError) as error:
        name, why = " ".join(last_lines(words[0])), getattr(error, "strerror", None) or error
        raise InputError(f"{name}: the command cannot be started: {why}") from None


def _words(command: Command, values: Mapping[str, str]) -> list[str]:
    if isinstance(command.words, ShellCommand):
        *shell, script = command.words.words(values)
        is_one_program = not _SHELL_OPERATOR.search(script) and shutil.which(script.split()[0])
        return [*shell, ("exec " if is_one_program else _PATIENT_SHELL) + script]
    return [re.sub(r"\{(\w+)\}", lambda found: values.get(found[1], found[0]), word) for word in command.words]


def _failure(instance: Instance, code: int) -> str:
    how = f"exited with code {code}" if code > 0 else f"was ended by signal {-code}"
    return f"the command failed: instance {instance.number} {how}"
