"""ZK-INTERRUPTED-CANCELLATION in the model, with a dropped replica that is in the ISR already."""

import pytest

from fencepost import RunSpec, Shape
from fencepost.harness.judging.run import run


def broken_rules(write: int, bugs: tuple[str, ...], protocol: str = "3.9") -> set[str]:
    """Broker 4 has joined, and broker 5 holds the move up. The controller and broker 4 die at that write."""
    point = {"point": "zookeeper.proposed", "from": "2500ms", "count": write}
    faults = [
        {"kind": "link", "at": "1s", "duration": "3s", "target": "node 5", "other": "node 2"},
        {"kind": "kill", "at": "2200ms", "duration": "4s", "target": "node 4"},
        {"kind": "kill", "at_point": point, "duration": "4s", "target": "active-controller"},
    ]
    topic = {"key": "orders", "partitions": -1, "replication_factor": -1, "configs": {}, "assignments": [[2, 3]]}
    workload = [
        {"at": "500ms", "client": 0, "f": "create-topic", "retry": True, **topic},
        {"at": "1500ms", "client": 0, "f": "reassign", "key": "orders-0", "replicas": [2, 3, 4, 5]},
        {"at": "2500ms", "client": 0, "f": "reassign", "key": "orders-0", "replicas": None},
    ]
    shape, properties = Shape(brokers=5, zookeepers=1, clients=1), {"inter.broker.protocol.version": protocol}
    result = run(
        RunSpec(
            1, "zk", "campaign", shape, 7_000_000, properties, bugs=bugs, faults=faults, workload=workload, steady=True
        )
    )
    assert result.verdict != "unknown"
    return {violation.rule for checker in result.results for violation in checker.violations}


def test_the_next_controller_leaves_the_dead_broker_in_the_isr() -> None:
    assert "FailoverRemovesDeadBrokers" in broken_rules(1, ("ZK-INTERRUPTED-CANCELLATION",))


@pytest.mark.parametrize("protocol", ["3.9", "2.6"])
@pytest.mark.parametrize("write", [1, 2, 3])
def test_the_repaired_controller_may_die_at_any_write(write: int, protocol: str) -> None:
    assert broken_rules(write, (), protocol) == set()
