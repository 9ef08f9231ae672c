"""The workload of real clients."""

import pytest

from fencepost.harness.engines.servers.clients.choice import ClientChoice
from fencepost.harness.engines.servers.clients.workload import for_real_clients, renamed
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.generators.clients import generate_workload, partitions_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.timing import Phases
from fencepost.harness.spec.topics import TOPICS
from fencepost.harness.tools.real_time.kafka.clients.plan import WorkloadPlan
from fencepost.harness.tools.real_time.run.spec import RealRunSpec
from fencepost.histories.transaction_steps import Send
from fencepost.histories.workload import Op
from fencepost.model.configuration.modelled import ClientConfig, KafkaConfig
from fencepost.model.configuration.shape import Shape
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.faults import Fault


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


@pytest.mark.parametrize(
    ("has_own_servers", "fault", "is_there"),
    [
        (True, Fault("kill", 1, 0, target="broker"), True),
        (False, Fault("kill", 1, 0, target="broker"), False),
        (True, Fault("kill", 0, 0, target="broker", remains=True), False),
        (True, Fault("wiped-disk", 1, 0, target="broker"), False),
    ],
)
def test_transactions_use_an_unreplicated_topic_where_it_can_come_back(
    has_own_servers: bool, fault: Fault, is_there: bool
) -> None:
    spec = RealRunSpec("kafka", "kraft", "", 1, 30_000_000, [fault])
    choice = ClientChoice(has_transactions=True, consumer={"isolation.level": "read_committed"})
    config, topics = config_of(RunSpec(seed=1)), {"min.insync.replicas": "2"}
    plan = WorkloadPlan(spec, Shape(), config, topics, 100, choice=choice, has_own_servers=has_own_servers)
    operations = [operation for own in plan.operations() for operation in own]
    single = [one for one in operations if one.f == "create-topic" and one.replication_factor == 1]
    assert [one.configs for one in single] == ([{"min.insync.replicas": "1"}] if is_there else [])
    written = {step.topic for one in operations for step in one.steps if isinstance(step, Send)}
    assert {one.key for one in single} <= written <= {one.topic for one in operations if one.f == "final-read"}
