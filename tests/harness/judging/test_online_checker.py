"""Runs that are checked while they execute find the same violations as complete runs, and end sooner."""

from dataclasses import replace

import pytest
from small_runs.steady_workload import with_steady_workload
from suite.command_line import in_process

from fencepost.checkers.suite.checker_set import CheckerSet
from fencepost.harness.engines.model.checked_execution import CheckedExecution
from fencepost.harness.judging.run import judge, run
from fencepost.harness.search.results import CampaignConfig
from fencepost.harness.search.seed import simulate_seed
from fencepost.harness.search.simulated_seeds import SimulatedSeeds
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction

RULE = "StaleLeaderBoundedTime"
CLEAN = RunSpec(seed=0, mode="zk", duration_us=5_000_000)
BROKEN = with_steady_workload(replace(bug_reproduction("KAFKA-15489").run, duration_us=10_000_000))


@pytest.mark.parametrize(
    "running",
    [
        lambda spec, rules: judge(CheckedExecution(spec, rules, is_search=True)),
        lambda spec, rules: run(spec, until_rules=rules),
    ],
)
def test_the_checkers_get_every_event_from_the_start_of_the_nodes_on(running, monkeypatch):
    fed = []
    monkeypatch.setattr(CheckerSet, "feed_all", lambda _, events: fed.extend(events))
    assert running(CLEAN, (RULE,)).events == fed


@pytest.mark.soak
def test_a_rule_that_is_not_sought_does_not_end_the_run():
    whole, seeking = run(BROKEN), judge(CheckedExecution(BROKEN, ("ElectionSafety",), is_search=True))
    assert (seeking.verdict, seeking.stopped_at, seeking.results) == ("invalid", None, whole.results)


def test_a_search_ends_its_run_at_the_same_violation_and_that_run_replays(tmp_path, monkeypatch, capsys):
    order = CampaignConfig(SimulatedSeeds(BROKEN), BROKEN.seed, 1, 1, tmp_path, sought=(RULE,))
    whole = simulate_seed(order, BROKEN.seed)
    found = simulate_seed(replace(order, search_only=True), BROKEN.seed)
    assert found.violations[0].rule == RULE
    assert found.violations[0].events == whole.violations[0].events
    assert found.virtual_us < whole.virtual_us / 2
    code, out, _ = in_process(monkeypatch, capsys)("replay", found.run_directory, "--json")
    assert code == 0
    assert found.digest in out
