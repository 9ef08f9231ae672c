"""A cluster that outlives a test's consumer does not blame it for the records that it has left."""

import time

import pytest
from confluent_kafka import Consumer, TopicPartition

from fencepost.harness.tools.applications.cluster.live_cluster import LiveCluster
from fencepost.harness.tools.applications.results import load


@pytest.mark.soak
@pytest.mark.parametrize(("is_closed", "verdict"), [(True, "valid"), (False, "invalid")])
def test_a_consumer_with_its_own_assignment(is_closed, verdict, monkeypatch):
    monkeypatch.setattr(load, "_MAX_STALL_US", 10**12)
    with LiveCluster(["orders:1"], brokers=1, recover_within="3s") as cluster:
        cluster.produce_many("orders", ["a", "b"])
        settings = {"bootstrap.servers": cluster.bootstrap_servers, "group.id": "g", "enable.auto.commit": False}
        consumer = Consumer(settings)
        consumer.assign([TopicPartition("orders", 0, 0)])
        consumer.commit(consumer.poll(60), asynchronous=False)
        if is_closed:
            consumer.close()
        time.sleep(3.5)
        assert cluster.result_so_far().verdict == verdict
    assert cluster.result().verdict == verdict
    consumer.close()
