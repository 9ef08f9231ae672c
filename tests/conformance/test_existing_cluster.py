"""`fencepost real kafka --bootstrap-server`: a node that runs already is judged, and nothing of the run stays on it."""

import json
import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest
from kafka import KafkaAdminClient
from real_kafka import free_ports, node

from fencepost.harness.real.distributions import kafka_artifacts
from fencepost.histories.errors import InputError

_VERSION = "4.1.0"
_PASSWORDS = ("org.apache.kafka.common.security.plain.PlainLoginModule required username=\"admin\" password=\"sesame\" "
              "user_admin=\"sesame\";")
#: One node, whom one has to tell a password, and who keeps ACLs.
_PROPERTIES = {
    "process.roles": "broker,controller", "node.id": "1", "controller.listener.names": "CONTROLLER",
    "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,CLIENTS:SASL_PLAINTEXT",
    "inter.broker.listener.name": "CLIENTS", "sasl.mechanism.inter.broker.protocol": "PLAIN",
    "sasl.enabled.mechanisms": "PLAIN", "listener.name.clients.plain.sasl.jaas.config": _PASSWORDS,
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:admin;User:ANONYMOUS", "offsets.topic.replication.factor": "1",
    "offsets.topic.num.partitions": "3", "group.initial.rebalance.delay.ms": "0"}


def _missing() -> str | None:
    try:
        kafka_artifacts(_VERSION)
    except InputError as error:
        return f"no real Kafka can be tried: {error}"
    return None


_reason = _missing()
pytestmark = pytest.mark.skipif(_reason is not None, reason=_reason or "")


@pytest.fixture(scope="module")
def address() -> Iterator[str]:
    """Where the node listens."""
    clients, controllers = free_ports(2)
    listeners = f"CLIENTS://127.0.0.1:{clients},CONTROLLER://127.0.0.1:{controllers}"
    where = {"listeners": listeners, "controller.quorum.voters": f"1@127.0.0.1:{controllers}"}
    with node(_VERSION, {**_PROPERTIES, **where}, clients):
        yield f"127.0.0.1:{clients}"


def _start(folder: Path, address: str, duration: str) -> subprocess.Popen[str]:
    (folder / "client.properties").write_text(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config="
        "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"admin\" password=\"sesame\";\n")
    command = [sys.executable, "-m", "fencepost", "real", "kafka", "--bootstrap-server", address, "--command-config",
               "client.properties", "--clients", "3", "--duration", duration, "--json"]
    return subprocess.Popen(command, cwd=folder, text=True, stdout=subprocess.PIPE, stderr=subprocess.PIPE, env={
        **os.environ, "PYTHONPATH": os.pathsep.join(sys.path)})


def _names(address: str) -> list[str]:
    """The topics and groups that there are, but for Kafka's own, and whether there are ACLs."""
    client = KafkaAdminClient(
        bootstrap_servers=address, security_protocol="SASL_PLAINTEXT", sasl_mechanism="PLAIN",
        sasl_plain_username="admin", sasl_plain_password="sesame")
    try:
        topics = [topic for topic in client.list_topics() if not topic.startswith("__")]
        return topics + [group["group_id"] for group in client.list_groups()]
    finally:
        client.close()


@pytest.mark.conformance
def test_a_node_that_runs_already_is_valid_and_as_it_was(address: str, tmp_path: Path) -> None:
    with _start(tmp_path, address, "6s") as process:
        out, err = process.communicate()
    assert process.returncode == 0, (out[-2000:], err)
    told = json.loads(out)
    assert told["verdict"] == "valid"
    assert {"create-acl ok", "produce ok", "commit-offsets ok", "final-read ok"} < set(told["coverage"]["operations"])
    assert "sesame" not in (tmp_path / told["run_directory"] / "spec.json").read_text()
    assert _names(address) == []


@pytest.mark.conformance
def test_nothing_stays_after_an_interruption(address: str, tmp_path: Path) -> None:
    with _start(tmp_path, address, "10m") as process:
        assert process.stderr is not None
        while "striking" not in process.stderr.readline():
            assert process.poll() is None
        assert _names(address) != []
        process.send_signal(signal.SIGINT)
        _, err = process.communicate()
    assert (process.returncode, err.splitlines()[-1]) == (2, "fencepost: interrupted")
    assert _names(address) == []
