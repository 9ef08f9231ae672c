"""A system in a separate process, written in any language, that exchanges JSON lines on standard input and output.

A request is `{"id": 1, "client": 0, "f": "put", "argument": ["x", "1"]}`. The response has the same id:

    {"id": 1, "result": null}         it succeeded with this result
    {"id": 1, "refused": "why"}       it certainly had no effect
    {"id": 1, "unclear": "why"}       it is indeterminate

Responses may come in any order. The process should handle requests concurrently, or its clients never overlap. Requests
that are open when it exits are indeterminate, and a fault must explain the exit. It must exit when its standard
input closes.
"""

import itertools
import json
import subprocess
import threading
from collections.abc import Sequence
from contextlib import suppress
from queue import SimpleQueue
from typing import IO, Any

from fencepost.checkers.linearizability.models.reading import hashable
from fencepost.harness.property.systems.system import Refused, System, Unclear

#: The time that the process has to exit before it is killed.
_EXIT_TIMEOUT_S = 5.0

type Answer = dict[str, Any]


class ProcessSystem(System):
    """A system under test that runs as a child process, and exchanges JSON lines with the test.

    Set `command`, such as [sys.executable, "server.py"]. `start` runs the command again for each plan.

    process: the running process, which a fault can signal or kill. It shares the test's standard error.
    """

    command: Sequence[str] = ()
    process: subprocess.Popen[str] | None = None

    def start(self) -> None:
        """Run the command. Raises OSError if there is no such program."""
        self.process = None
        self._ids = itertools.count(1)
        self._lock = threading.Lock()
        self._waiting: dict[int, SimpleQueue[Answer | None]] = {}
        self._over = False
        self._invalid_line: str | None = None
        self.process = subprocess.Popen(
            list(self.command), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, encoding="utf-8"
        )
        self._reader = threading.Thread(target=self._read, args=(self.process.stdout,), daemon=True)
        self._reader.start()

    def stop(self) -> None:
        """Close the process's input and wait for it to exit. Kill it after five seconds."""
        process = self.process
        if process is None:
            return
        assert process.stdin is not None
        with suppress(BrokenPipeError):  # it has already exited
            process.stdin.close()
        try:
            process.wait(_EXIT_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            process.kill()
            process.wait()
        self._reader.join()

    def why_down(self) -> str | None:
        """Return how the process has ended, or None while it runs. Raises ValueError after an invalid response."""
        if self.process is None:
            return None
        self._require_valid_lines()
        if self._over:
            with suppress(subprocess.TimeoutExpired):  # the end of its output comes first
                self.process.wait(_EXIT_TIMEOUT_S)
        if (status := self.process.poll()) is None:
            return f"{self.command[0]} has closed its output" if self._over else None
        return f"{self.command[0]} " + (f"was ended by signal {-status}" if status < 0 else f"has exited with {status}")

    def invoke(self, client: int, f: str, argument: Any) -> Any:
        """Send one request and wait for the response. Lists in the result become tuples.

        Raises ValueError if the process writes a line that is not a valid response.
        """
        answer = self._ask({"client": client, "f": f, "argument": argument})
        if "refused" in answer:
            raise Refused(answer["refused"])
        if "unclear" in answer:
            raise Unclear(answer["unclear"])
        return hashable(answer["result"])

    def _ask(self, request: dict[str, Any]) -> Answer:
        assert self.process is not None
        assert self.process.stdin is not None
        answers: SimpleQueue[Answer | None] = SimpleQueue()
        with self._lock:
            if not self._over:
                number = next(self._ids)
                self._waiting[number] = answers
                with suppress(BrokenPipeError):  # it has exited, which the reader reports
                    self.process.stdin.write(json.dumps({"id": number, **request}) + "\n")
                    self.process.stdin.flush()
            else:
                answers.put(None)
        answer = answers.get()
        if answer is not None:
            return answer
        self._require_valid_lines()
        raise Unclear(f"{self.command[0]} has ended")

    def _require_valid_lines(self) -> None:
        if self._invalid_line is not None:
            raise ValueError(f"{self.command[0]} wrote {self._invalid_line}, which is not a response to a request")

    def _read(self, lines: IO[str]) -> None:
        """Pass each response to the thread that waits for it. When the output ends, wake all remaining threads."""
        with lines:
            for line in lines:
                answer = _answer(line)
                with self._lock:
                    waiting = None if answer is None else self._waiting.pop(answer["id"], None)
                if waiting is None:
                    self._invalid_line = repr(line)
                    break
                waiting.put(answer)
        with self._lock:
            self._over = True
            for waiting in self._waiting.values():
                waiting.put(None)


def _answer(line: str) -> Answer | None:
    """Parse a response. Return None if the line is not one."""
    try:
        answer = json.loads(line)
    except ValueError:
        return None
    named = isinstance(answer, dict) and isinstance(answer.get("id"), int)
    return answer if named and any(name in answer for name in ("result", "refused", "unclear")) else None
