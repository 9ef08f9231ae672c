"""The JVM that holds Kafka's controller classes. Each process starts its own, which ends with that process."""

import atexit
import hashlib
import json
import os
import select
import subprocess
import tempfile
import threading
import weakref
from collections.abc import Sequence
from contextlib import suppress
from itertools import count
from pathlib import Path
from typing import Any

from fencepost.harness.java.class_paths import jar_of, release_of
from fencepost.harness.java.distributions import cache, java_command, javac_command, locked
from fencepost.histories.errors import InputError, PluginError

#: (name, simulated time in microseconds, arguments)
Command = tuple[str, int, Any]
ANSWER_TIMEOUT_S = 60
#: The bridge asks which classes are initialised. The JVM's own warnings must not get among the answers.
_OPTIONS = ("--add-exports=java.base/jdk.internal.misc=ALL-UNNAMED", "-XX:+DisplayVMOutputToStderr", "-Xlog:disable")
_DEBUGGER = "-agentlib:jdwp=transport=dt_socket,server=y,suspend=y,quiet=y,address=127.0.0.1:"


class BridgeError(PluginError):
    """The JVM has died or hangs, or the bridge cannot express something. Nothing follows about Kafka."""


def compiled_bridge(class_path: str, edition: str) -> Path:
    """Return the folder with the bridge's classes for this Kafka, compiled at first use. Raises InputError."""
    sources = sorted(Path(__file__).parent.glob("*.java"))
    content = b"".join(file.read_bytes() for file in (*sources, jar_of(class_path, "kafka-metadata")))
    folder = cache() / f"bridge-{hashlib.sha256(content + edition.encode()).hexdigest()[:16]}"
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
            f"the bridge does not compile with Kafka {release_of(class_path)} ({why}); it needs Kafka 4 and JDK 17, "
            "so keep the signatures that it calls, or set JAVA_HOME"
        )
    (folder / "log4j.properties").write_text("log4j.rootLogger=OFF\n")
    (folder / "complete").touch()


class Jvm:
    """A running bridge. It serves any number of controllers, of any number of runs. Raises InputError.

    edition: tells apart the contents of a class path with the user's own files.
    debug_port: it waits for a debugger on this port of the loopback address, and may then take any time to answer.
    """

    def __init__(self, class_path: str, edition: str = "", debug_port: int | None = None) -> None:
        self._class_path, self._edition, self._debug_port = class_path, edition, debug_port
        command = java_command(
            f"{compiled_bridge(class_path, edition)}:{class_path}",
            "org.apache.kafka.controller.Bridge",
            heap_mb=512,
            options=_OPTIONS if debug_port is None else (*_OPTIONS, f"{_DEBUGGER}{debug_port}"),
        )
        self._errors = tempfile.TemporaryFile()  # noqa: SIM115 - it lives as long as the process
        # In its own session it survives Ctrl-C, after which a command still finishes its result.
        self.process = subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self._errors, start_new_session=True
        )
        # A JVM that hangs or is suspended would not notice that this process was killed.
        self._watchdog = subprocess.Popen(
            ["/bin/sh", "-c", f"read _; kill -9 {self.process.pid}"],
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )
        self._owner = os.getpid()
        self._numbers = count()
        self._dropped: list[int] = []
        atexit.register(self.close)

    def __reduce__(self) -> tuple[Any, ...]:
        return jvm_of, (self._class_path, self._edition, self._debug_port)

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
        dropped, self._dropped = self._dropped, []
        return self._call({"controller": controller, "commands": commands, "question": question, "dropped": dropped})

    def initialised(self, classes: list[str]) -> set[str]:
        """Return those of the classes that this JVM has used so far, in any run. Raises BridgeError."""
        return set(self._call({"classes": classes})["initialised"])

    def check_fit(self) -> None:
        """Raise BridgeError if the bridge cannot build a controller from these classes."""
        settings = {"node": 0, "sessionUs": 1, "partitions": 1, "replicas": 1, "properties": {}}
        BridgedController(self).ask([("new", 0, settings)], ("balance-leaders", 0, None))

    def _call(self, request: dict[str, Any]) -> dict[str, Any]:
        if not self.is_usable:
            raise BridgeError("the JVM with Kafka's controller has ended, or belongs to another process")
        try:
            answer: dict[str, Any] = json.loads(self._exchange(f"{json.dumps(request)}\n".encode()))
        except BaseException as error:
            self.close()  # a late answer would be taken for that of the next question
            if isinstance(error, ValueError):
                raise BridgeError("the JVM has printed something that is no answer; check JAVA_TOOL_OPTIONS") from None
            raise
        if "misfit" in answer:
            self.close()
            raise BridgeError(
                f"the bridge does not fit this build of Kafka ({answer['misfit']}); give a whole build, or the "
                "release that your classes were compiled against"
            )
        return answer

    def _exchange(self, unsent: bytes) -> bytes:
        assert self.process.stdin is not None
        assert self.process.stdout is not None
        to_jvm, from_jvm, answer = self.process.stdin.fileno(), self.process.stdout.fileno(), b""
        timeout_s = ANSWER_TIMEOUT_S if self._debug_port is None else None
        while not answer.endswith(b"\n"):
            readable, writable, _ = select.select([from_jvm], [to_jvm] if unsent else [], [], timeout_s)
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
            with self.process, self._errors, self._watchdog:
                self._watchdog.kill()
                self.process.kill()


class BridgedController:
    """One controller in a JVM. A JVM cannot be copied, so an unpickled controller first repeats all earlier calls."""

    def __init__(self, jvm: Jvm, calls: Sequence[tuple[list[Command], Command]] = ()) -> None:
        self._jvm, self._number = jvm, jvm.new_controller()
        self._calls, self._sent = list(calls), 0
        weakref.finalize(self, jvm.drop, self._number)

    def __reduce__(self) -> tuple[Any, ...]:
        return BridgedController, (self._jvm, self._calls)

    def ask(self, commands: list[Command], question: Command) -> dict[str, Any]:
        """Follow the commands, and return the answer. Raises BridgeError."""
        for earlier in self._calls[self._sent :]:
            self._jvm.ask(self._number, *earlier)
        self._calls.append((commands, question))
        self._sent = len(self._calls)
        return self._jvm.ask(self._number, commands, question)


_RUNNING: dict[tuple[object, ...], Jvm] = {}


def jvm_of(class_path: str, edition: str = "", debug_port: int | None = None) -> Jvm:
    """Return this thread's JVM for that Kafka, and start it if necessary. Raises InputError."""
    key = class_path, edition, debug_port, threading.get_ident()
    if key not in _RUNNING or not _RUNNING[key].is_usable:
        _RUNNING[key] = Jvm(class_path, edition, debug_port)
    return _RUNNING[key]
