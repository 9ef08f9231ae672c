"""Repeating and shrinking a failure, with runs whose results the test decides."""

import json
from collections.abc import Callable
from pathlib import Path

import pytest
from reports.reported import reported

from fencepost.harness.runtime.progress_listener import NO_PROGRESS
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import Campaign, CampaignConfig
from fencepost.harness.search.shrinking.reduced import Reduced
from fencepost.harness.search.shrinking.reducer import Attempt, Smaller
from fencepost.harness.tools.applications.deployment.description import Deployment
from fencepost.harness.tools.applications.deployment.planned_faults import faults_to_json
from fencepost.harness.tools.applications.results.profile import Profile
from fencepost.harness.tools.applications.running import real_time
from fencepost.harness.tools.applications.running.campaign import ApplicationSubject, SeedResults
from fencepost.harness.tools.applications.running.plan import ApplicationPlan, RunCase
from fencepost.harness.tools.applications.running.series import Reference
from fencepost.harness.tools.applications.shrinking import reduction
from fencepost.harness.tools.applications.shrinking.reduction import (
    ApplicationReducer,
    Failure,
    TriedApplication,
    reduce_cases,
)
from fencepost.histories.errors import StoreError
from fencepost.nemesis.core.faults import Fault, Trigger

FAULTS = [Fault("pause", 1, target="here", at_point=Trigger("application:fetched"), draws=n) for n in range(8)]
Reduce = Callable[..., Reduced]


@pytest.fixture
def reduce(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Reduce:
    """fails: gets the numbers of a run's faults, and the number of runs so far."""

    def run(
        fails: Callable[[set[int], int], bool], budget_s: float = 600, shrinks: bool = True, **plan: bool
    ) -> Reduced:
        runs = []

        def attempt(failure: Failure, one: Attempt) -> TriedApplication:
            runs.append(numbers := {fault.draws for fault in (one.smaller or failure.run).faults})
            return TriedApplication(
                reported({"rule": failure.rule}) if fails(numbers, len(runs)) else None, sorted(numbers), "", None
            )

        monkeypatch.setattr(reduction, "run_attempt", attempt)
        reference = Reference(Profile({"application:fetched": 9}))
        subject = ApplicationSubject(ApplicationPlan(Deployment(), real_time.perform, **plan), reference)
        failure = SeedOutcome(
            1, "invalid", violations=[reported({"rule": "NoLostWrite"})], faults=json.dumps(faults_to_json(FAULTS))
        )
        campaign = Campaign(CampaignConfig(subject, 1, 1, 1, tmp_path), [failure])
        result = SeedResults(subject, campaign)
        reduce_cases(subject.plan, result.to_reduce(), budget_s, shrinks, NO_PROGRESS, 1, campaign.unwritten)
        return result.reduced["NoLostWrite"]

    return run


def test_the_needed_faults_are_left(reduce: Reduce) -> None:
    reduced = reduce(lambda numbers, _: numbers >= {2, 5})
    assert ([fault.draws for fault in reduced.faults], reduced.returned, reduced.finished) == ([2, 5], 3, True)


def test_a_failure_that_returns_only_sometimes_is_shrunk_by_repetition(reduce: Reduce) -> None:
    reduced = reduce(lambda numbers, run: 4 in numbers and run % 3 == 0)
    assert ([fault.draws for fault in reduced.faults], reduced.returned, reduced.repeats) == ([4], 1, 3)


def test_a_failure_that_does_not_return_is_not_shrunk(reduce: Reduce) -> None:
    reduced = reduce(lambda *_: False)
    assert (len(reduced.faults), reduced.returned, reduced.runs, reduced.finished) == (8, 0, 3, False)


def test_an_error_while_shrinking_keeps_the_smallest_failure_so_far(reduce: Reduce) -> None:
    def fails(numbers: set[int], _: int) -> bool:
        if len(numbers) < 4:
            raise StoreError("the disk is full")
        return True

    reduced = reduce(fails)
    assert (4 <= len(reduced.faults) < 8, reduced.finished) == (True, False)


def test_an_exact_run_is_repeated_once(reduce: Reduce) -> None:
    assert reduce(lambda *_: True, shrinks=False, is_exact=True).runs == 1


def test_no_run_starts_after_the_budget(reduce: Reduce) -> None:
    assert reduce(lambda *_: True, budget_s=0).runs == 0


def test_an_exact_run_keeps_only_a_part_and_gets_errors_in_place_of_faults(monkeypatch: pytest.MonkeyPatch) -> None:
    """It fails with the pauses 1 to 3, or with the pause 2 and an error of Metadata."""
    pauses = [Fault("pause", 1, at="9s", target="broker", draws=n) for n in range(5)]
    errors = [Fault("fail", 0, request=name, error="LEADER_NOT_AVAILABLE") for name in ("Produce", "Metadata")]

    def attempt(failure: Failure, one: Attempt) -> TriedApplication:
        has = {fault.request or fault.draws for fault in (one.smaller or failure.run).faults}
        fails = has >= {1, 2, 3} or has >= {2, "Metadata"}
        guesses = [Smaller(pauses[:2], [1], "the reader"), Smaller(pauses[:4], [1], "the reader")]
        return TriedApplication(
            reported({"rule": failure.rule}) if fails else None, list(range(5)), "", None, None, guesses, errors
        )

    monkeypatch.setattr(reduction, "run_attempt", attempt)
    plan = ApplicationPlan(Deployment(), real_time.perform, is_exact=True)
    reduced = ApplicationReducer(Failure(plan, RunCase("one", 1, pauses), "Rule"), 600, NO_PROGRESS).run(shrinks=True)
    assert reduced.part == "the reader"
    assert [(fault.kind, fault.at_us) for fault in reduced.faults] == [("pause", 2_000_000), ("fail", 2_000_000)]
