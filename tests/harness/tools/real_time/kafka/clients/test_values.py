"""A change of any part of a record's value shows in the history."""

import pytest

from fencepost.harness.tools.real_time.kafka.clients.values import record_in, value_of


@pytest.mark.parametrize("size", [0, 1, 5_000])
def test_a_value_gives_its_id(size: int) -> None:
    assert record_in(value_of("p1-7", size)) == "p1-7"


def test_a_shortened_or_changed_value_is_another_record() -> None:
    value = value_of("p1-7", 100)
    assert {record_in(value[:-1]), record_in(value[:50] + b"x" + value[51:])} == {"p1-7 (changed)"}
