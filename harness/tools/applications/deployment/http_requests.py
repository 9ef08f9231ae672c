"""Sends one HTTP request to an address of the user's, and to no other: it follows no redirect, and uses no proxy."""

import contextlib
import http.client
import re
from collections.abc import Iterator, Mapping
from typing import NamedTuple
from urllib.parse import quote

from fencepost.harness.runtime.clock import Clock
from fencepost.harness.tools.applications.deployment.addresses import Address, read_address
from fencepost.harness.tools.applications.processes.output_tail import last_lines
from fencepost.histories.errors import InputError

MOST_RESPONSE_BYTES = 8 << 20
_QUOTED_BYTES = 8_192
_ADVICE = {
    **dict.fromkeys((301, 302, 307, 308, 404), "check url"),
    **dict.fromkeys((401, 403), "give the feed a login or a token in headers"),
    405: "check method",
    415: "set Content-Type in headers",
}


class NoResponseError(Exception):
    """A request got no whole response, and may have taken effect. The message has nothing of the request."""


class HttpRequest(NamedTuple):
    """An HTTP request.

    target: its path and its query.
    """

    method: str
    target: str
    headers: Mapping[str, str]
    body: bytes | None


def read_url(text: str) -> Address:
    """Read a URL of HTTP. Raises InputError."""
    with contextlib.suppress(InputError):
        if (address := read_address(text)).scheme in ("http", "https"):
            return address
    raise InputError("it must be a URL with a fixed host, such as http://localhost:8080; percent-encode a password")


def whole_body(response: http.client.HTTPResponse) -> bytes:
    """Read the body inside the block of `response_to`. Raises NoResponseError if it is cut off or too large."""
    body = response.read(MOST_RESPONSE_BYTES)
    if response.length:
        raise NoResponseError("no whole response")
    return body


def advice_for(response: http.client.HTTPResponse, may_quote: bool) -> str:
    """Return which setting of an HTTP feed to check after this error response, and quote the start of the response."""
    advice = _ADVICE.get(
        response.status, "check body" if response.status < 500 else "check body and the service's output"
    )
    text = re.sub(
        r"(?s)<(style|script)\b.*?(?:</\1>|$)|<[^<>]*>", " ", response.read1(_QUOTED_BYTES).decode(errors="replace")
    )
    quoted = "".join(last_lines(" ".join(text.split()))) if may_quote else ""
    return f"it answered: {quoted:.200}; {advice}" if quoted else advice


@contextlib.contextmanager
def response_to(
    address: Address, request: HttpRequest, timeout_s: float, clock: Clock | None = None
) -> Iterator[http.client.HTTPResponse]:
    """Send an HTTP request, and yield its response. Raises NoResponseError.

    A login in the address is sent as basic authentication.

    clock: that of the timeout; by default the real one.
    """
    headers = {name: value.encode(errors="replace") for name, value in request.headers.items()}
    if address.login:
        headers["Authorization"] = f"Basic {address.basic_login}".encode()
    target = quote("/" + request.target.removeprefix("/"), safe="%/?&=:@!$'()*+,;", errors="replace")
    connect = http.client.HTTPSConnection if address.scheme == "https" else http.client.HTTPConnection
    try:
        with contextlib.closing(connect(address.host, address.port, timeout=timeout_s)) as connection:
            connection.connect()
            connection.sock.settimeout(None)
            with (clock or Clock()).limiting(connection.sock, timeout_s):
                connection.request(request.method, target, request.body, headers)
                with connection.getresponse() as response:
                    yield response
                    # A service may give up its work if the client leaves early.
                    with contextlib.suppress(OSError, http.client.HTTPException):
                        response.read(MOST_RESPONSE_BYTES)
    except TimeoutError:
        raise NoResponseError(f"no response within {timeout_s:g} s") from None
    except (OSError, http.client.HTTPException) as error:
        raise NoResponseError(getattr(error, "strerror", None) or "no valid response") from None
