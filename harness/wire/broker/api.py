"""The decorator `@api`, which declares a Kafka request that the simulated brokers serve to real clients.

A declaration has the request's key, versions and handler. Its `records` say which operations the history gets: each is
a `Sent`, a `Received` or a `Change`, whose `f` is the operation's name, as in Jepsen. Its `errors` say what a fault may
inject.

kio is the library that has Kafka's schemas.

Each API has its own classes of frames, named like the model's messages. So a fault can wait for
`received:ProduceRequest` or `sent:JoinGroupResponse` with real clients too, and the debugger shows these names.
"""

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar, NamedTuple

from fencepost.harness.wire.broker.shared import Session, SharedContext
from fencepost.harness.wire.codec.reader import Header, Message
from fencepost.harness.wire.codec.schemas import schema_name
from fencepost.harness.wire.codec.writer import Values
from fencepost.histories.modes import Mode
from fencepost.histories.vocabulary import OWN_CLIENT_ID
from fencepost.model.client.classification import ADMINISTRATION
from fencepost.model.configuration.releases import Release
from fencepost.model.protocol import errors as protocol_errors

#: The key and the value of an operation.
Described = tuple[str, dict[str, Any]]

#: The APIs whose messages have other names in the model.
_MODEL_NAMES = {"Heartbeat": "GroupHeartbeat", "OffsetForLeaderEpoch": "OffsetsForLeaderEpoch"}


class Outcome(NamedTuple):
    """The completion of an operation in the history: its type, its error and its results.

    results: what the completion adds to the value of the invocation.
    """

    type: str
    error: str | None = None
    results: Mapping[str, Any] = {}


class Sent(NamedTuple):
    """Declares a request's operations in the history that are invoked when the request leaves the application's host.

    complete: gets an operation's value and the response, once the client has it. The operation is `info` if the
    connection ends first. Without `complete`, it is `ok` at once.
    """

    f: str
    describe: Callable[[Message, SharedContext], Iterable[Described]]
    complete: Callable[[Values, Values], Outcome] | None = None


class Received(NamedTuple):
    """Declares the reads that the history records for a request and its response.

    Reads change nothing, so the invocation and the completion both have the time of the response.
    """

    f: str
    describe: Callable[[Message, Values], Iterable[Described]]


class Change(NamedTuple):
    """A change that the handler asks of the model, recorded at the broker like the operation of a simulated client.

    describe: gets the model's request, and may return None.
    kind: selects the errors that are definite.
    """

    f: str
    describe: Callable[[Any], Described | None]
    kind: str = ADMINISTRATION


Recorded = Sent | Received | Change


class RequestContext(NamedTuple):
    """A request into which a fault is about to inject an error.

    mode: that of the cluster.
    is_applied: the request takes effect first.
    has_member_epoch: its sender is a member of a group with the consumer protocol (KIP-848).
    """

    request: Message
    version: int
    mode: Mode
    is_applied: bool
    has_member_epoch: bool = False


def _always(asked: RequestContext, error: str) -> str:
    return error


class Errors(NamedTuple):
    """The errors that Kafka can give a valid request, the likeliest of each class first.

    before: those of a transient condition that leave nothing behind. Random schedules have only these and the next.
    after: those of a transient condition that it can give when the request has had its effect.
    as_sent: returns the error that Kafka would send in place of a listed one, or None if this request cannot get it.
    abortable: those after which a client must abort its transaction, or join its group again.
    final: those against which no retry helps.
    """

    before: tuple[str, ...] = ()
    after: tuple[str, ...] = ()
    as_sent: Callable[[RequestContext, str], str | None] = _always
    abortable: tuple[str, ...] = ()
    final: tuple[str, ...] = ()


#: A coordinator has moved or is loading. If it moves during a write, the write may still be committed.
MOVED = (protocol_errors.NOT_COORDINATOR, protocol_errors.COORDINATOR_NOT_AVAILABLE)
OF_COORDINATOR = (*MOVED, protocol_errors.COORDINATOR_LOAD_IN_PROGRESS)
#: An operator has removed an ACL.
TOPIC_DENIED = (protocol_errors.TOPIC_AUTHORIZATION_FAILED,)
GROUP_DENIED = (protocol_errors.GROUP_AUTHORIZATION_FAILED,)
TRANSACTION_DENIED = (protocol_errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,)
_NO_ERRORS = Errors()


@dataclass(frozen=True, slots=True)
class Api:
    """A Kafka API with its versions and its handler, as the decorator `api` has declared it.

    title: Kafka's name, such as `ListOffsets`.
    name: its name in kio, the library that has the protocol's schemas, such as `list_offsets`.
    """

    key: int
    title: str
    name: str
    versions: range
    records: Sequence[Recorded]
    needs_kraft: bool
    errors: Errors
    handle: Callable[[Any], None]

    def versions_in(self, release: Release | None) -> range:
        """Return the versions of this API that a release has; all for None."""
        last = self.versions[-1]
        if release is not None:
            last = release.last_versions.get(self.title, last)
        return range(self.versions[0], last + 1)


#: All declared requests by their keys. Importing the package `requests` fills it.
APIS: dict[int, Api] = {}


@dataclass(slots=True, eq=False)
class RequestFrame:
    """A decoded request.

    subjects: what it is about; see `subjects_of`.
    """

    api: ClassVar[Api]
    session: Session
    header: Header
    message: Message
    subjects: Sequence[str] = ()

    @property
    def names(self) -> list[str]:
        """The names by which a failpoint matches the request: `Produce`, and `Produce:orders` for each subject."""
        return [self.api.title, *(f"{self.api.title}:{subject}" for subject in self.subjects)]

    @property
    def is_own(self) -> bool:
        """Whether Fencepost has sent the request for a test, so that it is not the application's."""
        return self.header.client_id == OWN_CLIENT_ID

    def failure(self, error: Exception) -> str:
        """Return the message for an exception in Fencepost's own handling of the request."""
        return (
            f"the simulated broker failed to handle {type(self).__name__} version {self.header.version}: "
            f"{type(error).__name__}: {error!s:.200}"
        )


@dataclass(slots=True, eq=False)
class ResponseFrame:
    """A response that is not encoded yet."""

    request: RequestFrame
    values: Values


@dataclass(slots=True, eq=False)
class MalformedFrame:
    """Bytes that are no request. The broker closes the connection when it has answered the requests before them."""

    session: Session


_REQUEST_FRAMES: dict[int, type[RequestFrame]] = {}
RESPONSE_FRAMES: dict[int, type[ResponseFrame]] = {}


def api[Handler: Callable[[Any], None]](
    key: int,
    title: str,
    *,
    versions: tuple[int, int],
    records: Sequence[Recorded],
    needs_kraft: bool = False,
    errors: Errors = _NO_ERRORS,
) -> Callable[[Handler], Handler]:
    """Declare the decorated function as the handler of a request. Raises ValueError if Kafka has no such request.

    versions: the first and the last.
    records: what the request adds to the history.
    needs_kraft: Kafka on ZooKeeper does not have the request.
    errors: those that generated faults may give it.
    """
    served = range(versions[0], versions[1] + 1)
    name = schema_name(key, title, served)
    if key in APIS or not all(isinstance(record, Recorded) for record in records):
        raise ValueError(f"{title}: declare it once, with records that are each a Sent, a Received or a Change")

    def declare(handle: Handler) -> Handler:
        APIS[key] = Api(
            key=key,
            title=title,
            name=name,
            versions=served,
            records=records,
            needs_kraft=needs_kraft,
            errors=errors,
            handle=handle,
        )
        stem = _MODEL_NAMES.get(title, title)
        _REQUEST_FRAMES[key] = _frame_class(f"{stem}Request", RequestFrame, api=APIS[key])
        RESPONSE_FRAMES[key] = _frame_class(f"{stem}Response", ResponseFrame)
        return handle

    return declare


def request_frames(mode: Mode) -> dict[int, type[RequestFrame]]:
    """Return the class of each request that a cluster supports, in the order of the keys."""
    return {key: _REQUEST_FRAMES[key] for key in sorted(APIS) if mode == "kraft" or not APIS[key].needs_kraft}


def _frame_class[T](name: str, base: type[T], **attributes: Any) -> type[T]:
    named: type[T] = type(name, (base,), {"__slots__": (), "__module__": __name__, **attributes})
    globals()[name] = named  # pickle looks it up by name
    return named
