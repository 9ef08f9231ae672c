"""Named processes that can be paused, killed and restarted, and always end with the test."""

import json
import os
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any, Self

#: How long a process may take to start or exit, even on a busy machine.
START_S = 180.0
SUPERVISOR = Path(__file__).with_name("supervisor.py")
_LAST_LINES = 20


class Processes:
    """A context manager. At its end every process is killed, and `folder` is removed with their files.

    paused: the names of the paused processes.
    """

    def __init__(self) -> None:
        self._pids: dict[str, int] = {}
        self.paused: list[str] = []

    def __enter__(self) -> Self:
        self._supervisor = subprocess.Popen(
            [sys.executable, str(SUPERVISOR)],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
            start_new_session=True,
        )
        self.folder = Path(self._answer())
        return self

    def __exit__(self, *_: object) -> None:
        self._supervisor.communicate()

    def start(self, name: str, command: list[str]) -> None:
        """Start a process with that name. Any earlier one must have exited."""
        self._pids[name] = self._command("start", str(self.log(name)), *command)

    def pause(self, name: str) -> None:
        """SIGSTOP."""
        os.kill(self._pids[name], signal.SIGSTOP)
        self.paused.append(name)

    def resume(self, name: str) -> None:
        """SIGCONT."""
        os.kill(self._pids[name], signal.SIGCONT)
        self.paused.remove(name)

    def kill(self, name: str) -> None:
        """Send SIGKILL and wait until the process is gone."""
        os.kill(self._pids[name], signal.SIGKILL)
        self.await_end(name)

    def terminate(self, name: str) -> None:
        """SIGTERM."""
        os.kill(self._pids[name], signal.SIGTERM)

    def pids(self) -> tuple[int, ...]:
        """Return the ids of all processes that were started and not killed."""
        return tuple(self._pids.values())

    def runs(self, name: str) -> bool:
        """Return whether the process is alive, even if paused."""
        return name in self._pids and self._command("ended", self._pids[name]) is None

    def await_end(self, name: str) -> int:
        """Wait for the exit code. Raises RuntimeError, with the end of the log, after `START_S`."""
        deadline_s = time.monotonic() + START_S
        while (code := self._command("ended", self._pids[name])) is None:
            if time.monotonic() > deadline_s:
                raise RuntimeError(f"{name} still runs after {START_S} s; its log ends with:\n{self.log_tail(name)}")
            time.sleep(0.01)
        del self._pids[name]
        return int(code)

    def await_ready(self, name: str, is_ready: Callable[[], bool]) -> None:
        """Wait until `is_ready`. Raises RuntimeError, with the end of the log, after an exit or `START_S`."""
        deadline_s = time.monotonic() + START_S
        while not is_ready():
            if time.monotonic() > deadline_s or not self.runs(name):
                raise RuntimeError(f"{name} did not start; its log ends with:\n{self.log_tail(name)}")
            time.sleep(0.02)

    def await_listener(self, name: str, port: int) -> None:
        """Wait until the process accepts connections on that loopback port. Raises like `await_ready`."""
        self.await_ready(name, lambda: _listens(port))

    def log(self, name: str) -> Path:
        """Return the file with the output of all processes of that name."""
        return self.folder / f"{name}.log"

    def log_tail(self, name: str) -> str:
        """Return the last lines of the log."""
        return "\n".join(self.log(name).read_text(errors="replace").splitlines()[-_LAST_LINES:])

    def _command(self, *command: Any) -> Any:
        assert self._supervisor.stdin is not None
        self._supervisor.stdin.write(json.dumps(command) + "\n")
        self._supervisor.stdin.flush()
        return self._answer()

    def _answer(self) -> Any:
        assert self._supervisor.stdout is not None
        return json.loads(self._supervisor.stdout.readline())


def _listens(port: int) -> bool:
    try:
        socket.create_connection(("127.0.0.1", port), 1).close()
    except OSError:
        return False
    return True
