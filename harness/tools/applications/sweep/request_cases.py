"""The cases of a sweep for one Kafka request: it gets an error, its response is lost, or its sender dies.

A `SweptService` is one service, with what its run without faults has shown. A `StepFault` is one way to fail a request:
an error once or for long, a lost or a late response, or a kill, stop or pause just before or after it.

The public functions differ in when the service sends the request, and so in the run that can reach it: during its work,
only at its start, or only after another case's fault.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from fencepost.harness.tools.applications.deployment.script import Action
from fencepost.harness.tools.applications.running.plan import RunCase
from fencepost.harness.tools.applications.sweep import refusal_cases, scripts
from fencepost.harness.tools.applications.sweep.cases import Area, Likelihood, Phase, Row, SweepCase
from fencepost.harness.tools.applications.sweep.requests import Request
from fencepost.harness.tools.applications.sweep.target import BEYOND_US, StepFault, SweptService
from fencepost.harness.wire.error_cases import ErrorCase, ErrorClass
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.durations import rough_duration
from fencepost.histories.vocabulary import AppProduce
from fencepost.nemesis.core.events import ANSWERED, APPLICATION, SENDING
from fencepost.nemesis.core.faults import Fault

#: The longest default of delivery.timeout.ms, which is librdkafka's. No request shows that setting.
_DELIVERY_US = 300_000_000
#: Some clients retry without a pause. Lasting errors come so late that a connection gets at most this many.
_MOST_RETRIES = 300
#: A fault hits one of so many occurrences, if the step has many more.
_OCCURRENCES = 4


class Work(NamedTuple):
    """How a sweep treats a kind of request that carries a service's work, such as Produce or OffsetCommit.

    retries_us: for so long a client may retry it, whatever timeouts it sends.
    further: the cases that build on a lasting error of a class.
    """

    area: Area
    retries_us: int = 0
    further: Sequence[tuple[ErrorClass, Callable[[SweptService, Request, StepFault], Iterator[SweepCase]]]] = ()


#: By the name of the API. The other requests find brokers, groups and positions.
WORK = {
    "Fetch": Work(Area.READ),
    "ShareFetch": Work(Area.READ),
    "Produce": Work(
        Area.WRITE,
        retries_us=_DELIVERY_US,
        further=[
            (ErrorClass.RETRIABLE, refusal_cases.blocked_output),
            (ErrorClass.RETRIABLE, refusal_cases.refused_record),
        ],
    ),
    "AddPartitionsToTxn": Work(Area.WRITE),
    "OffsetCommit": Work(Area.COMMIT, further=[(ErrorClass.ABORTABLE, refusal_cases.commit_at_revoke)]),
    **dict.fromkeys(("AddOffsetsToTxn", "TxnOffsetCommit", "EndTxn", "ShareAcknowledge"), Work(Area.COMMIT)),
}
_LOOKUP = Work(Area.READ)


@dataclass(frozen=True, slots=True)
class Failures:
    """The ways in which brokers fail a request of these hosts. The sweep of a client library has them too.

    long_us: outlasts the clients' timeouts.
    """

    request: Request
    hosts: Sequence[int]
    long_us: int

    def once(self, error: ErrorCase, column: str) -> StepFault:
        """Return the fault that answers one request with this error.

        A retriable error seldom finds a bug, because the client library hides it.
        """
        step_fault = self._error(error, column, "once", replace(error.fault(self.long_us), times=1))
        return step_fault._replace(
            likelihood=Likelihood.LOW if error.error_class is ErrorClass.RETRIABLE else Likelihood.HIGH
        )

    def lasting(self, error: ErrorCase, column: str, time_us: int) -> StepFault:
        """Return the fault that answers each such request with this error, for this time."""
        fault = replace(error.fault(time_us), delay_us=time_us // _MOST_RETRIES)
        step_fault = self._error(error, column, f"for {rough_duration(time_us)}", fault)
        return step_fault._replace(refuses=None if error.is_applied else error.error_class)

    def of_response(self, lost_at: str | None = None) -> Iterator[StepFault]:
        """Yield the faults that lose and that delay the response. `lost_at` is the failpoint for the loss, if given."""
        what, answered = f"the response to {self.request.name} is", f"{ANSWERED}:{self.request.name}"
        reset = Fault("reset", target="here", others="clients")
        yield StepFault("lost", f"{what} lost", self._area, reset, lost_at or answered, Likelihood.HIGH)
        held = Fault("hold-message", self.long_us, target="here")
        yield StepFault("late", f"{what} {rough_duration(self.long_us)} late", self._area, held, answered)

    @property
    def _area(self) -> Area:
        return WORK.get(self.request.title, _LOOKUP).area

    def _error(self, error: ErrorCase, column: str, how_long: str, fault: Fault) -> StepFault:
        request = self.request
        fault = replace(fault, peers=list(self.hosts), subject=request.subject or None)
        what = f"{request.name} {'takes effect and ' if error.is_applied else ''}gets {error.error} {how_long}"
        return StepFault(column, what, self._area, fault, f"{SENDING}:{request.name}")


def at_work(swept: SweptService, request: Request) -> Iterator[SweepCase]:
    """Yield the cases that fail a request which the service keeps sending."""
    work = WORK.get(request.title, _LOOKUP)
    is_work = work.area is not Area.READ or _brings_records(swept, request)
    is_frequent = work.area is not Area.READ and request.times >= 3 * _OCCURRENCES
    # By default it is the second, which is in the middle of a batch of input.
    occurrence = 1 + swept.seed % _OCCURRENCES if is_frequent else 1
    is_commit = work.area is Area.COMMIT and bool(swept.deployment.feeds)
    period_us = swept.commit_period_us(request.subject) if is_commit else None

    def case_of(step_fault: StepFault) -> SweepCase:
        # The fallback hits the first occurrence, and is run if the chosen one never comes.
        instances = step_fault.instances if is_work else 1
        run, fallback = (
            swept.run_at_work([step_fault.aimed(swept.hosts(instances), number)], instances)
            for number in (occurrence, 1)
        )
        if is_commit and step_fault.area is Area.RESTART:
            # A kill or a stop at a commit loses records only if some are unprocessed, so give the service a backlog.
            run = swept.run(scripts.busy([step_fault.aimed(swept.hosts(), 1 if period_us else occurrence)], period_us))
        case = replace(_case(request, step_fault, run), fallback=fallback)
        return replace(case, likelihood=step_fault.likelihood, is_required=True) if is_work else case

    for step_fault in _step_faults(swept, request, swept.hosts()):
        yield _with_other_errors(case_of, step_fault)
        for error_class, further_cases in work.further:
            if step_fault.refuses is error_class:
                yield from further_cases(swept, request, step_fault)


def _brings_records(swept: SweptService, request: Request) -> bool:
    work = WORK.get(request.title)
    return work is not None and work.area is Area.READ and bool(swept.times_of(f"fetched:{request.subject}"))


def at_start(swept: SweptService, request: Request, is_also_at_work: bool = False) -> Iterator[SweepCase]:
    """Yield the cases that fail a request which the service sends when it first starts."""

    def case_of(step_fault: StepFault) -> SweepCase:
        case = _case(request, step_fault, swept.run(scripts.around(), [step_fault.aimed(swept.hosts())]))
        what = f"it starts, and {step_fault.what}" if is_also_at_work else step_fault.what
        return replace(case, what=what, phase=Phase.START, is_also_at_work=is_also_at_work)

    return (_with_other_errors(case_of, step_fault) for step_fault in _step_faults(swept, request, swept.hosts()))


def of_loading(swept: SweptService, request: Request) -> Iterator[SweepCase]:
    """Yield the cases that delay or fail the Fetch with which a starting service loads its state from a topic."""
    events = swept.watched.events[swept.watched.record.setup.first_event :]
    is_written = any(isinstance(event, AppProduce) and topic_of(event.key) == request.subject for event in events)
    if is_written or not _brings_records(swept, request):
        return
    for case in at_start(swept, request, is_also_at_work=True):
        if case.column in ("late", "final-once"):
            yield replace(case, likelihood=Likelihood.HIGH, is_always_quick=True)


def under(
    swept: SweptService, request: Request, cause: SweepCase, is_dead_letter: bool = False, keepers: Sequence[str] = ()
) -> Iterator[SweepCase]:
    """Yield the cases that fail a request which the service sends only after the fault of another case.

    is_dead_letter: the request writes a dead letter. That is as important to test as the usual output.
    keepers: the topics, tables and files in which the malformed record ended up in the case `cause`.
    """
    hosts = swept.hosts(cause.run.instances)
    run = cause.run
    assert run.script is not None
    # An unusual record comes in the warm-up, before a script injects its faults.
    is_early = run.script.unusual is not None and request.title == "Produce"
    is_owed = is_dead_letter and cause.area is Area.BAD_RECORD
    if is_owed:
        run = run._replace(script=run.script._replace(dead_letters=request.subject, keepers=keepers))

    def case_of(step_fault: StepFault) -> SweepCase:
        fault = step_fault.aimed(hosts)
        case = _case(
            request, step_fault, run._replace(faults=[*run.faults, fault]) if is_early else _with_fault(run, fault)
        )
        return replace(
            case,
            what=f"{cause.what}, and then {step_fault.what}",
            under=cause,
            phase=Phase.RECOVERY,
            likelihood=step_fault.likelihood if is_dead_letter else Likelihood.LOW,
            is_required=is_owed,
        )

    return (_with_other_errors(case_of, step_fault) for step_fault in _step_faults(swept, request, hosts))


def _with_other_errors(case_of: Callable[[StepFault], SweepCase], step_fault: StepFault) -> SweepCase:
    others = tuple(map(case_of, step_fault.other_errors))
    return replace(case_of(step_fault), other_errors=others, needs_each_error=step_fault.needs_each_error)


def _with_fault(run: RunCase, fault: Fault) -> RunCase:
    """Return the run with one more fault, which is scheduled with its first disturbance, or else at its start."""
    assert run.script is not None
    steps = list(run.script.steps)
    for position, step in enumerate(steps):
        if step.action in (Action.INJECT, Action.JOIN):
            steps[position] = step._replace(faults=[*step.faults, fault])
            return run._replace(script=run.script._replace(steps=steps))
    return run._replace(faults=[*run.faults, fault])


def _case(request: Request, step_fault: StepFault, run: RunCase) -> SweepCase:
    row = Row(request.service, request.name, has_columns=True)
    return SweepCase(
        row=row,
        column=step_fault.column,
        what=step_fault.what,
        area=step_fault.area,
        run=run,
        likelihood=Likelihood.LOW,
        is_slow=step_fault.is_slow,
    )


def _step_faults(swept: SweptService, request: Request, hosts: Sequence[int]) -> Iterator[StepFault]:
    """Yield each way to fail a request that one of these hosts sends.

    A `StepFault` has its name, a description, the area of the service's code that it tests, the fault, and the event
    that triggers the fault. `swept.long_us` outlasts the clients' timeouts.
    """
    before, answered = f"{SENDING}:{request.name}", f"{ANSWERED}:{request.name}"
    # Most responses to Fetch are empty.
    after = f"{APPLICATION}fetched:{request.subject}" if _brings_records(swept, request) else answered
    retried_us = max(swept.long_us, WORK.get(request.title, _LOOKUP).retries_us + BEYOND_US)
    failures = Failures(request, hosts, swept.long_us)
    for heading, listed in _by_class(request.errors).items():
        # A library hides retriable errors alike. Each of the others reaches the program in its own way.
        is_retriable = listed[0].error_class is ErrorClass.RETRIABLE
        turn = (swept.seed - 1) % len(listed)
        by_seed = [*listed[turn:], *listed[:turn]]
        once, *others = (failures.once(error, f"{heading}-once") for error in (by_seed if is_retriable else listed))
        yield once._replace(other_errors=tuple(others), needs_each_error=not is_retriable)
        time_us = retried_us if is_retriable else swept.long_us
        lasting, *others = (failures.lasting(error, f"{heading}-long", time_us) for error in by_seed)
        yield lasting._replace(other_errors=tuple(others))
    if request.is_answered:
        yield from failures.of_response(after)
    step_faults = swept.interruptions(request.name, (before, after), hosts)
    yield from (step_fault for step_fault in step_faults if request.is_answered or step_fault.point == before)


def likeliest_of_each_class(errors: Sequence[ErrorCase]) -> dict[str, ErrorCase]:
    """Return the most common error of each class, such as retriable or final."""
    return {heading: listed[0] for heading, listed in _by_class(errors).items()}


def _by_class(errors: Sequence[ErrorCase]) -> dict[str, list[ErrorCase]]:
    """Group a request's errors by class. Those that come after it took effect form the class "applied"."""
    classes: dict[str, list[ErrorCase]] = {}
    for error in errors:
        classes.setdefault("applied" if error.is_applied else error.error_class, []).append(error)
    return classes
