"""What the driver of a client library has printed, under `fencepost client`.

A driver makes up its record keys, so they hold no user data and are stored as text. `id` and `content` are keyed hashes
of a key and of a value, as `ids` and `values` are in `app-records`.
"""

from collections.abc import Mapping, Sequence

from fencepost.histories.vocabulary.declaration import Declared, Section


class DriverLine(Declared, section=Section.APPLICATIONS):
    """The base of all that is known of one instance of a driver."""

    instance: int


class DriverStart(DriverLine, f="app-driver-start"):
    """A driver has started."""


class DriverAlive(DriverLine, f="app-driver-alive"):
    """A driver has printed its periodic sign of life."""


class DriverExit(DriverLine, f="app-driver-exit"):
    """A driver's process has ended, and no fault was the cause. A negative code is a signal."""

    code: int


class DriverNonsense(DriverLine, f="app-driver-nonsense"):
    """A driver has printed a line that breaks the protocol."""

    message: str


class DriverError(DriverLine, f="app-driver-error"):
    """The library has reported an error outside a call.

    If `is_fatal` is true, the driver then exits. `is_internal` marks a failed assertion or another programming error in
    the library.
    """

    message: str
    is_fatal: bool
    is_internal: bool = False


class DriverCall(DriverLine, f="app-driver-call"):
    """A driver is calling its library.

    If `is_endless` is true, the call need not return. `is_close` marks a call that closes the client, and `timeout_ms`
    is the timeout of such a call, if it has one.
    """

    method: str
    is_endless: bool
    is_close: bool = False
    timeout_ms: int | None = None


class DriverReturn(DriverLine, f="app-driver-return"):
    """A driver's call of its library has ended.

    `message` is the error, or null after a success.
    """

    method: str
    message: str | None


class DriverSend(DriverLine, f="app-driver-send"):
    """A driver is giving a record to its producer."""

    record: str
    partition: int
    id: str
    content: str


class DriverSendResult(DriverLine, f="app-driver-send-result"):
    """The producer has reported the result of a send.

    `message` is the error, or null after a success.
    """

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
    """A driver begins a transaction.

    It writes one record for each hashed key in `ids`. All have the same value, whose hash is `content`.
    """

    transaction: str
    ids: Sequence[str]
    content: str


class DriverEnd(DriverLine, f="app-driver-end"):
    """The producer has reported that a transaction is committed or aborted."""

    transaction: str
    is_committed: bool
