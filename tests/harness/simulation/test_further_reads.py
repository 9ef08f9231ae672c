"""A final read is repeated if a write was acknowledged after it began."""

import pytest

from fencepost import RunSpec, Shape, run
from fencepost.harness.simulation.execution import Execution

_TOPIC = {"f": "create-topic", "key": "orders", "partitions": 1, "replication_factor": 3, "configs": {}, "retry": True}
_PARTITION = {"topic": "orders", "partition": 0}
PAIRS = [
    ({"f": "produce", **_PARTITION, "count": 1, "acks": -1, "idempotent": False}, {"f": "final-read", **_PARTITION}),
    (
        {"f": "commit-offsets", "group": "billing", "offsets": [["orders", 0, 0]]},
        {"f": "final-offsets", "group": "billing", "partitions": [["orders", 0]]},
    ),
]


@pytest.mark.parametrize(("write", "read"), PAIRS, ids=["record", "commit"])
@pytest.mark.parametrize("is_late", [False, True])
def test_only_a_late_write_gets_a_further_read(write, read, is_late, monkeypatch):
    timed = [(500, _TOPIC), (1000, write), (3000, read), *[(3100, write)] * is_late]
    workload = [{"at_us": 1000 * at_ms, "client": 0, **operation} for at_ms, operation in timed]
    result = run(RunSpec(1, duration_us=2_000_000, shape=Shape(1, 3, 1), workload=workload, faults=[]))
    reads = [event for event in result.events if event.f == read["f"] and event.type == "ok"]
    assert (result.verdict, len(reads)) == ("valid", 1 + is_late)
    assert not any("after-final-read" in claim.waived for claim in result.claims)
    if is_late:
        monkeypatch.setattr(Execution, "_read_again", lambda *_: False)
        assert run(result.spec).verdict == "unknown"
