"""What of a procedure's input reaches its run, and what the result says about durability."""

from pathlib import Path

import pytest
from advising.planned_files import SMALL, folder, kraft, strimzi
from small_runs.written_procedures import assert_valid, findings, spec_of, step, written

from fencepost.checkers.kafka.procedures.durability import setting_changes
from fencepost.harness.judging.run import run
from fencepost.harness.options.cluster_files.described.topics import DescribedTopic
from fencepost.harness.options.procedure_spec import with_writable_topics
from fencepost.harness.spec.reading import spec_from_data

AUTO_JOIN, MIN_ISR = "controller.quorum.auto.join.enable", "min.insync.replicas"
PROTOCOL = "inter.broker.protocol.version"
TINY = {"brokers": 1, "controllers": 1}


@pytest.fixture(autouse=True)
def _in_folder(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)


def files(*texts: str) -> dict:
    return {"cluster_file": (Path(folder("files", list(texts))),)}


@pytest.mark.parametrize(
    ("changing", "doubts", "despite_assumption"),
    [
        (step("restart", 1, {"num.io.threads": 16, MIN_ISR: 1}), 0, 0),
        (step("restart", 1, {"metrics.recording.level": "WARN"}), 1, 0),
        (step("restart", 1, {"message.max.bytes": 100}), 1, 0),
        (step("restart", 1, {"log.retention.hours": 200}), 1, 0),
        (step("restart", 1, {"log.retention.hours": 1}), 2, 1),
        (step("alter-config", topic="canary", setting="retention.ms=3600000"), 2, 1),
    ],
)
def test_each_setting_of_a_step_is_accounted_for(changing, doubts, despite_assumption):
    specs = [spec_of(written(changing), assume=assume) for assume in ((), ("all-input-read",))]
    assert [len(spec.procedure.untested) for spec in specs] == [doubts, despite_assumption]


@pytest.mark.slow
def test_untested_input_is_stored_without_its_value_and_prevents_a_pass():
    stored = spec_of(
        written(step("restart", 1, {"ssl.key.password": "hunter2"}), workload=[]), **files(*SMALL)
    ).to_data()
    result = run(spec_from_data(stored, "spec.json"))
    assert (result.verdict, [claim.kind for claim in result.claims if claim.gaps]) == ("unknown", ["input"])
    assert "hunter2" not in str(stored)


@pytest.mark.parametrize(
    ("steps", "bears"),
    [
        ([step("restart", 103)], False),
        ([step("remove-voter", 103)], True),
        ([step("restart", 103, {AUTO_JOIN: False}), step("remove-voter", 103)], False),
        ([step("restart", "active-controller", {AUTO_JOIN: False}), step("remove-voter", 103)], True),
        ([step("stop", 103), step("remove-voter", 103)], False),
        ([step("stop", 103), step("remove-voter", 103), step("start", 103)], True),
        ([step("add", 104, as_="controller")], True),
    ],
)
def test_auto_join_bears_on_a_controller_that_runs_outside_the_quorum(steps, bears):
    cluster = {"release": "4.2.0", "dynamic_quorum": True, "settings": {AUTO_JOIN: True}}
    assert bool(spec_of(written(*steps, cluster=cluster)).procedure.untested) == bears


def test_files_replace_only_what_they_state_of_the_procedures_cluster():
    settings = {"num.partitions": 2, "offsets.topic.replication.factor": 3}
    cluster = {"release": "4.2.0", "brokers": 4, "controllers": 3, "settings": settings}
    spec = spec_of(written(step("restart", 1), cluster=cluster), **files(SMALL[0]))
    assert (spec.release.name, spec.shape.brokers, spec.shape.controllers) == ("4.2", 4, 1)
    assert [spec.properties[name] for name in settings] == ["2", "1"]


def test_a_procedure_begins_at_the_level_that_strimzis_files_pin():
    spec = spec_of(written(step("restart", "brokers")), **files(*strimzi(version="4.1.1", metadataVersion="3.9")))
    assert spec.procedure.metadata_version == 21


@pytest.mark.slow
def test_a_node_starts_with_its_own_file_on_its_own_release():
    steps = written(step("restart", 1, release="4.2.0"), cluster={"release": "4.1.1"}, workload=[])
    result = run(spec_of(steps, **files(SMALL[0] + "log.dirs=/a,\n", SMALL[1])))
    assert "log.dirs" in findings(result)["ProcedureLeavesWorkingCluster", "step 1"]


@pytest.mark.slow
def test_the_quorum_refuses_a_broker_with_another_protocol_version():
    settings = {"zookeeper.metadata.migration.enable": True, "controller.quorum.voters": "controllers", PROTOCOL: "3.7"}
    steps = step("start", "controllers"), step("restart", 1, settings)
    result = run(spec_of(written(*steps, mode="migration", cluster=TINY | {"zookeepers": 1}, workload=[])))
    assert PROTOCOL in findings(result)["ProcedureLeavesWorkingCluster", "step 2"]


@pytest.mark.slow
def test_a_drained_combined_node_becomes_a_controller():
    steps = step("add", 2, as_="broker"), step("drain", 1), step("restart", 1, {"process.roles": "controller"})
    ending = step("wait", for_="20s"), step("unregister-broker", 1)
    assert_valid(run(spec_of(written(*steps, *ending, cluster=TINY | {"combined": True}, workload=[]))))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("release", "steps", "expected"),
    [
        ("4.0", [step("upgrade-feature", feature="eligible.leader.replicas.version")], [("2", "1", None)]),
        ("4.0", [step("restart", "brokers", {MIN_ISR: 1})], [("2", "1", None)]),
        ("4.2", [step("restart", 101, {MIN_ISR: 2})], [("1", "1", "2")]),
        (None, None, []),
    ],
    ids=["enabling eligible leader replicas", "files", "without effect", "the shipped upgrade"],
)
def test_the_result_has_the_effective_minimum_before_and_after(release, steps, expected):
    brokers = (f"{kraft(node, 101)}{MIN_ISR}=2\noffsets.topic.num.partitions=2\n" for node in (1, 2))
    schedule = written(*steps, workload=[]) if steps else Path("rolling-upgrade")
    result = run(spec_of(schedule, kafka_version=release, **files(*brokers, SMALL[1])))
    assert_valid(result)
    changes = [one for one in setting_changes(result.header, result.events) if one.name == MIN_ISR]
    assert [(one.before, one.after, one.ignored) for one in changes] == expected
    assert {one.message for one in changes} <= {note for checked in result.results for note in checked.notes}


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["kraft", "zk"])
@pytest.mark.parametrize(("minimum", "verdict"), [(2, "valid"), (3, "invalid")])
def test_a_procedure_must_stay_writable_on_request(mode, minimum, verdict):
    steps = step("alter-config", topic="canary", setting=f"{MIN_ISR}={minimum}"), step("restart", 1)
    stored = spec_of(written(*steps, workload=[], mode=mode), stays_writable=True).to_data()
    result = run(spec_from_data(stored, "spec.json"))
    assert (result.verdict, set(findings(result)) - {("ProcedureStaysWritable", "step 2")}) == (verdict, set())


@pytest.mark.parametrize(("minimum", "doubts"), [(2, 0), (3, 1)])
def test_a_stricter_topic_than_the_runs_leaves_writes_untested(minimum, doubts):
    topics = [DescribedTopic("ledger", 1, 3, ((MIN_ISR, str(minimum)),))]
    assert len(with_writable_topics(spec_of(written(step("restart", 1))), topics).procedure.untested) == doubts


@pytest.mark.slow
def test_writes_that_depend_on_the_runs_placement_are_unknown():
    steps = written(step("stop", 1), step("restart", 4), step("start", 1), workload=[], cluster={"brokers": 6})
    result = run(spec_of(steps, stays_writable=True))
    assert (result.verdict, "writes to canary-0 stop at step 2" in str(result.gaps)) == ("unknown", True)
