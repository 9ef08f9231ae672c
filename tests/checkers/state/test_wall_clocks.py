"""A clock fault changes an age only on its own node, and only while it lasts."""

import pytest
from written.written_history import WrittenHistory

from fencepost.checkers.state.timeline import Timeline
from fencepost.checkers.state.wall_clocks import WallClocks

SECOND = 1_000_000


@pytest.mark.parametrize(
    ("kind", "node", "at_s", "fields", "age_s"),
    [
        ("clock-jump", 13, 3, {"offset_us": 60 * SECOND}, 3),
        ("clock-jump", 12, 3, {"offset_us": 60 * SECOND}, 63),
        ("clock-jump", 11, 3, {"offset_us": -60 * SECOND}, 3),
        ("clock-jump", 11, 1, {"offset_us": -60 * SECOND}, 63),
        ("clock-skew", 12, 3, {"offset_us": 60 * SECOND, "duration_us": SECOND}, 3),
        ("clock-skew", 12, 3, {"offset_us": 60 * SECOND, "duration_us": 3 * SECOND}, 63),
        ("clock-drift", 12, 3, {"rate_ppm": 500_000, "duration_us": 9 * SECOND}, 4),
    ],
)
def test_the_age_of_a_timestamp_that_broker_11_took_at_2_s_for_broker_12_at_5_s(kind, node, at_s, fields, age_s):
    history = WrittenHistory()
    history.fault(kind, {"nodes": [node], **fields}, at_us=at_s * SECOND)
    stamped = history.observe("log-append", 11, at_us=2 * SECOND)
    read = history.observe("log-start", 12, at_us=5 * SECOND)
    clocks = WallClocks(Timeline.of(history.header, history.recorder.events))
    assert clocks.longest_age_us(stamped, read) == age_s * SECOND
