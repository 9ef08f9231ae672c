"""A real Dask scheduler and workers: separate processes on loopback, each in its own directory."""

import json
import os
import signal
import subprocess
import sys
import time
from contextlib import suppress
from pathlib import Path

from distributed import Client

_SUPPORT = str(Path(__file__).parents[1])


class DaskProcesses:
    """Call `close` at the end. `address` is the scheduler's, and it listens when the constructor returns."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory
        self.workers: list[subprocess.Popen[bytes]] = []
        announced = directory / "scheduler.json"
        self.scheduler = self._start(
            "scheduler", ["--port", "0", "--no-dashboard", "--scheduler-file", str(announced)], {}
        )
        while True:
            assert self.scheduler.poll() is None, "the scheduler has ended"
            with suppress(OSError, ValueError):
                self.address: str = json.loads(announced.read_text())["address"]
                return
            time.sleep(0.05)

    def add_workers(self, number: int, *options: str, **environment: str) -> None:
        """Start workers, and wait until the scheduler has all that are alive."""
        for _ in range(number):
            self.workers.append(
                self._start(
                    "worker",
                    [self.address, "--nthreads", "1", "--no-dashboard", *(options or ["--no-nanny"])],
                    {"PYTHONPATH": os.pathsep.join(filter(None, [_SUPPORT, os.getenv("PYTHONPATH")])), **environment},
                )
            )
        with Client(self.address, set_as_default=False) as client:
            client.wait_for_workers(sum(worker.poll() is None for worker in self.workers), timeout=300)

    def _start(self, role: str, options: list[str], environment: dict[str, str]) -> subprocess.Popen[bytes]:
        directory = self._directory / f"{role}-{len(self.workers)}"
        directory.mkdir()
        return subprocess.Popen(
            [
                sys.executable,
                "-m",
                f"distributed.cli.dask_{role}",
                "--host",
                "127.0.0.1",
                "--dashboard-address",
                "127.0.0.1:0",
                *options,
            ],
            cwd=directory,
            start_new_session=True,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            env={**os.environ, "DASK_TEMPORARY_DIRECTORY": str(directory), **environment},
        )

    @staticmethod
    def kill(process: subprocess.Popen[bytes]) -> None:
        """Kill the process and its children."""
        with suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()

    def close(self) -> None:
        for process in (*self.workers, self.scheduler):
            if process.poll() is None:
                self.kill(process)
