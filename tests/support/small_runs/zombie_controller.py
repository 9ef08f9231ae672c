"""A stored run in which a zombie controller's requests are accepted. It was replaced during a pause."""

from pathlib import Path
from typing import Any

from fencepost.harness.judging import run as runs
from fencepost.harness.results.runs.run_report import store_run
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.schedule_file import examples, read_schedule
from fencepost.histories.store import read_json
from fencepost.model.configuration.shape import Shape

_WORKLOAD: list[dict[str, Any]] = [
    {
        "at_us": 1_000_000,
        "client": 0,
        "f": "create-topic",
        "key": "orders",
        "partitions": 2,
        "replication_factor": 3,
        "configs": {},
    },
    *(
        {
            "at_us": 1_500_000 + 200_000 * place,
            "client": 0,
            "f": "produce",
            "topic": "orders",
            "partition": place % 2,
            "count": 1,
            "acks": -1,
            "idempotent": False,
        }
        for place in range(6)
    ),
    {"at_us": 3_000_000, "client": 0, "f": "poll", "group": "billing", "instance": None, "topics": ["orders"]},
]


def zombie_run(store: Path) -> Path:
    """Run it and store it; returns its directory."""
    schedule = examples()["zombie-controller"]
    faults = read_schedule(read_json(schedule), str(schedule))
    spec = RunSpec(
        8,
        mode="zk",
        shape=Shape(3, 3, 1, zookeepers=3),
        duration_us=10_000_000,
        faults=faults,
        bugs=("ZOMBIE-CTRL",),
        workload=_WORKLOAD,
    )
    return store_run(runs.run(spec), store)
