"""The themes of default seeds: each lets stale requests reach its fencing checks before the random faults begin."""

from dataclasses import replace

import pytest

from fencepost.harness.checked_run.run import SpecRun
from fencepost.harness.results.runs.run_report import report_of
from fencepost.harness.simulation.execution.execution import Execution
from fencepost.harness.simulation.spec.spec import RunSpec
from fencepost.harness.simulation.spec_validation import check_spec
from fencepost.model.bugs.catalogue import all_bugs
from fencepost.nemesis.generators.themes import PERIOD, Theme, theme_of

_COMMITS = "offsets.is_fenced_instance offsets.is_illegal_generation"
_ON_ZOOKEEPER = {
    Theme.CONTROLLER: "is_stale_leader_and_isr is_stale_stop_replica is_stale_update_metadata",
    Theme.LEADER: "isr_events.is_stale_leader_epoch partition.epoch_error",
    Theme.BROKER: "control_requests.is_stale_broker_epoch isr_events.is_stale_broker_epoch is_stale_shutdown",
    Theme.CONSUMER: _COMMITS,
    Theme.PRODUCER: "partition_producers.is_fenced is_coordinator_fenced",
}
_IN_KRAFT = {
    Theme.CONTROLLER: "raft.core.is_stale_epoch",
    Theme.LEADER: "is_stale_leader_epoch is_stale_partition_epoch is_fenced_or_shutting_down partition.epoch_error",
    Theme.BROKER: "is_stale_heartbeat is_stale_broker_epoch is_other_incarnation",
    Theme.CONSUMER: f"{_COMMITS} groups.is_stale_epoch",
    Theme.PRODUCER: "is_coordinator_fenced",
}
CHECKS = {"kraft": _IN_KRAFT, "zk": _ON_ZOOKEEPER, "migration": _ON_ZOOKEEPER}


def themed(theme, mode="kraft", turn=0, **fields):
    return RunSpec(theme.value + turn * PERIOD, mode, draws_cluster=True, **fields)


def is_of_theme(fault):
    return (fault.name or "").startswith("theme/")


def test_any_consecutive_seeds_of_one_period_have_each_theme():
    for first in (0, 7, 10**9):
        assert {theme_of(seed) for seed in range(first, first + 15)} == {None, *Theme}


@pytest.mark.slow
@pytest.mark.parametrize(("mode", "theme"), [(mode, theme) for mode in CHECKS for theme in CHECKS[mode]])
def test_a_theme_alone_reaches_its_fencing_checks(mode, theme):
    spec = Execution(themed(theme, mode)).spec
    check_spec(spec, "the seed")
    own = [fault for fault in spec.schedule if is_of_theme(fault) or fault.kind == "delay-migration"]
    execution = Execution(spec.with_schedule(own), counts_refusals=True)
    execution.run_until(execution.phases.faults_us + 7_500_000)
    refused = +execution.refusals
    assert [check for check in CHECKS[mode][theme].split() if not any(name.endswith(check) for name in refused)] == []


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_a_commit_arrives_after_its_member_was_removed(mode):
    execution = Execution(themed(Theme.CONSUMER, mode))
    execution.run_until(8_000_000)
    events = [event for event in execution.recorder.events if event.key == "expiring"]
    commits = {event.request for event in events if event.f == "group-request" and event.api == "commit"}
    responses = [event for event in events if event.f == "group-response" and event.request in commits]
    assert [response.error for response in responses] == ["UNKNOWN_MEMBER_ID"]


@pytest.mark.slow
@pytest.mark.parametrize("turn", [0, *(pytest.param(turn, marks=pytest.mark.soak) for turn in (1, 2))])
@pytest.mark.parametrize(
    ("bug", "mode", "theme"),
    [
        ("ZOMBIE-CTRL", "zk", Theme.CONTROLLER),
        ("KAFKA-6082", "zk", Theme.CONTROLLER),
        ("KAFKA-1096", "zk", Theme.CONTROLLER),
        ("KIP-380-A", "zk", Theme.BROKER),
        ("OFFSET-COMMIT-FENCING-MEMBER", "kraft", Theme.CONSUMER),
        ("KAFKA-1211", "zk", Theme.LEADER),
    ],
)
def test_the_seed_with_the_theme_finds_a_removed_fence(bug, mode, theme, turn):
    rules = all_bugs()[bug].rules
    result = SpecRun(themed(theme, mode, turn, bugs=(bug,)), rules, is_search=True).result()
    assert any(violation.rule in rules for violation in report_of(result).violations)


@pytest.mark.parametrize("mode", CHECKS)
def test_the_classic_partitions_come_before_the_random_faults(mode):
    schedule = Execution(themed(Theme.PARTITIONS, mode)).spec.schedule
    own = [fault for fault in schedule if is_of_theme(fault)]
    assert {fault.kind for fault in own} == {"isolate", "halves", "bridge", "majorities-ring"}
    assert min(fault.at_us for fault in schedule if fault.at_us and fault not in own) > own[-1].at_us


@pytest.mark.parametrize(
    "fields", [{"draw_from": "kill"}, {"draw_from": "general"}, {"duration_us": 3_000_000}, {"draws_cluster": False}]
)
def test_chosen_faults_a_short_run_and_a_described_cluster_have_no_theme(fields):
    assert not any(map(is_of_theme, Execution(replace(themed(Theme.BROKER), **fields)).spec.schedule))


def test_a_theme_does_without_excluded_kinds():
    spec = Execution(themed(Theme.CONTROLLER, "zk", draw_from="all,-hold-message")).spec
    check_spec(spec, "the seed")
    assert "hold-message" not in {fault.kind for fault in spec.schedule}
