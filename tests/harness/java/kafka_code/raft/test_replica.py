"""Runs in which Kafka's own Raft client is each node's replica."""

import gc
import json
import re
from dataclasses import replace
from pathlib import Path

import pytest
from mistakes.kafka_patches import build
from suite.command_line import in_process
from suite.prerequisites import providing

from fencepost.harness.engines.model.checked_execution import CheckedExecution
from fencepost.harness.java.distributions import kafka_artifacts
from fencepost.harness.java.kafka_code import jvm
from fencepost.harness.java.kafka_code.measurement import Measurement
from fencepost.harness.judging.run import run
from fencepost.harness.results.debugger.checkpoints import Checkpoints
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction, scenario_from_data
from fencepost.model.bugs.released import flaws_of
from fencepost.model.raft.replica import RaftReplica

pytestmark = pytest.mark.needs("java", "maven")
RELEASES = "4.0.0", "4.1.1", "4.2.0", "4.3.0", "4.4.0"
FLAWS = [
    flaw.bug for flaw in flaws_of("4.4.0", "kraft") if any(issubclass(patch, RaftReplica) for patch in flaw.bug.patches)
]
PATCH = "--kafka-code=classes", "--kafka-version=4.3.0"
ACCEPTING = "--accept=known", "--runs=1", "--jobs=1", "--no-shrink"
TOPIC = {"client": 0, "f": "create-topic", "partitions": 6, "replication_factor": 3, "configs": {}}
#: A standby and a broker fall behind the log's start, download a snapshot, and restart from it.
SNAPSHOTS = {
    "mode": "kraft",
    "duration": "3s",
    "properties": {"metadata.log.max.record.bytes.between.snapshots": "400"},
    "faults": [
        "kill standby-controller at 500ms for 1200ms",
        "kill broker 1 at 700ms for 1s",
        "power-loss controllers at 2300ms for 100ms",
    ],
    "workload": [{"at": f"{at}ms", "key": f"topic-{at}", **TOPIC} for at in (400, 550, 600, 650)],
}


def with_raft(spec, release="4.3.0", parts="raft"):
    with providing("kafka"):
        kafka_artifacts(release)
    return spec.with_kafka_code(release, parts=parts)


def snapshots():
    return scenario_from_data(SNAPSHOTS, [], "SNAPSHOTS")


def schedule_of(flaw):
    Path("flaw.json").write_text(json.dumps(bug_reproduction(flaw).run_without_bug.to_data()))
    return "--schedule=flaw.json"


@pytest.fixture
def fencepost(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    call = in_process(monkeypatch, capsys)

    def in_one_line(*arguments):
        code, out, error = call(*arguments)
        return code, " ".join((out + error).split())

    yield in_one_line
    for running in jvm._RUNNING.values():
        running.close()


@pytest.mark.parametrize(
    "release", [pytest.param(one, marks=() if one == "4.3.0" else pytest.mark.conformance) for one in RELEASES]
)
def test_snapshots_are_downloaded_and_survive_a_power_loss_with_all_parts(release):
    result = run(with_raft(snapshots(), release, "all"))
    assert result.verdict == "valid"
    created, loaded = (
        {(event.node, event.end_offset) for event in result.events if event.f == f}
        for f in ("raft-snapshot-created", "raft-snapshot-loaded")
    )
    assert loaded & created
    assert loaded - created
    assert result.header.kafka_findings["slowed_nodes"]


@pytest.mark.conformance
@pytest.mark.parametrize(
    "release", [pytest.param(one, marks=() if one == "4.4.0" else pytest.mark.exhaustive) for one in RELEASES]
)
@pytest.mark.parametrize("flaw", FLAWS, ids=lambda flaw: flaw.bug_id)
def test_each_flaw_of_raft_shows_with_kafkas_classes_and_is_recognised(flaw, release):
    result = run(with_raft(bug_reproduction(flaw.bug_id).run_without_bug, release))
    assert all(result.controller_flaws.values())
    shows = any(rule in flaw.rules and flaw.bug_id in flaws for (rule, _), flaws in result.controller_flaws.items())
    assert shows == flaw.releases.includes(release)


def test_an_exception_ends_the_node_and_is_reported_with_its_frames(fencepost):
    code, out = fencepost("run", schedule_of("STORED-LEADER-UNKNOWN"), "--kafka-code=4.3.0", "--kafka-parts=raft")
    assert code == 1
    assert re.search(r"node \d stopped after RaftFetchResponse.* at handleFetchResponse \(KafkaRaftClient.java:", out)
    assert "(Raft of Kafka 4.3.0)" in out
    assert fencepost("replay")[0] == 0


@pytest.mark.parametrize(
    ("option", "words"),
    [("--bug=KAFKA-12619", "make as the Raft"), ("--broker-property=fencepost.raft.prevote=false", "prevote")],
)
def test_what_only_the_model_can_do_is_refused(fencepost, option, words):
    code, out = fencepost("run", "--kafka-code=4.3.0", "--kafka-parts=raft", option)
    assert (code, words in out) == (254, True), out


def test_a_copy_of_a_run_goes_on_as_the_original():
    execution, checkpoints = CheckedExecution(with_raft(snapshots())).execution, Checkpoints()
    execution.run_until(2_000_000)
    checkpoints.offer(execution)
    execution.run_to_end()
    copy = checkpoints.run_before(2_000_000, execution.recorder.events)
    copy.run_to_end()
    assert copy.recorder.events == execution.recorder.events


@pytest.mark.conformance
def test_each_jvm_gives_the_same_history_although_messages_arrive_together():
    spec, digests = with_raft(replace(snapshots(), steady=True)), set()
    for _ in range(4):
        digests.add(run(spec).digest)
        Measurement(spec.kafka_code).own.jvm.close()
    assert len(digests) == 1


def test_a_jvm_holds_only_so_many_replicas_and_rebuilds_one_that_is_needed_again(monkeypatch):
    monkeypatch.setattr(jvm, "MOST_OBJECTS", 8)
    spec = with_raft(replace(snapshots(), duration_us=1_000_000, faults=()))
    Measurement(spec.kafka_code).own.jvm.close()
    first = CheckedExecution(spec).execution
    first.run_until(500_000)
    second = CheckedExecution(spec).execution
    for execution in (second, first):
        execution.run_until(1_000_000)
    assert first.recorder.events == second.recorder.events
    assert len(list(Path(Measurement(spec.kafka_code).own.jvm._folder).glob("*/__cluster_metadata-0"))) == 8


def test_no_log_outlives_its_run_and_no_folder_its_jvm():
    spec = with_raft(snapshots())
    run(spec)
    gc.collect()
    execution = CheckedExecution(spec).execution
    running = Measurement(spec.kafka_code).own.jvm
    folder = Path(running._folder)
    assert len(list(folder.glob("*/__cluster_metadata-0"))) == len(execution.cluster.servers)
    running.close()
    assert not folder.exists()


@pytest.mark.conformance
def test_the_proposed_fix_of_missed_voters_is_valid(fencepost):
    fix = "KRaftControlRecordStateMachine", 126, "$", " nextOffset = Math.min(nextOffset, endOffset);"
    build(fix, package="raft/internals", module="raft")
    code, out = fencepost("run", schedule_of("MISSED-VOTERS"), *PATCH, "--kafka-coverage=coverage")
    assert code == 0, out
    page = Path(f"coverage/org.apache.kafka.raft.internals/{fix[0]}.java.html")
    assert 'class="fc" id="L126"' in page.read_text("utf-8")
    assert re.search(r"fixed fails only with the baseline[^:]*: [\w, ]*NoSplitBrain", out)


def test_a_patch_of_raft_adds_that_part_and_is_blamed_although_a_known_flaw_breaks_the_same_rule(fencepost):
    build(("KafkaRaftClient", 1853, "log.flush.*", "log.endOffset();"), package="raft", module="raft")
    code, out = fencepost("campaign", schedule_of("RAFT-UNSYNCED-START"), *ACCEPTING, *PATCH)
    assert code == 1, out
    assert "run broke an internal rule for an unknown reason" in out
    assert re.search(r"first different decision.* baseline: syncs its log", out)


def patched(edit, package="raft"):
    build(edit, package=package, module="raft")
    return run(snapshots().with_kafka_code("classes", baseline="4.3.0", parts="raft"))


@pytest.mark.conformance
@pytest.mark.usefixtures("fencepost")
def test_a_reader_that_reorders_committed_records_ends_the_node():
    result = patched(("RecordsIterator", 245, r"add\(", "add(0, "), "raft/internals")
    assert result.verdict == "invalid"
    assert any("got other records" in event.reason for event in result.events if event.f == "raft-fatal")


@pytest.mark.conformance
@pytest.mark.usefixtures("fencepost")
def test_a_snapshot_that_is_given_as_the_bootstrap_snapshot_ends_the_node():
    assert patched(("KafkaRaftClient", 4037, r"if \(", "if (!")).verdict == "invalid"


@pytest.mark.conformance
@pytest.mark.usefixtures("fencepost")
def test_another_label_for_a_role_is_not_blamed():
    assert patched(("LeaderState", 1142, "Leader", "Leading")).verdict != "invalid"


def test_the_wall_clock_can_go_back_by_days():
    data = {**SNAPSHOTS, "duration": "1s", "faults": ["clock-jump controllers by -200000s at 500ms"]}
    result = run(with_raft(scenario_from_data(data, [], "CLOCK")))
    assert not [event for event in result.events if event.f == "raft-fatal"]
