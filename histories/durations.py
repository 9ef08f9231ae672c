"""Durations as people write them, on the command line, in schedule files and in tests."""

import re

from fencepost.histories.errors import InputError

_UNITS_US = {"us": 1, "ms": 1_000, "s": 1_000_000, "m": 60_000_000, "h": 3_600_000_000}


def read_duration(text: str) -> int:
    """ "12.5s" -> 12500000; units are us, ms, s (also without a unit), m and h. Raises InputError."""
    match = re.fullmatch(r"\s*(\d{1,9})(?:\.(\d{1,6}))?\s*(us|ms|s|m|h)?\s*", text, re.ASCII)
    if match is None:
        raise InputError(f"{text!r} is not a duration; use a number with a unit, such as 30s, 500ms or 2m")
    whole, fraction, unit = match.groups()
    scale = _UNITS_US[unit or "s"]
    return int(whole) * scale + int((fraction or "0").ljust(6, "0")) * scale // 1_000_000
