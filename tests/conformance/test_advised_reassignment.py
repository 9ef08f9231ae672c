"""Kafka's own tool applies the output of `advise --reassignment` to real brokers, and the gate then passes."""

import subprocess
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack

import pytest
from kafka import KafkaAdminClient
from kafka.protocol.metadata import MetadataRequest
from real_side.node import free_ports, java, node
from suite.command_line import in_process

from fencepost.harness.engines.servers.connection.connector import send
from fencepost.harness.options.cluster_files.reports.live import read_running_cluster

_VERSION = "4.4.0"
_BROKERS = (1, 2, 3)

pytestmark = pytest.mark.conformance


@pytest.fixture
def address() -> Iterator[str]:
    """Three brokers in three racks. The first is the controller too."""
    controller, *ports = free_ports(4)
    with ExitStack() as nodes:
        for node_id, port in zip(_BROKERS, ports, strict=True):
            properties = {
                "node.id": str(node_id),
                "process.roles": "broker",
                "listeners": f"PLAINTEXT://127.0.0.1:{port}",
                "broker.rack": f"rack-{node_id}",
                "controller.quorum.voters": f"1@127.0.0.1:{controller}",
                "controller.listener.names": "CONTROLLER",
                "offsets.topic.replication.factor": "3",
                "min.insync.replicas": "2",
                "auto.create.topics.enable": "false",
            }
            if node_id == 1:
                properties["process.roles"] += ",controller"
                properties["listeners"] += f",CONTROLLER://127.0.0.1:{controller}"
            nodes.enter_context(node(_VERSION, properties, port))
        yield f"127.0.0.1:{ports[0]}"


def wait_until(is_so: Callable[[], bool]) -> None:
    deadline_s = time.monotonic() + 120
    while not is_so():
        assert time.monotonic() < deadline_s, "the brokers do not catch up"
        time.sleep(0.2)


def in_sync(address: str) -> list[int]:
    """The size of each partition's ISR, as each broker knows it."""
    with KafkaAdminClient(bootstrap_servers=address) as client:
        topics = [topic for one in _BROKERS for topic in send(client, MetadataRequest(topics=None), one).topics]
    return [len(partition.isr_nodes) for topic in topics for partition in topic.partitions]


def test_a_topic_with_one_replica_gets_three(address, tmp_path, monkeypatch, capsys):
    with KafkaAdminClient(bootstrap_servers=address, bootstrap_timeout_ms=120_000) as client:
        wait_until(lambda: len(send(client, MetadataRequest(topics=None)).brokers) == 3)
        client.create_topics({"views": {"num_partitions": 2, "replication_factor": 1}})
    wait_until(lambda: in_sync(address) == [1] * 6)
    assert [one.broker_id for one in read_running_cluster([address], {}).volumes] == list(_BROKERS)
    command, server, path = in_process(monkeypatch, capsys), ("--bootstrap-server", address), tmp_path / "plan.json"
    options = ("--jobs", 1, "--runs", 1, "--duration", "3s", "--budget", 0, "--store", tmp_path / "store")
    ask = ("advise", *server, *options, "--assume", "lasting-storage,separate-machines", "--must-survive", "power")
    code, plan, told = command(*ask, "--reassignment")
    assert (code, "moves 2 partitions" in told) == (1, True)
    path.write_text(plan)
    tool = "org.apache.kafka.tools.reassign.ReassignPartitionsCommand"
    subprocess.run(java(_VERSION, tool, *server, "--reassignment-json-file", str(path), "--execute"), check=True)
    wait_until(lambda: in_sync(address) == [3] * 6)
    code, printed, _ = command(*ask)
    assert code == 0, printed
