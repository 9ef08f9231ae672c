"""With inter.broker.protocol.version=2.6, a cancelled reassignment leaves a deleted replica in the ISR.

The leader's write that adds the new replica arrives after the controller has read the ISR. When the partition is moved
to that broker again, its empty log counts as in sync. In the control, it arrives after the cancellation, and fails.
"""

from concurrent.futures import ThreadPoolExecutor

import pytest

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")
pytest.importorskip("kazoo", reason="kazoo is not installed, so real ZooKeeper cannot be tested")

from real_side.administrator import Administrator
from sequences.settings import jars_or_skip
from steps.controller import Reassign
from testbeds.real_zk import RealZkTestbed
from testbeds.zk import MODELLED
from testbeds.zk_nodes import VERSION, zk_nodes

from fencepost.harness.engines.servers.connection.wire import Connection

CONTROLLER, LEADER = 1, 2


def values_after_second_move(bed, nodes, topic: str, is_racing: bool) -> tuple[str, ...]:
    partition, znode = f"{topic}-0", f"/brokers/topics/{topic}/partitions/0/state"

    def reassign(target: tuple[int, ...] | None) -> None:
        with Connection(bed.port_of(CONTROLLER)) as connection:
            assert Administrator(connection).do(Reassign(topic, target)) == (None, ())

    bed.create_topic(topic, LEADER)
    assert bed.answered(bed.produce(LEADER, topic, "paid")) == "ok"
    expansion = nodes.proxies[LEADER].hold_write(znode)
    reassign((LEADER, CONTROLLER))
    bed.until("the leader adds the replica", expansion.arrived.is_set)
    if is_racing:
        new_epoch = nodes.proxies[CONTROLLER].hold_write(znode)
        with ThreadPoolExecutor() as pool:
            cancellation = pool.submit(reassign, None)
            bed.until("the controller raises the epoch", new_epoch.arrived.is_set)
            expansion.released.set()
            bed.until("the replica is in the ISR", lambda: CONTROLLER in bed.recorded(partition).isr)
            new_epoch.released.set()
            cancellation.result()
    else:
        reassign(None)
        expansion.released.set()
    assert (CONTROLLER in bed.recorded(partition).isr) == is_racing
    reassign((CONTROLLER,))
    bed.until("the new replica leads", lambda: bed.view(CONTROLLER, partition).leader == CONTROLLER)
    assert bed.answered(bed.produce(CONTROLLER, topic, "sent")) == "ok"
    return bed.values(CONTROLLER, topic)


@pytest.mark.conformance
@pytest.mark.exhaustive
def test_an_acknowledged_record_is_lost(monkeypatch) -> None:
    jars_or_skip(VERSION)
    monkeypatch.setitem(MODELLED, "inter.broker.protocol.version", "2.6")
    monkeypatch.setitem(MODELLED, "zookeeper.session.timeout.ms", "10000")
    with zk_nodes() as nodes:
        bed = RealZkTestbed(nodes)
        assert bed.await_controller() == CONTROLLER
        assert values_after_second_move(bed, nodes, "control", is_racing=False) == ("paid", "sent")
        assert values_after_second_move(bed, nodes, "orders", is_racing=True) == ("sent",)
