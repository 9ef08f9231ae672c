"""Faults, the history and the limits, without sockets."""

import pickle
from dataclasses import replace
from typing import Any

import pytest
from on_the_wire.wire_cluster import WireCluster, WireConnection, assert_valid
from on_the_wire.wire_exchanges import EXCHANGES
from on_the_wire.wire_exchanges.records import produced
from on_the_wire.wire_messages import batch, record, request_frame, response_data
from on_the_wire.wire_peer import SimulatedPeer

from fencepost.harness.results.debugger.checkpoints import ClusterPickler
from fencepost.harness.wire.codec.batches import read_records
from fencepost.harness.wire.dependency_calls import POINTS
from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.recording import Kind
from fencepost.harness.wire.spec import Limits, Topic, wire_spec
from fencepost.histories.errors import InputError
from fencepost.histories.recorder import digest
from fencepost.nemesis.core.events import APPLICATION_POINTS

ORDERS = ("orders", None)
AUTHORIZER = {
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "allow.everyone.if.no.acl.found": "true",
}


def cluster_with(limits: Limits | None = None, configs: dict[str, str] | None = None, **more: Any) -> WireCluster:
    spec = wire_spec(1, topics=[Topic("orders", 1, configs=configs or {})], **more)
    return WireCluster(replace(spec, limits=limits or Limits()))


def produce(connection: WireConnection, records: bytes, acks: int = -1, topic: Any = ORDERS) -> Any:
    response = connection.ask("produce", 11, **produced(topic, records, acks=acks))
    return response and response["responses"][0]["partition_responses"][0]


def fetch_frame(offset: int, max_wait: int = 0) -> bytes:
    return request_frame(
        "fetch",
        12,
        max_wait=max_wait,
        min_bytes=1,
        topics=[{"topic": "orders", "partitions": [{"fetch_offset": offset, "partition_max_bytes": 1 << 20}]}],
    )


def fetched(connection: WireConnection) -> Any:
    return response_data("fetch", 12, connection.receive())["responses"][0]["partitions"][0]


def outcomes(cluster: WireCluster, f: str = "app-produce") -> list[str]:
    return [event.type for event in cluster.events(f) if event.type != "invoke"]


def test_an_acknowledgement_counts_only_when_it_reaches_the_application() -> None:
    cluster = cluster_with(
        faults=[
            {
                "kind": "reset",
                "target": "peer",
                "others": "brokers",
                "at_point": {"point": "application:acknowledged:orders", "count": 2},
            }
        ]
    )
    connection = cluster.connect()
    assert produce(connection, batch(2))["base_offset"] == 0
    assert produce(connection, batch(3)) is None
    assert produce(cluster.connect(), batch(0))["error_code"] == "INVALID_RECORD"
    assert outcomes(cluster) == ["ok", "info", "fail"]
    assert [one.payload.name for one in cluster.execution.committed_batches("orders-0")] == ["b0", "b1"]
    assert [one.timestamp_ms for one in cluster.execution.records_of("b1")] == [1_000_000, 1_000_001, 1_000_002]
    assert_valid(cluster.execution)


def test_an_unreplicated_tail_is_truncated_and_the_old_leader_names_the_new_one() -> None:
    cluster = cluster_with()
    old, connection = cluster.leader(), cluster.connect()
    cluster.execution.inject(
        [
            {"kind": "cut-roles", "at": "0s", "duration": "4s", "target": "leader orders-0", "others": others}
            for others in ("brokers", "controllers")
        ]
    )
    cluster.run_for(1000)
    assert produce(connection, batch(), acks=1)["base_offset"] == 0
    cluster.run_for(8_000_000)
    refused = connection.ask("produce", 11, **produced(ORDERS, batch()))
    assert refused["responses"][0]["partition_responses"][0]["current_leader"]["leader_id"] == cluster.leader() != old
    assert [endpoint["port"] for endpoint in refused["node_endpoints"]] == [cluster.leader()]
    assert not list(cluster.execution.committed_batches("orders-0"))


def test_a_waiting_fetch_ends_with_the_first_record_and_holds_up_its_connection() -> None:
    cluster = cluster_with()
    reader = cluster.connect()
    reader.send(fetch_frame(0, max_wait=60_000) + request_frame("api_versions", 0, 2))
    with pytest.raises(TimeoutError):
        reader.receive(100_000)
    produce(cluster.connect(), batch(2))
    assert len(read_records(fetched(reader)["records"], 1000)) == 2
    assert reader.receive()[:4] == (2).to_bytes(4)
    assert cluster.events("app-fetch")[-1].value["batches"] == [["b0", 0, 2]]


def test_a_fault_on_one_instance_spares_the_other() -> None:
    cluster = cluster_with(instances=2)
    first, second = cluster.connect(instance=0), cluster.connect(instance=1)
    assert [one["port"] for one in second.ask("metadata", 12, topics=[])["brokers"]] == [101, 102, 103]
    cluster.execution.inject(
        [
            {"kind": "pause", "at": "0s", "duration": "1s", "target": "node 1001"},
            {"kind": "kill", "at": "2s", "duration": "1s", "target": "node 1001"},
        ]
    )
    cluster.run_for(1000)
    first.send(request_frame("produce", 11, **produced(ORDERS, batch())))
    assert produce(second, batch())["base_offset"] == 0
    assert response_data("produce", 11, first.receive())["responses"][0]["partition_responses"][0]["base_offset"] == 1
    assert first.receive() is None
    assert produce(second, batch())["base_offset"] == 2
    assert [event.value["instance"] for event in cluster.events("app-produce") if event.type == "ok"] == [1, 0, 1]


def test_a_dead_broker_refuses_connections_and_one_without_power_is_silent() -> None:
    cluster = cluster_with()
    execution = cluster.execution
    execution.inject(
        [
            {"kind": "kill", "at": "0s", "duration": "1h", "target": "node 1"},
            {"kind": "power-loss", "at": "0s", "duration": "1h", "target": "node 2"},
        ]
    )
    cluster.run_for(1000)
    assert [execution.refuses(0, broker_id) for broker_id in (1, 2, 3)] == [True, False, False]
    assert cluster.connect(1).ask("api_versions", 0) is None
    with pytest.raises(TimeoutError):
        cluster.connect(2).receive(500_000)
    execution.take(Kind.END_FAULTS)
    cluster.run_for(5_000_000)
    assert cluster.connect(1).ask("api_versions", 0)["api_keys"]


def test_every_point_of_an_application_is_reached() -> None:
    peer = SimulatedPeer("points")
    faults = [
        {
            "kind": "slow-node",
            "target": "here",
            "duration": "1ms",
            "delay": "1ms",
            "at_point": {"point": f"application:{name}"},
        }
        for name in (*APPLICATION_POINTS, "fetched:other")
    ]
    peer.cluster.execution.inject(faults)
    for peer.name in ("consumer_protocol", "transactions_of_version_1"):
        EXCHANGES[peer.name](peer)
    execution = peer.cluster.execution
    execution.take(Kind.EXITED)
    for step in POINTS:
        execution.take(Kind.DEPENDENCY, 1, [step, 0, "db"])
    execution.run_until(execution.cluster.now_us + 1)
    assert len(peer.cluster.events("slow-node")) == len(APPLICATION_POINTS)


def test_a_trigger_counts_only_the_requests_of_its_peers() -> None:
    peer = SimulatedPeer("consumer_protocol")
    host = peer.cluster.execution.hosts[0].node_id
    slow = {"kind": "slow-node", "target": "here", "duration": "1ms", "delay": "1ms"}
    triggers = [{"point": "application:assigned", "peers": peers} for peers in ([host + 1], [host + 1, host])]
    peer.cluster.execution.inject([slow | {"at_point": trigger} for trigger in triggers])
    EXCHANGES[peer.name](peer)
    assert [event.fault for event in peer.cluster.events("slow-node")] == [1]


@pytest.mark.parametrize(
    ("fault", "message"),
    [
        ({"kind": "kill", "at": "0s", "duration": "1s", "target": "node 9"}, "there is no node 9"),
        (
            {"kind": "kill", "at_point": {"point": "application:fetch"}, "duration": "1s", "target": "here"},
            "did you mean application:fetched",
        ),
    ],
)
def test_an_invalid_fault_is_refused_and_not_recorded(fault: dict[str, Any], message: str) -> None:
    execution = cluster_with().execution
    inputs = list(execution.inputs)
    with pytest.raises(InputError, match=message):
        execution.inject([fault])
    assert execution.inputs == inputs


def test_a_copy_of_a_run_with_waiting_requests_continues_alike() -> None:
    cluster = cluster_with()
    cluster.connect().send(fetch_frame(0, max_wait=60_000))
    cluster.connect().send(request_frame("produce", 11, **produced(ORDERS, batch())))
    cluster.run_for(1_300)
    copy = pickle.loads(ClusterPickler.dumps(cluster.execution))
    for execution in (cluster.execution, copy):
        execution.run_until(execution.cluster.now_us + 100_000)
    assert outcomes(cluster, "app-fetch") == ["ok"]
    assert digest(copy.recorder.events) == digest(cluster.execution.recorder.events)
    assert copy.gateway.output == cluster.output


def test_deleted_records_stay_deleted_after_a_failover() -> None:
    cluster = cluster_with()
    connection = cluster.connect()
    produce(connection, batch(5))
    response = connection.ask("delete_records", 2, topics=[{"name": "orders", "partitions": [{"offset": 3}]}])
    assert response["topics"][0]["partitions"] == [{"partition_index": 0, "low_watermark": 3, "error_code": None}]
    cluster.execution.inject([{"kind": "kill", "at": "0s", "duration": "1h", "target": "leader orders-0"}])
    cluster.run_for(4_000_000)
    connection = cluster.connect()
    for offset, error in ((2, "OFFSET_OUT_OF_RANGE"), (3, None)):
        connection.send(fetch_frame(offset))
        assert fetched(connection)["error_code"] == error
    assert_valid(cluster.execution)


def test_compaction_also_takes_what_was_written_before_the_topic_was_compacted() -> None:
    cluster = cluster_with(configs={"segment.ms": "100"}, properties={"log.cleaner.backoff.ms": "200"})
    connection = cluster.connect()
    for index, keys in enumerate(((None, b"a", b"a"), (b"b",))):
        records = b"".join(record(offset, key) for offset, key in enumerate(keys))
        produce(connection, batch(len(keys), records=records, time_ms=1000 * index + 1_700_000_000_000))
    configs = [{"name": "cleanup.policy", "config_operation": 0, "value": "compact"}]
    resource = {"resource_type": 2, "resource_name": "orders", "configs": configs}
    connection.ask("incremental_alter_configs", 1, resources=[resource])
    cluster.run_for(2_000_000)
    connection.send(fetch_frame(0))
    data = fetched(connection)["records"]
    assert [one.offset_delta for one in read_records(data[: 12 + int.from_bytes(data[8:12])], 1000)] == [2]
    assert_valid(cluster.execution)


def test_compaction_leaves_the_latest_record_of_each_key() -> None:
    cluster = cluster_with(
        configs={"cleanup.policy": "compact", "segment.ms": "100"}, properties={"log.cleaner.backoff.ms": "200"}
    )
    connection = cluster.connect()
    for index, keys in enumerate(((b"a", b"b", b"a"), (b"c",), (b"d",))):
        records = b"".join(record(offset, key, b"%d" % offset) for offset, key in enumerate(keys))
        produce(connection, batch(len(keys), records=records, is_gzip=True, time_ms=1000 * index + 1_700_000_000_000))
        cluster.run_for(1_000_000)
    connection.send(fetch_frame(0))
    data = fetched(connection)["records"]
    first = read_records(data[: 12 + int.from_bytes(data[8:12])], 1000)
    assert [(one.offset_delta, one.key, one.value, one.headers) for one in first] == [
        (1, b"b", b"1", ((b"h", None),)),
        (2, b"a", b"2", ((b"h", None),)),
    ]
    assert_valid(cluster.execution)


def test_acls_are_listed_enforced_and_deleted() -> None:
    cluster = cluster_with(properties=AUTHORIZER)
    connection = cluster.connect()
    entry = {"principal": "User:ANONYMOUS", "host": "*", "operation": 3, "permission_type": 3}
    created = connection.ask(
        "create_acls",
        3,
        creations=[
            {**entry, "resource_type": 2, "resource_name": "orders", "resource_pattern_type": kind} for kind in (3, 2)
        ],
    )
    assert [result["error_code"] for result in created["results"]] == [None, "INVALID_REQUEST"]
    assert produce(connection, batch())["error_code"] == "TOPIC_AUTHORIZATION_FAILED"
    anything = {"resource_type_filter": 1, "pattern_type_filter": 1, "operation": 1, "permission_type": 1}
    assert [resource["acls"] for resource in connection.ask("describe_acls", 3, **anything)["resources"]] == [[entry]]
    assert len(connection.ask("delete_acls", 3, filters=[anything])["filter_results"][0]["matching_acls"]) == 1
    assert produce(connection, batch())["error_code"] is None
    assert_valid(cluster.execution)


def test_a_reassignment_is_listed_until_it_is_done() -> None:
    cluster = WireCluster(wire_spec(1, topics=[Topic("orders", 1, 1)]))
    source, connection = cluster.leader(), cluster.connect()
    target = source % 3 + 1
    cluster.execution.inject([{"kind": "pause", "at": "0s", "duration": "1s", "target": f"node {target}"}])
    connection.ask(
        "alter_partition_reassignments", 0, topics=[{"name": "orders", "partitions": [{"replicas": [target]}]}]
    )
    (moving,) = connection.ask("list_partition_reassignments", 0)["topics"][0]["partitions"]
    assert (moving["adding_replicas"], moving["removing_replicas"]) == ([target], [source])
    cluster.run_for(3_000_000)
    assert connection.ask("list_partition_reassignments", 0)["topics"] == []
    assert cluster.leader() == target
    assert_valid(cluster.execution)


def test_a_broker_property_changes_only_if_the_change_has_its_effect() -> None:
    connection = cluster_with().connect()
    errors = [
        connection.ask(
            "incremental_alter_configs",
            1,
            resources=[{"resource_type": 4, "configs": [{"name": name, "value": value}]}],
        )["responses"][0]["error_code"]
        for name, value in (("unclean.leader.election.enable", "true"), ("message.max.bytes", "50"))
    ]
    assert errors == ["INVALID_REQUEST", None]
    assert produce(connection, batch())["error_code"] == "MESSAGE_TOO_LARGE"


def test_the_history_of_an_idle_cluster_grows_by_under_three_events_a_second() -> None:
    cluster = cluster_with()
    cluster.run_for(10_000_000)
    events = len(cluster.execution.recorder.events)
    cluster.run_for(30_000_000)
    assert len(cluster.execution.recorder.events) - events < 90


def test_a_batch_that_decompresses_beyond_the_limit_is_refused() -> None:
    cluster = cluster_with(Limits(decompressed_bytes=10_000))
    errors = [
        produce(cluster.connect(), batch(records=record(value=bytes(size)), is_gzip=True))["error_code"]
        for size in (9_000, 10_000)
    ]
    assert errors == [None, "MESSAGE_TOO_LARGE"]
    assert "10,000 bytes after decompression" in cluster.execution.context.gaps[0]


def test_the_cluster_stops_serving_at_its_limit_of_stored_bytes() -> None:
    cluster = cluster_with(Limits(stored_bytes=2_000_000))
    connection = cluster.connect()
    results = [produce(connection, batch(records=record(value=bytes(size)))) for size in (500_000, 600_000)]
    assert (results[0]["base_offset"], results[-1]) == (0, None)
    assert cluster.execution.refuses(0, 1)
    assert "2,000,000 stored bytes" in cluster.execution.context.gaps[0]


def test_connections_and_partitions_beyond_their_limits_are_refused() -> None:
    cluster = cluster_with(Limits(connections=2, partitions=10))
    first, second, third = (cluster.connect() for _ in range(3))
    assert third.receive() is None
    second.close()
    assert cluster.connect().ask("api_versions", 0)
    errors = [
        first.ask("create_topics", 7, topics=[{"name": f"t{count}", "num_partitions": count, "replication_factor": 1}])[
            "topics"
        ][0]["error_code"]
        for count in (4, 3)
    ]
    assert errors == ["POLICY_VIOLATION", None]
    assert len(cluster.execution.context.gaps) == 2


def test_an_exception_in_a_handler_closes_one_connection_and_is_a_gap(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = cluster_with()
    monkeypatch.setattr("fencepost.harness.wire.requests.produce._records", None)
    assert produce(cluster.connect(), batch()) is None
    assert cluster.connect().ask("api_versions", 0)
    assert "failed to handle ProduceRequest version 11: TypeError" in cluster.execution.context.gaps[0]


@pytest.mark.parametrize("wrong", [{"throttle_time": "1"}, {"throttle_time": 1 << 40}, {"responses": [{"name": 7}]}])
def test_a_response_that_cannot_be_encoded_closes_one_connection_and_is_a_gap(
    monkeypatch: pytest.MonkeyPatch, wrong: dict[str, Any]
) -> None:
    cluster = cluster_with()
    monkeypatch.setattr("fencepost.harness.wire.requests.produce._respond", lambda call, *_: call.respond(**wrong))
    assert produce(cluster.connect(), batch()) is None
    assert cluster.connect().ask("api_versions", 0)
    assert "failed to handle ProduceRequest version 11" in cluster.execution.context.gaps[0]


@pytest.mark.parametrize(("seed", "mode"), [(1, "kraft"), (2, "kraft"), (1, "zk")])
def test_all_coordinators_have_loaded_when_the_cluster_is_ready(seed: int, mode: str) -> None:
    events = WireExecution(wire_spec(seed, mode=mode)).recorder.events
    assert len({event.key for event in events if event.f.endswith("coordinator-loaded")}) == 6
