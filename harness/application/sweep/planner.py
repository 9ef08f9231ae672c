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

from fencepost.harness.application.deployment.description import Deployment
from fencepost.harness.application.deployment.script import Script
from fencepost.harness.application.effects.places import Demand, Kind, is_for_failures
from fencepost.harness.application.results.queues import growing_queue_notes
from fencepost.harness.application.results.verdict import ApplicationResult
from fencepost.harness.application.running.plan import Plan
from fencepost.harness.application.running.series import Reference
from fencepost.harness.application.sweep import (
    call_cases,
    input_cases,
    login_cases,
    other_cases,
    request_cases,
    scenario_cases,
    scripts,
)
from fencepost.harness.application.sweep.cases import Area, SweepCase
from fencepost.harness.application.sweep.cells import Cell, State
from fencepost.harness.application.sweep.hints import hints_of
from fencepost.harness.application.sweep.input_cases import Never
from fencepost.harness.application.sweep.requests import Request, requests_in
from fencepost.harness.application.sweep.steps import ServiceStep, input_began_us, steps_in, untried_steps
from fencepost.harness.application.sweep.target import SweptService
from fencepost.harness.wire.broker.census import Sender

#: Each yields cases of one service. They follow its requests in the grid.
_ROWS = (
    call_cases.of_calls,
    other_cases.restart,
    other_cases.at_last_input,
    other_cases.evictions,
    login_cases.of_logins,
    other_cases.moves,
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
    """Knows the run without faults.

    requests: those of that run.
    hints: the risky settings that it has shown.
    restarts: the case of each service that provokes the requests of its start.
    """

    def __init__(self, plan: Plan, reference: Reference, watched: ApplicationResult, seed: int, never: Never) -> None:
        self._plan, self._never, self._record = plan, never, watched.record
        self.requests = requests_in(watched)
        self._usual_steps = steps_in(watched)
        self._input_us = input_began_us(watched)
        active = [one for one in plan.deployment.services if any(each.service == one.name for each in self.requests)]
        self._targets = {one.name: SweptService(one, plan, reference, watched, seed) for one in active}
        #: The services that do not use Kafka themselves, such as the API of an outbox.
        self._others = [
            SweptService(one, plan, reference, watched, seed) for one in plan.deployment.services if one not in active
        ]
        self.hints = [hint for target in self._targets.values() for hint in hints_of(target)]
        self.restarts = [case for target in self._targets.values() for case in other_cases.restart(target)]

    def first_round(self) -> Iterator[SweepCase]:
        """Yield its cases in the order of the grid."""
        ruled_out = {f"{kind}:{topic}" for kind, topic in self._never}
        for name, target in self._targets.items():
            for request in self.requests:
                if request.service == name and self._is_at_work(request):
                    yield from request_cases.at_work(target, request)
            yield from (case for cases_of in _ROWS for case in cases_of(target) if case.never not in ruled_out)
        for target in self._others:
            yield from call_cases.without_kafka(target)
            yield from (case for case in scenario_cases.of_scenarios(target) if case.area is Area.CALL)

    def second_round(self, cells: Sequence[Cell]) -> Iterator[SweepCase]:
        """Yield its cases.

        cells: those of the first round. A case that has not passed is no cause, because all under it would fail.
        """
        known = {one.key for one in self.requests if self._is_at_work(one)}
        causes = [one for one in cells if one.state is State.PASSED and one.case.can_provoke]
        # Each request is covered once, in the first way that reaches it: a restart, the first start, or another fault.
        yield from self._provoked([one for one in causes if one.case in self.restarts], known)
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
        tried = [cell.case for cell in cells if cell.state in (State.PASSED, State.FAILED)]
        return untried_steps(self._usual_steps, (step for cell in cells for step in cell.steps), tried)

    def doubts(self) -> list[str]:
        """Return what the run without faults has shown against VALID, although no run is long enough for the harm."""
        return growing_queue_notes(self._record)

    def limits(self) -> list[str]:
        """Return what the sweep leaves out, a phrase each."""
        deployment, limits = self._plan.deployment, []
        if not deployment.feeds and any(target.times_of("fetched") for target in self._targets.values()):
            limits.append("unusual input, new partitions and idle rebalances (they need a --feed)")
        elif deployment.feeds and self._plan.needs_baseline:
            limits.append("new partitions, and values that a bad or repeated record can change (they have no baseline)")
        if self._record.plan.effects is not None and (
            states := [state.place for state in self._record.plan.effects.states]
        ):
            limits.append(f"{', '.join(dict.fromkeys(states))} after unusual input (no run without faults had that)")
        feeds = [one for one in self._record.setup.feeds if one.endpoint is None]
        if calm := [one.topic for one in feeds if not input_cases.can_flood(self._record, one)]:
            limits.append(
                f"a flood in {', '.join(calm)} (the amount of input is fixed, or another feed is much faster)"
            )
        read = {topic for target in self._targets.values() for group in target.profile.groups for topic in group.topics}
        if deployment.feeds and (unfed := sorted(read.difference(deployment.fed))):
            limits.append(f"unusual input in {', '.join(unfed)} (no feed writes there)")
        if not all(target.keeps_position for target in self._targets.values()):
            limits.append("kills and stops of a program that commits no offsets (they need a --pipeline)")
        limits += [
            phrase
            for target in (*self._targets.values(), *self._others)
            for phrase in call_cases.calls_left_out(target)
        ]
        if self._never:
            limits.append(f"{', '.join(f'{kind}:{topic}' for kind, topic in sorted(self._never))} (--never)")
        return limits + [f"signals to service {one.name} (it sent no request to Kafka)" for one in self._others]

    def _provoked(self, causes: Sequence[Cell], known: set[tuple[str, str]]) -> Iterator[SweepCase]:
        """Yield the cases of the requests that these causes have provoked, unless `known`. Add them to `known`."""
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
                        self._targets[request.service], request, case, is_dead_letter, cause.keepers
                    )

    def _takes_dead_letters(self, topic: str) -> bool:
        """Return whether input is set aside in a topic that only a fault or a bad record makes the service write."""
        expected = self._plan.deployment.expected
        if (demand := expected.effects.of(Kind.TOPIC.place(topic))) is not None:
            return demand in (Demand.DEAD_LETTERS, Demand.REQUIRED)
        declared = [*expected.dead_letters.values(), *(pipeline.outputs for pipeline in expected.pipelines)]
        return any(topic in topics for topics in declared) or is_for_failures(topic)

    def _is_at_start(self, request: Request) -> bool:
        """Whether the service sends it before its first input. It fetches then with the same code as later."""
        own = self._plan.deployment.numbers_of(request.service)
        tallies = (
            self._record.processes.requests.get(Sender(number, request.title, request.subject)) for number in own
        )
        return request.title not in _OF_POLLING and any(tally and tally.first_us < self._input_us for tally in tallies)

    def _is_at_work(self, request: Request) -> bool:
        """Whether the service sends it while it has input, without being provoked."""
        # `times` counts from the end of the warm-up. One read, write or commit is enough. Any other request must recur;
        # without a feed there is no warm-up, and it only has to come before the end of the work.
        if request.title in request_cases.WORK:
            return request.times > 0
        return request.times > 1 if self._plan.deployment.feeds else request.is_before_work
