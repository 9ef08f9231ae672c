"""Procedures that change a release or a feature level, and the checks of a node's start that depend on its release."""

import json
from pathlib import Path

import pytest
from small_runs.written_procedures import assert_valid, findings, spec_of, step, written

from fencepost.harness.judging.run import run
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.reading import spec_from_data
from fencepost.histories import vocabulary as ev
from fencepost.histories.errors import InputError
from fencepost.model.bugs.behaviours import PassiveVoter, WaitsForEveryReplica
from fencepost.model.bugs.catalogue import all_entries
from fencepost.model.configuration.features import changes_format, metadata_level
from fencepost.model.controller.cluster_control import ClusterControl
from fencepost.model.controller.partition_change import PartitionChangeBuilder

EXAMPLES = Path(__file__).parents[3] / "examples" / "procedures"
METADATA, KRAFT, ELR = "metadata.version", "kraft.version", "eligible.leader.replicas.version"
VOTERS, WORKS = "controller.quorum.voters", "ProcedureLeavesWorkingCluster"
SMALL = {"controllers": 1, "brokers": 1}
ONE_REPLICA = {"default.replication.factor": 1, "offsets.topic.replication.factor": 1, "min.insync.replicas": 1}


@pytest.fixture(autouse=True)
def _in_folder(monkeypatch, tmp_path):
    monkeypatch.chdir(tmp_path)


def up(feature: str, level: object = None) -> dict[str, object]:
    return step("upgrade-feature", feature=feature, level=level)


def down(feature: str, level: object) -> dict[str, object]:
    return step("downgrade-feature", feature=feature, level=level)


def on(release: str, node: object) -> dict[str, object]:
    return step("restart", node, release=release)


def spec_with(cluster: dict, *steps: object, **options):
    settings = ONE_REPLICA | cluster.get("settings", {})
    return spec_of(written(*steps, cluster=SMALL | cluster | {"settings": settings}, workload=[]), **options)


def records(result, kind: str) -> list[dict]:
    applied = (event.records for event in result.events if isinstance(event, ev.MetadataApplied))
    return list({offset: fields for batch in applied for offset, name, fields in batch if name == kind}.values())


OLD, NEW = {"release": "3.9.1"}, {"release": "4.1.1"}
AT_3_9, THREE = NEW | {"metadata_version": "3.9"}, {"controllers": 3}
#: a phrase of the refusal -> the cluster, and the steps of which the last is refused
REFUSED = {
    "broker 1 has registered without support": (OLD, on("4.1.1", 101), up(METADATA)),
    "active controller 101 does not support": (OLD, on("4.1.1", 1), up(METADATA, "4.1")),
    "controller 103 has registered without": (
        AT_3_9 | THREE,
        on("3.9.1", 103),
        step("remove", 103),
        up(METADATA, "4.1"),
    ),
    "format has changed": (NEW, down(METADATA, "3.9")),
    "that is no upgrade": (NEW, up(METADATA, "4.0")),
    "needs metadata.version=4.0-IV1": (AT_3_9, up(ELR, 1)),
    "cannot raise kraft.version": ({"release": "4.0.1"}, up(KRAFT, 1)),
    "voter 103 has not reported": (AT_3_9 | THREE, on("4.0.1", 103), up(KRAFT, 1)),
    "cannot be lowered": (NEW, up(KRAFT, 1), down(KRAFT, 0)),
    "refuses --initial-controllers": (NEW, step("format", 101, initial_voters=[101])),
    "needs metadata.version=3.9-IV0": (
        {"release": "4.1.0", "metadata_version": "3.8"},
        step("add", 102, {VOTERS: None, "controller.quorum.bootstrap.servers": "101"}, as_="controller"),
    ),
}


@pytest.mark.parametrize("phrase", REFUSED)
def test_kafka_refuses_the_last_step(phrase):
    cluster, *steps = REFUSED[phrase]
    assert phrase in findings(run(spec_with(cluster, *steps)))["StepEnds", f"step {len(steps)}"]


def test_a_right_refusal_of_a_level_is_blamed_on_the_step_alone():
    result = run(spec_with(AT_3_9, up(ELR, 1)))
    assert {rule for rule, _ in findings(result)} == {"StepEnds"}


@pytest.mark.parametrize("node", [1, 101])
def test_a_node_exits_at_a_level_that_its_release_lacks(node):
    result = run(spec_with(AT_3_9, up(METADATA, "4.0"), on("3.9.1", node)))
    assert f"node {node} exits, because Kafka 3.9.1 does not support" in findings(result)[WORKS, "step 2"]


def test_an_upgrade_raises_the_levels_and_names_what_it_leaves_out():
    spec = spec_with(OLD, on("4.1.1", 101), on("4.1.1", 1), up(METADATA), up(ELR), down(METADATA, "4.0"))
    result = run(spec)
    assert_valid(result)
    levels = [(fields["name"], fields["level"]) for fields in records(result, "FeatureLevelRecord")]
    assert levels == [(METADATA, 21), (METADATA, 27), (ELR, 1), (METADATA, 25)]
    assert ("broker", "min.insync.replicas") in [
        (fields["resource_type"], fields["name"]) for fields in records(result, "ConfigRecord")
    ]
    assert any("real kafka --upgrade-to" in note for checked in result.results for note in checked.notes)
    stored = spec_from_data(json.loads(json.dumps(result.spec.to_data())), "spec.json")
    assert stored.procedure == result.spec.procedure


@pytest.mark.parametrize("is_enabled", [True, False])
def test_the_controller_keeps_eligible_leader_replicas_only_after_their_level(is_enabled):
    settings = {"default.replication.factor": 2, "offsets.topic.replication.factor": 2, "min.insync.replicas": 2}
    cluster = NEW | {"brokers": 2, "metadata_version": "4.0", "settings": settings}
    result = run(spec_with(cluster, *([up(ELR)] if is_enabled else []), step("restart", 2)))
    assert_valid(result)
    assert (
        any(fields.get("eligible_leader_replicas") for fields in records(result, "PartitionChangeRecord")) == is_enabled
    )


def test_a_broker_registers_again_for_its_directories_and_is_not_fenced():
    result = run(spec_with(OLD | {"metadata_version": "3.6"}, up(METADATA)))
    assert_valid(result)
    assert [fields["fenced"] for fields in records(result, "RegisterBrokerRecord")] == [True, False]
    assert "controller" in {fields["role"] for fields in records(result, "SupportedLevelRecord")}


def test_a_voter_can_be_added_after_the_upgrade_of_kraft_version():
    bootstrap = {VOTERS: None, "controller.quorum.bootstrap.servers": "controllers"}
    added = step("add", 102, bootstrap, as_="controller", until="quorum-caught-up")
    result = run(spec_with(NEW, up(KRAFT), step("restart", [101, 1], bootstrap), added, step("add-voter", 102)))
    assert_valid(result)
    committed = {event.offset: event.voters for event in result.events if isinstance(event, ev.RaftVotersCommitted)}
    assert [len(voters) for voters in committed.values()] == [1, 2]


@pytest.mark.parametrize("is_released", [True, False])
def test_each_node_has_the_behaviour_and_the_flaws_of_its_release(is_released):
    spec = spec_with({"release": "3.9.0"} | THREE, on("4.4.0", 101), as_released=is_released, repaired=not is_released)
    execution = Execution(spec)
    execution.run_to_end()
    upgraded, old = (execution.cluster.servers[node] for node in (101, 102))
    (flaw,) = all_entries()["KAFKA-18106"].patches
    for node, is_old in ((upgraded, False), (old, True)):
        assert issubclass(node.composer(PartitionChangeBuilder), WaitsForEveryReplica) == is_old
        assert isinstance(node.raft, PassiveVoter) == is_old
        assert issubclass(node.composer(ClusterControl), flaw) == (is_old and is_released)
        assert node.config.raft_prevote != is_old


def test_an_old_storage_tool_formats_a_static_voter_with_initial_voters():
    result = run(spec_with({"release": "4.1.0"}, step("format", 101, initial_voters=[101])))
    assert any(isinstance(event, ev.DiskFormatted) for event in result.events)


def test_a_procedure_keeps_its_patch_release():
    assert spec_with({"release": "4.3.1"}, step("wait", for_="1s")).kafka_patch == 1


@pytest.mark.parametrize(
    ("cluster", "wrong", "phrase"),
    [
        ({"release": "3.7", "dynamic_quorum": True}, step("restart", 1), "Kafka 3.7 has no dynamic quorum"),
        ({"release": "3.7"}, on("3.9.1", 1), "Kafka 3.7 is not simulated"),
        ({"release": "7.7"}, step("restart", 1), "one of Apache Kafka"),
        (OLD, on("3.8", 1), "step 1: release 3.8: the simulated cluster can be 3.9"),
        (OLD, step("restart", 1, release=4.1), "give a text"),
        (OLD, step("restart", 1, {METADATA: "3.9"}), "use the step upgrade-feature"),
        (NEW, up("transaction.version", 2), "not simulated; try it with `real kafka --upgrade-to`"),
        (NEW, up("metadata.verison"), METADATA),
        (NEW, up(ELR, True), "can be 0 or 1"),
        (NEW, down(METADATA, "3.5"), '"3.6-IV0" to'),
        (OLD | {"metadata_version": "4.0"}, up(METADATA), "Kafka 3.9 does not support"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_what_cannot_be_simulated_is_refused(cluster, wrong, phrase):
    with pytest.raises(InputError, match=phrase):
        spec_with(cluster, wrong)


HYBRID = {"zookeeper.metadata.migration.enable": True, VOTERS: "controllers"}
MIGRATE = (step("start", 101), step("restart", 1, HYBRID))
IN_KRAFT = {"process.roles": "broker", "zookeeper.metadata.migration.enable": None}
ON_ZOOKEEPER = {"process.roles": None, VOTERS: None}


@pytest.mark.parametrize(
    ("mode", "settings", "steps", "phrase"),
    [
        ("zk", {}, [on("4.0.0", 1)], "no ZooKeeper mode"),
        ("zk", {}, [step("restart", 1, {"inter.broker.protocol.version": "4.0"})], "must not be above the release"),
        ("migration", {"inter.broker.protocol.version": "2.8"}, MIGRATE, "migration mode below 3.4"),
        pytest.param(
            "migration", {}, [step("format", 1, HYBRID | IN_KRAFT), step("start", 1, ON_ZOOKEEPER)], "version 1"
        ),
    ],
    ids=["4.0", "later protocol", "old protocol", "formatted disk"],
)
def test_a_broker_on_zookeeper_does_not_start(mode, settings, steps, phrase):
    cluster = {"brokers": 1, "zookeepers": 1, "settings": ONE_REPLICA | settings}
    cluster |= {"controllers": 1} if mode == "migration" else {}
    result = run(spec_of(written(*steps, mode=mode, cluster=cluster, workload=[])))
    assert phrase in findings(result)[WORKS, f"step {len(steps)}"]


def test_the_levels_of_metadata_version_have_kafkas_numbers():
    names = ("3.3-IV3", "3.6-IV2", "3.7", "3.9.1", "4.0-IV1", "27", "4.4", "4.9")
    assert [metadata_level(name) for name in names] == [7, 14, 19, 21, 23, 27, 33, None]
    assert [changes_format(*pair) for pair in ((25, 29), (21, 25), (29, 30))] == [False, True, True]


@pytest.mark.soak
def test_as_released_enabling_eligible_leader_replicas_can_lose_records():
    careless, careful = (EXAMPLES / "eligible_leaders" / f"{name}.json" for name in ("careless", "careful"))
    assert ("ProcedureKeepsData", "step 5") in findings(run(spec_of(careless, as_released=True)))
    assert_valid(run(spec_of(careless, repaired=True)))
    assert_valid(run(spec_of(careful, as_released=True)))


@pytest.mark.parametrize(("release", "exits"), [("4.1.1", False), ("4.2.0", True)])
def test_a_value_of_a_step_is_checked_by_the_new_release(release, exits):
    restart = step("restart", 1, {"group.consumer.assignors": "uniform,,range"}, release=release)
    broken = findings(run(spec_with(OLD, restart)))
    assert any("must not be empty or have an empty entry" in message for message in broken.values()) == exits
