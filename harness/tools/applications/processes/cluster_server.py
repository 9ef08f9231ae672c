"""The interface through which the test of an application drives its Kafka cluster.

`WireServer` implements it with real sockets and a thread. In virtual time, another class implements it inside the
simulation. The code that starts the application, writes its input and waits for it uses only this interface, so it
works with both.
"""

from collections.abc import Callable
from contextlib import AbstractContextManager
from typing import Protocol

from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.security.tls import Authority
from fencepost.harness.wire.server import Lag


class Background(Protocol):
    """Work that goes on while its caller waits, like a `threading.Thread`."""

    def is_alive(self) -> bool: ...

    def join(self) -> None: ...


class ClusterServer(Protocol):
    """A cluster that serves clients, with the clock on which they run.

    execution: the cluster's nodes, faults and history.
    lag: how far the simulation has fallen behind the real clock.
    error: the exception that has stopped the server, if any.
    authority: issues the TLS certificates; None without TLS.
    """

    execution: WireExecution
    lag: Lag
    error: Exception | None
    is_real_time: bool
    authority: Authority | None

    def start(self) -> None: ...

    def stop(self) -> None: ...

    def bootstrap_servers(self, instance: int = 0) -> str:
        """Return bootstrap.servers for one instance of the application."""

    def entry(self, instance: int) -> tuple[str, int]:
        """Return the one host and port through which an instance reaches a live broker."""

    def locked(self) -> AbstractContextManager[WireExecution]:
        """Hold the cluster still, so that the caller can read or change it."""

    def end_faults(self) -> None: ...

    def skip(self, time_us: int) -> None:
        """Let this much of the cluster's time pass, without waiting for it if possible."""

    def ask(self, instance: int, broker_id: int, request: bytes, timeout_s: float) -> bytes:
        """Send an encoded Kafka request from an instance's host to a broker, and return the response."""

    def monotonic_s(self) -> float: ...

    def time_ms(self) -> int: ...

    def sleep(self, seconds: float) -> None:
        """Wait on the cluster's clock. Never use `time.sleep` instead, because no virtual time would pass."""

    def in_background(self, work: Callable[[], None]) -> Background: ...
