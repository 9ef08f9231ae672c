"""ZK-STRAY-TOPIC: the log of a deleted topic keeps a broker from leading a new topic of that name.

The partition was moved off the broker while it was down. In the control, it is moved while the broker runs.
"""

import time

import pytest

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")
pytest.importorskip("kazoo", reason="kazoo is not installed, so real ZooKeeper cannot be tested")

from confluent_kafka.admin import AdminClient
from real_side.administrator import Administrator
from sequences.settings import jars_or_skip
from steps.controller import Reassign
from testbeds.real_zk import RealZkTestbed
from testbeds.zk import SESSION_S
from testbeds.zk_nodes import VERSION, zk_nodes

from fencepost.harness.engines.servers.connection.wire import Connection

TOPICS = ["control", "orders"]


@pytest.mark.conformance
@pytest.mark.exhaustive
def test_the_leader_of_a_new_topic_refuses_writes() -> None:
    jars_or_skip(VERSION)
    with zk_nodes() as nodes:
        bed = RealZkTestbed(nodes)
        for topic in TOPICS:
            bed.create_topic(topic, 1, 2)
        with Connection(bed.port_of(1)) as connection:
            assert Administrator(connection).do(Reassign("control", (1,))) == (None, ())
            bed.until("broker 2 knows of the move", lambda: bed.view(2, "control-0").isr == (1,))
            bed.shut_down(2)
            assert Administrator(connection).do(Reassign("orders", (1,))) == (None, ())
        time.sleep(SESSION_S)
        bed.start(2)
        bed.await_brokers()
        admin = AdminClient({"bootstrap.servers": f"127.0.0.1:{bed.port_of(1)}"})
        for deletion in admin.delete_topics(TOPICS).values():
            deletion.result()
        time.sleep(SESSION_S)
        for topic in TOPICS:
            bed.create_topic(topic, 2, 1)
        time.sleep(SESSION_S)
        assert [bed.answered(bed.produce(2, topic, "paid")) for topic in TOPICS] == ["ok", "NOT_LEADER_OR_FOLLOWER"]
