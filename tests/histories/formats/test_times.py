"""Times under any common name and in any common notation are used, and no time is dropped silently."""

import json
from datetime import UTC, datetime, timedelta, timezone
from pathlib import Path

import pytest
from foreign.history_files import write_lines

from fencepost import check_history
from fencepost.histories.errors import HistoryError
from fencepost.histories.formats.times import LOOK_AHEAD_EVENTS

START = datetime(2026, 3, 1, 10, tzinfo=UTC)
NOTATIONS = {
    "whole": lambda time: time,
    "seconds": lambda time: 1772359200 + time / 8,
    "mixed": lambda time: time // 2 if time % 2 == 0 else time / 2,
    "milliseconds": lambda time: 1772359200000 + time / 8,
    "text": lambda time: f"1772359200.{time:09d}",
    "iso": lambda time: (START + timedelta(seconds=time / 4)).isoformat(),
    "zones": lambda time: (START + timedelta(seconds=time)).astimezone(timezone(timedelta(hours=-time))).isoformat(),
    "nanoseconds": lambda time: f"2026-03-01T10:00:00.{time:09d}Z",
    "go": lambda time: f"2026-03-01 10:00:00.{time} +0100 CET m=+0.{time}",
    "logging": lambda time: f"2026-03-01 10:00:00,00{time}",
    "of day": lambda time: f"10:00:0{time}.5",
    "with unit": lambda time: f"{time * 0.4:.1f}s" if time > 2 else f"{time * 400}ms",
    "rust": lambda time: {"secs_since_epoch": 1772359200 + time // 4, "nanos_since_epoch": time % 4},
}
#: Process, function, call and return. In this order of lines, a read of 1 is correct; by the times it is stale.
JOINED = ((0, "write", 1, 2), (0, "read", 5, 6), (1, "write", 3, 4))


def values(read: int) -> tuple[int, ...]:
    return 1, read, 2


def events(read: int, fields) -> list[dict]:
    """Two clients' logs, one after the other. `fields` gives the fields for a time and a type."""
    return [
        {
            "process": process,
            "type": type_,
            "f": f,
            "value": None if (f, type_) == ("read", "invoke") else value,
            **fields(time, type_),
        }
        for (process, f, *times), value in zip(JOINED, values(read), strict=True)
        for time, type_ in zip(times, ("invoke", "ok"), strict=True)
    ]


def intervals(read: int, fields) -> list[dict]:
    return [
        {"client": process, "op": f, "value": value, **fields(call, end)}
        for (process, f, call, end), value in zip(JOINED, values(read), strict=True)
    ]


@pytest.fixture
def check(tmp_path: Path):
    return lambda lines, model="register", **options: check_history(
        write_lines(tmp_path / "h.jsonl", lines), model, **options
    )


@pytest.fixture
def verdicts(check):
    """The verdicts for a stale read and for a correct one."""
    return lambda layout, own, **options: [check(layout(read, own), **options).verdict for read in (1, 2)]


RIGHT = ["invalid", "valid"]


@pytest.mark.parametrize(
    "name",
    [
        "t",
        "ts",
        "t_ns",
        "ts_ns",
        "timestamp",
        "timestamp_ns",
        "nanos",
        "at",
        "Time",
        "timeMillis",
        "@timestamp",
        "wall",
        "when",
        "epoch_ms",
        "elapsed_us",
        "event-time",
        "UnixNano",
        "logged_at",
        "monotonic_ns",
        "timens",
    ],
)
def test_a_time_under_another_name_orders_the_events(verdicts, name):
    assert verdicts(events, lambda time, _: {name: time}) == RIGHT


@pytest.mark.parametrize("notation", NOTATIONS.values(), ids=NOTATIONS)
def test_every_notation_orders_events_and_intervals(verdicts, notation):
    assert verdicts(events, lambda time, _: {"time": notation(time)}) == RIGHT
    assert verdicts(events, lambda time, _: {"ts": notation(time)}) == RIGHT
    assert verdicts(intervals, lambda call, end: {"start": notation(call), "end": notation(end)}) == RIGHT


@pytest.mark.parametrize(
    ("call", "end"),
    [
        ("call_us", "return_us"),
        ("start_ns", "end_ns"),
        ("startedAt", "finishedAt"),
        ("invoke_ts", "complete_ts"),
        ("t0", "t1"),
        ("t_start", "t_end"),
        ("request_time", "response_time"),
        ("ts", "end_ts"),
    ],
)
def test_the_two_ends_under_other_names(verdicts, call, end):
    assert verdicts(intervals, lambda begun, ended: {call: begun, end: ended}) == RIGHT
    assert verdicts(events, lambda time, type_: {call if type_ == "invoke" else end: time}) == RIGHT


@pytest.mark.parametrize(
    "fields",
    [
        lambda call, end: {"start_ms": call, "end_us": end * 1_000},
        lambda call, end: {"start_us": call * 1_000, "end_ms": end},
        lambda call, _: {"start_ms": call, "latency_us": 1_500},
        lambda call, _: {"start": call, "duration": 1},
        lambda call, _: {"start": f"2026-03-01T10:00:0{call}Z", "took": "900ms"},
        lambda call, end: {"start": call, "end": end, "type": "ok"},
    ],
)
def test_intervals_with_two_units_a_duration_or_a_type(verdicts, fields):
    assert verdicts(intervals, fields) == RIGHT


def test_a_duration_does_not_end_an_operation_if_others_have_a_return(check):
    lines = intervals(1, lambda call, end: {"start_ms": call, "latency_ms": 1} | ({} if call == 3 else {"end_ms": end}))
    assert check(lines[::-1]).verdict == "valid"


def test_the_type_of_an_interval_is_its_outcome(check):
    def with_last(type_):
        return intervals(1, lambda call, end: {"start": call, "end": end, "type": type_ if call == 3 else "ok"})

    assert [check(with_last(type_)).verdict for type_ in ("ok", "fail", "info")] == ["invalid", "valid", "valid"]


@pytest.mark.parametrize(
    ("layout", "fields", "message"),
    [
        (events, lambda time, _: {"client_ts": time}, "add --field client_ts=time"),
        (events, lambda time, _: {"zeit": f"2026-03-01T10:00:0{time}Z"}, "add --field zeit=time"),
        (events, lambda time, _: {"seq": time}, "add --field seq=time"),
        (events, lambda time, _: {"secs": time // 4, "nanos": time % 4}, "the field secs looks like a time"),
        (events, lambda time, type_: {"ts": time} if type_ == "ok" else {}, "give each invocation and each completion"),
        (events, lambda time, _: {"t_ms" if time in (3, 4) else "t_us": time}, "add --field t_ms=time"),
        (events, lambda time, _: {"t": (time + 1) // 2}, "so it may not be a time"),
        (events, lambda time, type_: {"elapsed": 0 if type_ == "invoke" else time}, "is 0 in every invocation"),
        (events, lambda time, _: {"time": time if time < 5 else "2026-03-01T10:00:00Z"}, "write all times in one way"),
        (
            events,
            lambda time, _: {"time": f"2026-03-01T10:00:0{time}" + "Z" * (time < 5)},
            "write all times in one way",
        ),
        (events, lambda time, _: {"time": f"{(20 + time) % 24}:00:00"}, "midnight may lie between them"),
        (events, lambda time, _: {"time": "2026-02-30T10:00:00Z"}, "not a time"),
        (events, lambda time, _: {"time": time // 6, "t_ns": time}, "more exact time.*add --field t_ns=time"),
        (events, lambda time, _: {"index": time}, "add --field index=time"),
        (events, lambda time, _: {"meta": {"ts": time}}, "the field meta.ts looks like a time"),
        (events, lambda time, _: {"ts": f"Sunday 10:00:0{time}"}, "cannot be read as one"),
        (intervals, lambda call, end: {"call": call, "ret": end}, "--field ret=NAME, where NAME is return"),
        (intervals, lambda call, end: {"start": call, "acked_at": end}, "--field acked_at=NAME, where NAME is return"),
        (intervals, lambda call, end: {"queued_at": call, "end": end}, "add --field queued_at=call"),
        (intervals, lambda call, end: {"von": call, "bis": end}, "--field NAME=call --field NAME=return"),
        (intervals, lambda call, _: {"start": call, "latency_ms": 1}, "may have different units"),
    ],
)
def test_a_time_that_cannot_be_used_is_refused(check, layout, fields, message):
    with pytest.raises(HistoryError, match=message):
        check(layout(1, fields))


def test_of_two_times_the_one_with_more_values_is_used(verdicts):
    assert verdicts(events, lambda time, _: {"ts": time // 6, "mono": time}) == RIGHT


def test_intervals_may_be_edn(tmp_path: Path):
    for read, verdict in zip((1, 2), RIGHT, strict=True):
        (tmp_path / "h").write_text(
            "".join(
                "{{:process {client}, :f :{op}, :value {value}, :start-ns {call}, :end-ns {end}}}\n".format(**line)
                for line in intervals(read, lambda call, end: {"call": call, "end": end})
            )
        )
        assert check_history(tmp_path / "h", "register").verdict == verdict


def test_the_suggested_time_finds_the_violation(verdicts):
    assert verdicts(events, lambda time, _: {"seq": time}, fields={"seq": "time"}) == RIGHT


@pytest.mark.parametrize(
    "fields",
    [
        lambda time, type_: {"latency_ms": 7 - time} if type_ == "ok" else {},
        lambda time, _: {"timeout_ms": 7 - (time + 1) // 2},
        lambda time, _: {"seq": {5: 3, 6: 4, 3: 1, 4: 2}.get(time, time)},
        lambda time, _: {"index": {5: 3, 6: 4, 3: 1, 4: 2}.get(time, time)},
        lambda time, _: {"ns": "default"},
    ],
)
def test_other_fields_are_not_taken_for_times(verdicts, fields):
    assert verdicts(events, fields) == ["valid", "invalid"]


def test_the_most_exact_time_is_used_and_a_note_names_one_that_disagrees(check):
    result = check(events(1, lambda time, _: {"wall": f"10:00:0{9 - time}", "t_ns": time}))
    assert result.verdict == "invalid"
    assert '"t_ns" is used instead' in result.words()
    assert "the field wall looks like a time too" in result.words()


@pytest.mark.parametrize(
    ("notation", "shown"),
    [
        ("seconds", "called at 1772359200.625 s, returned at 1772359200.75 s "),
        ("iso", "called at 2026-03-01T10:00:01.25Z, returned at 2026-03-01T10:00:01.5Z "),
    ],
)
def test_a_counterexample_shows_times_as_they_were_written(check, notation, shown):
    result = check(events(1, lambda time, _: {"time": NOTATIONS[notation](time)}))
    assert shown in result.words()
    assert json.loads(json.dumps(result.data))["violations"][0]["operation"]["call"] > 1772359200 * 10**9


def test_staleness_is_in_the_unit_of_the_file(check):
    lines = events(1, lambda time, _: {"time": time / 4})
    assert [check(lines, "bounded-staleness", options={"staleness": bound}).verdict for bound in (0.2, 0.3, 1)] == [
        "invalid",
        "valid",
        "valid",
    ]


def test_a_first_fraction_beyond_the_look_ahead_is_refused(check):
    lines = [
        {"process": 0, "type": ("invoke", "ok")[time % 2], "f": "read", "time": time}
        for time in range(LOOK_AHEAD_EVENTS + 2)
    ]
    lines[-1]["time"] += 0.5
    with pytest.raises(HistoryError, match="have no time with a fraction"):
        check(lines)
