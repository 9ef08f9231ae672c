"""Short runs with a written workload, in which orders-0 has its replicas on the brokers 1, 2 and 3."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.bug_reproductions import reproduction_from_data

Data = dict[str, Any]
ORDERS = {"topic": "orders", "partition": 0}


def at(time_ms: int, f: str, **fields: Any) -> Data:
    return {"at": f"{time_ms}ms", "client": 0, "f": f, **fields}


def create(time_ms: int = 500, topic: str = "orders", **configs: str) -> Data:
    settings = {name.replace("_", "."): value for name, value in configs.items()}
    layout = {"partitions": -1, "replication_factor": -1, "assignments": [[1, 2, 3]]}
    return at(time_ms, "create-topic", key=topic, configs=settings, retry=True, **layout)


def writes(time_ms: int = 1400, acks: int = -1, times: int = 10) -> Data:
    return at(time_ms, "produce", **ORDERS, times=times, every="50ms", count=1, acks=acks, idempotent=False)


def fault(kind: str, time_ms: int, node: int = 1, **fields: Any) -> Data:
    return {"kind": kind, "at": f"{time_ms}ms", "duration": "2s", "target": f"node {node}", **fields}


def orders_spec(
    workload: Sequence[Data], faults: Sequence[Data], properties: dict[str, str] | None = None, mode: str = "kraft"
) -> RunSpec:
    """Return a run of 6 s. It ends with one more write and a final read."""
    data = {
        **dict.fromkeys(("about", "fix"), ""),
        "mode": mode,
        "duration": "6s",
        "shape": {"brokers": 3, "clients": 1},
        "properties": properties or {},
        "faults": list(faults),
        "workload": [*workload, writes(8000, times=1), at(8500, "final-read", **ORDERS)],
    }
    return replace(reproduction_from_data(data, "KAFKA-1211", "the test").run, bugs=())
