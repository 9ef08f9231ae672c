"""A write may time out, but not because its producer's later batches have made a retry impossible."""

import pytest
from written.checked_history import result_of
from written.written_history import WrittenHistory

from fencepost.checkers.kafka.specification.retries import Retries

KEY = "orders-0"
#: A record, and its producer id, epoch and sequence number.
type Batch = tuple[str, int, int, int]


def is_reported(first_offset: int, batches: list[Batch], error: str | None = "TIMED_OUT") -> bool:
    history = WrittenHistory(target="kafka", observations=["log-append"], virtual_time=True)
    write = {"records": ["a", "b"], "acks": -1, "idempotent": True}
    history.client("invoke", "produce", KEY, write)
    for offset, (record, *producer) in enumerate(batches, first_offset):
        append = {"base_offset": offset, "records": [record], "role": "leader", "producer": producer, "topic_id": "t"}
        history.observe("log-append", 11, append, KEY, leader_epoch=0)
    history.client("info" if error else "ok", "produce", KEY, write | {"base_offset": 0}, error=error)
    result = result_of(history.header, history.recorder.events, Retries)
    assert not result.crashed
    return [violation.rule for violation in result.violations] == ["BatchCanBeRetried"]


@pytest.mark.parametrize(("record", "expected"), [("b", True), ("a", False), ("other", False)])
def test_an_empty_partition_takes_a_first_batch_first(record: str, expected: bool) -> None:
    assert is_reported(0, [(record, 7, 0, int(record == "b"))]) == expected


def test_a_batch_may_begin_a_new_epoch_after_the_one_before_it_has_expired() -> None:
    assert not is_reported(0, [("b", 7, 1, 0)])


def test_a_partition_with_records_may_take_a_later_batch_first() -> None:
    assert not is_reported(0, [("other", 8, 0, 0), ("b", 7, 0, 1)])


@pytest.mark.parametrize(
    ("later", "epoch", "error", "expected"),
    [(5, 0, "TIMED_OUT", True), (4, 0, "TIMED_OUT", False), (5, 1, "TIMED_OUT", False), (5, 0, None, False)],
)
def test_an_unanswered_batch_stays_among_the_last_five(later: int, epoch: int, error: str, expected: bool) -> None:
    batches = [("a", 7, 0, 0), ("b", 7, 0, 1), *((f"r{number}", 7, epoch, 2 + number) for number in range(later))]
    assert is_reported(0, batches, error) == expected
