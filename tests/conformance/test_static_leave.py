"""STATIC-LEAVE-REVOKING on a real coordinator: a static member loses its place long before its session ends.

The member leaves temporarily while it has a partition to revoke, and the coordinator restarts. In the control, it
confirms the revocation before it leaves.
"""

import time

import pytest

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")

from real_side.administrator import Administrator
from real_side.consumer_groups import PROPERTIES, RealConsumerGroups
from real_side.node import VERSIONS
from sequences.settings import jars_or_skip
from steps.consumer_group import ASSIGNED, STATIC_LEAVE, TOPICS, ConsumerBeat, Script, join
from steps.controller import CreateTopic
from suite.exhaustive import first_or_all
from testbeds.kraft_nodes import kraft_nodes
from testbeds.real_kraft import RealKRaftTestbed

from fencepost.harness.engines.servers.connection.wire import Connection
from fencepost.harness.engines.servers.observation.metadata_records import MetadataSchemas
from fencepost.model.configuration.shape import Shape
from fencepost.model.protocol.consumer_group import CONSUMER, DescribeGroupRequest

#: The members' rebalance timeout. Their sessions last ten minutes.
_REBALANCE_S = 3
_ASKED_TO_REVOKE = (join("a", instance="s"), join("b"), ConsumerBeat("a", instance="s"))
_LEAVE = ConsumerBeat("a", STATIC_LEAVE, instance="s")
_GROUPS = {
    "revoking": (*_ASKED_TO_REVOKE, _LEAVE),
    "control": (*_ASKED_TO_REVOKE, ConsumerBeat("a", owned=ASSIGNED, instance="s"), _LEAVE),
}


def members_after_the_timeout(bed: RealKRaftTestbed) -> dict[str, list[str]]:
    time.sleep(2 * _REBALANCE_S)
    with Connection(bed.port_of(1)) as connection:
        send = RealConsumerGroups(connection).send
        described = {group: send(DescribeGroupRequest(group, CONSUMER)) for group in _GROUPS}
    return {group: sorted(member.member_id for member in one.consumers) for group, one in described.items()}


@pytest.mark.conformance
@pytest.mark.parametrize("version", first_or_all(reversed(VERSIONS)))
def test_the_next_coordinator_removes_a_static_member_that_left_while_revoking(version: str) -> None:
    schemas = MetadataSchemas(jars_or_skip(version))
    properties = {**PROPERTIES, "offsets.topic.replication.factor": "1"}
    with kraft_nodes(version, Shape(controllers=1, brokers=1, combined=True), properties) as nodes:
        bed = RealKRaftTestbed(nodes, schemas)
        bed.until("it coordinates", lambda: bed.coordinates(1))
        with Connection(bed.port_of(1)) as connection:
            for topic, partitions in TOPICS.items():
                assert Administrator(connection).do(CreateTopic(topic, ((1,),) * partitions)) == (None, ())
            send = RealConsumerGroups(connection).send
            for group, steps in _GROUPS.items():
                script = Script(send, group, _REBALANCE_S * 1_000_000)
                assert [script.run(step)[0][0] for step in steps] == [None] * len(steps)
        assert members_after_the_timeout(bed) == {"revoking": ["a", "b"], "control": ["a", "b"]}

        bed.shut_down(1)
        bed.start(1)
        bed.until("it coordinates again", lambda: bed.coordinates(1))
        assert members_after_the_timeout(bed) == {"revoking": ["b"], "control": ["a", "b"]}
