"""The server's side of SASL PLAIN (RFC 4616) and SCRAM (RFC 5802), with the error messages that Kafka sends.

As in Kafka, SCRAM has neither SASLprep nor channel binding.
"""

import base64
import hashlib
import hmac
import re
import secrets
from collections.abc import Callable, Mapping
from typing import NamedTuple

PLAIN = "PLAIN"
#: mechanism -> its hash function
SCRAM = {"SCRAM-SHA-256": "sha256", "SCRAM-SHA-512": "sha512"}
#: Those that take a password.
MECHANISMS = (PLAIN, *SCRAM)
OAUTHBEARER = "OAUTHBEARER"
MIN_ITERATIONS, MAX_ITERATIONS = 4096, 16384

_NAME, _NONCE = rb"(?:[^\0=,]|=2C|=3D)+", rb"[\x21-\x2b\x2d-\x7e]+"
_EXTENSIONS = rb"(?:,[A-Za-z]+=[^\0,]+)*"
_CLIENT_FIRST = re.compile(rb"n,(?:a=(%s))?,((?:m=[^\0,]+,)?n=(%s),r=(%s)%s)" % (_NAME, _NAME, _NONCE, _EXTENSIONS))
_CLIENT_FINAL = re.compile(rb"(c=[A-Za-z0-9+/=]*,r=(%s)%s),p=([A-Za-z0-9+/=]*)" % (_NONCE, _EXTENSIONS))
_OTHER_IDENTITY = "Authentication failed: Client requested an authorization id that is different from username"


class LoginOutcome(NamedTuple):
    """The result of checking one SASL message of a client. It holds no secret.

    user: the name, if the cluster has such a user. An unknown one could be a password in the wrong field.
    has_failed: the login is refused.
    message: Kafka's words for that, unless they are the general ones.
    is_complete: the client has proved that it is `user`.
    repeats_nonce: it has put its own nonce in front of the server's, which only some releases accept.
    is_bad_token: the message has the form of OAUTHBEARER, but its token is not valid at any time.
    expires_ms: when its token expires, since 1970. The broker compares that with its own clock.
    """

    user: str | None = None
    has_failed: bool = False
    message: str | None = None
    is_complete: bool = False
    repeats_nonce: bool = False
    is_bad_token: bool = False
    expires_ms: int | None = None


class ScramCredential(NamedTuple):
    """What a server keeps of a password."""

    salt: bytes
    iterations: int
    salted_password: bytes

    @classmethod
    def of(cls, mechanism: str, password: str) -> ScramCredential:
        """Return a credential with a new salt."""
        salt = secrets.token_bytes(24)
        return cls(salt, MIN_ITERATIONS, hashlib.pbkdf2_hmac(SCRAM[mechanism], password.encode(), salt, MIN_ITERATIONS))


def plain_outcome(token: bytes, passwords: Mapping[str, str]) -> LoginOutcome:
    """Check the only message of PLAIN."""
    parts = token.decode(errors="replace").split("\0", 3)
    if len(parts) != 3:
        return LoginOutcome(None, True, f"Invalid SASL/PLAIN response: expected 3 tokens, got {len(parts)}")
    identity, name, password = parts
    user = name if name in passwords else None
    if not name or not password:
        return LoginOutcome(user, True, f"Authentication failed: {'password' if name else 'username'} not specified")
    if user is None or not hmac.compare_digest(password.encode(), passwords[user].encode()):
        return LoginOutcome(user, True, "Authentication failed: Invalid username or password")
    return (
        LoginOutcome(user, True, _OTHER_IDENTITY)
        if identity not in ("", user)
        else LoginOutcome(user, is_complete=True)
    )


class ScramLogin:
    """One exchange of SCRAM.

    credential_of: gets a user and the mechanism.
    """

    def __init__(self, mechanism: str, credential_of: Callable[[str, str], ScramCredential | None]) -> None:
        self._mechanism, self._credential_of = mechanism, credential_of
        self._credential: ScramCredential | None = None
        self._user = ""
        self._nonce = self._transcript = b""

    def step(self, token: bytes) -> tuple[LoginOutcome, bytes]:
        """Take the client's next message. Return the outcome and the server's answer."""
        return self._first(token) if self._credential is None else self._final(token, self._credential)

    def _first(self, token: bytes) -> tuple[LoginOutcome, bytes]:
        if (found := _CLIENT_FIRST.fullmatch(token)) is None or not token.isascii():
            return LoginOutcome(has_failed=True), b""
        identity, bare, name, nonce = found.groups()
        self._user = name.decode().replace("=2C", ",").replace("=3D", "=")
        if (credential := self._credential_of(self._user, self._mechanism)) is None:
            return LoginOutcome(has_failed=True), b""
        if identity not in (None, name):
            return LoginOutcome(self._user, True, _OTHER_IDENTITY), b""
        self._credential, self._nonce = credential, nonce + secrets.token_hex(13).encode()
        answer = b"r=%s,s=%s,i=%d" % (self._nonce, base64.b64encode(credential.salt), credential.iterations)
        self._transcript = b"%s,%s," % (bare, answer)
        return LoginOutcome(self._user), answer

    def _final(self, token: bytes, credential: ScramCredential) -> tuple[LoginOutcome, bytes]:
        found, digest = _CLIENT_FINAL.fullmatch(token), SCRAM[self._mechanism]
        if found is None or not found[2].endswith(self._nonce):
            return LoginOutcome(self._user, True), b""
        without_proof, nonce, client_proof = found.groups()
        transcript = self._transcript + without_proof  # the RFC's AuthMessage
        client_key, server_key = (
            hmac.digest(credential.salted_password, name, digest) for name in (b"Client Key", b"Server Key")
        )
        signature = hmac.digest(hashlib.new(digest, client_key).digest(), transcript, digest)
        proof = bytes(left ^ right for left, right in zip(client_key, signature, strict=True))
        if not hmac.compare_digest(base64.b64encode(proof), client_proof):
            return LoginOutcome(self._user, True), b""
        answer = b"v=" + base64.b64encode(hmac.digest(server_key, transcript, digest))
        return LoginOutcome(self._user, is_complete=True, repeats_nonce=nonce != self._nonce), answer
