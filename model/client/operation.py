"""The state of a client's operations in progress."""

import sys
from collections.abc import Callable
from typing import Any

from fencepost.histories.event import INFO, INVOKE
from fencepost.histories.recorder import Recorder
from fencepost.histories.workload import Op
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.scheduler import Timer

READ_COMMITTED = "read_committed"
#: The ids of background operations begin after so many other ids of their client.
_FIRST_ROUND = 900


class Operation:
    """One operation of one client.

    data: the operation as the workload defined it.
    f, process, key, value: the fields of its invocation in the history.
    is_open: it has not completed. Responses that arrive after the completion are ignored.
    in_doubt: the number of attempts that may have taken effect.
    open_attempts: the number of those that have ended without a definite answer.
    refusal: the last error that proved that an attempt had no effect.
    lookups: the number of consecutive failures to find or reach the leader or coordinator.
    absences: the number of consecutive metadata responses without the partition.
    owner: set if it is a step of another operation. It is then not recorded, and `owner` gets its result.
    """

    __slots__ = (
        "absences",
        "data",
        "f",
        "in_doubt",
        "is_open",
        "key",
        "lookups",
        "open_attempts",
        "owner",
        "process",
        "refusal",
        "timer",
        "value",
    )

    def __init__(self, data: Op) -> None:
        self.data = data
        self.f: str = data.f
        self.process = -1
        self.key: str | None = None
        self.value: dict[str, Any] = {}
        self.is_open = True
        self.in_doubt = 0
        self.open_attempts = 0
        self.refusal: str | None = None
        self.lookups = 0
        self.absences = 0
        self.timer: Timer | None = None
        self.owner: Callable[[dict[str, Any]], None] | None = None

    @property
    def is_read_committed(self) -> bool:
        """Whether it was invoked with isolation.level=read_committed."""
        return self.value.get("isolation_level") == READ_COMMITTED

    def isolation(self, configured: str) -> dict[str, Any]:
        """Return the invocation's field for the workload's isolation level, or else for the configured one."""
        is_read_committed = (self.data.isolation_level or configured) == READ_COMMITTED
        return {"isolation_level": READ_COMMITTED} if is_read_committed else {}


class ProcessIds:
    """The process ids of one client. A process has one open operation at a time, and ends with an indeterminate one.

    index: the client's first process id. clients: the step between its ids.
    """

    def __init__(self, index: int, clients: int) -> None:
        self._low = iter(range(index + clients, index + _FIRST_ROUND * clients, clients))
        # `advise` pickles a cluster, which `itertools.count` does not allow.
        self._high = iter(range(index + _FIRST_ROUND * clients, sys.maxsize, clients))
        self._free: list[int] = []

    def new(self) -> int:
        """Return an unused id."""
        return next(self._low, None) or self.new_in_background()

    def new_in_background(self) -> int:
        """Return an unused id of the second range."""
        return next(self._high)

    def borrow(self) -> int:
        """Return an id without an open operation, for one operation."""
        return self._free.pop() if self._free else self.new()

    def give_back(self, process: int) -> None:
        """Let a borrowed id be used again."""
        self._free.append(process)


class BackgroundOperations:
    """The open operations that a client's library runs beside the application, such as automatic commits.

    Each of these takes a process id from the second range of the client's ids.
    """

    def __init__(self, client: Node, recorder: Recorder, ids: ProcessIds) -> None:
        self._client = client
        self._recorder = recorder
        self._ids = ids
        self._free: list[int] = []
        #: process -> (f, key, value) of its invocation
        self._open: dict[int, tuple[str, str, dict[str, Any]]] = {}

    def invoke(self, f: str, key: str, value: dict[str, Any]) -> int:
        """Record an invocation, and return its process id."""
        process = self._free.pop() if self._free else self._ids.new_in_background()
        self._open[process] = f, key, value
        self._recorder.client(self._client.now_us, INVOKE, f, process, key, value)
        return process

    def complete(self, process: int, type_: str, result: dict[str, Any], error: str | None, **epochs: int) -> None:
        """Record the completion. After an `info` the process id is not used again."""
        f, key, value = self._open.pop(process)
        self._recorder.client(self._client.now_us, type_, f, process, key, {**value, **result}, error, epochs or None)
        if type_ != INFO:
            self._free.append(process)

    def abandon(self, error: str) -> None:
        """Complete all as indeterminate, because the client has stopped."""
        for process in list(self._open):
            self.complete(process, INFO, {}, error)
