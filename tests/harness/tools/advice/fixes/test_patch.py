"""`advise --patch` and `--reassignment`: `git apply` takes the patch, and the answer is then the promised one."""

import json
import shutil
import subprocess
from collections import Counter
from pathlib import Path

import pytest
from advising.advice_clusters import Advise, written
from advising.cluster_forms import (
    COMPOSE,
    CONFLUENT_HELM,
    CONFLUENT_OPERATOR,
    HELM,
    SECRET,
    STATEFUL_SET,
    STRIMZI,
    TERRAFORM,
)
from suite.soak_cases import soak_after

from fencepost.harness.tools.advice.fixes.patch.secrets import is_harmless, may_hold_secret

pytestmark = pytest.mark.skipif(shutil.which("git") is None, reason="git applies the patches")

ASSUME = ("--assume", "lasting-storage,lasting-zookeeper-storage,separate-machines,one-ensemble")
SERVER = f"""\
# Our brokers
zookeeper.connect=a:1,b:1,c:1
ssl.key.password={SECRET}
offsets.topic.replication.factor = 1
log.dirs=/srv/kafka
my.plugin={SECRET}
"""
BITNAMI = f"""\
services:
  k:
    image: bitnami/kafka:3.9
    scale: 3
    environment:  # for all
      - KAFKA_CFG_ZOOKEEPER_CONNECT=a:1,b:1,c:1
      - OTHER={SECRET}
"""
WEAK_SET = STATEFUL_SET.replace("KAFKA_DEFAULT_REPLICATION_FACTOR", "OTHER").replace("$(COPIES)", '"1"  # for now')
MSK = """\
resource "aws_msk_cluster" "bus" {
  kafka_version          = "3.9.x"
  number_of_broker_nodes = 2
  broker_node_group_info {
    client_subnets = ["a", "b"]
  }
}
"""
MODULE = """\
module "bus" {
  source                 = "terraform-aws-modules/msk-kafka-cluster/aws"
  kafka_version          = "3.9.x"
  number_of_broker_nodes = 3
}
"""
EMPTY = MODULE.replace("}", "  configuration_arn = aws_msk_configuration.a.arn\n}")
EMPTY += 'resource "aws_msk_configuration" "a" {\n  server_properties = %s\n}\n'
CONFIG_MAP = """\
apiVersion: v1
kind: ConfigMap
metadata: {name: conf}
data:
  server.properties: |
    zookeeper.connect=a:1,b:1,c:1
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: bus}
spec:
  replicas: 3
  template:
    spec:
      volumes: [{name: conf, configMap: {name: conf}}]
      containers:
        - command: [kafka-server-start.sh, /conf/server.properties]
          volumeMounts: [{name: conf, mountPath: /conf}]
"""
#: A name -> (a row in which data is lost, the file).
FORMS = {
    "properties": ("disk", SERVER),
    "windows": ("disk", "\ufeff" + SERVER.replace("\n", "\r\n")),
    "no-last-newline": ("disk", "zookeeper.connect=a:1,b:1,c:1\noffsets.topic.replication.factor=1"),
    "environment": ("disk", "export KAFKA_CFG_ZOOKEEPER_CONNECT=a:1,b:1,c:1\n"),
    "compose-anchor": ("disk", COMPOSE.replace("FACTOR: 3", "FACTOR: 1").partition("  setup:")[0]),
    "compose-map": ("disk", COMPOSE.replace("KAFKA_DEFAULT_REPLICATION_FACTOR", "OTHER").partition("  setup:")[0]),
    "compose-list": ("disk", BITNAMI),
    "stateful-set": ("disk", WEAK_SET),
    "config-map": ("disk", CONFIG_MAP),
    "strimzi": (
        "disk",
        STRIMZI.replace("default.replication.factor", "num.partitions").replace("  replicas: 2", "  replicas: 1"),
    ),
    "confluent-operator": (
        "disk",
        CONFLUENT_OPERATOR.replace("replicas: 4", "replicas: 2").replace("factor=4", "factor=2"),
    ),
    "confluent-helm": ("disk", CONFLUENT_HELM.replace("default.replication.factor", "num.partitions")),
    "helm-text": ("disk", HELM.replace("default.replication.factor", "num.partitions")),
    "helm-flow": ("disk", "image: {tag: 4.0.0}\ncontroller: {replicaCount: 3}\noverrideConfiguration: {}\n"),
    "helm-new-key": ("disk", "kafka:\n  image: {tag: 3.9.0}\n  kraft:\n    enabled: true\n"),
    "helm-old": ("disk", "image: {tag: 3.3.2}\nreplicaCount: 1\ndefaultReplicationFactor: 1\n"),
    "terraform": ("full-restart", TERRAFORM.replace(".kraft", "")),
    "terraform-new": ("full-restart,disk-during-maintenance", MSK),
    "empty-text": ("full-restart", EMPTY % '""'),
    "empty-here-document": ("full-restart", EMPTY % "<<END\nEND"),
    "empty-map": ("full-restart", MODULE.replace("}", "  configuration_server_properties = {}\n}")),
    "module": ("full-restart", MODULE),
    "module-map": (
        "full-restart",
        MODULE.replace("}", '  configuration_server_properties = {\n    "num.partitions" = 3\n  }\n}'),
    ),
}


@pytest.fixture(autouse=True)
def _in_folder(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.chdir(tmp_path)


def apply(patch: str) -> None:
    subprocess.run(["git", "apply"], input=patch.encode(), check=True)


def comments(text: str) -> list[str]:
    return [line.partition("# ")[2] for line in text.splitlines() if "# " in line]


@pytest.mark.parametrize("form", soak_after(5, FORMS))
def test_the_patch_applies_and_prevents_the_loss(advise_files: Advise, form: str) -> None:
    (rows, text), path = FORMS[form], Path("our clüster")
    path.write_bytes(text.encode())
    options = ("--cluster-file", path, *ASSUME, "--must-survive", rows)
    if form == "helm-new-key":  # without a Chart.yaml, it is a guess that the chart reads the block `kafka`
        options += ("--assume", "right-guesses")
    code, patch, told = advise_files(rows, *options, "--patch", changes=True)
    assert (code, SECRET in patch + told, path.read_bytes()) == (
        (2 if form == "confluent-helm" else 1),
        False,
        text.encode(),
    )
    apply(patch)
    assert comments(path.read_bytes().decode()) == comments(text)
    assert advise_files(rows, *options)[0] == 0


@pytest.mark.parametrize(
    "text", ["acks=1\n", "request.required.acks=1\n", "spring:\n  kafka:\n    producer:\n      acks: 1\n"]
)
def test_the_producers_are_patched(advise: Advise, text: str) -> None:
    options = ("--producer-properties", written(Path("producer"), text))
    apply(advise("broker", *options, "--patch", changes=True)[1])
    assert advise("broker", *options, changes=True)[1].startswith("No change needed")


@pytest.mark.parametrize(
    ("text", "why", "line"),
    [
        (f"default.replication.factor=1\nmine={SECRET}\n", "may hold a secret", "default.replication.factor=3"),
        (
            "KAFKA_DEFAULT_REPLICATION_FACTOR=${COPIES:-1}\n",
            "not written in that line",
            "KAFKA_DEFAULT_REPLICATION_FACTOR=3",
        ),
        (BITNAMI.replace("scale: 3", "scale: 1"), "add the brokers first", "KAFKA_CFG_DEFAULT_REPLICATION_FACTOR"),
    ],
)
def test_an_edit_that_is_not_safe_is_printed_instead(advise_files: Advise, text: str, why: str, line: str) -> None:
    _, patch, told = advise_files("disk", "--cluster-file", written(Path("file"), text), "--patch", changes=True)
    assert (patch, why in " ".join(told.split()), line in told, SECRET in told) == ("", True, True, False)


@pytest.mark.parametrize(
    ("previous", "line"),
    [
        ("", "DB=hunter2"),
        ("", "DB=swordfish"),
        ("", 'password = "swordfish"'),
        ("", "DB_PASSWORD: ${DB_PASSWORD:-swordfish}"),
        ("", "auth: hunter2"),
        ("", "command: run --password swordfish"),
        ("passwords:", "  - swordfish"),
        ("", "# hunter2"),
        ("", "# the password is swordfish"),
        ("", "listeners=https://me:hunter2@host"),
        ("", "aHVudGVyMg=="),
        ("", "aHVudGVyMjI="),
        ("- name: PIN", "  value: 123"),
        ("", "env: [{name: KAFKA_NODE_ID, value: 1}, {name: DB, value: hunter2}]"),
        ("", "log.dirs=/srv\x1b[2J"),
        ("sasl.jaas.config=Module \\", "  name=hunter2"),
    ],
)
def test_a_line_that_is_not_recognized_is_not_shown(previous: str, line: str) -> None:
    assert (is_harmless(line, previous), may_hold_secret(line, previous)) == (False, True)


@pytest.mark.parametrize(
    "line",
    [
        "configuration_revision = aws_msk_configuration.bus.latest_revision",
        'encryption_in_transit_client_broker = "PLAINTEXT"',
        'client_subnets = ["subnet-0a1b2c3d4e", module.vpc.private_subnets[0]]',
        "password = var.password",
        "DB_PASSWORD: ${DB_PASSWORD}",
        "storageClass: fast-ssd  # see docs/storage.md",
        "secretName: bus-tls",
        "KAFKA_SASL_ENABLED_MECHANISMS: PLAIN",
        "key.serializer=org.apache.kafka.common.serialization.StringSerializer",
        "ssl.keystore.location=/etc/kafka/bus.jks",
        "- name: KAFKA_SSL_KEY_PASSWORD",
        '- "9092:9092"',
    ],
)
def test_an_ordinary_line_withholds_no_change(line: str) -> None:
    assert not may_hold_secret(line)


def test_more_nodes_are_stated_with_the_key_of_the_file(advise_files: Advise) -> None:
    path = written(Path("values.yaml"), "kraft: {enabled: true}\ncontroller: {replicaCount: 1}\n")
    told = advise_files("disk", "--cluster-file", path, "--patch", changes=True)[2]
    assert ("replicaCount: 3" in told, "brokers=3" in told) == (True, False)


@pytest.mark.parametrize("release", ["3.2", "3.9"])
def test_no_change_is_stated_against_a_value_that_nobody_has(advise: Advise, release: str) -> None:
    path = written(Path("a.txt"), described([[1]]).read_text().replace("Configs:", "Configs: min.insync.replicas=2"))
    printed = advise("disk,disk-several-down", "--cluster-file", path, "--kafka-version", release, changes=True)[1]
    assert ("3 replicas for a" in printed, "Set min.insync" in printed) == (True, False)


def test_a_change_names_its_file_line_and_key_and_what_it_does_not_do(advise_files: Advise) -> None:
    printed = advise_files("disk", "--cluster-file", written(Path("compose.yaml"), BITNAMI), *ASSUME, changes=True)[1]
    assert "as KAFKA_CFG_DEFAULT_REPLICATION_FACTOR in compose.yaml line 5" in " ".join(printed.split())
    assert "reassign them first" in printed


def test_msk_gets_only_what_it_allows(advise_files: Advise) -> None:
    path = written(Path("main.tf"), MSK.replace("3.9.x", "4.0.x.kraft"))
    printed = advise_files("disk-during-maintenance,disk-several-down", "--cluster-file", path, "--json", changes=True)[
        1
    ]
    changes = {
        one["name"]: one["value"]
        for step in json.loads(printed)["groups"][0]["improvements"]
        for one in step["changes"]
    }
    assert (changes["brokers"], "eligible.leader.replicas.enable" in changes) == ("4", False)
    assert "a multiple of 2" in advise_files("disk", "--cluster-file", written(path, MSK.replace("= 2", "= 3")))[2]


def described(placement: list[list[int]]) -> Path:
    lines = [f"Topic: a\tPartitionCount: {len(placement)}\tReplicationFactor: {len(placement[0])}\tConfigs:"]
    for number, replicas in enumerate(placement):
        listed = ",".join(map(str, replicas))
        lines.append(f"\tTopic: a\tPartition: {number}\tLeader: {replicas[0]}\tReplicas: {listed}\tIsr: {listed}")
    return written(Path("topics.txt"), "\n".join(lines))


@pytest.mark.parametrize("placement", [[[0], [2], [4], [5]], [[0, 1], [3, 2]]])
def test_the_reassignment_spreads_the_replicas_over_racks(advise_files: Advise, placement: list[list[int]]) -> None:
    Path("nodes").mkdir()
    for one in range(6):
        own = f"broker.id={one}\nbroker.rack={one // 2}\nzookeeper.connect=a:1,b:1,c:1\ndefault.replication.factor=3\n"
        written(Path(f"nodes/{one}.properties"), own)
    options = ("--cluster-file", "nodes", "--cluster-file", described(placement), *ASSUME)
    code, printed, _ = advise_files("rack-disks", *options, "--reassignment", changes=True)
    moved = [one["replicas"] for one in json.loads(printed)["partitions"]]
    assert (code, [one[0] for one in moved]) == (1, [one[0] for one in placement])
    assert all(len({broker // 2 for broker in one}) == len(one) for one in moved)
    assert max(Counter(broker for one in moved for broker in one).values()) <= 2
    described(moved)
    assert advise_files("rack-disks", *options, "--assume", "right-guesses")[0] == 0


def test_a_reassignment_names_no_broker_that_is_not_known(advise: Advise) -> None:
    options = ("--cluster-file", described([[1]]), "--reassignment")
    _, printed, told = advise("disk", *options, changes=True)
    assert (printed, "a-0: it needs 3 brokers" in told) == ("", True)
    assert "cannot be used with" in advise("disk", *options, "--json")[2]


def test_the_minimum_is_not_raised_without_the_replicas(advise_files: Advise) -> None:
    path = written(Path("file"), "KAFKA_NUM_PARTITIONS=1\nKAFKA_DEFAULT_REPLICATION_FACTOR=${COPIES:-1}\n")
    _, patch, told = advise_files("disk,power-several-down", "--cluster-file", path, "--patch", changes=True)
    assert (patch, "raise the replicas first" in told) == ("", True)
