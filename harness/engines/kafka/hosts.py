"""The hosts and the links of a cluster inside the JVM."""

import signal
from collections.abc import Sequence
from pathlib import Path

from fencepost.harness.engines.kafka.clock import VirtualClock
from fencepost.harness.engines.kafka.jvm.virtual_jvm import VirtualJvm, name_of
from fencepost.harness.engines.servers.disk import MountedDisk
from fencepost.harness.engines.servers.links import Link, Links
from fencepost.harness.engines.servers.server_host import ServerHost


class VirtualHost(ServerHost):
    """A host whose process is a group of threads in the JVM. A command is a main class with its arguments."""

    def __init__(self, node_id: int, clock: VirtualClock) -> None:
        self.node_id = node_id
        self.address = name_of(node_id)
        self.disk = MountedDisk(clock.jvm.folder / str(node_id), mounts=False)
        self._clock, self._jvm = clock, clock.jvm
        self._is_running = False
        self._exit_code: int | None = None

    def start(self, command: Sequence[str]) -> None:
        if not self._is_running:
            with self._jvm.changing_files():
                self.disk.save_initial_files()
            self._jvm.start(self.node_id, *command)
            self._is_running, self._exit_code = True, None

    @property
    def is_running(self) -> bool:
        return self._is_running

    @property
    def exit_code(self) -> int | None:
        return self._exit_code

    def has_exited(self, code: int) -> None:
        """Take note that the process has ended."""
        self._is_running, self.is_paused, self._exit_code = False, False, code

    def kill(self) -> None:
        if self._is_running:
            self._jvm.kill(self.node_id)
            self._clock.run_jvm()  # a client reports the operations that its death has ended
            self.has_exited(-signal.SIGKILL)

    def terminate(self) -> None:
        self._jvm.terminate(self.node_id)

    def pause(self) -> None:
        self._jvm.pause(self.node_id)
        self.is_paused = True

    def resume(self) -> bool:
        was_paused, self.is_paused = self.is_paused, False
        self._jvm.resume(self.node_id)
        return was_paused

    def move_clock(self, by_us: int) -> None:
        self._jvm.move_clock(self.node_id, by_us)

    def slow_disk(self, by_us: int) -> None:
        self._jvm.slow_disk(self.node_id, by_us)

    def stall_disk(self, by: int) -> None:
        self._jvm.stall_disk(self.node_id, by)

    def path_of(self, file: Path) -> str:
        return self._jvm.path_of(file)

    def log_text(self) -> str:
        """Return the log. Each entry begins with its time in the history, which is negative during the start."""
        origin_us, folder = self._clock.origin_us or 0, f"{self.path_of(self._jvm.folder)}/"
        return "".join(
            f"{line}\n" if line[:1].isspace() else f"[{(time_us - origin_us) / 1_000_000:.3f} s] {line}\n"
            for time_us, line in self._jvm.log_of(self.node_id)
        ).replace(folder, "")


class VirtualLinks(Links):
    """Links whose losses the JVM draws from the seed."""

    def __init__(self, jvm: VirtualJvm) -> None:
        self._changes = _LinkChanges(jvm)
        super().__init__(self._changes)

    def lose(self, source: int, destination: int, per_mille: int) -> None:
        link = source, destination
        self._losses[link] = max(0, self._losses[link] + per_mille)
        self._changes.lose(link, self._losses[link])


class _LinkChanges:
    """The `LinkControl` of the JVM's network."""

    def __init__(self, jvm: VirtualJvm) -> None:
        self._jvm = jvm
        self._changed: dict[Link, None] = {}

    def set_open(self, link: Link, is_open: bool) -> None:
        self._jvm.cut(*link, not is_open)

    def slow_down(self, link: Link, latency_us: int) -> None:
        self._changed[link] = None
        self._jvm.set_latency(*link, latency_us)

    def lose(self, link: Link, per_mille: int) -> None:
        self._changed[link] = None
        self._jvm.set_loss(*link, per_mille)

    def hold(self, link: Link) -> None:
        self._changed[link] = None
        self._jvm.hold(*link, True)

    def release(self, link: Link) -> None:
        self._jvm.hold(*link, False)

    def reset(self, link: Link) -> None:
        self._jvm.reset(*link)

    def heal(self) -> None:
        for link in self._changed:
            self.slow_down(link, 0)
            self.lose(link, 0)
            self.release(link)
