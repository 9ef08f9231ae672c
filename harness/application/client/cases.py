"""The cases of a library's sweep: each request of each role, with each error that Kafka can give it, once.

A client library is tested through a *driver*, a small program that uses it in one *role*: producer, consumer or
pipeline. A *sweep* runs the driver once for each *case*: one request that gets one error. The requests come from the
driver's run without faults (`watched`). A case's run is named `sweep/ROLE/REQUEST/ERROR`.
"""

from collections.abc import Iterator, Sequence
from typing import Any

from fencepost.checkers.kafka.client_library.facts import FED, ClientFacts
from fencepost.checkers.kafka.client_library.rules import Role
from fencepost.harness.application.results.verdict import ApplicationResult
from fencepost.harness.application.running.plan import Run
from fencepost.harness.application.sweep.cases import Area, Case, Likelihood, Row
from fencepost.harness.application.sweep.request_cases import WORK
from fencepost.harness.wire.error_cases import ErrorCase, ErrorClass, error_cases, possible_cases
from fencepost.harness.wire.requests import APIS
from fencepost.nemesis.core.events import APPLICATION, SENDING

#: A consumer sends these only when it is closed, and after a leader has changed.
ON_CLOSE, _ON_NEW_LEADER = "LeaveGroup", "OffsetForLeaderEpoch"
_PREFIX = "sweep/"
#: The fault ends with its one error, or with the run.
_PATIENCE_US = 600_000_000
_APIS = {api.title: api for _, api in sorted(APIS.items())}


def cases_of(watched: ApplicationResult) -> list[Case]:
    """Return the cases for what a driver has sent in its run without faults. Retriable errors come first."""
    # The role of each instance of the driver. A pipeline consumes, and produces in transactions.
    roles = list(map(Role, ClientFacts.of(watched.run.header).roles))
    errors = {role: dict.fromkeys(_errors_of(watched, instance, role)) for instance, role in enumerate(roles)}
    # A pipeline's consumer is an ordinary one. But its producer has a coordinator of its own.
    known = [one for one in errors.get(Role.CONSUMER, ()) if one.request != "FindCoordinator"]
    cases = [
        _case(role, error, instance, watched.run.spec.seed)
        for instance, role in enumerate(roles)
        for error in errors[role]
        if role is not Role.PIPELINE or error not in known
    ]
    return sorted(cases, key=lambda case: case.likelihood)


def is_case(run: Run) -> bool:
    """Return whether a run is one of a sweep."""
    return run.name.startswith(_PREFIX)


def error_of(run: Run) -> ErrorCase | None:
    """Return the error of a case, as its name says. None for any other run."""
    if not is_case(run):
        return None
    role, request, column = run.name.removeprefix(_PREFIX).split("/")
    fitting = [one for one in error_cases(_APIS[request]) if _column(one) == column]
    # An error of two classes is abortable in a transaction, and final outside one.
    return fitting[0 if role == Role.PIPELINE else -1]


def _errors_of(watched: ApplicationResult, instance: int, role: Role) -> Iterator[ErrorCase]:
    """Yield the errors for each kind of request that an instance has sent, and for two that a case can provoke."""
    # The cluster has kept the last request of each kind. Its content decides which errors are possible.
    frames = [tally.last for sender, tally in watched.course.requests.items() if sender.instance == instance]
    for frame in sorted(frames, key=lambda frame: frame.api.key):
        yield from possible_cases(frame, watched.run.spec.mode)
    if role is Role.CONSUMER:
        if any(frame.api.title == "JoinGroup" for frame in frames):
            yield from error_cases(_APIS[ON_CLOSE])
        if ClientFacts.of(watched.run.header).can_fail_over:  # the partitions can do without one broker
            yield from error_cases(_APIS[_ON_NEW_LEADER])


def _column(error: ErrorCase) -> str:
    """Return the error's part of a case's name. An applied error is sent although the request has taken effect."""
    return f"{error.error}:applied" if error.is_applied else error.error


def _case(role: Role, error: ErrorCase, instance: int, seed: int) -> Case:
    name = f"{_PREFIX}{role}/{error.request}/{_column(error)}"
    return Case(
        row=Row(role.value, error.request),
        column=_column(error),
        what=f"{error.request} {'takes effect and ' if error.is_applied else ''}gets {error.error} once",
        area=WORK.get(error.request, Area.READ),
        run=Run(name, seed, _faults(error), is_quiet=True, only=[instance]),
        likelihood=Likelihood.HIGH if error.error_class is ErrorClass.RETRIABLE else Likelihood.LOW,
        is_required=error.request in WORK,
    )


def _faults(error: ErrorCase) -> Sequence[dict[str, Any]]:
    """Return the fault that answers one request with this error, and any fault that must provoke the request.

    A read, a write or a commit (`WORK`) fails the third time, when the library has some state. The driver aborts its
    second transaction, and commits the third. Any other request fails the first time.
    """
    trigger = {"point": f"{SENDING}:{error.request}", "count": 3 if error.request in WORK else 1}
    fault = error.fault() | {"times": 1, "duration_us": _PATIENCE_US, "at_point": trigger}
    if error.request != _ON_NEW_LEADER:
        return [fault]
    # Change the leader: shut down the broker that serves the third fetch of the consumer's input topic.
    at_work = {"point": f"{APPLICATION}fetched:{FED}", "count": 3}
    return [fault, {"kind": "shutdown", "target": "here", "duration": "1s", "at_point": at_work}]
