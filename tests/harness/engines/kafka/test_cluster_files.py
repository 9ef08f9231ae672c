"""One example of each format of cluster files boots on whole Kafka. CI boots one in `test_runs.py`."""

import json
from collections.abc import Iterator
from pathlib import Path

import pytest
from advising import cluster_forms as forms
from suite.command_line import Command, in_process
from suite.prerequisites import providing

from fencepost.harness.engines.kafka import jvms
from fencepost.harness.java.distributions import kafka_artifacts

pytestmark = [pytest.mark.needs("java"), pytest.mark.conformance]
#: Its id is above those that a run can keep.
SERVER = """\
process.roles=broker,controller
node.id=3000
controller.quorum.voters=3000@kafka:9093
controller.listener.names=CONTROLLER
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
offsets.topic.replication.factor=1
"""
ENVIRONMENT = """\
KAFKA_BROKER_ID=0
KAFKA_ZOOKEEPER_CONNECT=zookeeper:2181
KAFKA_DEFAULT_REPLICATION_FACTOR=3
KAFKA_MIN_INSYNC_REPLICAS=2
"""
FILES = {
    "server.properties": SERVER,
    "kafka.env": ENVIRONMENT,
    "compose.yaml": forms.COMPOSE,
    "strimzi.yaml": forms.STRIMZI,
    "values.yaml": forms.HELM,
    "stateful-set.yaml": forms.STATEFUL_SET,
    "confluent-operator.yaml": forms.CONFLUENT_OPERATOR,
    "confluent-values.yaml": forms.CONFLUENT_HELM,
    "main.tf": forms.TERRAFORM,
    "topics.txt": forms.TOPICS,
    "configs.txt": forms.CONFIGS,
}


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Iterator[Command]:
    monkeypatch.chdir(tmp_path)
    yield in_process(monkeypatch, capsys)
    jvms.close_kept_jvm()


@pytest.mark.parametrize("name", FILES)
def test_the_cluster_boots_and_serves_its_clients(fencepost: Command, name: str) -> None:
    with providing("kafka"):
        kafka_artifacts("3.9.1")  # the only release with both modes
    Path(name).write_text(FILES[name])
    cluster = f"--cluster-file={name}", "--profile=campaign", "--kafka-version=3.9.1"
    load = "--faults=none", "--duration=2s", "--clients=1", "--rate=1"
    _, out, err = fencepost("run", "--real-kafka", "--json", *cluster, *load)
    assert out, err
    report = json.loads(out)
    assert report["verdict"] == "valid", (report["violations"], report["gaps"])
