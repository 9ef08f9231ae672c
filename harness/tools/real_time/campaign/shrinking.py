"""Gives the `Reducer` its runs on real servers. Each takes a minute, and never repeats exactly."""

import json
from collections.abc import Callable
from dataclasses import dataclass

from fencepost.checkers.core.verdict import INVALID
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.shrinking.reduced import Reduced
from fencepost.harness.search.shrinking.reducer import Attempt, Reducer, Tried
from fencepost.harness.tools.real_time.campaign.one_run import RealJob, perform
from fencepost.nemesis.schedule.reading import parse_fault


@dataclass(frozen=True, kw_only=True)
class TriedOnServers(Tried):
    """An attempt on real servers. Its outcome has only the violations of the rule that is being shrunk."""

    outcome: SeedOutcome


RealReducer = Reducer[TriedOnServers]


def reducer_of(
    job: RealJob,
    failure: SeedOutcome,
    budget_s: float,
    watch: ProgressListener,
    perform: Callable[[RealJob], SeedOutcome] = perform,
) -> RealReducer:
    """Return the reducer of the first rule that this job's run has broken."""
    # An outcome lists only the faults that were injected.
    faults = [parse_fault(fault, "the failure") for fault in json.loads(failure.faults or "[]")]
    job = job._replace(request=job.request._replace(seed=failure.seed))
    rule = str(failure.first_rule)

    def run(attempt: Attempt) -> TriedOnServers:
        request = job.request if attempt.smaller is None else job.request._replace(faults=attempt.smaller.faults)
        outcome = perform(job._replace(request=request, shrunk_rule=rule if attempt.is_stored else None))
        broken = outcome.violations if outcome.verdict == INVALID else []
        outcome.violations = [violation for violation in broken if violation.rule == rule]
        violation = next(iter(outcome.violations), None)
        return TriedOnServers(violation, range(len(faults)), outcome.digest, outcome.run_directory, outcome=outcome)

    result = Reduced(rule, job.request.seed, len(faults), faults, failure.run_directory)
    return Reducer(result, run, budget_s, watch)
