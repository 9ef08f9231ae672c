"""`--kafka-version` selects one release, alike for simulated and real clients."""

import json
from pathlib import Path

import pytest
from on_the_wire.wire_cluster import WireCluster, without_release
from suite.command_line import Command, in_process

from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.generated_cluster import with_generated_cluster
from fencepost.harness.spec.reading import spec_from_data
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.wire.spec import wire_spec, wire_spec_from_data
from fencepost.histories.errors import EXIT_BAD_ARGUMENTS
from fencepost.model.configuration.releases import ELR_FEATURE, TABLE


@pytest.fixture
def fencepost(monkeypatch, capsys, tmp_path) -> Command:
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capsys)


@pytest.mark.parametrize(
    ("version", "has_elr", "transactions", "has_consumer_protocol"),
    [("3.9.1", False, 1, False), ("4.0", False, 2, True), ("4.1", True, 2, True), ("4.4.0", True, 2, True)],
)
def test_no_seed_leaves_the_defaults_of_its_release(version, has_elr, transactions, has_consumer_protocol):
    specs = [with_generated_cluster(RunSpec(seed, draws_cluster=True).with_release(version)) for seed in range(60)]
    configs = list(map(config_of, specs))
    assert {config.kafka.eligible_leader_replicas_enable for config in configs} == {has_elr}
    assert max(config.kafka.transaction_version for config in configs) == transactions
    assert any(config.client.uses_consumer_protocol for config in configs) == has_consumer_protocol


def test_a_run_names_and_stores_its_release(fencepost):
    data = json.loads(fencepost("run", "--kafka-version", "4.4.0", "--duration", "3s", "--json")[1])
    assert (data["verdict"], data["judged"]["release"]) == ("valid", "4.4")
    stored = spec_from_data(json.loads(Path(data["run_directory"], "spec.json").read_text()), "spec")
    assert stored.release is TABLE["4.4"]


@pytest.mark.parametrize(
    "command",
    [
        ("run",),
        ("campaign",),
        ("soak",),
        ("bugs", "hunt"),
        ("compare",),
        ("cluster",),
        ("exec",),
        ("client", "aiokafka"),
    ],
)
def test_another_release_is_refused_with_the_list(command, fencepost):
    code, _, printed = fencepost(*command, "--kafka-version", "3.7", *(["true"] if command == ("exec",) else []))
    assert code == EXIT_BAD_ARGUMENTS
    assert printed.endswith("--kafka-version 3.7: the simulated cluster can be 3.9, 4.0, 4.1, 4.2, 4.3 or 4.4\n")


@pytest.mark.parametrize(
    ("words", "message"),
    [
        (("--mode", "zk", "--kafka-version", "4.0"), "no ZooKeeper mode"),
        (("--kafka-version", "3.9", "--transaction-version", "2"), "Kafka 3.9 does not have this"),
        (("--kafka-version", "3.9", "--bug", "ELR-CLEARED"), "Kafka 3.9 does not have this"),
    ],
)
def test_a_release_refuses_what_it_lacks(words, message, fencepost):
    code, _, printed = fencepost("run", *words)
    assert (code, message in printed) == (EXIT_BAD_ARGUMENTS, True)


def features(cluster: WireCluster) -> dict[str, int]:
    response = cluster.connect(1).ask("api_versions", 3, client_software_name="a", client_software_version="1")
    return {one["name"]: one["max_version_level"] for one in response["finalized_features"]}


@pytest.mark.parametrize(
    ("version", "level", "elr"), [(None, 27, 1), ("3.9", 21, None), ("4.0", 25, None), ("4.4", 33, 1)]
)
def test_real_clients_are_told_the_features_that_are_on(version, level, elr):
    cluster = WireCluster(wire_spec(1, brokers=1, kafka_version=version))
    assert (features(cluster)["metadata.version"], features(cluster).get(ELR_FEATURE)) == (level, elr)
    assert cluster.execution.context.config.eligible_leader_replicas_enable == bool(elr)


@pytest.mark.parametrize(("version", "is_answered"), [("3.9", False), ("4.0", True)])
def test_a_broker_takes_only_the_versions_of_its_release(version, is_answered):
    cluster = WireCluster(wire_spec(1, brokers=1, kafka_version=version))
    assert (cluster.connect(1).ask("metadata", 13, topics=[]) is not None) == is_answered
    assert any("--kafka-version" in why for why in cluster.execution.gateway.refusals()) != is_answered


def test_a_recording_without_a_release_keeps_its_cluster():
    stored = without_release(wire_spec(1, brokers=1)).to_data()
    cluster = WireCluster(wire_spec_from_data(stored, "recording"))
    assert (features(cluster)["metadata.version"], features(cluster).get(ELR_FEATURE)) == (27, None)
    assert cluster.connect(1).ask("list_offsets", 11, replica_id=-1, topics=[]) is not None
