"""The JVM that holds Kafka's controller classes. Each process starts its own, which ends when its input is closed."""

import atexit
import hashlib
import json
import os
import select
import subprocess
import tempfile
from contextlib import suppress
from itertools import count
from pathlib import Path
from typing import Any

from fencepost.harness.java.class_paths import jar_of, release_of
from fencepost.harness.java.distributions import cache, java_command, javac_command, locked
from fencepost.histories.errors import InputError

#: (name, simulated time in microseconds, arguments)
Command = tuple[str, int, Any]
ANSWER_TIMEOUT_S = 120


class BridgeError(Exception):
    """The JVM has died or hangs, or the bridge cannot express something. Nothing follows about Kafka."""


def compiled_bridge(class_path: str) -> Path:
    """Return the folder with the bridge's classes for this Kafka, compiled at first use. Raises InputError."""
    sources = sorted(Path(__file__).parent.glob("*.java"))
    content = b"".join(file.read_bytes() for file in (*sources, jar_of(class_path, "kafka-metadata")))
    folder = cache() / f"bridge-{hashlib.sha256(content).hexdigest()[:16]}"
    try:
        folder.mkdir(parents=True, exist_ok=True)
        with locked(folder / "lock"):
            if not (folder / "complete").exists():
                _compile(class_path, sources, folder)
    except OSError as error:
        raise InputError(f"{folder}: the bridge cannot be cached there: {error.strerror}; set XDG_CACHE_HOME") from None
    return folder


def _compile(class_path: str, sources: list[Path], folder: Path) -> None:
    done = subprocess.run(javac_command(class_path, sources, folder), capture_output=True, text=True)
    if done.returncode:
        why = done.stderr.partition("\n")[0].removeprefix(f"{sources[0].parent}/")
        raise InputError(
            f"the bridge does not compile with Kafka {release_of(class_path)} ({why}); it needs Kafka 4 and JDK 17"
        )
    (folder / "log4j.properties").write_text("log4j.rootLogger=OFF\n")
    (folder / "complete").touch()


class Jvm:
    """A running bridge. It serves any number of controllers, of any number of runs. Raises InputError."""

    def __init__(self, class_path: str) -> None:
        command = java_command(
            f"{compiled_bridge(class_path)}:{class_path}", "org.apache.kafka.controller.Bridge", heap_mb=512
        )
        self._errors = tempfile.TemporaryFile()  # noqa: SIM115 - it lives as long as the process
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self._errors)
        self._owner = os.getpid()
        self._numbers = count()
        self._dropped: list[int] = []
        atexit.register(self.close)

    @property
    def is_usable(self) -> bool:
        """Whether it is open, and this process has started it. A fork must not share it."""
        return self._owner == os.getpid() and not self._errors.closed

    def new_controller(self) -> int:
        """Return the number for a new controller."""
        return next(self._numbers)

    def drop(self, controller: int) -> None:
        """Free a controller's memory at the next question."""
        self._dropped.append(controller)

    def ask(self, controller: int, commands: list[Command], question: Command) -> dict[str, Any]:
        """Let a controller follow the commands, and return its answer. Raises BridgeError."""
        if not self.is_usable:
            raise BridgeError("the JVM with Kafka's controller has ended, or belongs to another process")
        dropped, self._dropped = self._dropped, []
        line = json.dumps({"controller": controller, "commands": commands, "question": question, "dropped": dropped})
        try:
            answer: dict[str, Any] = json.loads(self._exchange(f"{line}\n".encode()))
        except BaseException:
            self.close()  # a late answer would be taken for that of the next question
            raise
        return answer

    def _exchange(self, unsent: bytes) -> bytes:
        assert self.process.stdin is not None
        assert self.process.stdout is not None
        to_jvm, from_jvm, answer = self.process.stdin.fileno(), self.process.stdout.fileno(), b""
        while not answer.endswith(b"\n"):
            readable, writable, _ = select.select([from_jvm], [to_jvm] if unsent else [], [], ANSWER_TIMEOUT_S)
            if readable:
                if not (part := os.read(from_jvm, 1 << 16)):
                    raise BridgeError(f"the JVM with Kafka's controller has ended: {self._last_words()}")
                answer += part
            elif writable:
                with suppress(BrokenPipeError):  # the end of its output follows
                    unsent = unsent[os.write(to_jvm, unsent[: select.PIPE_BUF]) :]
            else:
                raise BridgeError(f"the JVM with Kafka's controller has not answered for {ANSWER_TIMEOUT_S} s")
        return answer

    def _last_words(self) -> str:
        self._errors.seek(0)
        lines = [line for line in self._errors.read().decode(errors="replace").splitlines() if line[:1].strip()]
        return lines[-1] if lines else "no message"

    def close(self) -> None:
        """End the JVM."""
        if self.is_usable:
            with self.process, self._errors:
                self.process.kill()


_RUNNING: dict[str, Jvm] = {}


def jvm_of(class_path: str) -> Jvm:
    """Return this process's JVM for that Kafka, and start it if necessary. Raises InputError."""
    if class_path not in _RUNNING or not _RUNNING[class_path].is_usable:
        _RUNNING[class_path] = Jvm(class_path)
    return _RUNNING[class_path]
