"""Finds and reads the two times of an operation that is written in one line.

The times of an interval may have different units if their names say so. If only one name has a unit, and every return
is at least 1,000 times its call, the history is rejected. If neither has a unit, that gives `unknown` instead of
`valid`. So do durations without a unit that mostly last beyond their client's next call, or 100 times as long as from
the first call to the last.
"""

from collections.abc import Iterable
from decimal import Decimal
from itertools import pairwise
from typing import Any

from fencepost.histories.foreign.context import ReadGapKind
from fencepost.histories.foreign.time_names import CALL, DURATION, EVENT, RETURN, SECOND_NS, time_name
from fencepost.histories.foreign.time_values import NUMBER, WITH_UNIT, parse_time, unix_unit
from fencepost.histories.formats.source import Lines
from fencepost.histories.formats.times import checked_fraction, time_of
from fencepost.histories.text.notation import literal

#: Values of `return` that mean "never returned".
_NEVER = (2**63 - 1, 0, -1)
#: Units differ by a factor of at least 1,000.
_OTHER_UNIT_RATIO = 1_000
#: A duration is doubtful if it is this many times the time from the first call to the last.
_LONG_RATIO = 100
#: Fewer operations say nothing about units.
_FEWEST = 3
_DOUBTFUL_UNITS = (
    "the operations last so long that their two times may have different units, so real-time order was hardly "
    "checked; give both names a unit, such as start_s and end_ms, or start_s and latency_ms"
)


def time_fields(names: Iterable[str], known: Iterable[str] = ()) -> dict[str, str]:
    """Find, by their names, the fields that say when an operation began and ended.

    The result maps CALL, and RETURN or else DURATION, to a field's name. A neutral name such as `time` is taken for the
    call only if there is a field for the return. Beside a duration it could mean either end.

    known: those of CALL, RETURN and DURATION that already have a field.
    """
    meanings = {name: meaning for name in names if (meaning := time_name(name))}
    found: dict[str, str] = {}
    for name in sorted(meanings, key=lambda name: meanings[name].unit_ns or 10**6):
        found.setdefault(meanings[name].role, name)
    if RETURN in found and EVENT in found:
        found.setdefault(CALL, found[EVENT])
    has_return = RETURN in found or RETURN in known
    return {
        role: name
        for role, name in found.items()
        if role in ((CALL, RETURN) if has_return else (CALL, DURATION)) and role not in known
    }


class IntervalTimes:
    """Reads times in the unit of the first call, even if the names of later fields give other units."""

    def __init__(self, lines: Lines) -> None:
        self._lines = lines
        self._unit_ns: int | None = None
        self._units_differ: bool | None = None
        #: The operations with two numbers without units, as long as every return is 1,000 times its call.
        self._far_returns: int | None = 0
        #: The client, the call and the duration of the operations with a call and a duration without units.
        self._lengths: list[tuple[str, Any, Any]] = []

    def take(self, data: dict[str, Any], names: dict[str, str], number: int) -> tuple[Any, Any]:
        """Remove the call and the return from the fields, and return them. Raises HistoryError.

        names: the file's name for each role. The return is None if the operation never returned.
        """
        call, end = data.pop(CALL, None), data.pop(RETURN, None)
        called = self._time(names.get(CALL, CALL), call, number)
        if called is not None and (duration := data.pop(DURATION, None)) is not None:
            returned = self._after(called, names[DURATION], duration, number)
            if returned is not None and self._unit_ns is None and self._lines.reading.time_notation == NUMBER:
                self._lengths.append((literal(data.get("process")), called, returned - called))
            return called, returned
        if end in _NEVER and end != call:
            return called, None
        call_name, return_name = names.get(CALL, CALL), names.get(RETURN, RETURN)
        returned = self._time(return_name, end, number)
        if (
            returned is not None
            and self._lines.reading.time_notation == NUMBER
            and (_unit_ns(call_name) is None) != (_unit_ns(return_name) is None)
        ):
            self._lines.remark(f'"{call_name}" and "{return_name}" are taken to have the same unit')
            if called:
                self._units_differ = self._units_differ is not False and returned >= _OTHER_UNIT_RATIO * called
        elif self._far_returns is not None and returned is not None and called:
            is_far = self._unit_ns is None and returned >= _OTHER_UNIT_RATIO * called > 0
            self._far_returns = self._far_returns + 1 if is_far else None
        return called, returned

    def are_plain(self, names: dict[str, str]) -> bool:
        """Return whether `take` only returns two whole numbers with these names, and learns nothing from them."""
        units = {_unit_ns(names[CALL]), _unit_ns(names[RETURN]), self._unit_ns}
        return self._far_returns is None and len(units) == 1 and self._lines.reading.time_notation == NUMBER

    def check_units(self) -> None:
        """Raise HistoryError if only one end names its unit, and every return is evidently in a smaller one.

        If neither names its unit, the operations may really be that long. That only rules out the verdict valid.
        """
        if (self._far_returns or 0) >= _FEWEST or _are_too_long(self._lengths):
            self._lines.reading.gap(_DOUBTFUL_UNITS, ReadGapKind.REAL_TIME)
        if self._units_differ:
            raise self._lines.error(
                f"every return is at least {_OTHER_UNIT_RATIO} times its call, and only one of their names has a unit; "
                "write all times in one unit, or give both a unit, such as start_s and end_ms",
                1,
            )

    def _time(self, name: str, value: Any, number: int) -> Any:
        time, unit_ns = time_of(self._lines, number, name, value), _unit_ns(name)
        if time is None or unit_ns is None or self._lines.reading.time_notation != NUMBER:
            return time
        self._lines.reading.time_unit_ns = self._unit_ns = self._unit_ns or unit_ns
        return time if unit_ns == self._unit_ns else self._converted(name, time, unit_ns, self._unit_ns, number)

    def _after(self, called: Any, name: str, value: Any, number: int) -> Any:
        duration = parse_time(value)
        if duration is None or duration.notation not in (NUMBER, WITH_UNIT):
            raise self._lines.error(f"{name} is {literal(value):.40}, not a duration", number)
        if duration.amount < 0:
            return None
        is_number = self._lines.reading.time_notation == NUMBER
        own_ns = SECOND_NS if duration.notation == WITH_UNIT else _unit_ns(name)
        call_ns = self._unit_ns if is_number else SECOND_NS
        if call_ns is None and own_ns is not None and unix_unit(called) == "seconds" and called % 1:
            call_ns = SECOND_NS
        if (own_ns is None) != (call_ns is None):
            raise self._lines.error(
                f"the call and {name} may have different units; give both names a unit, such as start_us and "
                "latency_ms, or write the time of the return",
                number,
            )
        self._lines.remark(f'each operation is taken to return "{name}" after its call')
        return called + self._converted(name, duration.amount, own_ns or 1, call_ns or 1, number)

    def _converted(self, name: str, amount: int | Decimal, from_ns: int, to_ns: int, number: int) -> int | Decimal:
        exact = amount * (from_ns // to_ns) if from_ns >= to_ns else Decimal(amount) * from_ns / to_ns
        return checked_fraction(self._lines, number, name, exact)


def _are_too_long(lengths: list[tuple[str, Any, Any]]) -> bool:
    """Return whether most operations outlast all calls by far, or last beyond the next call of their client."""
    if len(lengths) < _FEWEST:
        return False
    calls = [call for _, call, _ in lengths]
    from statistics import median_low  # slow to import, and every format needs this module

    if 0 < (max(calls) - min(calls)) * _LONG_RATIO < median_low(length for _, _, length in lengths):
        return True
    overlaps = [
        call + length > next_call
        for (client, call, length), (next_client, next_call, _) in pairwise(sorted(lengths))
        if client == next_client
    ]
    # A single client may stand for all: Go writes 0 if none was set.
    return len({client for client, _, _ in lengths}) > 1 and 2 * sum(overlaps) > len(overlaps)


def _unit_ns(name: str) -> int | None:
    meaning = time_name(name)
    return None if meaning is None else meaning.unit_ns
