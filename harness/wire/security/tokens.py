"""The run's OAuth tokens (RFC 7519), and the server's side of SASL OAUTHBEARER (RFC 7628, KIP-255)."""

import json
import re
import secrets
from typing import Any

from joserfc import jws, jwt
from joserfc.errors import JoseError
from joserfc.jwk import OctKey

from fencepost.harness.wire.security.mechanisms import LoginOutcome

_ALGORITHM = "HS256"
_FIRST_MESSAGE = re.compile(rb"n,(?:a=([^\0,]+))?,\x01((?:[A-Za-z]+=[ -~\t\r\n]+\x01)*)\x01")
_BEARER = re.compile(rb"(?:^|\x01)auth=(?i:bearer) +([\w~+/.-]+=*)\x01")
#: A later expiry would not fit the response's field.
_LATEST_S = 10**15
_LONGEST_SUBJECT = 200


class TokenIssuer:
    """Signs and checks tokens with a key that only this run has.

    takes_unsigned: clients may make their own tokens, as Kafka's default validator allows.
    """

    def __init__(self, takes_unsigned: bool) -> None:
        self.secret = secrets.token_hex(32)
        self._key = OctKey.import_key(self.secret)
        self._takes_unsigned = takes_unsigned

    def issue(self, subject: str, scope: str, now_ms: int, lifetime_s: int) -> str:
        """Return a token. Its times are whole seconds, so it lasts up to a second longer than `lifetime_s`."""
        now_s = now_ms // 1000
        claims = {"sub": subject, "iat": now_s, "exp": now_s + 1 + lifetime_s, "jti": secrets.token_hex(8)}
        return jwt.encode({"alg": _ALGORITHM}, claims | ({"scope": scope} if scope else {}), self._key)

    def outcome(self, message: bytes) -> LoginOutcome:
        """Check a client's first message, apart from the expiry. All extensions are accepted."""
        parts = _FIRST_MESSAGE.fullmatch(message)
        if parts is None or (bearer := _BEARER.search(parts[2])) is None:
            return LoginOutcome(has_failed=True)
        claims = self._claims(bearer[1])
        subject = claims.get("sub")
        expires_s = claims.get("exp")
        if not (is_subject(subject) and isinstance(expires_s, int | float) and 0 < expires_s < _LATEST_S):
            return LoginOutcome(is_bad_token=True)
        if parts[1] is not None and parts[1].decode(errors="replace") != subject:
            # Kafka also repeats both names. The first could be a secret in the wrong field.
            why = "Client requested an authorization id that is different from the token's principal name"
            return LoginOutcome(subject, True, f"Authentication failed: {why}")
        return LoginOutcome(subject, is_complete=True, expires_ms=round(1000 * expires_s))

    def _claims(self, token: bytes) -> dict[str, Any]:
        """Return a token's claims; empty if it is malformed or has a wrong signature."""
        try:
            unchecked = jws.extract_compact(token)
            if self._takes_unsigned and unchecked.headers()["alg"] == "none" and token.endswith(b"."):
                claims = json.loads(unchecked.payload)
            else:
                claims = jwt.decode(token, self._key, [_ALGORITHM]).claims
        except JoseError, RecursionError, TypeError, ValueError:
            return {}
        return claims if isinstance(claims, dict) else {}


def is_subject(name: object) -> bool:
    """Return whether a token can have this principal."""
    return isinstance(name, str) and bool(name.strip()) and len(name) <= _LONGEST_SUBJECT and name.isprintable()
