"""COMPACTED-EPOCH-START on real brokers: replicas of a compacted topic differ below the high watermark.

A follower that catches up from a compacted log does not learn where a leader epoch began. As leader it then lets a
returning replica keep a record that was never committed. The control run differs only in the topic's cleanup.policy.
"""

import time
from contextlib import suppress

import pytest

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")

from real_side.node import VERSIONS
from real_side.transactional_log import RealSide, wait_until
from sequences.settings import jars_or_skip
from steps.transactional_log import Identity, Read, Send
from testbeds.kraft_nodes import KRaftNodes, kraft_nodes
from testbeds.real_kraft import RealKRaftTestbed, create_topic_request

from fencepost.harness.engines.servers.connection.wire import Connection
from fencepost.harness.engines.servers.observation.metadata_records import MetadataSchemas
from fencepost.model.configuration.shape import Shape

_PROPERTIES = {
    "min.insync.replicas": "1",
    "log.cleaner.enable": "true",
    "log.cleaner.backoff.ms": "200",
    "log.roll.ms": "1",
    "log.cleaner.dedupe.buffer.size": "2097152",
    "log.initial.task.delay.ms": "0",
}
#: Each topic is named after its cleanup.policy.
_TOPICS = ("compact", "delete")


def write(nodes: KRaftNodes, broker: int, key: str, acks: int = -1) -> None:
    with Connection(nodes.broker_ports[broker]) as connection:
        for topic in _TOPICS:
            step = Send(None, records=((key, "value"),), time_ms=None, acks=acks)
            assert RealSide(connection).send(Identity(None, -1, -1), topic, -1, step)[0] is None


def keys(nodes: KRaftNodes, broker: int, topic: str) -> dict[int, str | None]:
    """Return offset -> key of what a consumer reads from the broker."""
    with Connection(nodes.broker_ports[broker]) as connection:
        side, found = RealSide(connection), dict[int, str | None]()
        position = 0
        while batches := side.read(topic, Read(position, read_committed=False)).batches:
            found.update((offset, key) for batch in batches for offset, key, _ in batch.records)
            position = batches[-1].end_offset
        return found


def await_roles(bed: RealKRaftTestbed, leader: int, *isr: int) -> None:
    def has_roles() -> bool:
        with suppress(KeyError):
            views = [bed.metadata(leader).partitions[f"{topic}-0"] for topic in _TOPICS]
            return all((view.leader, view.isr) == (leader, isr) for view in views)
        return False

    assert wait_until(has_roles)
    time.sleep(1)  # A broker shows new metadata before it has acted on it.


@pytest.mark.conformance
@pytest.mark.exhaustive
def test_a_returning_replica_keeps_a_record_that_was_never_committed() -> None:
    schemas = MetadataSchemas(jars_or_skip(VERSIONS[-1]))
    with kraft_nodes(VERSIONS[-1], Shape(controllers=1, brokers=3), _PROPERTIES) as nodes:
        bed = RealKRaftTestbed(nodes, schemas)
        assert wait_until(lambda: bed.metadata(1).brokers == (1, 2, 3))
        for topic in _TOPICS:
            bed.ask(1, bed.port_of(1), create_topic_request(topic, (1, 2, 3), {"cleanup.policy": topic}))
        await_roles(bed, 1, 1, 2, 3)
        write(nodes, 1, "first")
        nodes.act("terminate", 3)
        await_roles(bed, 1, 1, 2)

        nodes.act("pause", 2)
        time.sleep(1)  # Its waiting fetch ends, after replica.fetch.wait.max.ms.
        write(nodes, 1, "uncommitted", acks=1)
        nodes.act("kill", 1)
        nodes.act("resume", 2)
        await_roles(bed, 2, 2)
        assert wait_until(lambda: write(nodes, 2, "busy") or 1 not in keys(nodes, 2, "compact"))

        nodes.act("start", 3)
        await_roles(bed, 2, 2, 3)
        nodes.act("terminate", 2)
        await_roles(bed, 3, 3)
        nodes.act("start", 1)
        await_roles(bed, 3, 1, 3)
        before = {topic: keys(nodes, 3, topic).get(1) for topic in _TOPICS}
        nodes.act("terminate", 3)
        await_roles(bed, 1, 1)
        after = {topic: keys(nodes, 1, topic).get(1) for topic in _TOPICS}
    assert (before, after) == ({"compact": None, "delete": "busy"}, {"compact": "uncommitted", "delete": "busy"})
