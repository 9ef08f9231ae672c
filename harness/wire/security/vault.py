"""Keeps passwords, credentials and the exchanges of logins out of the inputs of a run.

All bytes of clients pass through here before they are recorded. A SaslAuthenticate request is checked at once, and goes
on with its `LoginOutcome` in place of the client's token. The simulated broker decides everything else in virtual time,
so a replay needs no password. An AlterUserScramCredentials request goes on with a number in place of each credential.
Of a frame that no broker would take, only the start goes on, because it could be a token that was sent out of turn.
"""

import json
import struct
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from fencepost.harness.wire.codec.reader import Header, MalformedError, Reader
from fencepost.harness.wire.codec.writer import request_frame
from fencepost.harness.wire.security.mechanisms import (
    MECHANISMS,
    OAUTHBEARER,
    PLAIN,
    SCRAM,
    LoginOutcome,
    ScramCredential,
    ScramLogin,
    plain_outcome,
)
from fencepost.harness.wire.security.tokens import TokenIssuer

HANDSHAKE, API_VERSIONS, AUTHENTICATE, ALTER_CREDENTIALS = 17, 18, 36, 51
#: The serial number of the credentials that the passwords of the spec give.
FROM_PASSWORD = 0

_NAMES = {
    HANDSHAKE: "sasl_handshake",
    AUTHENTICATE: "sasl_authenticate",
    ALTER_CREDENTIALS: "alter_user_scram_credentials",
}
#: The length of a frame, the key of its request, and the version.
_START = struct.Struct(">ihh")
_LENGTH_BYTES = 4
#: The default of sasl.server.max.receive.size.
_MAX_HELD_BYTES = 524_288


class Stored(NamedTuple):
    """What the cluster knows of a SCRAM credential.

    serial: the number under which the vault has the rest.
    """

    iterations: int
    serial: int


def read_outcome(token: bytes) -> tuple[LoginOutcome, bool]:
    """Decode the login outcome that has replaced a SASL token, and whether the token came without a request header."""
    *values, is_bare = json.loads(token)
    return LoginOutcome(*values), is_bare


@dataclass(slots=True)
class _Stream:
    """The bytes of one connection.

    held: the start of a frame that cannot be judged yet.
    passing: how many bytes of a harmless frame are yet to come.
    is_cut: it has sent a frame that no broker would take, so all further bytes are dropped.
    is_bare: after SaslHandshake version 0, frames are tokens until the login has ended.
    answer: the server's token for the last one of the client.
    """

    held: bytearray = field(default_factory=bytearray)
    passing: int = 0
    is_cut: bool = False
    mechanism: str = ""
    scram: ScramLogin | None = None
    is_bare: bool = False
    is_logged_in: bool = False
    answer: bytes = b""


class Vault:
    """The secrets of one run. In a replay it has none, and is not asked.

    passwords: by user.
    credentials: (user, mechanism) -> the cluster's current credential.
    versions: those that are supported of each request, by its key.
    issuer: None unless the brokers take OAUTHBEARER.
    mechanisms: those that the brokers take. Without any, there is no SASL.
    """

    def __init__(
        self,
        passwords: Mapping[str, str],
        credentials: Mapping[tuple[str, str], Stored],
        versions: Mapping[int, range],
        max_frame_bytes: int,
        has_oauth: bool,
    ) -> None:
        # With passwords, an unsigned token would be a way around them.
        self.issuer = TokenIssuer(takes_unsigned=not passwords) if has_oauth else None
        self.mechanisms = [*(MECHANISMS if passwords else ()), *([OAUTHBEARER] if has_oauth else ())]
        self._passwords, self._credentials = passwords, credentials
        self._versions, self._max_frame_bytes = versions, max_frame_bytes
        self._from_passwords: dict[tuple[str, str], ScramCredential] = {}
        self._uploaded: list[ScramCredential] = []
        self._streams: dict[int, _Stream] = {}

    def open(self, connection: int) -> None:
        """Begin to follow a connection."""
        self._streams[connection] = _Stream()

    def forget(self, connection: int) -> None:
        """Drop all further bytes of a connection."""
        self._streams.pop(connection, None)

    def answer(self, connection: int) -> bytes:
        """Return the token that answers the client's last one."""
        return self._streams[connection].answer if connection in self._streams else b""

    def without_secrets(self, connection: int, data: bytes) -> bytes:
        """Take bytes of a client, and return those that may be recorded by now."""
        stream = self._streams.get(connection)
        if stream is None or stream.is_cut:
            return b""
        held, parts = stream.held, []
        held += data
        while held and not stream.is_cut:
            if stream.passing:
                parts.append(bytes(held[: stream.passing]))
                del held[: stream.passing]
                stream.passing -= len(parts[-1])
            elif (part := self._next_frame(stream)) is not None:
                parts.append(part)
            else:
                break
        return b"".join(parts)

    def _next_frame(self, stream: _Stream) -> bytes | None:
        """Return the bytes to record for the frame at the start of `held`, or None if more of it is needed."""
        held = stream.held
        if len(held) < _LENGTH_BYTES:
            return None
        length = int.from_bytes(held[:_LENGTH_BYTES], signed=True)
        if not 0 <= length <= self._max_frame_bytes:
            return _cut(stream, bytes(held[:_LENGTH_BYTES]))
        if stream.is_bare:
            return self._rewritten(stream, length, Header(AUTHENTICATE, 0, 0, ""))
        if length < _START.size - _LENGTH_BYTES:
            return _cut(stream, bytes(_LENGTH_BYTES))
        if len(held) < _START.size:
            return None
        _, key, version = _START.unpack_from(held)
        header = Header(key, version, 0, "")
        if header.api_key != API_VERSIONS and header.version not in self._versions.get(header.api_key, ()):
            return _cut(stream, _without_body(header))
        if header.api_key in _NAMES:
            return self._rewritten(stream, length, header)
        stream.passing = _LENGTH_BYTES + length
        return b""

    def _rewritten(self, stream: _Stream, length: int, header: Header) -> bytes | None:
        end, name = _LENGTH_BYTES + length, _NAMES[header.api_key]
        if length > _MAX_HELD_BYTES:
            return _cut(stream, _without_body(header))
        if len(stream.held) < end:
            return None
        frame = bytes(stream.held[_LENGTH_BYTES:end])
        del stream.held[:end]
        if stream.is_bare:
            return request_frame(name, header, {"auth_bytes": self._outcome(stream, frame)})
        reader = Reader(frame)
        try:
            full_header, values = reader.header(), vars(reader.request(name, header.version))
            if header.api_key == HANDSHAKE:
                self._begin(stream, values["mechanism"], header.version)
            elif header.api_key == AUTHENTICATE:
                values["auth_bytes"] = self._outcome(stream, values["auth_bytes"])
            else:
                values["deletions"] = list(map(vars, values["deletions"]))
                values["upsertions"] = [self._with_serial(**vars(value)) for value in values["upsertions"]]
            return request_frame(name, full_header, values)
        except MalformedError:
            return _cut(stream, _without_body(header))

    def _begin(self, stream: _Stream, mechanism: str, version: int) -> None:
        stream.mechanism = mechanism if mechanism in self.mechanisms else ""
        stream.scram = ScramLogin(mechanism, self._credential_of) if stream.mechanism in SCRAM else None
        stream.is_bare = version == 0 and bool(self.mechanisms) and not stream.is_logged_in

    def _outcome(self, stream: _Stream, token: bytes) -> bytes:
        outcome, stream.answer = LoginOutcome(has_failed=True), b""
        if stream.scram is not None:
            outcome, stream.answer = stream.scram.step(token)
        elif stream.mechanism == PLAIN:
            outcome = plain_outcome(token, self._passwords)
        elif stream.mechanism == OAUTHBEARER and self.issuer is not None:
            outcome = self.issuer.outcome(token)
        was_bare = stream.is_bare
        if outcome.is_complete:
            stream.mechanism, stream.scram, stream.is_bare, stream.is_logged_in = "", None, False, True
        return json.dumps([*outcome, was_bare]).encode()

    def _with_serial(
        self, name: str, mechanism: int, iterations: int, salt: bytes, salted_password: bytes
    ) -> dict[str, object]:
        self._uploaded.append(ScramCredential(salt, iterations, salted_password))
        return {"name": name, "mechanism": mechanism, "iterations": iterations, "salt": b"%d" % len(self._uploaded)}

    def _credential_of(self, user: str, mechanism: str) -> ScramCredential | None:
        stored = self._credentials.get((user, mechanism))
        if stored is None or stored.serial != FROM_PASSWORD:
            return stored and self._uploaded[stored.serial - 1]
        if (user, mechanism) not in self._from_passwords:
            self._from_passwords[user, mechanism] = ScramCredential.of(mechanism, self._passwords[user])
        return self._from_passwords[user, mechanism]


def _cut(stream: _Stream, last: bytes) -> bytes:
    """Drop the rest of the stream, and return `last`, the final bytes that are recorded of it."""
    stream.is_cut = True
    stream.held.clear()
    return last


def _without_body(header: Header) -> bytes:
    """Return a frame that a broker refuses for its key, its version or its missing body."""
    length, correlation_id, no_client_id = 10, 0, -1
    return struct.pack(">ihhih", length, header.api_key, header.version, correlation_id, no_client_id)
