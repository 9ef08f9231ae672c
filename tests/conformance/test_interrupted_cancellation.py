"""ZK-INTERRUPTED-CANCELLATION on real brokers.

Two partitions on brokers 2 and 3 are being extended to broker 4, and both moves are cancelled. The controller dies in
the middle of the second cancellation. The first is the control.
"""

import time
from concurrent.futures import ThreadPoolExecutor

import pytest

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")
pytest.importorskip("kazoo", reason="kazoo is not installed, so real ZooKeeper cannot be tested")

from real_side.administrator import Administrator
from sequences.settings import jars_or_skip
from steps.controller import Reassign
from testbeds.real_zk import RealZkTestbed
from testbeds.zk import ENSEMBLE, MODELLED
from testbeds.zk_nodes import VERSION, zk_nodes

from fencepost.harness.engines.servers.connection.wire import Connection

CONTROLLER, LEADER, FOLLOWER, DROPPED = 1, 2, 3, 4
TOPICS = ("control", "orders")
#: Each fetch takes 20 s, which stands for a long copy.
SLOW_FETCHES = {"replica.fetch.min.bytes": "1000000", "replica.fetch.wait.max.ms": "20000"}


def reassign(bed: RealZkTestbed, topic: str, target: tuple[int, ...] | None) -> str | None:
    with Connection(bed.port_of(bed.await_controller())) as connection:
        return Administrator(connection).do(Reassign(topic, target))[0]


@pytest.mark.conformance
def test_an_acknowledged_record_is_lost_only_after_the_interrupted_cancellation(monkeypatch) -> None:
    jars_or_skip(VERSION)
    monkeypatch.setitem(MODELLED, "zookeeper.session.timeout.ms", "18000")
    monkeypatch.setitem(MODELLED, "min.insync.replicas", "2")
    # The leader's periodic check would remove the dropped broker, at a moment that the test does not control.
    monkeypatch.setitem(MODELLED, "replica.lag.time.max.ms", "1200000")
    monkeypatch.setitem(ENSEMBLE, "tickTime", "2000")
    brokers = {CONTROLLER: {}, LEADER: {}, FOLLOWER: {}, DROPPED: SLOW_FETCHES}
    with zk_nodes(brokers) as nodes, ThreadPoolExecutor() as pool:
        bed = RealZkTestbed(nodes)
        assert bed.await_controller() == CONTROLLER
        for topic in TOPICS:
            bed.create_topic(topic, LEADER, FOLLOWER)
            assert bed.answered(bed.produce(LEADER, topic, "paid")) == "ok"
        assert [reassign(bed, topic, (LEADER, FOLLOWER, DROPPED)) for topic in TOPICS] == [None, None]
        time.sleep(4)  # until the brokers have the new assignments
        assert reassign(bed, "control", None) is None
        write = nodes.proxies[CONTROLLER].hold_write("/brokers/topics/orders")
        pool.submit(reassign, bed, "orders", None)
        bed.until("the controller writes the old assignment", write.arrived.is_set)
        nodes.act("kill", CONTROLLER)
        write.released.set()
        bed.until("the dropped broker joins the ISR", lambda: DROPPED in bed.recorded("orders-0").isr)
        assert reassign(bed, "orders", None) == "NO_REASSIGNMENT_IN_PROGRESS"

        nodes.act("kill", FOLLOWER)
        bed.until("it leaves", lambda: all(FOLLOWER not in bed.view(LEADER, f"{topic}-0").isr for topic in TOPICS))
        assert [bed.answered(bed.produce(LEADER, topic, "sent")) for topic in TOPICS] == ["NOT_ENOUGH_REPLICAS", "ok"]
        assert reassign(bed, "orders", (DROPPED,)) is None
        bed.until("the dropped broker leads", lambda: bed.view(DROPPED, "orders-0").leader == DROPPED)
        assert bed.answered(bed.produce(DROPPED, "orders", "billed")) == "ok"
        assert bed.values(DROPPED, "orders") == ("paid", "billed")
