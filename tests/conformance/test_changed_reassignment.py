"""REASSIGNMENT-CHANGED: in KRaft mode, a changed reassignment removes a replica that it lists.

The controller keeps the removing replicas of the first reassignment if the second removes none. In the control, the
first is cancelled before the second is sent.

REASSIGNMENT-STUCK: it keeps the adding replicas in the same way, so a return to the original replicas never ends.
"""

import pytest

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")

from real_side.administrator import Administrator
from real_side.node import VERSIONS
from sequences.settings import jars_or_skip
from steps.controller import Reassign
from testbeds.kraft_nodes import kraft_nodes
from testbeds.real_kraft import RealKRaftTestbed

from fencepost.harness.engines.servers.connection.wire import Connection, schema
from fencepost.harness.engines.servers.observation.metadata_records import MetadataSchemas
from fencepost.model.configuration.shape import Shape

#: A topic -> the replicas of its reassignments, in order. None cancels.
_TARGETS = {"changed": ((2,), (1, 2)), "cancelled": ((2,), None, (1, 2)), "undone": ((1, 2), (1,))}


def replicas(bed: RealKRaftTestbed) -> dict[str, tuple[int, ...]]:
    request = schema("metadata", 12).MetadataRequest(
        topics=None, allow_auto_topic_creation=False, include_topic_authorized_operations=False
    )
    return {topic.name: topic.partitions[0].replica_nodes for topic in bed.ask(1, bed.port_of(1), request).topics}


@pytest.mark.conformance
@pytest.mark.exhaustive
def test_a_partition_ends_with_other_replicas_than_were_requested() -> None:
    schemas = MetadataSchemas(jars_or_skip(VERSIONS[-1]))
    with kraft_nodes(VERSIONS[-1], Shape(controllers=1, brokers=2, combined=True), {}) as nodes:
        bed = RealKRaftTestbed(nodes, schemas)
        for topic in _TARGETS:
            bed.create_topic(topic, 1)
        bed.shut_down(2)
        with Connection(bed.port_of(1)) as connection:
            for topic, targets in _TARGETS.items():
                for target in targets:
                    assert Administrator(connection).do(Reassign(topic, target)) == (None, ())
        bed.start(2)
        bed.until("broker 2 is in sync", lambda: all(2 in bed.view(1, f"{topic}-0").isr for topic in _TARGETS))
        assert replicas(bed) == {"changed": (2,), "cancelled": (1, 2), "undone": (1, 2)}
