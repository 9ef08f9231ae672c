"""ZK-SKIPPED-MARKER on real brokers: a committed transaction never gets its marker.

The coordinator has decided to commit while the partition's leader is down, and then dies too. If it returns first, it
becomes the controller and loads the decision before it knows the partition, because its link is slow. In the control
the other broker returns first, and as the controller sends it all partitions before it leads.
"""

import socket
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial

import pytest

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")
pytest.importorskip("kazoo", reason="kazoo is not installed, so real ZooKeeper cannot be tested")

from confluent_kafka import Consumer, Producer, TopicPartition
from real_side.proxy import Proxy, end, pass_on, read, send
from sequences.settings import jars_or_skip
from testbeds.real_zk import RealZkTestbed
from testbeds.zk import MODELLED, SESSION_S
from testbeds.zk_nodes import VERSION, zk_nodes

LEADER, COORDINATOR = 1, 2
_PATIENCE_S = 90
_UPDATE_METADATA, _DELAY_S = b"\x00\x06", 2


class SlowMetadata(Proxy):
    """Delays each UpdateMetadata."""

    def connect(self, client: socket.socket, server: socket.socket) -> tuple[Callable[..., None], ...]:
        return partial(self._pass_requests, client, server), partial(pass_on, server, client)

    def _pass_requests(self, client: socket.socket, server: socket.socket) -> None:
        with suppress(OSError):
            while (frame := read(client)) is not None:
                if frame.startswith(_UPDATE_METADATA):
                    time.sleep(_DELAY_S)
                send(server, frame)
        end(client)
        end(server)


def new_producer(servers: str) -> Producer:
    producer = Producer({"bootstrap.servers": servers, "transactional.id": "app", "log_level": 0})
    producer.init_transactions(_PATIENCE_S)
    return producer


@pytest.mark.conformance
@pytest.mark.exhaustive
@pytest.mark.parametrize(("returns", "stable_offset"), [((COORDINATOR, LEADER), 0), ((LEADER, COORDINATOR), 2)])
def test_a_coordinator_without_metadata_skips_the_marker(returns, stable_offset, monkeypatch) -> None:
    jars_or_skip(VERSION)
    monkeypatch.setitem(MODELLED, "transaction.state.log.num.partitions", "1")
    with zk_nodes() as nodes, SlowMetadata(nodes.broker_ports[COORDINATOR]) as link:
        bed = RealZkTestbed(nodes)
        bed.create_topic("orders", LEADER)
        bed.create_topic("__transaction_state", COORDINATOR)
        servers = ",".join(f"127.0.0.1:{bed.port_of(broker)}" for broker in returns)
        producer = new_producer(servers)
        producer.begin_transaction()
        producer.produce("orders", b"paid")
        assert producer.flush(_PATIENCE_S) == 0
        bed.kill(LEADER)
        producer.commit_transaction(_PATIENCE_S)
        bed.kill(COORDINATOR)
        time.sleep(2 * SESSION_S)

        nodes.own_settings[COORDINATOR] = {"advertised.listeners": f"PLAINTEXT://127.0.0.1:{link.port}"}
        for broker in returns:
            bed.start(broker)
            bed.until("the first is the controller", lambda: bed.controller() == returns[0])
        bed.until("both know the leader", lambda: all(bed.view(one, "orders-0").leader == LEADER for one in returns))
        new_producer(servers)  # It waits until the coordinator has completed the transaction.
        consumer = Consumer({"bootstrap.servers": servers, "group.id": "unused", "isolation.level": "read_committed"})
        try:
            assert consumer.get_watermark_offsets(TopicPartition("orders", 0), _PATIENCE_S) == (0, stable_offset)
        finally:
            consumer.close()
