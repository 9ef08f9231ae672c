"""The workload of real clients."""

from fencepost.harness.real.kafka.clients.workload import for_real_clients, renamed
from fencepost.harness.simulation.spec.timing import Phases
from fencepost.harness.simulation.spec.topics import TOPICS
from fencepost.harness.simulation.workload.clients import generate_workload, partitions_of
from fencepost.histories.workload import Op
from fencepost.model.configuration.modelled import ClientConfig, KafkaConfig
from fencepost.model.configuration.shape import Shape
from fencepost.model.kernel.randomness import Stream


def test_after_the_faults_writes_and_reads_are_retried_and_no_service_is_skipped() -> None:
    shape, times = Shape(), Phases(100_000, 200_000, 300_000, 300_000)
    generated = generate_workload(Stream(1, "workload"), shape, KafkaConfig(), ClientConfig(), times, {})
    adapted = for_real_clients(generated, shape.clients, times)
    assert {"poll", "commit-offsets"} < {one.f for one in adapted if one.quiet == "service"}
    assert [one for one in adapted if one.quiet == "service" and one.latest_us is not None] == []
    retried = [one for one in adapted if one.insist]
    for f in ("produce", "final-read"):
        places = [(one.topic, one.partition) for one in retried if one.f == f]
        assert places == list(map(tuple, partitions_of(TOPICS)))


def test_on_an_existing_cluster_only_own_names_are_touched() -> None:
    workload = [
        Op("produce", topic="orders", partition=0),
        Op("poll", group="billing", topics=["orders"]),
        Op("create-acl", key="topic:clicks"),
        Op("create-acl", key="topic:*"),
        Op("create-acl", key="cluster:kafka-cluster"),
        Op("unregister-broker", key="1"),
        Op("final-offsets", group="billing", partitions=[["orders", 0]]),
        Op("describe-topics"),
    ]
    assert renamed(workload, "own-") == [
        Op("produce", topic="own-orders", partition=0),
        Op("poll", group="own-billing", topics=["own-orders"]),
        Op("create-acl", key="topic:own-clicks"),
        Op("final-offsets", group="own-billing", partitions=[("own-orders", 0)]),
        Op("describe-topics"),
    ]
