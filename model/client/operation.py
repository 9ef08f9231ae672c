"""The state of a client operation in progress."""

from typing import Any

from fencepost.model.kernel.scheduler import Timer


class Operation:
    """One operation of one client.

    data: the operation as the workload defined it.
    f, key, value: the fields of its invocation in the history.
    is_open: it has not completed. Responses that arrive after the completion are ignored.
    in_doubt: the number of attempts that may have taken effect.
    refusal: the last error that proved that an attempt had no effect.
    lookups: the number of consecutive failures to find the leader or coordinator.
    absences: the number of consecutive metadata responses without the partition.
    """

    __slots__ = ("absences", "data", "f", "in_doubt", "is_open", "key", "lookups", "refusal", "timer", "value")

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
