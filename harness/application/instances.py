"""Runs the instances of an application as processes, and passes the faults of their simulated hosts on to them.

Each instance is a process group. It is killed, stopped and continued as a whole. On Linux, processes that have left
their group are found by a variable in their environment.
"""

import contextlib
import os
import secrets
import signal
import subprocess
import sys
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import IO, Any, NamedTuple

from fencepost.harness.application.live_cluster import LiveCluster
from fencepost.harness.real.system.signals import deferred
from fencepost.histories.durations import duration
from fencepost.histories.errors import InputError
from fencepost.histories.event import Event

_POLL_S = 0.02
#: After SIGTERM, a process has this long to end.
_STOP_S = 10
_MARK = "FENCEPOST_EXEC"
#: Kills the groups whose ids it has read once its input ends, as it does even if Fencepost is killed.
_WATCHDOG = 'groups=; while read -r line; do groups=$line; done; [ -z "$groups" ] || kill -KILL $groups'


class Command(NamedTuple):
    """words: the program and its arguments. output: where its standard output goes; None for ours.

    duration_us: stop it after this time, as a service. timeout_us: otherwise it fails if it runs for longer.
    restarts: how often an instance that fails is started again.
    """

    words: Sequence[str]
    output: IO[str] | None = None
    duration_us: int | None = None
    timeout_us: int = 600_000_000
    restarts: int = 0


@dataclass(slots=True)
class _Instance:
    """is_up, is_paused: the state of its host. is_killed: a fault has killed its process."""

    number: int
    is_up: bool
    is_paused: bool
    process: subprocess.Popen[bytes] | None = None
    is_killed: bool = False
    is_done: bool = False
    starts: int = 0
    failures: int = 0


def run_instances(cluster: LiveCluster, command: Command, number: int) -> list[str]:
    """Run the first `number` instances to their end, and return how they failed, a line each.

    No process is left when this returns or raises. Raises InputError if the program cannot be started.
    """
    supervisor = _Supervisor(cluster, command, number)
    try:
        supervisor.run()
    finally:
        with deferred():
            supervisor.close()
    return supervisor.failures


class _Supervisor:
    def __init__(self, cluster: LiveCluster, command: Command, number: int) -> None:
        self._cluster, self._command = cluster, command
        self._mark = secrets.token_hex(8)
        self.failures: list[str] = []
        self._watchdog = subprocess.Popen(
            ["/bin/sh", "-c", _WATCHDOG], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
            start_new_session=True, bufsize=0)
        with cluster.server.locked() as execution:
            self._instances = {host.node_id: _Instance(index, host.running, host.paused)
                               for index, host in enumerate(execution.hosts[:number])}
            execution.recorder.subscribe(self._on_event)

    def _on_event(self, event: Event) -> None:
        """Called in the cluster's thread, which holds its lock."""
        instance = self._instances.get(event.node or 0) if event.f.startswith("node-") else None
        if instance is None:
            return
        is_running = instance.process is not None and instance.process.poll() is None
        if event.f in ("node-stopped", "node-paused") and instance.starts and not is_running and not instance.is_killed:
            self._cluster.gaps.append(f"instance {instance.number} had ended before its fault")
        instance.is_up = event.f != "node-stopped"
        instance.is_paused = event.f == "node-paused"
        instance.is_killed |= is_running and not instance.is_up
        if is_running and event.f != "node-started":
            _signal(instance, signal.SIGKILL if not instance.is_up else
                    signal.SIGSTOP if instance.is_paused else signal.SIGCONT)

    def run(self) -> None:
        command = self._command
        deadline = time.monotonic() + (command.duration_us or command.timeout_us) / 1_000_000
        while time.monotonic() < deadline and self._cluster.server.error is None:
            for instance in self._instances.values():
                self._look_after(instance)
            started = [instance for instance in self._instances.values() if instance.starts]
            if self.failures or (started and all(instance.is_done for instance in started)):
                return
            time.sleep(_POLL_S)
        if command.duration_us is None and self._cluster.server.error is None:
            self.failures.append(f"the command had not ended after {duration(command.timeout_us)}; give a service a "
                                 "--duration, or raise --timeout")

    def _look_after(self, instance: _Instance) -> None:
        process = instance.process
        if process is not None and process.poll() is not None:
            with self._cluster.server.locked():
                _signal(instance, signal.SIGKILL)  # its children
                instance.process = None
                self._note_end(instance, process.returncode)
            self._tell_watchdog()
        if instance.process is None and not instance.is_done and instance.is_up and not instance.is_paused:
            with deferred() as interrupted:
                self._start(instance)
            if interrupted.is_set():
                raise KeyboardInterrupt

    def _note_end(self, instance: _Instance, code: int) -> None:
        if instance.is_killed:
            return
        instance.failures += code != 0
        instance.is_done = code == 0 or instance.failures > self._command.restarts
        if code != 0 and instance.is_done:
            self.failures.append(_failure(instance, code))

    def _start(self, instance: _Instance) -> None:
        servers, command = self._cluster.servers_of(instance.number), self._command
        words = [word.replace("{bootstrap}", servers).replace("{instance}", str(instance.number))
                 for word in command.words]
        environment = {**os.environ, "KAFKA_BOOTSTRAP_SERVERS": servers, "FENCEPOST_INSTANCE": str(instance.number),
                       _MARK: self._mark}
        has_input = len(self._instances) == 1 and not instance.starts and not os.isatty(0)
        try:
            process = subprocess.Popen(words, env=environment, stdin=None if has_input else subprocess.DEVNULL,
                                       stdout=command.output, start_new_session=True)
        except (OSError, ValueError) as error:
            raise InputError(f"{words[0]}: the command cannot be started: "
                             f"{getattr(error, 'strerror', None) or error}") from None
        with self._cluster.server.locked():
            instance.process, instance.starts, instance.is_killed = process, instance.starts + 1, not instance.is_up
            if instance.is_killed or instance.is_paused:
                _signal(instance, signal.SIGKILL if instance.is_killed else signal.SIGSTOP)
        self._tell_watchdog()

    def _tell_watchdog(self) -> None:
        assert self._watchdog.stdin is not None
        groups = [f"-{instance.process.pid}" for instance in self._instances.values() if instance.process is not None]
        with contextlib.suppress(OSError):
            self._watchdog.stdin.write(f"{' '.join(groups)}\n".encode())

    def close(self) -> None:
        """Ask the processes to end, then kill what is left. From now on, faults do not reach them."""
        with self._cluster.server.locked():
            instances, self._instances = list(self._instances.values()), {}
        for instance in instances:
            _signal(instance, signal.SIGTERM, signal.SIGCONT)
        deadline = time.monotonic() + _STOP_S
        for instance in instances:
            if instance.process is not None:
                with contextlib.suppress(subprocess.TimeoutExpired):
                    code = instance.process.wait(max(0.0, deadline - time.monotonic()))
                    if code not in (0, -signal.SIGTERM, 128 + signal.SIGTERM) and not (
                            instance.is_killed or self.failures):
                        self.failures.append(_failure(instance, code))
                _signal(instance, signal.SIGKILL)
                instance.process.wait()
        _kill_marked(f"{_MARK}={self._mark}".encode())
        self._tell_watchdog()
        self._watchdog.communicate()


def _signal(instance: _Instance, *numbers: Any) -> None:
    for number in numbers if instance.process is not None else ():
        with contextlib.suppress(ProcessLookupError, PermissionError):
            os.killpg(instance.process.pid, number)  # type: ignore[union-attr]


def _failure(instance: _Instance, code: int) -> str:
    how = f"exited with code {code}" if code > 0 else f"was ended by signal {-code}"
    return f"the command failed: instance {instance.number} {how}"


def _kill_marked(mark: bytes) -> None:
    """Kill the processes that have inherited this variable from an instance."""
    for path in Path("/proc").glob("[0-9]*/environ") if sys.platform == "linux" else ():
        with contextlib.suppress(OSError):
            if mark in path.read_bytes().split(b"\0"):
                os.kill(int(path.parent.name), signal.SIGKILL)
