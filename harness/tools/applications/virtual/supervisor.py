"""Looks after the instances of an application in virtual time. What a fault does to them is as in real time.

The base class decides when an instance is started, signalled and restarted. This one carries that out with guests:
processes that run only when the `VirtualServer` gives them a turn. It also collects their output and their messages.
"""

import subprocess
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial

from fencepost.harness.results.runs.output_lines import MOST_LINES, OutputLine
from fencepost.harness.tools.applications.processes.call_sites import CallSite
from fencepost.harness.tools.applications.processes.command import Command
from fencepost.harness.tools.applications.processes.instances import Instance, SupervisedProcess, Supervisor
from fencepost.harness.tools.applications.processes.output_tail import (
    LINES,
    MAX_LINE_BYTES,
    STDERR,
    STDOUT,
    last_lines,
    show,
    without_passwords,
)
from fencepost.harness.tools.applications.processes.stack_dumps import PROBE
from fencepost.harness.tools.applications.virtual.guest import channel
from fencepost.harness.tools.applications.virtual.guest.unsupported import Unsupported
from fencepost.harness.tools.applications.virtual.launch import Invocation, Launch, why_not_python
from fencepost.harness.tools.applications.virtual.process import GuestProcess
from fencepost.harness.tools.applications.virtual.server import Guest, VirtualServer
from fencepost.histories.errors import InputError
from fencepost.histories.event import Event


@dataclass(slots=True)
class Observed:
    """The output, results and errors of an application's processes in virtual time.

    unsupported: the message about what cannot be simulated.
    shared_files: those written outside the run's directory.
    results: the pickles of what a test's coroutine has returned or raised, by instance.
    changes: the last pickle of what it has changed in the test's objects, by instance and start.
    output: if it is set, it gets all that they write, by the number of the stream.
    unhandled: the class and place of the exceptions that nobody has got.
    """

    lines: deque[OutputLine] = field(default_factory=lambda: deque(maxlen=MOST_LINES))
    unsupported: str | None = None
    shared_files: list[str] = field(default_factory=list)
    results: dict[int, list[bytes]] = field(default_factory=dict)
    changes: dict[tuple[int, int], bytes] = field(default_factory=dict)
    unhandled: list[str] = field(default_factory=list)
    output: dict[int, bytearray] | None = None
    has_debugged: bool = False


class LeftDebugger(Exception):
    """The user has typed `quit` in the debugger."""


@dataclass(frozen=True, slots=True)
class Launcher:
    """How the instances of an application are started in virtual time.

    launch: returns what starts a command.
    debug_us: from when each instance stops in the debugger, or None.
    """

    launch: Callable[[Invocation], Launch]
    debug_us: int | None = None


@dataclass(frozen=True, slots=True)
class _Supervised:
    """A process in virtual time with the interface of `Popen`. Waiting for it lets virtual time pass."""

    server: VirtualServer
    guest: Guest

    @property
    def pid(self) -> int:
        return self.guest.process.pid

    def poll(self) -> int | None:
        return self.guest.process.returncode

    def wait(self, timeout: float | None = None) -> int:
        self.server.sleep(timeout or 0, until=lambda: self.poll() is not None)
        if (code := self.poll()) is None:
            raise subprocess.TimeoutExpired("the application", timeout or 0)
        return code


class VirtualSupervisor(Supervisor):
    """Starts, signals and restarts a service's processes in virtual time.

    observed: is filled while they run.
    """

    starved_share = 0.0

    def __init__(
        self,
        server: VirtualServer,
        command: Command,
        numbers: Sequence[int],
        variables: Mapping[str, str],
        launcher: Launcher,
        observed: Observed,
    ) -> None:
        super().__init__(server, command, numbers, variables)
        self._virtual, self._launcher, self._observed = server, launcher, observed
        self._processes: list[GuestProcess] = []
        #: The start of a line, by process and stream.
        self._unfinished: dict[tuple[int, int, int], bytes] = {}
        #: The instance and the lines that the command's listener has yet to get. It may not act during a step.
        self._unheard: deque[tuple[int, list[bytes]]] = deque()
        self._debugged: set[int] = set()

    @property
    def output(self) -> list[str]:
        numbers = [instance.number for instance in self._instances.values()]
        return [line.text for line in self._observed.lines if line.instance in numbers][-LINES:]

    def start(self) -> None:
        self._check_command()
        if not self.has_ended:
            for instance in self._instances.values():
                self._look_after(instance)
        self._virtual.watchers.append(self._watch)
        if self._launcher.debug_us is not None:
            delay_us = max(0, self._launcher.debug_us - self._virtual.now_us)
            self._virtual.execution.cluster.schedule(delay_us, self._virtual.disturb)

    def _check_command(self) -> None:
        if self.hosts:
            raise InputError("hosts: virtual time has no other addresses; use --skip-waits, or pass it {kafka}")
        if what := why_not_python(self._command.words_with({})):
            self._end_run(what.message)

    def wait(self, limit_s: float) -> bool:
        self._virtual.sleep(limit_s, until=lambda: self.has_ended)
        return self.has_ended

    def close(self) -> None:
        self._is_closing = True
        for instance in self._instances.values():
            if instance.number in self._stuck and isinstance(instance.process, _Supervised):
                instance.process.guest.notes.append((channel.STACKS, str(PROBE)))  # it comes just before SIGTERM
        try:
            self._end_processes()
        finally:
            self.kill()

    def kill(self) -> None:
        """End all processes at once."""
        for process in self._processes:
            process.kill()
        for key in [key for key in self._unfinished if self._command.listener is None or key[2] != STDOUT]:
            self._split_lines(*key, b"\n")

    def _on_event(self, event: Event) -> None:
        super()._on_event(event)
        if event.node in self._instances:
            self._virtual.disturb()

    def _read_last_lines(self, instance: Instance | None = None) -> None:
        while self._command.listener is not None and self._unheard:
            self._command.listener(*self._unheard.popleft())

    def _note_end(self, instance: Instance, code: int) -> None:
        super()._note_end(instance, code)
        if instance.due_us > self._virtual.now_us:
            self._virtual.execution.cluster.schedule(instance.due_us - self._virtual.now_us, self._virtual.disturb)

    def _watch(self) -> None:
        self._read_last_lines()
        if not (self._is_closing or self.has_ended):
            self._look()
        debug_us = self._launcher.debug_us
        if debug_us is None or not debug_us <= self._virtual.now_us:
            return
        for instance in self._instances.values():
            if isinstance(instance.process, _Supervised) and instance.number not in self._debugged:
                self._debugged.add(instance.number)
                # It is not woken up for this, which would change the run.
                instance.process.guest.notes.append((channel.DEBUG, f"instance {instance.number}"))

    def _spawn(self, instance: Instance, argv: list[str], variables: Mapping[str, str]) -> SupervisedProcess:
        on_output = partial(self._on_output, instance.number, instance.starts)
        program = Invocation(tuple(argv), self._command.directory, tuple(self._command.environment.filled({}).items()))
        process = GuestProcess(self._launcher.launch(program), variables, on_output, self._launcher.debug_us is None)
        self._processes.append(process)
        on_message = partial(self._on_message, instance.number, instance.starts)
        guest = self._virtual.add(process, instance.number, instance.starts, on_message)
        if self._command.listener is None:  # a library under test stays as it is
            guest.notes.append((channel.CALL_SITE, str(PROBE.with_name("call_sites.py"))))
        return _Supervised(self._virtual, guest)

    def _signal(self, instance: Instance, *numbers: int) -> None:
        for number in numbers:
            if isinstance(instance.process, _Supervised):
                self._virtual.signal(instance.process.guest, number)

    def _on_processes_changed(self) -> None:
        self._processes = [process for process in self._processes if process.returncode is None]

    def _on_message(self, instance: int, start: int, message: channel.Message) -> None:
        match message:
            case (channel.UNSUPPORTED, what, instead):
                self._end_run(Unsupported(what, instead).message)
            case (channel.SHARED_FILE, path):
                self._observed.shared_files.append(path)
            case (channel.RESULT, result):
                self._observed.results.setdefault(instance, []).append(result)
            case (channel.CHANGES, changes):
                self._observed.changes[instance, start] = changes
            case (channel.UNHANDLED, what) if what not in self._observed.unhandled:
                self._observed.unhandled.append(what)
            case (channel.STACKS, dump):
                self._note_waits(instance, dump)
            case (channel.CALL_SITE, act, topic, place):
                self._call_sites.append(CallSite(self._virtual.now_us, instance, act, topic, place))
            case (channel.STOPPED,):
                self._observed.has_debugged = True
            case (channel.QUIT,):
                raise LeftDebugger

    def _end_run(self, why: str) -> None:
        """End the run, because a process has done something that cannot be simulated.

        That holds whatever `--restarts` allows, and also if a fault has asked the process to end.
        """
        if self._observed.unsupported is None:
            self._observed.unsupported = why
            self.failures.append(self._observed.unsupported)
        self._are_all_done = True
        self.kill()

    def _on_output(self, instance: int, start: int, stream: int, data: bytes) -> None:
        if self._observed.output is not None:
            self._observed.output[stream] += data
        self._split_lines(instance, start, stream, data)

    def _split_lines(self, instance: int, start: int, stream: int, data: bytes) -> None:
        """Pass on the whole lines of this output, and keep the rest until more comes."""
        text = self._unfinished.pop((instance, start, stream), b"") + data
        end = text.rfind(b"\n") + 1
        if end == 0 and len(text) > MAX_LINE_BYTES:
            end = len(text)  # a line without an end must not fill the memory
        if end < len(text):
            self._unfinished[instance, start, stream] = text[end:]
        if stream == STDOUT and self._command.listener is not None:
            if end:
                self._unheard.append((instance, text[:end].splitlines()))
            self._virtual.disturb()
            return
        self._read_output(whole := text[:end].decode(errors="replace"))
        for line in whole.splitlines()[-MOST_LINES:]:
            self._observed.lines.extend(OutputLine(self._virtual.now_us, instance, shown) for shown in last_lines(line))
        if end and self._command.output is not None:
            show(
                without_passwords(text[:end]), self._command.output if stream == STDOUT else STDERR, self._command.guard
            )
