"""What the test suites of client libraries expect of a cluster."""

from pathlib import Path

import pytest
from on_the_wire.wire_cluster import WireCluster, assert_valid
from on_the_wire.wire_exchanges.records import produced
from on_the_wire.wire_messages import batch, framed, request_frame
from suite.plugged_pytest import run_pytest

from fencepost.harness.wire.spec import Topic, wire_spec
from fencepost.histories.errors import InputError


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_broker_0_leads_and_fails_over_like_any_other(mode: str) -> None:
    cluster = WireCluster(wire_spec(1, topics=[Topic("orders", 3)], mode=mode, first_broker_id=0))
    assert [one["node_id"] for one in cluster.connect(0).ask("metadata", 12)["brokers"]] == [0, 1, 2]
    index = next(index for index in range(3) if cluster.leader(f"orders-{index}") == 0)
    for offset in range(2):
        connection = cluster.connect(cluster.leader(f"orders-{index}"))
        response = connection.ask("produce", 11, **produced(("orders", None), batch(), index=index))
        assert response["responses"][0]["partition_responses"][0]["base_offset"] == offset
        if not offset:
            cluster.execution.inject([{"kind": "kill", "at": "0s", "duration": "1h", "target": "node 0"}])
            cluster.run_for(10_000_000)
    assert_valid(cluster.execution)


@pytest.mark.parametrize("first", [-1, 99, True])
def test_a_first_broker_id_outside_its_range_is_refused(first: int) -> None:
    with pytest.raises(InputError, match="it must be from 0 to 98"):
        wire_spec(first_broker_id=first)


@pytest.mark.parametrize(("mode", "error"), [("kraft", "UNKNOWN_TOPIC_OR_PARTITION"), ("zk", "LEADER_NOT_AVAILABLE")])
def test_the_request_that_creates_a_topic_gets_the_error_of_the_mode(mode: str, error: str) -> None:
    cluster = WireCluster(wire_spec(1, brokers=1, mode=mode))
    connection, errors = cluster.connect(1), []
    for is_allowed in (False, True, True):
        response = connection.ask("metadata", 9, topics=[{"name": "new"}], allow_auto_topic_creation=is_allowed)
        errors.append(response["topics"][0]["error_code"])
        cluster.run_for(1_000_000)
    assert errors == ["UNKNOWN_TOPIC_OR_PARTITION", error, None]


@pytest.mark.parametrize(("mode", "release"), [("kraft", (4, 1)), ("zk", (3, 9))])
def test_a_client_infers_the_release_of_the_mode(mode: str, release: tuple[int, int]) -> None:
    from kafka.protocol.broker_version_data import BrokerVersionData

    response = WireCluster(wire_spec(1, brokers=1, mode=mode)).connect(1).ask("api_versions", 0)
    offered = {one["api_key"]: (one["min_version"], one["max_version"]) for one in response["api_keys"]}
    assert BrokerVersionData(api_versions=offered).broker_version == release


def test_unsupported_requests_are_named_before_other_reasons() -> None:
    cluster = WireCluster(wire_spec(1, brokers=1))
    for frame in (framed(b"\0"), request_frame("describe_delegation_token", 1), framed(b"\0\0\0\2" + bytes(6))):
        cluster.connect(1).send(frame)
    assert [line.partition(": ")[2] for line in cluster.execution.gateway.refusals()] == [
        "DescribeDelegationToken (API 41) is not supported",
        "version 2 of Produce (API 0) is not supported",
        "the request ends in the middle of a field",
    ]


@pytest.mark.soak
def test_pytest_names_an_unsupported_request_of_a_test_that_fails(tmp_path: Path) -> None:
    source = f"""
import socket

def test_tokens(live_cluster):
    with socket.create_connection(live_cluster.server.address(0, 1), 60) as connection:
        connection.sendall({request_frame("describe_delegation_token", 1)!r})
        assert connection.recv(1)
"""
    assert "DescribeDelegationToken (API 41) is not supported" in run_pytest(tmp_path, source).stdout
