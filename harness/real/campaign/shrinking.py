"""Repeats a failure of real servers, and removes the faults that it does not need.

A run takes a minute and never repeats exactly. So each smaller schedule is tried as often as the failure needed to
return, and a fault that stays may still be needless.
"""

import json
import shutil
import time
from collections.abc import Callable, Iterable

from fencepost.harness.real.campaign.one_run import RealJob, perform
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.shrinking.minimise import minimise
from fencepost.harness.search.shrinking.reduced import Reduced
from fencepost.histories.text.plurals import count
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.schedule.reading import parse_fault, without_dangling

_MOST_REPEATS = 3


class Shrinking:
    """The search for a smaller form of one failure.

    job: the run that has failed.
    budget_s: no run begins later than this after the first.
    result: what is known so far.
    smallest: the outcome of the smallest run that broke the rule.
    """

    def __init__(
        self,
        job: RealJob,
        failure: SeedOutcome,
        budget_s: float,
        watch: ProgressListener,
        perform: Callable[[RealJob], SeedOutcome] = perform,
    ) -> None:
        faults = [parse_fault(fault, "the failure") for fault in json.loads(failure.faults or "[]")]
        self.result = Reduced(str(failure.first_rule), failure.seed, len(faults), faults, failure.run_directory)
        self.smallest = self._failure = failure
        self._job, self._watch, self._perform = job, watch, perform
        self._began_s, self._budget_s = time.monotonic(), budget_s
        self._is_cut_short = False

    def run(self, shrinks: bool) -> None:
        """Repeat the failure until it returns, and then shrink it. Ctrl-C ends that. Raises FencepostError."""
        result = self.result
        try:
            self._watch.begin(f"repeating {result.rule}", "runs", limit_s=self._budget_s)
            while not result.returned and result.repeats < _MOST_REPEATS and self._has_time():
                if self._failing_run(self._job) is not None:
                    result.returned += 1
                result.repeats += 1
            if shrinks and result.returned:
                self._watch.begin(f"shrinking {result.rule}", "runs", limit_s=self._budget_s - result.elapsed_s)
                minimise(result.faults, self._first_failing)
                result.finished = not self._is_cut_short
        except KeyboardInterrupt:
            result.interrupted = True

    def _has_time(self) -> bool:
        self._is_cut_short = time.monotonic() - self._began_s >= self._budget_s
        return not self._is_cut_short

    def _first_failing(self, schedules: Iterable[list[Fault]]) -> int | None:
        """Return the position of the first schedule that still fails, or None. `minimise` proposes these subsets."""
        for position, faults in enumerate(schedules):
            if not _is_whole(faults):
                continue
            job = self._job._replace(request=self._job.request._replace(faults=faults), shrunk_rule=self.result.rule)
            for _ in range(self.result.repeats):
                if not self._has_time():
                    return None
                if (outcome := self._failing_run(job)) is not None:
                    self._keep(outcome, faults)
                    return position
        return None

    def _failing_run(self, job: RealJob) -> SeedOutcome | None:
        outcome, result = self._perform(job), self.result
        result.runs += 1
        result.elapsed_s = time.monotonic() - self._began_s
        self._watch.at(result.runs, f"{count(len(result.faults), 'fault')} left")
        outcome.violations = [violation for violation in outcome.violations if violation.rule == result.rule]
        return outcome if outcome.violations else None

    def _keep(self, outcome: SeedOutcome, faults: list[Fault]) -> None:
        """Keep a smaller failure, and delete the stored run of the previous one.

        Only the original and the smallest failure stay in the store.
        """
        larger = self.smallest.run_directory
        if larger is not None and larger not in (self._failure.run_directory, outcome.run_directory):
            shutil.rmtree(larger, ignore_errors=True)
        self.smallest, self.result.faults, self.result.run_directory = outcome, faults, outcome.run_directory


def _is_whole(faults: list[Fault]) -> bool:
    """Whether no fault refers to one that was removed."""
    return without_dangling(faults) == faults
