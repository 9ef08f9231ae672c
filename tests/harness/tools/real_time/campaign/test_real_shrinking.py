"""A failure of real servers is repeated and shrunk. A function stands in for the servers."""

import json
from pathlib import Path

from reports.reported import reported

from fencepost.harness.runtime.progress_listener import NO_PROGRESS
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.tools.real_time.campaign.one_run import RealJob
from fencepost.harness.tools.real_time.campaign.shrinking import reducer_of
from fencepost.harness.tools.real_time.run.lifecycle import RunRequest
from fencepost.nemesis.core.faults import Fault, schedule_data

FAULTS = [Fault("kill", 1, at=f"{node}s", target=f"node {node}") for node in (1, 2, 3)]


def _shrunk(rule_of, budget_s=600):
    def perform(job):
        rule = rule_of(job.request.faults)
        return SeedOutcome(1, "invalid", violations=[reported({"rule": rule})]) if rule else SeedOutcome(1, "valid")

    failure = SeedOutcome(
        1, "invalid", violations=[reported({"rule": "Lost"})], faults=json.dumps(schedule_data(FAULTS))
    )
    reducer = reducer_of(
        RealJob(object, True, RunRequest(1, 9_000_000, FAULTS), Path()), failure, budget_s, NO_PROGRESS, perform
    )
    return reducer.run(shrinks=True)


def test_only_the_fault_that_breaks_the_same_rule_stays():
    result = _shrunk(lambda faults: "Lost" if FAULTS[1] in faults else "Other")
    assert (result.faults, result.returned, result.repeats, result.finished) == ([FAULTS[1]], 3, 3, True)


def test_a_failure_that_does_not_return_is_not_shrunk():
    result = _shrunk(lambda _: None)
    assert (result.faults, result.returned, result.runs, result.finished) == (FAULTS, 0, 3, False)


def test_a_failure_of_real_servers_may_need_no_fault():
    assert _shrunk(lambda _: "Lost").faults == []


def test_no_run_begins_after_the_budget():
    assert _shrunk(lambda _: "Lost", budget_s=0).runs == 0
