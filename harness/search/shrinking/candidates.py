"""Trying smaller specs: each is run, in this process or in several, until the first in their order breaks the rule.

The order decides, not the clock: but for where the time is up, the number of processes does not change what is found.
"""

from dataclasses import dataclass

from fencepost.harness.runs.run import RunResult, run_until_broken
from fencepost.harness.runtime.workers import Workers
from fencepost.harness.simulation.spec import RunSpec, check_spec
from fencepost.histories.errors import InputError
from fencepost.histories.event import FAULT


@dataclass(frozen=True, slots=True)
class Candidate:
    """A spec to be run until it breaks the rule. until_us: virtual time at which to give up; None: the run's end."""

    spec: RunSpec
    rule: str
    until_us: int | None = None


@dataclass(frozen=True, slots=True)
class Failure:
    """A run that broke the rule. spec: the complete one. end_us: when; told_early: before the run's end.

    struck: the places, in the schedule, of the faults that struck before.
    """

    spec: RunSpec
    end_us: int
    detected_early: bool
    injected: frozenset[int]


def attempt(candidate: Candidate) -> Failure | None:
    """Run it; None if it does not break the rule, or cannot be run at all."""
    try:
        check_spec(candidate.spec, candidate.spec.name)
        result = run_until_broken(candidate.spec, candidate.rule, candidate.until_us)
    except InputError:
        return None
    return None if result is None else _failure(result)


def _failure(result: RunResult) -> Failure:
    injected = frozenset(
        event.value["fault"] for event in result.events
        if event.type == FAULT and event.error is None and isinstance(event.value, dict) and "fault" in event.value)
    return Failure(result.spec, result.end_us, result.stopped_at is not None, injected)


class CandidateRunner(Workers[Candidate, Failure | None]):
    """Where trials are run, in their order; a worker that died found nothing."""

    def __init__(self, jobs: int = 1) -> None:
        super().__init__(attempt, jobs)
