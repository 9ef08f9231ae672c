"""A real broker still gives the stored responses, which tests/harness/wire/test_exchanges.py expects of ours.

FENCEPOST_STORE_RESPONSES=1 stores them again, after an exchange has changed.
"""

import os
import socket
import time
from collections.abc import Callable, Iterable
from pathlib import Path

import pytest

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")

from real_side.node import free_ports, node
from sequences.settings import jars_or_skip
from wire_exchanges import EXCHANGES, PROPERTIES, STORED, VERSION, logins, stored_lines
from wire_exchanges.peer import Peer

pytestmark = pytest.mark.conformance


class RealPeer(Peer):
    def __init__(self, name: str, port: int) -> None:
        super().__init__(name)
        self._port = port
        self.socket = socket.create_connection(("127.0.0.1", port), 60)

    def exchange(self, frames: bytes) -> bytes | None:
        self.socket.sendall(frames)
        length = self._receive(4)
        if length is not None:
            return self._receive(int.from_bytes(length))
        self.socket.close()
        self.socket = socket.create_connection(("127.0.0.1", self._port), 60)
        return None

    def _receive(self, size: int) -> bytes | None:
        data = b""
        try:
            while len(data) < size and (part := self.socket.recv(size - len(data))):
                data += part
        except ConnectionResetError:
            return None
        return data if len(data) == size else None

    def wait(self) -> None:
        time.sleep(0.1)


def compare(exchanges: Iterable[Callable[[Peer], None]], stored: Path, protocol: str, more: dict[str, str]) -> None:
    """Run the exchanges on a listener with this security protocol."""
    jars_or_skip(VERSION)
    port, controller_port, inner_port = free_ports(3)
    inner = "" if protocol == "PLAINTEXT" else f",PLAINTEXT://127.0.0.1:{inner_port}"
    properties = {
        **PROPERTIES,
        "process.roles": "broker,controller",
        "node.id": "1",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": f"1@127.0.0.1:{controller_port}",
        "broker.session.timeout.ms": "90000",
        "listeners": f"{protocol}://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller_port}{inner}",
        **more,
    }
    lines = {}
    with node(VERSION, properties, port):
        for exchange in exchanges:
            peer = RealPeer(exchange.__name__, port)
            try:
                exchange(peer)
            finally:
                peer.socket.close()
            lines[peer.name] = peer.lines
    if os.environ.get("FENCEPOST_STORE_RESPONSES"):
        stored.write_text("".join("\n".join([f"# {name}", *own, "", ""]) for name, own in lines.items()))
    assert lines == {name: stored_lines(name, stored) for name in lines}


def test_the_stored_responses_are_those_of_kafka() -> None:
    # The records are from 1970. Retention would delete them, and each marker would begin a segment.
    keep = {"log.initial.task.delay.ms": "3600000", "log.roll.ms": str(1 << 60)}
    compare(EXCHANGES.values(), STORED, "PLAINTEXT", keep)


def test_the_stored_logins_are_those_of_kafka() -> None:
    module, listener = "org.apache.kafka.common.security", "listener.name.sasl_plaintext"
    users = " ".join(f'user_{name}="{password}"' for name, password in logins.USERS.items())
    scram = f"{module}.scram.ScramLoginModule required;"
    settings = {
        **logins.PROPERTIES,
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
        f"{listener}.plain.sasl.jaas.config": f"{module}.plain.PlainLoginModule required {users};",
        **{f"{listener}.scram-sha-{bits}.sasl.jaas.config": scram for bits in (256, 512)},
    }
    compare(logins.EXCHANGES, logins.STORED, "SASL_PLAINTEXT", settings)
