"""Run the shrinker's candidate specs, in this process or in several.

Results come in the order of the candidates. So, apart from the time limit, the number of processes does not change the
result.
"""

from dataclasses import dataclass

from fencepost.harness.runs.run import RunResult, run_until_broken
from fencepost.harness.runtime.workers import Workers
from fencepost.harness.simulation.spec import RunSpec, check_spec
from fencepost.histories.errors import InputError
from fencepost.histories.event import FAULT


@dataclass(frozen=True, slots=True)
class Candidate:
    """A spec to run until it breaks the rule. until_us: the virtual time at which to give up; None means the end."""

    spec: RunSpec
    rule: str
    until_us: int | None = None


@dataclass(frozen=True, slots=True)
class Failure:
    """A run that broke the rule.

    spec: the complete spec. end_us: when the run ended. detected_early: it was stopped at the violation.
    injected: the time and the node of each fault that was injected, by its position in the schedule.
    """

    spec: RunSpec
    end_us: int
    detected_early: bool
    injected: dict[int, tuple[int, int | None]]


def attempt(candidate: Candidate) -> Failure | None:
    """Run a candidate. Return None if it does not break the rule or cannot be run."""
    try:
        check_spec(candidate.spec, candidate.spec.name)
        result = run_until_broken(candidate.spec, candidate.rule, candidate.until_us)
    except InputError:
        return None
    return None if result is None else _failure(result)


def _failure(result: RunResult) -> Failure:
    injected = {
        event.value["fault"]: (event.time_us, event.node)
        for event in result.events
        if event.type == FAULT and event.error is None and isinstance(event.value, dict) and "fault" in event.value
    }
    return Failure(result.spec, result.end_us, result.stopped_at is not None, injected)


class CandidateRunner(Workers[Candidate, Failure | None]):
    """Runs candidates in order. A candidate whose worker died counts as not failing."""

    def __init__(self, jobs: int = 1) -> None:
        super().__init__(attempt, jobs)
