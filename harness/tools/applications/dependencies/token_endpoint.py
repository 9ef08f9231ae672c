"""The run's OAuth token endpoint, for the client credentials grant (RFC 6749, 4.4)."""

import base64
import hmac
import json
from collections.abc import Callable, Mapping
from http import HTTPStatus
from urllib.parse import parse_qsl, unquote_plus

from fencepost.harness.tools.applications.deployment.addresses import Address, Listener, read_address
from fencepost.harness.tools.applications.deployment.dependencies import Dependency
from fencepost.harness.tools.applications.deployment.description import Deployment
from fencepost.harness.tools.applications.deployment.http_server import HttpHandler, HttpServer
from fencepost.harness.tools.applications.processes.command import TOKEN_URL
from fencepost.harness.wire.security.tokens import TokenIssuer, is_subject
from fencepost.histories.vocabulary import TOKEN_ENDPOINT

_USUAL_LIFETIME_US = 3_600_000_000
_MOST_BODY_BYTES = 16 << 10


class _TokenDependency(Dependency):
    def variables(self, address: Address) -> dict[str, str]:
        return {TOKEN_URL: address.whole}


class _RefusedError(Exception):
    """A request gets no token. The code is one of RFC 6749, 5.2, and the reason repeats nothing of the request."""

    def __init__(self, status: HTTPStatus, code: str, reason: str) -> None:
        super().__init__(reason)
        self.status = status
        self.code = code


class TokenEndpoint(HttpServer):
    """An HTTP server that issues OAuth tokens on loopback, at any path, until it is closed.

    now_ms: reads the programs' clock, in milliseconds since 1970.
    last_refusal: why it last gave no token.
    """

    def __init__(self, deployment: Deployment, issuer: TokenIssuer, now_ms: Callable[[], int]) -> None:
        self._passwords = deployment.cluster.users.passwords
        self._lifetime_s = (deployment.cluster.token_lifetime_us or _USUAL_LIFETIME_US) // 1_000_000
        self._issuer = issuer
        self._now_ms = now_ms
        self.last_refusal: str | None = None
        outside = deployment.registry_listener  # the services reach the proxies by the same names
        super().__init__("token endpoint", _Handler, Listener(aliases=(outside.advertised_host, *outside.aliases)))
        self.dependency: Dependency = _TokenDependency(TOKEN_ENDPOINT, read_address(f"{self.url}/token"))

    def grant(self, form: Mapping[str, str]) -> dict[str, object]:
        """Return the response to a request for an OAuth token. Raises _RefusedError."""
        if form.get("grant_type") != "client_credentials":
            raise _RefusedError(HTTPStatus.BAD_REQUEST, "unsupported_grant_type", "send grant_type=client_credentials")
        client = self._client(form.get("client_id", ""), form.get("client_secret", ""))
        token = self._issuer.issue(client, form.get("scope", ""), self._now_ms(), self._lifetime_s)
        return {"access_token": token, "token_type": "Bearer", "expires_in": self._lifetime_s}

    def _client(self, client_id: str, secret: str) -> str:
        """Authenticate an OAuth client, and return its name.

        RFC 6749 wants the id and the secret form-encoded. Only some clients do that, so both spellings are tried.
        """
        if not self._passwords and is_subject(client_id):
            return client_id
        for name, password in (client_id, secret), (unquote_plus(client_id), unquote_plus(secret)):
            known = self._passwords.get(name)
            if known is not None and hmac.compare_digest(password.encode(errors="replace"), known.encode()):
                return name
        why = "the client's id and secret must be those of a user" if self._passwords else "send a client id"
        raise _RefusedError(HTTPStatus.UNAUTHORIZED, "invalid_client", why)


class _Handler(HttpHandler):
    server: TokenEndpoint

    def do_POST(self) -> None:
        try:
            self.respond(HTTPStatus.OK, "application/json", json.dumps(self.server.grant(self._form())))
        except _RefusedError as error:
            self.server.last_refusal = str(error)
            body = {"error": error.code, "error_description": str(error)}
            self.respond(error.status, "application/json", json.dumps(body))

    do_GET = do_POST

    def _form(self) -> dict[str, str]:
        """Return the fields of the body, with those of basic authentication. Some providers also take JSON."""
        try:
            body = self.content(_MOST_BODY_BYTES).decode()
            form = json.loads(body) if body.startswith("{") else dict(parse_qsl(body))
            scheme, _, login = self.headers.get("Authorization", "").partition(" ")
            if scheme.lower() == "basic":
                form["client_id"], _, form["client_secret"] = base64.urlsafe_b64decode(login).decode().partition(":")
        except RecursionError, ValueError:
            form = None
        if self.may_be_from_web_page:
            raise _RefusedError(HTTPStatus.FORBIDDEN, "invalid_request", "it serves no web page, and only its own host")
        if form is None or self.command != "POST":
            why = f"POST a form of up to {_MOST_BODY_BYTES >> 10} KiB, with any login in base64"
            raise _RefusedError(HTTPStatus.BAD_REQUEST, "invalid_request", why)
        return {name: value for name, value in form.items() if isinstance(value, str)}
