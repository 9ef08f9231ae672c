"""The clock by which a cluster with real sockets, and the threads around it, tell the time and wait.

When a user's program talks to the simulated cluster over TCP, both must agree on the time. All waiting on Fencepost's
side goes through a `Clock`. This one is plain real time. With `--skip-waits`, a subclass jumps ahead whenever the
programs and the cluster all sleep. The methods that do nothing here are the hooks which that subclass needs.
"""

import contextlib
import selectors
import socket
import threading
import time
from collections.abc import Iterator, Mapping

type Ready = list[tuple[selectors.SelectorKey, int]]


class Clock:
    """The machine's clock. `harness.tools.applications.skipping` has one that jumps."""

    @property
    def real_share(self) -> float:
        """The share of the real time so far in which the clock ran at the real rate."""
        return 1.0

    @property
    def unskipped_ns(self) -> int | None:
        """For how long the clock has run at the real rate; None if it never does otherwise."""
        return None

    def monotonic_ns(self) -> int:
        """Return the monotonic time on which the programs' timeouts count."""
        return time.monotonic_ns()

    def time_ns(self) -> int:
        """Return the programs' wall clock."""
        return time.time_ns()

    def sleep(self, seconds: float) -> None:
        """Let this much time pass. The caller must not hold the cluster's lock."""
        time.sleep(seconds)

    def new_event(self) -> threading.Event:
        """Return an event whose timeouts count on this clock."""
        return threading.Event()

    @contextlib.contextmanager
    def limiting(self, connection: socket.socket, timeout_s: float) -> Iterator[None]:
        """Raise TimeoutError if the block waits this long for the connection."""
        connection.settimeout(timeout_s)
        yield

    def select(self, selector: selectors.BaseSelector, timeout_s: float) -> Ready:
        """Wait for the cluster's sockets. One thread calls it again and again, until it calls `close`."""
        return selector.select(timeout_s)

    def jump_quietly(self, end_ns: int) -> bool:
        """Go to this monotonic time at once, if nobody else is awake or due before it. Return whether it has.

        The caller must have done nothing since `select` that can wake a thread or a program.
        """
        return False

    def with_clock(self, variables: Mapping[str, str]) -> Mapping[str, str]:
        """Return these further environment variables with those that put a program on this clock."""
        return variables

    def for_database(self) -> Mapping[str, str]:
        """Return the environment that gives a server this clock's time of day. Call it before the cluster starts."""
        return {}

    def on_port(self, number: int) -> None:
        """Note that a server on this clock has that port."""

    def on_connection(self, connection: socket.socket) -> None:
        """Note that a client has connected to a server on this clock."""

    def close(self) -> None:
        """Release the clock's resources. From now on it runs at the real rate."""
