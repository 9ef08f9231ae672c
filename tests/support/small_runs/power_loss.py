"""A small run that breaks a rule: the only broker loses its power, and with it what it had not synced."""

from typing import Any

from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.configuration.shape import Shape

POWER_LOSS: list[dict[str, Any]] = [
    {
        "kind": "power-loss",
        "at_us": 900_000,
        "duration_us": 300_000,
        "target": {"role": "leader", "partition": "orders-0"},
    }
]
_TOPIC = {
    "at_us": 150_000,
    "client": 0,
    "f": "create-topic",
    "key": "orders",
    "partitions": 1,
    "replication_factor": 1,
    "configs": {},
}
_WRITES = [
    {
        "at_us": 400_000 + 50_000 * place,
        "client": 0,
        "f": "produce",
        "topic": "orders",
        "partition": 0,
        "count": 1,
        "acks": -1,
        "idempotent": False,
    }
    for place in range(12)
]
_READ = {"at_us": 3_000_000, "client": 0, "f": "final-read", "topic": "orders", "partition": 0}

SMALL_SPEC = RunSpec(
    1,
    shape=Shape(1, 1, 1),
    duration_us=1_000_000,
    excuses=False,
    faults=POWER_LOSS,
    properties={"offsets.topic.num.partitions": "1", "metadata.max.idle.interval.ms": "5000"},
    workload=[_TOPIC, *_WRITES, _READ],
)
