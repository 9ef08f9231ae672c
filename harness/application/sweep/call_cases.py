"""The cases of the calls to a dependency. They go by their place in a piece of work.

The `target` is one service, with its run without faults (`watched`). That run shows how many calls to a dependency,
such as a database, one record takes. Each of these calls gets a row of cases. A `StepFault` is one way to fail it: the
call is refused, its answer is lost or late, or the service is killed, stopped or paused around it.
"""

import math
from collections.abc import Iterator
from dataclasses import replace

from fencepost.harness.application.sweep.cases import (
    REJECTED_ONCE,
    RETRIABLE_LONG,
    Area,
    Likelihood,
    Row,
    SweepCase,
    in_manual,
)
from fencepost.harness.application.sweep.reach import work_in
from fencepost.harness.application.sweep.refusal_cases import ends_during
from fencepost.harness.application.sweep.target import StepFault, SweptService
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


@in_manual(
    "NAME:call-N",
    "A call to a [dependency](fencepost-toml.md#dependencies) is refused once or for long, or its answer is "
    "lost or late; and the signals. There is a row for each call of a record, up to 8, and for the last call "
    "before a write or commit. A service that does not use Kafka itself gets no signals. In `rejected-once`, "
    "HTTP answers with 503 and with 429, and PostgreSQL or MySQL with a deadlock at each of the next two writes.",
)
def of_calls(target: SweptService) -> Iterator[SweepCase]:
    """Yield the cases of each dependency that the service calls at work."""
    for name in target.profile.dependencies:
        yield from _rejections(target, name)
        for position, (place, occurrence) in enumerate(_occurrences(target, name).items()):
            for step_fault in _step_faults(target, name, f"call {place} to {name}"):
                yield SweepCase(
                    row=Row(target.name, f"{name}:call-{place}", has_columns=True, is_call=True),
                    column=step_fault.column,
                    what=step_fault.what,
                    area=step_fault.area,
                    run=target.run_at_work(
                        [step_fault.aimed(target.hosts(step_fault.instances), occurrence)], step_fault.instances
                    ),
                    likelihood=step_fault.likelihood,
                    is_slow=step_fault.is_slow,
                    is_required=position == 0,
                )
                if position == 0 and step_fault.refuses is not None:
                    # Also kill or stop the service while its calls are being refused.
                    yield from ends_during(target, name, step_fault, occurrence)


def _rejections(target: SweptService, dependency: str) -> Iterator[SweepCase]:
    """Yield a case for each call. Its fault hits the next that can be rejected. `--quick` takes one of them."""
    if (protocol := _protocol_of(target, dependency)) is None:
        return
    occurrences = {place: number for place, number in _occurrences(target, dependency).items() if place.isdecimal()}
    once = Fault(RejectCalls.name, target.long_us, target="peer", dependency=dependency, times=1)
    for position, (place, occurrence) in enumerate(occurrences.items(), 1):
        call = f"call {place} to {dependency}"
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
                row=Row(target.name, f"{dependency}:call-{place}", has_columns=True, is_call=True),
                column=step_fault.column,
                what=step_fault.what,
                area=step_fault.area,
                run=target.run_at_work([step_fault.aimed(target.hosts(), occurrence)]),
            )
            for step_fault in step_faults
        )
        # Over HTTP, the earlier calls for a record often only look something up.
        is_chosen = position == (len(occurrences) if protocol == CallProtocol.HTTP else 1)
        likelihood = Likelihood.HIGH if is_chosen else Likelihood.MEDIUM
        yield replace(
            first, other_errors=tuple(others), needs_each_error=True, likelihood=likelihood, is_always_quick=is_chosen
        )


def _protocol_of(target: SweptService, dependency: str) -> str | None:
    """Return the protocol in which the service's calls at work can be rejected, if there is one."""
    own, since_us = target.deployment.numbers_of(target.name), target.watched.record.script.disturbed_us or 0
    calls = (event for event in target.watched.events if isinstance(event, DependencyCall) and event.key == dependency)
    return next(
        (call.protocol for call in calls if call.protocol and call.instance in own and call.time_us >= since_us), None
    )


def without_kafka(target: SweptService) -> list[SweepCase]:
    """Return the cases of a service that only calls dependencies. Nothing could show that a signal has hit it.

    One that has a pipeline and makes no call gets a case that cannot be reached, so that the sweep is not VALID.
    """
    cases = [case for case in of_calls(target) if case.area is Area.CALL and case.row.has_columns]
    if cases or not target.service.pipelines:
        return cases
    row, run = Row(target.name, "calls"), target.run_at_work([])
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


def calls_left_out(target: SweptService) -> Iterator[str]:
    """Yield a phrase for each dependency that cannot reject a call, or has more calls for a record than rows."""
    for name in target.profile.dependencies:
        if _occurrences(target, name) and _protocol_of(target, name) is None:
            yield f"error responses of {name} (they need HTTP/1, or a write to PostgreSQL or MySQL, without TLS)"
        if (number := _per_record(target, name)) > MOST_PLACES + 1:
            yield f"calls {MOST_PLACES + 1} to {number - 1} of a record to {name}"


def _per_record(target: SweptService, dependency: str) -> int:
    """Return how many calls the service makes for each record that it reads; or else writes, or is sent."""
    own = target.deployment.numbers_of(target.name)
    work = [one for one in work_in(target.watched) if one.instance in own and one.type == OK]
    batches = {(one.key, *batch) for one in work if isinstance(one, AppFetch) for batch in one.batches}
    read = sum(end - base for _, name, base, end in batches if name is not None)
    written = sum(one.count_ for one in work if isinstance(one, AppProduce))
    requests = len(target.watched.record.fed.accepted_ids)
    return math.ceil(target.profile.times_of(f"{CALLING}:{dependency}", own) / max(1, read or written or requests))


def _occurrences(target: SweptService, dependency: str) -> dict[str, int]:
    """Choose the calls to fail: those for the first record, and the last before a write or a commit to Kafka.

    That last one may end a database transaction. The result maps a name ("1", "2", ..., "last") to the call's number,
    counted from the moment at which a run schedules its faults.
    """
    watched, own = target.watched, target.deployment.numbers_of(target.name)
    since_us = watched.record.script.disturbed_us or 0  # that moment; 0 if Fencepost writes no input (no feed)
    every = [
        one
        for one in watched.events
        if isinstance(one, DependencyCall) and one.key == dependency and one.instance in own
    ]
    work = [one for one in work_in(watched) if one.instance in own and one.time_us >= since_us]
    counted = [one for one in every if one.time_us >= since_us]
    # Without a feed, the faults count from the start, which has a login and perhaps a migration.
    calls = [one for one in counted if since_us or (work and one.index > work[0].index)]
    if not calls:
        return {}
    early = len(counted) - len(calls)
    per_record = _per_record(target, dependency)
    found = {str(place): early + place for place in range(1, min(per_record, MOST_PLACES, len(calls)) + 1)}
    ends = (one.index for one in work if one.type == INVOKE and not isinstance(one, AppFetch))
    end = next((index for index in ends if index > calls[0].index), 0)
    last = sum(one.index < end for one in calls)
    return found | {"last": early + last} if last > len(found) else found


def _step_faults(target: SweptService, dependency: str, call: str) -> Iterator[StepFault]:
    before, after, time = f"{CALLING}:{dependency}", f"{CALLED}:{dependency}", rough_duration(target.long_us)
    lasting = Fault(RefuseCalls.name, target.long_us, target="peer", dependency=dependency)
    once = replace(lasting, times=1)
    faults = {
        "retriable-once": (f"{call} is refused", once),
        RETRIABLE_LONG: (f"{call} and all others are refused for {time}", lasting),
        "lost": (f"the answer to {call} is lost", replace(once, kind=LoseAnswers.name)),
        "late": (f"the answer to {call} is {time} late", replace(once, kind=SlowCalls.name, delay_us=target.long_us)),
    }
    for column, (what, fault) in faults.items():
        refuses = ErrorClass.RETRIABLE if fault is lasting else None
        yield StepFault(column, what, Area.CALL, fault, before, Likelihood.HIGH, refuses=refuses)
    yield from target.interruptions(call, (before, after), target.hosts())
