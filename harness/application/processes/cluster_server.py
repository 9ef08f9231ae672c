"""What the run of an application needs of its cluster, in real or in virtual time."""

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
    """`WireServer` documents the members. All waiting goes through `sleep`, because virtual time passes only there."""

    execution: WireExecution
    lag: Lag
    error: Exception | None
    is_real_time: bool
    authority: Authority | None

    def start(self) -> None: ...

    def stop(self) -> None: ...

    def bootstrap_servers(self, instance: int = 0) -> str: ...

    def locked(self) -> AbstractContextManager[WireExecution]: ...

    def end_faults(self) -> None: ...

    def skip(self, time_us: int) -> None: ...

    def ask(self, instance: int, broker_id: int, request: bytes, timeout_s: float) -> bytes: ...

    def monotonic_s(self) -> float: ...

    def time_ms(self) -> int: ...

    def sleep(self, seconds: float) -> None: ...

    def in_background(self, work: Callable[[], None]) -> Background: ...
