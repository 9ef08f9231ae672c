"""Decides which cases `exec --sweep` runs, from the requests that the application has been seen to send.

A case is one short run in which one step of one service fails in one way, such as a lost response to Produce. The
modules `*_cases` build them for a `SweptService`: a service with what it did in a run without faults (`watched`).

The first round fails the requests of normal work, and adds restarts, rebalances, unusual input and broker faults. Other
requests are sent only at the start or after a fault, such as FindCoordinator. The second round fails each of those, on
top of a first-round case that has provoked it: its cause. A `Cell` is a case with its result and the requests that it
saw.

A feed is input that Fencepost writes during the run. A baseline is the output of the run without faults, if other runs
must repeat it. `never` has the kinds of unusual input that the user has ruled out.
"""

from collections.abc import Iterator, Sequence

from fencepost.harness.tools.applications.deployment.description import Deployment
from fencepost.harness.tools.applications.deployment.script import Script
from fencepost.harness.tools.applications.effects.places import Demand, Kind, is_for_failures
from fencepost.harness.tools.applications.results.queues import growing_queue_notes
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.tools.applications.running.exec_result import CaseState
from fencepost.harness.tools.applications.running.plan import ApplicationPlan
from fencepost.harness.tools.applications.running.series import Reference
from fencepost.harness.tools.applications.sweep import (
    call_cases,
    input_cases,
    login_cases,
    other_cases,
    request_cases,
    scenario_cases,
    scripts,
)
from fencepost.harness.tools.applications.sweep.cases import Area, SweepCase
from fencepost.harness.tools.applications.sweep.cells import Cell
from fencepost.harness.tools.applications.sweep.hints import hints_of
from fencepost.harness.tools.applications.sweep.input_cases import Never
from fencepost.harness.tools.applications.sweep.requests import Request, requests_in
from fencepost.harness.tools.applications.sweep.steps import ServiceStep, input_began_us, steps_in, untried_steps
from fencepost.harness.tools.applications.sweep.target import SweptService
from fencepost.harness.wire.broker.census import Sender

#: Each yields cases of one service. They follow its requests in the grid.
_ROWS = (
    call_cases.of_calls,
    other_cases.restart,
    other_cases.at_last_input,
    other_cases.evictions,
    login_cases.of_logins,
    other_cases.moves,
    other_cases.replicas,
    input_cases.unusual_input,
    other_cases.of_brokers,
    scenario_cases.of_scenarios,
)
#: A client library sends these by itself, from its first poll on.
_OF_POLLING = ("Fetch", "ShareFetch", "Heartbeat")


def watching_script(deployment: Deployment) -> Script | None:
    """Return the script of the run without faults."""
    if not deployment.feeds:
        return None
    return Script(scripts.around(), deployment.services[0].name)


class SweepPlanner:
    """Derives the cases of a sweep from the requests that the application sends without faults.

    requests: those of that run.
    hints: the risky settings that it has shown.
    restarts: the case of each service that provokes the requests of its start.
    """

    def __init__(
        self, plan: ApplicationPlan, reference: Reference, watched: ApplicationResult, seed: int, never: Never
    ) -> None:
        self._plan, self._never, self._record = plan, never, watched.record
        self.requests = requests_in(watched)
        self._usual_steps = steps_in(watched)
        self._input_us = input_began_us(watched)
        active = [
            service
            for service in plan.deployment.services
            if any(request.service == service.name for request in self.requests)
        ]
        self._targets = {service.name: SweptService(service, plan, reference, watched, seed) for service in active}
        #: The services that do not use Kafka themselves, such as the API of an outbox.
        self._others = [
            SweptService(service, plan, reference, watched, seed)
            for service in plan.deployment.services
            if service not in active
        ]
        self.hints = [hint for swept in self._targets.values() for hint in hints_of(swept)]
        self.restarts = [case for swept in self._targets.values() for case in other_cases.restart(swept)]

    def first_round(self) -> Iterator[SweepCase]:
        """Yield the cases that follow from the run without faults, in the order in which their results are shown."""
        ruled_out = {f"{kind}:{topic}" for kind, topic in self._never}
        for name, swept in self._targets.items():
            for request in self.requests:
                if request.service == name and self._is_at_work(request):
                    yield from request_cases.at_work(swept, request)
            yield from (case for cases_of in _ROWS for case in cases_of(swept) if case.never not in ruled_out)
        for swept in self._others:
            yield from call_cases.without_kafka(swept)
            if any(call_cases.of_calls(swept)):
                yield from other_cases.replicas(swept)
            yield from (case for case in scenario_cases.of_scenarios(swept) if case.area is Area.CALL)

    def second_round(self, cells: Sequence[Cell]) -> Iterator[SweepCase]:
        """Yield the cases for the requests that only a fault or a start provokes, such as FindCoordinator.

        cells: those of the first round. A case that has not passed is no cause, because all under it would fail.
        """
        known = {request.key for request in self.requests if self._is_at_work(request)}
        causes = [cell for cell in cells if cell.state is CaseState.PASSED and cell.case.can_provoke]
        # Each request is covered once, in the first way that reaches it: a restart, the first start, or another fault.
        yield from self._provoked([cause for cause in causes if cause.case in self.restarts], known)
        for request in self.requests:
            if request.key not in known and self._plan.deployment.feeds:
                known.add(request.key)
                yield from request_cases.at_start(self._targets[request.service], request)
            elif self._is_at_work(request) and self._is_at_start(request):
                yield from request_cases.at_start(self._targets[request.service], request, is_also_at_work=True)
        yield from self.loading_cases()
        causes.sort(key=lambda cause: (cause.case.row.has_columns, cause.case.likelihood))
        # A bad record and a fault can lead to one topic through different code.
        of_bad_records = set(known)
        yield from self._provoked([cause for cause in causes if cause.case.area is Area.BAD_RECORD], of_bad_records)
        writes = {request.key for cause in causes for _, request in cause.provoked if request.title == "Produce"}
        known |= of_bad_records - writes
        yield from self._provoked([cause for cause in causes if cause.case.area is not Area.BAD_RECORD], known)

    def loading_cases(self) -> Iterator[SweepCase]:
        """Yield a late and a failed read of each topic that a service reads only at its start, to load its state."""
        for request in self.requests:
            if self._plan.deployment.feeds and request.title == "Fetch":
                yield from request_cases.of_loading(self._targets[request.service], request)

    def untried(self, cells: Sequence[Cell]) -> list[ServiceStep]:
        """Return the writes, commits and calls that any run has shown, and that no case has failed."""
        tried = [cell.case for cell in cells if cell.state in (CaseState.PASSED, CaseState.FAILED)]
        return untried_steps(self._usual_steps, (step for cell in cells for step in cell.observed.steps), tried)

    def doubts(self) -> list[str]:
        """Return reasons against VALID whose harm no run is long enough to show, such as a queue that only grows."""
        return growing_queue_notes(self._record)

    def limits(self) -> list[str]:
        """Return what the sweep leaves out, a phrase each."""
        deployment, limits = self._plan.deployment, []
        if not deployment.feeds and any(swept.times_of("fetched") for swept in self._targets.values()):
            limits.append("unusual input, new partitions and idle rebalances (they need a --feed)")
        elif deployment.feeds and self._plan.needs_baseline:
            limits.append("new partitions, and values that a bad or repeated record can change (they have no baseline)")
        if self._record.plan.effects is not None and (
            states := [state.place for state in self._record.plan.effects.states]
        ):
            limits.append(f"{', '.join(dict.fromkeys(states))} after unusual input (no run without faults had that)")
        feeds = [feed for feed in self._record.setup.feeds if feed.endpoint is None]
        if calm := [feed.topic for feed in feeds if not input_cases.can_flood(self._record, feed)]:
            limits.append(
                f"a flood in {', '.join(calm)} (the amount of input is fixed, or another feed is much faster)"
            )
        read = {topic for swept in self._targets.values() for group in swept.profile.groups for topic in group.topics}
        if deployment.feeds and (unfed := sorted(read.difference(deployment.fed))):
            limits.append(f"unusual input in {', '.join(unfed)} (no feed writes there)")
        if not all(swept.keeps_position for swept in self._targets.values()):
            limits.append("kills and stops of a program that commits no offsets (they need a --pipeline)")
        limits += [
            phrase for swept in (*self._targets.values(), *self._others) for phrase in call_cases.calls_left_out(swept)
        ]
        if self._never:
            limits.append(f"{', '.join(f'{kind}:{topic}' for kind, topic in sorted(self._never))} (--never)")
        return limits + [f"signals to service {other.name} (it sent no request to Kafka)" for other in self._others]

    def _provoked(self, causes: Sequence[Cell], known: set[tuple[str, str]]) -> Iterator[SweepCase]:
        """Yield the cases for the new requests that these earlier cases have provoked, and add those to `known`."""
        for cause in causes:
            for case, request in cause.provoked:
                if (
                    request.service == case.row.service
                    and request.service in self._targets
                    and request.key not in known
                ):
                    known.add(request.key)
                    is_dead_letter = request.title == "Produce" and self._takes_dead_letters(request.subject)
                    yield from request_cases.under(
                        self._targets[request.service], request, case, is_dead_letter, cause.observed.keepers
                    )

    def _takes_dead_letters(self, topic: str) -> bool:
        """Return whether a topic that is written only after a fault or a bad record holds dead letters."""
        expected = self._plan.deployment.expected
        if (demand := expected.effects.of(Kind.TOPIC.place(topic))) is not None:
            return demand in (Demand.DEAD_LETTERS, Demand.REQUIRED)
        declared = [*expected.dead_letters.values(), *(pipeline.outputs for pipeline in expected.pipelines)]
        return any(topic in topics for topics in declared) or is_for_failures(topic)

    def _is_at_start(self, request: Request) -> bool:
        """Whether a service sends this request before its first input.

        The requests of a consumer's poll loop do not count, because the same code handles them at the start and later.
        """
        instances = self._plan.deployment.numbers_of(request.service)
        tallies = (
            self._record.processes.requests.get(Sender(number, request.title, request.subject)) for number in instances
        )
        return request.title not in _OF_POLLING and any(tally and tally.first_us < self._input_us for tally in tallies)

    def _is_at_work(self, request: Request) -> bool:
        """Whether a service sends this request while it processes input, even without a fault."""
        # `times` counts from the end of the warm-up. One read, write or commit is enough. Any other request must recur;
        # without a feed there is no warm-up, and it only has to come before the end of the work.
        if request.title in request_cases.WORK:
            return request.times > 0
        return request.times > 1 if self._plan.deployment.feeds else request.is_before_work
