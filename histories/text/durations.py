"""Read and format times and durations. All other modules use these functions."""

import re
from decimal import Decimal

from fencepost.histories.errors import InputError

SECOND_US = 1_000_000
_UNITS_US = {"us": 1, "ms": 1_000, "s": SECOND_US, "m": 60 * SECOND_US, "h": 3_600 * SECOND_US}


def read_duration(text: str) -> int:
    """Return the microseconds of a text such as "12.5s".

    The units are us, ms, s (the default), m and h. Raises InputError for any other text.
    """
    match = re.fullmatch(r"\s*(\d{1,9})(?:\.(\d{1,6}))?\s*(us|ms|s|m|h)?\s*", text, re.ASCII)
    if match is None:
        raise InputError(f"{text!r} is not a duration; use a number with a unit, such as 30s, 500ms or 2m")
    whole, fraction, unit = match.groups()
    scale = _UNITS_US[unit or "s"]
    return int(whole) * scale + int((fraction or "0").ljust(6, "0")) * scale // SECOND_US


def as_us(time: int | str) -> int:
    """Return microseconds as they are, and read a text such as "300ms". Raises InputError if that has no unit."""
    if not isinstance(time, str):
        return time
    if time.strip()[-1:].isdigit():
        raise InputError(f"{time!r:.60} has no unit; use a duration such as 30s, 500ms or 2m")
    return read_duration(time)


def as_seconds(time: float | str) -> float:
    """Return seconds as they are, and read a text such as "300ms". Raises InputError."""
    return read_duration(time) / SECOND_US if isinstance(time, str) else time


def exact_seconds(time_us: int) -> str:
    """Format a point in time to the microsecond: "12.345678 s"."""
    return f"{time_us / SECOND_US:.6f} s"


def seconds(time_us: int) -> str:
    """Format a point in time to the millisecond: "12.346 s"."""
    return f"{time_us / SECOND_US:.3f} s"


def duration(time_us: int) -> str:
    """Format a configured duration exactly, without trailing zeros: "30 s", "0.25 s"."""
    return exact_seconds(time_us).removesuffix(" s").rstrip("0").rstrip(".") + " s"


def rounded_duration(time_us: int) -> str:
    """Format a duration to the millisecond, without trailing zeros. One that would become 0 is given exactly."""
    return duration(round(time_us, -3) or time_us)


def measured_duration(time_us: float) -> str:
    """Format a measured duration with three digits: "23.8 ms", "19.4 s"; from 100 s on, whole seconds."""
    if time_us < SECOND_US:
        return f"{time_us / 1000:#.3g}".rstrip(".") + " ms"
    if time_us < 100 * SECOND_US:
        return f"{time_us / SECOND_US:#.3g} s"
    return f"{time_us / SECOND_US:,.0f} s"


def rough_duration(time_us: int) -> str:
    """Format a duration with two digits: "0.93 s", "4.1 s"; from 10 s on, whole seconds."""
    return f"{time_us / SECOND_US:{'.2g' if time_us < 10 * SECOND_US else '.0f'}} s"


def clock(total_seconds: float) -> str:
    """Format wall-clock seconds as minutes and seconds: "2:05"."""
    whole = max(0, round(total_seconds))
    return f"{whole // 60}:{whole % 60:02d}"


def reset_duration_us(reset: str) -> int:
    """Return the time in a valid share.auto.offset.reset such as `by_duration:PT1H`."""
    units_s = {"D": 86_400, "H": 3_600, "M": 60, "S": 1}
    parts = re.findall(r"([\d.]+)([DHMS])", reset)
    return int(sum(Decimal(number) * units_s[unit] for number, unit in parts) * 1_000_000)
