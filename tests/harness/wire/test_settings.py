"""A setting has its effect, is refused, or is named. `test_exchanges.py` compares each one with real brokers."""

import pytest
from on_the_wire.wire_cluster import WireCluster, assert_valid
from on_the_wire.wire_exchanges.records import produced
from on_the_wire.wire_messages import batch

from fencepost.harness.spec.schedules.schedule_file import read_schedule
from fencepost.harness.wire.codec.compression import NAMED_CODECS, compress, decompress
from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.spec import Topic, wire_spec
from fencepost.histories.errors import InputError

BROKER, GROUP = 4, 32


def test_only_the_settings_without_effect_are_named() -> None:
    cluster = WireCluster(wire_spec(1, topics=[Topic("orders", 1, configs={"retention.ms": "9000000"})]))
    unused, connection = cluster.execution.context.unused_settings, cluster.connect()
    topic = {"name": "a", "num_partitions": 1, "replication_factor": 3}
    for name, validate_only in (("segment.jitter.ms", True), ("index.interval.bytes", False)):
        assert unused.lines() == []
        configs = [{"name": name, "value": "5"}, {"name": "segment.ms", "value": "5"}]
        connection.ask("create_topics", 7, topics=[{**topic, "configs": configs}], validate_only=validate_only)
    configs = [{"name": "streams.session.timeout.ms", "config_operation": 0, "value": "50000"}]
    resource = {"resource_type": GROUP, "resource_name": "billing", "configs": configs}
    connection.ask("incremental_alter_configs", 1, resources=[resource])
    quota = {"key": "producer_byte_rate", "value": 9.0, "remove": False}
    entity = {"entity_type": "user", "entity_name": "ada"}
    connection.ask("alter_client_quotas", 1, entries=[{"entity": [entity], "ops": [quota]}], validate_only=False)
    assert unused.lines() == [
        "the simulated cluster accepts these settings of a topic, without effect: index.interval.bytes",
        "the simulated cluster accepts these settings of a group, without effect: streams.session.timeout.ms",
        "the simulated cluster accepts these settings of a quota, without effect: producer_byte_rate",
    ]


@pytest.mark.parametrize("configs", [{"segment.bytes": "1000"}, {"message.format.version": "3.0"}])
def test_the_first_topics_are_validated_by_the_release(configs: dict[str, str]) -> None:
    topics = [Topic("orders", configs=configs)]
    WireExecution(wire_spec(topics=topics, kafka_version="3.9"))
    with pytest.raises(InputError, match=next(iter(configs))):
        WireExecution(wire_spec(topics=topics, kafka_version="4.1"))


@pytest.mark.parametrize("codec", NAMED_CODECS.values())
def test_what_a_broker_compresses_can_be_read(codec: int) -> None:
    data = b"value " * 30_000
    assert decompress(codec, compress(codec, data), len(data)) == data


def change_minimum(cluster: WireCluster, value: str | None, broker: str = "") -> str | None:
    """Set or delete min.insync.replicas of a broker or of the cluster, and return the error."""
    configs = [{"name": "min.insync.replicas", "config_operation": int(value is None), "value": value}]
    resource = {"resource_type": BROKER, "resource_name": broker, "configs": configs}
    response = cluster.connect().ask("incremental_alter_configs", 1, resources=[resource])
    cluster.run_for(1_000_000)
    return response["responses"][0]["error_code"]


def test_with_eligible_replicas_the_minimum_is_one_for_all_brokers() -> None:
    cluster = WireCluster(wire_spec(1, topics=[Topic("orders", 1)], kafka_version="4.4"))
    assert change_minimum(cluster, "3") is None
    assert change_minimum(cluster, None) == change_minimum(cluster, "1", str(cluster.leader())) == "INVALID_CONFIG"


@pytest.mark.parametrize(("mode", "release"), [("kraft", "4.4"), ("kraft", "3.9"), ("zk", "3.9")])
def test_the_default_minimum_can_be_changed(mode: str, release: str) -> None:
    def produce(acks: int = -1) -> str | None:
        response = cluster.connect().ask("produce", 11, **produced(("orders", None), batch(), acks=acks))
        return response["responses"][0]["partition_responses"][0]["error_code"]

    stop = {"kind": "shutdown", "at": "3s", "duration": "200s", "target": "follower orders-0"}
    faults = read_schedule([stop], "test")
    cluster = WireCluster(wire_spec(1, topics=[Topic("orders", 1)], faults=faults, mode=mode, kafka_version=release))
    assert change_minimum(cluster, "3") is None
    cluster.run_for(10_000_000)
    assert (produce(), produce(acks=1)) == ("NOT_ENOUGH_REPLICAS", None)
    cluster.run_for(60_000_000)  # the high watermark may stand still for any time
    assert (change_minimum(cluster, "2"), produce()) == (None, None)
    assert cluster.execution.context.unused_settings.lines() == []
    assert_valid(cluster.execution)
