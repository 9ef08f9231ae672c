"""How late a process wakes up."""

import pytest

from fencepost.harness.tools.applications.virtual.pace import Pace
from fencepost.model.kernel.randomness import Stream

METADATA, PRODUCE = 3, 0


@pytest.mark.parametrize(
    ("api", "pause_us", "differ", "is_slowed"),
    [
        (METADATA, 500, False, True),
        (METADATA, 100_000, False, False),
        (METADATA, 500, True, False),
        (PRODUCE, 500, False, False),
    ],
)
def test_only_a_request_that_is_repeated_without_a_pause_slows_it(
    api: int, pause_us: int, differ: bool, is_slowed: bool
) -> None:
    pace, now_us = Pace(Stream(1, "pace")), 0
    for number in range(50):
        now_us += pause_us
        pace.note_request(now_us, bytes(4) + api.to_bytes(2) + bytes(2) + number.to_bytes(4) + bytes([number * differ]))
    assert (pace.delay_us(now_us) > 20_000) == is_slowed
    assert pace.delay_us(now_us + 1_000_000) <= 20_000
