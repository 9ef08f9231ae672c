"""A cluster from the user's files: Kafka's defaults, uniformly shortened times, and the printed key settings."""

from dataclasses import fields, replace
from pathlib import Path
from typing import Any

import pytest
from small_runs.steady_workload import with_steady_workload
from suite.command_line import Command, in_process

from fencepost.harness.judging.run import run
from fencepost.harness.options.given import SimulationOptions
from fencepost.harness.results.runs.cluster_under_test import cluster_under_test
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.reading import spec_from_data
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.configuration.effective import AS_CONFIGURED, SHORTENED, effective_config
from fencepost.model.configuration.key_settings import unmodelled_risks
from fencepost.model.configuration.properties_file import Property, PropertyError
from fencepost.model.configuration.shape import Shape

FILE = """\
process.roles=broker,controller
node.id=1
controller.quorum.voters=1@a:1,2@b:1,3@c:1
controller.listener.names=CONTROLLER
min.insync.replicas=2
group.max.size=60
num.io.threads=8
"""


@pytest.fixture
def command(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    """Return the `fencepost` command, run in a directory with a server.properties."""
    (tmp_path / "server.properties").write_text(FILE)
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capsys)


# --- the values -------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("profile", "replicas"), [("kafka-defaults", 2), (AS_CONFIGURED, 1), (SHORTENED, 1)])
def test_missing_properties_get_kafkas_defaults(profile: str, replicas: int) -> None:
    """Stored runs with the profile kafka-defaults must keep their values."""
    config = effective_config(profile, {"min.insync.replicas": "2"}, 3).kafka
    assert (config.default_replication_factor, config.min_insync_replicas) == (replicas, 2)


def test_all_times_are_shortened_by_one_factor_and_nothing_else_is() -> None:
    given = {"replica.lag.time.max.ms": "12345", "group.initial.rebalance.delay.ms": "0"}
    whole, short = effective_config(AS_CONFIGURED, given, 3), effective_config(SHORTENED, given, 3)
    assert short.kafka.replica_lag_time_max_us == 1_234_500
    assert short.zookeeper.tick_time_us == 300_000
    for one, other in ((whole.kafka, short.kafka), (whole.client, short.client), (whole.zookeeper, short.zookeeper)):
        for item in fields(one):
            value, shortened = getattr(one, item.name), getattr(other, item.name)
            is_time = item.metadata["unit"] in ("ms", "s", "min", "h") and value is not None and 0 < value < 2**63
            if is_time and item.name != "metadata_max_idle_interval_us":
                assert value == shortened * 10, item.name
            else:
                assert value == shortened, item.name


@pytest.mark.parametrize(
    ("given", "refused"),
    [
        ({"broker.heartbeat.interval.ms": "9000"}, False),
        ({"group.max.session.timeout.ms": "30000"}, False),
        ({"replica.lag.time.max.ms": "400"}, True),
        ({"replica.fetch.wait.max.ms": "30001"}, True),
        ({"default.replication.factor": "4"}, True),
    ],
)
def test_only_what_kafka_refuses_is_refused(given: dict[str, str], refused: bool) -> None:
    if refused:
        with pytest.raises(PropertyError):
            effective_config(AS_CONFIGURED, given, 3)
    else:
        effective_config(AS_CONFIGURED, given, 3)


def test_a_spec_keeps_the_profile_and_the_sources() -> None:
    spec = RunSpec(
        3, profile=SHORTENED, properties={"min.insync.replicas": "2"}, sources={"min.insync.replicas": "f line 5"}
    )
    assert spec_from_data(spec.to_data(), "f") == spec
    assert "sources" not in replace(spec, sources={}).to_data(), "earlier versions read specs without them"
    assert config_of(spec).kafka.default_replication_factor == 1


@pytest.mark.parametrize(("profile", "verdict"), [(SHORTENED, "invalid"), ("campaign", "valid")])
def test_the_one_replica_that_kafka_gives_a_topic_is_lost_with_its_power(profile: str, verdict: str) -> None:
    power_loss: dict[str, Any] = {
        "kind": "power-loss",
        "at_us": 3_000_000,
        "duration_us": 500_000,
        "target": {"role": "leader", "partition": "orders-0"},
    }
    result = run(
        with_steady_workload(
            RunSpec(1, profile=profile, shape=Shape(3, 3, 6, True), duration_us=4_000_000, faults=[power_loss])
        )
    )
    assert result.verdict == verdict
    messages = [violation.message for each in result.results for violation in each.violations]
    assert all("default.replication.factor=1" in message for message in messages)


# --- the output -------------------------------------------------------------------------------------------------------


def test_each_setting_is_printed_with_its_source() -> None:
    spec = RunSpec(
        1,
        profile=SHORTENED,
        properties={"min.insync.replicas": "2"},
        topic_config={"flush.messages": "1"},
        sources={"min.insync.replicas": "/etc/kafka/server.properties line 5"},
    )
    cluster = cluster_under_test(spec)
    assert cluster.lines() == [
        "Kafka 4.0 (KRaft), 3 controllers, 3 brokers; all times divided by 10",
        "server.properties: min.insync.replicas=2",
        "topic config: flush.messages=1",
        "Kafka's defaults: default.replication.factor=1, offsets.topic.replication.factor=3, "
        "unclean.leader.election.enable=false",
        "Fencepost's producers: acks=all, sometimes 1 or 0",
    ]
    assert cluster.to_data()["settings"][2] == {
        "name": "min.insync.replicas",
        "value": "2",
        "source": "/etc/kafka/server.properties line 5",
    }


def test_the_default_cluster_is_described_in_one_line() -> None:
    cluster = cluster_under_test(RunSpec(1, mode="zk"))
    assert cluster.lines() == ["Kafka 3.9 (ZooKeeper), 3 replicas, min.insync.replicas=2"]


def test_an_option_that_changes_a_key_setting_prints_all_of_them() -> None:
    cluster = cluster_under_test(RunSpec(1, topic_config={"unclean.leader.election.enable": "true"}))
    assert cluster.lines() == [
        "Kafka 4.0 (KRaft), 3 controllers, 3 brokers",
        "Fencepost's defaults (--profile campaign): default.replication.factor=3, offsets.topic.replication.factor=3, "
        "min.insync.replicas=2, log.flush.interval.messages=never",
        "topic config: unclean.leader.election.enable=true",
        "Fencepost's producers: acks=all, sometimes 1 or 0",
    ]


@pytest.mark.parametrize(
    ("properties", "brokers", "warning"),
    [
        ({}, 3, None),
        ({}, 1, "no consumer group can work"),
        ({"min.insync.replicas": "2"}, 3, "min.insync.replicas=2 does not help"),
        ({"min.insync.replicas": "2", "default.replication.factor": "3"}, 3, None),
        ({"log.flush.interval.ms": "1000"}, 3, "log.flush.interval.ms has no effect"),
        ({"log.flush.interval.ms": "1000", "log.flush.scheduler.interval.ms": "1000"}, 3, None),
        ({"broker.session.timeout.ms": "2000"}, 3, "brokers are fenced between two heartbeats"),
        ({"broker.session.timeout.ms": "2001"}, 3, None),
        ({"group.max.session.timeout.ms": "30000"}, 3, "no consumer can join a group"),
    ],
)
def test_surprising_combinations_get_a_warning(properties: dict[str, str], brokers: int, warning: str | None) -> None:
    spec = RunSpec(1, profile=SHORTENED, shape=Shape(brokers=brokers), properties=properties)
    surprises = cluster_under_test(spec).surprises
    assert [line.startswith(warning or "?") for line in surprises] == ([] if warning is None else [True])


@pytest.mark.parametrize(
    ("name", "value", "matters"),
    [
        ("group.max.size", "60", True),
        ("group.max.size", "2147483647", False),
        ("log.dirs", "/a,/b", False),
        ("broker.rack", "a", False),
        ("num.io.threads", "8", False),
    ],
)
def test_unmodelled_properties_that_might_change_the_verdict(name: str, value: str, matters: bool) -> None:
    assert list(unmodelled_risks([Property(name, value, "f")], "kraft")) == [name] * matters


@pytest.mark.soak
def test_the_command_prints_the_configuration_below_the_verdict(command: Command) -> None:
    Path("pause.json").write_text('[{"kind": "pause", "at": "1s", "duration": "100ms", "target": "broker"}]')
    run = ("run", "--duration", "2s", "--schedule", "pause.json", "--server-properties", "server.properties")
    code, out, _ = command(*run)
    assert code == 0
    caveats = " ".join(out.partition("\n  checked ")[0].split())
    assert "warning group.max.size: a group that is full refuses members" in caveats
    assert "left out (not modelled): group.max.size, num.io.threads" in caveats
    assert "note min.insync.replicas=2 does not help" in caveats
    assert "engine the model of Kafka 4.0 (KRaft), 3 combined nodes" in caveats
    assert "config server.properties: min.insync.replicas=2" in caveats


@pytest.mark.parametrize(
    ("arguments", "profile"),
    [
        ([], "campaign"),
        (["--profile", "kafka-defaults"], "kafka-defaults"),
        (["--server-properties", "server.properties"], SHORTENED),
        (["--server-properties", "server.properties", "--profile", "kafka-defaults"], AS_CONFIGURED),
        (["--server-properties", "server.properties", "--profile", "campaign"], "campaign"),
    ],
)
def test_the_profile_of_a_users_own_file(command: Command, arguments: list[str], profile: str) -> None:
    from fencepost.harness.cli.commands.runs.run import run as run_command
    from fencepost.harness.options.planning import plan_run

    options = run_command.make_context("run", list(arguments)).params
    assert plan_run(1, SimulationOptions.of(options)).spec.profile == profile


def test_the_transaction_log_fits_the_brokers_or_is_refused() -> None:
    kafka = effective_config("campaign", {}, 1).kafka
    assert (kafka.transaction_state_log_replication_factor, kafka.transaction_state_log_min_isr) == (1, 1)
    for given in (
        {"transaction.state.log.replication.factor": "4"},
        {"transaction.version": "3"},
        {"transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "2"},
    ):
        with pytest.raises(PropertyError, match="must be"):
            effective_config("campaign", given, 3)
