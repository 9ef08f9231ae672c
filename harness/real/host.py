"""A host: an address, a disk, a wall clock, and one server process that can be paused, killed and started again."""

import os
import shutil
import signal
import socket
import subprocess
import threading
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from fencepost.harness.real.disk import Disk
from fencepost.harness.real.hindrances import Hindrances
from fencepost.harness.real.loopback import LoopbackEndpoint
from fencepost.harness.real.network import Endpoint
from fencepost.histories.errors import FencepostError

_LAST_LINES = 20
#: How long a server may take to start.
START_S = 180


class ServerError(FencepostError):
    """A server does not do what nothing keeps it from."""

    def __init__(self, message: str, host: "Host") -> None:
        super().__init__(message)
        self._said = host.said()

    def lines(self) -> list[str]:
        """The message, and what the server said last."""
        return [f"{self}; it said last:", *self._said.splitlines()]


class Host:
    """node_id: whose host it is. address: under which every other host reaches it.

    folder: its disk, where the server has its files. log: what the server has said, from its first start on.
    """

    def __init__(self, endpoint: Endpoint | LoopbackEndpoint, work: Path) -> None:
        self.node_id = endpoint.node_id
        self.address = endpoint.address
        self.disk = Disk(work / str(self.node_id), isinstance(endpoint, Endpoint))
        self.folder = self.disk.folder
        self.hindrances = Hindrances(work / f"{self.node_id}.hindrances")
        self.log = work / f"{self.node_id}.log"
        self._endpoint = endpoint
        self._process: subprocess.Popen[bytes] | None = None
        self._paused = False

    # --- the server's process -----------------------------------------------------------------------------------------

    def start(self, command: Sequence[str], environment: dict[str, str] | None = None) -> None:
        """Start the server on this host, in its folder; nothing happens if it runs."""
        if self.is_running:
            return
        self.disk.remember()
        self.disk.settle()
        self.hindrances.forget_synced()
        variables = {**os.environ, **self.hindrances.environment(), **(environment or {})}
        with self.log.open("ab") as log, self._endpoint.entered():
            self._process = subprocess.Popen(
                [*self._guard(), *command], cwd=self.folder, env=variables, stdin=subprocess.DEVNULL, stdout=log,
                stderr=log, start_new_session=True)

    def _guard(self) -> list[str]:
        """Outside of namespaces of our own, who dies with Fencepost must be told to."""
        outside = isinstance(self._endpoint, LoopbackEndpoint) and shutil.which("setpriv")
        return ["setpriv", "--pdeathsig", "KILL"] if outside else []

    @property
    def is_running(self) -> bool:
        """Whether the server's process lives; a paused one does."""
        return self._process is not None and self._process.poll() is None

    def kill(self) -> None:
        """SIGKILL; returns when the process is gone. What it had written stays."""
        self._paused = False
        self._signal(signal.SIGKILL)
        if self._process is not None:
            self._process.wait()

    def cut_power(self) -> None:
        """The process is gone, and with it what it had written and not synced."""
        self.kill()
        self.disk.lose_unsynced(self.hindrances.synced())

    def terminate(self) -> None:
        """SIGTERM: ask it to end."""
        self._signal(signal.SIGTERM)

    def pause(self) -> None:
        """SIGSTOP."""
        self._signal(signal.SIGSTOP)
        self._paused = True

    def resume(self) -> bool:
        """SIGCONT; whether it was paused."""
        was_paused, self._paused = self._paused, False
        self._signal(signal.SIGCONT)
        return was_paused

    def _signal(self, number: signal.Signals) -> None:
        if self._process is not None:
            self._process.send_signal(number)

    def listens(self, port: int) -> bool:
        """Whether somebody accepts connections there."""
        try:
            socket.create_connection((self.address, port), timeout=1).close()
        except OSError:
            return False
        return True

    def said(self) -> str:
        """The last lines of the log."""
        text = self.log.read_text(encoding="utf-8", errors="replace") if self.log.exists() else ""
        return "\n".join(text.splitlines()[-_LAST_LINES:])

    # --- clients ------------------------------------------------------------------------------------------------------

    def start_thread(self, target: Callable[..., None], *arguments: Any) -> threading.Thread:
        """Start a thread that lives on this host: sockets are the host's, its own and those of threads it starts."""
        def on_host() -> None:
            with self._endpoint.entered():
                target(*arguments)

        thread = threading.Thread(target=on_host, name=f"host {self.node_id}", daemon=True)
        thread.start()
        return thread


def await_all(hosts: Sequence[Host], serves: Callable[[Host], bool], limit_s: float = START_S) -> None:
    """Wait until every server serves. Raises ServerError if one ends, or takes longer."""
    deadline_s = time.monotonic() + limit_s
    for host in hosts:
        while not serves(host):
            if not host.is_running:
                raise ServerError(f"server {host.node_id} has ended", host)
            if time.monotonic() > deadline_s:
                raise ServerError(f"server {host.node_id} does not serve after {limit_s:g} s", host)
            time.sleep(0.05)
