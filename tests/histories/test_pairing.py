"""Tests how completions are matched to invocations, the resulting intervals, and the errors."""

import pytest

from fencepost.histories.errors import HistoryError
from fencepost.histories.foreign.operations import NEMESIS, HistoryOp, IntervalOp
from fencepost.histories.pairing import Call, pair


def op(
    line: int, type_: str, process: object, f: str = "read", value: object = None, time: int | None = None
) -> HistoryOp:
    """Return a line of a history. Its index is its line number minus one."""
    return HistoryOp(line - 1, time, type_, process, f, value=value, line=line)


def times(calls: list[Call]) -> list[tuple[int, int | None]]:
    """Return the start and end of each call, in the history's own times."""
    return [(call.clock.time(call.call), None if call.ret is None else call.clock.time(call.ret)) for call in calls]


def test_a_completion_belongs_to_its_process() -> None:
    calls = pair([op(1, "invoke", 0, "write", 3), op(2, "invoke", 1), op(3, "ok", 0, "write", 3), op(4, "ok", 1)])
    assert [(call.process, call.call, call.ret, call.f) for call in calls] == [(0, 0, 2, "write"), (1, 1, 3, "read")]


def test_intervals_are_times_where_every_line_has_one() -> None:
    calls = pair([op(1, "invoke", 0, time=70), op(2, "ok", 0, time=90)])
    assert (calls[0].call, calls[0].ret) == (70, 90)


def test_a_line_without_a_time_follows_the_lines_before_it() -> None:
    notes: list[str] = []
    calls = pair(
        [
            op(1, "invoke", 0, time=70),
            op(2, "invoke", 1, time=80),
            op(3, "ok", 0),
            op(4, "invoke", 2, time=90),
            op(5, "ok", 1, time=95),
        ],
        notes=notes,
    )
    assert times(calls) == [(70, 80), (80, 95), (90, None)]
    assert notes == ["line 3 has no time: assumed to follow the previous lines"]


def test_lines_without_a_process_are_paired_by_what_they_do() -> None:
    notes: list[str] = []
    lines = [
        op(1, "invoke", None),
        op(2, "invoke", None, "write", 3),
        op(3, "invoke", None, "write", 4),
        op(4, "ok", None, "write", 4),
        op(5, "ok", None, "read", 4),
        op(6, "ok", None, "write", 3),
    ]
    assert [(call.process, call.f, call.ret) for call in pair(lines, notes=notes)] == [
        ("operation 0", "read", 4),
        ("operation 1", "write", 5),
        ("operation 2", "write", 3),
    ]
    assert notes[0] == "lines name no process: each operation is treated as a separate process"
    with pytest.raises(HistoryError, match="line 3: ok of read, of which 2 are open: give each line a process"):
        pair([op(1, "invoke", None), op(2, "invoke", None), op(3, "ok", None, value=3)])
    assert [call.process for call in pair([*lines[:1], lines[4]])] == [None]


def test_lines_of_one_time_follow_each_other() -> None:
    notes: list[str] = []
    first, second, other = pair(
        [
            op(1, "invoke", 0, time=3),
            op(2, "ok", 0, time=5),
            op(3, "invoke", 0, time=5),
            op(4, "invoke", 1, time=5),
            op(5, "ok", 0, time=5),
            op(6, "ok", 1, time=9),
        ],
        notes=notes,
    )
    assert first.ret is not None
    assert second.ret is not None
    assert first.ret < second.call == other.call <= second.ret
    assert [second.clock.time(moment) for moment in (first.call, first.ret, second.call, second.ret)] == [3, 5, 5, 5]
    assert notes == ["lines with the same time are read in file order"]


def test_lines_in_no_order_overlap_where_their_times_are_the_same() -> None:
    """The file is a concatenation of one file per client."""
    notes: list[str] = []
    lines = [
        op(1, "invoke", 0, time=1),
        op(2, "ok", 0, time=5),
        op(3, "invoke", 0, time=5),
        op(4, "ok", 0, time=9),
        op(5, "invoke", 1, time=5),
        op(6, "ok", 1, time=7),
        op(7, "invoke", 2, time=2),
        op(8, "ok", 2, time=5),
    ]
    by_line = {call.line: call for call in pair(lines, notes=notes)}
    first, second, other, last = (by_line[line] for line in (1, 3, 5, 7))
    assert first.ret is not None
    assert last.ret is not None
    assert first.ret < second.call
    assert other.call <= first.ret
    assert second.call <= last.ret
    assert notes == [
        "the lines are not sorted by time: operations with the same time overlap, unless they belong to one process"
    ]


def test_lines_that_hold_whole_operations_have_no_order() -> None:
    lines = [
        IntervalOp(*op(line, type_, process, time=time))
        for line, type_, process, time in ((1, "invoke", 0, 3), (1, "ok", 0, 5), (2, "invoke", 1, 5), (2, "ok", 1, 7))
    ]
    notes: list[str] = []
    assert [(call.call, call.ret) for call in pair(lines, notes=notes)] == [(3, 5), (5, 7)]
    assert notes == []


@pytest.mark.parametrize("time", [-1, 0, 7])
def test_equal_times_on_all_lines_are_ignored(time: int) -> None:
    lines = [op(1, "invoke", 0, time=time), op(2, "ok", 0, time=time), op(3, "invoke", 0, time=time)]
    assert [(call.call, call.ret) for call in pair(lines)] == [(0, 1), (2, None)]
    passing = [*lines, op(4, "ok", 0, time=time + 1)]
    assert times(pair(passing)) == [(time, time), (time, time + 1)]


def test_info_and_what_is_open_at_the_end_never_returned() -> None:
    calls = pair([op(1, "invoke", 0), op(2, "info", 0), op(3, "invoke", 1)])
    assert [(call.type, call.ret, call.completion_index) for call in calls] == [("info", None, 1), ("info", None, None)]


def test_a_failed_operation_keeps_its_interval_and_its_error() -> None:
    calls = pair([op(1, "invoke", 0), op(2, "fail", 0)._replace(error="refused")])
    assert (calls[0].type, calls[0].ret, calls[0].error) == ("fail", 1, "refused")


def test_calls_come_in_the_order_of_their_invocations_times() -> None:
    calls = pair([op(1, "invoke", 0, time=9), op(2, "invoke", 1, time=5)])
    assert [call.process for call in calls] == [1, 0]


def test_the_nemesis_is_left_out() -> None:
    notes: list[str] = []
    assert pair([op(1, "info", NEMESIS, "kill"), op(2, "info", NEMESIS, "kill")], notes=notes) == []
    assert notes == ["2 lines of the nemesis skipped"]


def test_a_process_goes_on_after_info() -> None:
    assert [call.type for call in pair([op(1, "invoke", 0), op(2, "info", 0), op(3, "invoke", 0), op(4, "ok", 0)])] == [
        "info",
        "ok",
    ]


def test_keys_and_other_fields_come_from_either_line() -> None:
    invoke = op(1, "invoke", 0)._replace(extra={"expected_version": 3})
    complete = op(2, "ok", 0, value="x")._replace(key="/a", extra={"version": 4})
    (call,) = pair([invoke, complete])
    assert call == Call(0, 1, "ok", 0, "read", "/a", None, "x", None, {"expected_version": 3}, {"version": 4}, 0, 1, 1)


@pytest.mark.parametrize(
    ("lines", "message"),
    [
        (
            [op(1, "ok", 3)],
            "h.edn line 1: ok of read by process 3, which has nothing open; each completion needs an invoke before it",
        ),
        (
            [op(1, "invoke", 3), op(2, "ok", 3), op(3, "info", 3)],
            "h.edn line 3: info of read by process 3, which has nothing open; "
            "each completion needs an invoke before it",
        ),
        (
            [op(1, "invoke", 3), op(2, "invoke", 3, "write")],
            "h.edn line 2: process 3 invokes write while its read of line 1 is open; "
            "a process does one thing at a time",
        ),
        (
            [op(1, "invoke", 3), op(2, "ok", 3, "write")],
            "h.edn line 2: ok of write by process 3, whose open operation is the read of line 1",
        ),
        (
            [op(1, "invoke", 3, time=9), op(2, "ok", 3, time=8)],
            "h.edn line 2: process 3 completed read at time 8, before its invocation at 9 (line 1)",
        ),
        ([op(1, "maybe", 3)], "h.edn line 1: type 'maybe' must be one of invoke, ok, fail, info"),
    ],
)
def test_what_cannot_be_paired_is_rejected_with_its_line(lines: list[HistoryOp], message: str) -> None:
    with pytest.raises(HistoryError) as refusal:
        pair(lines, "h.edn")
    assert str(refusal.value) == message
