"""Runs in which Kafka's own classes decide. The patches are classes of other releases, or written here."""

import io
import json
import re
import runpy
import signal
import sys
import zipfile
from dataclasses import replace
from pathlib import Path

import pytest
from programs.java_debugger import debugged
from suite.command_line import in_process
from suite.prerequisites import providing

from fencepost.checkers.core.gaps import GapKind
from fencepost.checkers.core.plugin_claims import plugin_claims
from fencepost.harness.engines.model.checked_execution import CheckedExecution
from fencepost.harness.java.distributions import kafka_artifacts
from fencepost.harness.java.kafka_code import builds, class_files, jvm
from fencepost.harness.java.kafka_code.coverage.changes import changes_of
from fencepost.harness.java.kafka_code.measurement import Measurement
from fencepost.harness.java.kafka_code.part import Act
from fencepost.harness.java.programs import compile_java
from fencepost.harness.judging.acceptance import acceptance_of, accepted_flaws
from fencepost.harness.judging.attribution import name_flaws
from fencepost.harness.judging.examination import Examination
from fencepost.harness.judging.extra_runs import ExtraRuns
from fencepost.harness.judging.questions.controller_flaws import FlawSearch
from fencepost.harness.judging.run import run
from fencepost.harness.options.given import SimulationOptions
from fencepost.harness.options.planning import Purpose, plan_run
from fencepost.harness.results.debugger.checkpoints import Checkpoints
from fencepost.harness.results.runs.extra_run import ExtraRun
from fencepost.harness.results.violations.reported import violations_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction
from fencepost.histories.errors import InputError
from fencepost.histories.header import Header

needs_java = pytest.mark.needs("java", "maven")
CONTROLLER = "org/apache/kafka/controller/"
#: Until 4.2, a reassignment waits for all of its target replicas, and so does not get stuck.
REASSIGNMENT = "PartitionReassignmentReplicas"
STUCK = "REASSIGNMENT-STUCK"
#: It takes the place of Kafka's index of eligible replicas.
INDEX = """
package org.apache.kafka.controller;
import org.apache.kafka.common.Uuid;
public class BrokersToElrs {
    BrokersToElrs(org.apache.kafka.timeline.SnapshotRegistry registry) { }
    void update(Uuid topic, int partition, int[] before, int[] after) { %s }
    BrokersToIsrs.PartitionsOnReplicaIterator partitionsWithBrokerInElr(int broker) {
        return new BrokersToIsrs.PartitionsOnReplicaIterator(java.util.Map.of(), false);
    }
}
"""


def jars(version):
    with providing("kafka"):
        return kafka_artifacts(version)


def metadata_jar(version):
    return jars(version) / f"kafka-metadata-{version}.jar"


def classes_of(version, *names, folder="patch"):
    with zipfile.ZipFile(metadata_jar(version)) as jar:
        pattern = rf"{CONTROLLER}({'|'.join(names)})[.$]"
        jar.extractall(folder, [name for name in jar.namelist() if re.match(pattern, name)])
    return folder


def compiled(source):
    (file := Path("BrokersToElrs.java")).write_text(source)
    compile_java([file], f"{jars('4.3.0')}/*", Path("patch"))
    return "patch"


def spec_with(code, baseline=None, flaw=STUCK, excluded=()):
    jars(baseline or code)
    return bug_reproduction(flaw).run_without_bug.with_kafka_code(code, baseline, excluded)


def acceptance(result, *names):
    name_flaws(result)
    gaps = acceptance_of(result, accepted_flaws(names, result.spec))
    return gaps[-1].kind if gaps else None


@pytest.fixture(autouse=True)
def fencepost(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    Path("stuck.json").write_text(json.dumps(bug_reproduction(STUCK).run_without_bug.to_data()))
    yield in_process(monkeypatch, capsys)
    for (_, edition, *_), running in jvm._RUNNING.items():
        if edition:
            running.close()


@needs_java
@pytest.mark.parametrize(
    ("code", "mode", "is_whole"), [("3.9.1", "zk", True), ("3.9.1", None, True), ("4.3.0", None, False)]
)
def test_whole_kafka_takes_over_code_that_no_bridge_fits(code, mode, is_whole):
    planned = plan_run(1, SimulationOptions(kafka_code=code, mode=mode), Purpose.CAMPAIGN)
    assert (planned.spec.whole_kafka is not None, planned.spec.kafka_code.release) == (is_whole, code)
    assert any("so whole Kafka runs it" in note for note in planned.notes) == is_whole


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ("--kafka-code 4.3.0 --mode zk --repaired", "use --mode kraft"),
        ("--kafka-code 3.9.1 --repaired", "use 4.0.0 or later"),
        ("--kafka-code 4.3.0 --kafka-version 4.2", "use --kafka-baseline"),
        ("--kafka-code .", "needs a baseline"),
        ("--kafka-code . --kafka-baseline nowhere", "no such file"),
        ("--kafka-code . --kafka-baseline .", "has no class of Kafka"),
        ("--kafka-code . --kafka-baseline stuck.json", "cannot be read as a jar"),
        ("--kafka-baseline 4.3.0", "needs --kafka-code"),
        ("--kafka-coverage coverage", "needs --kafka-code"),
        ("--kafka-code 4.3.0 --exclude-class A", "no changed class"),
        pytest.param("--kafka-code 4.3.0 --bug KIP-903", "Kafka's classes make", marks=needs_java),
        pytest.param("--kafka-code 4.3.0 --schedule rolling-upgrade", "rehearse an upgrade", marks=needs_java),
    ],
)
def test_options_that_cannot_work_get_one_line(fencepost, options, words):
    code, out, error = fencepost("run", *options.split())
    assert (code, out, error.count("\n")) == (254, "", 1)
    assert words in error


@needs_java
def test_of_several_folders_the_first_supplies_a_class():
    jars("4.3.0")
    for folder, names in (("first", "A"), ("second", "AB")):
        (package := Path(folder, CONTROLLER)).mkdir(parents=True)
        for name in names:
            (package / f"{name}.class").write_text(folder)
    found = class_files.classes_of(builds._build("first:second", "--kafka-code", "4.3.0"))
    assert [found[f"{CONTROLLER}{name}"].entry.name for name in "AB"] == ["first", "second"]
    with pytest.raises(InputError, match="is all of Kafka, so second would never run"):
        builds._build("4.3.0:second", "--kafka-code", "4.3.0")


def test_a_missing_jdk_gets_one_line(monkeypatch, tmp_path):
    for name in ("PATH", "JAVA_HOME", "XDG_CACHE_HOME"):
        monkeypatch.setenv(name, str(tmp_path))
    with pytest.raises(InputError, match="java was not found; install"):
        RunSpec(1).with_kafka_code("4.3.0")


@needs_java
@pytest.mark.parametrize(
    "flaw",
    [
        STUCK,
        *("REASSIGNMENT-CHANGED", "REASSIGNMENT-AFTER-ELECTION", "FAILED-DIRECTORY-ELECTED"),
        *("ELR-CLEARED", "ELR-PARTITION-ZERO", "ELR-REMOVED-REPLICA", "ELR-STALE-INDEX"),
    ],
)
def test_a_flaw_of_kafkas_code_is_accepted_only_by_its_own_name(flaw):
    result = run(spec_with("4.3.0", flaw=flaw))
    assert result.verdict == "invalid"
    is_incomplete = flaw == "FAILED-DIRECTORY-ELECTED"  # no write succeeds in its reproduction
    assert acceptance(result, "known") in (
        (GapKind.NOT_CHECKED, GapKind.IDLE_WORKLOAD) if is_incomplete else [GapKind.ACCEPTED_FLAW]
    )
    assert any(flaw in flaws for flaws in result.flaws_by_rule.values())
    assert acceptance(result, "LATE-HEARTBEAT") is None
    if flaw == "ELR-STALE-INDEX":
        thrown = result.header.kafka_findings["exceptions"][0]
        assert thrown["effect"] == "resigned"
        assert "ReplicationControlManager.java:" in thrown["frames"][0]


@needs_java
def test_a_flaw_explains_only_later_violations_of_its_object_that_need_no_patch():
    stuck = CheckedExecution(spec_with("4.3.0"))
    result = stuck.concluded()
    stuck.execution.recorder.events = result.events
    subject = "ReassignmentEnds", "orders-0"

    def flaws(act, other=None):
        extra_runs = ExtraRuns(result.events)
        if other is not None:
            extra_runs.of = lambda _: other
        return FlawSearch(Examination(stuck), extra_runs, [act], ()).flaws()[subject]

    passed = ExtraRun(result.spec, "valid", is_whole=True)
    assert flaws(act := Act(1, STUCK, "orders-0")) == (STUCK,)
    assert flaws(act._replace(object="orders-1")) == ()
    assert flaws(act._replace(time_us=result.end_us + 1)) == ()
    assert flaws(act, replace(passed, violations=violations_of(result.results))) == ()  # its repair does not help
    assert flaws(act, replace(passed, crash="the JVM has ended")) is None
    stuck.execution.code_activity.differences.append((2, {"orders-0"}))
    assert flaws(act, passed) is None
    result.controller_flaws = {(one.rule, one.key): None for part in result.results for one in part.violations}
    assert acceptance(result, "known") is GapKind.NOT_CHECKED


@needs_java
def test_a_patch_that_breaks_the_rule_of_a_known_flaw_is_not_accepted():
    result = run(spec_with(classes_of("4.3.0", REASSIGNMENT), "4.2.0"))
    assert "ReassignmentEnds" in result.header.kafka_findings["broke"]
    assert (result.verdict, acceptance(result, "known")) == ("invalid", None)


@needs_java
def test_a_fix_is_unknown_until_the_code_that_it_removes_has_run_in_the_baseline():
    patch = classes_of("4.2.0", REASSIGNMENT, "QuorumController")
    result = run(spec_with(patch, "4.3.0"))
    assert result.verdict == "unknown"
    assert re.search(r"QuorumController.* never ran", result.gaps[0].message)
    result = run(spec_with(patch, "4.3.0", excluded=["QuorumController"]))
    idle = [name for name, has_run in result.header.changed_lines.items() if not has_run]
    assert (result.verdict, idle) == ("unknown", [f"{REASSIGNMENT}.maybeCompleteReassignment:130 of the baseline"])
    assert "ReassignmentEnds" in result.header.kafka_findings["fixed"]


@needs_java
def test_a_patch_that_never_runs_is_unknown_and_has_the_history_of_its_baseline():
    spec = spec_with(classes_of("4.2.0", REASSIGNMENT), "4.3.0", flaw="KIP-903")
    result = run(spec)
    assert result.verdict == "unknown"
    assert "which never ran" in result.gaps[0].message
    assert result.digest == run(spec.with_kafka_code("4.3.0")).digest
    classes_of("4.3.0", REASSIGNMENT)
    assert "was rebuilt" in run(spec).gaps[0].message


@pytest.mark.parametrize(
    ("differences", "has_run", "why"),
    [(1, True, ""), (0, True, "never decided differently"), (1, False, "changes a.B, which never ran")],
)
def test_a_run_that_was_stored_without_changed_lines_keeps_its_verdict(differences, has_run, why):
    header = Header(kafka_decisions=9, different_decisions=differences, changed_classes={"a.B": has_run})
    gaps = [gap.message for claim in plugin_claims(header, ()) for gap in claim.gaps]
    assert [why in gap for gap in gaps] == ([True] if why else [])


@needs_java
@pytest.mark.explains
def test_a_stored_failure_needs_its_path_again_and_shows_its_fix(fencepost, monkeypatch):
    patch = "--kafka-code", classes_of("4.3.0", REASSIGNMENT)
    code, out, _ = fencepost("run", "--schedule=stuck.json", "--kafka-version=4.2.0", *patch)
    assert code == 1
    assert re.search(r"first different decision.*reassign.*\n *patch: Partition.*\n *baseline: Partition", out), out
    directory = re.search(r"fencepost replay (\S+) --kafka-code patch", out)[1]
    for reader in (["replay"], ["debug"], ["shrink"], ["run", "--schedule"]):
        assert "loads no path; add --kafka-code patch" in fencepost(*reader, directory)[2]
    assert fencepost("replay", directory, *patch)[0] == 1
    monkeypatch.setattr(sys, "stdin", io.StringIO("why\n"))
    assert "first different decision" in fencepost("debug", directory, *patch)[1]
    Path("test_it.py").write_text(fencepost("convert", directory, "--to=pytest")[1])
    regression_test = runpy.run_path("test_it.py")["test_the_run_breaks_no_rule"]
    with pytest.raises(AssertionError, match="ReassignmentEnds"):
        regression_test()
    classes_of("4.2.0", REASSIGNMENT)
    code, out, _ = fencepost("replay", directory, *patch)
    assert (code, "the failure is gone" in out) == (0, True)
    assert fencepost("run", "--schedule", directory, *patch)[0] == 2  # it no longer changes any code
    regression_test()


@needs_java
def test_a_copy_of_a_run_goes_on_as_the_original():
    execution, checkpoints = CheckedExecution(spec_with("4.3.0")).execution, Checkpoints()
    execution.run_until(2_200_000)
    checkpoints.offer(execution)
    execution.run_to_end()
    copy = checkpoints.run_before(2_200_000, execution.recorder.events)
    copy.run_to_end()
    assert copy.recorder.events == execution.recorder.events


@needs_java
@pytest.mark.parametrize(
    ("statement", "verdict", "words"),
    [
        ('throw new IllegalStateException("planted");', "invalid", "planted at update (BrokersToElrs.java:6)"),
        ("System.exit(0);", "unknown", "has ended"),
        ("while (true) java.util.concurrent.locks.LockSupport.park();", "unknown", "has not answered"),
    ],
)
def test_a_patch_that_throws_exits_or_hangs_is_not_valid(statement, verdict, words, monkeypatch):
    spec = spec_with(compiled(INDEX % statement), "4.3.0")
    if "park" in statement:
        monkeypatch.setattr(jvm, "ANSWER_TIMEOUT_S", 2)
    result = run(spec)
    assert result.verdict == verdict
    assert words in str([*result.gaps, *(part.violations for part in result.results)])


@needs_java
def test_a_build_that_does_not_link_gets_one_line():
    with pytest.raises(
        InputError, match=r"\Apatch: the bridge does not fit .*NoSuchMethodError.*give a whole build.*\Z"
    ):
        spec_with(compiled("package org.apache.kafka.controller; class BrokersToElrs { }"), "4.3.0")


@pytest.mark.conformance
@needs_java
def test_a_source_tree_uses_its_rebuilt_module_and_a_distribution_as_its_baseline():
    for folder in ("tree/core/build", "tree/metadata/build/libs", "distribution"):
        Path(folder).mkdir(parents=True)
    Path("tree/gradlew").touch()
    Path("tree/core/build/dependant-libs").symlink_to(jars("4.3.0"))
    Path("tree/metadata/build/libs/kafka-metadata-4.3.0.jar").symlink_to(metadata_jar("4.2.0"))
    Path("distribution/libs").symlink_to(jars("4.3.0"))
    code = RunSpec(1).with_kafka_code("tree", "distribution").kafka_code
    assert (code.release, code.options) == ("4.3.0", " --kafka-code tree --kafka-baseline distribution")
    assert f"org.apache.kafka.controller.{REASSIGNMENT}" in {
        one.outer_class for one in changes_of(code.build, code.baseline)
    }


@pytest.mark.conformance
@needs_java
def test_a_breakpoint_does_not_change_a_replay(fencepost):
    fencepost("run", "--schedule=stuck.json", "--kafka-code=4.3.0")
    place = f"org.apache.kafka.controller.{REASSIGNMENT}.maybeCompleteReassignment"
    replay = debugged("replay", breakpoint_=f"stop in {place}")
    assert (bool(replay.stopped), replay.exit_code) == (True, 0)


@needs_java
def test_a_suspended_jvm_ends_when_its_owner_is_gone():
    running = Measurement(spec_with(classes_of("4.2.0", REASSIGNMENT), "4.3.0").kafka_code).own.jvm
    running.process.send_signal(signal.SIGSTOP)
    running._watchdog.stdin.close()  # as the system does for a killed process
    assert running.process.wait() == -signal.SIGKILL


@pytest.mark.conformance
@needs_java
def test_a_campaign_has_the_same_digests_with_other_jobs(fencepost):
    command = "campaign", "--kafka-code=4.3.0", "--accept=known", "--runs=3", "--duration=4s", "--no-shrink", "--json"
    first, second = (json.loads(fencepost(*command, f"--jobs={jobs}")[1]) for jobs in (1, 2))
    assert (first["digest"], first["verdict"]) == (second["digest"], "valid")
