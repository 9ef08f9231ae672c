"""Confluent for Kubernetes, and Confluent's Helm charts."""

import pytest
from advising.cluster_forms import CONFLUENT_HELM, CONFLUENT_OPERATOR, has_note, read, refusal, summary, writer

CONTROLLER, KAFKA, TOPIC = CONFLUENT_OPERATOR.split("---\n")


@pytest.fixture
def write(tmp_path):
    return writer(tmp_path)


def test_the_operators_resources(write):
    asked = read(write(CONFLUENT_OPERATOR))
    assert (summary(asked), asked.release) == (("5 controllers, 4 brokers", "3/2/4"), "4.1")
    assert asked.spec.shape.racks == ("zone-1", "zone-2") * 2
    assert [(one.name, one.partitions, one.replicas, one.settings) for one in asked.topics] == [
        ("audit", 6, 2, (("min.insync.replicas", "1"),))
    ]


def test_a_minimum_on_the_brokers_alone_has_no_effect(write):
    kafka = KAFKA.replace("offsets.topic.replication.factor=4", "min.insync.replicas=2")
    for text in (kafka, f"{kafka}---\n{CONTROLLER.replace('min.insync.replicas', 'num.io.threads')}"):
        asked = read(write(text))
        assert (summary(asked)[1], has_note(asked, "min.insync.replicas=2 has no effect")) == ("3/-/3", True)


def test_two_brokers_on_zookeeper_get_one_replica(write):
    kafka = KAFKA.partition("  configOverrides")[0].replace("replicas: 4", "replicas: 2").replace("8.1.0", "7.6.0")
    ensemble = CONTROLLER.partition("  configOverrides")[0].replace("KRaftController", "Zookeeper")
    assert summary(read(write(f"{kafka}---\n{ensemble}"))) == ("5 ZooKeeper servers, 2 brokers", "1/-/1")


@pytest.mark.parametrize(
    ("documents", "words"),
    [
        ([CONTROLLER], "give the Kafka resource"),
        ([KAFKA, KAFKA], "a second Kafka resource"),
        ([KAFKA.replace("  replicas: 4\n", "")], "has no spec.replicas"),
        ([KAFKA.replace("factor=4", "factor: 4")], "must be a list of texts"),
    ],
    ids=range(4),
)
def test_incomplete_resources_are_refused(write, documents, words):
    assert words in refusal("--cluster-file", write("---\n".join(documents)))


def test_helm_values_and_their_defaults(write):
    asked = read(write(CONFLUENT_HELM))
    assert (summary(asked), asked.release, asked.is_ephemeral) == (
        ("5 ZooKeeper servers, 4 brokers", "3/2/-"),
        "3.4",
        False,
    )
    later = read(write(CONFLUENT_HELM), write("cp-kafka: {brokers: 6, persistence: {enabled: false}}", "later"))
    assert (summary(later), later.is_ephemeral) == (("5 ZooKeeper servers, 6 brokers", "3/2/-"), True)
    alone = read(write("brokers: 5\nconfigurationOverrides: {min.insync.replicas: 2}\n"))
    assert (summary(alone), alone.release) == (("3 ZooKeeper servers, 5 brokers", "-/2/-"), "2.7")
    assert "not enabled" in refusal("--cluster-file", write("cp-kafka: {enabled: false}"))
