"""The state of a client operation in progress."""

from collections.abc import Callable
from typing import Any

from fencepost.model.kernel.scheduler import Timer

READ_COMMITTED = "read_committed"


class Operation:
    """One operation of one client.

    data: the operation as the workload defined it.
    f, key, value: the fields of its invocation in the history.
    is_open: it has not completed. Responses that arrive after the completion are ignored.
    in_doubt: the number of attempts that may have taken effect.
    refusal: the last error that proved that an attempt had no effect.
    lookups: the number of consecutive failures to find or reach the leader or coordinator.
    absences: the number of consecutive metadata responses without the partition.
    owner: set if it is a step of another operation. It is then not recorded, and `owner` gets its result.
    """

    __slots__ = ("absences", "data", "f", "in_doubt", "is_open", "key", "lookups", "owner", "refusal", "timer", "value")

    def __init__(self, data: dict[str, Any]) -> None:
        self.data = data
        self.f: str = data["f"]
        self.key: str | None = None
        self.value: dict[str, Any] = {}
        self.is_open = True
        self.in_doubt = 0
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
        is_read_committed = self.data.get("isolation_level", configured) == READ_COMMITTED
        return {"isolation_level": READ_COMMITTED} if is_read_committed else {}
