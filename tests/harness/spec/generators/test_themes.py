"""The themes of default seeds: each lets stale requests reach its fencing checks before the random faults begin."""

import sys
from dataclasses import replace

import pytest

from fencepost.harness.engines.model.checked_execution import CheckedExecution
from fencepost.harness.judging.run import judge
from fencepost.harness.options.given import SimulationOptions
from fencepost.harness.options.planning import Purpose, plan_run
from fencepost.harness.results.runs.run_report import report_of
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.contents import theme_in
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.validation import check_spec
from fencepost.model.bugs.catalogue import all_bugs
from fencepost.model.configuration.shape import Shape
from fencepost.model.zk_controller.isr_events import IsrEvents
from fencepost.nemesis.generators.release import Release
from fencepost.nemesis.generators.themes import PERIOD, THEME_KINDS, Theme, theme_of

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


def remove_fences(monkeypatch, names):
    """Let the fencing checks whose names end like these refuse nothing."""
    modules = [module for name, module in list(sys.modules.items()) if name.startswith("fencepost.model.")]
    found = [
        (owner, method)
        for module in modules
        for owner in vars(module).values()
        if isinstance(owner, type) and owner.__module__ == module.__name__
        for method, member in vars(owner).items()
        if getattr(member, "is_fencing_check", False) and f"{module.__name__}.{method}".endswith(tuple(names))
    ]
    assert len(found) >= len(names)
    for owner, method in found:
        monkeypatch.setattr(owner, method, lambda *_: None)


def write_whatever_the_version(monkeypatch):
    """ZooKeeper checks the partition epoch again, as the version of the znode."""
    handle = IsrEvents.on_alter_partition

    def with_current_version(self, request, reply):
        current = self._context.leadership.get(self._find(request))
        handle(self, replace(request, partition_epoch=current.partition_epoch) if current else request, reply)

    monkeypatch.setattr(IsrEvents, "on_alter_partition", with_current_version)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("mode", "theme", "check"),
    [
        pytest.param(mode, theme, check, marks=[pytest.mark.soak] * (mode == "migration"))
        for mode, themes in CHECKS.items()
        for theme, checks in themes.items()
        for check in checks.split()
    ],
)
def test_a_theme_alone_finds_that_a_fence_is_missing(mode, theme, check, monkeypatch):
    # Kafka has a second fence behind two of them: the partition epoch, and the verification of transactions.
    backups = ["is_stale_partition_epoch"] * check.endswith("is_stale_leader_epoch")
    unverified = {"transaction.partition.verification.enable": "false"} if check.endswith(".is_fenced") else {}
    spec = Execution(themed(theme, mode, properties=unverified)).spec
    own = [fault for fault in spec.schedule if is_of_theme(fault) or fault.kind == "delay-migration"]
    remove_fences(monkeypatch, [check, *backups])
    if backups and mode != "kraft":
        write_whatever_the_version(monkeypatch)
    assert report_of(judge(CheckedExecution(spec.with_schedule(own), is_search=True))).violations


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
    result = judge(CheckedExecution(themed(theme, mode, turn, bugs=(bug,)), rules, is_search=True))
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
def test_other_faults_a_short_run_and_a_plain_spec_have_no_theme(fields):
    assert not any(map(is_of_theme, Execution(replace(themed(Theme.BROKER), **fields)).spec.schedule))


@pytest.mark.parametrize("mode", CHECKS)
@pytest.mark.parametrize("options", [{"brokers": 3}, {"faults": "epoch-fencing"}])
def test_a_seed_keeps_its_theme_if_the_options_allow_it(mode, options):
    for theme in CHECKS[mode]:
        spec = plan_run(theme.value, SimulationOptions(mode=mode, **options), Purpose.CAMPAIGN).spec
        kinds = {fault.kind for fault in Execution(spec).spec.schedule if is_of_theme(fault)}
        assert set() < kinds <= set(THEME_KINDS[theme])


@pytest.mark.parametrize(
    ("fields", "themes"),
    [
        ({"draw_from": "partition"}, {Theme.PARTITIONS}),
        ({"draw_from": "single-controller"}, {Theme.PARTITIONS, Theme.CONTROLLER}),
        ({"shape": Shape(controllers=1)}, set(Theme) - {Theme.CONTROLLER}),
        ({"shape": Shape(brokers=2)}, set()),
    ],
)
def test_the_faults_and_the_cluster_limit_the_themes(fields, themes):
    assert {theme_in(RunSpec(seed, keeps_theme=True, **fields)) for seed in range(PERIOD)} == {None, *themes}


def test_a_theme_does_without_excluded_kinds():
    spec = Execution(themed(Theme.CONTROLLER, "zk", draw_from="all,-hold-message")).spec
    check_spec(spec, "the seed")
    assert "hold-message" not in {fault.kind for fault in spec.schedule}


@pytest.mark.slow
@pytest.mark.parametrize("release", Release)
@pytest.mark.parametrize(
    ("mode", "theme"),
    [("zk", Theme.CONTROLLER), ("kraft", Theme.LEADER), ("zk", Theme.PRODUCER), ("zk", Theme.CONSUMER)],
)
def test_a_theme_reaches_its_fencing_checks_at_each_point_of_release(mode, theme, release, monkeypatch):
    monkeypatch.setattr(Release, "drawn", lambda _: release)
    test_a_theme_alone_reaches_its_fencing_checks(mode, theme)


def test_seeds_hold_a_request_for_different_times():
    schedules = [Execution(themed(Theme.LEADER, turn=turn)).spec.schedule for turn in range(8)]
    holds = [[one for one in faults if is_of_theme(one) and one.kind == "hold-message"][1] for faults in schedules]
    assert len({hold.duration_us for hold in holds}) == len(Release)
