"""What the driver of a client library has printed, under `fencepost client`.

A driver's keys are its own inventions, so they are stored as text. `id` and `content` are keyed hashes of a key and
of a value, as `ids` and `values` are in `app-records`.
"""

from collections.abc import Mapping, Sequence

from fencepost.histories.vocabulary.declaration import Declared, Section


class DriverLine(Declared, section=Section.APPLICATIONS):
    """The base of all that is known of one instance of a driver."""

    instance: int


class DriverStart(DriverLine, f="app-driver-start"):
    """A driver has started."""


class DriverAlive(DriverLine, f="app-driver-alive"):
    """A driver's own timer has run."""


class DriverExit(DriverLine, f="app-driver-exit"):
    """A driver's process has ended, and no fault was the cause. A negative code is a signal."""

    code: int


class DriverNonsense(DriverLine, f="app-driver-nonsense"):
    """A driver has printed a line that breaks the protocol."""

    message: str


class DriverError(DriverLine, f="app-driver-error"):
    """The library has reported an error outside a call. After a fatal one, the driver exits.

    An internal one is a failed assertion or another programming error.
    """

    message: str
    is_fatal: bool
    is_internal: bool = False


class DriverCall(DriverLine, f="app-driver-call"):
    """A driver is calling its library. An endless call need not return. A close may have a timeout."""

    method: str
    is_endless: bool
    is_close: bool = False
    timeout_ms: int | None = None


class DriverReturn(DriverLine, f="app-driver-return"):
    """The call has ended. message is its error."""

    method: str
    message: str | None


class DriverSend(DriverLine, f="app-driver-send"):
    """A driver is giving a record to its producer."""

    record: str
    partition: int
    id: str
    content: str


class DriverSendResult(DriverLine, f="app-driver-send-result"):
    """The producer has reported on a record. message is its error."""

    record: str
    offset: int | None
    message: str | None


class DriverRecord(DriverLine, f="app-driver-record", key="partition"):
    """The consumer has returned a record."""

    key: str
    offset: int
    id: str | None
    content: str | None


class DriverCommit(DriverLine, f="app-driver-commit"):
    """The consumer has reported on a commit."""

    offsets: Mapping[str, int]
    success: bool


class DriverRebalance(DriverLine, f="app-driver-rebalance"):
    """The consumer has reported that it got or gave up partitions. Lost ones had no orderly revocation."""

    partitions: Sequence[str]
    is_assigned: bool
    is_lost: bool = False


class DriverBegin(DriverLine, f="app-driver-begin"):
    """A driver begins a transaction. It writes a record for each id, and all have the same content."""

    transaction: str
    ids: Sequence[str]
    content: str


class DriverEnd(DriverLine, f="app-driver-end"):
    """The producer has reported that a transaction is committed or aborted."""

    transaction: str
    is_committed: bool
