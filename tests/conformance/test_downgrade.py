"""DOWNGRADE-FORGETS-REBALANCE on a real coordinator: a classic member is never given the partitions of its group.

The last member of the consumer protocol leaves, and the coordinator restarts before the classic member's next
heartbeat. In the control, that heartbeat comes before the restart.
"""

import pytest

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")

from real_side.administrator import Administrator
from real_side.consumer_groups import PROPERTIES, RealConsumerGroups
from real_side.node import VERSIONS
from sequences.settings import jars_or_skip
from steps.consumer_group import LEAVE, TOPICS, Classic, ConsumerBeat, Script, join
from steps.controller import CreateTopic
from suite.exhaustive import first_or_all
from testbeds.kraft_nodes import kraft_nodes
from testbeds.real_kraft import RealKRaftTestbed

from fencepost.harness.engines.servers.connection.wire import Connection
from fencepost.harness.engines.servers.observation.metadata_records import MetadataSchemas
from fencepost.model.configuration.shape import Shape
from fencepost.model.protocol import errors

_HEARTBEAT = Classic("i", "heartbeat")


def downgrade(script: Script) -> None:
    """The classic member gets no partition, because the other holds them all. Then the other leaves."""
    assert script.run(join("a"))[0][2] == ("orders-0", "orders-1", "orders-2")
    assert script.run(Classic("i", "join"))[0][0] is None
    assert script.run(Classic("i", "sync"))[0] == (None, ())
    assert script.run(ConsumerBeat("a", LEAVE))[1] == (None, "PreparingRebalance", ["i"])


@pytest.mark.conformance
@pytest.mark.parametrize("version", first_or_all(reversed(VERSIONS)))
def test_the_next_coordinator_forgets_the_rebalance_of_a_downgrade(version: str) -> None:
    schemas = MetadataSchemas(jars_or_skip(version))
    properties = {**PROPERTIES, "offsets.topic.replication.factor": "1"}
    with kraft_nodes(version, Shape(controllers=1, brokers=1, combined=True), properties) as nodes:
        bed = RealKRaftTestbed(nodes, schemas)
        bed.until("it coordinates", lambda: bed.coordinates(1))
        with Connection(bed.port_of(1)) as connection:
            for topic, partitions in TOPICS.items():
                assert Administrator(connection).do(CreateTopic(topic, ((1,),) * partitions)) == (None, ())
            sides = [RealConsumerGroups(connection)]
            flawed, control = (Script(lambda request: sides[-1].send(request), name) for name in ("flawed", "control"))
            downgrade(flawed)
            downgrade(control)
            assert control.run(_HEARTBEAT)[0] == (errors.REBALANCE_IN_PROGRESS,)

        bed.shut_down(1)
        bed.start(1)
        bed.until("it coordinates again", lambda: bed.coordinates(1))
        with Connection(bed.port_of(1)) as connection:
            sides.append(RealConsumerGroups(connection))
            assert flawed.run(_HEARTBEAT) == ((None,), (None, "Stable", ["i"]))
