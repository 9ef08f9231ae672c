"""A schedule with steps must end with one working cluster that has all its data."""

import io
import json
import re
import sys
from dataclasses import replace
from itertools import takewhile
from pathlib import Path

import pytest
from small_runs.written_procedures import assert_valid, findings, spec_of, step, written
from suite.command_line import in_process
from suite.soak_cases import soak_after

from fencepost.harness.judging.attribution import name_flaws
from fencepost.harness.judging.run import run
from fencepost.harness.options.given import SimulationOptions
from fencepost.harness.options.planning import plan_run
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.reading import spec_from_data
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction
from fencepost.harness.spec.schedules.schedule_file import given_schedule, procedures
from fencepost.histories.errors import InputError
from fencepost.model.bugs.catalogue import all_bugs
from fencepost.model.procedures.steps import Action, Condition, Group, Procedure, ProcedureStep

INCIDENTS = Path(__file__).parents[3] / "examples" / "procedures"
WORKS, DATA, VOTERS = "ProcedureLeavesWorkingCluster", "ProcedureKeepsData", "controller.quorum.voters"
DYNAMIC = {"cluster": {"dynamic_quorum": True}}
ZK = {"mode": "zk"}


@pytest.fixture(autouse=True)
def _in_folder(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)


@pytest.mark.parametrize(
    ("incident", "rule", "number"),
    [
        pytest.param("late_downgrade", WORKS, 4, marks=pytest.mark.soak),
        pytest.param("stale_registration", "StepEnds", 5, marks=pytest.mark.soak),
        pytest.param("early_bootstrap_servers", WORKS, 1, marks=pytest.mark.soak),
        ("cluster_id", WORKS, 1),
        ("second_ensemble", "NoSplitCluster", 1),
        pytest.param("second_migration", DATA, 10, marks=pytest.mark.soak),
        ("static_quorum", "NoSplitCluster", 2),
        ("two_voters", "StepEnds", 2),
    ],
)
def test_an_incident_fails_at_its_step_and_its_twin_passes(incident, rule, number):
    result = run(spec_of(INCIDENTS / incident / "careless.json"))
    assert (result.verdict, (rule, f"step {number}") in findings(result)) == ("invalid", True), findings(result)
    assert_valid(run(spec_of(INCIDENTS / incident / "careful.json")))


@pytest.mark.parametrize("name", procedures())
def test_a_shipped_procedure_passes(name):
    assert_valid(run(spec_of(Path(name))))


@pytest.mark.soak
@pytest.mark.parametrize("name", procedures())
def test_a_shipped_procedure_passes_with_a_fault_around_each_step(name):
    spec = spec_of(Path(name), is_campaign=True)
    for seed in range(len(spec.procedure.steps)):
        result = run(replace(spec, seed=seed), is_one_of_many=True)
        assert result.spec.schedule[0].at_point.point == f"step:{seed + 1}"
        assert_valid(result)


def test_a_generated_fault_waits_for_a_running_server():
    steps = [step(action, [1, 2, 3, 101, 102, 103]) for action in ("stop", "start")]
    result = run(spec_of(written(steps[0], step("wait", for_="60s"), steps[1]), is_campaign=True), is_one_of_many=True)
    assert_valid(result)


RIGHT = {
    "new disk": ({}, step("format", 1), step("start", 1)),
    "older copy of one disk": ({}, step("back-up", 101), step("restore", 101), step("start", 101)),
    "full stop": ({}, step("stop", "controllers"), step("wait", for_="30s"), step("start", "controllers")),
    "drained broker": (
        {},
        step("add", 4, as_="broker"),
        step("drain", 1),
        step("remove", 1),
        step("wait", until="replicas-in-sync"),
    ),
    "replaced voter": (
        DYNAMIC,
        step("format", 101),
        step("start", 101),
        step("remove-voter", 101),
        step("add-voter", 101),
    ),
    "repaired split": (
        DYNAMIC,
        step("add", 104, as_="controller", initial_voters=[104]),
        step("format", 104),
        step("start", 104),
    ),
    "forced election": (
        ZK,
        step("wait", for_="3s"),
        step("delete-znode", path="/controller"),
        step("restart", "zookeeper-leader", {"syncLimit": 4}),
    ),
    "deleted stored voters": (
        {"cluster": {"release": "3.7"}},
        step("wipe", 1, files="quorum-state"),
        step("start", 1, {VOTERS: [101, 102, 103, 104]}),
    ),
}
WRONG = {
    "is not formatted": (WORKS, 2, {}, step("wipe", 1), step("start", 1)),
    "the node id 1, and its file 2": (WORKS, 3, {}, step("back-up", 1), step("restore", 2, from_=1), step("start", 2)),
    "must be one of controller.quorum.voters": (WORKS, 1, {}, step("add", 104, as_="controller")),
    "file quorum-state": (WORKS, 1, {"cluster": {"release": "3.7"}}, step("restart", 1, {VOTERS: "101,102,103,104"})),
    "ZooKeeper has the cluster id generated": (WORKS, 1, ZK, step("restart", 1, {"zookeeper.connect": "201,202/new"})),
    "the cluster id other": (WORKS, 2, ZK, step("set-znode", path="/cluster/id", value="other"), step("restart", 1)),
    "is not registered": (WORKS, 1, ZK, step("add", 4, {"zookeeper.connect": "zookeepers/new"}, as_="broker")),
    "has a majority": (WORKS, 1, DYNAMIC, step("format", [101, 102]), step("start", [101, 102])),
    "cannot write": (WORKS, 1, {}, step("stop", [1, 2])),
    "cannot write to canary": (
        WORKS,
        3,
        {"workload": []},
        step("stop", 1),
        step("wait", for_="500ms"),
        step("alter-config", topic="canary", setting="min.insync.replicas=3"),
    ),
    "no topic ordres": ("StepEnds", 1, {"workload": []}, step("delete-topic", topic="ordres")),
    "lacks acknowledged": (DATA, 1, {"workload": []}, step("format", "brokers"), step("start", "brokers")),
    "is static": ("StepEnds", 1, {}, step("remove-voter", 101)),
    "no znode /controler": ("StepEnds", 1, ZK, step("delete-znode", path="/controler")),
    "under-replicated": ("StepEnds", 2, {}, step("kill", 1), step("wait", until="replicas-in-sync")),
    "acknowledged record": (DATA, 1, {}, step("format", "brokers"), step("start", "brokers")),
    "committed offset": ("ProcedureKeepsOffsets", 1, {}, step("format", "brokers"), step("start", "brokers")),
    "without committed metadata": (
        DATA,
        2,
        {},
        step("back-up", "controllers"),
        step("restore", "controllers"),
        step("start", "controllers"),
    ),
    "first orders": (DATA, 1, ZK, step("delete-znode", path="/brokers/topics/orders")),
    "one side gives way": (
        "NoSplitCluster",
        1,
        ZK,
        step("add", 204, {"servers": "204"}, as_="zookeeper"),
        step("restart", 204, {"servers": "zookeepers"}),
    ),
}


@pytest.mark.parametrize("name", RIGHT)
def test_right_steps_pass(name):
    fields, *steps = RIGHT[name]
    assert_valid(run(spec_of(written(*steps, **fields))))


@pytest.mark.parametrize("phrase", WRONG)
def test_a_wrong_step_is_named(phrase):
    rule, number, fields, *steps = WRONG[phrase]
    result = run(spec_of(written(*steps, **fields)))
    assert result.verdict == "invalid", result.gaps
    assert phrase in findings(result).get((rule, f"step {number}"), ""), findings(result)


def test_two_possible_majorities_get_a_note_and_a_crash_splits_them():
    steps, cluster = [step("add", [102, 103], {VOTERS: "controllers"}, as_="controller")], {"controllers": 1}
    result = run(spec_of(written(*steps, cluster=cluster)))
    assert any("can split at step 1" in note for checked in result.results for note in checked.notes)
    crash = {"kind": "kill", "target": "node 101", "at_point": {"point": "step:1"}, "duration": "2s"}
    assert ("NoSplitCluster", "step 1") in findings(run(spec_of(written(*steps, cluster=cluster, faults=[crash]))))


def test_a_run_that_ends_before_its_last_step_is_unknown():
    result = run(spec_of(written(step("stop", "controllers"), step("wait", for_="9s"), duration="3s")))
    assert (result.verdict, ["before step 2 of 2" in gap.message for gap in result.gaps]) == ("unknown", [True])


def test_a_wait_outlasts_a_fault_and_the_run_replays():
    fault = {"kind": "kill", "target": "node 1", "at_point": {"point": "step:1"}, "duration": "25s"}
    result = run(spec_of(written(step("wait", until="replicas-in-sync"), faults=[fault])))
    assert_valid(result)
    assert run(spec_from_data(json.loads(json.dumps(result.spec.to_data())), "spec.json")).digest == result.digest


@pytest.mark.parametrize(("origin", "verdict"), [({"draws": 0}, "valid"), ({}, "invalid")])
def test_a_loss_by_design_is_expected_only_after_a_generated_fault(origin, verdict):
    fault = {"kind": "power-loss", "target": "node 3", "at_point": {"point": "step:2"}, "duration": "2s", **origin}
    result = run(spec_of(written(step("stop", [1, 2]), step("wait", for_="3s"), step("start", [1, 2]), faults=[fault])))
    assert (result.verdict, any(checked.excused for checked in result.results)) == (verdict, verdict == "valid")


def node_files(*extras: str) -> tuple[Path, ...]:
    for node, extra in enumerate(extras, 1):
        quorum = f"{VOTERS}=1@a:1,2@b:1,3@c:1\ncontroller.listener.names=CONTROLLER\noffsets.topic.num.partitions=1"
        Path(f"{node}.properties").write_text(f"process.roles=broker,controller\nnode.id={node}\n{quorum}\n{extra}\n")
    return tuple(sorted(Path().glob("*.properties")))


def test_each_node_has_its_own_file_and_no_secret_is_stored():
    files = node_files("replica.lag.time.max.ms=20000", "", "")
    spec = spec_of(
        written(step("restart", 2, {"ssl.key.password": "hunter2", "num.partitions": 4})), cluster_file=files
    )
    execution = Execution(spec)
    execution.run_to_end()
    configs = [node.config for node in execution.cluster.servers.values()]
    assert [config.replica_lag_time_max_us for config in configs] == [2_000_000, 3_000_000, 3_000_000]
    assert [config.num_partitions for config in configs] == [1, 4, 1]
    assert "hunter2" not in json.dumps(spec.to_data())


def test_a_static_quorum_of_a_file_is_not_made_dynamic():
    with pytest.raises(InputError, match="the quorum is static"):
        plan_run(1, SimulationOptions(cluster_file=node_files(""), faults="kill,add-controller"))


@pytest.mark.parametrize(
    ("wrong", "phrase"),
    [
        ("restart 1", "must be an object"),
        (step("restrat", 1), "did you mean restart"),
        (step("stop", 9), "there is no node 9"),
        (step("stop", 1, {}), "has no field 'settings'"),
        (step("add", 1, as_="broker"), "exists already"),
        (step("add", 1001, as_="broker"), "the id 1001"),
        (step("wait"), "needs either"),
        (step("restart", 1, {"min.insync.replica": 2}), "min.insync.replicas"),
        (step("restart", 1, {"tickTime": 2}), "no setting of this kind"),
        (step("restart", 1, {"log.dirs": "/new"}), "use the step format"),
        (step("delete-znode", path="/controller"), "zk or migration"),
    ],
)
def test_a_mistake_in_the_file_names_its_step(wrong, phrase):
    with pytest.raises(InputError, match=f"steps.json: step 1.*{phrase}"):
        spec_of(written(wrong))


def test_a_command_that_cannot_take_the_steps_refuses_them():
    with pytest.raises(InputError, match="take a schedule with steps"):
        given_schedule(written(step("stop", 1), faults=[]))


def test_a_campaign_injects_faults_around_the_steps(monkeypatch, capsys):
    schedule = written(step("restart", 101), step("restart", 1))
    code, printed, _ = in_process(monkeypatch, capsys)(
        "campaign", "--schedule", schedule, "--runs=2", "--jobs=1", "--faults=pause"
    )
    assert (code, "2 runs with 2 faults" in printed) == (0, True), printed


def with_one_wait(spec: RunSpec) -> RunSpec:
    procedure = Procedure((ProcedureStep(Action.WAIT, duration_us=spec.duration_us),))
    return replace(spec, procedure=procedure, duration_us=spec.duration_us + 60_000_000)


@pytest.mark.parametrize(
    "bug", soak_after(2, ["ZOMBIE-CTRL", "KAFKA-10614", "KAFKA-9666", "KAFKA-16030", "KAFKA-16530"])
)
def test_a_wait_hides_no_bug(bug):
    broken = {rule for rule, _ in findings(run(with_one_wait(bug_reproduction(bug).run)))}
    assert broken & set(all_bugs()[bug].rules)


def test_a_step_reassigns_a_partition_while_the_first_broker_is_down():
    move = step("reassign-partition", partition="canary-0", replicas=[4, 3, 2])
    steps = step("add", 4, as_="broker"), step("kill", 1), move, step("start", 1), step("restart", "leader canary-0")
    result = run(spec_of(written(*steps)))
    assert_valid(result)
    starts = [
        event for event in result.events if event.f in ("leader-start", "follower-start") and event.key == "canary-0"
    ]
    assert 4 in {event.node for event in starts}


def test_a_campaign_shows_a_missing_wait_in_some_seeds():
    def verdicts(until):
        steps = [each for node in (101, 102, 103) for each in (step("format", node), step("start", node, until=until))]
        spec = spec_of(written(*steps), is_campaign=True).with_schedule([])
        return {run(replace(spec, seed=seed), is_one_of_many=True).verdict for seed in range(3)}

    assert "invalid" in verdicts("started")
    assert verdicts("quorum-caught-up") == {"valid"}


def test_shrinking_removes_steps_and_keeps_waits_and_the_debugger_finds_them(monkeypatch, capsys):
    fencepost, wait = in_process(monkeypatch, capsys), step("wait", for_="200ms")
    schedule = written(step("back-up", 101), wait, step("format", "brokers"), wait, step("start", "brokers"))
    fencepost("run", "--schedule", schedule)
    shrunk = json.loads(fencepost("shrink", "--jobs=1", "--json")[1])
    stored = json.loads(Path(shrunk["run_directory"], "spec.json").read_text())
    assert [each["do"] for each in stored["procedure"]["steps"]] == ["format", "wait", "start"]

    monkeypatch.setattr(sys, "stdin", io.StringIO("goto step 2\nnext step\ngoto step 4\n"))
    _, out, error = fencepost("debug", shrunk["run_directory"])
    assert re.search(r"(?s)step 2.*wait 0.2.*step 3.*start brokers.*the steps 1 to 3", out + error)


@pytest.mark.soak
def test_the_flaw_behind_a_failed_procedure_is_named():
    spec = spec_of(Path("migrate-and-roll-back"))
    start, *later = spec.procedure.steps
    elections = [ProcedureStep(Action.RESTART, Group.CONTROLLERS, until=Condition.LEADER)] * 4
    until_rollback = list(takewhile(lambda each: each.path != "/migration", later))
    steps = [start, *elections, *(each for each in until_rollback if each.action is not Action.SET_ZNODE)]
    procedure = replace(spec.procedure, steps=(*steps, ProcedureStep(Action.KILL, (2,))))
    result = run(replace(spec, procedure=procedure, flaws=("ROLL-BACK-EPOCH", "KAFKA-18106")))
    name_flaws(result)
    assert result.flaws_by_rule[WORKS] == ("ROLL-BACK-EPOCH",)


def test_a_users_topic_named_canary_hides_no_loss():
    topic = {"key": "canary", "partitions": 3, "replication_factor": 3, "configs": {}}
    workload = [{"at": "1s", "client": 0, "f": "create-topic", **topic}]
    result = run(spec_of(written(step("format", "brokers"), step("start", "brokers"), workload=workload)))
    assert (DATA, "step 1") in findings(result)
    assert Execution(result.spec).spec == result.spec
