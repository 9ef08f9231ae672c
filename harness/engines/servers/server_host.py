"""What a cluster needs of a host, in real or in virtual time."""

from abc import ABC, abstractmethod
from collections.abc import Sequence
from pathlib import Path

from fencepost.harness.engines.servers.disk import MountedDisk
from fencepost.harness.java.exceptions import first_exception
from fencepost.histories.errors import FencepostError

_LAST_LINES = 20


class ServerHost(ABC):
    """The host of node `node_id`, with one process at a time. Other hosts reach it at `address`."""

    node_id: int
    address: str
    disk: MountedDisk
    is_paused = False

    @abstractmethod
    def start(self, command: Sequence[str]) -> None:
        """Start a process, unless one is running."""

    @property
    @abstractmethod
    def is_running(self) -> bool:
        """Whether the process is alive, even if paused."""

    @property
    @abstractmethod
    def exit_code(self) -> int | None:
        """The exit code of the last process, negative for a signal. None while it runs."""

    @abstractmethod
    def kill(self) -> None:
        """Send SIGKILL and wait until the process is gone. Its files stay."""

    @abstractmethod
    def terminate(self) -> None:
        """Send SIGTERM."""

    @abstractmethod
    def pause(self) -> None:
        """Send SIGSTOP."""

    @abstractmethod
    def resume(self) -> bool:
        """Send SIGCONT. Return whether the process was paused."""

    @abstractmethod
    def move_clock(self, by_us: int) -> None:
        """Move the wall clock."""

    @abstractmethod
    def slow_disk(self, by_us: int) -> None:
        """Make each fsync take longer. A negative time takes that back."""

    @abstractmethod
    def stall_disk(self, by: int) -> None:
        """Add a stall, or remove one with -1. No fsync ends while there is one."""

    @abstractmethod
    def log_text(self) -> str:
        """Return the output of all its processes."""

    def path_of(self, file: Path) -> str:
        """Return the path by which its process knows a file on its disk.

        It lacks the user's folders, because Kafka splits `log.dirs` at each comma.
        """
        return f"./{file.relative_to(self.disk.folder)}"


class ServerError(FencepostError):
    """A server failed although no fault was active."""

    def __init__(self, message: str, host: ServerHost) -> None:
        super().__init__(message)
        log = host.log_text()
        self._exception = first_exception(log)
        self._log_tail = log.splitlines()[-_LAST_LINES:]

    def lines(self) -> list[str]:
        """Return the message with the server's first exception, or else with the end of its log."""
        return [f"{self}: {self._exception}"] if self._exception else [f"{self}; its log ends with:", *self._log_tail]
