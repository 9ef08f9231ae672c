"""DELETED-TOPIC-SETTINGS: after a restart, a broker gives a new topic the settings of a deleted one with the same name.

The old topic had a short retention, so the broker deletes the new topic's records. In the control, that setting
was removed before the deletion.
"""

import time

import pytest

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")

from real_side.administrator import Administrator
from real_side.node import VERSIONS
from sequences.settings import jars_or_skip
from steps.controller import CreateTopic, DeleteTopic, SetConfig
from testbeds.kraft_nodes import kraft_nodes
from testbeds.real_kraft import RealKRaftTestbed

from fencepost.harness.engines.servers.connection.wire import Connection
from fencepost.harness.engines.servers.observation.metadata_records import MetadataSchemas
from fencepost.model.configuration.shape import Shape

_TOPICS = ("reused", "control")
_QUICK_RETENTION = {"log.retention.check.interval.ms": "500", "log.initial.task.delay.ms": "0"}


def values_after_retention(bed: RealKRaftTestbed) -> list[tuple[str, ...]]:
    time.sleep(10)
    return [bed.values(1, topic) for topic in _TOPICS]


@pytest.mark.conformance
@pytest.mark.exhaustive
@pytest.mark.parametrize("version", ["3.9.1", *VERSIONS])
def test_a_restart_applies_the_retention_of_a_deleted_topic(version: str) -> None:
    schemas = MetadataSchemas(jars_or_skip(version))
    with kraft_nodes(version, Shape(controllers=1, brokers=1, combined=True), _QUICK_RETENTION, formatting=()) as nodes:
        bed = RealKRaftTestbed(nodes, schemas)
        bed.await_brokers()
        with Connection(bed.port_of(1)) as connection:
            creations = [CreateTopic(topic, ((1,),), (("retention.ms", "1000"),)) for topic in _TOPICS]
            for step in (*creations, SetConfig("control", "retention.ms", None), *map(DeleteTopic, _TOPICS)):
                assert Administrator(connection).do(step) == (None, ())
                time.sleep(2)  # the running broker applies each step by itself
        for topic in _TOPICS:
            bed.create_topic(topic, 1)
            assert bed.answered(bed.produce(1, topic, "acknowledged")) == "ok"
        assert values_after_retention(bed) == [("acknowledged",), ("acknowledged",)]
        bed.shut_down(1)
        bed.start(1)
        bed.until("broker 1 leads", lambda: all(bed.view(1, f"{topic}-0").leader == 1 for topic in _TOPICS))
        assert values_after_retention(bed) == [(), ("acknowledged",)]
