"""A real broker still gives the stored responses, which tests/harness/wire/test_exchanges.py expects of ours.

FENCEPOST_STORE_RESPONSES=1 stores them again, after an exchange has changed.
"""

import os
import socket
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from pathlib import Path

import pytest

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")

from on_the_wire.wire_exchanges import (
    EXCHANGES,
    KEEP,
    PROPERTIES,
    STORED,
    VERSION,
    logins,
    settings,
    share_groups,
    stored_lines,
)
from on_the_wire.wire_exchanges.peer import Peer
from on_the_wire.wire_peer import SimulatedPeer
from real_side.node import free_ports, java, node, write_properties
from real_side.processes import Processes
from sequences.settings import LONG, jars_or_skip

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

    def now_ms(self) -> int:
        return time.time_ns() // 1_000_000


@contextmanager
def kraft_broker(version: str, protocol: str, more: dict[str, str]) -> Iterator[int]:
    """Start a node with both roles, and yield the port of its listener with this security protocol."""
    jars_or_skip(version)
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
    with node(version, properties, port):
        yield port


@contextmanager
def zookeeper_broker(version: str, more: dict[str, str]) -> Iterator[int]:
    """Start ZooKeeper and a broker, and yield the broker's port."""
    jars_or_skip(version)
    port, zookeeper_port = free_ports(2)
    with Processes() as processes:
        ensemble, server = processes.folder / "zoo.cfg", processes.folder / "server.properties"
        of_zookeeper = {
            "clientPort": str(zookeeper_port),
            "clientPortAddress": "127.0.0.1",
            "admin.enableServer": "false",
        }
        write_properties(ensemble, {**of_zookeeper, "dataDir": str(processes.folder / "zookeeper")})
        processes.start("zookeeper", java(version, "org.apache.zookeeper.server.ZooKeeperServerMain", str(ensemble)))
        processes.await_listener("zookeeper", zookeeper_port)
        own = {
            "broker.id": "1",
            "listeners": f"PLAINTEXT://127.0.0.1:{port}",
            "log.dirs": str(processes.folder / "data"),
        }
        write_properties(server, {**PROPERTIES, **own, "zookeeper.connect": f"127.0.0.1:{zookeeper_port}", **more})
        processes.start("kafka", java(version, "kafka.Kafka", str(server)))
        processes.await_listener("kafka", port)
        peer = RealPeer("start", port)
        peer.until(lambda response: response["brokers"], "metadata", 1, topics=[])
        peer.socket.close()
        yield port


def compare(exchanges: Iterable[Callable[[Peer], None]], stored: Path, broker: AbstractContextManager[int]) -> None:
    lines = {}
    with broker as port:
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
    compare(EXCHANGES.values(), STORED, kraft_broker(VERSION, "PLAINTEXT", KEEP))


@pytest.mark.parametrize(("version", "mode"), settings.STORED)
def test_the_stored_settings_are_those_of_kafka(version: str, mode: str) -> None:
    more = settings.PROPERTIES
    broker = zookeeper_broker(version, more) if mode == "zk" else kraft_broker(version, "PLAINTEXT", more)
    compare(settings.EXCHANGES, settings.STORED[version, mode], broker)


def test_the_stored_logins_are_those_of_kafka() -> None:
    module, listener = "org.apache.kafka.common.security", "listener.name.sasl_plaintext"
    users = " ".join(f'user_{name}="{password}"' for name, password in logins.USERS.items())
    scram = f"{module}.scram.ScramLoginModule required;"
    more = {
        **logins.PROPERTIES,
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
        f"{listener}.plain.sasl.jaas.config": f"{module}.plain.PlainLoginModule required {users};",
        **{f"{listener}.scram-sha-{bits}.sasl.jaas.config": scram for bits in (256, 512)},
    }
    compare(logins.EXCHANGES, logins.STORED, kraft_broker(VERSION, "SASL_PLAINTEXT", more))


def test_the_stored_oauth_logins_are_those_of_kafka() -> None:
    module = "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule"
    more = {
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT",
        "sasl.enabled.mechanisms": "OAUTHBEARER",
        "listener.name.sasl_plaintext.oauthbearer.sasl.jaas.config": f"{module} required;",
    }
    compare(logins.OAUTH_EXCHANGES, logins.OAUTH_STORED, kraft_broker(VERSION, "SASL_PLAINTEXT", more))


def test_share_groups_answer_like_those_of_kafka() -> None:
    """Besides the stored exchanges, further generated sequences go to both brokers."""
    with kraft_broker(VERSION, "PLAINTEXT", share_groups.PROPERTIES) as port:
        compare(share_groups.EXCHANGES, share_groups.STORED, nullcontext(port))
        for exchange in map(share_groups.generated, range(100, 300 if LONG else 108)):
            real = RealPeer(exchange.__name__, port)
            simulated = SimulatedPeer(exchange.__name__, more=share_groups.PROPERTIES)
            with real.socket:
                exchange(real)
            exchange(simulated)
            assert simulated.lines == real.lines, exchange.__name__
