"""The HTTP server of a run's schema registry, token endpoint and control port."""

import contextlib
import re
import socket
import socketserver
import threading
from http.server import BaseHTTPRequestHandler
from typing import Any

from fencepost.harness.tools.applications.deployment.addresses import Address, Listener
from fencepost.harness.wire.server import LOOPBACK

_IDLE_S = 60
_LINE_BYTES = 1_000


class HttpServer(socketserver.ThreadingTCPServer):
    """An HTTP server in background threads, with one request for each connection. Raises InputError."""

    daemon_threads = allow_reuse_address = True
    request_queue_size = 128

    def __init__(self, title: str, handler: type[HttpHandler], listener: Listener) -> None:
        self.address_family = socket.AF_INET6 if ":" in listener.host else socket.AF_INET
        try:
            super().__init__((listener.host, listener.port), handler)
        except (OSError, OverflowError) as error:
            raise listener.refusal(f"the {title}", error) from None
        self.url = f"http://{Address(listener.advertised_host, self.server_address[1])}"
        #: Any other name in a request may be that of a web page which resolves to this machine.
        self.names = {
            host.lower() for host in (LOOPBACK, "localhost", listener.host, listener.advertised_host, *listener.aliases)
        }
        self._is_closing = False
        self._thread = threading.Thread(target=self._serve, name=f"fencepost {title}", daemon=True)
        self._thread.start()

    def close(self) -> None:
        """Stop the HTTP server, and close its port."""
        self._is_closing = True
        with contextlib.suppress(OSError), socket.create_connection(self.socket.getsockname()[:2]):
            self._thread.join()
        self.server_close()

    def _serve(self) -> None:
        """Handle requests until `close`. Unlike `serve_forever` this does not poll, because most runs send few."""
        while not self._is_closing:
            self.handle_request()


class HttpHandler(BaseHTTPRequestHandler):
    """One request to an `HttpServer`."""

    server: HttpServer
    timeout = _IDLE_S
    #: A response goes out in one piece. A clock that skips waits could otherwise jump between its parts.
    wbufsize = 1 << 16

    def log_message(self, *_: Any) -> None:
        """Print nothing, because a path may have a token."""

    def handle(self) -> None:
        with contextlib.suppress(OSError):  # a fault may have killed the client
            super().handle()

    def respond(self, status: int, content_type: str, text: str) -> None:
        """Send the whole response."""
        body = text.encode(errors="replace")
        self.send_response(status)
        self.send_header("Content-Type", content_type)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    @property
    def may_be_from_web_page(self) -> bool:
        """Whether the request has an origin, or names another host than this server."""
        name = re.sub(r":\d+$", "", self.headers.get("Host", "")).strip("[]").lower()
        return "Origin" in self.headers or name not in self.server.names

    def content(self, most_bytes: int) -> bytes:
        """Read a body with a length, or in chunks (RFC 9112, 7.1). Raises ValueError."""
        content = bytearray()

        def read(length: int) -> None:
            if not 0 <= length <= most_bytes - len(content):
                raise ValueError
            content.extend(self.rfile.read(length))

        if "Transfer-Encoding" in self.headers:
            while length := int(self.rfile.readline(_LINE_BYTES).partition(b";")[0], 16):
                read(length)
                self.rfile.readline(_LINE_BYTES)
            self.rfile.readline(_LINE_BYTES)
        else:
            read(int(self.headers.get("Content-Length", 0)))
        return bytes(content)
