"""One real Kafka node with an authorizer, and listeners for plain text, SASL/PLAIN, and TLS 1.2 with client keys."""

import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import NamedTuple

from real_side.node import free_ports, node

VERSION = "4.4.0"
PASSWORD, KEY_PASSWORD = "open-sesame", "another-one"
#: The users besides the super user `admin`. The tests give them their ACLs.
USERS = ("nobody", "prefixed", "nodelete", "groupless")
MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule required"


class SecuredNode(NamedTuple):
    """The addresses of its listeners, and the folder with store.p12 and store.jks (a key), and trust.jks.

    pid: of the JVM.
    """

    plain: str
    sasl: str
    tls: str
    stores: Path
    pid: int


def _make_stores(folder: Path) -> None:
    """Create the stores, with one key for the broker and its clients."""
    for command in (
        "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -addext subjectAltName=IP:127.0.0.1 "
        "-keyout key.pem -out certificate.pem",
        f"openssl pkcs12 -export -name own -inkey key.pem -in certificate.pem -out store.p12 -passout pass:{PASSWORD}",
        f"keytool -importkeystore -srckeystore store.p12 -srcstorepass {PASSWORD} -srcalias own -destkeystore "
        f"store.jks -deststoretype JKS -deststorepass {PASSWORD} -destkeypass {KEY_PASSWORD}",
        f"keytool -importcert -noprompt -file certificate.pem -keystore trust.jks -storetype JKS -storepass {PASSWORD}",
    ):
        subprocess.run(command.split(), cwd=folder, check=True, capture_output=True)


@contextmanager
def secured_node(folder: Path) -> Iterator[SecuredNode]:
    """Start the node. It compresses all stored records with zstd."""
    _make_stores(folder)
    ports = free_ports(4)
    plain, sasl, tls, controller = (f"127.0.0.1:{port}" for port in ports)
    users = " ".join(f'user_{user}="{PASSWORD}"' for user in ("admin", *USERS))
    properties = {
        "process.roles": "broker,controller",
        "node.id": "1",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": f"1@{controller}",
        "inter.broker.listener.name": "PLAIN",
        "listeners": f"PLAIN://{plain},LOGIN://{sasl},TLS://{tls},CONTROLLER://{controller}",
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAIN:PLAINTEXT,LOGIN:SASL_PLAINTEXT,TLS:SSL",
        "sasl.enabled.mechanisms": "PLAIN",
        "listener.name.login.plain.sasl.jaas.config": f"{MODULE} {users};",
        "ssl.enabled.protocols": "TLSv1.2",
        "ssl.client.auth": "required",
        "ssl.keystore.location": str(folder / "store.p12"),
        "ssl.keystore.password": PASSWORD,
        "ssl.truststore.location": str(folder / "trust.jks"),
        "ssl.truststore.password": PASSWORD,
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:admin;User:ANONYMOUS;User:CN=localhost",
        "compression.type": "zstd",
        "offsets.topic.replication.factor": "1",
        "offsets.topic.num.partitions": "3",
        "transaction.state.log.replication.factor": "1",
        "transaction.state.log.min.isr": "1",
        "transaction.state.log.num.partitions": "3",
        "group.initial.rebalance.delay.ms": "0",
    }
    with node(VERSION, properties, ports[0]) as pid:
        yield SecuredNode(plain, sasl, tls, folder, pid)
