"""Recognises the names that people give to times, such as `t_ns`, `startedAt` or `latency_ms`.

Each of these names may also have a unit, such as `_ns`, `_us`, `Millis` or `_s`:

- The time of an event: `time`, `t`, `ts`, `timestamp`, `at`, `when`, `wall`, `clock`, `monotonic`, `event_time`,
  `elapsed`, `nanos`.
- The call: `call`, `start`, `begin`, `invoked_at`, `request_time`, `t0`.
- The return: `return`, `end`, `finish`, `completed_at`, `response_time`, `t1`.
- The length of an interval, if the history has no returns: `duration`, `latency`, `elapsed`, `took`.
"""

import re
from functools import lru_cache
from typing import NamedTuple

from fencepost.histories.foreign.names import words_of

#: What a time stands for: its own line, an operation's start, its end or its length, or anything else (`commit_ts`).
EVENT, CALL, RETURN, DURATION, OTHER = "time", "call", "return", "duration", "other"
SECOND_NS = 10**9

_UNITS_NS = {
    word: unit_ns
    for unit_ns, words in {
        1: "ns nano nanos nsec nsecs nanosecond nanoseconds",
        10**3: "us micro micros usec usecs microsecond microseconds",
        10**6: "ms milli millis msec msecs millisecond milliseconds",
        SECOND_NS: "s sec secs second seconds",
    }.items()
    for word in words.split()
}
_CLOCKS = frozenset(
    {
        "asctime",
        "at",
        "clock",
        "date",
        "datetime",
        "hrtime",
        "instant",
        "mono",
        "monotonic",
        "nanotime",
        "now",
        "stamp",
        "t",
        "tick",
        "ticks",
        "time",
        "timestamp",
        "tm",
        "ts",
        "tstamp",
        "unix",
        "unixtime",
        "uptime",
        "utc",
        "wall",
        "wallclock",
        "walltime",
        "when",
    }
)
#: Words that may stand next to a clock or a unit without changing its meaning.
_QUALIFIERS = frozenset(
    {
        "abs",
        "created",
        "epoch",
        "event",
        "evt",
        "iso",
        "local",
        "log",
        "logged",
        "observed",
        "occurred",
        "op",
        "real",
        "recorded",
        "rel",
        "relative",
        "sim",
        "system",
        "virtual",
    }
)
_ROLES = {
    word: role
    for role, words in {
        CALL: "call called calltime start started starttime begin began invoke invoked invocation",
        RETURN: "return returned returntime end ended endtime finish finished complete completed completion stop",
        DURATION: "duration dur latency elapsed took rtt",
    }.items()
    for word in words.split()
}
#: Words that name a time only next to a clock or a unit: `response_ns` is a time, but `response` is not.
_ROLES_OF_TIMES = {
    word: role
    for role, words in {
        CALL: "request req send sent issue issued inv before from 0",
        RETURN: "response resp reply recv receive received ret done ok after to 1",
    }.items()
    for word in words.split()
}
#: A name and its unit in one word, such as `timens`.
_JOINED = re.compile(r"\b(t|ts|time|timestamp|call|return|start|end)([num]s|nanos?|micros?|millis?)\b")


class TimeName(NamedTuple):
    """What a name says about a time.

    role: `EVENT`, `CALL`, `RETURN`, `DURATION` or `OTHER`.
    unit_ns: the length of its unit, if the name has one.
    is_vague: it may be a time or a duration, like `ms` or `elapsed`.
    """

    role: str
    unit_ns: int | None = None
    is_vague: bool = False


@lru_cache(maxsize=4_096)
def time_name(name: object) -> TimeName | None:
    """Return what the name of a field says about a time, or None if it does not suggest one."""
    words = _JOINED.sub(r"\1 \2", " ".join(words_of(name))).split()
    unit_ns = next((_UNITS_NS[word] for word in words if word in _UNITS_NS and words != ["s"]), None)
    has_clock = not _CLOCKS.isdisjoint(words)
    rest = [word for word in words if word not in _UNITS_NS and word not in _CLOCKS and word not in _QUALIFIERS]
    if len(rest) == 1 and rest[0] in _ROLES:
        return TimeName(_ROLES[rest[0]], unit_ns, rest == ["elapsed"])
    if not has_clock and unit_ns is None:
        return None
    if not rest:
        return TimeName(EVENT, unit_ns, len(words) == 1 and not has_clock)
    return TimeName(_ROLES_OF_TIMES.get(rest[0], OTHER) if len(rest) == 1 else OTHER, unit_ns)
