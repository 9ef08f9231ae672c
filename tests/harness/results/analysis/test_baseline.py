"""The measures of a run, and their comparison over many seeds."""

import json

import pytest

from fencepost.harness.results.analysis.baseline.comparison import BaselineComparison
from fencepost.harness.results.analysis.baseline.measures import Measure, write_downtime_us, write_latency_us
from fencepost.harness.results.analysis.baseline.words import more_loss_lines
from fencepost.histories.event import Event


def writes(*operations: tuple[str, int, int, str]) -> list[Event]:
    """Each operation is (partition, start in ms, end in ms, completion)."""
    value = {"records": ["a"], "acks": -1}
    events = [
        Event(0, at_ms * 1000, kind, "produce", process, None, key, value)
        for process, (key, from_ms, to_ms, completion) in enumerate(operations)
        for at_ms, kind in ((from_ms, "invoke"), (to_ms, completion))
    ]
    return sorted(events, key=lambda event: event.time_us)


@pytest.mark.parametrize(
    ("operations", "downtime_us"),
    [
        ((), None),
        ((("a-0", 0, 19, "ok"),), 0),
        ((("a-0", 0, 500, "ok"), ("a-1", 400, 600, "ok")), 600_000),
        ((("a-0", 0, 1, "fail"), ("a-1", 5, 6, "ok"), ("a-0", 900, 901, "ok")), 901_000),
        ((("a-0", 0, 1, "fail"), ("a-0", 300, 301, "info"), ("a-1", 900, 901, "ok")), 301_000),
    ],
)
def test_write_downtime_is_the_time_without_an_acknowledgement(operations: tuple, downtime_us: int | None) -> None:
    assert write_downtime_us(writes(*operations)) == downtime_us


@pytest.mark.parametrize(
    ("better", "worse", "p_value", "result"),
    [(0, 0, 1, "same"), (7, 0, 0.0156, "may be chance"), (8, 0, 0.00781, "better"), (3, 17, 0.00258, "worse")],
)
def test_the_sign_test_ignores_equal_seeds(better: int, worse: int, p_value: float, result: str) -> None:
    comparison = BaselineComparison()
    for seed, changed in enumerate([5] * 9 + [4] * better + [6] * worse):
        comparison.add(seed, {Measure.ISR_CHANGES: (5, changed)})
    data = comparison.to_data()
    assert (data["measures"]["isr_changes"]["p_value"], data["measures"]["isr_changes"]["result"]) == (p_value, result)
    assert BaselineComparison.from_data(json.loads(json.dumps(data))) == comparison


def test_more_loss_in_one_seed_is_shown_even_if_the_total_is_less() -> None:
    comparison = BaselineComparison.of(1, {Measure.LOST_RECORDS: (50, 0)})
    assert more_loss_lines(comparison) == []
    comparison.add(2, {Measure.LOST_RECORDS: (1, 3)})
    assert more_loss_lines(comparison) == [
        "seed 2 loses 3 acknowledged records with the change, and 1 without it; it loses more in 1 of 2 seeds"
    ]


def test_the_cases_of_a_sweep_count_as_one_seed() -> None:
    comparison = BaselineComparison()
    for number in range(40):
        comparison.add(number, {Measure.LOST_RECORDS: (0, 1)}, f"case {number}")
    stored = BaselineComparison.from_data(comparison.to_data())
    assert (stored, stored.measures[Measure.LOST_RECORDS].result) == (comparison, "may be chance")


def test_write_latency_is_the_median_of_acknowledged_writes() -> None:
    events = writes(("a-0", 0, 1, "ok"), ("a-0", 5, 8, "ok"), ("a-0", 10, 900, "ok"), ("a-0", 950, 951, "fail"))
    assert (write_latency_us(events), write_latency_us([])) == (3_000, None)
