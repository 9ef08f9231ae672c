"""REGEX-MATCHES-NOTHING and STATIC-KEEPS-REGEX on a real coordinator, with Kafka's own consumers and a control each."""

import subprocess
from pathlib import Path

import pytest

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")

from real_side.node import VERSIONS
from sequences.settings import jars_or_skip
from testbeds.kraft_nodes import kraft_nodes
from testbeds.real_kraft import RealKRaftTestbed

from fencepost.harness.engines.servers.observation.metadata_records import MetadataSchemas
from fencepost.harness.java.distributions import java_command
from fencepost.model.configuration.shape import Shape

_PROPERTIES = {
    "offsets.topic.replication.factor": "1",
    "offsets.topic.num.partitions": "1",
    "group.consumer.heartbeat.interval.ms": "500",
    "group.consumer.min.heartbeat.interval.ms": "500",
}


@pytest.mark.conformance
def test_partitions_stay_with_a_member_that_has_left_their_topic() -> None:
    jars = jars_or_skip(VERSIONS[-1])
    with kraft_nodes(VERSIONS[-1], Shape(controllers=1, brokers=1, combined=True), _PROPERTIES) as nodes:
        bed = RealKRaftTestbed(nodes, MetadataSchemas(jars))
        bed.until("it coordinates", lambda: bed.coordinates(1))
        program = Path(__file__).with_name("RegexConsumers.java")
        command = java_command(f"{jars}/*", str(program), f"127.0.0.1:{bed.port_of(1)}")
        lines = subprocess.run(command, capture_output=True, encoding="utf-8", check=True).stdout.splitlines()
    # How many of the six partitions the first consumer has, and the second, which has left their topic.
    owned = {group: (int(first), int(second)) for group, first, second in map(str.split, lines)}
    assert owned == {
        "matches-nothing": (3, 0),
        "matches-another": (6, 0),
        "static-had-regex": (3, 0),
        "static-had-names": (6, 0),
    }
