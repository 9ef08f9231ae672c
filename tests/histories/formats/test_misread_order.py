"""A stale read is not valid because a time, a line or an outcome was misread."""

import json
import re
from pathlib import Path

import pytest
from foreign.history_files import op, write_lines

from fencepost import check_history
from fencepost.histories.errors import HistoryError
from fencepost.histories.formats import read_operations, write_edn, write_json_lines
from fencepost.histories.formats.in_order import as_in_jepsen, in_order

UNIX_S = 1772359200
#: Process, function, value, call and return. The read is stale by the times, but not by the order of the lines.
JOINED = ((0, "write", 1, 1, 2), (1, "read", 1, 5, 6), (2, "write", 2, 3, 4))


def events(fields) -> list[dict]:
    """`fields` gives the fields for a time and a process."""
    return [
        {**line, "process": process, **fields(time, process)}
        for process, f, value, *times in JOINED
        for line, time in zip(op(f, None if f == "read" else value, value), times, strict=True)
    ]


def intervals(fields) -> list[dict]:
    """`fields` gives the fields for a call and a return."""
    return [
        {"client": process, "op": f, "value": value, **fields(call, end)} for process, f, value, call, end in JOINED
    ]


def second_write(**fields) -> list[dict]:
    """The intervals, with other fields in place of the second write's return."""
    return intervals(lambda call, end: {"start": call, **(fields if call == 3 else {"end": end})})


def check(tmp_path: Path, lines: list[dict], **fields: str):
    return check_history(write_lines(tmp_path / "h", lines), "register", fields=fields)


@pytest.mark.parametrize(
    ("seconds", "fraction", "mapped"),
    [
        ("time", "nanos", {}),
        ("ts_sec", "ts_nsec", {}),
        ("time", "usec", {}),
        ("seconds", "nanos", {"seconds": "time"}),
        ("sec", "nsec", {"nsec": "time"}),
    ],
)
def test_seconds_and_their_fraction_are_not_used_alone(tmp_path: Path, seconds, fraction, mapped):
    lines = events(lambda time, _: {seconds: UNIX_S + time // 5, fraction: time % 5 * 100 + time})
    with pytest.raises(HistoryError, match="seconds and their fraction"):
        check(tmp_path, lines, **mapped)


def test_a_second_clock_is_not_a_fraction(tmp_path: Path):
    assert check(tmp_path, events(lambda time, _: {"time": time, "mono_ns": (time - 1) % 2})).verdict == "invalid"


@pytest.mark.parametrize(
    "lines",
    [
        events(lambda time, process: {"time": (UNIX_S + time) * (10**9 if process == 2 else 10**3)}),
        intervals(lambda call, end: {"start": UNIX_S + call / 8, "end_ms": UNIX_S * 1000 + end * 125}),
    ],
)
def test_times_since_1970_must_have_one_unit(tmp_path: Path, lines):
    with pytest.raises(HistoryError, match="write all times in one unit"):
        check(tmp_path, lines)


def test_a_unit_at_one_end_of_an_interval_has_a_note(tmp_path: Path):
    result = check(tmp_path, intervals(lambda call, end: {"start": call, "end_us": end}))
    assert result.verdict == "invalid"
    assert "taken to have the same unit" in result.words()


def test_a_call_in_seconds_is_not_compared_with_a_return_in_milliseconds(tmp_path: Path):
    with pytest.raises(HistoryError, match="give both a unit"):
        check(tmp_path, intervals(lambda call, end: {"start": call, "end_ms": end * 1000}))


@pytest.mark.parametrize("clock", [lambda time: [time, 0], lambda time: {"a": time, "b": 1}])
def test_joined_logs_with_a_vector_clock_are_not_read_in_line_order(tmp_path: Path, clock):
    with pytest.raises(HistoryError, match="the field vc looks like a time"):
        check(tmp_path, events(lambda time, _: {"vc": clock(time)}))


def test_a_logged_read_is_not_a_marker(tmp_path: Path):
    with pytest.raises(HistoryError, match="line 5: type 'log'"):
        check(tmp_path, [*op("write", 1, 1), *op("read", None, 1), {"type": "log", "f": "read", "value": 7}])


@pytest.mark.parametrize("timeless", [(3, 4), (4,)])
def test_joined_logs_with_missing_times_are_unknown(tmp_path: Path, timeless):
    result = check(tmp_path, events(lambda time, _: {} if time in timeless else {"time": time}))
    assert result.verdict == "unknown"
    assert "give each line a time" in result.words()


@pytest.mark.parametrize(
    "notation",
    [lambda time: f"{time}.0000000001,0", lambda time: hex(time * 5), lambda time: f"01.03.2026 10:00:0{time}"],
)
def test_a_text_that_sorts_like_a_time_is_not_dropped(tmp_path: Path, notation):
    with pytest.raises(HistoryError, match="the field hlc looks like a time"):
        check(tmp_path, events(lambda time, _: {"hlc": notation(time)}))


@pytest.mark.parametrize(
    ("fields", "message"),
    [
        ({"acked_at": 4}, "its field acked_at looks like a time"),
        ({"latency": 1}, "give the operation the time of its response"),
        ({"type": "ok"}, "is ok but has no return"),
    ],
)
def test_an_operation_that_returned_is_not_indeterminate(tmp_path: Path, fields, message):
    with pytest.raises(HistoryError, match=message):
        check(tmp_path, second_write(**fields))


def test_an_operation_without_a_return_has_a_note(tmp_path: Path):
    result = check(tmp_path, second_write())
    assert result.verdict == "valid"
    assert "without a return are read as indeterminate" in result.words()


@pytest.mark.parametrize(
    ("timeout", "verdict"),
    [(5000, "invalid"), ("1s", "invalid"), (0.5, "invalid"), (True, "valid"), (1, "valid"), ("deadline", "valid")],
)
def test_a_time_limit_is_not_a_timeout(tmp_path: Path, timeout, verdict):
    assert check(tmp_path, second_write(end=4, timeout=timeout)).verdict == verdict


@pytest.mark.parametrize(
    "wrapped",
    [
        lambda line: {"event": line},
        lambda line: {"type": "log", "msg": json.dumps(line)},
        lambda line: {"type": "batch", "ops": [line]},
    ],
)
def test_a_line_that_wraps_an_operation_is_not_a_marker(tmp_path: Path, wrapped):
    with pytest.raises(HistoryError, match=r"line 5: .* holds operations"):
        check(tmp_path, [*op("write", 1, 1), *op("read", None, 1), *map(wrapped, op("read", None, 7))])


@pytest.mark.parametrize(
    "lines",
    [
        op("write", 2, 2, error="slow"),
        op("write", 2, "failed"),
        op("read", "x", 1),
        [{"type": "gauge", "value": 1}],
        intervals(lambda call, _: {"start": call, "deadline": call + 50}),
    ],
)
def test_no_message_spells_out_an_option_that_weakens_the_history(tmp_path: Path, lines):
    with pytest.raises(HistoryError, match="=NAME") as refusal:
        check(tmp_path, lines)
    assert not re.search("=(ignore|unknown|return)", str(refusal.value))


@pytest.mark.parametrize("write", [write_json_lines, lambda ops, file: write_edn(as_in_jepsen(ops), file)])
@pytest.mark.parametrize(
    ("sessions", "verdicts"),
    [
        ("[x:=1]\n---\n[x==1]\n---\n[x==?]\n", ["unknown", "valid"]),
        ("[x:=1]\n---\n[x==1]\n", ["unknown", "valid"]),
        ("[x:=1]\n---\n[x==1]\n[x==?]\n", ["invalid", "invalid"]),
    ],
)
def test_converted_sessions_get_no_real_time_order(tmp_path: Path, write, sessions, verdicts):
    path = tmp_path / "h"
    path.write_text(sessions)
    for _ in range(3):
        assert [
            check_history(path, "rw-register", options={"consistency_models": level}).verdict
            for level in ("strict-serializable", "strong-session-serializable")
        ] == verdicts
        operations = in_order(read_operations(path))
        with path.open("w") as file:
            write(operations, file)


@pytest.mark.parametrize(
    "lines",
    [
        intervals(lambda call, end: {"call": call, "return": end * 10**6}),
        intervals(lambda call, _: {"start": UNIX_S + call, "duration": 1000}),
        intervals(lambda call, _: {"start": call, "duration": 20, "client": int(call == 3)}),
    ],
)
def test_long_intervals_without_units_are_not_valid(tmp_path: Path, lines):
    result = check(tmp_path, lines)
    assert result.verdict == "unknown"
    assert "different units" in result.words()


@pytest.mark.parametrize(
    "lines",
    [
        intervals(lambda call, end: {"call_ns": call, "return_ns": end * 10**6}),
        intervals(lambda call, _: {"start_ms": call, "duration_ms": 1000}),
        intervals(lambda call, _: {"start": call, "duration": 20}),
        second_write(ok=False),
        second_write(end=2**63 - 1, ok=True),
    ],
)
def test_operations_may_be_long_or_never_return(tmp_path: Path, lines):
    assert check(tmp_path, lines).verdict == "valid"


@pytest.mark.parametrize(
    "lines",
    [
        second_write(ok=True),
        second_write(status="ok"),
        second_write(output={"Success": True}),
        second_write(result="OK", end=None),
        intervals(lambda call, end: {"start": call, **({} if call == 5 else {"end": end})}),
    ],
)
def test_an_answered_operation_needs_its_return(tmp_path: Path, lines):
    with pytest.raises(HistoryError, match="but has no return"):
        check(tmp_path, lines)


def test_a_time_deep_inside_a_field_is_not_dropped(tmp_path: Path):
    with pytest.raises(HistoryError, match=r"ctx\.origin\.when looks like a time"):
        check(tmp_path, events(lambda time, _: {"ctx": {"origin": {"when": time}}}))


@pytest.mark.parametrize("read", [None, 1])
def test_results_beside_the_micro_operations_are_not_dropped(tmp_path: Path, read):
    path = write_lines(
        tmp_path / "h",
        op("txn", [["w", "x", 1]], [["w", "x", 1]]),
        op("txn", [["r", "x", None]], [["r", "x", read]], reads={"x": 1}),
    )
    if read is None:
        with pytest.raises(HistoryError, match="the field reads is not read"):
            check_history(path, "rw-register")
    else:
        assert check_history(path, "rw-register").verdict == "valid"
