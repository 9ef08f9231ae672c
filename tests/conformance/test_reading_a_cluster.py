"""`advise --bootstrap-server` reads two real nodes as they are configured, and as Kafka's own tools describe them."""

import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path

import pytest
from kafka import KafkaAdminClient
from kafka.net.connection import KafkaConnection
from kafka.protocol.metadata import MetadataRequest
from real_side.node import free_ports, java, node
from suite.command_line import spec_of

from fencepost.harness.engines.servers.connection.connector import send
from fencepost.histories.errors import InputError

_VERSION = "4.4.0"
_PASSWORD = "open-sesame"
_MODULE = "org.apache.kafka.common.security.plain.PlainLoginModule required"
_READ_REQUESTS = {
    "DescribeLogDirs",
    "ApiVersions",
    "Metadata",
    "DescribeConfigs",
    "DescribeQuorum",
    "ListPartitionReassignments",
    "SaslHandshake",
    "SaslAuthenticate",
}
_MINIMUM = "min.insync.replicas"

pytestmark = pytest.mark.conformance


@pytest.fixture(scope="module")
def addresses() -> Iterator[tuple[str, str]]:
    """(the plain address, the one with a login) of a cluster with one combined node and one broker, in two racks."""
    controller, *ports = free_ports(5)
    common = {
        "controller.quorum.voters": f"1@127.0.0.1:{controller}",
        "controller.listener.names": "CONTROLLER",
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PLAIN:PLAINTEXT,LOGIN:SASL_PLAINTEXT",
        "inter.broker.listener.name": "PLAIN",
        "sasl.enabled.mechanisms": "PLAIN",
        "listener.name.login.plain.sasl.jaas.config": f'{_MODULE} user_admin="{_PASSWORD}" user_guest="{_PASSWORD}";',
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:admin;User:ANONYMOUS",
        "default.replication.factor": "2",
        _MINIMUM: "2",
        "offsets.topic.replication.factor": "2",
        "replica.lag.time.max.ms": "12000",
    }
    with ExitStack() as nodes:
        for node_id, roles, rack, (plain, login) in (
            (1, "broker,controller", "east", ports[:2]),
            (2, "broker", "west", ports[2:]),
        ):
            listeners = f"PLAIN://127.0.0.1:{plain},LOGIN://127.0.0.1:{login}" + (
                f",CONTROLLER://127.0.0.1:{controller}" if node_id == 1 else ""
            )
            own = {"node.id": str(node_id), "process.roles": roles, "broker.rack": rack, "listeners": listeners}
            nodes.enter_context(node(_VERSION, {**common, **own}, plain))
        _create_topics(f"127.0.0.1:{ports[0]}")
        yield f"127.0.0.1:{ports[0]}", f"127.0.0.1:{ports[1]}"


def _create_topics(address: str) -> None:
    deadline_s = time.monotonic() + 120

    def wait_until(is_so: Callable[[], bool]) -> None:
        while not is_so():
            assert time.monotonic() < deadline_s, "the brokers do not catch up"
            time.sleep(0.2)

    with KafkaAdminClient(bootstrap_servers=address, bootstrap_timeout_ms=120_000) as client:
        wait_until(lambda: len(send(client, MetadataRequest(topics=None)).brokers) == 2)
        client.create_topics(
            {
                "bills": {"num_partitions": 3, "replication_factor": 2},
                "views": {
                    "num_partitions": 1,
                    "replication_factor": 1,
                    "configs": {_MINIMUM: "1", "unclean.leader.election.enable": "true"},
                },
            }
        )
    with KafkaAdminClient(bootstrap_servers=address) as client:
        wait_until(lambda: all(len(send(client, MetadataRequest(topics=None), one).topics) == 2 for one in (1, 2)))


def _login(folder: Path, user: str, password: str = _PASSWORD) -> Path:
    path = folder / "client.properties"
    path.write_text(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
        f'sasl.jaas.config={_MODULE} username="{user}" password="{password}";\n'
    )
    return path


def test_it_reads_the_cluster_with_read_requests_only(addresses, tmp_path, monkeypatch, capsys):
    sent, original = set(), KafkaConnection._send_request

    def recorded(connection, request, *arguments, **named):
        sent.add(type(request).__name__.partition("Request")[0])
        return original(connection, request, *arguments, **named)

    monkeypatch.setattr(KafkaConnection, "_send_request", recorded)
    asked = spec_of("--bootstrap-server", addresses[1], "--command-config", _login(tmp_path, "admin"), each_topic=True)
    shape, properties = asked.spec.shape, asked.spec.properties
    assert (shape.controller_ids(), shape.broker_ids(), shape.racks, asked.release) == (
        (1,),
        (1, 2),
        ("east", "west"),
        "4.4",
    )
    assert [properties[name] for name in ("default.replication.factor", _MINIMUM, "replica.lag.time.max.ms")] == [
        "2",
        "2",
        "12000",
    ]
    assert [
        (topic.name, topic.partitions, topic.replicas, [value for _, value in topic.settings]) for topic in asked.topics
    ] == [("bills", 3, 2, ["2", "false"]), ("views", 1, 1, ["1", "true"])]
    assert sent == _READ_REQUESTS
    assert _PASSWORD not in repr(asked) + capsys.readouterr().err


def test_a_refused_login_and_a_missing_right_are_named(addresses, tmp_path):
    for user, password, words in (
        ("admin", "wrong", "the login was refused"),
        ("guest", _PASSWORD, "needs the right DescribeConfigs on the cluster"),
    ):
        with pytest.raises(InputError, match=words):
            spec_of("--bootstrap-server", addresses[1], "--command-config", _login(tmp_path, user, password))


@pytest.mark.exhaustive
def test_the_output_of_kafkas_tools_gives_the_same_cluster(addresses, tmp_path):
    path = tmp_path / "described.txt"
    path.write_text(
        "".join(
            subprocess.run(
                java(_VERSION, tool, "--bootstrap-server", addresses[0], "--describe", *more),
                capture_output=True,
                text=True,
                check=True,
            ).stdout
            for tool, *more in (
                ("org.apache.kafka.tools.TopicCommand",),
                *(
                    ("org.apache.kafka.tools.ConfigCommand", "--all", "--entity-type", kind)
                    for kind in ("brokers", "topics")
                ),
            )
        )
    )
    described, live = (
        spec_of(*words, each_topic=True) for words in (("--cluster-file", path), ("--bootstrap-server", addresses[0]))
    )
    assert described.spec.shape == live.spec.shape
    assert described.spec.properties.items() <= live.spec.properties.items()
    assert described.spec.properties[_MINIMUM] == "2"
    assert {replace(one, origin="") for one in described.topics} == {replace(one, origin="") for one in live.topics}
