"""Patches of Kafka 4.3.0's source, and the verdicts on them."""

import json
import re
from pathlib import Path

import pytest
from mistakes.kafka_patches import build
from suite.command_line import in_process

from fencepost.harness.java.kafka_code import jvm
from fencepost.harness.java.kafka_code.choice import Build, KafkaCode
from fencepost.harness.java.kafka_code.class_files import build_of
from fencepost.harness.java.kafka_code.coverage.changes import changes_of
from fencepost.harness.java.kafka_code.coverage.hits import Hits
from fencepost.harness.judging.extra_runs import ExtraRuns
from fencepost.harness.judging.questions.patch_harm import unless_only_patch_harms
from fencepost.harness.results.runs.extra_run import Answer
from fencepost.harness.results.runs.loading import load_run
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction

needs_java = pytest.mark.needs("java", "maven")
BUILDER, REPLICATION = "PartitionChangeBuilder", "ReplicationControlManager"
#: An edit is a class, a line, a pattern and its replacement. This one elects the last valid replica, which is harmless.
OTHER_LEADER = BUILDER, 264, r"findFirst\(\)", "reduce((a, b) -> b)"
REFACTORING = (
    (BUILDER, 262, "= .*", "= firstValid(targetReplicas);"),
    *((BUILDER, line, ".+", "") for line in (263, 264)),
    (
        BUILDER,
        256,
        "private",
        "private Optional<Integer> firstValid(List<Integer> all) {\n for (int one : all) {\n"
        'if (isValidNewLeader(one)) return Optional.of(one);\n }\n log.info("no leader among {}", all);\n'
        "return Optional.empty();\n }\n private",
    ),
)
PATCH = "--kafka-code=classes", "--kafka-version=4.3.0"
RUN = "run", "--schedule=schedule.json", *PATCH


def fault(kind, at, duration, target):
    return {"kind": kind, "at": at, "duration": duration, "target": target}


def reassignment(at, replicas):
    return {"kind": "reassign-partition", "at": at, "duration": "0s", "partition": "orders-0", "replicas": replicas}


SHUTDOWNS = fault("shutdown", "2s", "2s", "leader orders-0"), fault("shutdown", "3s", "1500ms", "leader orders-0")


def write_schedule(faults, seconds=5, topic=(), **others):
    partition = {"client": 0, "topic": "orders", "partition": 0}
    writes = {"f": "produce", "times": 4, "every": "200ms", "count": 1, "acks": -1, "idempotent": False, **partition}
    creation = {"f": "create-topic", "client": 0, "key": "orders", "partitions": 1, "replication_factor": 3}
    workload = [
        {"at": "500ms", "retry": True, "configs": {}, **creation, **dict(topic)},
        *({"at": at, **writes} for at in ("1500ms", f"{seconds + 1}s")),
        {"at": f"{seconds + 2}s", "f": "final-read", **partition},
    ]
    schedule = {"mode": "kraft", "duration": f"{seconds}s", "faults": list(faults), "workload": workload, **others}
    Path("schedule.json").write_text(json.dumps(schedule))


@pytest.fixture
def fencepost(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    write_schedule(SHUTDOWNS)
    call = in_process(monkeypatch, capsys)

    def in_one_line(*arguments):
        code, out, error = call(*arguments)
        return code, " ".join((out + error).split())

    yield in_one_line
    for (_, edition, _, measured, *_), running in jvm._RUNNING.items():
        if edition or measured:
            running.close()


@needs_java
def test_a_method_that_never_ran_is_named_until_it_is_excluded(fencepost):
    build(OTHER_LEADER, (REPLICATION, 2367, "feature.*", "false"))
    code, out = fencepost(*RUN)
    assert code == 2
    assert f"the patch changes {REPLICATION}.handleAssignReplicasToDirs:2366," in out
    assert "fencepost campaign --real-kafka --kafka-code" in out
    assert fencepost("check", "store/kraft-1")[0] == 2
    assert fencepost(*RUN, f"--exclude-class={REPLICATION}.handleAssignReplicasToDirs")[0] == 0
    code, out = fencepost(*RUN, f"--exclude-class={REPLICATION}.handleAssignReplicasToDirs:2366")
    assert (code, "matches no class or method" in out) == (254, True)
    code, out = fencepost(*RUN, f"--exclude-class={REPLICATION}", f"--exclude-class={BUILDER}")
    assert (code, "has no changed code" in out) == (2, True)


@needs_java
def test_a_patch_that_decides_differently_is_no_refactoring(fencepost):
    build(OTHER_LEADER)
    code, out = fencepost(*RUN, "--refactoring")
    assert (code, "so it is no refactoring" in out) == (2, True), out
    assert fencepost("check", "store/kraft-1")[0] == 2


@needs_java
def test_a_changed_sync_never_runs_in_a_bridge(fencepost):
    build(("FileRawSnapshotWriter", 112, r"channel\.force\(true\);", ""), package="snapshot", module="raft")
    code = RunSpec(1).with_kafka_code("classes", "4.3.0").kafka_code
    syncs = [one for one in changes_of(code.build, code.baseline) if one.is_sync]
    everything = Hits({one.place.class_name: -1 for one in syncs}, {one.place for one in syncs})
    assert ([one.has_run(everything) for one in syncs], code.parts) == ([False], ("raft",))


@needs_java
def test_an_unknown_constructor_argument_is_refused_by_its_name(fencepost):
    service = "GroupCoordinatorService"
    edits = (service, 299, "$", ", id -> true"), (service, 384, "$", ", java.util.function.Predicate<String> isGroupId")
    build(*edits, package="coordinator/group", module="group-coordinator")
    code, out = fencepost(*RUN, "--kafka-parts=coordinator")
    assert (code, f"no value for the parameter Predicate isGroupId of {service}" in out) == (254, True), out


@needs_java
def test_an_older_baseline_gets_a_metadata_version_that_it_has(fencepost):
    fencepost("run", "--schedule=schedule.json", "--kafka-code=4.4.0", "--kafka-baseline=4.3.0")
    header = load_run(Path("store/kraft-1")).history.header
    assert (header.different_decisions, header.kafka_decisions > 0) == (0, True)


@needs_java
def test_another_compilers_inner_class_is_no_change(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    build(("StandardAuthorizer", 1, "^", ""), package="metadata/authorizer")
    assert not changes_of(build_of("classes", [tmp_path / "classes"], "4.3.0"), build_of("4.3.0", [], "4.3.0"))


@needs_java
def test_a_refactoring_is_valid_once_all_of_it_has_run(fencepost):
    build(*REFACTORING)
    code, out = fencepost(*RUN)
    assert (code, f"changes {BUILDER}.firstValid:261, which never ran" in out) == (2, True)
    write_schedule([*SHUTDOWNS, fault("kill", "3500ms", "1200ms", "leader orders-0")])
    code, out = fencepost(*RUN)
    assert (code, "never decided differently" in out, "add --refactoring" in out) == (2, True, True), out
    code, out = fencepost("campaign", *RUN[1:], "--runs=2", "--jobs=1", "--kafka-coverage=coverage", "--refactoring")
    assert (code, "differed from its baseline in 0 of" in out) == (0, True), out
    assert re.search(r"branches reached, without generated message classes: controller [12]\d %", out), out
    pages = Path("coverage/org.apache.kafka.controller")
    assert re.search(r'class="fc" id="L261">return Optional.empty', (pages / f"{BUILDER}.java.html").read_text("utf-8"))
    assert re.search(r'class="nc" id="L2366">', (pages / f"{REPLICATION}.java.html").read_text("utf-8"))
    assert BUILDER.encode() in Path("coverage/jacoco.exec").read_bytes()
    assert fencepost(*RUN, "--kafka-coverage=classes")[0] == 254


@needs_java
@pytest.mark.parametrize(
    ("edit", "exit_code", "words"),
    [
        (("ClusterControlManager", 334, ";", "; heartbeatManager.tracker();"), 2, "resignation: java.lang.NullPointer"),
        ((REPLICATION, 1469, "1", "0"), 1, "non-default inControlledShutdown at version 0"),
        ((REPLICATION, 1128, "continue", "break"), 2, "the response has 2 partitions, and its request had 4"),
        ((REPLICATION, 709, "atomicOf", "of"), 1, "the most common result was TOPIC_ALREADY_EXISTS"),
    ],
    ids=["throws on resigning", "record cannot be written", "stops at a refused partition", "creation is not atomic"],
)
def test_a_mistake_around_a_decision_is_found(fencepost, edit, exit_code, words):
    point = {"point": "controller.appended", "from": "450ms", "count": 2}
    torn = {"kind": "kill", "duration": "500ms", "target": "active-controller", "at_point": point}
    deposed = fault("pause", "3500ms", "1200ms", "active-controller")
    write_schedule([torn] if edit[1] == 709 else [*SHUTDOWNS, deposed])
    build(edit)
    code, out = fencepost(*RUN, "--verbose")
    assert (code, words in out) == (exit_code, True), out


@needs_java
def test_the_replay_of_a_corrected_line_passes_only_if_that_line_ran(fencepost):
    build((REPLICATION, 1469, "1", "0"))
    assert fencepost(*RUN)[0] == 1
    replay = "replay", "store/kraft-1", "--kafka-code=classes"
    assert fencepost(*replay)[0] == 1
    corrected = REPLICATION, 1469, r"\(short\) 1", 'Short.parseShort("1")'
    for edits, exit_code in (([corrected], 0), ([corrected, (REPLICATION, 2367, "feature.*", "false")], 2)):
        build(*edits)
        code, out = fencepost(*replay)
        assert (code, "the failure is gone" in out) == (exit_code, True)


@needs_java
def test_a_loss_that_only_the_patch_has_is_not_accepted(fencepost):
    faults = [
        fault("shutdown", "2500ms", "8s", "follower orders-0"),
        reassignment("4s", [4, 2]),
        fault("shutdown", "5500ms", "5s", "node 4"),
        fault("shutdown", "6s", "2500ms", "node 1"),
        reassignment("7500ms", [4, 2, 1]),
    ]
    write_schedule(faults, 11, {"assignments": [[1, 2, 3]]}, simulation={"brokers": 4})
    build(OTHER_LEADER, ("PartitionReassignmentReplicas", 130, ".+", ""))
    code, out = fencepost("campaign", *RUN[1:], "--runs=2", "--jobs=1", "--no-shrink", "--accept=known", "--json")
    findings = json.JSONDecoder().raw_decode(out)[0]["kafka_findings"]
    assert (code, "NoAckedRecordLost" in findings["broke"], "NoAckedRecordLost" in findings["both"]) == (1, True, False)


@pytest.mark.conformance
@needs_java
def test_the_patchs_violation_is_explained_and_not_that_of_a_known_flaw(fencepost):
    build(("ConfigurationControlManager", 687, "TOPIC", "BROKER"))
    spec = bug_reproduction("REASSIGNMENT-CHANGED").run_without_bug.to_data()
    creation = spec["workload"][0] | {"key": "other"}
    deletion = {"at_us": 3_600_000, "client": 0, "f": "delete-topic", "key": "other"}
    spec["workload"] += [creation | {"at_us": 3_300_000}, deletion, creation | {"at_us": 4_000_000}]
    Path("flaw.json").write_text(json.dumps(spec))
    options = "--schedule=flaw.json", "--seed=1", "--runs=1", "--jobs=1", "--no-shrink", "--accept=known", "--verbose"
    code, out = fencepost("campaign", *PATCH, *options)
    told = out.partition("What happened")[2]
    assert (code, "create-topic of other" in told, "first different decision" in told) == (1, True, True), out
    assert "REASSIGNMENT-CHANGED" in out


@pytest.mark.parametrize(
    ("of_baseline", "of_patch", "flaws"),
    [("HHHB", "BHHH", ("FLAW",)), ("HHHH", "BHHB", ()), ("HHHH", "BHHH", None), ("HHOH", "BBBB", None)],
)
def test_a_flaw_explains_harm_only_if_the_baseline_has_it_in_some_timing(of_baseline, of_patch, flaws):
    class Timings(ExtraRuns):
        def answer(self, spec, _about):
            letter = (of_patch if spec.kafka_code.experiment.baseline_from_us is None else of_baseline)[spec.seed]
            return next(answer for answer in Answer if answer.name[0] == letter)

    spec = RunSpec(0, kafka_code=KafkaCode(Build("patch", ""), "4.3.0", Build("4.3.0", "")))
    known = {("Harm", "orders-0"): ("FLAW",), ("Mechanism", "orders-0"): ("FLAW",)}
    assert unless_only_patch_harms(spec, Timings([]), known, {"Harm"}) == known | {("Harm", "orders-0"): flaws}
