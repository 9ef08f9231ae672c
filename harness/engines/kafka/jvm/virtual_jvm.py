"""Starts a JVM with the runtime, and drives it. Virtual time passes only inside `run_until`.

    with VirtualJvm(built_runtime(), class_path, StaticParts()) as jvm:
        jvm.begin(seed=7)
        jvm.start(1, "example.Server")
        jvm.cut(2, 1, True)
        for message in jvm.run_until(5_000_000): ...

A host is a number from 1 to 65,535. The commands are those of `launcher/Commands.java`.
"""

import contextlib
import os
import select
import shutil
import signal
import subprocess
import sys
import tempfile
from base64 import b64decode, b64encode
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from enum import Enum, auto
from pathlib import Path
from typing import Literal, NamedTuple, Self

from fencepost.harness.engines.kafka.jvm.build import Runtime
from fencepost.harness.engines.kafka.jvm.machine import machine_failure
from fencepost.harness.engines.kafka.jvm.threads import Activity, JavaThread
from fencepost.harness.java.class_paths import entries_of
from fencepost.harness.java.programs import JVM_LOCALE

_OPTIONS = (
    "-XX:TieredStopAtLevel=1",  # the second JIT compiler, C2, takes longer than a few runs; see `WITH_C2`
    "-XX:+UseSerialGC",
    "-Xms384m",
    "-Xmn192m",
    *(("-XX:+UseTransparentHugePages",) if sys.platform == "linux" else ()),  # saves a tenth of the time
    "-XX:+ExitOnOutOfMemoryError",
    "-XX:MaxDirectMemorySize=1t",  # at this limit, a thread would sleep until the collector has run
    "--finalization=disabled",  # see `core/Garbage.java`
    "-XX:+MaxFDLimit",  # raises the soft limit of open files to the hard one
    "-XX:-UsePerfData",
    "-XX:+DisplayVMOutputToStderr",
    "-Xlog:disable",
    "-XX:ReservedCodeCacheSize=400m",
    "-XX:+UnlockExperimentalVMOptions",
    "-XX:hashCode=2",  # one identity hash for all objects, because the real ones would order hash tables by chance
    "-XX:+UnlockDiagnosticVMOptions",
    "-XX:-BytecodeVerificationRemote",
    "-XX:ActiveProcessorCount=2",  # programs size their pools by it
    "-XX:-OmitStackTraceInFastThrow",  # otherwise a compiled method throws exceptions without their messages
    "--sun-misc-unsafe-memory-access=allow",
    "--enable-native-access=ALL-UNNAMED",
    "-Djdk.trackAllThreads=false",
    "-Djava.net.preferIPv4Stack=true",
    "-Djava.nio.channels.spi.SelectorProvider=fencepost.network.SimulatedProvider",
    "-Duser.timezone=UTC",
    "-Duser.language=en",
    "-Duser.country=US",
)
#: Further options for a JVM that performs many runs. If C2 removed locks, a seed would have one history in a fresh JVM
#: and another one later.
WITH_C2 = ("-XX:TieredStopAtLevel=4", "-XX:-EliminateLocks", "-XX:-EliminateNestedLocks")
#: As in `core/Program.java`.
RUN_DIRECTORY = "/hosts/0"
_TEMPORARY_FOLDER = "fencepost-tmp"
#: The JVM would add these to its options.
_FOREIGN_OPTIONS = ("JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS")
#: The exit code of -XX:+ExitOnOutOfMemoryError.
_OUT_OF_MEMORY = 3
#: After an interruption, the JVM gets SIGTERM once it has been silent for one such wait, and SIGKILL after the last.
_WAIT_S, _WAITS_FOR_END = 1, 3


class Said(NamedTuple):
    """A program has sent a text with `Driver.tell`."""

    time_us: int
    host: int
    text: str


class Exited(NamedTuple):
    """A process has ended by itself."""

    time_us: int
    host: int
    code: int


class FileSystem(Enum):
    """Those of `core/FileSystemKind.java`. The values are for the history."""

    XFS = "xfs"
    BUSY_XFS = "xfs with early write-back"
    EXT4 = "ext4"


class FileChange(Enum):
    """What has happened to a file. `core/FileWatcher.java` says what the number and the data are for each."""

    OPENED = auto()
    WRITTEN = auto()
    TRUNCATED = auto()
    SYNCED = auto()
    LOST = auto()
    MOVED = auto()
    MOVE_SYNCED = auto()
    DELETED = auto()
    UNDONE = auto()
    FAILED = auto()
    HIT = auto()


class FileChanged(NamedTuple):
    """A file has changed. The path is relative to the host's folder."""

    time_us: int
    host: int
    change: FileChange
    path: str
    number: int = 0
    data: bytes = b""


class Syncing(NamedTuple):
    """A process begins to sync a file, or has done so. The path is relative to the host's folder."""

    time_us: int
    host: int
    has_ended: bool
    path: str


Message = Said | Exited | FileChanged | Syncing


class StaticParts(NamedTuple):
    """The parts of a program that would carry something from one run into the next. Static counters need no mention.

    never_started: parts of the names of a static pool's threads.
    skipped_methods: they do nothing, such as "com.example.Histogram.update".
    learning_classes: the simple names of the classes whose static maps are emptied before each run. Fields may follow
        a name, each after a dot, which lead to one map.
    """

    never_started: Sequence[str] = ()
    skipped_methods: Sequence[str] = ()
    learning_classes: Sequence[str] = ()


class Prepared(NamedTuple):
    """What `aot_cache` has made for a class path.

    java: that of a JDK with the runtime linked in.
    classes: the jar of the programs' rewritten classes.
    options: those that record, create or use the cache.
    """

    java: Path
    classes: Path
    options: Sequence[str]


class JavaProgram(NamedTuple):
    """A process of a user's program, which has classes, properties, an environment and files of its own.

    class_path, directory: absolute, and without wildcards.
    run_directory: the real path of the files that all programs share. They see it as `RUN_DIRECTORY`.
    """

    class_path: str
    main_class: str
    directory: str
    run_directory: str
    has_assertions: bool
    arguments: Sequence[str]
    properties: Mapping[str, str]
    environment: Mapping[str, str]


def _field(texts: Iterable[object]) -> str:
    return b64encode("".join(f"{text}\0" for text in texts).encode(errors="replace")).decode()


def java_command(runtime: Runtime, class_path: str, prepared: Prepared | None, agents: str = "") -> list[str]:
    """Return the beginning of a JVM's command line, up to its system class path."""
    if prepared is None:
        launcher = os.pathsep.join(filter(None, (str(runtime.classes), agents)))
        # The JDK's shared archive has the unchanged classes.
        return [str(runtime.jdk.java), *runtime.module_options, "-Xshare:off", *_OPTIONS, "-cp", launcher]
    jars = [runtime.classes, prepared.classes, *filter(Path.is_file, entries_of(class_path))]
    options = *_OPTIONS, *prepared.options, "-Dfencepost.rewritten=true"
    return [str(prepared.java), *options, "-cp", os.pathsep.join(map(str, jars))]


def name_of(host: int, place: int = 0) -> str:
    """Return the name that always resolves to a host, or the one that it has only at its place after so many moves."""
    return f"node-{host}.place-{place}" if place else f"node-{host}"


class VirtualJvm:
    """One JVM, which performs runs one after another. It ends with this process at the latest, and deletes its files.

    options: further ones for the JVM.
    agents: the class path of the agents among them.
    most_heap_mb: the limit of its heap.
    prepared: lets it start faster. It then has no agents.
    folder: has a folder for each host, which is its disk. Programs know it by another path; see `path_of`.
    runs: how many it has begun.
    now_us: the virtual time of the current run.
    digest: a hash of all that the hosts have sent in it.
    escape: why that run has ended early and cannot be trusted, or None.
    heap_mb: what the heap holds. After `end`, a number above 400 includes no garbage.
    is_interrupted: is asked while the JVM is silent. If it returns True, the run ends with an escape.
    """

    def __init__(
        self,
        runtime: Runtime,
        class_path: str,
        static_parts: StaticParts,
        options: Sequence[str] = (),
        agents: str = "",
        most_heap_mb: int = 1_024,
        prepared: Prepared | None = None,
    ) -> None:
        self._root = Path(tempfile.mkdtemp(prefix="fencepost-jvm-")).resolve()
        self.most_heap_mb = most_heap_mb
        self.is_interrupted: Callable[[], bool] = lambda: False
        self._threads: list[JavaThread] = []
        self._are_threads_current = False
        self.folder = self._root / "hosts"
        self.runs = self.now_us = self.heap_mb = 0
        self.digest = ""
        self.escape: str | None = None
        self._commands: list[str] = []
        self._sampling_us, self._sampled_at_us = 0, list[int]()
        self._errors = tempfile.TemporaryFile()  # noqa: SIM115  # `close` closes it
        own = (f"-Xmx{most_heap_mb}m", f"-Djdk.net.hosts.file={runtime.hosts_file}", f"-Djava.io.tmpdir={self._root}")
        entries = os.pathsep.join(map(str, entries_of(class_path)))
        lists = map(",".join, static_parts)
        main = ("fencepost.launcher.Main", str(self._root), entries, *lists)
        self._process = subprocess.Popen(
            [*java_command(runtime, class_path, prepared, agents), *own, *options, *main],
            cwd=self._root,
            env={name: value for name, value in os.environ.items() if name not in _FOREIGN_OPTIONS} | JVM_LOCALE,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=self._errors,
            process_group=0,  # Ctrl-C is for the driver
        )

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    @property
    def pid(self) -> int:
        """The id of the JVM's process."""
        return self._process.pid

    def exit(self) -> None:
        """Let the JVM end by itself, and wait for that. A JVM that records data for an AOT cache writes it then."""
        self._process.communicate()

    def close(self) -> None:
        """End the JVM, and delete its files."""
        self._process.kill()
        with contextlib.suppress(OSError, ValueError):
            self._process.communicate()
        self._errors.close()
        shutil.rmtree(self._root, ignore_errors=True)

    # --- runs ---------------------------------------------------------------------------------------------------------

    def begin(self, seed: int, file_system: FileSystem = FileSystem.XFS) -> None:
        """Begin a run at time 0, with empty disks."""
        shutil.rmtree(self.folder, ignore_errors=True)
        self.folder.mkdir()
        self.runs += 1
        self.now_us, self.digest, self.escape = 0, "", None
        self._threads, self._sampling_us, self._sampled_at_us = [], 0, []
        self._send("begin", seed % 2**63, file_system.name)

    def add_class_path(self, class_path: str) -> None:
        """Let this run's hosts choose another class path than the JVM's. Call it before `tap`."""
        self._send("add-class-path", class_path)

    def choose_class_path(self, host: int, class_path: str) -> None:
        """Give the host's later processes a class path that was added. They share no class with those of another."""
        self._send("host", host, "class-path", class_path)

    def run_until(self, time_us: int) -> list[Message]:
        """Carry out the commands so far, and let time pass. Return what happened. After an escape, nothing does."""
        if self.escape is not None:
            return []
        self._sample()
        self._send("run", time_us)
        assert self._process.stdin is not None
        with contextlib.suppress(BrokenPipeError):
            self._process.stdin.write("".join(self._commands).encode())
            self._process.stdin.flush()
        self._commands.clear()
        try:
            return self._read_messages()
        except KeyboardInterrupt:
            self.escape = "it was interrupted"  # so that no cleanup waits for a JVM that is still busy
            raise

    def _read_messages(self) -> list[Message]:
        messages: list[Message] = []
        threads: list[JavaThread] = []
        for line in self._answer():
            match line.split("\t"):
                case "said", at_us, host, text:
                    messages.append(Said(int(at_us), int(host), text))
                case "sync", at_us, host, has_ended, path:
                    messages.append(Syncing(int(at_us), int(host), has_ended == "1", path))
                case "file", at_us, host, change, path, number, data:
                    changed = FileChange[change], path, int(number), b64decode(data)
                    messages.append(FileChanged(int(at_us), int(host), *changed))
                case "exited", at_us, host, code:
                    messages.append(Exited(int(at_us), int(host), int(code)))
                case "thread", *fields:
                    threads.append(JavaThread.of(*fields))
                    self._threads = threads
                case "escaped", why:
                    self.escape = why + self._stack_of_runaway()
                case "machine-failed", error:
                    self.escape = machine_failure(error)
                case "reached", at_us, digest, heap_mb:
                    self.now_us, self.digest, self.heap_mb = int(at_us), digest, int(heap_mb)
                    return messages
        self.escape = self._last_words()
        return messages

    def _answer(self) -> Iterator[str]:
        """Yield the JVM's lines until it ends. It writes nothing after a line `reached` until it gets a command."""
        assert self._process.stdout is not None
        pipe, rest, waits = self._process.stdout.fileno(), b"", 0
        readable = select.poll()
        readable.register(pipe, select.POLLIN)
        while True:
            if readable.poll(_WAIT_S * 1_000):
                if not (chunk := os.read(pipe, 1 << 20)):
                    return
                *lines, rest = (rest + chunk).split(b"\n")
                yield from map(bytes.decode, lines)
            elif self.is_interrupted():
                waits += 1
                self._process.send_signal(signal.SIGTERM if waits < _WAITS_FOR_END else signal.SIGKILL)

    def _stack_of_runaway(self) -> str:
        thread = next((thread for thread in self._threads if thread.activity is Activity.RUNS_AWAY), None)
        return "" if thread is None else f", at {thread.place}"

    def _last_words(self) -> str:
        if (code := self._process.wait()) == _OUT_OF_MEMORY:
            return (
                f"the JVM has run out of memory, with a heap of {self.most_heap_mb:,} MB; use fewer servers or "
                "partitions, smaller buffers or a shorter run"
            )
        self._errors.seek(0)
        last = self._errors.read().decode(errors="replace").strip().rpartition("\n")[2]
        how = f"was killed by signal {-code}" if code < 0 else f"exited with code {code}"
        return f"the JVM {how}{': ' if last else ''}{last:.300}"

    @contextlib.contextmanager
    def changing_files(self) -> Iterator[None]:
        """Make an OSError of the driver's own work on the hosts' disks end the run, as one of a program does."""
        try:
            yield
        except OSError as error:
            self.escape = self.escape or machine_failure(str(error))

    def end(self) -> None:
        """Kill all processes of the run. Their disks and logs stay until the next one begins."""
        self._send("end")
        self.run_until(self.now_us)

    def path_of(self, file: Path) -> str:
        """Return the path by which programs know a file in `folder`. It is the same on every machine."""
        return f"/{file.relative_to(self._root)}"

    def log_of(self, host: int) -> list[tuple[int, str]]:
        """Return the lines that the host's processes have printed, each with its time in microseconds."""
        file = self.folder / f"{host}.log"
        text = file.read_bytes().decode(errors="replace") if file.exists() else ""
        lines = (line.partition("\t") for line in text.split("\n") if "\t" in line)  # a full disk can cut the last one
        return [(int(time_us), line) for time_us, _, line in lines]

    def _send(self, *words: object) -> None:
        line = "\t".join(map(str, words))
        assert line.count("\t") == len(words) - 1, line
        assert "\n" not in line, line
        self._commands.append(f"{line}\n")
        self._are_threads_current = False

    # --- observation, which changes no run ----------------------------------------------------------------------------

    def threads(self) -> list[JavaThread]:
        """Return the threads of all processes. After an escape, they are those of that moment, if any are known."""
        if self.escape is None and not self._are_threads_current:
            self._threads = []
            self._send("list-threads")
            self.run_until(-1)
            self._are_threads_current = True
        return self._threads

    def watch_files(self, pattern: str) -> None:
        """Report all changes of the files whose paths match, and all moves, deletions, losses and failed writes."""
        self._send("watch-files", pattern)

    def tap(self, class_name: str, argument: str) -> None:
        """Let a `WireTap` on the class path follow this run's connections. Its constructor takes the argument."""
        self._send("tap", class_name, argument)

    def begin_trace(self) -> None:
        """List all that this run sends and writes from now on. Call it after `watch_files`."""
        self._send("trace", self.folder / "trace")

    def trace(self) -> list[str]:
        """Return that list, with a line for each `trace.Output`."""
        file = self.folder / "trace"
        return file.read_text("utf-8").splitlines() if file.exists() else []

    def measure_every(self, interval_us: int) -> None:
        """Until `measurements`, also take them before the first turn of each interval. That adds no stop to the run."""
        self._sampling_us, self._sampled_at_us = interval_us, []

    def measurements(self) -> list[tuple[int, str]]:
        """Return what `launcher/Instrument.java` has measured since the last call; nothing after an escape.

        Each part comes with the time at which it was taken.
        """
        times_us, self._sampling_us, self._sampled_at_us = [*self._sampled_at_us, self.now_us], 0, []
        self._send("write-measurements", self._measurements_file(len(times_us) - 1))
        self.run_until(-1)
        if self.escape is not None:
            return []
        return [(at_us, self._measurements_file(part).read_text("utf-8")) for part, at_us in enumerate(times_us)]

    def _sample(self) -> None:
        if self._sampling_us and self.now_us >= self._sampling_us * (len(self._sampled_at_us) + 1):
            self._send("write-measurements", self._measurements_file(len(self._sampled_at_us)))
            self._sampled_at_us.append(self.now_us)

    def _measurements_file(self, part: int) -> Path:
        return self.folder / f"measurements-{part}"

    # --- moments at which `run_until` returns early -------------------------------------------------------------------

    def tell_tap(self, text: str) -> None:
        """Send a line without tabs to the tap, which may stop the JVM at what it then sees."""
        self._send("tell-tap", text)

    def stop_at_syncs(self, stops: bool) -> None:
        """Report the beginning and the end of each sync, and stop there."""
        self._send("report-syncs", int(stops))

    def stop_at_messages(self, stops: bool) -> None:
        """Stop after each step that has a message for the driver."""
        self._send("stop-at-messages", int(stops))

    def change_write(self, number: int, change: Literal["hold", "release", "reset"]) -> None:
        """Act on a write that the tap has marked, and that is still on its way."""
        self._send("write", number, change)

    # --- hosts --------------------------------------------------------------------------------------------------------

    def start(self, host: int, main_class: str, *arguments: str) -> None:
        """Start a process. The host must have none."""
        self._send("host", host, "start", main_class, *arguments)

    def start_program(self, host: int, program: JavaProgram) -> None:
        """Start a process of a user's program. Its output and its connections come as reports of the bridge."""
        with self.changing_files():
            (self.folder / str(host) / "root" / _TEMPORARY_FOLDER).mkdir(parents=True, exist_ok=True)
            if not (link := self._root / RUN_DIRECTORY.lstrip("/")).is_symlink():
                link.symlink_to(program.run_directory)
        properties = {"java.io.tmpdir": f"/{_TEMPORARY_FOLDER}", **program.properties}
        pairs = (map("=".join, mapping.items()) for mapping in (properties, program.environment))
        self._send("host", host, "start-program", *map(_field, (program[:5], program.arguments, *pairs)))

    def bridge(self, change: Literal["open", "accept", "data", "close"], number: int, *arguments: object) -> None:
        """Act on a connection of which the driver has one end. See `network/Bridge.java`."""
        self._send("bridge", change, number, *arguments)

    def tell(self, host: int, text: str) -> None:
        """Send a line without tabs to the host's process, which gets it from `Driver.receive`."""
        self._send("host", host, "tell", text)

    def kill(self, host: int) -> None:
        """Send SIGKILL. Like the other signals, it does nothing to a host without a process."""
        self._send("host", host, "kill")

    def power_off(self, host: int) -> None:
        """End the process without closing its connections. The host is silent until the next one starts."""
        self._send("host", host, "power-off")

    def change_address(self, host: int) -> None:
        """Let the next process start at another address, behind the same name."""
        self._send("host", host, "change-address")

    def move(self, host: int) -> None:
        """Change the address too, and let the name of the host's next place resolve, in place of the last one's."""
        self._send("host", host, "move")

    def terminate(self, host: int) -> None:
        """Send SIGTERM, which runs the shutdown hooks."""
        self._send("host", host, "terminate")

    def pause(self, host: int) -> None:
        """Send SIGSTOP. The host still accepts connections and data."""
        self._send("host", host, "pause")

    def resume(self, host: int) -> None:
        """Send SIGCONT."""
        self._send("host", host, "resume")

    def move_clock(self, host: int, by_us: int) -> None:
        """Move the host's wall clock. Its monotonic clock stays."""
        self._send("host", host, "move-clock", by_us)

    def slow_disk(self, host: int, by_us: int) -> None:
        """Make each sync take longer. A negative time takes that back."""
        self._send("host", host, "slow-disk", by_us)

    def stall_disk(self, host: int, by: int) -> None:
        """Add a stall, or remove one with -1. No sync ends while there is one."""
        self._send("host", host, "stall-disk", by)

    def write_back(self, host: int) -> None:
        """Make all changes of the host's files durable."""
        self._send("host", host, "write-back")

    def lose_unsynced(self, host: int) -> None:
        """Undo the changes of the host's files that are not durable. The host must have no process."""
        self._send("host", host, "lose-unsynced")

    def fail_disk(self, host: int, failure: str) -> None:
        """Make writes fail, with ENOSPC if `failure` is "full", or with EIO if it is "broken"."""
        self._send("host", host, "fail-disk", failure.upper())

    def repair_disk(self, host: int) -> None:
        """Let writes succeed again."""
        self._send("host", host, "repair-disk")

    def begin_access_fault(
        self, host: int, number: int, access: str, folder: str, first: int, times: int | None, delay_us: int
    ) -> None:
        """Delay or fail some reads or writes. `core/AccessFault.java` describes the arguments."""
        chosen = access.upper(), folder, first, times or 0
        self._send("host", host, "begin-access-fault", number, *chosen, delay_us)

    def end_access_fault(self, host: int, number: int) -> None:
        """Undo `begin_access_fault`."""
        self._send("host", host, "end-access-fault", number)

    def forget_files(self, host: int, within: str) -> None:
        """Say that the driver has replaced the host's files whose relative paths begin with `within`."""
        self._send("host", host, "forget-files", within)

    def fail_folder(self, host: int, folder: Path, is_failed: bool) -> None:
        """Make each read, write and sync of the open files in a folder fail, or work again."""
        self._send("host", host, "fail-folder" if is_failed else "repair-folder", f"{self.path_of(folder)}/")

    # --- links, each in one direction ---------------------------------------------------------------------------------

    def cut(self, source: int, destination: int, is_cut: bool) -> None:
        """Cut or open a link. What a cut has lost arrives with the next retransmission after it."""
        self._send("link", source, destination, "cut", int(is_cut))

    def hold(self, source: int, destination: int, is_held: bool) -> None:
        """Hold the data of the connections that are open now, or release all of it."""
        self._send("link", source, destination, "hold", int(is_held))

    def set_latency(self, source: int, destination: int, extra_us: int) -> None:
        """Make each segment take this much longer."""
        self._send("link", source, destination, "latency", extra_us)

    def set_loss(self, source: int, destination: int, per_mille: int) -> None:
        """Lose this share of the transmissions. TCP repeats them."""
        self._send("link", source, destination, "loss", per_mille)

    def reset(self, one: int, other: int) -> None:
        """Reset the connections between two hosts."""
        self._send("link", one, other, "reset", "")
