"""A host: an address, a disk, a wall clock, and one server process that can be paused, killed and restarted."""

import os
import shutil
import signal
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, suppress
from pathlib import Path
from typing import Any

from fencepost.harness.engines.servers.disk import MountedDisk
from fencepost.harness.engines.servers.server_host import ServerError, ServerHost
from fencepost.harness.java.programs import JVM_LOCALE
from fencepost.harness.runtime.process_table import is_group_alive
from fencepost.harness.tools.real_time.hosts.preload import PreloadFaults
from fencepost.harness.tools.real_time.network.loopback import LoopbackEndpoint
from fencepost.harness.tools.real_time.network.switch import SwitchPort

#: How long a server may take to start.
START_S = 180
#: A server that runs reacts to a new connection within this time.
_REACTION_S = 0.5


class Host(ServerHost):
    """A host whose server is a process of this machine.

    folder: its disk, where the server keeps its files.
    preload: controls a library inside the server that shifts the clock, and delays or fails writes.
    log: the server's output, across all restarts.

    Signals go to the process group, because `java` may be a script that runs the JVM as its child.
    """

    def __init__(self, endpoint: SwitchPort | LoopbackEndpoint, work: Path) -> None:
        self.node_id = endpoint.node_id
        self.address = endpoint.address
        self.disk = MountedDisk(work / str(self.node_id), isinstance(endpoint, SwitchPort))
        self.folder = self.disk.folder
        self.preload = PreloadFaults(work / f"{self.node_id}.preload")
        self.log = work / f"{self.node_id}.log"
        #: How often its server was started, continued or ended. Each of those may make it react again.
        self.wakings = 0
        self._endpoint = endpoint
        self._process: subprocess.Popen[bytes] | None = None
        #: A signal is ending the process group. Such a script ends before its JVM has closed its files.
        self._is_ending = False
        #: --pdeathsig fires when the *thread* ends that has started a process, and the nemesis's ends before the run.
        self._parent = ThreadPoolExecutor(1)

    # --- the server's process -----------------------------------------------------------------------------------------

    def start(self, command: Sequence[str], environment: dict[str, str] | None = None) -> None:
        """Start the server in its folder, unless it is running."""
        if self.is_running:
            return
        self.wakings += 1
        self.disk.save_initial_files()
        self.disk.mark_synced()
        self.preload.forget_synced()
        variables = {**os.environ, **JVM_LOCALE, **self.preload.environment(), **(environment or {})}
        # The server must die with Fencepost. In namespaces, the kernel sees to that.
        if isinstance(self._endpoint, LoopbackEndpoint) and shutil.which("setpriv"):
            self._parent.submit(self._spawn, ["setpriv", "--pdeathsig", "KILL", *command], variables).result()
        else:
            self._spawn(command, variables)

    def _spawn(self, command: Sequence[str], variables: dict[str, str]) -> None:
        with self.log.open("ab") as log, self._endpoint.entered():
            self._process = subprocess.Popen(
                command,
                cwd=self.folder,
                env=variables,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )

    @property
    def is_running(self) -> bool:
        if self._process is None:
            return False
        if self._process.poll() is None:
            return True
        self._is_ending = self._is_ending and is_group_alive(self._process.pid)
        return self._is_ending

    @property
    def exit_code(self) -> int | None:
        return None if self._process is None else self._process.poll()

    def kill(self) -> None:
        self.is_paused = False
        self._end(signal.SIGKILL)
        while self.is_running:
            time.sleep(0.002)

    def cut_power(self) -> None:
        """Kill the process and drop its unsynced writes."""
        self.kill()
        self.disk.lose_unsynced(self.preload.synced())

    def terminate(self) -> None:
        self._end(signal.SIGTERM)

    def pause(self) -> None:
        self._signal(signal.SIGSTOP)
        self.is_paused = True

    def resume(self) -> bool:
        self.wakings += 1
        was_paused, self.is_paused = self.is_paused, False
        self._signal(signal.SIGCONT)
        return was_paused

    def _signal(self, number: signal.Signals) -> None:
        if self._process is not None and self.is_running:
            with suppress(ProcessLookupError):
                os.killpg(self._process.pid, number)

    def _end(self, number: signal.Signals) -> None:
        self.wakings += 1
        self._is_ending = self.is_running
        self._signal(number)

    def listens(self, port: int) -> bool:
        """Return whether the port accepts connections."""
        try:
            socket.create_connection((self.address, port), timeout=1).close()
        except OSError:
            return False
        return True

    def reacts(self, port: int) -> bool:
        """Return whether a server answers or refuses four bytes. The kernel connects to a stopped one too."""
        try:
            connection = socket.create_connection((self.address, port), timeout=_REACTION_S)
        except OSError:
            return False
        with connection, suppress(OSError):  # a reset shows only that the process has ended
            connection.sendall(b"ruok")  # ZooKeeper answers, and Kafka closes the connection
            connection.recv(1)
            return True
        return False

    def log_text(self) -> str:
        return self.log.read_text(encoding="utf-8", errors="replace") if self.log.exists() else ""

    # --- its clock and its disk ---------------------------------------------------------------------------------------

    def move_clock(self, by_us: int) -> None:
        self.preload.clock_us += by_us
        self.preload.apply()

    def slow_disk(self, by_us: int) -> None:
        self.preload.fsync_us += by_us
        self.preload.apply()

    def stall_disk(self, by: int) -> None:
        self.preload.stalls += by
        self.preload.apply()

    def fail_writes(self, error: int) -> None:
        """Make writes fail with this errno. 0 ends that."""
        self.preload.error = error
        self.preload.apply()

    # --- clients ------------------------------------------------------------------------------------------------------

    def entered(self) -> AbstractContextManager[None]:
        """Move the calling thread onto this host. The sockets and threads that it creates there stay there."""
        return self._endpoint.entered()

    def start_thread(self, target: Callable[..., None], *arguments: Any) -> threading.Thread:
        """Start a thread on this host. Its sockets, and those of the threads that it starts, belong to the host."""

        def on_host() -> None:
            with self._endpoint.entered():
                target(*arguments)

        thread = threading.Thread(target=on_host, name=f"host {self.node_id}", daemon=True)
        thread.start()
        return thread


def await_all(hosts: Sequence[Host], serves: Callable[[Host], bool], limit_s: float = START_S) -> None:
    """Wait until `serves` holds for every host. Raises ServerError if a server exits or takes too long."""
    deadline_s = time.monotonic() + limit_s
    for host in hosts:
        while not serves(host):
            if not host.is_running:
                raise ServerError(f"server {host.node_id} has exited", host)
            if time.monotonic() > deadline_s:
                raise ServerError(f"server {host.node_id} is not ready after {limit_s:g} s", host)
            time.sleep(0.05)
