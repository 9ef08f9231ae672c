"""Logins and SCRAM credentials, on a listener with SASL. `kafka-4.4.0-logins.txt` has what a real broker answered."""

import base64
import hashlib
import hmac
import json
import math
import re
from pathlib import Path
from typing import Any

from on_the_wire.wire_exchanges.peer import Peer
from on_the_wire.wire_messages import framed

#: The users of PLAIN. The exchanges create those of SCRAM.
USERS = {"alice": "correct-horse", "bob": "battery-staple"}
PROPERTIES = {"connections.max.reauth.ms": "5000"}
STORED = Path(__file__).with_name("kafka-4.4.0-logins.txt")
_DIGESTS = {"SCRAM-SHA-256": "sha256", "SCRAM-SHA-512": "sha512"}


def plain_token(user: str, password: str, identity: str = "") -> bytes:
    return f"{identity}\0{user}\0{password}".encode()


def scram_first(user: str) -> bytes:
    return f"n,,n={user.replace('=', '=3D').replace(',', '=2C')},r=clientnonce".encode()


def scram_final(
    mechanism: str, user: str, password: str, challenge: bytes, repeated: bytes = b""
) -> tuple[bytes, bytes]:
    """Return the client's last token, and the answer that proves the server (RFC 5802).

    repeated: what the client puts in front of the server's nonce.
    """
    digest, fields = _DIGESTS[mechanism], dict(part.split(b"=", 1) for part in challenge.split(b","))
    salted = hashlib.pbkdf2_hmac(digest, password.encode(), base64.b64decode(fields[b"s"]), int(fields[b"i"]))
    start = b"c=biws,r=" + repeated + fields[b"r"]
    said, key = b",".join((scram_first(user)[3:], challenge, start)), hmac.digest(salted, b"Client Key", digest)
    signature = hmac.digest(hashlib.new(digest, key).digest(), said, digest)
    proof = (int.from_bytes(key) ^ int.from_bytes(signature)).to_bytes(len(key))
    expected = hmac.digest(hmac.digest(salted, b"Server Key", digest), said, digest)
    return start + b",p=" + base64.b64encode(proof), b"v=" + base64.b64encode(expected)


def upsertion(user: str, password: str, mechanism: int = 1, iterations: int = 4096) -> dict[str, Any]:
    salted = hashlib.pbkdf2_hmac("sha512" if mechanism == 2 else "sha256", password.encode(), b"pepper", iterations)
    return {
        "name": user,
        "mechanism": mechanism,
        "iterations": iterations,
        "salt": b"pepper",
        "salted_password": salted,
    }


def _begin(peer: Peer, title: str) -> None:
    """Take a new connection."""
    assert peer.exchange(b"\xff" * 4) is None
    peer.lines.append(f"- {title}")


def _handshake(peer: Peer, mechanism: str, version: int = 1) -> None:
    peer.ask(
        "sasl_handshake", version, lambda one: one | {"mechanisms": sorted(one["mechanisms"])}, mechanism=mechanism
    )


def _token(peer: Peer, token: bytes, version: int = 2) -> bytes:
    """Note the answer with its whole message. Of its token, note only the names of the parts."""
    response = peer.silently("sasl_authenticate", version, auth_bytes=token)
    if response is None:
        peer.lines.append("token: closed")
        return b""
    parts = "".join(part[:1].decode() for part in response["auth_bytes"].split(b","))
    shown = response["error_code"], response["error_message"] or None, response.get("session_lifetime"), parts
    peer.lines.append(f"token {version}: {shown}")
    return bytes(response["auth_bytes"])


def _work(peer: Peer) -> None:
    peer.ask("metadata", 1, lambda _: "answered", topics=[])


def _plain(peer: Peer, user: str = "alice", version: int = 2) -> None:
    _handshake(peer, "PLAIN")
    _token(peer, plain_token(user, USERS[user]), version)


def _scram(peer: Peer, mechanism: str, user: str, password: str) -> None:
    _begin(peer, f"{mechanism} as {user}")
    _handshake(peer, mechanism)
    if challenge := _token(peer, scram_first(user)):
        final, expected = scram_final(mechanism, user, password, challenge)
        assert _token(peer, final) in (expected, b"")
    _work(peer)


def plain_logins(peer: Peer) -> None:
    for version in range(3):
        _begin(peer, "the right password")
        _plain(peer, version=version)
        _work(peer)
    _token(peer, b"again")
    _work(peer)
    right = USERS["alice"]
    for token in (
        *(plain_token(*one) for one in (("alice", "wrong"), ("nobody", right), ("", right), ("alice", ""))),
        *(plain_token("alice", right, identity) for identity in ("alice", "bob")),
        *(b"", b"a\0b", b"a\0b\0c\0d\0e"),
    ):
        _begin(peer, repr(token))
        _handshake(peer, "PLAIN")
        _token(peer, token)
        _work(peer)


def bare_tokens(peer: Peer) -> None:
    for password in (USERS["alice"], "wrong"):
        _begin(peer, password)
        _handshake(peer, "PLAIN", 0)
        peer.lines.append(f"bare: {peer.exchange(framed(plain_token('alice', password)))!r}")
        _work(peer)


def requests_out_of_turn(peer: Peer) -> None:
    def versions(version: int = 0) -> None:
        peer.ask("api_versions", version, lambda one: one["error_code"], client_software_name="!")

    _begin(peer, "before the login")
    _work(peer)
    _token(peer, plain_token("alice", USERS["alice"]))
    peer.send_bytes("a token without a handshake", framed(plain_token("alice", USERS["alice"])))
    _begin(peer, "ApiVersions twice")
    for version in (3, 0, 0):
        versions(version)
    for mechanism in ("GSSAPI", "plain", ""):
        _begin(peer, f"the mechanism {mechanism!r}")
        _handshake(peer, mechanism)
        _work(peer)
    _begin(peer, "ApiVersions during the login")
    _handshake(peer, "PLAIN")
    versions()
    _work(peer)
    _begin(peer, "two handshakes")
    _handshake(peer, "PLAIN")
    _plain(peer)


def sessions(peer: Peer) -> None:
    def wait(tenths: int) -> None:
        for _ in range(tenths):
            peer.wait()

    _begin(peer, "a new login, and another too soon")
    for _ in range(2):
        _plain(peer)
    _handshake(peer, "PLAIN")
    _work(peer)
    _begin(peer, "as another user")
    for user in USERS:
        _plain(peer, user)
    _work(peer)
    _begin(peer, "with another mechanism")
    _plain(peer)
    _handshake(peer, "SCRAM-SHA-256")
    _token(peer, scram_first("alice"))
    _work(peer)
    _begin(peer, "a late new login, and none")
    _plain(peer)
    wait(52)
    _plain(peer)
    _work(peer)
    wait(52)
    _work(peer)


def scram_credentials(peer: Peer) -> None:
    def by_user(response: Any) -> Any:
        for result in response["results"]:
            result.get("credential_infos", []).sort(key=str)
        return sorted(response["results"], key=lambda result: result["user"])

    def alter(*upsertions: dict[str, Any], deleted: dict[str, int] | None = None) -> None:
        deletions = [{"name": name, "mechanism": mechanism} for name, mechanism in (deleted or {}).items()]
        _begin(peer, "a change")
        _plain(peer)
        peer.ask("alter_user_scram_credentials", 0, by_user, upsertions=upsertions, deletions=deletions)
        for _ in range(15):
            peer.wait()

    alter(upsertion("carol", "first"), upsertion("a=b,c", "other", 2, 8192))
    alter(
        *(upsertion("carol", "second", 2), upsertion("", "x"), upsertion("none", "x", 0)),
        *(upsertion("few", "x", 1, 4095), upsertion("many", "x", 1, 16385)),
        *(upsertion("twice", "x", 1), upsertion("twice", "x", 2)),
        deleted={"missing": 1},
    )
    names = [{"name": name} for name in ("carol", "a=b,c", "missing", "twice", "twice")]
    peer.ask("describe_user_scram_credentials", 0, by_user, users=names)
    _scram(peer, "SCRAM-SHA-256", "carol", "first")
    _scram(peer, "SCRAM-SHA-512", "carol", "second")
    _scram(peer, "SCRAM-SHA-512", "carol", "first")
    _scram(peer, "SCRAM-SHA-512", "a=b,c", "other")
    _scram(peer, "SCRAM-SHA-256", "a=b,c", "other")
    for tokens in ([b"nonsense"], [b"n,a=bob,n=carol,r=x"], [b"y,,n=carol,r=x"], [b"n,,n=carol,r=x", b"c=biws,r=x,p="]):
        _begin(peer, repr(tokens))
        _handshake(peer, "SCRAM-SHA-256")
        for token in tokens:
            _token(peer, token)
        _work(peer)
    alter(deleted={"carol": 1})
    _scram(peer, "SCRAM-SHA-256", "carol", "first")


EXCHANGES = (plain_logins, bare_tokens, requests_out_of_turn, sessions, scram_credentials)

# --- OAUTHBEARER, on a listener with Kafka's validator for unsigned tokens --------------------------------------------


def unsigned_token(**claims: object) -> str:
    parts = (json.dumps(part).encode() for part in ({"alg": "none"}, claims))
    return "".join(base64.urlsafe_b64encode(part).decode().rstrip("=") + "." for part in parts)


def bearer(token: str, identity: str = "", extensions: str = "") -> bytes:
    return f"n,{identity and f'a={identity}'},\1auth=Bearer {token}\1{extensions}\1".encode()


def _lasting(peer: Peer, lifetime_s: int, subject: str = "alice") -> str:
    return unsigned_token(sub=subject, exp=peer.now_ms() / 1000 + lifetime_s)


def _oauth(peer: Peer, message: bytes) -> None:
    """Note the session's lifetime in steps of 5 s, and an error without the names that Kafka has in brackets."""
    _handshake(peer, "OAUTHBEARER")
    while message:
        response = peer.silently("sasl_authenticate", 2, auth_bytes=message)
        error = response["error_code"], re.sub(r" \(\w+\)", "", response["error_message"] or "")
        lifetime_s = 5 * math.ceil(response["session_lifetime"] / 5000)
        peer.lines.append(f"token: {error} {bytes(response['auth_bytes'])!r}, up to {lifetime_s} s")
        message = b"\1" if response["auth_bytes"] else b""
    _work(peer)


def oauth_logins(peer: Peer) -> None:
    for more in ({}, {"identity": "alice"}, {"extensions": "cluster=one\1"}):
        _begin(peer, f"a token with {list(more)}")
        _oauth(peer, bearer(_lasting(peer, 59), **more))
    _oauth(peer, bearer(_lasting(peer, 59, "bob")))


def oauth_refusals(peer: Peer) -> None:
    for title, message in {
        "an expired token": bearer(_lasting(peer, -1)),
        "no expiry": bearer(unsigned_token(sub="alice")),
        "no subject": bearer(_lasting(peer, 59, "")),
        "an opaque token": bearer("opaque"),
        "a signature": bearer(_lasting(peer, 59) + "abcd"),
        "another identity": bearer(_lasting(peer, 59), "bob"),
        "no token": b"n,,\1cluster=one\1\1",
        "no header": b"nonsense",
    }.items():
        _begin(peer, title)
        _oauth(peer, message)


def oauth_expiry(peer: Peer) -> None:
    for then in ("a request", "the same token", "a new token"):
        _begin(peer, f"after the expiry, {then}")
        _oauth(peer, first := bearer(_lasting(peer, 3)))
        for _ in range(32):
            peer.wait()
        if then == "a request":
            _work(peer)
        else:
            _oauth(peer, first if then == "the same token" else bearer(_lasting(peer, 59)))


OAUTH_EXCHANGES = (oauth_logins, oauth_refusals, oauth_expiry)
OAUTH_STORED = STORED.with_name("kafka-4.4.0-oauth.txt")
