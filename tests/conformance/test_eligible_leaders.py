"""ELR-PARTITION-ZERO, ELR-STALE-INDEX and FAILED-DIRECTORY-ELECTED on real servers, each with its control."""

import time
from collections.abc import Iterator
from datetime import timedelta

import pytest

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")

from real_side.node import VERSIONS
from sequences.settings import jars_or_skip
from steps.controller import CreateTopic, DeleteTopic, Reassign, SetConfig
from testbeds.kraft_nodes import KRaftNodes, kraft_nodes
from testbeds.real_kraft import RealKRaftTestbed

from fencepost.harness.engines.servers.connection.wire import Connection, schema
from fencepost.harness.engines.servers.observation.metadata_records import MetadataSchemas
from fencepost.model.configuration.releases import ELR_FEATURE
from fencepost.model.configuration.shape import Shape

pytestmark = [pytest.mark.conformance, pytest.mark.exhaustive]

_MINIMUM = "min.insync.replicas"
_SAFE_DOWNGRADE = 2


@pytest.fixture
def nodes() -> Iterator[KRaftNodes]:
    jars_or_skip(VERSIONS[-1])
    shape = Shape(controllers=1, brokers=3, combined=True)
    with kraft_nodes(VERSIONS[-1], shape, {"broker.session.timeout.ms": "9000"}, formatting=()) as started:
        yield started


@pytest.fixture
def bed(nodes: KRaftNodes) -> RealKRaftTestbed:
    bed = RealKRaftTestbed(nodes, MetadataSchemas(jars_or_skip(VERSIONS[-1])))
    bed.await_brokers()
    return bed


def await_leader(bed: RealKRaftTestbed, partition: str) -> int:
    leader = bed.view(1, partition).leader
    bed.until(f"{leader} leads {partition}", lambda: bed.view(leader, partition).leader == leader)
    return leader


def test_a_narrow_partition_zero_loses_the_records_of_another(nodes: KRaftNodes, bed: RealKRaftTestbed) -> None:
    topics = ("narrow", "control")
    for topic in topics:
        bed.administer(CreateTopic(topic, ((1, 2), (2, 3)), ((_MINIMUM, "2"),)))
        bed.await_isr(f"{topic}-1", 2, 3)
        assert bed.answered(bed.produce(await_leader(bed, f"{topic}-1"), topic, "acknowledged", 1)) == "ok"
    bed.administer(Reassign("narrow", (1,)))
    bed.shut_down(3)
    bed.kill(2)
    for topic in topics:  # a power loss: Kafka has never synced these segments
        (segment,) = (nodes.data(2) / f"{topic}-1").glob("*.log")
        segment.write_bytes(b"")
    bed.until("only broker 1 is left", lambda: bed.metadata(1).brokers == (1,))
    bed.start(2)
    bed.until("broker 2 is back", lambda: bed.metadata(1).brokers == (1, 2))
    bed.start(3)
    values = {}
    for topic in topics:
        bed.await_isr(f"{topic}-1", 2, 3)
        leader = await_leader(bed, f"{topic}-1")
        assert bed.answered(bed.produce(leader, topic, "later", 1)) == "ok"
        values[topic] = bed.values(leader, topic, 1)
    assert values == {"narrow": ("later",), "control": ("acknowledged", "later")}


def quorum_epoch(bed: RealKRaftTestbed) -> int:
    quorum = bed.quorum(1)
    return -1 if quorum is None else quorum.epoch


def crash_and_delete(bed: RealKRaftTestbed, topic: str, changes_minimum: bool) -> None:
    bed.administer(CreateTopic(topic, ((1, 2),), ((_MINIMUM, "2"),)))
    bed.await_isr(f"{topic}-0", 1, 2)
    bed.kill(2)
    bed.until("broker 2 is fenced", lambda: bed.metadata(1).brokers == (1, 3))
    if changes_minimum:
        bed.administer(SetConfig(topic, _MINIMUM, "1"))
    bed.administer(DeleteTopic(topic))
    bed.start(2)


def test_a_crashed_broker_cannot_register_until_eligible_leaders_are_off(bed: RealKRaftTestbed) -> None:
    first = quorum_epoch(bed)
    crash_and_delete(bed, "control", changes_minimum=False)
    bed.await_brokers()
    assert quorum_epoch(bed) == first

    crash_and_delete(bed, "changed", changes_minimum=True)
    bed.until("the controller has resigned again and again", lambda: quorum_epoch(bed) >= first + 6)
    assert 2 not in bed.metadata(1).brokers

    bed.kill(2)
    api = schema("update_features", 1)
    update = api.FeatureUpdateKey(feature=ELR_FEATURE, max_version_level=0, upgrade_type=_SAFE_DOWNGRADE)
    with Connection(bed.port_of(1)) as connection:
        response = connection.ask(api.UpdateFeaturesRequest(timeout=timedelta(minutes=1), feature_updates=(update,)))
    assert not response.error_code.value
    bed.start(2)
    bed.await_brokers()


@pytest.mark.parametrize(
    ("fails_while_fenced", "leader", "answer"), [(True, 2, "KAFKA_STORAGE_ERROR"), (False, 1, "ok")]
)
def test_a_replica_in_a_failed_directory_leads(fails_while_fenced: bool, leader: int, answer: str) -> None:
    """In the control, the directory fails after its broker is unfenced."""
    schemas = MetadataSchemas(jars_or_skip(VERSIONS[-1]))
    properties = {"broker.session.timeout.ms": "9000", "replica.high.watermark.checkpoint.interval.ms": "200"}
    with kraft_nodes(VERSIONS[-1], Shape(controllers=1, brokers=2), properties, formatting=()) as nodes:
        bed, (proxy,) = RealKRaftTestbed(nodes, schemas), nodes.proxies.values()
        bed.await_brokers()
        bed.shut_down(2)
        folders = nodes.add_directories(2)
        bed.start(2)
        bed.await_brokers()
        bed.administer(CreateTopic("orders", ((2, 1),), ((_MINIMUM, "2"),)))
        bed.await_isr("orders-0", 1, 2)
        assert bed.answered(bed.produce(await_leader(bed, "orders-0"), "orders", "first")) == "ok"
        (folder,) = (one for one in folders if (one / "orders-0").exists())

        def fail() -> None:
            folder.rename(folder.with_suffix(".gone"))
            bed.until("it fails", lambda: bed.answered(bed.produce(2, "orders", "")) == "KAFKA_STORAGE_ERROR")

        bed.shut_down(1)
        proxy.drops_heartbeats = True
        bed.until("broker 2 is fenced", lambda: bed.metadata(2).brokers == ())
        if fails_while_fenced:
            fail()
            time.sleep(10)  # the heartbeat from before the failure must time out
        proxy.drops_heartbeats = False
        bed.until("broker 2 is unfenced", lambda: bed.metadata(2).brokers == (2,))
        if not fails_while_fenced:
            fail()
        bed.start(1)
        bed.await_brokers()
        time.sleep(40)  # longer than log.dir.failure.timeout.ms, after which a broker may stop itself
        assert bed.view(1, "orders-0").leader == leader
        bed.administer(SetConfig("orders", _MINIMUM, "1"))
        bed.until(f"a write gets {answer}", lambda: bed.answered(bed.produce(leader, "orders", "later")) == answer)
