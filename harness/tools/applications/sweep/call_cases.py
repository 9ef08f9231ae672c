"""The cases of a sweep that fail a service's calls to a dependency, such as the second query for a record.

A `SweptService` is one service, with its run without faults (`watched`). That run shows how many calls to a dependency,
such as a database, one record takes. Each of these calls gets a row of cases. A `StepFault` is one way to fail it: the
call is refused, its answer is lost or late, or the service is killed, stopped or paused around it.
"""

import math
from collections.abc import Iterator
from dataclasses import replace

from fencepost.checkers.kafka.application.blockade import SHORT_REFUSAL_US
from fencepost.harness.tools.applications.sweep import scripts
from fencepost.harness.tools.applications.sweep.cases import (
    REFUSED,
    REJECTED_ONCE,
    RETRIABLE_LONG,
    Area,
    Likelihood,
    Row,
    SweepCase,
    in_manual,
)
from fencepost.harness.tools.applications.sweep.reach import work_in
from fencepost.harness.tools.applications.sweep.refusal_cases import ends_during
from fencepost.harness.tools.applications.sweep.target import StepFault, SweptService
from fencepost.harness.wire.error_cases import ErrorClass
from fencepost.histories.event import INVOKE, OK
from fencepost.histories.text.durations import rough_duration
from fencepost.histories.vocabulary import AppFetch, AppProduce, DependencyCall
from fencepost.nemesis.core.events import CALLED, CALLING
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.kinds.dependencies import (
    HTTP_ERRORS,
    MOST_PLACES,
    CallProtocol,
    LoseAnswers,
    RefuseCalls,
    RejectCalls,
    SlowCalls,
    rejection_of,
)

_LONGEST_REFUSAL_US = 900_000_000
#: A clock that ran at the real rate for more of a run cannot skip the service's waits, as with Go.
_MOST_REAL_SHARE = 0.9


@in_manual(
    "NAME:call-N",
    "A call to a [dependency](fencepost-toml.md#dependencies) is refused once or for long, or its answer is "
    "lost or late; and the signals. There is a row for each call of a record, up to 8, and for the last call "
    "before a write or commit. A service that does not use Kafka itself gets no signals. In `rejected-once`, "
    "HTTP answers with 503 and with 429, and PostgreSQL or MySQL with a deadlock at each of the next two writes. "
    "In `refused`, all calls are refused until the service exits, commits later input or has answered its requests: "
    "for up to 15 minutes or 10,000 calls with a feed and skipped waits, and otherwise 35 s. A note says if it was "
    "still retrying.",
)
def of_calls(swept: SweptService) -> Iterator[SweepCase]:
    """Yield the sweep's cases for each dependency that the service calls while it processes input."""
    for name in swept.profile.dependencies:
        yield from _rejections(swept, name)
        for position, (call_name, occurrence) in enumerate(_occurrences(swept, name).items()):
            yield _refused(swept, name, call_name, occurrence, is_required=position == 0)
            for step_fault in _step_faults(swept, name, f"call {call_name} to {name}"):
                yield SweepCase(
                    row=Row(swept.name, f"{name}:call-{call_name}", has_columns=True, is_call=True),
                    column=step_fault.column,
                    what=step_fault.what,
                    area=step_fault.area,
                    run=swept.run_at_work(
                        [step_fault.aimed(swept.hosts(step_fault.instances), occurrence)], step_fault.instances
                    ),
                    likelihood=step_fault.likelihood,
                    is_slow=step_fault.is_slow,
                    is_required=position == 0,
                )
                if position == 0 and step_fault.refuses is not None:
                    # Also kill or stop the service while its calls are being refused.
                    yield from ends_during(swept, name, step_fault, occurrence)


def refusal_of(swept: SweptService, dependency: str, column: str, what: str) -> StepFault:
    """Return the fault with which a dependency refuses a call and its retries, for a script that is `blocking`."""
    durations = swept.watched.record.clock.durations
    skips_waits = durations is not None and durations.real_rate_us < _MOST_REAL_SHARE * durations.clock_us
    duration_us = _LONGEST_REFUSAL_US if skips_waits and swept.deployment.feeds else SHORT_REFUSAL_US
    fault = Fault(RefuseCalls.name, duration_us, target="peer", dependency=dependency)
    return StepFault(column, what, Area.CALL, fault, f"{CALLING}:{dependency}")


def _refused(swept: SweptService, dependency: str, call_name: str, occurrence: int, is_required: bool) -> SweepCase:
    """Return the case that reaches the service's own error handling. A single refusal may only test its driver."""
    refusal = refusal_of(swept, dependency, REFUSED, f"call {call_name} to {dependency} and its retries are refused")
    faults = [refusal.aimed(swept.hosts(), occurrence)]
    return SweepCase(
        row=Row(swept.name, f"{dependency}:call-{call_name}", has_columns=True, is_call=True),
        column=refusal.column,
        what=refusal.what,
        area=refusal.area,
        run=swept.run(scripts.blocking(scripts.around(faults))) if swept.deployment.feeds else swept.run([], faults),
        likelihood=Likelihood.HIGH,
        is_required=is_required,
        can_provoke=False,
        is_always_quick=True,
    )


def _rejections(swept: SweptService, dependency: str) -> Iterator[SweepCase]:
    """Yield a case for each call in which the dependency answers with an error, such as a deadlock.

    The fault hits the next call that can be rejected. `--quick` takes one of these cases.
    """
    if (protocol := _protocol_of(swept, dependency)) is None:
        return
    occurrences = {
        call_name: number for call_name, number in _occurrences(swept, dependency).items() if call_name.isdecimal()
    }
    once = Fault(RejectCalls.name, swept.long_us, target="peer", dependency=dependency, times=1)
    for position, (call_name, occurrence) in enumerate(occurrences.items(), 1):
        call = f"call {call_name} to {dependency}"
        if protocol == CallProtocol.HTTP:
            faults = {
                f"{call} gets status {status}": replace(once, error=error) for error, status in HTTP_ERRORS.items()
            }
        else:  # a deadlock at the second write of a transaction undoes the first too
            deadlock = f"write from {call} on gets a deadlock ({rejection_of(protocol, None)})"
            faults = {f"the first {deadlock}": once, f"the second {deadlock}": replace(once, call=2)}
        step_faults = (
            StepFault(REJECTED_ONCE, what, Area.CALL, fault, f"{CALLING}:{dependency}")
            for what, fault in faults.items()
        )
        first, *others = (
            SweepCase(
                row=Row(swept.name, f"{dependency}:call-{call_name}", has_columns=True, is_call=True),
                column=step_fault.column,
                what=step_fault.what,
                area=step_fault.area,
                run=swept.run_at_work([step_fault.aimed(swept.hosts(), occurrence)]),
            )
            for step_fault in step_faults
        )
        # Over HTTP, the earlier calls for a record often only look something up.
        is_chosen = position == (len(occurrences) if protocol == CallProtocol.HTTP else 1)
        likelihood = Likelihood.HIGH if is_chosen else Likelihood.MEDIUM
        yield replace(
            first, other_errors=tuple(others), needs_each_error=True, likelihood=likelihood, is_always_quick=is_chosen
        )


def _protocol_of(swept: SweptService, dependency: str) -> str | None:
    """Return the protocol of a service's calls to a dependency, if the proxy can reject a call in it."""
    instances, since_us = swept.deployment.numbers_of(swept.name), swept.watched.record.script.disturbed_us or 0
    calls = (event for event in swept.watched.events if isinstance(event, DependencyCall) and event.key == dependency)
    return next(
        (call.protocol for call in calls if call.protocol and call.instance in instances and call.time_us >= since_us),
        None,
    )


def without_kafka(swept: SweptService) -> list[SweepCase]:
    """Return the sweep's cases for a service that calls dependencies, and not Kafka.

    It gets no kill or pause, because nothing could show that a signal has hit it.

    One that has a pipeline and makes no call gets a case that cannot be reached, so that the sweep is not VALID.
    """
    cases = [case for case in of_calls(swept) if case.area is Area.CALL and case.row.has_columns]
    if cases or not swept.service.pipelines:
        return cases
    row, run = Row(swept.name, "calls"), swept.run_at_work([])
    return [
        SweepCase(
            row=row,
            column="any",
            what="a call fails",
            area=Area.CALL,
            run=run,
            likelihood=Likelihood.HIGH,
            is_required=True,
        )
    ]


def calls_left_out(swept: SweptService) -> Iterator[str]:
    """Yield a phrase for each dependency whose calls the sweep cannot fail in all ways."""
    for name in swept.profile.dependencies:
        if _occurrences(swept, name) and _protocol_of(swept, name) is None:
            yield f"error responses of {name} (they need HTTP/1, or a write to PostgreSQL or MySQL, without TLS)"
        if (number := _per_record(swept, name)) > MOST_PLACES + 1:
            yield f"calls {MOST_PLACES + 1} to {number - 1} of a record to {name}"


def _per_record(swept: SweptService, dependency: str) -> int:
    """Return how many calls to a dependency the service makes for each record or HTTP request."""
    instances = swept.deployment.numbers_of(swept.name)
    work = [event for event in work_in(swept.watched) if event.instance in instances and event.type == OK]
    batches = {(event.key, *batch) for event in work if isinstance(event, AppFetch) for batch in event.batches}
    read = sum(end - base for _, name, base, end in batches if name is not None)
    written = sum(event.count_ for event in work if isinstance(event, AppProduce))
    requests = len(swept.watched.record.fed.accepted_ids)
    return math.ceil(swept.profile.times_of(f"{CALLING}:{dependency}", instances) / max(1, read or written or requests))


def _occurrences(swept: SweptService, dependency: str) -> dict[str, int]:
    """Choose the calls to fail: those for the first record, and the last before a write or a commit to Kafka.

    That last one may end a database transaction. The result maps a name ("1", "2", ..., "last") to the call's number,
    counted from the moment at which a run schedules its faults.
    """
    watched, instances = swept.watched, swept.deployment.numbers_of(swept.name)
    since_us = watched.record.script.disturbed_us or 0  # that moment; 0 if Fencepost writes no input (no feed)
    every = [
        event
        for event in watched.events
        if isinstance(event, DependencyCall) and event.key == dependency and event.instance in instances
    ]
    work = [event for event in work_in(watched) if event.instance in instances and event.time_us >= since_us]
    counted = [call for call in every if call.time_us >= since_us]
    # Without a feed, the faults count from the start, which has a login and perhaps a migration.
    calls = [call for call in counted if since_us or (work and call.index > work[0].index)]
    if not calls:
        return {}
    early = len(counted) - len(calls)
    per_record = _per_record(swept, dependency)
    numbers = {str(position): early + position for position in range(1, min(per_record, MOST_PLACES, len(calls)) + 1)}
    ends = (event.index for event in work if event.type == INVOKE and not isinstance(event, AppFetch))
    end = next((index for index in ends if index > calls[0].index), 0)
    last = sum(call.index < end for call in calls)
    return numbers | {"last": early + last} if last > len(numbers) else numbers


def _step_faults(swept: SweptService, dependency: str, call: str) -> Iterator[StepFault]:
    before, after, time = f"{CALLING}:{dependency}", f"{CALLED}:{dependency}", rough_duration(swept.long_us)
    lasting = Fault(RefuseCalls.name, swept.long_us, target="peer", dependency=dependency)
    once = replace(lasting, times=1)
    faults = {
        "retriable-once": (f"{call} is refused", once),
        RETRIABLE_LONG: (f"{call} and all others are refused for {time}", lasting),
        "lost": (f"the answer to {call} is lost", replace(once, kind=LoseAnswers.name)),
        "late": (f"the answer to {call} is {time} late", replace(once, kind=SlowCalls.name, delay_us=swept.long_us)),
    }
    for column, (what, fault) in faults.items():
        refuses = ErrorClass.RETRIABLE if fault is lasting else None
        yield StepFault(column, what, Area.CALL, fault, before, Likelihood.HIGH, refuses=refuses)
    yield from swept.interruptions(call, (before, after), swept.hosts())
