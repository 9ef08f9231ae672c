"""Groups are on Kafka's partitions, except in runs that were stored without the name of their formula."""

import pytest

from fencepost.harness.judging.run import run
from fencepost.harness.spec.reading import spec_from_data
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.header import Header

SPEC = RunSpec(
    1,
    duration_us=2_000_000,
    properties={"offsets.topic.num.partitions": "4"},
    faults=[{"kind": "pause", "at": "1500ms", "duration": "10ms", "target": "group-coordinator billing"}],
    workload=[
        {
            "at": "500ms",
            "client": 0,
            "f": "create-topic",
            "key": "orders",
            "partitions": 1,
            "replication_factor": 3,
            "configs": {},
        },
        {"at": "1s", "client": 0, "f": "commit-offsets", "group": "billing", "offsets": [["orders", 0, 0]]},
    ],
)


@pytest.mark.parametrize(("is_old", "index", "formula"), [(False, 1, "absolute"), (True, 3, "masked")])
def test_a_stored_spec_keeps_its_formula(is_old: bool, index: int, formula: str) -> None:
    stored = {name: value for name, value in SPEC.to_data().items() if not (is_old and name == "coordinator_hash")}
    result = run(spec_from_data(stored, "spec.json"))
    (commit,) = (event for event in result.events if event.f == "offset-commit-accepted")
    (pause,) = (event for event in result.events if event.f == "pause")
    assert (commit.partition, pause.node) == (f"__consumer_offsets-{index}", commit.node)
    assert result.header.coordinator_hash == result.spec.to_data()["coordinator_hash"] == formula
    assert result.verdict == "valid"


def test_a_header_without_the_formula_has_the_earlier_one() -> None:
    assert Header().coordinator_hash == "masked"
