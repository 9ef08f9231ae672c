"""Repeats a failure of an application to see how often it returns, and removes the faults that it does not need.

An exact run, one in virtual time, is repeatable and needs one try. Its shrinking also tries fewer instances of the
application, and errors of brokers in place of the faults that caused them. It keeps the symptom, which tells two
failures of one rule apart. The plan knows how to start the application, and a run has its seed and its faults.

A run in real time is not repeatable, so one that passes proves little. Each smaller schedule is therefore tried
often enough that a failure which returns at the measured rate would probably show.
"""

import math
import shutil
import time
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

from fencepost.checkers.kafka.run.requested_faults import injected_faults
from fencepost.harness.application.results.verdict import ApplicationResult
from fencepost.harness.application.running.campaign import ApplicationSubject
from fencepost.harness.application.running.generated_faults import without
from fencepost.harness.application.running.plan import ApplicationPlan, RunCase
from fencepost.harness.application.shrinking.exact_shrinking import (
    Faults,
    as_errors,
    moved_to_front,
    near_violation,
    with_fewer_instances,
)
from fencepost.harness.results.report.writing import SHRUNK
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.harness.runtime.pool import ending_cleanly
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.runtime.workers import Workers
from fencepost.harness.search.results import Campaign
from fencepost.harness.search.shrinking.minimise import minimise
from fencepost.harness.search.shrinking.reduced import Reduced
from fencepost.histories.errors import FencepostError, InputError
from fencepost.histories.text.plurals import count
from fencepost.nemesis.core.faults import Fault

REPEATS = 3
#: The accepted chance of taking a fault for needed although it is not, and the most tries of one schedule.
_RISK, _MOST_TRIES = 0.25, 4


@dataclass(frozen=True, slots=True)
class Attempt:
    """A run in search of a violation of `rule`. If it has one, it is stored under `name`, unless that is None.

    repeats: the directory of the run that it repeats, if it does.
    symptom: what the violation must have, if anything.
    """

    plan: ApplicationPlan
    run: RunCase
    rule: str
    name: str | None = None
    repeats: str | None = None
    symptom: tuple[str, ...] | None = None


class Smaller(NamedTuple):
    """A candidate of shrinking: a failing run with fewer faults or instances.

    only: as in `RunCase`.
    part: the name of those instances, if they are fewer than before.
    """

    faults: Faults
    only: Sequence[int]
    part: str | None = None


@dataclass(frozen=True, slots=True)
class Tried:
    """The outcome of one run with a smaller schedule.

    violation: of the rule, or None.
    injected: the indexes of the faults that happened.
    difference: where an exact run first differs from the one that it repeats, or None.
    guesses: the smaller runs to try first, if it is exact.
    errors: as `ApplicationPlan.errors_in` returns them.
    """

    violation: ReportedViolation | None
    injected: list[int]
    digest: str
    run_directory: str | None
    difference: str | None = None
    guesses: Sequence[Smaller] = ()
    errors: Sequence[Fault] = ()


def run_attempt(attempt: Attempt) -> Tried | None:
    """Perform a run, and look for the violation that is being shrunk. Return None if its schedule is invalid."""
    with ending_cleanly():
        try:
            result, difference = attempt.plan.time.repeat(attempt.plan, attempt.run, attempt.repeats)
        except InputError:
            return None
        of_rule = (candidate for candidate in result.shown_violations() if candidate.rule == attempt.rule)
        violation = next(
            (candidate for candidate in of_rule if attempt.symptom in (None, attempt.plan.symptom(candidate))), None
        )
        if violation is not None and attempt.name is not None:
            attempt.plan.store(result, attempt.name)
    injected = sorted(injected_faults(result.events))
    tried = Tried(violation, injected, result.report["digest"], result.report["run_directory"], difference)
    if violation is None or not (attempt.plan.is_exact and _schedule_of(attempt.run)):
        return tried
    guesses = list(_guesses(attempt, result, violation)) if attempt.symptom is None else []
    return replace(tried, guesses=guesses, errors=attempt.plan.errors_in(result))


def _guesses(attempt: Attempt, result: ApplicationResult, violation: ReportedViolation) -> Iterator[Smaller]:
    """Yield the smaller runs to try first: with only the instances and the faults that the violation is about."""
    faults = _schedule_of(attempt.run)
    near = near_violation(violation, result.events)
    for name, instances in attempt.plan.parts(attempt.run, attempt.rule).items():
        fixed = with_fewer_instances(faults, result, instances)
        # First with only the faults near the violation, then with all.
        for kept in (near, fixed):
            places = [position for position, index in enumerate(fixed) if index in kept]
            yield Smaller(without(list(fixed.values()), places), instances, name)
    if len(near) < len(injected_faults(result.events)):
        near_faults = [index for index in near if index < len(attempt.run.faults)]
        yield Smaller(without(faults, near_faults), attempt.run.only)


def _schedule_of(run: RunCase) -> Faults:
    """Return the faults that shrinking may remove. Returns none if the run has a scenario, which is minimal already."""
    faults = [fault for fault in run.faults if isinstance(fault, Fault)]
    return faults if len(faults) == len(run.faults) else []


def reduce_failures(campaign: Campaign, budget_s: float, shrinks: bool, watch: ProgressListener) -> dict[str, Reduced]:
    """Repeat the first failure of each rule, and shrink it. No run starts later than `budget_s` after the first.

    Ctrl-C ends all of it, with the results so far.
    """
    subject, reduced = campaign.config.subject, dict[str, Reduced]()
    assert isinstance(subject, ApplicationSubject)
    for rule, (first, *_) in list(campaign.failures_by_rule().items())[: subject.plan.reduced_rules]:
        failure = Attempt(subject.plan, subject.repetition_of(first), rule, repeats=first.run_directory)
        try:
            reduced[rule] = reduce_failure(failure, budget_s, shrinks, watch, campaign.config.jobs)
        except FencepostError as error:
            campaign.unwritten.append(f"{rule} at seed {first.seed} was not shrunk: {error}")
        if rule in reduced and reduced[rule].interrupted:
            break
    return reduced


def reduce_failure(failure: Attempt, budget_s: float, shrinks: bool, watch: ProgressListener, jobs: int = 1) -> Reduced:
    """Repeat one failure, and shrink it. Ctrl-C ends it, with the result so far. Raises FencepostError."""
    watch.begin(f"repeating {failure.rule}", "runs", limit_s=budget_s)
    with Workers(run_attempt, jobs) as workers:
        search = _Reduction(failure, workers, budget_s, watch)
        try:
            search.run(shrinks)
        except KeyboardInterrupt:
            search.result.interrupted = True
    return search.result


class _Reduction:
    """Repeats one failure and shrinks it. `result` always has the smallest failing run so far."""

    def __init__(
        self,
        failure: Attempt,
        workers: Workers[Attempt, Tried | None],
        budget_s: float,
        watch: ProgressListener,
    ) -> None:
        self._plan, self._run, self._workers, self._watch = failure.plan, failure.run, workers, watch
        self._failure = failure
        self._began_s, self._budget_s = time.monotonic(), budget_s
        self._is_cut_short = False
        self._best = Tried(None, [], "", None)
        self._symptom: tuple[str, ...] | None = None
        self._original = failure.repeats
        self._passed: list[Smaller] = []
        faults = list(self._run.faults)
        self.result = Reduced(failure.rule, self._run.seed, len(faults), faults, failure.repeats)
        self.result.is_exact = self._plan.is_exact

    def run(self, shrinks: bool) -> None:
        result, injected, failing = self.result, set[int](), None
        repetitions = [self._failure] * (1 if self._plan.is_exact else REPEATS)
        for tried in self._tried(repetitions):
            result.repeats += 1
            result.difference = None if tried is None else tried.difference
            result.digests += [tried.digest] if tried is not None else []
            if tried is not None and tried.violation is not None:
                result.returned, failing = result.returned + 1, tried
                injected.update(tried.injected)
        if shrinks and failing is not None and _schedule_of(self._run):
            self._watch.begin(f"shrinking {result.rule}", "runs", limit_s=self._budget_s - result.elapsed_s)
            # A run of a driver adds a fault of its own to the schedule.
            self._shrink(failing, sorted(injected.intersection(range(len(result.faults)))))
            result.finished = not self._is_cut_short

    @property
    def _tries(self) -> int:
        """How often a schedule is run, so that a failure is overlooked with a chance of about `_RISK`.

        The failure rate is estimated by Laplace's rule, which never gives 1: three repeats cannot show that.
        """
        if self._plan.is_exact:
            return 1
        rate = (self.result.returned + 1) / (self.result.repeats + 2)
        return min(_MOST_TRIES, math.ceil(math.log(_RISK) / math.log(1 - rate)))

    def _shrink(self, failing: Tried, injected: list[int]) -> None:
        """Remove faults for as long as the rule is still broken.

        failing: a repetition that has failed.
        """
        self._best = failing
        self.result.faults = without(_schedule_of(self._run), injected)
        if self._plan.is_exact and failing.violation is not None:
            self._symptom = self._plan.symptom(failing.violation)
            if (position := self._first_failing(failing.guesses)) is not None:
                self.result.part = failing.guesses[position].part
        self._remove_faults(self.result.faults)
        if self.result.part is not None:
            self._replace_by_errors()
            self._first_failing([Smaller(moved_to_front(self.result.faults), self._run.only)])

    def _remove_faults(self, faults: Faults, most: float = math.inf) -> None:
        """Search for a smaller subset that still fails. `minimise` proposes the lists of indexes to keep."""
        only = self._run.only

        def first_failing(lists: Iterable[list[int]]) -> int | None:
            return self._first_failing((Smaller(without(faults, kept), only) for kept in lists), most)

        minimise(range(len(faults)), first_failing)

    def _replace_by_errors(self) -> None:
        """Try to replace the faults by the error responses that they have caused.

        It may take several faults to make the brokers send an error. A fault `fail` does it alone.
        """
        faults = self.result.faults
        errors = as_errors(faults, self._best.errors)
        fewer = len(faults) - 1
        if not (fewer and errors):
            return
        # Try the errors alone, and then beside each single fault if that can still give a shorter schedule.
        beside: list[Faults] = [[]]
        if fewer > 1:
            beside += [without(faults, [index]) for index in range(len(faults))]
        candidates = [Smaller([*kept, *errors], self._run.only) for kept in beside]
        if (position := self._first_failing(candidates, fewer)) is not None:
            self._remove_faults(candidates[position].faults, fewer)

    def _first_failing(self, candidates: Iterable[Smaller], most: float = math.inf) -> int | None:
        """Run smaller schedules, and return the position of the first with the same failure.

        If that has at most `most` faults, it becomes the result.
        """
        begun: list[tuple[int, Smaller]] = []
        first_failed: int | None = None

        def attempts() -> Iterator[Attempt]:
            for position, candidate in enumerate(candidates):
                # The run without faults has passed, and another has not become more likely to fail.
                if candidate.faults and candidate not in self._passed:
                    run = self._run._replace(faults=candidate.faults, only=candidate.only)
                    name = run.name.removesuffix(SHRUNK) + SHRUNK if len(candidate.faults) <= most else None
                    for _ in range(self._tries):
                        if first_failed is not None:
                            return
                        begun.append((position, candidate))
                        yield Attempt(self._plan, run, self.result.rule, name, symptom=self._symptom)

        # The runs that have begun are completed, so that only the smallest failure stays in the store.
        for number, tried in enumerate(self._tried(attempts())):
            position, candidate = begun[number]
            if tried is not None and tried.violation is not None:
                # One stored run is deleted: this one, or the previous best if this one replaces it.
                surplus = tried.run_directory
                if first_failed is None and len(candidate.faults) <= most:
                    self._best, self._run, self.result.faults = (
                        tried,
                        self._run._replace(only=candidate.only),
                        candidate.faults,
                    )
                    surplus, self.result.run_directory = self.result.run_directory, tried.run_directory
                first_failed = position if first_failed is None else first_failed
                if surplus is not None and surplus not in (self._original, self.result.run_directory):
                    shutil.rmtree(surplus, ignore_errors=True)
            elif first_failed is None and (number + 1) % self._tries == 0:  # it has passed its last try
                self._passed.append(candidate)
        return first_failed

    def _tried(self, attempts: Iterable[Attempt]) -> Iterator[Tried | None]:
        for tried in self._workers.run(self._in_time(attempts)):
            self.result.runs += 1
            self.result.elapsed_s = time.monotonic() - self._began_s
            self._watch.at(self.result.runs, f"{count(len(self.result.faults), 'fault')} left")
            yield tried

    def _in_time(self, attempts: Iterable[Attempt]) -> Iterator[Attempt]:
        for attempt in attempts:
            if time.monotonic() - self._began_s >= self._budget_s:
                self._is_cut_short = True
                return
            yield attempt
