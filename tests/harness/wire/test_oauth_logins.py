"""OAUTHBEARER and refused logins on the simulated brokers, without sockets."""

import base64

import pytest
from on_the_wire.wire_cluster import assert_valid
from on_the_wire.wire_exchanges import logins, stored_lines
from on_the_wire.wire_exchanges.logins import USERS, bearer, plain_token, unsigned_token
from on_the_wire.wire_peer import SimulatedPeer

from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.recording import read_recording, write_recording
from fencepost.harness.wire.security.tokens import TokenIssuer
from fencepost.nemesis.core.faults import Fault


@pytest.mark.parametrize("exchange", logins.OAUTH_EXCHANGES)
def test_the_responses_are_those_of_kafka_and_replay_without_a_token(exchange, tmp_path):
    peer = SimulatedPeer(exchange.__name__, has_oauth=True)
    exchange(peer)
    assert peer.lines == stored_lines(peer.name, logins.OAUTH_STORED)
    assert_valid(execution := peer.cluster.execution)
    assert not [taken for taken in execution.inputs if b"eyJ" in taken.data or b"opaque" in taken.data]
    write_recording(execution.recording, tmp_path / "recording.gz")
    replay = WireExecution.replaying(read_recording(tmp_path / "recording.gz"))
    replay.run_to_end()
    assert replay.recorder.events == execution.recorder.events


def log_in(peer, mechanism, message):
    """Return the session's lifetime in milliseconds, or 0 after a refusal."""
    peer.exchange(b"\xff" * 4)
    peer.silently("sasl_handshake", 1, mechanism=mechanism)
    return peer.silently("sasl_authenticate", 2, auth_bytes=message)["session_lifetime"]


def issued(peer, issuer=None):
    return bearer((issuer or peer.cluster.execution.context.vault.issuer).issue("alice", "", peer.now_ms(), 60))


def test_with_passwords_only_the_runs_own_tokens_count():
    peer = SimulatedPeer("both", has_sasl=True, has_oauth=True)
    assert log_in(peer, "OAUTHBEARER", issued(peer)) == int(logins.PROPERTIES["connections.max.reauth.ms"])
    assert not log_in(peer, "OAUTHBEARER", issued(peer, TokenIssuer(takes_unsigned=False)))
    assert not log_in(peer, "OAUTHBEARER", bearer(unsigned_token(sub="alice", exp=10**11)))


@pytest.mark.parametrize("header", ['{"alg":"none"}', '{"alg":[]}', '["alg"]', '{"alg":"HS256","crit":7}', "7"])
@pytest.mark.parametrize("claims", ["[]", "[" * 5000, '{"sub":"a","exp":NaN}', '{"sub":7,"exp":9}'], ids=len)
def test_a_malformed_token_is_refused(header, claims):
    token = "".join(base64.urlsafe_b64encode(part.encode()).decode().rstrip("=") + "." for part in (header, claims))
    assert TokenIssuer(takes_unsigned=True).outcome(bearer(token)).is_bad_token


@pytest.mark.parametrize("mechanism", ["PLAIN", "OAUTHBEARER"])
def test_the_fault_ends_a_session_and_refuses_the_next_login(mechanism):
    peer = SimulatedPeer("refused", has_sasl=True, has_oauth=True)
    message = plain_token("alice", USERS["alice"]) if mechanism == "PLAIN" else issued(peer)
    assert log_in(peer, mechanism, message)
    peer.cluster.execution.inject([Fault("refuse-login", 9_000_000, at_us=0, times=1)])
    peer.wait()
    assert peer.silently("metadata", 1, topics=[]) is None
    assert [bool(log_in(peer, mechanism, message)) for _ in range(2)] == [False, True]
    assert not peer.cluster.execution.context.shut_out
    assert_valid(peer.cluster.execution)


@pytest.mark.parametrize("has_sasl", [False, True])
def test_a_cluster_without_oauth_names_the_option(has_sasl):
    peer = SimulatedPeer("none", has_sasl=has_sasl)
    peer.silently("sasl_handshake", 1, mechanism="OAUTHBEARER")
    assert [why.endswith("add --oauth") for why in peer.cluster.execution.context.shut_out] == [True]
