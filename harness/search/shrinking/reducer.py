"""Repeats a failure of a program or of real servers, and removes the faults that it does not need.

Such a run cannot be replayed from a spec, so the `Reducer` gets a function that performs it. In real time, a run that
passes proves little. Each smaller schedule is therefore tried often enough that a failure which returns at the measured
rate would probably show. An exact run, one in virtual time, needs one try.
"""

import math
import shutil
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from fencepost.harness.judging.shrinking.minimise import minimise
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.runtime.workers import Workers
from fencepost.harness.search.shrinking.reduced import Reduced
from fencepost.histories.errors import FencepostError
from fencepost.histories.text.plurals import count
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.schedule.reading import subset

_REPEATS = 3
#: The accepted chance of taking a fault for needed although it is not, and the most tries of one schedule.
_RISK, _MOST_TRIES = 0.25, 4


class Smaller(NamedTuple):
    """A candidate of shrinking: the failing run with fewer faults, or fewer instances of a program.

    only: the indexes of the instances that are left; empty for all.
    part: the name of those instances, if they are fewer than before.
    """

    faults: list[Fault]
    only: Sequence[int] = ()
    part: str | None = None


class Attempt(NamedTuple):
    """A run in search of the violation.

    smaller: None repeats the original run.
    is_stored: the run is stored if it has the violation.
    symptom: what the violation must have beside its rule, if anything.
    """

    smaller: Smaller | None = None
    is_stored: bool = False
    symptom: tuple[str, ...] | None = None


@dataclass(frozen=True)
class Tried:
    """The outcome of an attempt.

    violation: of the rule, or None.
    injected: the indexes of the faults that happened.
    difference: where an exact run first differs from the one that it repeats, or None.
    """

    violation: ReportedViolation | None
    injected: Sequence[int]
    digest: str
    run_directory: str | None
    difference: str | None = None


class Reducer[TriedRun: Tried]:
    """Repeats one failure and shrinks it.

    result: the failure. It always has the smallest failing run so far.
    perform: performs a run, and returns None if its schedule is invalid. With several jobs it must pickle.
    budget_s: no run starts later than this after the first.
    needs_faults: a run without faults has passed, so it is not tried.
    smallest: the smallest run that has broken the rule, or None while that is the original.
    """

    def __init__(
        self,
        result: Reduced,
        perform: Callable[[Attempt], TriedRun | None],
        budget_s: float,
        watch: ProgressListener,
        jobs: int = 1,
        needs_faults: bool = False,
    ) -> None:
        self.result = result
        self.smallest: TriedRun | None = None
        self._workers, self._watch, self._needs_faults = Workers(perform, jobs), watch, needs_faults
        self._began_s, self._budget_s = 0.0, budget_s
        self._is_cut_short = False
        self._original = result.run_directory
        self._only: Sequence[int] = ()
        self._symptom: tuple[str, ...] | None = None
        self._passed: list[Smaller] = []

    def run(self, shrinks: bool) -> Reduced:
        """Repeat the failure, and shrink it if it returns. Ctrl-C ends that. Raises FencepostError."""
        self._began_s = time.monotonic()
        with self._workers:
            try:
                self._reduce(shrinks)
            except KeyboardInterrupt:
                self.result.interrupted = True
        return self.result

    def _reduce(self, shrinks: bool) -> None:
        result, injected, failing = self.result, set[int](), None
        self._watch.begin(f"repeating {result.rule}", "runs", limit_s=self._budget_s)
        for tried in self._tried([Attempt()] * (1 if result.is_exact else _REPEATS)):
            result.repeats += 1
            result.difference = None if tried is None else tried.difference
            result.digests += [tried.digest] if tried is not None else []
            if tried is not None and tried.violation is not None:
                result.returned, failing = result.returned + 1, tried
                injected.update(tried.injected)
        # A scenario is minimal already.
        has_schedule = result.faults and all(isinstance(fault, Fault) for fault in result.faults)
        if shrinks and failing is not None and has_schedule:
            self._watch.begin(f"shrinking {result.rule}", "runs", limit_s=self._budget_s - result.elapsed_s)
            # A run of a driver adds a fault of its own to the schedule.
            result.faults = subset(result.faults, sorted(injected.intersection(range(len(result.faults)))))
            self._shrink(failing)
            result.finished = not self._is_cut_short

    def _shrink(self, failing: TriedRun) -> None:
        """Remove faults for as long as the rule is still broken. A subclass may try more.

        failing: a repetition that has failed.
        """
        self._remove_faults(self.result.faults)

    @property
    def _tries(self) -> int:
        """How often a schedule is run, so that a failure is overlooked with a chance of about `_RISK`.

        The failure rate is estimated by Laplace's rule, which never gives 1: three repeats cannot show that.
        """
        if self.result.is_exact:
            return 1
        rate = (self.result.returned + 1) / (self.result.repeats + 2)
        return min(_MOST_TRIES, math.ceil(math.log(_RISK) / math.log(1 - rate)))

    def _remove_faults(self, faults: list[Fault], most: float = math.inf) -> None:
        """Search for a smaller subset that still fails. `minimise` proposes the lists of indexes to keep."""
        only = self._only

        def first_failing(lists: Iterable[list[int]]) -> int | None:
            return self._first_failing((Smaller(subset(faults, kept), only) for kept in lists), most)

        minimise(range(len(faults)), first_failing)

    def _first_failing(self, candidates: Iterable[Smaller], most: float = math.inf) -> int | None:
        """Run smaller schedules, and return the position of the first with the same failure.

        If that has at most `most` faults, it becomes the result.
        """
        begun: list[tuple[int, Smaller]] = []
        first_failed: int | None = None

        def attempts() -> Iterator[Attempt]:
            for position, candidate in enumerate(candidates):
                # A run that has passed has not become more likely to fail.
                if (candidate.faults or not self._needs_faults) and candidate not in self._passed:
                    for _ in range(self._tries):
                        if first_failed is not None:
                            return
                        begun.append((position, candidate))
                        yield Attempt(candidate, len(candidate.faults) <= most, self._symptom)

        # The runs that have begun are completed, so that only the smallest failure stays in the store.
        for number, tried in enumerate(self._tried(attempts())):
            position, candidate = begun[number]
            if tried is not None and tried.violation is not None:
                # One stored run is deleted: this one, or the previous best if this one replaces it.
                surplus = tried.run_directory
                if first_failed is None and len(candidate.faults) <= most:
                    self.smallest, self._only, self.result.faults = tried, candidate.only, candidate.faults
                    surplus, self.result.run_directory = self.result.run_directory, tried.run_directory
                first_failed = position if first_failed is None else first_failed
                if surplus is not None and surplus not in (self._original, self.result.run_directory):
                    shutil.rmtree(surplus, ignore_errors=True)
            elif first_failed is None and (number + 1) % self._tries == 0:  # it has passed its last try
                self._passed.append(candidate)
        return first_failed

    def _tried(self, attempts: Iterable[Attempt]) -> Iterator[TriedRun | None]:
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


def reduce_each[TriedRun: Tried](
    reducers: Iterable[Reducer[TriedRun]], shrinks: bool, errors: list[str]
) -> Iterator[Reducer[TriedRun]]:
    """Run the reducers in turn, and yield each when it has ended. Ctrl-C ends all of it.

    errors: gets a line for each that an error has ended. It keeps its result so far.
    """
    for reducer in reducers:
        result = reducer.result
        try:
            reducer.run(shrinks)
        except FencepostError as error:
            errors.append(f"{result.rule} at seed {result.seed} was not shrunk: {error}")
        yield reducer
        if result.interrupted:
            return
