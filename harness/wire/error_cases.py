"""Lists the errors that Kafka can give each kind of request, so that a sweep can inject them one at a time.

Each request handler declares them in its `Api.errors`: retriable ones that come `before` or `after` the request has
taken effect, `abortable` ones and `final` ones. Not every request can get each: NOT_ENOUGH_REPLICAS needs acks=all, for
example. `errors.as_sent` returns None for such a pair. A fault that is `realistic` makes the same test, and spares the
requests that could not get its error.
"""

from enum import StrEnum
from typing import NamedTuple

from fencepost.harness.wire.broker.api import Api, RequestContext, RequestFrame
from fencepost.harness.wire.requests import APIS
from fencepost.histories.modes import Mode
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.kinds.protocol import Fail


class ErrorClass(StrEnum):
    """The classes of errors, by how a client must react to them."""

    #: The same request may succeed later.
    RETRIABLE = "retriable"
    #: The work in hand is void: the transaction must be aborted, or the group joined again.
    ABORTABLE = "abortable"
    #: No retry helps until somebody changes something, such as an ACL.
    FINAL = "final"


class ErrorCase(NamedTuple):
    """One error that Kafka can give a request.

    request: its title, such as `Produce`.
    is_applied: the request takes effect first.
    """

    request: str
    error: str
    error_class: ErrorClass
    is_applied: bool = False

    def fault(self, duration_us: int) -> Fault:
        """Return the fault that sends this error, without its time."""
        return Fault(
            Fail.name, duration_us, request=self.request, error=self.error, applied=self.is_applied, realistic=True
        )


def error_cases(api: Api) -> list[ErrorCase]:
    """Return all error cases of a request. In each class the likeliest comes first."""
    return [
        *(ErrorCase(api.title, error, ErrorClass.RETRIABLE) for error in api.errors.before),
        *(ErrorCase(api.title, error, ErrorClass.RETRIABLE, is_applied=True) for error in api.errors.after),
        *(ErrorCase(api.title, error, ErrorClass.ABORTABLE) for error in api.errors.abortable),
        *(ErrorCase(api.title, error, ErrorClass.FINAL) for error in api.errors.final),
    ]


def cases_by_title(request: str) -> list[ErrorCase]:
    """Return all error cases of the request with this title, such as `Produce`."""
    return [case for api in APIS.values() if api.title == request for case in error_cases(api)]


def possible_cases(frame: RequestFrame, mode: Mode, has_member_epoch: bool = False) -> list[ErrorCase]:
    """Return the error cases that this request can meet, with its version, its fields and its group's protocol."""
    errors, request = frame.api.errors, frame.message
    # An error of both classes is abortable in a transaction, and final outside one.
    unfit = ErrorClass.FINAL if request.get("transactional_id") else ErrorClass.ABORTABLE

    def is_possible(case: ErrorCase) -> bool:
        sent = errors.as_sent(
            RequestContext(request, frame.header.version, mode, case.is_applied, has_member_epoch), case.error
        )
        if sent is None or (
            case.error_class is ErrorClass.ABORTABLE and sent != case.error and sent in errors.abortable
        ):
            return False
        return not (case.error_class is unfit and case.error in errors.abortable and case.error in errors.final)

    return list(filter(is_possible, error_cases(frame.api)))
