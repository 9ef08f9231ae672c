"""A client's identity in the history.

As in Jepsen, a process has one operation at a time. One whose outcome is unknown (`info`) may still take effect later,
so the client goes on under a new process id.
"""

from typing import Any

from fencepost.harness.engines.servers.recorder import RunRecorder
from fencepost.harness.tools.real_time.run.wall_clock import WallClock
from fencepost.histories.event import INFO, INVOKE, Event


class ClientProcess:
    """Records one client's operations.

    first: its first process id. Each `info` adds `clients` to the id.
    """

    def __init__(self, first: int, clients: int, clock: WallClock, recorder: RunRecorder) -> None:
        self.first = self._id = first
        self._clients = clients
        self._clock = clock
        self._recorder = recorder
        self._records = 0
        self.last_completion: Event | None = None

    @property
    def now_us(self) -> int:
        """Microseconds since the start of the run."""
        return self._clock.now_us

    def new_record(self) -> str:
        """Return a record id that is unique in the run."""
        self._records += 1
        return f"p{self._id}-{self._records - 1}"

    def write(
        self,
        type_: str,
        f: str,
        key: str | None,
        value: dict[str, Any],
        error: str | None = None,
        epochs: dict[str, int] | None = None,
    ) -> None:
        """Record an event: an invocation before its request is sent, a completion after the response."""
        self._recorder.client(
            time_us=self._clock.now_us,
            type_=type_,
            f=f,
            process=self._id,
            key=key,
            value=value,
            error=error,
            epochs=epochs,
        )
        if type_ != INVOKE:
            self.last_completion = next(event for event in reversed(self._recorder.events) if event.process == self._id)
        if type_ == INFO:
            self._id += self._clients
