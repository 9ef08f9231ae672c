"""INHERITED-LOG-START and DROPPED-DIRECTORY on real servers. The control of each follows its workaround."""

import time
from collections.abc import Iterator

import pytest

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")

from confluent_kafka import TopicPartition
from confluent_kafka.admin import AdminClient, OffsetSpec
from real_side.node import VERSIONS
from sequences.settings import jars_or_skip
from steps.controller import CreateTopic, DeleteTopic
from testbeds.kraft_nodes import KRaftNodes, kraft_nodes
from testbeds.real_kraft import RealKRaftTestbed

from fencepost.harness.engines.servers.observation.metadata_records import MetadataSchemas
from fencepost.model.configuration.shape import Shape

pytestmark = [pytest.mark.conformance, pytest.mark.exhaustive]

_RECORDS = tuple(f"record-{number}" for number in range(10))


@pytest.fixture
def nodes() -> Iterator[KRaftNodes]:
    jars_or_skip(VERSIONS[-1])
    with kraft_nodes(VERSIONS[-1], Shape(controllers=1, brokers=2), {}, formatting=()) as started:
        yield started


@pytest.fixture
def bed(nodes: KRaftNodes) -> RealKRaftTestbed:
    bed = RealKRaftTestbed(nodes, MetadataSchemas(jars_or_skip(VERSIONS[-1])))
    bed.await_brokers()
    return bed


def admin_client(bed: RealKRaftTestbed, broker: int) -> AdminClient:
    return AdminClient({"bootstrap.servers": f"127.0.0.1:{bed.port_of(broker)}"})


def create_and_fill(bed: RealKRaftTestbed, topic: str, replicas: tuple[int, ...], minimum: int) -> None:
    bed.administer(CreateTopic(topic, (replicas,), (("min.insync.replicas", str(minimum)),)))
    await_leader(bed, topic, replicas[0])
    for record in _RECORDS:
        assert bed.answered(bed.produce(replicas[0], topic, record)) == "ok"


def await_leader(bed: RealKRaftTestbed, topic: str, broker: int) -> None:
    bed.until(f"broker {broker} leads {topic}", lambda: bed.view(broker, f"{topic}-0").leader == broker)


def delete(bed: RealKRaftTestbed, topic: str) -> None:
    bed.administer(DeleteTopic(topic))
    bed.until(f"{topic} is deleted", lambda: f"{topic}-0" not in bed.metadata(1).partitions)


def test_a_new_topic_has_an_inherited_log_start(bed: RealKRaftTestbed) -> None:
    """The control is a topic that is re-created while both brokers run."""
    topics, admin = ("reused", "control"), admin_client(bed, 1)
    for topic in topics:
        create_and_fill(bed, topic, (1, 2), minimum=1)
        for deletion in admin.delete_records([TopicPartition(topic, 0, 6)]).values():
            deletion.result()
    delete(bed, "control")
    create_and_fill(bed, "control", (1, 2), minimum=1)
    bed.shut_down(2)
    delete(bed, "reused")
    create_and_fill(bed, "reused", (1, 2), minimum=1)
    assert [bed.values(1, topic) for topic in topics] == [_RECORDS, _RECORDS]

    bed.start(2)
    for topic in topics:
        bed.await_isr(f"{topic}-0", 1, 2)
    bed.kill(2)  # within log.initial.task.delay.ms
    for topic in topics:
        bed.await_isr(f"{topic}-0", 1)
    bed.start(2)
    for topic in topics:
        bed.await_isr(f"{topic}-0", 1, 2)
    bed.shut_down(1)
    for topic in topics:
        await_leader(bed, topic, 2)
    admin = admin_client(bed, 2)
    starts = admin.list_offsets({TopicPartition(topic, 0): OffsetSpec.earliest() for topic in topics})
    assert {asked.topic: start.result().offset for asked, start in starts.items()} == {"reused": 6, "control": 0}


@pytest.mark.parametrize(("is_control", "kept"), [(False, ()), (True, _RECORDS)], ids=["flaw", "control"])
def test_a_broker_with_a_dropped_directory_leads(
    nodes: KRaftNodes, bed: RealKRaftTestbed, is_control: bool, kept: tuple[str, ...]
) -> None:
    """In the control, the operator also deletes the clean-shutdown file of the other directory."""
    bed.shut_down(2)
    folders = nodes.add_directories(2)
    bed.start(2)
    bed.await_brokers()
    create_and_fill(bed, "orders", (2, 1), minimum=2)
    working, failing = sorted(folders, key=lambda folder: (folder / "orders-0").exists())
    failing.rename(failing.with_suffix(".gone"))
    bed.await_isr("orders-0", 1)
    bed.shut_down(2)
    bed.shut_down(1)

    nodes.set_directories(2, [working])
    if is_control:
        (working / ".kafka_cleanshutdown").unlink()
    bed.start(2)
    bed.until("broker 2 is unfenced", lambda: bed.metadata(2).brokers == (2,))
    bed.start(1)
    bed.await_isr("orders-0", 1, 2)
    await_leader(bed, "orders", leader := 1 if is_control else 2)
    time.sleep(2)  # for the high watermark
    assert bed.values(leader, "orders") == kept
    assert bool(next((nodes.data(1) / "orders-0").glob("*.log")).stat().st_size) == is_control
