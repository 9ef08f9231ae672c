"""The JVM that holds Kafka's classes. Each process starts its own, which ends with that process."""

import atexit
import json
import os
import select
import shutil
import subprocess
import tempfile
import threading
from collections import OrderedDict
from itertools import count
from pathlib import Path
from typing import Any

from fencepost.checkers.core.plugin_claims import WHOLE_KAFKA
from fencepost.harness.java.cache import cached
from fencepost.harness.java.class_paths import jar_of, release_of
from fencepost.harness.java.distributions import java_command
from fencepost.harness.java.jdk import find_jdk
from fencepost.harness.java.kafka_code.choice import Part
from fencepost.harness.java.kafka_code.compilation import java_files, source_of
from fencepost.harness.java.kafka_code.coverage.hits import Accounts, Hits
from fencepost.harness.java.kafka_code.coverage.tools import agent_option, tools_class_path
from fencepost.harness.java.programs import compile_java, debugger_option
from fencepost.histories.errors import PluginError

ANSWER_TIMEOUT_S = 60
#: Python collects the objects of past runs late. Beyond this number, a JVM drops those that were used least recently.
#: The largest cluster needs 214 at once.
MOST_OBJECTS = 256
#: The JVM's own warnings must not get among the answers.
_OPTIONS = ("-XX:+DisplayVMOutputToStderr", "-Xlog:disable")
_decode = json.JSONDecoder().decode
_IN_MEMORY = "/dev/shm"
#: Ends a JVM and removes its folder. While the JVM is dying, it can still create a file.
_WATCHDOG = 'read _; kill -9 "$1"; rm -rf "$2" || { sleep 1; rm -rf "$2"; }'
#: For `Bridge.pinSetOrder`. Code that is compiled before that would keep the random order.
_SET_ORDER_OPTIONS = (
    "--add-opens=java.base/jdk.internal.misc=ALL-UNNAMED",
    "-XX:CompileCommand=quiet",
    *(f"-XX:CompileCommand=exclude,java.util.ImmutableCollections${name}*::*" for name in ("Set12", "SetN$", "MapN$")),
)


class BridgeError(PluginError):
    """The JVM has died or hangs, or the bridge cannot express something. Nothing follows about Kafka."""


def compiled_bridge(class_path: str, edition: str, part: Part) -> Path:
    """Return the folder with a part's bridge for this Kafka, compiled at first use. Raises InputError."""
    packages = Path(__file__).parent, Path(__file__).parent / part

    def fill(folder: Path) -> None:
        failure = (
            f"the bridge does not compile with Kafka {release_of(class_path)}; it needs Kafka 4, so keep "
            "the signatures that it calls"
        )
        compile_java(java_files(*packages), class_path, folder, failure)
        (folder / "log4j.properties").write_text("log4j.rootLogger=OFF\n")

    release = jar_of(class_path, "kafka-metadata").read_bytes()
    return cached("bridge", source_of(*packages) + release + edition.encode(), fill)


def _temporary_folder() -> str:
    """Create a folder for Kafka's files. Kafka syncs them, so it is in memory unless TMPDIR is set."""
    is_in_memory = "TMPDIR" not in os.environ and os.access(_IN_MEMORY, os.W_OK)
    return tempfile.mkdtemp(prefix="fencepost-jvm-", dir=_IN_MEMORY if is_in_memory else None)


def _written(pipe: int, unsent: bytes) -> bytes:
    """Write as much as a writable pipe takes at once, and return the rest."""
    try:
        return unsent[os.write(pipe, unsent[: select.PIPE_BUF]) :]
    except BrokenPipeError:  # the end of the JVM's output follows
        return b""


class Jvm:
    """A running bridge. It serves any number of objects, of any number of runs. Raises InputError.

    edition: tells apart the contents of a class path with the user's own files.
    debug_port: it waits for a debugger on this port of the loopback address, and may then take any time to answer.
    measured: the classes that get JaCoCo's probes, and the packages, each with a slash at its end.
    parts: those whose bridges it has.
    """

    def __init__(
        self, class_path: str, edition: str, debug_port: int | None, measured: tuple[str, ...], parts: tuple[Part, ...]
    ) -> None:
        self._arguments, self._debug_port = (class_path, edition, debug_port, measured, parts), debug_port
        self._accounts = Accounts() if measured else None
        bridges = (str(compiled_bridge(class_path, edition, part)) for part in parts)
        entries, options = [*bridges, class_path], [*_OPTIONS, *_SET_ORDER_OPTIONS]
        if measured:
            entries.insert(0, tools_class_path())
            options.append(agent_option(measured))
        if debug_port is not None:
            options.append(debugger_option(debug_port))
        self._folder = _temporary_folder()
        options.append(f"-Djava.io.tmpdir={self._folder}")
        command = java_command(
            ":".join(entries), "fencepost.bridge.Bridge", heap_mb=512, options=options, java=find_jdk().java
        )
        self._errors = tempfile.TemporaryFile()  # noqa: SIM115 - it lives as long as the process
        # In its own session it survives Ctrl-C, after which a command still finishes its result.
        self.process = subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self._errors, start_new_session=True
        )
        # A JVM that hangs or is suspended would not notice that this process was killed.
        self._watchdog = subprocess.Popen(
            ["/bin/sh", "-c", _WATCHDOG, "watchdog", str(self.process.pid), self._folder],
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
            start_new_session=True,
        )
        self._owner = os.getpid()
        self._numbers = count()
        self._held = OrderedDict[int, None]()
        self._dropped: list[int] = []
        atexit.register(self.close)

    def __reduce__(self) -> tuple[Any, ...]:
        return jvm_of, self._arguments

    @property
    def is_usable(self) -> bool:
        """Whether it is open, and this process has started it. A fork must not share it."""
        return self._owner == os.getpid() and not self._errors.closed

    def new_object(self) -> int:
        """Return the number for a new object."""
        return next(self._numbers)

    def drop(self, number: int) -> None:
        """Free an object's memory at the next question."""
        self._held.pop(number, None)
        self._dropped.append(number)

    def holds(self, number: int) -> bool:
        """Return whether an object has been asked, and has not been dropped since."""
        return number in self._held

    def ask(self, number: int, java_class: str, message: str) -> dict[str, Any]:
        """Return an object's answer. message: the JSON field `input` or `reply`. Raises BridgeError."""
        self._held[number] = None
        self._held.move_to_end(number)
        if len(self._held) > MOST_OBJECTS:
            self.drop(self._held.popitem(last=False)[0])
        dropped, self._dropped = self._dropped, []
        return self._call(f'{{"object":{number},"class":"{java_class}","dropped":{dropped},{message}}}')

    def book_to(self, hits: Hits | None) -> None:
        """Count what runs from now on for the run with these hits, or for none. Raises BridgeError."""
        if self._accounts is not None and self._accounts.current is not hits:
            self._accounts.book(self._call('{"collect":true}'))
            self._accounts.current = hits

    def collect(self, hits: Hits) -> Hits:
        """Return all that counts so far for the run with these hits. Raises BridgeError."""
        self.book_to(None)
        return hits if self._accounts is None else self._accounts.with_initialisers(hits)

    def _call(self, request: str) -> dict[str, Any]:
        if not self.is_usable:
            raise BridgeError("the JVM with Kafka's code has ended, or belongs to another process")
        try:
            answer: dict[str, Any] = _decode(self._exchange(f"{request}\n".encode()).decode())
        except BaseException as error:
            self.close()  # a late answer would be taken for that of the next question
            if isinstance(error, ValueError):
                raise BridgeError("the JVM has printed something that is no answer; check JAVA_TOOL_OPTIONS") from None
            raise
        if "misfit" in answer:
            self.close()
            raise BridgeError(
                f"the bridge does not fit this build of Kafka ({answer['misfit']}); give a whole build, or the "
                f"release that your classes were compiled against, or use `{WHOLE_KAFKA}`"
            )
        return answer

    def _exchange(self, unsent: bytes) -> bytes:
        assert self.process.stdin is not None
        assert self.process.stdout is not None
        to_jvm, from_jvm, answer = self.process.stdin.fileno(), self.process.stdout.fileno(), b""
        timeout_s = ANSWER_TIMEOUT_S if self._debug_port is None else None
        unsent = _written(to_jvm, unsent)  # The JVM has read the last question, so this does not block.
        while not answer.endswith(b"\n"):
            readable, writable, _ = select.select([from_jvm], [to_jvm] if unsent else [], [], timeout_s)
            if readable:
                if not (part := os.read(from_jvm, 1 << 16)):
                    raise BridgeError(f"the JVM with Kafka's code has ended: {self._last_words()}")
                answer += part
            elif writable:
                unsent = _written(to_jvm, unsent)
            else:
                raise BridgeError(f"the JVM with Kafka's code has not answered for {ANSWER_TIMEOUT_S} s")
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
            shutil.rmtree(self._folder, ignore_errors=True)


_RUNNING: dict[tuple[object, ...], Jvm] = {}


def jvm_of(
    class_path: str,
    edition: str = "",
    debug_port: int | None = None,
    measured: tuple[str, ...] = (),
    parts: tuple[Part, ...] = (Part.CONTROLLER,),
) -> Jvm:
    """Return this thread's JVM for that Kafka, and start it if necessary. Raises InputError."""
    key = class_path, edition, debug_port, measured, parts, threading.get_ident()
    if key not in _RUNNING or not _RUNNING[key].is_usable:
        _RUNNING[key] = Jvm(class_path, edition, debug_port, measured, parts)
    return _RUNNING[key]
