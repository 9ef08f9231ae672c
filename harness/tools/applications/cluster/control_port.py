"""A small HTTP server on loopback that answers only under a random path.

An error has the form `{"error": "what is wrong"}`. Its status is one of these:

- 400: the fault is invalid or cannot happen now, there are more than 100, or the request is not HTTP.
- 404, 405: there is no such request. One without the token gets an empty 404.
- 411: the body is sent in chunks.
- 413, 414, 431: the body, the first line or a header has more than 64 KiB.
- 503: the answer is not known at the moment, for example while a coordinator is missing. Ask again.

Each connection takes one request. It closes if it is silent for 10 s, or if 64 others are open.
"""

import contextlib
import hmac
import json
import secrets
import socket
import threading
from collections.abc import Callable, Mapping
from http import HTTPStatus
from typing import Any

from fencepost.harness.tools.applications.deployment.addresses import Listener
from fencepost.harness.tools.applications.deployment.http_server import HttpHandler, HttpServer
from fencepost.histories.errors import InputError

MAX_BODY_BYTES, MAX_CONNECTIONS = 65_536, 64
_IDLE_S = 10
#: A socket that is closed with unread bytes loses its response, so this much is read first.
_DRAIN_BYTES, _DRAIN_S = 1 << 24, 1

#: (method, path) -> the function that gets the body and returns JSON data
type Routes = Mapping[tuple[str, str], Callable[[str], Any]]


class ControlPort(HttpServer):
    """The HTTP server through which a test injects faults and reads the cluster's state. Raises InputError.

    An InputError of a route is the client's mistake. For GET, it means that the answer is not known at the moment.
    """

    block_on_close = False

    def __init__(self, routes: Routes) -> None:
        self.routes, self.token = routes, secrets.token_hex(16)
        self._places = threading.Semaphore(MAX_CONNECTIONS)
        super().__init__("control port", _Handler, Listener())
        self.url += f"/{self.token}"

    def verify_request(self, request: Any, client_address: Any) -> bool:
        return self._places.acquire(blocking=False)

    def finish_request(self, request: Any, client_address: Any) -> None:
        try:
            with contextlib.suppress(OSError):
                super().finish_request(request, client_address)
                request.shutdown(socket.SHUT_WR)
                request.settimeout(_DRAIN_S)
                left = _DRAIN_BYTES
                while left > 0 and (data := request.recv(MAX_BODY_BYTES)):
                    left -= len(data)
        finally:
            self._places.release()


class _Handler(HttpHandler):
    server: ControlPort
    raw_requestline: bytes
    timeout = _IDLE_S
    #: `parse_request` answers, and the base class would not flush that.
    wbufsize = 0
    #: A request line without a version gets a status line too.
    default_request_version = "HTTP/1.0"

    def version_string(self) -> str:
        return "fencepost"

    def parse_request(self) -> bool:
        """Parse and answer a request of any HTTP method, so that the base class never looks for `do_METHOD`."""
        if super().parse_request():
            self._answer()
        return False

    def send_error(self, code: int, message: str | None = None, explain: str | None = None) -> None:
        """Answer a malformed request with a fixed text, because the default text could repeat the secret token."""
        self._send(code, {"error": f"the request is not valid HTTP/1.1, or too large: {HTTPStatus(code).phrase}"})

    def _route(self) -> str | None:
        """Return the request's path after the secret token, or None if the token is wrong."""
        # The line is "METHOD /TOKEN/ROUTE?QUERY VERSION", and any part may be missing.
        request_line = self.raw_requestline.split()
        path = request_line[1].partition(b"?")[0] if len(request_line) > 1 else b""
        _, _, after_slash = path.partition(b"/")
        token, _, route = after_slash.partition(b"/")
        is_known = hmac.compare_digest(token, self.server.token.encode())
        return "/" + route.strip(b"/").decode(errors="replace") if is_known else None

    def _answer(self) -> None:
        routes, path = self.server.routes, self._route()
        methods = [method for method, known in routes if known == path]
        length = self.headers.get("Content-Length", "0").strip()
        if self.command not in methods:
            known = ", ".join(" ".join(route) for route in routes)
            error = {"error": f"there is no {self.command:.20} {path!s:.60}; use {known}"}
            self._send(HTTPStatus.METHOD_NOT_ALLOWED if methods else HTTPStatus.NOT_FOUND, error, ", ".join(methods))
        elif "Transfer-Encoding" in self.headers or not (length.isascii() and length.isdecimal()):
            self._send(HTTPStatus.LENGTH_REQUIRED, {"error": "give the body's size in Content-Length, without chunks"})
        elif len(length) > 18 or int(length) > MAX_BODY_BYTES:
            self._send(HTTPStatus.REQUEST_ENTITY_TOO_LARGE, {"error": f"a body has at most {MAX_BODY_BYTES:,} bytes"})
        else:
            self._send(*self._outcome(routes[self.command, str(path)], int(length)))

    def _outcome(self, route: Callable[[str], Any], length: int) -> tuple[int, Any]:
        if len(body := self.rfile.read(length)) < length:
            return HTTPStatus.BAD_REQUEST, {"error": "the body is shorter than its Content-Length"}
        try:
            return HTTPStatus.OK, route(body.decode("utf-8-sig", errors="replace"))
        except InputError as error:
            is_read = self.command == "GET"
            return HTTPStatus.SERVICE_UNAVAILABLE if is_read else HTTPStatus.BAD_REQUEST, {"error": str(error)}
        except Exception as error:
            bug = f"this is a bug in Fencepost: {type(error).__name__}: {error!s:.200}"
            return HTTPStatus.INTERNAL_SERVER_ERROR, {"error": bug}

    def _send(self, status: int, data: Any, allowed: str = "") -> None:
        is_known = self._route() is not None
        body = json.dumps(data).encode() + b"\n" if is_known else b""
        self.request_version = self.default_request_version
        self.send_response(status if is_known else HTTPStatus.NOT_FOUND)
        self.send_header("Content-Length", str(len(body)))
        if is_known:
            self.send_header("Content-Type", "application/json")
        if is_known and allowed:
            self.send_header("Allow", allowed)
        self.end_headers()
        self.wfile.write(body)
