"""Parses the notations of times, and prints a time in the notation from which it was read.

A time has one of these notations:

- a number in any unit, also as a string: `81065`, `1772359200.125`
- ISO 8601, to the nanosecond, also as Go and Java print it: `"2026-03-01T10:00:00.125Z"`
- a time of day, within 12 hours of the first: `"10:00:00.125"`
- a time with a unit: `"1.5s"`, `"1m20ms"`, `{"seconds": 3, "nanos": 500}`
"""

import re
from datetime import UTC, datetime, timedelta
from decimal import Decimal
from math import isfinite
from typing import Any, NamedTuple, Self

from fencepost.histories.foreign.time_names import SECOND_NS

#: The notations. Times in different notations cannot be compared. All but numbers are read as seconds.
NUMBER, DATE, LOCAL_DATE, TIME_OF_DAY, WITH_UNIT = (
    "a number",
    "a date with a time zone",
    "a date without a time zone",
    "a time of day",
    "a time with a unit",
)

_NUMBER = re.compile(r"[+-]?[0-9]{1,30}(?:\.[0-9]{1,30})?(?:[eE][+-]?[0-9]{1,2})?")
#: ISO 8601 and RFC 3339, also as Go (`+0100 CET m=+0.1`) and Java (`[Europe/Paris]`) print them.
_DATE = re.compile(
    r"(\d{4}[-/]?\d\d[-/]?\d\d)[T ](\d\d:?\d\d(?::?\d\d)?)(?:[.,](\d{1,30}))? ?(Z|UTC|GMT|[+-]\d\d(?::?\d\d)?)?"
    r"(?:(?<=[+-]\d{4}) [\w+-]+(?: m=\S+)?|\[[\w/+-]+\])?",
    re.ASCII | re.IGNORECASE,
)
_TIME_OF_DAY = re.compile(r"([01]?\d|2[0-3]):([0-5]\d):([0-5]\d(?:[.,]\d{1,30})?)Z?", re.ASCII)
_UNITS_NS = {
    "ns": 1,
    "us": 10**3,
    "\N{MICRO SIGN}s": 10**3,
    "ms": 10**6,
    "s": SECOND_NS,
    "m": 60 * SECOND_NS,
    "h": 3_600 * SECOND_NS,
}
_PART = re.compile(rf"([0-9]{{1,20}}(?:\.[0-9]{{1,20}})?) ?({'|'.join(_UNITS_NS)})")
_PARTS = re.compile(f"(?:{_PART.pattern})+")
#: The fields for seconds and nanoseconds in Rust's SystemTime and Duration, and in Protocol Buffers.
_PAIRS = (("secs_since_epoch", "nanos_since_epoch"), ("secs", "nanos"), ("seconds", "nanos"))
UNIX_UNITS = {"seconds": 1, "milliseconds": 10**3, "microseconds": 10**6, "nanoseconds": SECOND_NS}
_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_SECOND = timedelta(seconds=1)


class Time(NamedTuple):
    """A time, exactly as it was written. `amount` is an int only for a whole number."""

    amount: int | Decimal
    notation: str


def parse_time(value: Any) -> Time | None:
    """Return the time that a value from a history stands for, or None if it is not one."""
    if type(value) is int:
        return Time(value, NUMBER)
    if isinstance(value, float):
        return _number(repr(value)) if isfinite(value) else None
    if isinstance(value, dict):
        return _from_pair(value)
    if not isinstance(value, str):
        return None
    text = value.strip()
    if _NUMBER.fullmatch(text):
        return _number(text)
    if found := _DATE.fullmatch(text):
        return _date(*found.groups())
    if found := _TIME_OF_DAY.fullmatch(text):
        return Time(int(found[1]) * 3_600 + int(found[2]) * 60 + Decimal(found[3].replace(",", ".")), TIME_OF_DAY)
    if _PARTS.fullmatch(text):
        total_ns = sum(Decimal(amount) * _UNITS_NS[unit] for amount, unit in _PART.findall(text))
        return Time(Decimal(total_ns) / SECOND_NS, WITH_UNIT)
    return None


def unix_unit(amount: int | Decimal) -> str | None:
    """Return the unit in which this is a time since 1970, between the years 2001 and 2096, if there is one."""
    for unit, per_second in UNIX_UNITS.items():
        if 10**9 * per_second < amount < 4 * 10**9 * per_second:
            return unit
    return None


def _number(text: str) -> Time:
    amount = Decimal(text)
    return Time(int(amount) if amount == int(amount) else amount, NUMBER)


def _date(day: str, clock: str, fraction: str | None, zone: str | None) -> Time | None:
    offset = zone if zone and zone[0] in "+-" else "Z"
    try:
        moment = datetime.fromisoformat(f"{day.replace('/', '-')}T{clock}{offset}")
    except ValueError:
        return None
    # The fraction is added separately, because datetime has no nanoseconds.
    return Time((moment - _EPOCH) // _SECOND + Decimal(f"0.{fraction or 0}"), DATE if zone else LOCAL_DATE)


def _from_pair(fields: dict[Any, Any]) -> Time | None:
    for names in _PAIRS:
        seconds, nanoseconds = (fields.get(name, 0) for name in names)
        if fields and fields.keys() <= set(names) and type(seconds) is type(nanoseconds) is int:
            return Time(seconds + Decimal(nanoseconds) / SECOND_NS, WITH_UNIT)
    return None


class WrittenTime(int):
    """A time that was multiplied by `scale`. It is a whole number in JSON, but messages show it as it was written."""

    _text: str

    @classmethod
    def of(cls, time: int, notation: str, scale: int) -> Self:
        written = cls(time)
        whole, part = divmod(time, scale)
        fraction = f"{Decimal(part) / scale:f}"[1:]
        if notation in (NUMBER, WITH_UNIT):
            written._text = f"{Decimal(time) / scale:f}{' s' if notation == WITH_UNIT else ''}"
        else:
            layout = "%H:%M:%S" if notation == TIME_OF_DAY else "%Y-%m-%dT%H:%M:%S"
            written._text = f"{_EPOCH + whole * _SECOND:{layout}}{fraction}{'Z' if notation == DATE else ''}"
        return written

    @classmethod
    def with_text(cls, time: int, text: str) -> Self:
        written = cls(time)
        written._text = text
        return written

    def __str__(self) -> str:
        return self._text
