"""`--branches`: which cases a seed gets, what a branch may claim, and that its result repeats."""

import json
import os
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

import pytest
from suite.command_line import in_process

from fencepost.checkers.core.gaps import GapKind
from fencepost.harness.judging.run import run
from fencepost.harness.runtime import forking
from fencepost.harness.runtime.pool import Pool
from fencepost.harness.search.branching.cases import branch_cases
from fencepost.harness.search.failovers.handovers import Handover, HandoverKind, handovers
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import CampaignConfig
from fencepost.harness.search.seed import simulate_seed, store_runs
from fencepost.harness.search.simulated_seeds import SimulatedSeeds
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.validation import check_spec
from fencepost.histories.errors import FencepostError
from fencepost.histories.recorder import Recorder
from fencepost.model.cluster.simulated_cluster import SimulatedCluster
from fencepost.model.configuration.shape import Shape
from fencepost.nemesis.core.faults import Fault

SMALL = RunSpec(0, shape=Shape(clients=1), duration_us=3_000_000, draw_from="kill,isolate")


def outcome_of(store: Path, branches: int, spec: RunSpec = SMALL, **more: bool) -> SeedOutcome:
    outcome = simulate_seed(
        CampaignConfig(SimulatedSeeds(spec, branches=branches), 0, 1, 1, store, **more), 0, branches
    )
    return replace(outcome, cpu_seconds=0)


@pytest.fixture(scope="module")
def branched(tmp_path_factory):
    return outcome_of(tmp_path_factory.mktemp("store"), 6)


def test_only_a_role_that_passes_on_is_a_handover():
    recorder = Recorder()
    recorder.observe(1, "leader-start", 1, "orders-0", {}, None, {"leader_epoch": 0})
    recorder.observe(2, "raft-state", 101, None, {"state": "candidate"}, None, {"leader_epoch": 1})
    recorder.observe(3, "raft-state", 101, None, {"state": "leader"}, None, {"leader_epoch": 1})
    recorder.observe(4, "broker-registration", 101, None, {}, "DUPLICATE_BROKER_REGISTRATION", {})
    recorder.observe(5, "leader-start", 2, "orders-0", {}, None, {"leader_epoch": 1})
    assert handovers(recorder.events) == [
        Handover(HandoverKind.QUORUM_LEADER, 3),
        Handover(HandoverKind.PARTITION_LEADER, 5),
    ]


def test_branches_that_pass_change_neither_the_digest_nor_the_claims(branched, tmp_path):
    plain = outcome_of(tmp_path, 0)
    assert (branched.verdict, branched.digest, branched.claims) == ("valid", run(SMALL).digest, plain.claims)
    assert (branched.branches.tried, plain.branches.tried) == (6, 0)


def test_a_thread_can_fork_as_in_a_dask_worker():
    with ThreadPoolExecutor(1) as threads:
        assert threads.submit(forking.run_in_fork, os.getppid).result() == os.getpid()


def test_the_journal_keeps_what_the_branches_have_shown(branched):
    read = SeedOutcome.from_data(json.loads(branched.to_json()))
    assert (read.branches, read.refusals) == (branched.branches, branched.refusals)


@pytest.mark.slow
@pytest.mark.parametrize(("mode", "kinds"), [("kraft", "all"), ("kraft", "pause"), ("zk", "all"), ("migration", "all")])
def test_a_branch_is_its_seed_with_one_selected_fault_at_another_kind_of_step(mode, kinds):
    execution = Execution(replace(SMALL, mode=mode, draw_from=kinds, duration_us=6_000_000))
    cases = list(branch_cases(execution, 8))
    assert len({case.step_kind for case, _ in cases}) == 8
    assert ({case.fault.kind for case, _ in cases} == {"pause"}) == (kinds == "pause")
    for case, spec in cases[:2]:
        check_spec(spec, "the branch")
        assert list(spec.schedule) == [*execution.spec.schedule, case.fault]
        branch = Execution(spec)
        branch.run_until(case.fault.begin_us + 1)
        assert branch.injector.fired_us[len(spec.schedule) - 1] == case.fault.begin_us


def test_a_run_without_a_failover_gets_its_branches_at_other_steps():
    cases = branch_cases(Execution(replace(SMALL, faults=[])), 2)
    assert [case.failover.handover for case, _ in cases] == [HandoverKind.NONE] * 2


def test_a_journal_with_nested_branches_still_opens():
    counts = {"tried": 3, "finished": 1, "nested": 1, "failed": 0, "handovers": {"open-work": 3}}
    data = json.loads(SeedOutcome(0, "valid").to_json()) | {"branches": counts}
    assert SeedOutcome.from_data(data).branches.to_data() == counts


def plan_only(monkeypatch, kind: str) -> None:
    """Give every seed one branch, in which this kind of fault hits the controller."""
    [(case, _)] = branch_cases(Execution(SMALL), 1)
    fault = Fault(kind, 3_000_000, 1_600_000, target="active-controller")
    monkeypatch.setattr(
        "fencepost.harness.search.seed.branch_cases",
        lambda own, _: [(case, own.spec.with_schedule([*own.spec.schedule, fault]))],
    )


def test_a_failing_branch_is_stored_replays_and_shrinks(tmp_path, monkeypatch, capsys):
    plan_only(monkeypatch, "isolate")
    spec = replace(SMALL, bugs=("KAFKA-15489",), draw_from="reset", duration_us=5_000_000)
    own, outcome = run(spec), outcome_of(tmp_path, 8, spec, is_remote=True)
    assert (own.verdict, outcome.verdict, outcome.digest) == ("valid", "invalid", own.digest)
    assert outcome.branches.failed == 1
    assert not list(tmp_path.iterdir()), "a remote worker leaves the storing to the parent"
    store_runs(CampaignConfig(SimulatedSeeds(spec), 0, 1, 1, tmp_path), outcome)
    assert Path(outcome.run_directory, "report.html").is_file()
    fencepost = in_process(monkeypatch, capsys)
    assert fencepost("replay", outcome.run_directory)[0] == 0
    shrunk = fencepost("shrink", outcome.run_directory, "--budget", "0s", "--store", tmp_path, "--jobs", 1, "--json")
    assert json.loads(shrunk[1])["rule"] == outcome.first_rule


@pytest.mark.slow
def test_a_branch_that_crashes_makes_its_seed_unknown(tmp_path, monkeypatch):
    plan_only(monkeypatch, "power-loss")
    monkeypatch.setattr(SimulatedCluster, "power_off", lambda *_: 1 / 0)
    outcome = outcome_of(tmp_path, 8, replace(SMALL, draw_from="reset"))
    assert (outcome.verdict, outcome.gaps[0].kind) == ("unknown", GapKind.CRASH)


@pytest.mark.slow
def test_a_branch_gets_the_checks_of_recovery(tmp_path, monkeypatch):
    plan_only(monkeypatch, "kill")
    monkeypatch.setattr(SimulatedCluster, "start_node", lambda *_: None)
    assert outcome_of(tmp_path, 1, replace(SMALL, draw_from="reset")).branches.failed == 1


def test_branches_are_refused_beside_a_schedule(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    Path("schedule.json").write_text('[{"kind": "kill", "at": "2s", "duration": "1s", "target": "broker"}]')
    code, _, error = in_process(monkeypatch, capsys)("campaign", "--branches", 4, "--schedule", "schedule.json")
    assert code == 254
    assert "cannot be used with --schedule" in error


@pytest.mark.parametrize(
    ("arguments", "branches"),
    [
        ("campaign", 0),
        ("campaign --branches 16", 16),
        ("campaign --branches 0", 0),
        ("campaign --schedule kip-101", 0),
        ("soak", 0),
        ("bugs hunt KIP-497", 0),
        ("bugs hunt KIP-497 --branches 5", 5),
    ],
)
def test_branches_must_be_asked_for(arguments, branches, tmp_path, monkeypatch, capsys):
    def refuse(_, items, deadline):
        raise FencepostError(f"asked for {next(items).case.perform.branches} branches")

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(Pool, "run", refuse)
    assert f"asked for {branches} branches" in in_process(monkeypatch, capsys)(*arguments.split())[2]
