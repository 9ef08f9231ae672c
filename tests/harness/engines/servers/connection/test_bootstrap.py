"""The messages for a failed first connection, tested with small servers on loopback."""

import gc
import socket
import struct
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any

import pytest

from fencepost.harness.engines.servers.connection.bootstrap import LoginRefused, connect
from fencepost.harness.engines.servers.connection.connector import Connector
from fencepost.harness.engines.servers.connection.security import security_arguments
from fencepost.histories.errors import InputError
from fencepost.model.configuration.modelled import ClientConfig
from fencepost.model.configuration.properties_file import parse_properties

pytestmark = pytest.mark.filterwarnings("ignore::ResourceWarning")

_HANDSHAKE, _API_VERSIONS, _AUTHENTICATE = 17, 18, 36
_LOGIN = (
    "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
    "sasl.jaas.config=M required username=alice password=hidden;"
)


@pytest.fixture(autouse=True)
def _collected(small_heap: None, caplog: pytest.LogCaptureFixture) -> Iterator[None]:
    """kafka-python leaves the socket of a failed TLS handshake to the garbage collector."""
    caplog.set_level("CRITICAL", "kafka")  # a captured record would keep it
    yield
    gc.collect()


def _broker(handshake_error: int, hangs_up: bool = False) -> Callable[[int, int], bytes]:
    """Return an old broker that refuses every login: a function from API key and version to a response body."""

    def answer(key: int, version: int) -> bytes:
        if key == _API_VERSIONS:
            known = ((3, 0, 5), (_HANDSHAKE, 0, 1), (_API_VERSIONS, 0, 0), (_AUTHENTICATE, 0, 0))
            return struct.pack(">hi", 35 if version else 0, len(known)) + b"".join(
                struct.pack(">hhh", *api) for api in known
            )
        if key == _HANDSHAKE:
            return struct.pack(">hih5s", handshake_error, 1, 5, b"PLAIN")
        if hangs_up:
            raise ConnectionAbortedError
        return struct.pack(">hhi", 58, -1, 0)

    return answer


@contextmanager
def _server(answer: Callable[[int, int], bytes]) -> Iterator[str]:
    """Serve one connection, and yield the address."""

    def serve() -> None:
        with suppress(OSError), listening.accept()[0] as connection:
            while request := connection.recv(65_536):
                key, version, correlation = struct.unpack_from(">hhi", request, 4)
                body = struct.pack(">i", correlation) + answer(key, version)
                connection.sendall(struct.pack(">i", len(body)) + body)

    with socket.create_server(("127.0.0.1", 0)) as listening:
        threading.Thread(target=serve, daemon=True).start()
        yield f"127.0.0.1:{listening.getsockname()[1]}"


def _refusal(address: str, properties: str, **times: Any) -> InputError:
    clients = ClientConfig(**times)
    with pytest.raises(InputError) as refused:
        connect(Connector([address], security_arguments(parse_properties(properties, "file")), clients, clients, {}))
    assert "hidden" not in str(refused.value)
    return type(refused.value)(str(refused.value))  # without the traceback, which holds the connection


@pytest.mark.parametrize(
    ("answer", "properties", "kind", "message"),
    [
        (_broker(0), _LOGIN, LoginRefused, "the login was refused (SASL_AUTHENTICATION_FAILED)"),
        (_broker(0, hangs_up=True), _LOGIN, LoginRefused, "the login was refused"),
        (_broker(33), _LOGIN, LoginRefused, "the login was refused (UNSUPPORTED_SASL_MECHANISM)"),
        (_broker(34), _LOGIN, InputError, "this listener takes no SASL login"),
        (_broker(0), "security.protocol=SSL", InputError, "the TLS handshake failed"),
        (lambda *_: b"\x00\x23\x7f", "", InputError, "cannot decode the answer"),
    ],
    ids=["password", "closed", "mechanism", "no SASL", "no TLS", "garbage"],
)
def test_the_cause_of_the_failure_is_named(
    answer: Callable[[int, int], bytes], properties: str, kind: type, message: str
) -> None:
    with _server(answer) as address:
        refusal = _refusal(address, properties)
    assert (type(refusal), message in str(refusal)) == (kind, True), refusal


def test_a_server_that_never_ends_the_tls_handshake_is_not_waited_for(monkeypatch: pytest.MonkeyPatch) -> None:
    released = threading.Event()
    monkeypatch.setattr(Connector, "administrator", lambda _: released.wait())
    with socket.create_server(("127.0.0.1", 0)) as silent:
        refusal = _refusal(
            f"127.0.0.1:{silent.getsockname()[1]}",
            "security.protocol=SSL",
            request_timeout_us=100_000,
            default_api_timeout_us=50_000,
        )
    released.set()
    assert "no answer in time" in str(refusal)
