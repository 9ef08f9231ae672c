"""SASL, credentials and ACLs on the simulated brokers, without sockets."""

import base64
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from hypothesis import given, seed, settings
from hypothesis import strategies as st
from on_the_wire.wire_cluster import WireCluster, WireConnection, assert_valid
from on_the_wire.wire_exchanges import logins, stored_lines
from on_the_wire.wire_exchanges.logins import USERS, plain_token, scram_final, scram_first, upsertion
from on_the_wire.wire_exchanges.peer import Peer
from on_the_wire.wire_messages import batch, framed, request_frame
from on_the_wire.wire_peer import SimulatedPeer

from fencepost.checkers.kafka.run.requested_faults import injected_faults
from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.generated_faults import protocol_faults
from fencepost.harness.wire.recording import read_recording, write_recording
from fencepost.harness.wire.spec import Topic, wire_spec
from fencepost.histories.recorder import digest
from fencepost.model.configuration.values import STANDARD_AUTHORIZER
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.schedule.lines import typed_fault

PASSWORD = USERS["alice"]
TOPIC, TRANSACTIONAL_ID = 2, 5
ANY, MATCH, LITERAL, PREFIXED = 1, 2, 3, 4
WRITE, DENY, ALLOW = 4, 2, 3


def secured(*topics: str, mode: str = "kraft", users: dict[str, str] = USERS, **properties: str) -> WireCluster:
    named = {name.replace("_", "."): value for name, value in properties.items()}
    spec = wire_spec(1, brokers=1, mode=mode, topics=[Topic(name, 1) for name in topics], properties=named)
    return WireCluster(replace(spec, users=users))


def log_in(connection: WireConnection, user: str = "alice") -> int:
    """Return the session's lifetime in milliseconds."""
    assert connection.ask("sasl_handshake", 1, mechanism="PLAIN")["error_code"] is None
    response = connection.ask("sasl_authenticate", 2, auth_bytes=plain_token(user, USERS[user]))
    assert response["error_code"] is None
    return int(response["session_lifetime"])


def logged_in(cluster: WireCluster, user: str = "alice") -> WireConnection:
    log_in(connection := cluster.connect(1), user)
    return connection


def works(connection: WireConnection) -> bool:
    return connection.ask("metadata", 1, topics=[]) is not None


def recorded(cluster: WireCluster) -> bytes:
    return b"".join(one.data for one in cluster.execution.inputs)


@pytest.mark.parametrize("exchange", logins.EXCHANGES)
def test_logins_get_the_responses_of_kafka_and_replay(exchange: Callable[[Peer], None], tmp_path: Path) -> None:
    peer = SimulatedPeer(exchange.__name__, has_sasl=True)
    exchange(peer)
    assert peer.lines == stored_lines(peer.name, logins.STORED)
    assert_valid(execution := peer.cluster.execution)
    secrets = [b"clientnonce", b"pepper", upsertion("carol", "first")["salted_password"], PASSWORD[:6].encode()]
    assert not [secret for secret in secrets if secret in recorded(peer.cluster)]

    write_recording(execution.recording, tmp_path / "recording.gz")
    replay = WireExecution.replaying(read_recording(tmp_path / "recording.gz"))
    replay.run_to_end()
    assert replay.wire_spec.users == dict.fromkeys(USERS, "")
    assert digest(replay.recorder.events) == digest(execution.recorder.events)


def test_credentials_are_the_same_on_zookeeper() -> None:
    peer = SimulatedPeer("scram_credentials", "zk", has_sasl=True)
    logins.scram_credentials(peer)
    assert peer.lines == stored_lines(peer.name, logins.STORED)
    assert_valid(peer.cluster.execution)


@pytest.mark.parametrize("mechanism", ["SCRAM-SHA-256", "SCRAM-SHA-512"])
def test_a_user_of_the_spec_can_use_scram_with_bare_tokens(mechanism: str) -> None:
    connection = secured().connect(1)
    connection.ask("sasl_handshake", 0, mechanism=mechanism)
    connection.send(framed(scram_first("alice")))
    final, expected = scram_final(mechanism, "alice", PASSWORD, connection.receive() or b"")
    connection.send(framed(final))
    assert connection.receive() == expected
    described = connection.ask("describe_user_scram_credentials", 0, users=None)["results"]
    assert [(one["user"], len(one["credential_infos"])) for one in described] == [("alice", 2), ("bob", 2)]


@pytest.mark.parametrize(("mode", "error"), [("kraft", "SASL_AUTHENTICATION_FAILED"), ("zk", None)])
def test_only_kafka_4_refuses_a_repeated_nonce(mode: str, error: str | None) -> None:
    cluster = secured(mode=mode)
    connection = cluster.connect(1)
    connection.ask("sasl_handshake", 1, mechanism="SCRAM-SHA-256")
    challenge = connection.ask("sasl_authenticate", 2, auth_bytes=scram_first("alice"))["auth_bytes"]
    final, _ = scram_final("SCRAM-SHA-256", "alice", PASSWORD, challenge, repeated=b"clientnonce")
    assert connection.ask("sasl_authenticate", 2, auth_bytes=final)["error_code"] == error
    assert any("2.6.1" in why for why in cluster.execution.context.shut_out) == (error is not None)


@pytest.mark.parametrize("users", [USERS, {}])
def test_no_split_of_a_login_gets_into_the_recording(users: dict[str, str]) -> None:
    cluster, token = secured(users=users), plain_token("alice", PASSWORD)
    login = request_frame("sasl_handshake", 1, mechanism="PLAIN") + request_frame(
        "sasl_authenticate", 2, auth_bytes=token
    )
    too_new = login.replace(b"\x00\x24\x00\x02", b"\x00\x24\x00\x09")
    web = b"GET / HTTP/1.1\r\nAuthorization: Basic " + base64.b64encode(token)
    for data in (login, login[:-3], too_new, framed(token), web):
        for size in (1, 7, len(data)):
            connection = cluster.connect(1)
            for start in range(0, len(data), size):
                connection.send(data[start : start + size])
                cluster.run_for(100)
    assert PASSWORD[:4].encode() not in recorded(cluster)
    assert base64.b64encode(token)[:8] not in recorded(cluster)
    assert_valid(cluster.execution)


def test_a_client_cannot_send_an_outcome_in_place_of_a_token() -> None:
    connection = secured().connect(1)
    connection.ask("sasl_handshake", 1, mechanism="PLAIN")
    response = connection.ask("sasl_authenticate", 2, auth_bytes=b'["alice", false, null, true, false]')
    assert response["error_code"] == "SASL_AUTHENTICATION_FAILED"
    assert not works(connection)


def test_a_malformed_login_closes_only_its_own_connection() -> None:
    cluster = secured()
    bystander = logged_in(cluster)
    right = (plain_token("alice", PASSWORD[:-1] + "?"), scram_first("alice"), b"c=biws,r=clientnonce,p=AAAA")
    spliced = st.builds(
        lambda token, place, junk: token[:place] + junk + token[place + 1 :],
        *(st.sampled_from(right), st.integers(0, 12), st.binary(max_size=3)),
    )
    tokens = st.binary(max_size=40) | st.sampled_from(right) | spliced
    requests = st.builds(
        lambda version, token: request_frame("sasl_authenticate", version, auth_bytes=token), st.integers(0, 2), tokens
    )
    cut = st.builds(lambda request, end: framed(request[4:-end]), requests, st.integers(1, 20))
    mechanisms = st.sampled_from(["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "", "\0"])

    @seed(45)
    @settings(max_examples=100, deadline=None, database=None)
    @given(st.integers(0, 1), mechanisms, st.lists(requests | cut | tokens.map(framed), min_size=2, max_size=3))
    def check(version: int, mechanism: str, frames: list[bytes]) -> None:
        connection = cluster.connect(1)
        connection.send(b"".join((request_frame("sasl_handshake", version, mechanism=mechanism), *frames)))
        assert None in (connection.receive() for _ in range(len(frames) + 2))
        assert works(bystander)

    check()
    assert_valid(cluster.execution)


def test_each_kind_of_mismatch_is_named() -> None:
    plain, cluster = secured(users={}), secured()
    assert plain.connect(1).ask("sasl_handshake", 1, mechanism="PLAIN")["error_code"] == "ILLEGAL_SASL_STATE"
    plain.connect(1).send(b"\x16\x03\x01\x02\x00")
    assert list(plain.execution.context.shut_out) == [
        "the client uses SASL; add --user NAME:PASSWORD",
        "the client uses TLS; add --tls",
    ]
    assert not works(cluster.connect(1))
    for token in (plain_token("alice", "wrong"), plain_token(PASSWORD, "alice")):
        (connection := cluster.connect(1)).ask("sasl_handshake", 1, mechanism="PLAIN")
        connection.ask("sasl_authenticate", 2, auth_bytes=token)
    no_sasl, wrong, swapped = cluster.execution.context.shut_out
    assert "remove --user" in no_sasl
    assert wrong.startswith("the login of 'alice' with PLAIN was refused")
    assert "named no user" in swapped
    assert PASSWORD not in swapped


def test_the_fault_ends_old_sessions_and_limits_new_ones() -> None:
    cluster = secured()
    old = logged_in(cluster)
    cluster.run_for(1000)
    cluster.execution.inject([typed_fault("expire-login delay=3s for 20s")])
    cluster.run_for(1000)
    assert not injected_faults(cluster.execution.recorder.events)
    assert not works(old)
    assert injected_faults(cluster.execution.recorder.events)
    careful, careless = cluster.connect(1), logged_in(cluster)
    for _ in range(2):
        assert log_in(careful) == 3000
        cluster.run_for(2_500_000)
    assert works(careful)
    assert not cluster.execution.gateway.refused
    assert not works(careless)
    assert "had expired" in cluster.execution.gateway.refusals()[0]
    cluster.run_for(20_000_000)
    assert log_in(careful) == 0
    cluster.run_for(5_000_000)
    assert works(careful)
    assert_valid(cluster.execution)


def test_the_fault_does_not_happen_without_logins() -> None:
    cluster = secured(users={})
    connection = cluster.connect(1)
    cluster.execution.inject([typed_fault("expire-login for 1s")])
    assert works(connection)
    cluster.run_for(2_000_000)
    assert "only with --user" in cluster.events("expire-login")[0].error


def test_the_fault_is_generated_only_for_clients_that_log_in() -> None:
    def generated(*used: str) -> list[str]:
        faults = protocol_faults(Stream(1, "test"), Fault("expire-login", 1_000_000), used, [])
        return [fault.kind for fault in faults]

    assert (generated("produce"), generated("produce", "sasl_handshake")) == ([], ["expire-login"])


def acl(name: str, pattern: int, permission: int = ALLOW, resource_type: int = TOPIC) -> dict[str, Any]:
    resource = {"resource_type": resource_type, "resource_name": name, "resource_pattern_type": pattern}
    return resource | {"principal": "User:bob", "host": "*", "operation": WRITE, "permission_type": permission}


def acl_filter(name: str | None, pattern: int) -> dict[str, Any]:
    anything = {"resource_type_filter": ANY, "operation": ANY, "permission_type": ANY}
    return anything | {"resource_name_filter": name, "pattern_type_filter": pattern}


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_the_login_is_the_principal_of_prefixed_acls(mode: str) -> None:
    topics = ("shop.orders", "shop.secret.keys", "shop", "stock")
    cluster = secured(*topics, mode=mode, authorizer_class_name=STANDARD_AUTHORIZER, super_users="User:alice")
    alice, bob = logged_in(cluster), logged_in(cluster, "bob")

    def writable() -> list[str]:
        cluster.run_for(500_000)
        data = [{"name": name, "partition_data": [{"index": 0, "records": batch()}]} for name in topics]
        responses = bob.ask("produce", 9, acks=-1, topic_data=data)["responses"]
        return [one["name"] for one in responses if one["partition_responses"][0]["error_code"] is None]

    def described(name: str | None, pattern: int) -> list[tuple[str, int]]:
        resources = alice.ask("describe_acls", 3, **acl_filter(name, pattern))["resources"]
        return [(one["resource_name"], one["pattern_type"]) for one in resources if one["resource_type"] == TOPIC]

    assert writable() == []
    assert bob.ask("describe_user_scram_credentials", 0)["error_code"] == "CLUSTER_AUTHORIZATION_FAILED"
    refused = bob.ask("alter_user_scram_credentials", 0, upsertions=[upsertion("bob", "mine")])
    assert refused["results"][0]["error_code"] == "CLUSTER_AUTHORIZATION_FAILED"
    creations = [acl("shop.", PREFIXED), acl("shop.secret", PREFIXED, DENY), acl("st*", LITERAL)]
    creations += [acl("shop-", PREFIXED, resource_type=TRANSACTIONAL_ID), acl("", PREFIXED), acl("x", MATCH)]
    results = alice.ask("create_acls", 3, creations=creations)["results"]
    assert [one["error_code"] for one in results] == [None] * 4 + ["INVALID_REQUEST"] * 2
    assert writable() == ["shop.orders"]
    assert described("shop.orders", MATCH) == described("shop.", ANY) == [("shop.", PREFIXED)]
    assert described(None, LITERAL) == [("st*", LITERAL)]

    cluster.execution.inject([typed_fault("shutdown broker 1 for 3s")])
    cluster.run_for(20_000_000)
    alice, bob = logged_in(cluster), logged_in(cluster, "bob")
    for name, is_allowed in (("shop-1", True), ("other", False)):
        found = bob.ask("find_coordinator", 3, key=name, key_type=1)
        assert (found["error_code"] != "TRANSACTIONAL_ID_AUTHORIZATION_FAILED") == is_allowed
    alice.ask("delete_acls", 3, filters=[acl_filter("shop.secret", PREFIXED)])
    assert writable() == ["shop.orders", "shop.secret.keys"]
    assert_valid(cluster.execution)


def test_a_prefix_allows_a_producer_id_before_its_topic_exists() -> None:
    cluster = secured(authorizer_class_name=STANDARD_AUTHORIZER, super_users="User:alice")
    bob = logged_in(cluster, "bob")
    assert bob.ask("init_producer_id", 1, transactional_id=None)["error_code"] == "CLUSTER_AUTHORIZATION_FAILED"
    logged_in(cluster).ask("create_acls", 3, creations=[acl("shop.", PREFIXED)])
    assert bob.ask("init_producer_id", 1, transactional_id=None)["error_code"] is None
