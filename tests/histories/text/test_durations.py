"""Reading and formatting of durations."""

import pytest

from fencepost.histories.errors import InputError
from fencepost.histories.text import durations
from fencepost.histories.text.durations import read_duration


@pytest.mark.parametrize(
    ("text", "time_us"),
    [
        ("30s", 30_000_000),
        ("500ms", 500_000),
        ("2m", 120_000_000),
        ("1h", 3_600_000_000),
        ("7us", 7),
        ("12.5s", 12_500_000),
        ("12", 12_000_000),
        (" 1.000001s ", 1_000_001),
        ("0s", 0),
    ],
)
def test_durations(text, time_us):
    assert read_duration(text) == time_us


@pytest.mark.parametrize("text", ["", "s", "-1s", "1e3s", "1.5.5s", "30 sec", "1.0000001s", "9" * 20, "\u0663s"])
def test_other_text_is_refused(text):
    with pytest.raises(InputError, match="is not a duration; use a number with a unit"):
        read_duration(text)


def test_formats():
    assert durations.exact_seconds(12_000_045) == "12.000045 s"
    assert durations.seconds(12_404_000) == "12.404 s"
    assert [durations.duration(us) for us in (30_000_000, 1_500, 0)] == ["30 s", "0.0015 s", "0 s"]
    assert [durations.rounded_duration(us) for us in (5_301_261, 7)] == ["5.301 s", "0.000007 s"]
    assert [durations.measured_duration(us) for us in (23_800, 19_400_000)] == ["23.8 ms", "19.4 s"]
    assert [durations.rough_duration(us) for us in (934_000, 123_400_000)] == ["0.93 s", "123 s"]
    assert durations.clock(61.4) == "1:01"
