"""Repeats a failure of an application to see how often it returns, and removes the faults that it does not need.

A run in real time is not repeatable, so one that passes proves little. Each smaller schedule is therefore tried
often enough that a failure which returns at the measured rate would probably show.
"""

import math
import shutil
import time
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Any

from fencepost.checkers.suite.conclusion import injected_faults
from fencepost.harness.application.campaign import ApplicationSubject
from fencepost.harness.application.generated_faults import without
from fencepost.harness.application.plan import Plan, Run
from fencepost.harness.application.reduced import Reduced
from fencepost.harness.report.writing import SHRUNK
from fencepost.harness.runtime.pool import ending_cleanly
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.runtime.workers import Workers
from fencepost.harness.search.results import Campaign
from fencepost.harness.search.shrinking.minimise import minimise
from fencepost.histories.errors import FencepostError, InputError
from fencepost.histories.plurals import count
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.schedule.reading import fault_from_data

REPEATS = 3
#: The accepted chance of taking a fault for needed although it is not, and the most tries of one schedule.
_RISK, _MOST_TRIES = 0.25, 4


@dataclass(frozen=True, slots=True)
class Attempt:
    """A run in search of a violation of `rule`. If it has one, it is stored under `name`, unless that is None.

    repeats: the directory of the run that it repeats, if it does.
    """

    plan: Plan
    run: Run
    rule: str
    name: str | None = None
    repeats: str | None = None


@dataclass(frozen=True, slots=True)
class Tried:
    """violation: of the rule, or None. injected: the indexes of the faults that happened.

    difference: where an exact run first differs from the one that it repeats, or None.
    """

    violation: dict[str, Any] | None
    injected: list[int]
    digest: str
    run_directory: str | None
    difference: str | None = None


def attempt(one: Attempt) -> Tried | None:
    """Perform the run. Return None if its faults are not a valid schedule."""
    with ending_cleanly():
        try:
            result, difference = one.plan.time.repeat(one.plan, one.run, one.repeats)
        except InputError:
            return None
        violation = next((each for each in result.shown_violations() if each["rule"] == one.rule), None)
        if violation is not None and one.name is not None:
            one.plan.store(result, one.name)
    injected = sorted(injected_faults(result.events))
    return Tried(violation, injected, result.data["digest"], result.data["run_directory"], difference)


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
    with Workers(attempt, jobs) as workers:
        search = _Search(failure, workers, budget_s, watch)
        try:
            search.run(shrinks)
        except KeyboardInterrupt:
            search.result.interrupted = True
    return search.result


class _Search:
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
        self._faults: list[Fault] = []
        self._original = failure.repeats
        self._failed_to_fail: set[tuple[int, ...]] = set()
        faults = list(self._run.faults)
        self.result = Reduced(failure.rule, self._run.seed, len(faults), faults, failure.repeats)
        self.result.is_exact = self._plan.is_exact

    def run(self, shrinks: bool) -> None:
        result, injected = self.result, set[int]()
        repetitions = [self._failure] * (1 if self._plan.is_exact else REPEATS)
        for tried in self._tried(repetitions):
            result.repeats += 1
            result.difference = None if tried is None else tried.difference
            result.digests += [tried.digest] if tried is not None else []
            if tried is not None and tried.violation is not None:
                result.returned += 1
                injected.update(tried.injected)
        # A scenario has only the faults that it needs.
        if shrinks and result.returned and result.faults and all(isinstance(one, dict) for one in result.faults):
            self._watch.begin(f"shrinking {result.rule}", "runs", limit_s=self._budget_s - result.elapsed_s)
            self._faults = [fault_from_data(fault, "shrinking") for fault in self._run.faults]
            result.faults = [fault.to_data() for fault in without(self._faults, sorted(injected))]
            minimise(sorted(injected), self._first_failing)
            result.finished = not self._is_cut_short

    @property
    def _tries(self) -> int:
        """The original failure counts for the rate, but not a rate of 1: three repeats cannot show that."""
        if self._plan.is_exact:
            return 1
        rate = (self.result.returned + 1) / (self.result.repeats + 2)
        return min(_MOST_TRIES, math.ceil(math.log(_RISK) / math.log(1 - rate)))

    def _first_failing(self, candidates: Iterable[list[int]]) -> int | None:
        """Return the position of the first list of faults with which the rule is broken, and make it the result."""
        begun: list[tuple[int, list[int], list[Fault]]] = []
        found: int | None = None

        def attempts() -> Iterator[Attempt]:
            for position, kept in enumerate(candidates):
                # The run without faults has passed, and another has not become more likely to fail.
                if kept and tuple(kept) not in self._failed_to_fail:
                    faults = without(self._faults, kept)
                    run = self._run._replace(faults=[fault.to_data() for fault in faults])
                    for _ in range(self._tries):
                        if found is not None:
                            return
                        begun.append((position, kept, faults))
                        yield Attempt(self._plan, run, self.result.rule, self._run.name.removesuffix(SHRUNK) + SHRUNK)

        # The runs that have begun are completed, so that only the smallest failure stays in the store.
        for number, tried in enumerate(self._tried(attempts())):
            position, kept, faults = begun[number]
            if tried is not None and tried.violation is not None:
                surplus = tried.run_directory
                if found is None:
                    found, self.result.faults = position, [fault.to_data() for fault in faults]
                    surplus, self.result.run_directory = self.result.run_directory, tried.run_directory
                if surplus is not None and surplus not in (self._original, self.result.run_directory):
                    shutil.rmtree(surplus, ignore_errors=True)
            elif found is None and (number + 1) % self._tries == 0:
                self._failed_to_fail.add(tuple(kept))
        return found

    def _tried(self, attempts: Iterable[Attempt]) -> Iterator[Tried | None]:
        for tried in self._workers.run(self._in_time(attempts)):
            self.result.runs += 1
            self.result.elapsed_s = time.monotonic() - self._began_s
            self._watch.at(self.result.runs, f"{count(len(self.result.faults), 'fault')} left")
            yield tried

    def _in_time(self, attempts: Iterable[Attempt]) -> Iterator[Attempt]:
        for one in attempts:
            if time.monotonic() - self._began_s >= self._budget_s:
                self._is_cut_short = True
                return
            yield one
