"""The result of a controller operation: records to append, and a response.

An operation only reads the image and returns a `Result`. The controller appends the records, applies them and answers
when they are committed. An operation that fails as a whole raises `ApiError`, which is answered at once. An error for
one topic or partition is a normal response without records, and waits for pending batches, as in Kafka.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

from fencepost.model.protocol.controller import AdminResponse


class ApiError(Exception):
    """The request as a whole is refused with `error`; answered at once (Kafka's ApiException)."""

    def __init__(self, error: str) -> None:
        super().__init__(error)
        self.error = error


class ControllerFault(Exception):
    """An unexpected exception in an operation, which Kafka treats as a fault (EventHandlerExceptionInfo).

    A request gets UNKNOWN_SERVER_ERROR, and the controller resigns. A periodic task only pauses.
    is_fatal: an earlier record could not be applied, so the process stops.
    """

    is_fatal = False


@dataclass(slots=True)
class Result:
    """The result of one operation.

    records: appended as one batch; empty for a read or a refusal.
    response: sent when the records are committed. For a periodic task: whether it has more work to do at once.
    after_append: called with the last offset that the controller has appended.
    points: the failpoints that are hit after the append.
    first_batch: if set, only so many records are appended at first, and a failover can come before the others.
    """

    records: list[Any] = field(default_factory=list)
    response: Any = None
    points: tuple[str, ...] = ()
    after_append: tuple[Callable[..., None], tuple[Any, ...]] | None = None
    first_batch: int = 0


def refused(error: str) -> Result:
    """Return the result of a refused admin request."""
    return Result(response=AdminResponse(error))


def record_as_data(record: Any) -> list[Any]:
    """A record as plain data: [type, {field: value}]."""
    fields = {
        name: list(value) if isinstance(value, tuple) else value
        for name, value in zip(record._fields, record, strict=True)
    }
    return [type(record).__name__, fields]
