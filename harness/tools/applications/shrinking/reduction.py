"""Gives the `Reducer` the runs of an application.

An exact run, one in virtual time, can be shrunk further: to fewer instances of the application, and to errors of
brokers in place of the faults that caused them. It keeps the symptom, which tells two failures of one rule apart.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import NamedTuple

from fencepost.checkers.kafka.run.requested_faults import injected_faults
from fencepost.harness.results.report.writing import SHRUNK
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.harness.runtime.pool import ending_cleanly
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.search.shrinking.reduced import Reduced
from fencepost.harness.search.shrinking.reducer import Attempt, Reducer, Smaller, Tried, reduce_each
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.tools.applications.running.exec_result import CaseResult
from fencepost.harness.tools.applications.running.plan import ApplicationPlan, RunCase
from fencepost.harness.tools.applications.shrinking.exact_shrinking import (
    as_errors,
    moved_to_front,
    near_violation,
    with_fewer_instances,
)
from fencepost.histories.errors import InputError
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.schedule.reading import subset


class Failure(NamedTuple):
    """A run of an application that has broken a rule, and where it is stored."""

    plan: ApplicationPlan
    run: RunCase
    rule: str
    run_directory: str | None = None


@dataclass(frozen=True)
class TriedApplication(Tried):
    """An attempt with an application. Only an exact run that has failed has these fields.

    guesses: the smaller runs to try first.
    errors: as `ApplicationPlan.errors_in` returns them.
    """

    guesses: Sequence[Smaller] = ()
    errors: Sequence[Fault] = ()


def run_attempt(failure: Failure, attempt: Attempt) -> TriedApplication | None:
    """Perform a run, and look for the violation that is being shrunk. Return None if its schedule is invalid."""
    plan, run, rule, repeated = failure
    if attempt.smaller is not None:
        run, repeated = run._replace(faults=attempt.smaller.faults, only=attempt.smaller.only), None
    with ending_cleanly():
        try:
            result, difference = plan.time.repeat(plan, run, repeated)
        except InputError:
            return None
        of_rule = (candidate for candidate in result.shown_violations() if candidate.rule == rule)
        violation = next(
            (candidate for candidate in of_rule if attempt.symptom in (None, plan.symptom(candidate))), None
        )
        if violation is not None and attempt.is_stored:
            plan.store(result, run.name.removesuffix(SHRUNK) + SHRUNK)
    injected = sorted(injected_faults(result.events))
    tried = TriedApplication(violation, injected, result.run.digest, result.report.run_directory, difference)
    faults = [fault for fault in run.faults if isinstance(fault, Fault)]
    if violation is None or not (plan.is_exact and faults and len(faults) == len(run.faults)):
        return tried
    guesses = list(_guesses(failure, faults, result, violation)) if attempt.smaller is None else []
    return replace(tried, guesses=guesses, errors=plan.errors_in(result))


def _guesses(
    failure: Failure, faults: list[Fault], result: ApplicationResult, violation: ReportedViolation
) -> Iterator[Smaller]:
    """Yield the smaller runs to try first: with only the instances and the faults that the violation is about."""
    near = near_violation(violation, result.events)
    for name, instances in failure.plan.parts(failure.run, failure.rule).items():
        fixed = with_fewer_instances(faults, result, instances)
        # First with only the faults near the violation, then with all.
        for kept in (near, fixed):
            places = [position for position, index in enumerate(fixed) if index in kept]
            yield Smaller(subset(list(fixed.values()), places), instances, name)
    if len(near) < len(injected_faults(result.events)):
        yield Smaller(subset(faults, [index for index in near if index < len(faults)]), failure.run.only)


def reduce_cases(
    plan: ApplicationPlan,
    cases: Sequence[CaseResult],
    budget_s: float,
    shrinks: bool,
    watch: ProgressListener,
    jobs: int,
    errors: list[str],
) -> None:
    """Repeat and shrink the first broken rule of each failed case, and set its `reduced`. Ctrl-C ends all of it.

    budget_s: for each case.
    errors: gets a line for each whose shrinking an error has ended.
    """

    def reducer_of(case: CaseResult) -> ApplicationReducer:
        assert case.run is not None
        assert case.outcome is not None
        failure = Failure(plan, case.run._replace(is_quiet=True), str(case.outcome.first_rule), case.run_directory)
        return ApplicationReducer(failure, budget_s, watch, jobs)

    for case, reducer in zip(cases, reduce_each(map(reducer_of, cases), shrinks, errors), strict=False):
        case.reduced = reducer.result


class ApplicationReducer(Reducer[TriedApplication]):
    """The reducer of an application's failure, with the further steps for an exact run."""

    def __init__(self, failure: Failure, budget_s: float, watch: ProgressListener, jobs: int = 1) -> None:
        plan, run, rule, run_directory = failure
        result = Reduced(rule, run.seed, len(run.faults), list(run.faults), run_directory, is_exact=plan.is_exact)
        super().__init__(result, partial(run_attempt, failure), budget_s, watch, jobs, needs_faults=True)
        self._plan, self._only = plan, run.only

    def _shrink(self, failing: TriedApplication) -> None:
        if self._plan.is_exact and failing.violation is not None:
            self._symptom = self._plan.symptom(failing.violation)
            if (position := self._first_failing(failing.guesses)) is not None:
                self.result.part = failing.guesses[position].part
        super()._shrink(failing)
        if self.result.part is not None:
            self._replace_by_errors((self.smallest or failing).errors)
            self._first_failing([Smaller(moved_to_front(self.result.faults), self._only)])

    def _replace_by_errors(self, responses: Sequence[Fault]) -> None:
        """Try to replace the faults by the error responses that they have caused.

        It may take several faults to make the brokers send an error. A fault `fail` does it alone.
        """
        faults = self.result.faults
        errors = as_errors(faults, responses)
        fewer = len(faults) - 1
        if not (fewer and errors):
            return
        # Try the errors alone, and then beside each single fault if that can still give a shorter schedule.
        beside: list[list[Fault]] = [[]]
        if fewer > 1:
            beside += [subset(faults, [index]) for index in range(len(faults))]
        candidates = [Smaller([*kept, *errors], self._only) for kept in beside]
        if (position := self._first_failing(candidates, fewer)) is not None:
            self._remove_faults(candidates[position].faults, fewer)
