"""The cases of a library's sweep: each request of each role, failed in each way.

The requests come from the driver's run without faults (`watched`). Each gets the lasting errors and the lost and late
responses of an application's sweep. But a library treats every error in its own way, so it gets all of them, and not
one of each class.
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import NamedTuple

from fencepost.checkers.kafka.client_library.facts import ClientFacts
from fencepost.checkers.kafka.client_library.rules import DriverRole
from fencepost.harness.tools.applications.client.loads import LOADED_STEP, loads_of
from fencepost.harness.tools.applications.client.other_cases import WARM, other_cases
from fencepost.harness.tools.applications.client.protocol import Library
from fencepost.harness.tools.applications.client.target import LONG_US, MOVE, SHORT_US, STALE, STAY_DOWN, RoleTarget
from fencepost.harness.tools.applications.client.usage_cases import usage_cases
from fencepost.harness.tools.applications.client.variants import AUTO, CLOSING, COOPERATIVE, ON_CLOSE
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.tools.applications.sweep.cases import RETRIABLE_LONG, Area, Likelihood, SweepCase
from fencepost.harness.tools.applications.sweep.request_cases import WORK, Failures, likeliest_of_each_class
from fencepost.harness.tools.applications.sweep.requests import Request
from fencepost.harness.tools.applications.sweep.target import StepFault
from fencepost.harness.wire.error_cases import ErrorCase, ErrorClass, cases_by_title, possible_cases
from fencepost.nemesis.core.events import ANSWERED, SENDING
from fencepost.nemesis.core.faults import Fault, Trigger, triggered

#: A consumer sends this after a leader has changed, and for a commit with a leader epoch.
_VALIDATION = "OffsetForLeaderEpoch"
#: A broker answers so after any exception that it does not expect.
_UNLISTED = "UNKNOWN_SERVER_ERROR"
_MOVED, _ELECTED, _STALE, _SHORT = "moved", "elected", "stale", "retriable-short"
_TO_LEADERS = ("Produce", "Fetch", "ListOffsets", _VALIDATION)
#: The columns of a request's further rows.
_FEW = (_SHORT, RETRIABLE_LONG, _MOVED, "lost", "unlisted")
_OF_JOINING = ("FindCoordinator", "JoinGroup", "SyncGroup", "ConsumerGroupHeartbeat", "OffsetFetch", "ListOffsets")
#: A client is closed while it waits for one of these, or retries it.
_AWAITED = {
    DriverRole.PRODUCER: ("InitProducerId", "Produce"),
    DriverRole.CONSUMER: (*_OF_JOINING, "Fetch", "OffsetCommit"),
    DriverRole.PIPELINE: ("Produce", "EndTxn"),
}
#: An error is so late that further requests are in flight, and yet no timeout of the driver expires.
_SLOW_US = 1_500_000
#: A request of a client's start -> the request and the error after which a working client sends it again.
_REPEATED = {
    DriverRole.PRODUCER: {"Metadata": ("Produce", "UNKNOWN_TOPIC_OR_PARTITION")},
    DriverRole.CONSUMER: {
        "Metadata": ("Fetch", "UNKNOWN_TOPIC_OR_PARTITION"),
        "FindCoordinator": ("OffsetCommit", "NOT_COORDINATOR"),
        **dict.fromkeys(("JoinGroup", "SyncGroup", "OffsetFetch"), ("Heartbeat", "ILLEGAL_GENERATION")),
    },
    DriverRole.PIPELINE: {
        "FindCoordinator": ("EndTxn", "NOT_COORDINATOR"),
        "InitProducerId": ("Produce", "MESSAGE_TOO_LARGE"),
    },
}


class _Step(NamedTuple):
    """A Kafka request that a library's sweep fails in several ways: one row of its results.

    suffix: added to the row's name if the same request has several rows.
    cause: a fault that makes the library send this request, if it would not do so otherwise.
    columns: the ways in which the request is failed, if the row has a suffix.
    is_loaded: the suffix names a `Load`, such as large records, and the fault must hit the request with that load.
    """

    request: Request
    suffix: str = ""
    cause: Fault | None = None
    columns: tuple[str, ...] = _FEW
    is_loaded: bool = False


def cases_of(watched: ApplicationResult, library: Library) -> list[SweepCase]:
    """Return the cases that fail each request which a client library has sent in its run without faults."""
    cases, consumed = list[SweepCase](), set[str]()
    for instance, role in enumerate(map(DriverRole, ClientFacts.of(watched.run.header).roles)):
        target = RoleTarget(role, instance, watched, library)
        # A pipeline's consumer is an ordinary one. But its producer has a coordinator of its own.
        requests = {title: request for title, request in _requests_of(target).items() if title not in consumed}
        cases += [case for step in _steps(target, requests) for case in _cases_of_step(target, step)]
        cases += other_cases(target)
        cases += usage_cases(target, requests)
        if role is DriverRole.CONSUMER:
            consumed = requests.keys() - {"FindCoordinator"}
    return cases


def _requests_of(target: RoleTarget) -> dict[str, Request]:
    """Return by API name the requests that a client has sent without faults, and two that a fault can provoke."""
    errors: dict[str, list[ErrorCase]] = {}
    # The cluster has kept the last request of each kind. Its content decides which errors are possible.
    for frame in sorted((tally.last for tally in target.tallies.values()), key=lambda frame: frame.api.key):
        if cases_by_title(frame.api.title) or frame.api.title == "ApiVersions":
            errors.setdefault(frame.api.title, []).extend(possible_cases(frame, target.watched.run.spec.mode))
    if target.role is DriverRole.CONSUMER and "JoinGroup" in errors:
        errors[ON_CLOSE] = cases_by_title(ON_CLOSE)
    if target.role is DriverRole.CONSUMER and target.facts.can_fail_over:
        errors[_VALIDATION] = cases_by_title(_VALIDATION)
    return {
        title: Request(target.role, title, "", 1, True, True, list(dict.fromkeys(request_errors)))
        for title, request_errors in errors.items()
    }


def _steps(target: RoleTarget, requests: dict[str, Request]) -> Iterator[_Step]:
    for title, request in requests.items():
        if title == _VALIDATION:
            yield _Step(request, cause=triggered(MOVE, Trigger(target.work_point, WARM)))
            yield _Step(request, "start")
            continue
        yield _Step(request)
        if title == "Produce" and target.role is DriverRole.PRODUCER:
            for load in loads_of(target.role, target.library.calls):
                yield _Step(request, load, columns=(_SHORT, _MOVED, "lost", "late"), is_loaded=True)
        if title == "OffsetCommit":
            yield _Step(request, AUTO)
        if title in _AWAITED[target.role] and target.can_close:
            yield _Step(request, CLOSING, columns=(RETRIABLE_LONG, "late"))
        if title == "SyncGroup" and target.role is DriverRole.CONSUMER:
            yield _Step(request, COOPERATIVE)
            yield _Step(request, f"{COOPERATIVE}:{CLOSING}", columns=(RETRIABLE_LONG, "late"))
        earlier, error = _REPEATED[target.role].get(title, ("", ""))
        if earlier in requests:
            step_fault = _failures(target, requests[earlier]).once(
                next(error_case for error_case in cases_by_title(earlier) if error_case.error == error), error
            )
            yield _Step(request, "again", step_fault.aimed(target.hosts, _occurrence(earlier)))


def _failures(target: RoleTarget, request: Request) -> Failures:
    return Failures(request, target.hosts, LONG_US)


def _occurrence(title: str) -> int:
    """Return which request of this API is to fail, counted from 1.

    Of a request that is sent again and again, the first few succeed, so that the library has some state to lose. For
    transactions the third is chosen, because the driver commits that one.
    """
    return WARM if title in ("Produce", "Fetch") else 3 if title in WORK or title.endswith("Heartbeat") else 1


def _cases_of_step(target: RoleTarget, step: _Step) -> Iterator[SweepCase]:
    request, suffix, cause, columns, is_loaded = step
    occurrence = LOADED_STEP if is_loaded else _occurrence(request.title)
    title = f"{request.title}:{suffix}" if suffix else request.title
    for step_fault in _step_faults(target, request):
        if suffix and step_fault.column not in columns:
            continue
        faults = [replace(cause, name="cause")] if cause else []
        faults.append(step_fault.aimed(target.hosts, occurrence, after="cause" if cause else None))
        if step_fault.column in (_MOVED, _ELECTED, _STALE):
            faults[-1] = replace(faults[-1], name="error")
            trigger = Trigger(f"{ANSWERED}:{request.name}", after="error")
            move = replace(MOVE, target=_server_of(target, request), at_point=trigger)
            faults += [move] if step_fault.column == _MOVED else target.elections(trigger)
            if step_fault.column == _STALE:
                faults.append(triggered(STALE, trigger))
        case = replace(target.case(title, step_fault, faults), is_required=title in WORK)
        yield (
            replace(case, likelihood=max(case.likelihood, Likelihood.MEDIUM))
            if suffix and not (is_loaded and step_fault.column == _SHORT)
            else case
        )


def _server_of(target: RoleTarget, request: Request) -> str:
    """Return a fault's target for the broker that a request goes to, or that it looks up."""
    servers = list(target.servers.values())
    return {"Metadata": servers[0], "FindCoordinator": servers[-1]}.get(request.title, "here")


def _step_faults(target: RoleTarget, request: Request) -> Iterator[StepFault]:
    """Yield each way to fail a request. Among those that are equally likely to find a bug, the best comes first."""
    failures, title = _failures(target, request), request.title
    typical = likeliest_of_each_class(request.errors)
    retriable = [
        error for error in request.errors if error.error_class is ErrorClass.RETRIABLE and not error.is_applied
    ]
    if retriable and target.facts.can_fail_over:
        moved = failures.lasting(retriable[0], _MOVED, SHORT_US)
        moved = moved._replace(what=f"{moved.what}, and its broker changes meanwhile", likelihood=Likelihood.HIGH)
        yield moved
        if title in _TO_LEADERS and target.role is not DriverRole.PIPELINE:
            yield moved._replace(column=_ELECTED)
            what = f"{moved.what}, which the metadata does not show at first"
            yield moved._replace(column=_STALE, what=what, likelihood=Likelihood.MEDIUM)
    if title == "Produce":
        yield from _slow_errors(failures)
    unlisted = failures.once(ErrorCase(title, _UNLISTED, ErrorClass.FINAL), "unlisted")
    yield unlisted._replace(fault=replace(unlisted.fault, realistic=False))
    for position, error in enumerate(retriable):
        short = failures.lasting(error, f"{error.error}:short" if position else _SHORT, SHORT_US)
        yield short._replace(likelihood=Likelihood.LOW if position else Likelihood.HIGH)
    yield from failures.of_response(target.work_point if title == "Fetch" else None)
    if target.facts.can_fail_over:
        what = f"the broker dies before {title} arrives, and stays down"
        yield StepFault("down", what, Area.BROKERS, STAY_DOWN, f"{SENDING}:{request.name}")
    for error in request.errors:
        once = failures.once(error, f"{error.error}:applied" if error.is_applied else error.error)
        is_likely = error in typical.values() or error.error_class is ErrorClass.ABORTABLE
        yield once._replace(likelihood=Likelihood.MEDIUM if is_likely else Likelihood.LOW)
    for heading, error in typical.items():
        lasting = failures.lasting(error, f"{heading}-long", LONG_US)
        yield lasting if lasting.column == RETRIABLE_LONG else lasting._replace(likelihood=Likelihood.LOW)


def _slow_errors(failures: Failures) -> Iterator[StepFault]:
    """Yield faults that answer a Produce request with a delayed error, and do not append its batch.

    During the delay, the producer sends further batches, in whose sequence numbers the broker finds a gap. Errors that
    may follow an append are included: in real Kafka, the gap arises if the leader has truncated the batch meanwhile.
    """
    retriable = [error for error in failures.request.errors if error.error_class is ErrorClass.RETRIABLE]
    definite = [error_case for error_case in retriable if not error_case.is_applied]
    indeterminate = [error_case for error_case in retriable if error_case._replace(is_applied=False) not in definite]
    for error in (*definite[:1], *indeterminate):
        step_fault = failures.once(error._replace(is_applied=False), f"{error.error}:slow")
        fault = replace(step_fault.fault, delay_us=_SLOW_US, realistic=not error.is_applied)
        yield step_fault._replace(
            fault=fault, what=f"{step_fault.what}, with later batches in flight", likelihood=Likelihood.HIGH
        )
