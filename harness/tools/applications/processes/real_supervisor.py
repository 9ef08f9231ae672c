"""Looks after the instances of an application in real time.

Each instance is a process group. It is killed, stopped and continued as a whole. On Linux, processes that have left
their group are found by a variable in their environment.

A signal may miss the real client, as when a launcher has started it in a container. So a `SurvivorWatch` for each
instance looks whether the client's connections go on after a kill or during a pause. Such a fault counts as missed. For
a container, the user can give commands that kill, pause and resume it (`controls`).

The base class decides when to start and signal a process, from the faults that hit its simulated host. It has
`_instances`, by the node ids of those hosts; `_signalled`, the faults so far; and `_look`, which notes exits and starts
the processes that are due. An instance's `stop` is the fault that has sent it SIGTERM and still lasts.
"""

import contextlib
import os
import secrets
import signal
import subprocess
import threading
from collections.abc import Mapping, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from tempfile import NamedTemporaryFile

from fencepost.harness.runtime.signals import deferred
from fencepost.harness.tools.applications.processes.call_sites import read_call_sites
from fencepost.harness.tools.applications.processes.command import Command, placeholders_in
from fencepost.harness.tools.applications.processes.fixed_hosts import FixedHosts
from fencepost.harness.tools.applications.processes.instances import (
    HOST_EVENTS,
    CpuUse,
    Instance,
    SupervisedProcess,
    Supervisor,
    start_program,
)
from fencepost.harness.tools.applications.processes.output_tail import LinePipe, OutputTail
from fencepost.harness.tools.applications.processes.probe.sitecustomize import CALL_SITES
from fencepost.harness.tools.applications.processes.signalled import Miss, Signalled
from fencepost.harness.tools.applications.processes.socket_holders import peers_of, ports_of
from fencepost.harness.tools.applications.processes.socket_trap import Redirection, SocketTrap
from fencepost.harness.tools.applications.processes.stack_dumps import dump_stacks, is_go, with_probe
from fencepost.harness.tools.applications.processes.survivors import SurvivorWatch, instance_holding
from fencepost.harness.wire.server import WireServer
from fencepost.histories.event import Event

#: The time between two looks at what no event announces.
_POLL_S = 0.1
#: The limit for a command that kills, pauses or resumes an instance.
_CONTROL_S = 20
_MARK = "FENCEPOST_EXEC"
#: Kills the groups whose ids it has read once its input ends, as it does even if Fencepost is killed.
#: Then it kills the processes that have left their groups, by the variable in $0.
_WATCHDOG = """groups=; while read -r line; do groups=$line; done; [ -z "$groups" ] || kill -KILL $groups
[ -d /proc/self ] && kill -KILL $(grep -lsF "$0" /proc/[0-9]*/environ | cut -d/ -f3)"""


class RealSupervisor(Supervisor):
    """Starts, signals and restarts a service's processes in real time, from a thread of its own."""

    def __init__(
        self, server: WireServer, command: Command, numbers: Sequence[int], variables: Mapping[str, str]
    ) -> None:
        self._mark, self._clock = secrets.token_hex(8), server.clock
        mark = f"{_MARK}={self._mark}".encode()
        self._watches = {number: SurvivorWatch(server, number, mark, command.controls) for number in numbers}
        #: The instances for whose process the command `kill` has yet to run, and those that `pause` has paused.
        self._to_kill, self._to_resume = set[int](), set[int]()
        self._is_due, self._is_over = self._clock.new_event(), self._clock.new_event()
        with server.locked():
            super().__init__(server, command, numbers, variables)
            if command.listener is None:  # a driver of `client` always takes its own address
                server.identify = partial(instance_holding, server)
            for index, watch in self._watches.items():
                server.watchers.setdefault(index, []).append(watch)
        self._tail = OutputTail(command.output, command.guard, self._read_output)
        self._hosts: dict[int, FixedHosts] = {}
        self._traps: dict[int, SocketTrap] = {}
        self._sites_file = NamedTemporaryFile(prefix="fencepost-calls-")  # noqa: SIM115
        self._lines: dict[int, LinePipe] = {}
        #: The instances that were asked for their stacks.
        self._dumped = set[int]()
        #: The ids of the processes that have ended.
        self._exited = set[int]()
        self._thread = threading.Thread(target=self._run, name="fencepost supervisor", daemon=True)
        self._watchdog = subprocess.Popen(
            ["/bin/sh", "-c", _WATCHDOG, mark],
            env={**os.environ, **self._clock.with_clock({})},
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
            bufsize=0,
        )

    @property
    def output(self) -> list[str]:
        return list(self._tail.lines)

    @property
    def starved_share(self) -> float:
        now_s, running = (
            self._server.monotonic_s(),
            [(instance.process, instance.started_s) for instance in self._instances.values()],
        )
        shares = [
            _cpu_wait_s(instance.pid) / max(_POLL_S, now_s - since_s)
            for instance, since_s in running
            if instance is not None
        ]
        # Waiting for a CPU takes time only while the clock runs at the real rate.
        return max(shares, default=0) * self._clock.real_share

    def cpu_use(self) -> dict[int, CpuUse]:
        return {
            instance.number: CpuUse(process.pid, self._server.monotonic_s() - instance.started_s, _cpu_s(process.pid))
            for instance in self._instances.values()
            if (process := instance.process) is not None
        }

    def peers(self) -> list[tuple[str, int]]:
        processes = [instance.process for instance in self._instances.values()]
        return [peer for process in processes if process is not None for peer in peers_of(process.pid)]

    def ports(self) -> set[int]:
        processes = [instance.process for instance in self._instances.values()]
        return {port for process in processes if process is not None for port in ports_of(process.pid)}

    def signalled(self) -> list[Signalled]:
        self._look_for_survivors()
        with self._server.locked():
            stops = [instance.stop for instance in self._instances.values() if not self._is_closing]
            faults = []
            for fault in self._signalled:
                watch = self._watches[fault.instance]
                is_stopping = fault in stops and watch.is_connected
                faults.append(replace(fault, miss=Miss.UNDECIDED if is_stopping else watch.miss_of(fault)))
            return faults

    def start(self) -> None:
        with _uninterrupted() as interrupted:
            for instance in self._instances.values():
                self._look_after(instance)
            self._thread.start()
        if interrupted.is_set():
            raise KeyboardInterrupt

    def wait(self, limit_s: float) -> bool:
        return self._is_over.wait(min(limit_s, threading.TIMEOUT_MAX))

    def close(self) -> None:
        with _uninterrupted():
            with self._server.locked():
                self._is_closing = True
                for watch in self._watches.values():
                    watch.on_resume()
            self._is_due.set()
            if self._thread.is_alive():
                self._thread.join()
            self._ask_for_stacks()
            self._end_processes()
            self._decide_faults()
            self._on_processes_changed()
            self._watchdog.communicate()
            self._tail.close()
            if not self._sites_file.closed:
                with self._sites_file as file:
                    self._call_sites += read_call_sites(file.read().decode(errors="replace"), self._server.execution)
            while self._hosts:
                self._hosts.popitem()[1].close()
            while self._traps:
                self._traps.popitem()[1].close()

    def _ask_for_stacks(self) -> None:
        if self._command.controls.kill is not None:  # only the launcher of a container would answer
            return
        for instance in self._instances.values():
            if instance.number in self._stuck and instance.number in self.running and instance.process is not None:
                self._dumped.add(instance.number)
                self._note_waits(instance.number, dump_stacks(instance.process.pid, self._tail, self._clock))
                instance.is_killed |= not instance.is_running

    def _hear(self, number: int, lines: list[bytes]) -> None:
        """Pass an instance's standard output to the command's listener, unless it is a stack dump.

        A JVM prints its stacks to standard output, where the listener would take them for wrong lines.
        """
        assert self._command.listener is not None
        if number in self._dumped:
            self._tail.divert(b"\n".join([*lines, b""]))
        else:
            self._command.listener(number, lines)

    def _wait_for_exit(self, process: SupervisedProcess, deadline_s: float) -> int:
        while process.poll() is None and (left_s := deadline_s - self._server.monotonic_s()) > 0:
            self._is_due.wait(left_s)
            self._is_due.clear()
        return process.wait(0)

    def _run(self) -> None:
        while not (self._is_closing or self.has_ended):
            self._is_due.wait(self._rest_s())
            self._is_due.clear()
            self._look()
            self._look_for_survivors()
        if self.has_ended:
            self._is_over.set()

    def _rest_s(self) -> float | None:
        """Return the time until the processes are polled again, or None to sleep until an exit or a fault."""
        # While another thread polls a process, `poll` returns None although it has ended.
        has_exit = any(
            instance.process and instance.process.pid in self._exited for instance in self._instances.values()
        )
        if has_exit or any(watch.needs_looks for watch in self._watches.values()):
            return _POLL_S
        waiting = [instance for instance in self._instances.values() if instance.process is None and instance.is_up]
        due_us = [instance.due_us for instance in waiting if not (instance.is_done or instance.is_paused)]
        return max(_POLL_S, (min(due_us) - self._server.execution.cluster.now_us) / 1_000_000) if due_us else None

    def _await_exit(self, pid: int) -> None:
        with contextlib.suppress(ChildProcessError):
            os.waitid(os.P_PID, pid, os.WEXITED | os.WNOWAIT)
        self._exited.add(pid)
        self._is_due.set()

    def _look_for_survivors(self) -> bool:
        """Look for clients that have survived a kill. Return whether that is still open for any kill."""
        if not self._signalled:
            return False
        with self._server.locked():
            for watch in self._watches.values():
                watch.look()
            return any(watch.is_waiting for watch in self._watches.values())

    def _decide_faults(self) -> None:
        """Wait until it is known whether the last kills and stops have reached the Kafka clients.

        Call it while the processes outside the process groups still run.
        """
        deadline_s = self._server.monotonic_s() + self._command.grace_us / 1_000_000
        for instance in self._instances.values():
            while instance.stop is not None and instance.stop.miss is None:
                with self._server.locked():
                    if not self._watches[instance.number].is_connected:
                        break
                if self._server.monotonic_s() > deadline_s:
                    instance.stop.miss = Miss.SURVIVED
                self._server.sleep(_POLL_S)
        with self._server.locked():
            for watch in self._watches.values():
                watch.stop_holding()
        while self._look_for_survivors():
            self._server.sleep(_POLL_S)
        with self._server.locked():
            for watch in self._watches.values():
                watch.close()

    def _on_event(self, event: Event) -> None:
        instance = self._instances.get(event.node or 0)
        if instance is None or instance.fault is None or self._is_closing:
            super()._on_event(event)
        else:
            watch = self._watches[instance.number]
            if event.f == "node-stopped":
                watch.on_kill(instance.fault, instance.is_running)
            super()._on_event(event)
            if event.f == "node-paused" and instance.is_running:
                watch.on_pause(instance.fault)
            elif event.f == "node-resumed":
                watch.on_resume()
        if instance is not None and event.f in HOST_EVENTS:
            self._is_due.set()

    def _trap_of(self, instance: Instance, redirections: Sequence[Redirection]) -> SocketTrap | None:
        """Return an instance's trap, if it needs one. Linux allows only one, so it both redirects and guards."""
        guard = self._command.connections
        if instance.number not in self._traps and (redirections or guard):
            permits = None if guard is None else partial(guard.permits, self.service)
            self._traps[instance.number] = SocketTrap(redirections, permits)
        return self._traps.get(instance.number)

    def _spawn(self, instance: Instance, argv: list[str], variables: Mapping[str, str]) -> SupervisedProcess:
        inherited: list[int] = []
        redirections: list[Redirection] = []
        if self.hosts:
            if instance.number not in self._hosts:
                self._hosts[instance.number] = FixedHosts(self.hosts, placeholders_in(variables))
            hosts = self._hosts[instance.number]
            variables = hosts.with_library(variables)
            if starts_go := is_go(Path(self._command.find(argv[0]) or "")):
                argv = [*hosts.launcher(), *argv]
            if starts_go or Path(self._command.directory or "", "go.mod").is_file():
                redirections = hosts.redirections
        if trap := self._trap_of(instance, redirections):
            argv, inherited = [*trap.launcher, *argv], [trap.descriptor]
        if self._command.listener is None:  # a library under test stays as it is
            variables = {CALL_SITES: self._sites_file.name, **variables}
        # Piped input can be read only once, so only the first process of a lone command inherits it.
        is_alone = len(self._instances) == 1 and not self.service and self._command.output is not None
        has_input = is_alone and not instance.starts and not os.isatty(0)
        stdout = self._tail.stdout
        if self._command.listener is not None:
            self._lines[instance.number] = LinePipe(partial(self._hear, instance.number))
            stdout = self._lines[instance.number].inlet
        watch = self._watches[instance.number]
        with self._server.locked():
            watch.before_start()
        process = start_program(
            argv,
            {**self._clock.with_clock(with_probe(variables)), _MARK: self._mark},
            cwd=self._command.directory,
            stdin=None if has_input else subprocess.DEVNULL,
            stdout=stdout,
            stderr=self._tail.stderr,
            pass_fds=inherited,
            start_new_session=True,
        )
        with self._server.locked():
            watch.on_start(process.pid)
            self._to_kill.add(instance.number)
        threading.Thread(target=self._await_exit, args=(process.pid,), name="fencepost exit", daemon=True).start()
        return process

    def _signal(self, instance: Instance, *numbers: int) -> None:
        if (process := instance.process) is None:
            return
        for number in numbers:
            self._control(instance, number)
            with contextlib.suppress(ProcessLookupError, PermissionError):
                os.killpg(process.pid, number)

    def _control(self, instance: Instance, signal_number: int) -> None:
        """Run the user's `kill`, `pause` or `resume` command for a signal.

        The cluster waits for the command of a fault, so that the fault keeps its timing.
        """
        controls, number, command = self._command.controls, instance.number, None
        if signal_number == signal.SIGKILL and number in self._to_kill:
            self._to_kill.discard(number)
            self._to_resume.discard(number)
            command = controls.kill
        elif signal_number == signal.SIGSTOP:
            self._to_resume.add(number)
            command = controls.pause
        elif signal_number == signal.SIGCONT and number in self._to_resume:
            self._to_resume.discard(number)
            command = controls.resume
        # After the program has ended, `kill` only cleans up, and may find nothing.
        must_succeed = instance.is_running
        if command is not None and (failure := self.run_for(number, command, _CONTROL_S)) and must_succeed:
            self.failures.append(failure)

    def _read_last_lines(self, instance: Instance) -> None:
        if instance.number in self._lines:
            self._lines.pop(instance.number).close()

    def _on_processes_changed(self) -> None:
        """Give the watchdog the current process groups."""
        assert self._watchdog.stdin is not None
        groups = [f"-{instance.process.pid}" for instance in self._instances.values() if instance.process is not None]
        with contextlib.suppress(OSError):
            self._watchdog.stdin.write(f"{' '.join(groups)}\n".encode())


def _uninterrupted() -> contextlib.AbstractContextManager[threading.Event]:
    """Return a context that defers Ctrl-C.

    In other threads than the main one, which get no signals, it does nothing.
    """
    is_main = threading.current_thread() is threading.main_thread()
    return deferred() if is_main else contextlib.nullcontext(threading.Event())


def _cpu_s(pid: int) -> float:
    """Return the CPU time of a process, and of those that its first thread has started. Only Linux knows."""
    total_s = 0.0
    with contextlib.suppress(OSError, ValueError):
        user, system = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()[11:13]
        total_s = (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")
        total_s += sum(_cpu_s(int(child)) for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split())
    return total_s


def _cpu_wait_s(pid: int) -> float:
    """Return how long the most delayed thread of a process or of its descendants was ready to run. Only Linux knows."""
    longest_s = 0.0
    with contextlib.suppress(OSError, ValueError, IndexError):
        for task in Path(f"/proc/{pid}/task").iterdir():
            longest_s = max(longest_s, int((task / "schedstat").read_text().split()[1]) / 1e9)
            with contextlib.suppress(FileNotFoundError):
                longest_s = max([longest_s, *map(_cpu_wait_s, map(int, (task / "children").read_text().split()))])
    return longest_s
