"""A short run without faults in which each kind of transaction happens once, at a known time."""

from functools import cache
from typing import Any

from fencepost.harness.judging.run import run
from fencepost.harness.property.strategies.operations import framed
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.configuration.shape import Shape

TO_0, TO_1 = ["send", "orders", 0], ["send", "orders", 1]
WORKER = {
    "key": "worker",
    "group": "pipeline",
    "topics": ["orders"],
    "output": "results",
    "isolation_level": "read_committed",
}
_OFFSETS = {"f": "fetch-offsets", "group": "pipeline", "partitions": [["orders", 0]]}
_POLL = {"f": "poll", "group": "readers", "topics": ["orders"]}


def txn(at_ms: int, *steps: list[Any], client: int = 0, **fields: Any) -> dict[str, Any]:
    return {"at_us": at_ms * 1000, "client": client, "f": "txn", "key": "app", "steps": list(steps), **fields}


def spec_with(*workload: dict[str, Any], **fields: Any) -> RunSpec:
    spec = RunSpec(1, shape=Shape(1, 3, 3), duration_us=5_000_000, faults=[], steady=True, **fields)
    return RunSpec(
        1,
        shape=spec.shape,
        duration_us=spec.duration_us,
        faults=[],
        steady=True,
        workload=framed(workload, spec),
        **fields,
    )


@cache
def transactional_run() -> RunResult:
    """`app` commits at 1 s, aborts at 2 s, and is open from 2.5 to 3 s. `worker` has offsets pending at 3.6 s."""
    return run(
        spec_with(
            txn(1000, TO_0, TO_1),
            {"at_us": 1_000_000, "client": 2, **_POLL},
            txn(1000, client=1, **WORKER),
            txn(2000, TO_0, ["flush"], end="abort"),
            txn(2500, TO_0, ["pause", 500_000]),
            {"at_us": 2_700_000, "client": 2, **_POLL},
            txn(3200, TO_1, ["flush"], key="gone", end="crash", timeout_us=300_000),
            txn(3500, ["offsets"], ["pause", 400_000], client=1, **WORKER),
            {"at_us": 3_700_000, "client": 2, **_OFFSETS, "require_stable": False},
            {"at_us": 4_500_000, "client": 2, **_OFFSETS, "require_stable": True},
        )
    )
