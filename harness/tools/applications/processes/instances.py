"""Runs the instances of an application as processes, and passes the faults of their simulated hosts on to them.

Each instance runs on a host of the simulated cluster. When a fault kills, stops or pauses that host, the supervisor
sends the same to the real process, as a signal. When the host is back, it starts the process again. It also restarts a
process that fails by itself, as often as the user allows.

Each fault is remembered as a `Signalled`, with the reason if it missed the process, because a fault that did nothing
must not lead to VALID. Subclasses start and signal the processes, in real or in virtual time.
"""

import contextlib
import os
import signal
import subprocess
from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, NamedTuple, Protocol

from fencepost.checkers.kafka.application.header import instance_name
from fencepost.harness.runtime.shell import ShellCommand
from fencepost.harness.tools.applications.processes.call_sites import CallSite
from fencepost.harness.tools.applications.processes.cluster_server import ClusterServer
from fencepost.harness.tools.applications.processes.command import ENTRY, Command, placeholders_in
from fencepost.harness.tools.applications.processes.complaints import Complaints
from fencepost.harness.tools.applications.processes.output_tail import last_lines
from fencepost.harness.tools.applications.processes.records import SupervisorRecord
from fencepost.harness.tools.applications.processes.signalled import Miss, Signalled, is_process_fault
from fencepost.harness.tools.applications.processes.uncaught import Uncaught
from fencepost.harness.tools.applications.processes.waits import exceptions_in, waits_in
from fencepost.harness.wire.recording import Kind
from fencepost.histories.errors import InputError
from fencepost.histories.event import FAULT, Event

_BACKOFF_STEPS = 5
_IDLE_PAUSE_US = 1_000_000
HOST_EVENTS = ("node-started", "node-stopped", "node-paused", "node-resumed")


class SupervisedProcess(Protocol):
    """The part of `subprocess.Popen` that a supervisor uses."""

    @property
    def pid(self) -> int: ...

    def poll(self) -> int | None: ...

    def wait(self, timeout: float | None = None) -> int: ...


@dataclass(slots=True)
class Instance:
    """One instance of the application, across its restarts.

    is_up, is_paused: the state of its host.
    is_killed: a fault has killed its process, or has asked it to end.
    fault: the last fault for its process.
    stop: the `shutdown` that has sent SIGTERM, until that fault ends.
    due_us: it is not started again before this time of the cluster.
    """

    number: int
    is_up: bool
    is_paused: bool
    process: SupervisedProcess | None = None
    is_killed: bool = False
    is_done: bool = False
    starts: int = 0
    started_s: float = 0.0
    failures: int = 0
    due_us: int = 0
    fault: Signalled | None = None
    stop: Signalled | None = None

    @property
    def is_running(self) -> bool:
        """Whether the instance has a process that has not ended."""
        return self.process is not None and self.process.poll() is None


class CpuUse(NamedTuple):
    """The CPU time that a process and its descendants have used in its life."""

    pid: int
    age_s: float
    cpu_s: float


class Supervisor(ABC):
    """Starts, signals and restarts the processes of one service. No process is left after `close`.

    failures: how they failed, a line each.
    variables: further ones for the environment.
    exits: the instance of each process that has failed by itself, and the length of the history then.
    errors, clean_exits: those of them with an exit code other than 0, and the others.
    ends: the instance of each process that has ended in any way, and the time of the cluster then.
    uncaught: the exceptions that have ended a thread or a task of the present processes, before `close`.
    complaints: the errors that the processes have printed, before `close`.
    """

    def __init__(
        self, server: ClusterServer, command: Command, numbers: Sequence[int], variables: Mapping[str, str]
    ) -> None:
        self._server, self._command, self._variables = server, command, variables
        self.failures: list[str] = []
        self.exits: list[tuple[int, int]] = []
        self.errors: list[tuple[int, int]] = []
        self.clean_exits: list[tuple[int, int]] = []
        self.ends: list[tuple[int, int]] = []
        self.uncaught = Uncaught()
        self.complaints = Complaints()
        self._call_sites: list[CallSite] = []
        self._stuck: Sequence[int] = ()
        self._waits: list[str] = []
        self._signalled: list[Signalled] = []
        self._is_closing = self._are_all_done = self._is_retiring = False
        with server.locked() as execution:
            self._instances = {
                host.node_id: Instance(index, host.running, host.paused)
                for index, host in enumerate(execution.hosts)
                if index in numbers
            }
            execution.recorder.subscribe(self._on_event)

    @property
    def has_ended(self) -> bool:
        """Whether an instance has failed, or all that were started have ended by themselves."""
        return bool(self.failures) or self._are_all_done

    @property
    def restarts(self) -> int:
        """How often an instance was started again."""
        return sum(max(0, instance.starts - 1) for instance in self._instances.values())

    @property
    def service(self) -> str:
        """The name of the supervised service; empty if it has none."""
        return self._command.service

    @property
    def started(self) -> list[int]:
        """The instances that have had a process."""
        return [instance.number for instance in self._instances.values() if instance.starts]

    @property
    def running(self) -> list[int]:
        """The instances that have a process which is not paused."""
        return [
            instance.number for instance in self._instances.values() if instance.is_running and not instance.is_paused
        ]

    @property
    def hosts(self) -> Sequence[tuple[str, str]]:
        """The program's hard-coded addresses, each with the placeholder of the address that replaces it."""
        return self._command.hosts

    def cpu_use(self) -> dict[int, CpuUse]:
        """Return the CPU time of each running instance; nothing if it cannot be measured on this system or clock."""
        return {}

    def peers(self) -> list[tuple[str, int]]:
        """Return the servers to which the service is connected or is connecting, if the system shows that."""
        return []

    def ports(self) -> set[int]:
        """Return the ports on which the service's processes listen, if the system shows that."""
        return set()

    def run_for(self, number: int, command: ShellCommand, limit_s: float) -> str | None:
        """Run a command with the variables and placeholders of an instance. Return how it has failed, or None."""
        values, variables = self._context_of(number)
        finished = command.run(values, limit_s, environment={**os.environ, **variables}, merges_output=True)
        if finished.code == 0:
            return None
        last_line = "".join(f" (its last line: {line.strip()})" for line in last_lines(finished.stdout)[-1:])
        return f"{command.option}: the command {finished.no_result or f'exited with code {finished.code}'}{last_line}"

    def retire(self) -> None:
        """From now on, do not start an instance again."""
        self._is_retiring = True

    def shorten_grace(self, most_us: int) -> None:
        """Limit the time between SIGTERM and SIGKILL to `most_us`."""
        self._command = self._command._replace(grace_us=min(most_us, self._command.grace_us))

    def give_up(self, failure: str) -> None:
        """Count the command as failed, for a reason that only the caller can see."""
        self.failures.append(failure)

    def finish(self, stuck: Sequence[int]) -> None:
        """Take the stack traces of these stalled instances, and then stop all processes."""
        self._stuck = stuck
        self.close()

    def record(self) -> SupervisorRecord:
        """Return what has become of the processes so far. It is complete after `close`."""
        return SupervisorRecord(
            service=self.service,
            failures=tuple(self.failures),
            started=tuple(self.started),
            restarts=self.restarts,
            exits=tuple(self.exits),
            clean_exits=tuple(self.clean_exits),
            signalled=tuple(self.signalled()),
            logged=tuple(self.complaints.logged),
            call_sites=tuple(self._call_sites),
            waits=tuple(self._waits),
        )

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
        """Wait at most this long until an instance fails or all have ended. Return whether that has happened."""

    @abstractmethod
    def close(self) -> None:
        """Ask the processes to end, then kill what is left. From now on, faults do not reach them."""

    @abstractmethod
    def _spawn(self, instance: Instance, argv: list[str], variables: Mapping[str, str]) -> SupervisedProcess:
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
        """Turn a change of a simulated host into a signal for its process. `event.f` is the name of the event.

        A pause is SIGSTOP, and its end SIGCONT. The fault `shutdown` is SIGTERM, and a host that stops is SIGKILL. A
        host that starts is only marked as up, and `_look` then starts the process.

        It is called in the cluster's thread, which holds its lock.
        """
        if is_process_fault(event) and not self._is_closing:
            for node in self._instances.keys() & event.nodes:
                self._note_fault(self._instances[node], event)
        is_shutdown = event.type == FAULT and event.f == "shutdown" and event.error is None
        instance = self._instances.get(event.node or 0) if is_shutdown or event.f in HOST_EVENTS else None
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
        """Record a kill, stop or pause, and whether the instance had a process to hit.

        An instance that is about to start again after a fault counts as hit, because the new fault delays that.
        """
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
        self._are_all_done = bool(started) and all(started)

    def _look_after(self, instance: Instance) -> None:
        process = instance.process
        if process is not None and (code := process.poll()) is not None:
            self._signal(instance, signal.SIGKILL)  # its children
            self._read_last_lines(instance)
            with self._server.locked() as execution:
                instance.process = None
                self.ends.append((instance.number, execution.cluster.now_us))
                self._note_end(instance, code)
                if instance.stop is not None:
                    # Tell the cluster, because a `shutdown` may last only until the process has exited.
                    execution.take(Kind.EXITED, instance.number)
            self._on_processes_changed()
        if (
            instance.process is None
            and instance.is_up
            and instance.due_us <= self._server.execution.cluster.now_us
            and not (instance.is_done or instance.is_paused or self._is_closing)
        ):
            self._start(instance)

    def _note_end(self, instance: Instance, code: int) -> None:
        if instance.is_killed or self._is_retiring:
            instance.is_done = self._is_retiring
            return
        if self._command.on_exit is not None:
            self._command.on_exit(instance.number, code)
        if code == 0 and self._command.exits_when_idle:
            self._note_exit(instance, code)
            instance.due_us = self._server.execution.cluster.now_us + _IDLE_PAUSE_US
            return
        has_failed = code != 0 or self._command.must_stay_up
        if has_failed:
            instance.failures += 1
            self._note_exit(instance, code)
            delay_us = self._command.backoff_us * min(instance.failures, _BACKOFF_STEPS) // _BACKOFF_STEPS
            instance.due_us = self._server.execution.cluster.now_us + delay_us
        instance.is_done = not has_failed or instance.failures > self._command.restarts
        if has_failed and instance.is_done:
            self.failures.append(self._failure(instance, code))

    def _note_exit(self, instance: Instance, code: int) -> None:
        end = instance.number, len(self._server.execution.recorder.events)
        (self.errors if code else self.clean_exits).append(end)
        self.exits.append(end)

    def _failure(self, instance: Instance, code: int) -> str:
        how = f"exited with code {code}" if code >= 0 else f"was ended by signal {-code}"
        return f"the command failed: {instance_name(instance.number, self.service)} {how}"

    def _read_output(self, lines: str) -> None:
        if not self._is_closing:
            self.uncaught.read(lines)
            self.complaints.read(lines, self._server.execution.cluster.now_us)

    def _note_waits(self, number: int, dump: str) -> None:
        self.uncaught.classes |= exceptions_in(dump)
        is_alone = len(self._server.execution.hosts) == 1
        who = "" if is_alone else f"{instance_name(number, self.service)}: "
        self._waits += [who + line for line in waits_in(dump)]

    def _context_of(self, number: int) -> tuple[dict[str, str], dict[str, str]]:
        """Return the values of an instance's placeholders, and its further environment variables."""
        command, servers = self._command, self._server.bootstrap_servers(number)
        instance_variables = {**self._variables, "KAFKA_BOOTSTRAP_SERVERS": servers, "FENCEPOST_INSTANCE": str(number)}
        host, port = self._server.entry(number)
        instance_variables |= zip(
            ENTRY.values(), (f"[{host}]:{port}" if ":" in host else f"{host}:{port}", host, str(port)), strict=True
        )
        instance_variables |= {"FENCEPOST_SERVICE": command.service} if command.service else {}
        instance_variables |= command.variables[number] if command.variables else {}
        return placeholders_in(instance_variables), instance_variables | command.environment.filled(instance_variables)

    def _start(self, instance: Instance) -> None:
        if not any(instance.is_running for instance in self._instances.values()):
            self.uncaught = Uncaught()
        values, variables = self._context_of(instance.number)
        for file in self._command.settings:
            file.write(variables)
        process = self._spawn(instance, self._command.words_with(values), variables)
        with self._server.locked():
            instance.process, instance.starts, instance.is_killed = process, instance.starts + 1, not instance.is_up
            instance.started_s = self._server.monotonic_s()
            # A fault may have hit the host while the process was being started.
            if instance.is_killed or instance.is_paused:
                self._signal(instance, signal.SIGKILL if instance.is_killed else signal.SIGSTOP)
        self._on_processes_changed()

    def _wait_for_exit(self, process: SupervisedProcess, deadline_s: float) -> int:
        """Return the exit code. Raises TimeoutExpired."""
        return process.wait(max(0.0, deadline_s - self._server.monotonic_s()))

    def _end_processes(self) -> None:
        instances = self._instances.values()
        for instance in instances:
            self._signal(instance, signal.SIGTERM, signal.SIGCONT)
        deadline = self._server.monotonic_s() + self._command.grace_us / 1_000_000
        for instance in instances:
            if instance.process is not None:
                with contextlib.suppress(subprocess.TimeoutExpired):
                    code = self._wait_for_exit(instance.process, deadline)
                    is_clean = code in (0, -signal.SIGTERM, 128 + signal.SIGTERM)  # the last is a shell's form
                    if not (is_clean or instance.is_killed or self.failures):
                        self.failures.append(self._failure(instance, code))
                if instance.stop is not None and instance.is_running:
                    instance.stop.miss = Miss.IGNORED
                self._signal(instance, signal.SIGKILL)
                instance.process.wait()
                instance.process = None
            self._read_last_lines(instance)


def start_program(argv: Sequence[str], variables: Mapping[str, str], **options: Any) -> subprocess.Popen[bytes]:
    """Start a program with further environment variables, and these options of `Popen`. Raises InputError."""
    try:
        return subprocess.Popen(argv, env={"PYTHONUNBUFFERED": "1", **os.environ, **variables}, **options)
    except (OSError, ValueError) as error:
        name, why = " ".join(last_lines(argv[0])), getattr(error, "strerror", None) or error
        raise InputError(f"{name}: the command cannot be started: {why}") from None
