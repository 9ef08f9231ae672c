"""The branching search: its handovers, its copies, what a branch may claim, and that its result repeats."""

import json
import os
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest
from command_line import in_process

from fencepost.checkers.core.gaps import GapKind
from fencepost.checkers.kafka.refusals.checker import FalseRefusals
from fencepost.checkers.suite.checker_set import CheckerSet
from fencepost.harness.checked_run.run import SpecRun, run
from fencepost.harness.results.runs.run_report import report_of
from fencepost.harness.runtime import forking
from fencepost.harness.runtime.pool import NotYet, Pool, TaskResult
from fencepost.harness.search.branching import focus, planner
from fencepost.harness.search.branching.aim import START_US
from fencepost.harness.search.branching.explorer import Explorer
from fencepost.harness.search.branching.handovers import PROTOCOLS, Handover, HandoverKind, handovers
from fencepost.harness.search.branching.plan import BranchPlan, later_faults
from fencepost.harness.search.branching.rarity import (
    COMMON_SEEDS,
    LAG,
    MOST_LAG,
    Guidance,
    Rarity,
    default_plain_seeds,
    last_known_seed,
)
from fencepost.harness.search.branching.tactics import Tactic
from fencepost.harness.search.branching.trace import RunTrace, Tracer
from fencepost.harness.search.branching.trunk import Suspicion, Trunk
from fencepost.harness.search.campaign import run_campaign
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import CampaignConfig
from fencepost.harness.search.seed import simulate_seed, store_runs
from fencepost.harness.search.simulated_seeds import SimulatedSeeds
from fencepost.harness.simulation.spec.early_heal import healed_at
from fencepost.harness.simulation.spec.spec import RunSpec
from fencepost.harness.simulation.spec_validation import check_spec
from fencepost.harness.simulation.workload.clients import topic_creations
from fencepost.histories.errors import FencepostError
from fencepost.histories.recorder import Recorder
from fencepost.histories.workload import Op
from fencepost.model.broker.partition import Partition
from fencepost.model.bugs.catalogue import all_bugs
from fencepost.model.cluster.simulated_cluster import SimulatedCluster
from fencepost.model.configuration.shape import Shape
from fencepost.model.kernel.randomness import Stream
from fencepost.model.zk_controller.topic_deletion import TopicDeletionManager
from fencepost.nemesis.core.faults import Fault, Trigger

SMALL = RunSpec(0, shape=Shape(clients=1), duration_us=3_000_000, draw_from="kill,isolate")


def outcome_of(store: Path, branches: int, spec: RunSpec = SMALL, **more: bool) -> SeedOutcome:
    outcome = simulate_seed(
        CampaignConfig(SimulatedSeeds(spec, branches=branches), 0, 1, 1, store, **more), 0, Guidance(), branches
    )
    return replace(outcome, cpu_seconds=0)


def use_only(monkeypatch, kind, tactic):
    monkeypatch.setattr(planner.Planner, "_kind_and_tactic", lambda _: (kind, tactic))
    monkeypatch.setattr(planner.Planner, "_plan_for_pair", lambda _: None)


@pytest.fixture(scope="module")
def branched(tmp_path_factory):
    return outcome_of(tmp_path_factory.mktemp("store"), 6)


def test_a_handover_has_the_successor_and_the_predecessor():
    recorder = Recorder()
    recorder.observe(1, "leader-start", 1, "orders-0", {}, None, {"leader_epoch": 0})
    recorder.observe(2, "raft-state", 101, None, {"state": "candidate"}, None, {"leader_epoch": 1})
    recorder.observe(3, "raft-state", 101, None, {"state": "leader"}, None, {"leader_epoch": 1})
    recorder.observe(4, "broker-registration", 101, None, {}, "DUPLICATE_BROKER_REGISTRATION", {})
    recorder.observe(5, "leader-start", 2, "orders-0", {}, None, {"leader_epoch": 1})
    assert handovers(recorder.events) == [
        Handover(HandoverKind.QUORUM_LEADER, 3, (101,)),
        Handover(HandoverKind.PARTITION_LEADER, 5, (2, 1), "orders-0"),
    ]
    assert PROTOCOLS.keys() == set(HandoverKind) - {HandoverKind.OPEN_WORK}


def test_branches_that_pass_change_neither_the_digest_nor_the_claims(branched, tmp_path):
    plain = outcome_of(tmp_path, 0)
    assert (branched.verdict, branched.digest, branched.claims) == ("valid", run(SMALL).digest, plain.claims)
    assert (branched.branches.tried, plain.branches.tried) == (6, 0)


@pytest.mark.soak
def test_only_branches_with_rare_states_are_branched_again_and_finished(branched, tmp_path, monkeypatch):
    assert (branched.branches.nested, branched.branches.finished) == (2, 1)
    monkeypatch.setattr("fencepost.harness.search.branching.rarity.zlib.crc32", lambda _: 0)
    counts = outcome_of(tmp_path, 4).branches
    assert (counts.tried, counts.nested, counts.finished) == (4, 0, 0)


@pytest.mark.soak
def test_the_result_is_the_same_without_fork(branched, tmp_path, monkeypatch):
    monkeypatch.setattr(forking, "CAN_FORK", False)
    monkeypatch.delattr(os, "fork")
    assert outcome_of(tmp_path, 6) == branched


def test_a_thread_can_fork_as_in_a_dask_worker():
    with ThreadPoolExecutor(1) as threads:
        assert threads.submit(forking.run_in_fork, os.getppid).result() == os.getpid()


def test_the_journal_keeps_what_the_branches_have_shown(branched):
    read = SeedOutcome.from_data(json.loads(branched.to_json()))
    assert (read.branches, read.states, read.refusals) == (branched.branches, branched.states, branched.refusals)


@pytest.mark.parametrize(
    ("mode", "kinds"), [("kraft", "all,add-controller"), ("kraft", "pause"), ("zk", "all"), ("migration", "all")]
)
def test_every_branch_is_a_spec_that_can_be_read(mode, kinds):
    execution = SpecRun(replace(SMALL, mode=mode, draw_from=kinds, duration_us=6_000_000), is_search=True).execution
    tracer, added = Tracer(execution), set()
    execution.run_until(execution.phases.heal_us)
    trace, spec = tracer.finish(), execution.spec
    joining = [{"kind": "add-controller", "at": "1s", "duration": "1s"}] * 4 if "add-controller" in kinds else []

    for plan in planner.Planner(spec, trace, Stream(0, "plans")).plans(80):
        check_spec(replace(spec, workload=[], faults=[*joining, *map(Fault.to_data, plan.faults)]), "the branch")
        assert plan.begin_us >= execution.phases.faults_us or (plan.begin_us == START_US and kinds != "pause")
        added.update(fault.kind for fault in plan.faults)
    assert added == {"pause"} if kinds == "pause" else len(added) > 10


def test_a_quiet_sender_has_its_exchanges_broken_although_busy_ones_send_the_same_message(monkeypatch):
    """One of the 1,001 replies of ZooKeeper is for the KRaft controller of a migration."""
    spec = SpecRun(
        replace(SMALL, mode="migration", draw_from="all", duration_us=6_000_000), is_search=True
    ).execution.spec
    moments = [(2_000_000 + place, "sent:ClientReply", 201, 101 if place == 500 else 1) for place in range(1001)]
    step = Handover(HandoverKind.MIGRATION_STEP, 4_000_000, (101,))
    trace = RunTrace(0, 6_000_000, Counter(), [step], moments, frozenset(), Counter())
    use_only(monkeypatch, step.kind, Tactic.INTERRUPT)
    openings = [plan.faults[0] for plan in planner.Planner(spec, trace, Stream(0, "plans")).plans(60)]
    broken = [one for one in openings if one.at_point and one.at_point.peers == (101,) and one.others == "zookeepers"]
    assert {(one.kind, one.target["role"]) for one in broken} == {("reset", "peer"), ("cut-roles", "peer")}


@pytest.mark.soak
def test_a_migration_that_its_faults_hold_up_is_branched_at_the_takeover_all_the_same(tmp_path, monkeypatch):
    monkeypatch.setattr(planner.Planner, "_plan_for_pair", lambda _: None)
    faults = [{"kind": "delay-migration", "at": "1s", "duration": "9s"}]
    spec = replace(SMALL, mode="migration", draw_from="all", duration_us=10_000_000, faults=faults)
    outcome = outcome_of(tmp_path, 2, spec)
    assert (outcome.verdict, "migration-takeover" in outcome.branches.handovers) == ("valid", True)


def plan_only(monkeypatch, kind: str) -> None:
    """Give every seed one branch, in which this kind of fault hits the controller."""
    plan = BranchPlan(HandoverKind.CONTROLLER, [Fault(kind, 3_000_000, 1_600_000, target="active-controller")], 400_000)
    monkeypatch.setattr(planner.Planner, "plans", lambda *_: [plan])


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


@pytest.mark.parametrize(
    ("accident", "kind"), [(lambda *_: 1 / 0, GapKind.CRASH), (lambda *_: os._exit(9), GapKind.WORKER_DIED)]
)
def test_a_branch_that_crashes_or_dies_makes_its_seed_unknown(accident, kind, tmp_path, monkeypatch):
    plan_only(monkeypatch, "power-loss")
    monkeypatch.setattr(SimulatedCluster, "power_off", accident)
    outcome = outcome_of(tmp_path, 8, replace(SMALL, draw_from="reset"))
    assert (outcome.verdict, outcome.gaps[0].kind) == ("unknown", kind)


def test_a_suspicion_is_not_cleared_by_another_history(tmp_path, monkeypatch):
    monkeypatch.setattr(Trunk, "try_branch", lambda *_: Suspicion(10, "another digest"))
    assert outcome_of(tmp_path, 1).verdict == "unknown"


def test_a_short_branch_decides_the_rules_that_are_checked_at_the_end(monkeypatch):
    spec = SpecRun(SMALL, is_search=True).execution.spec
    plan = BranchPlan(HandoverKind.CONTROLLER, [Fault("pause", 1_000, at_us=2_000_000, target="any-broker")], 400_000)
    assert not isinstance(Trunk(spec).try_branch(plan), Suspicion)

    append = Partition.append_as_leader

    def append_twice(partition, batch):
        append(partition, batch)
        if not partition.topic.startswith("__"):
            append(partition, partition.next_batch(tuple(record.value for record in batch.records), None))

    monkeypatch.setattr(Partition, "append_as_leader", append_twice)
    assert not isinstance(Trunk(spec).follow(plan), Suspicion)  # no rule notices it during the run
    assert isinstance(Trunk(spec).try_branch(plan), Suspicion)


def test_a_copy_has_the_history_of_its_spec(monkeypatch):
    spec = SpecRun(SMALL, is_search=True).execution.spec
    fault = Fault("pause", 300_000, at_point=Trigger("sent:RaftFetchRequest", from_us=2_000_000), target="peer")
    whole = SpecRun(replace(spec, faults=[*spec.faults, fault.to_data()]), is_search=True).result()
    monkeypatch.setattr(CheckerSet, "has_crashed", True)
    suspicion = Trunk(spec).try_branch(BranchPlan(HandoverKind.CONTROLLER, [fault], 400_000))
    assert whole.events[suspicion.events].time_us > 2_300_000
    assert suspicion.is_repeated_by(whole.events)


@pytest.mark.soak
def test_a_fault_at_the_instant_of_an_event_comes_first_in_a_copy_too(monkeypatch):
    own = run(SMALL)
    at_us = next(event.time_us for event in own.events if event.f == "raft-fetch" and event.time_us > 1_000_000)
    plan = BranchPlan(HandoverKind.CONTROLLER, [Fault("pause", 100_000, at_us, target="broker")], 400_000)
    monkeypatch.setattr(CheckerSet, "has_crashed", True)
    suspicion = Trunk(own.spec).try_branch(plan)
    assert suspicion.is_repeated_by(run(plan.applied_to(own.spec)).events)


@pytest.mark.parametrize("turn", [focus.on_metadata, partial(focus.on_partition, partition="orders-1")])
@pytest.mark.soak
def test_a_copy_with_other_operations_has_the_history_of_its_spec(turn, monkeypatch):
    spec = SpecRun(replace(SMALL, shape=Shape(), draw_from="reset"), is_search=True).execution.spec
    operations = turn(spec, Stream(0, "focus"), range(1_500_000, 2_500_000))
    plan = BranchPlan(
        HandoverKind.CONTROLLER, [Fault("pause", 900_000, 1_500_000, target="broker")], 400_000, operations
    )
    branch = plan.applied_to(spec)
    check_spec(branch, "the branch")
    monkeypatch.setattr(CheckerSet, "has_crashed", True)
    suspicion = Trunk(spec).try_branch(plan)
    assert suspicion.is_repeated_by(run(branch).events)
    assert suspicion != Trunk(spec).try_branch(replace(plan, operations={}))


def test_later_faults_are_left_out_unless_an_earlier_one_refers_to_them():
    schedule = [
        Fault("pause", 900, 100, until=Trigger("fault:began", after="next"), draws=0),
        Fault("kill", 1, 300, name="next", draws=1),
        Fault("kill", 1, 400, draws=2),
        Fault("kill", 1, at_point=Trigger("raft.became-leader"), draws=3),
    ]
    fired_us = {0: 100, 1: 300, 2: 400}
    assert [later_faults(schedule, fired_us, time_us) for time_us in (99, 100, 400)] == [{0, 1, 2, 3}, {2, 3}, {3}]
    assert not later_faults([*schedule, Fault("kill", 1, 500)], fired_us, 100)
    assert not later_faults([*schedule, Fault("wiped-disk", 1, 500, beyond=True, draws=4)], fired_us, 100)


def test_a_branch_does_not_begin_with_a_fault_that_waits_for_another():
    faults = [Fault("kill", 1, 300, name="first"), Fault("pause", 1, at_point=Trigger("fault:began", after="first"))]
    assert BranchPlan(HandoverKind.CONTROLLER, faults, 0).begin_us == 300


@pytest.mark.soak
def test_a_copy_without_later_faults_and_a_trunk_with_more_have_the_histories_of_their_specs(monkeypatch):
    spec = SpecRun(replace(SMALL, draw_from="all", duration_us=6_000_000), is_search=True).execution.spec
    planning = planner.Planner(spec, Trunk(spec).trace(), Stream(0, "plans"))
    plan = planning.plans(4)[0]
    monkeypatch.setattr(CheckerSet, "has_crashed", True)
    suspicion = Trunk(spec).try_branch(plan)
    assert suspicion.is_repeated_by(run(plan.applied_to(spec)).events)
    assert suspicion != Trunk(spec).try_branch(replace(plan, left_out=frozenset()))

    trunk = Trunk(plan.applied_to(spec))
    suspicion = trunk.follow(planning.next_plan(trunk.spec, 4_000_000))
    assert suspicion.is_repeated_by(run(trunk.spec).events)
    assert planning.next_plan(trunk.spec, 5_900_000) is None


def test_a_branch_lasts_until_a_brief_crash_has_been_noticed():
    spec = SpecRun(replace(SMALL, faults=[]), is_search=True).execution.spec
    crash, pause = (
        BranchPlan(HandoverKind.CONTROLLER, [Fault(kind, 1000, 1_000_000, target="broker")], 400_000, notice_us=900_000)
        for kind in ("kill", "pause")
    )
    assert Trunk(spec).try_branch(crash).to_us - Trunk(spec).try_branch(pause).to_us == 900_000


@pytest.mark.parametrize(
    ("kind", "tactic", "check"),
    [
        (HandoverKind.PARTITION_LEADER, Tactic.RELAPSE, "controller.replication_control.is_other_incarnation"),
        (HandoverKind.PARTITION_LEADER, Tactic.RELAPSE, "controller.replication_control.is_stale_broker_epoch"),
        (HandoverKind.CONTROLLER, Tactic.OVERSLEEP, "controller.replication_control.error_for_epochs_ahead"),
        (HandoverKind.TRANSACTION_COORDINATOR, Tactic.REPEAT, "broker.partition_producers.is_coordinator_fenced"),
        (HandoverKind.ZOOKEEPER_LEADER, Tactic.COMEBACK, "zookeeper.leader.is_ahead_of_leader"),
        (HandoverKind.CONTROLLER, Tactic.RELAPSE, "zk_controller.broker_events.is_stale_shutdown"),
    ],
)
def test_a_tactic_reaches_a_fencing_check_that_random_faults_seldom_do(kind, tactic, check, monkeypatch):
    use_only(monkeypatch, kind, tactic)
    mode = "zk" if check.startswith(("zookeeper.", "zk_")) else "kraft"
    spec = SpecRun(
        RunSpec(0, mode, faults=[], duration_us=8_000_000, workload_kind="transactions"), is_search=True
    ).execution.spec
    plans, trunk = planner.Planner(spec, Trunk(spec).trace(), Stream(0, "plans")).plans(12), Trunk(spec)
    assert any(trunk.try_branch(plan).refusals[check] for plan in plans)


@pytest.mark.soak
def test_a_held_commit_arrives_with_an_old_member_epoch(monkeypatch):
    use_only(monkeypatch, HandoverKind.REBALANCE, Tactic.LATE_COMMIT)
    spec = SpecRun(
        RunSpec(6, draws_cluster=True, consumer_properties={"group.protocol": "consumer"}), is_search=True
    ).execution.spec
    plans, trunk = planner.Planner(spec, Trunk(spec).trace(), Stream(0, "plans")).plans(16), Trunk(spec)
    assert any(trunk.try_branch(plan).refusals["broker.groups.consumer.groups.is_stale_epoch"] for plan in plans)


@pytest.mark.parametrize(
    ("bug", "kind", "tactic"),
    [
        ("KAFKA-20839", HandoverKind.QUORUM_LEADER, Tactic.FIRST_ELECTION),
        ("KAFKA-16531", HandoverKind.VOTER_SET, Tactic.BARE_MAJORITY),
    ],
)
@pytest.mark.soak
def test_branches_cause_handovers_of_the_quorum_that_the_run_lacks(bug, kind, tactic, tmp_path, monkeypatch):
    use_only(monkeypatch, kind, tactic)
    faults = [{"kind": "pause", "at": "2900ms", "duration": "1ms", "target": "broker"}]
    outcome = outcome_of(tmp_path, 32, replace(SMALL, bugs=(bug,), draw_from="all", faults=faults), is_remote=True)
    assert (outcome.verdict, outcome.branches.failed) == ("invalid", 1)
    assert any(one.rule in all_bugs()[bug].rules for one in outcome.violations)


def test_a_branch_keeps_the_users_acks_and_operations():
    spec = SpecRun(replace(SMALL, shape=Shape(), producer_properties={"acks": "1"}), is_search=True).execution.spec
    writes = focus.on_partition(spec, Stream(0, "focus"), range(3_000_000), "orders-1").values()
    assert {(write.topic, write.partition, write.acks) for write in writes} == {("orders", 1, 1)}
    own = spec.with_operations([operation | Op(asked=True) for operation in spec.operations])
    assert focus.on_metadata(own, Stream(0, "focus"), range(3_000_000)) == {}


@pytest.mark.soak
def test_the_rarest_branch_gets_the_final_checks(tmp_path, monkeypatch):
    """The controller never returns, which no check notices while the branch is short."""
    plan_only(monkeypatch, "kill")
    monkeypatch.setattr(SimulatedCluster, "start_node", lambda *_: None)
    monkeypatch.setattr(Trunk, "_outstanding_work", lambda *_: frozenset())
    spec = replace(SMALL, draw_from="reset")
    assert outcome_of(tmp_path, 1, spec).verdict == "valid"
    assert outcome_of(tmp_path, 3, spec).branches.failed == 1


def test_a_state_is_common_once_several_much_earlier_seeds_have_reached_it():
    rarity = Rarity(0)
    for seed in range(COMMON_SEEDS):
        rarity.add([100, seed])
    assert rarity.common(LAG + COMMON_SEEDS - 2) == set()
    assert rarity.common(LAG + COMMON_SEEDS - 1) == {100}
    assert [seed - last_known_seed(0, seed) for seed in (0, 400, 10**6)] == [LAG, 300, MOST_LAG]


def test_the_first_seeds_are_plain_and_then_unusual_ones_get_branches():
    rarity, usual = Rarity(100, plain_seeds=6), frozenset({1, 2, 500})
    for seed in range(100, 106):
        assert rarity.awaited(seed) < 100
        assert not rarity.guidance(seed).is_worth_branches(frozenset(range(99)))
        rarity.add([1, 2, seed, -seed])
    assert rarity.awaited(106) == 105
    assert rarity.guidance(106).is_worth_branches(usual), "even the shortest campaign has branches"
    assert [rarity.guidance(107).is_worth_branches(one) for one in (usual, usual | {501})] == [False, True]
    limits = ((1,), (12,), (500,), (None, 12), (None, 3600))
    assert [default_plain_seeds(*limit) for limit in limits] == [0, 6, 25, 2, 25]


@pytest.mark.parametrize("hangs", [False, True])
def test_a_branch_that_leaves_work_outstanding_is_healed_and_finished(hangs, monkeypatch):
    if hangs:
        monkeypatch.setattr(TopicDeletionManager, "complete_replicas", lambda *_: None)
        # The request's timeout would show the hang before any heal.
        monkeypatch.setattr(FalseRefusals, "report", lambda *_, **__: None)
    plan = BranchPlan(HandoverKind.CONTROLLER, [Fault("delete-topic", 0, 1_600_000, topic="t")], 400_000)
    monkeypatch.setattr(planner.Planner, "plans", lambda *_: [plan])
    spec = RunSpec(0, "zk", duration_us=9_000_000, faults=[], workload=topic_creations("t", 500_000, 3, {}))
    execution = SpecRun(spec, is_search=True).execution
    explored = Explorer(execution.spec, Tracer(execution).finish(), frozenset(), run).explore(1)
    assert explored.counts.finished == hangs
    if hangs:
        assert explored.failure.spec.duration_us < 5_000_000
        assert report_of(explored.failure).violations[0].rule == "AcceptedOperationEnds"


@pytest.mark.soak
def test_a_branch_with_bursts_has_the_history_of_its_spec_also_with_an_early_heal(monkeypatch):
    execution = SpecRun(RunSpec(2, draws_cluster=True), is_search=True).execution
    tracer, spec = Tracer(execution), execution.spec
    execution.run_until(5_000_000)
    plans = [one for one in planner.Planner(spec, tracer.finish(), Stream(0, "plans")).plans(36) if one.bursts]
    monkeypatch.setattr(Trunk, "_passes", lambda _: False)
    assert plans
    for plan in plans[:4]:
        suspicion = Trunk(spec).try_branch(plan)
        events = run(plan.applied_to(spec)).events
        assert suspicion.is_repeated_by(events)
        healed = run(healed_at(plan.applied_to(spec), events[suspicion.events].time_us + 1))
        assert (healed.verdict, suspicion.is_repeated_by(healed.events)) == ("valid", True)


class Backwards(Pool):
    """Ends the latest of its seeds first. A seed's digest shows what it knew."""

    def run(self, items, deadline=None):
        begun = []
        while True:
            while len(begun) < self.workers and not isinstance(item := next(items, NotYet()), NotYet):
                begun.append(item)
            if not begun:
                return
            item = begun.pop()
            seed, guidance = item.number, item.case.perform.guidance
            yield TaskResult(
                item,
                SeedOutcome(seed, "valid", str((sorted(guidance.common), guidance.least_unusual)), states=(seed // 4,)),
            )


@pytest.mark.parametrize("plain_seeds", [0, 25])
def test_a_seed_knows_the_same_with_any_number_of_workers_and_after_resuming(tmp_path, plain_seeds):
    def interrupt(campaign):
        if campaign.done == 50:
            raise KeyboardInterrupt

    config = CampaignConfig(SimulatedSeeds(SMALL, branches=8, plain_seeds=plain_seeds), 0, 90, 1, tmp_path)
    alone, many = (run_campaign(replace(config, jobs=jobs), lambda _: None, make_pool=Backwards) for jobs in (1, 40))
    run_campaign(config, interrupt, make_pool=Backwards)
    resumed = run_campaign(config, lambda _: None, make_pool=Backwards, resume=True)
    assert (alone.outcomes[89].digest, resumed.resumed) == (f"([0, 1, 2, 3, 4, 5], {int(plain_seeds > 0)})", 50)
    assert alone.digest == many.digest == resumed.digest


@pytest.mark.parametrize(
    "options",
    [
        ("--guide", "coverage", "--schedule", "schedule.json"),
        ("--branches", 4, "--schedule", "schedule.json"),
        ("--guide", "coverage", "--branches", 0),
    ],
)
def test_options_that_contradict_each_other_are_refused(options, tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    Path("schedule.json").write_text('[{"kind": "kill", "at": "2s", "duration": "1s", "target": "broker"}]')
    code, _, error = in_process(monkeypatch, capsys)("campaign", *options)
    assert code == 254
    assert f"cannot be used with {options[2]}" in error


@pytest.mark.parametrize(
    ("arguments", "branches"),
    [
        ("campaign", 0),
        ("campaign --guide coverage", 16),
        ("campaign --branches 0", 0),
        ("campaign --schedule kip-101", 0),
        ("soak", 0),
        ("bugs hunt KIP-497", 0),
        ("bugs hunt KIP-497 --guide coverage", 16),
        ("bugs hunt KIP-497 --guide coverage --branches 5", 5),
    ],
)
def test_branches_must_be_asked_for(arguments, branches, tmp_path, monkeypatch, capsys):
    def refuse(_, items, deadline):
        raise FencepostError(f"asked for {next(items).case.perform.branches} branches")

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(Pool, "run", refuse)
    assert f"asked for {branches} branches" in in_process(monkeypatch, capsys)(*arguments.split())[2]


def test_later_faults_ignores_a_fired_fault_that_the_schedule_lacks():
    schedule = [Fault("pause", 10, at_us, target="broker", draws=at_us) for at_us in (1, 9)]
    assert later_faults(schedule, {0: 1, 1: 9, 2: 3}, 5) == {1}
