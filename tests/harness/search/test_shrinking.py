"""Shrinking: a failing run becomes a smaller one that still breaks the same rule, and replays."""

import json
import shutil
from dataclasses import replace

import pytest
from reports.reported import reported
from small_runs.steady_workload import with_steady_workload
from suite.command_line import in_process

from fencepost.harness.cli.commands.common import shrink_output
from fencepost.harness.judging import run as runs
from fencepost.harness.judging.replay import replay
from fencepost.harness.judging.shrinking.harm import CHANGED_STATE
from fencepost.harness.judging.shrinking.minimise import minimise
from fencepost.harness.judging.shrinking.passes import (
    drop_generated_settings,
    drop_nodes,
    drop_the_beginning,
    keep_related_faults,
    name_messages,
    shrink,
    simplify_faults,
)
from fencepost.harness.judging.shrinking.shrinker import CandidateRunner, CandidateSpec, FailedRun, attempt, begin
from fencepost.harness.results.runs.replay import stored_spec
from fencepost.harness.results.runs.run_report import store_run
from fencepost.harness.search import shrinking
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import Campaign, CampaignConfig
from fencepost.harness.search.shrinking import shrink_run
from fencepost.harness.search.simulated_seeds import SimulatedSeeds
from fencepost.harness.spec.generated_cluster import GENERATED
from fencepost.harness.spec.generators.clients import new_topic, one_write
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction
from fencepost.histories.errors import InputError
from fencepost.histories.workload import Op
from fencepost.model.configuration.shape import Shape
from fencepost.nemesis.core.faults import Fault, Trigger

RULE = "StaleLeaderBoundedTime"
#: Only the third fault is needed to break the rule.
FAILING = with_steady_workload(
    RunSpec(
        seed=0,
        bugs=("KAFKA-15489",),
        duration_us=6_000_000,
        shape=Shape(3, 1, 1),
        faults=[
            {"kind": "pause", "at_us": 700_000, "duration_us": 100_000, "target": {"role": "broker"}},
            {"kind": "kill", "at_us": 1_000_000, "duration_us": 200_000, "target": {"role": "standby-controller"}},
            {"kind": "isolate", "at_us": 2_000_000, "duration_us": 1_500_000, "target": {"role": "active-controller"}},
            {"kind": "kill", "at_us": 4_000_000, "duration_us": 200_000, "target": {"role": "broker"}},
        ],
    )
)


@pytest.fixture(scope="module")
def failing(tmp_path_factory):
    """The directory of a run that breaks a rule early on."""
    return store_run(runs.run(FAILING), tmp_path_factory.mktemp("store"))


@pytest.fixture(scope="module")
def shrunk(failing, tmp_path_factory):
    """The result of shrinking that run."""
    return shrink_run(failing, tmp_path_factory.mktemp("shrunk"), None, 600, lambda _: None)


@pytest.fixture
def fencepost(monkeypatch, capsys):
    return in_process(monkeypatch, capsys)


# --- taking items out of a list ---------------------------------------------------------------------------------------


def minimised(items, holds):
    """Minimise a list, testing its sublists one by one."""
    return minimise(items, lambda lists: next((number for number, rest in enumerate(lists) if holds(rest)), None))


@pytest.mark.parametrize(
    ("items", "needed"),
    [
        (range(100), {3, 50, 97}),
        (range(100), {0, 99}),
        (range(7), set(range(7))),
        (range(1), {0}),
        (range(64), set()),
        ((), set()),
    ],
)
def test_needed_items_remain(items, needed):
    assert minimised(list(items), lambda rest: needed <= set(rest)) == sorted(needed)


def test_no_single_item_can_be_removed_from_the_result():
    def two_of_a_kind(rest):
        return sum(item % 2 for item in rest) >= 2 or sum(item % 3 == 0 for item in rest) >= 3

    left = minimised(list(range(30)), two_of_a_kind)
    assert two_of_a_kind(left)
    assert not any(two_of_a_kind(left[:place] + left[place + 1 :]) for place in range(len(left)))


def test_the_order_stays():
    assert minimised([5, 1, 4, 2], lambda rest: {5, 2} <= set(rest)) == [5, 2]


def test_few_items_of_many_are_found_in_few_tests():
    tests = []

    def holds(rest):
        tests.append(rest)
        return {17, 400, 777} <= set(rest)

    assert minimised(list(range(800)), holds) == [17, 400, 777]
    assert len(tests) < 80


# --- a run ------------------------------------------------------------------------------------------------------------


def test_a_failure_becomes_smaller_and_still_breaks_the_rule(shrunk):
    assert shrunk.rule == RULE
    assert RULE in {violation.rule for one in shrunk.result.results for violation in one.violations}
    assert shrunk.after.faults <= 2 < shrunk.before.faults
    assert shrunk.after.operations == 0 < shrunk.before.operations
    assert shrunk.after.nodes < shrunk.before.nodes
    again = replay(shrunk.result.run_directory)
    assert again.difference is None
    assert len(stored_spec(shrunk.result.run_directory).faults) == shrunk.after.faults


@pytest.mark.soak
def test_more_processes_find_the_same(failing, shrunk, tmp_path):
    again = shrink_run(failing, tmp_path, None, 600, lambda _: None, jobs=2)
    assert again.result.spec == shrunk.result.spec
    assert again.result.digest == shrunk.result.digest


def test_the_beginning_of_a_run_is_removed(failing):
    spec = replace(
        stored_spec(failing),
        faults=[
            {"kind": "isolate", "at_us": 20_000_000, "duration_us": 3_000_000, "target": {"role": "active-controller"}}
        ],
        duration_us=30_000_000,
    )
    with CandidateRunner() as runner:
        shrinker = begin(spec, RULE, 600, lambda _: None, runner)
        assert shrinker.best.end_us > 20_000_000
        drop_the_beginning(shrinker)
    assert shrinker.best.end_us < 10_000_000
    assert shrinker.spec.faults[0]["at_us"] < 6_000_000
    first = spec.workload[0]
    assert first["f"] == "create-topic"
    assert shrinker.spec.workload[0] == first


def test_removing_a_name_removes_the_faults_that_refer_to_it():
    faults = [
        {
            "kind": "one-way",
            "name": "deaf",
            "at_us": 500_000,
            "duration_us": 1_000_000,
            "direction": "in",
            "target": {"role": "active-controller"},
        },
        {"kind": "kill", "at_us": 1_600_000, "duration_us": 1000, "target": {"role": "struck", "name": "deaf"}},
    ]
    spec = RunSpec(
        seed=1, bugs=("KAFKA-15489",), duration_us=2_000_000, shape=Shape(3, 1, 1), faults=faults, workload=[]
    )
    with CandidateRunner(1) as runner:
        shrinker = begin(spec, RULE, 60, lambda _: None, runner)
        simplify_faults(shrinker)
    assert [fault["kind"] for fault in shrinker.spec.faults] == ["one-way"]
    assert "name" not in shrinker.spec.faults[0]


@pytest.mark.parametrize(
    ("selected", "left"), [((), "power-loss"), (("kill",), "kill"), (("pause",), "pause"), (("kill", "pause"), "pause")]
)
def test_a_fault_becomes_only_a_milder_kind_that_was_selected(selected, left):
    needless = Fault("power-loss", 1000, 700_000, target="broker")
    with CandidateRunner(1) as runner:
        shrinker = begin(
            FAILING.with_schedule([needless, FAILING.schedule[2]]), RULE, 60, lambda _: None, runner, selected
        )
        simplify_faults(shrinker)
    assert [fault.kind for fault in shrinker.spec.schedule] == [left, "isolate"]


def test_generated_settings_are_removed_and_given_ones_stay():
    given, drawn = {"auto.leader.rebalance.enable": "false"}, {"replica.lag.time.max.ms": "1000"}
    faults = [
        {
            "kind": "one-way",
            "at_us": 500_000,
            "duration_us": 1_000_000,
            "direction": "in",
            "target": {"role": "active-controller"},
        }
    ]
    spec = RunSpec(
        seed=1,
        bugs=("KAFKA-15489",),
        duration_us=2_000_000,
        shape=Shape(3, 1, 1),
        faults=faults,
        workload=[],
        properties={**given, **drawn},
        sources={**dict.fromkeys(given, "options"), **dict.fromkeys(drawn, GENERATED)},
    )
    with CandidateRunner(1) as runner:
        shrinker = begin(spec, RULE, 60, lambda _: None, runner)
        drop_generated_settings(shrinker)
    assert shrinker.spec.properties == given


def test_without_time_the_run_stays_as_it_was(failing, tmp_path, capsys):
    shrunk = shrink_run(failing, tmp_path, RULE, 0, lambda _: None)
    assert shrunk.after == shrunk.before
    assert not shrunk.finished
    assert not shrunk.interrupted
    shrink_output.print_shrunk(shrunk)
    out = capsys.readouterr().out
    assert "the time limit was reached: a larger --budget" in out
    assert "interrupted" not in out


def test_a_rule_that_was_not_broken_is_refused(failing, tmp_path):
    with pytest.raises(InputError, match=rf"--rule StrongIsr: the run in .* broke .*{RULE}"):
        shrink_run(failing, tmp_path, "StrongIsr", 1, lambda _: None)


def test_a_run_that_broke_nothing_is_refused(tmp_path):
    directory = store_run(runs.run(replace(FAILING, bugs=())), tmp_path)
    with pytest.raises(InputError, match="broke no rule"):
        shrink_run(directory, tmp_path, None, 1, lambda _: None)


def test_an_interrupt_keeps_the_smallest_found_so_far(failing, tmp_path, capsys):
    def interrupt(shrinker):
        if shrinker.size != shrinker.before:
            raise KeyboardInterrupt

    shrunk = shrink_run(failing, tmp_path, None, 600, interrupt)
    assert (shrunk.finished, shrunk.interrupted) == (False, True)
    assert shrunk.to_data()["interrupted"]
    shrink_output.print_shrunk(shrunk)
    out = capsys.readouterr().out
    assert "interrupted: this is the smallest failure found so far" in out
    assert "--budget" not in out
    assert shrunk.after != shrunk.before
    assert replay(shrunk.result.run_directory).difference is None


def test_an_interrupt_before_the_first_try_goes_on_to_the_next_failure(failing, tmp_path, monkeypatch):
    asked = []

    def interrupted_at_first(run_directory, *_, **__):
        asked.append(run_directory.name)
        if len(asked) == 1:
            raise KeyboardInterrupt
        return "shrunk"

    monkeypatch.setattr(shrinking, "shrink_run", interrupted_at_first)
    outcomes = {
        seed: SeedOutcome(seed, "invalid", violations=[reported({"rule": f"Rule{seed}"})], run_directory=f"run-{seed}")
        for seed in (1, 2)
    }
    campaign = Campaign(CampaignConfig(SimulatedSeeds(RunSpec(seed=0)), 1, 2, 1, tmp_path), outcomes.values())
    assert shrinking.shrink_failures(campaign, 1, lambda _: None) == {"Rule2": "shrunk"}
    assert asked == ["run-1", "run-2"]


# --- the commands -----------------------------------------------------------------------------------------------------


def test_the_command_prints_the_minimal_failure(fencepost, shrunk, tmp_path):
    code, out, _ = fencepost("shrink", shrunk.result.run_directory, "--store", tmp_path)
    assert code == 0
    assert out.startswith(f"INVALID  {RULE}\n")
    assert "\n  shrunk   " in out
    assert f"fencepost replay {tmp_path}" in out


def test_the_command_gives_one_json_object(fencepost, failing, tmp_path):
    _, out, _ = fencepost("shrink", failing, "--store", tmp_path, "--budget", "0s", "--json")
    data = json.loads(out)
    assert data["rule"] == RULE
    assert data["before"] == data["after"]


def test_a_directory_that_holds_no_run_is_refused(fencepost, tmp_path):
    code, _, err = fencepost("shrink", tmp_path)
    assert code == 254
    assert err.count("\n") == 1


@pytest.mark.parametrize(
    ("results", "said"),
    [
        ("[]", "a run's results are a JSON object, not list"),
        ('{"violations": 5}', "violations is 5; it must be a list"),
        ('{"violations": [{"x": 1}]}', "violation 0 must be an object with a rule, a message and a time_us"),
        ('{"violations": [3]}', "violation 0 must be an object"),
        (
            '{"violations": [{"rule": "R", "message": "m", "time_us": 1, "events": ["x"]}]}',
            "the events of violation 0 are ['x']; they must be a list of whole numbers",
        ),
        ('{"violations": [], "stopped_at": "soon"}', "stopped_at is 'soon'; it must be a whole number from 0, or null"),
    ],
)
@pytest.mark.parametrize("command", [["shrink"], ["replay"], ["replay", "--at", "violation"]])
def test_damaged_results_are_one_line(fencepost, failing, tmp_path, results, said, command):
    shutil.copytree(failing, tmp_path / "run")
    (tmp_path / "run" / "results.json").write_text(results)
    code, out, err = fencepost(*command, tmp_path / "run")
    assert (code, out, err.count("\n")) == (254, "", 1)
    assert f"results.json: {said}" in err


@pytest.mark.soak
def test_a_campaign_shrinks_the_failure_it_hunted(fencepost, tmp_path):
    schedule = tmp_path / "failing.json"
    schedule.write_text(json.dumps(FAILING.to_data()))
    _, out, _ = fencepost(
        "campaign",
        "--bug",
        "KAFKA-15489",
        "--runs",
        3,
        "--until-failure",
        "--schedule",
        schedule,
        "--jobs",
        1,
        "--store",
        tmp_path,
        "--json",
        "--budget",
        "10m",
    )
    data = json.loads(out)
    assert list(data["shrunk"]) == [RULE]
    assert data["shrunk"][RULE]["after"]["faults"] < data["shrunk"][RULE]["before"]["faults"]


@pytest.mark.parametrize(("mode", "before", "after"), [("kraft", 6, 2), ("zk", 6, 2), ("migration", 9, 3)])
def test_servers_of_every_quorum_are_counted_and_dropped(monkeypatch, mode, before, after):
    monkeypatch.setattr(f"{begin.__module__}.attempt", lambda candidate: FailedRun(candidate.spec, 0, False, {}))
    shrinker = begin(RunSpec(0, mode, faults=[], workload=[]), RULE, 600, lambda _: None, CandidateRunner())
    drop_nodes(shrinker)
    assert (shrinker.before.nodes, shrinker.size.nodes) == (before, after)


# --- what is tried first, and what is kept ----------------------------------------------------------------------------


def test_the_first_candidates_have_no_faults_and_only_the_subjects_operations():
    needed = bug_reproduction("KAFKA-4682").run
    others = [new_topic("clicks", 1, 3, {}) | Op(at_us=600_000, client=2, retry=True)]
    others += [one_write(at_us, 2, "clicks", 0) for at_us in range(900_000, 2_000_000, 100_000)]
    spec = needed.with_operations(sorted([*needed.operations, *others], key=lambda operation: operation.at_us))
    spec = spec.with_schedule([Fault("pause", 1000, at_us, target="broker") for at_us in (700_000, 800_000)])

    def stop_soon(shrinker):
        if shrinker.runs == 4:
            shrinker.budget_seconds = 0

    with CandidateRunner() as runner:
        shrinker = begin(spec, "OffsetInUseNeverExpires", 600, stop_soon, runner)
        shrink(shrinker)
    assert shrinker.spec.schedule == ()
    assert not any("clicks" in (operation.topic, operation.key) for operation in shrinker.spec.operations)


def test_a_candidate_in_which_the_zombies_request_changes_nothing_is_refused():
    harmless = bug_reproduction("ZOMBIE-CTRL-UPDATE-METADATA").run
    # With the pause, another broker wins the election, and the late request names the wrong controller.
    harmful = harmless.with_schedule(
        [*harmless.schedule, Fault("pause", 200_000, 1_290_000, target="active-controller")]
    )
    assert attempt(CandidateSpec(harmless, "EpochFencing")).harm == set()
    with CandidateRunner() as runner:
        shrinker = begin(harmful, "EpochFencing", 600, lambda _: None, runner)
        assert shrinker.best.harm == {CHANGED_STATE}
        assert not shrinker.accepts(faults=harmless.schedule)


def test_a_fault_at_any_new_message_gets_the_type_that_it_met():
    spec = bug_reproduction("ZOOKEEPER-2355").run
    kill, reset = spec.schedule
    triggers = (Trigger("sent:new", count, 2_000_000, by="learner") for count in range(5, 15))
    specs = (spec.with_schedule([replace(kill, name="learner"), replace(reset, at_point=at)]) for at in triggers)
    failing = next(spec for spec in specs if attempt(CandidateSpec(spec, "ZkLogMatching", 4_000_000)))
    with CandidateRunner() as runner:
        shrinker = begin(failing, "ZkLogMatching", 600, lambda _: None, runner)
        name_messages(shrinker)
    assert shrinker.spec.schedule[1].at_point.point == "sent:NewLeader"


def test_shrinking_first_keeps_only_the_faults_that_are_related_to_the_violation():
    noise = [Fault("pause", 1000, 1_200_000 + 50_000 * step, target="client 0") for step in range(12)]
    dense = FAILING.with_schedule([*noise, *FAILING.schedule])
    with CandidateRunner() as runner:
        shrinker = begin(dense, RULE, 600, lambda _: None, runner)
        keep_related_faults(shrinker)
    assert shrinker.runs == 2
    assert "isolate" in [fault.kind for fault in shrinker.spec.schedule]
    assert shrinker.size.faults <= 2


def test_no_candidate_is_prepared_after_the_budget_of_shrinking(monkeypatch):
    with CandidateRunner() as runner:
        shrinker = begin(FAILING, RULE, 0, lambda _: None, runner)
        monkeypatch.setattr(f"{begin.__module__}._changed", lambda *_: pytest.fail("it prepared a candidate"))
        simplify_faults(shrinker)
    assert shrinker.runs == 1
