from typing import Any

import pytest

from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.spec import Topic, wire_spec
from fencepost.histories.errors import InputError


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"topics": [Topic("a b")]}, "a name has"),
        ({"topics": [Topic("a"), Topic("a")]}, "given twice"),
        ({"topics": [Topic("a", 0)]}, "it has 0 partitions"),
        ({"topics": [Topic("a", 1, 4)]}, "it must have 1 to 3"),
        ({"topics": [Topic("a", configs={"retention.mss": "1"})]}, "did you mean retention.ms"),
        ({"topics": [Topic("a", configs={"retention.ms": "x"})]}, "retention.ms"),
        ({"topics": [Topic("a.b"), Topic("__consumer_offsets")]}, "internal topic"),
        ({"properties": {"num.io.threads": "3"}}, "does not use this property"),
        ({"properties": {"message.max.bytes": "x"}}, "message.max.bytes"),
        ({"brokers": 0}, "brokers=0"),
        ({"properties": {"default.replication.factor": "x"}}, "whole number"),
        ({"mode": "other"}, "kraft or zk"),
    ],
)
def test_bad_input_is_refused(arguments: dict[str, Any], message: str) -> None:
    with pytest.raises(InputError, match=message):
        WireExecution(wire_spec(**arguments))


@pytest.mark.parametrize("brokers", [1, 2, 5])
def test_the_replication_fits_the_number_of_brokers(brokers: int) -> None:
    execution = WireExecution(wire_spec(brokers=brokers, topics=[Topic("orders")]))
    assert len(execution.cluster.replicas_of("orders-0")) == min(3, brokers)
