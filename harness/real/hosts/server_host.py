"""What a cluster needs of a host, in real or in virtual time."""

from abc import ABC, abstractmethod
from collections.abc import Sequence

from fencepost.harness.real.hosts.disk import MountedDisk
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

    def log_tail(self) -> str:
        """Return the last lines of the log."""
        return "\n".join(self.log_text().splitlines()[-_LAST_LINES:])


class ServerError(FencepostError):
    """A server failed although no fault was active."""

    def __init__(self, message: str, host: ServerHost) -> None:
        super().__init__(message)
        self._log_tail = host.log_tail()

    def lines(self) -> list[str]:
        """Return the message and the end of the server's log."""
        return [f"{self}; its log ends with:", *self._log_tail.splitlines()]
