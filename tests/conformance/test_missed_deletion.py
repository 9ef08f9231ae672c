"""ZK-MISSED-DELETION on real brokers: a broker lists a deleted topic until it restarts.

The topic is deleted while that broker, which has no replica of it, is without a ZooKeeper session. The control is a
topic that is deleted afterwards.
"""

import pytest

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")
pytest.importorskip("kazoo", reason="kazoo is not installed, so real ZooKeeper cannot be tested")

from real_side.administrator import Administrator
from sequences.settings import jars_or_skip
from steps.controller import DeleteTopic
from testbeds.real_zk import RealZkTestbed
from testbeds.zk_nodes import VERSION, zk_nodes

from fencepost.harness.engines.servers.connection.wire import Connection


def delete(bed: RealZkTestbed, controller: int, topic: str) -> None:
    with Connection(bed.port_of(controller)) as connection:
        assert Administrator(connection).do(DeleteTopic(topic)) == (None, ())


@pytest.mark.conformance
@pytest.mark.exhaustive
def test_a_broker_lists_a_deleted_topic_until_it_restarts() -> None:
    jars_or_skip(VERSION)
    with zk_nodes() as nodes:
        bed = RealZkTestbed(nodes)
        controller = bed.await_controller()
        (other,) = bed.others(controller)
        for topic in ("missed", "control"):
            bed.create_topic(topic, controller)

        bed.pause(other)
        bed.until("its session has expired", lambda: bed.metadata(controller).brokers == (controller,))
        delete(bed, controller, "missed")
        bed.resume(other)
        bed.await_brokers()
        # Updates arrive in order, so the broker has those of its registration once it knows of a later deletion.
        delete(bed, controller, "control")
        bed.until("it forgets the control", lambda: bed.metadata(other).partitions.keys() == {"missed-0"})
        assert bed.metadata(controller).partitions == {}

        bed.shut_down(other)
        bed.start(other)
        bed.await_brokers()
        assert bed.metadata(other).partitions == {}
