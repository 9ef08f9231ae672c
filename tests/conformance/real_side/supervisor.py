"""A helper program that owns a test's processes, and cleans up even if the test is killed.

It creates a folder and prints its path as a line of JSON. Then it reads one command per line from standard input, and
answers each with a line:

    ["start", LOG, WORD...]   start a process that writes to the file LOG; returns its process id
    ["ended", PID]            returns its exit code, or null while it runs

When standard input closes, it kills all its processes, even paused ones, and removes the folder.
"""

import json
import shutil
import subprocess
import sys
import tempfile
from contextlib import suppress


class Supervisor:
    """The processes that were started, by their ids."""

    def __init__(self) -> None:
        self._processes: dict[int, subprocess.Popen[bytes]] = {}

    def start(self, log: str, *command: str) -> int:
        """Start a process and return its id."""
        with open(log, "ab") as output:
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output)
        self._processes[process.pid] = process
        return process.pid

    def ended(self, pid: int) -> int | None:
        """Return the exit code, or None while the process runs."""
        return self._processes[pid].poll()

    def kill_all(self) -> None:
        for process in self._processes.values():
            process.kill()
        for process in self._processes.values():
            process.wait()


def main() -> None:
    folder, supervisor = tempfile.mkdtemp(prefix="fencepost-kafka-"), Supervisor()
    try:
        with suppress(BrokenPipeError):
            print(json.dumps(folder), flush=True)
            for line in sys.stdin:
                command, *arguments = json.loads(line)
                print(json.dumps(getattr(supervisor, command)(*arguments)), flush=True)
    finally:
        supervisor.kill_all()
        shutil.rmtree(folder, ignore_errors=True)


if __name__ == "__main__":
    main()
