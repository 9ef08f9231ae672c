"""Short runs in which consumers share the two partitions of one topic."""

from collections.abc import Sequence
from typing import Any

from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec

SECOND_US = 1_000_000


def member(at_s: float, client: int, f: str = "poll", **fields: Any) -> dict[str, Any]:
    return {"at_us": int(at_s * SECOND_US), "client": client, "f": f, "group": "g", "topics": ["orders"], **fields}


def group_run(
    properties: dict[str, str], *operations: dict[str, Any], faults: Sequence[dict[str, Any]] = ()
) -> Execution:
    """Return the finished run. Each partition has a record from 0.6 s on, and the fault phase ends at 8 s."""
    topic = {
        "at_us": 500_000,
        "client": 2,
        "f": "create-topic",
        "key": "orders",
        "partitions": 2,
        "replication_factor": 3,
        "configs": {},
        "retry": True,
    }
    writes = [
        {
            "at_us": 600_000,
            "client": 2,
            "f": "produce",
            "topic": "orders",
            "partition": index,
            "count": 1,
            "acks": -1,
            "idempotent": False,
        }
        for index in range(2)
    ]
    execution = Execution(
        RunSpec(
            1,
            duration_us=8 * SECOND_US,
            steady=True,
            faults=list(faults),
            consumer_properties=properties,
            workload=sorted([topic, *writes, *operations], key=lambda operation: operation["at_us"]),
        )
    )
    execution.run_to_end()
    return execution
