"""Producers that retry without idempotence, and the duplicates that a run reports."""

from collections import Counter

import pytest
from small_runs.steady_workload import with_steady_workload

from fencepost.harness.judging.run import run
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.configuration.shape import Shape

#: The response to a write is lost after the leader has appended it.
LOST_RESPONSES = [
    {
        "kind": "reset",
        "at_point": {"point": "broker.appended", "count": 1, "from_us": from_us},
        "others": "clients",
        "target": {"role": "here"},
    }
    for from_us in range(2_000_000, 5_000_000, 200_000)
]


def with_producer(properties: dict[str, str], mode: str = "kraft", excuses: bool = True) -> RunResult:
    return run(
        with_steady_workload(
            RunSpec(
                1,
                mode,
                shape=Shape(clients=2),
                duration_us=5_000_000,
                faults=LOST_RESPONSES,
                excuses=excuses,
                producer_properties={"acks": "all", **properties},
            )
        )
    )


def read_twice(result: RunResult) -> list[str]:
    """The records that the final reads show more than once."""
    copies = Counter(
        record
        for event in result.events
        if event.f == "final-read" and event.type == "ok"
        for _, record in event.value["records"]
    )
    return sorted(record for record, number in copies.items() if number > 1)


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_each_duplicate_is_listed_as_expected(mode: str) -> None:
    result = with_producer({"enable.idempotence": "false", "retries": "3"}, mode)
    listed = [excuse for checker in result.results for excuse in checker.excused]
    assert result.verdict == "valid"
    assert {(excuse.rule, excuse.reason) for excuse in listed} == {("duplicate", "duplicate-without-idempotence")}
    assert sum(int(excuse.message.split()[2]) for excuse in listed) == len(read_twice(result))


def test_duplicates_are_violations_without_excuses() -> None:
    result = with_producer({"enable.idempotence": "false"}, excuses=False)
    assert result.verdict == "invalid"
    assert [list(checker.counts) for checker in result.results if checker.counts] == [["duplicate"]]


@pytest.mark.parametrize("properties", [{"retries": "0"}, {"enable.idempotence": "true"}, {"acks": "0"}])
def test_other_producers_write_no_duplicates(properties: dict[str, str]) -> None:
    result = with_producer(properties, excuses=False)
    assert (result.verdict, read_twice(result)) == ("valid", [])
