"""Strimzi's resources and the values of Bitnami's Helm chart."""

import json

import pytest
import yaml
from advising.cluster_forms import HELM, STRIMZI, has_note, read, refusal, summary, writer

KAFKA, QUORUM, DATA, TOPIC = STRIMZI.split("---\n")
ON_ZOOKEEPER = KAFKA.replace("    version:", "    replicas: 6\n    version:") + "  zookeeper:\n    replicas: 5\n"


@pytest.fixture
def write(tmp_path):
    return writer(tmp_path)


def test_strimzis_pools_zones_and_topics(write):
    asked = read(write(STRIMZI))
    assert (summary(asked), asked.release) == (("5 controllers, 4 brokers", "3/2/-"), "3.10.0")
    assert asked.spec.properties["unclean.leader.election.enable"] == "false"
    assert asked.spec.shape.racks == ("zone-1", "zone-2", "zone-3", "zone-1")
    assert len(set(asked.spec.shape.controller_racks)) == 3
    assert has_note(asked, "line 9: the files do not show each node's zone; 3 are assumed")
    assert [(one.name, one.partitions, one.replicas, one.settings) for one in asked.topics] == [
        ("audit_log", 12, 2, (("min.insync.replicas", "1"),))
    ]


def test_strimzi_as_kubectl_prints_it(write):
    items = [
        {**one, "status": {"nodeIds": [7, 8, 9, 10]}} if one["metadata"]["name"] == "data" else one
        for one in yaml.safe_load_all(STRIMZI)
    ]
    listed = {"apiVersion": "v1", "kind": "List", "items": items}
    for text in (yaml.safe_dump(listed), json.dumps(listed, indent=4)):
        asked = read(write(text))
        assert (summary(asked)[0], asked.spec.shape.broker_ids()) == ("5 controllers, 4 brokers", (7, 8, 9, 10))


def test_strimzi_on_zookeeper_beside_a_config_map_of_metrics(write):
    metrics = 'kind: ConfigMap\napiVersion: v1\ndata:\n  rules: |\n    topic: "$1"\n    partition: "$2"\n'
    asked = read(write(f"{ON_ZOOKEEPER}---\n{metrics}"))
    assert summary(asked) == ("5 ZooKeeper servers, 6 brokers", "3/2/-")
    assert len(asked.spec.shape.zookeeper_racks) == 5


def test_strimzi_says_what_it_leaves_out(write):
    other = TOPIC.replace("  name: audit-log\n", "  name: a\n  labels: {strimzi.io/cluster: other}\n")
    asked = read(
        write(
            "---\n".join(
                [
                    KAFKA.replace("ssl.key.password", "broker.rack"),
                    QUORUM,
                    DATA + "  storage: {type: ephemeral}\n",
                    other,
                ]
            )
        )
    )
    assert asked.topics == ()
    for words in ("labelled for another cluster", "Strimzi ignores broker.rack", "data are on emptyDir"):
        assert has_note(asked, words)


@pytest.mark.parametrize(
    ("documents", "words"),
    [
        ([QUORUM, DATA], "give its Kafka resource, too"),
        ([KAFKA], "give its KafkaNodePool resources, too"),
        ([KAFKA, DATA], "no KafkaNodePool has the role controller"),
        ([KAFKA, KAFKA], "a second Kafka resource"),
        ([KAFKA, QUORUM], "no KafkaNodePool has the role broker"),
        ([KAFKA, QUORUM, DATA.replace("4", "four")], "line 31: replicas must be a whole number"),
        ([ON_ZOOKEEPER, TOPIC.replace("replicas: 1", "replicas: none")], "min.insync.replicas=none: must be"),
    ],
    ids=range(7),
)
def test_incomplete_strimzi_resources_are_refused(write, documents, words):
    assert words in refusal("--cluster-file", write("---\n".join(documents)))


@pytest.mark.parametrize(
    ("text", "nodes", "replication", "note"),
    [
        (HELM, "3 controllers, 4 brokers", "3/2/-", "chart 30"),
        ("overrideConfiguration:\n  min.insync.replicas: 2.0\n", "3 combined nodes", "-/2/-", "chart 32 (a guess)"),
        ("kafka:\n  extraConfigYaml: {default.replication.factor: 2}\n", "3 combined nodes", "2/-/-", "chart 31"),
        (
            "controller: {replicaCount: 3}\nbroker: {replicaCount: 2}\ndefaultReplicationFactor: 3\n",
            "3 combined nodes, 2 brokers",
            "-/-/-",
            "defaultReplicationFactor has no effect",
        ),
        (
            "kraft: {enabled: no}\ncontroller: {replicaCount: 0}\nbroker: {replicaCount: 3}\nzookeeper: {enabled: "
            "true}\n",
            "1 ZooKeeper server, 3 brokers",
            "-/-/-",
            "chart 31",
        ),
        (
            "replicaCount: 3\ndefaultReplicationFactor: 3\nzookeeper: {replicaCount: 3}\n"
            "extraEnvVars:\n  - {name: KAFKA_CFG_MIN_INSYNC_REPLICAS, value: '2'}\n",
            "3 ZooKeeper servers, 3 brokers",
            "3/2/1",
            "chart 21",
        ),
        ("replicaCount: 3\nkraft: {enabled: true}\n", "3 combined nodes", "1/-/1", "chart 23"),
        (
            "replicaCount: 2\nzookeeper: {enabled: false}\nexternalZookeeper: {servers: [a, b, c, d, e]}\n"
            "config: |\n  min.insync.replicas=2\n",
            "5 ZooKeeper servers, 2 brokers",
            "-/2/-",
            "chart 21",
        ),
    ],
    ids=range(8),
)
def test_helm_values_with_the_defaults_of_their_chart(write, text, nodes, replication, note):
    asked = read(write(text))
    assert (summary(asked), has_note(asked, note)) == ((nodes, replication), True)


def test_helm_lines_topics_and_a_second_file(write):
    more = "provisioning:\n  enabled: true\n  topics:\n    - name: a\n    - {name: b, replicationFactor: 3}\n"
    asked = read(write(HELM), write(f"{more}broker: {{replicaCount: 5}}\n", "more"))
    assert (asked.spec.shape.broker_ids(), asked.release) == ((100, 101, 102, 103, 104), "3.8.0")
    assert asked.spec.sources["min.insync.replicas"].endswith("file line 9")
    assert [(topic.name, topic.replicas) for topic in asked.topics] == [("a", 1), ("b", 3)]
    assert read(write(HELM + more.replace("true", "false"))).topics == ()


@pytest.mark.parametrize(
    ("text", "words"),
    [
        (f"{HELM}existingConfigmap: own\n", "the settings are in a ConfigMap"),
        ("controller: {controllerOnly: true}\n", "these values give no broker"),
        (
            "kraft: {}\nextraEnvVars:\n  - {name: KAFKA_CFG_MIN_INSYNC_REPLICAS, valueFrom: {}}\n",
            "must be a whole number",
        ),
    ],
    ids=range(3),
)
def test_helm_values_without_their_settings_are_refused(write, text, words):
    assert words in refusal("--cluster-file", write(text))
