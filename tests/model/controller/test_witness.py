"""The evidence about a controller's decisions follows the log."""

import pytest

from fencepost import RunSpec, Shape, run


@pytest.mark.slow
def test_a_shutdown_right_after_a_change_of_the_voters_awaits_its_own_records():
    """Raft's record takes the offset at which the controller had planned to append."""
    topic = {"f": "create-topic", "key": "orders", "partitions": 3, "replication_factor": 3, "configs": {}}
    faults = [
        {"kind": "remove-controller", "at_us": 1_500_000, "duration_us": 1_000_000, "target": "standby-controller"},
        {"kind": "shutdown", "at_us": 1_550_000, "duration_us": 500_000, "target": "node 1"},
    ]
    workload = [{"at_us": 1_000_000, "client": 0, **topic}]
    result = run(
        RunSpec(
            1,
            duration_us=3_000_000,
            shape=Shape(3, 3, 1),
            properties={"fencepost.quorum.dynamic": "true"},
            workload=workload,
            faults=faults,
            steady=True,
        )
    )
    assert result.verdict == "valid"
