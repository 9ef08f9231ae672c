"""The formats of isolation checkers. One history is written in each of them."""

import gzip
import io
import json
import struct
from pathlib import Path

import pytest

from fencepost import check_history
from fencepost.histories.errors import HistoryError
from fencepost.histories.formats import format_of, read_operations
from fencepost.histories.formats.in_order import in_order
from fencepost.histories.pairing import pair

#: The reader sees one of two writes. 0 is the initial state.
FRACTURED = [[[("w", 1, 5), ("w", 2, 6)]], [[("r", 1, 5), ("r", 2, 0)]]]
ATOMIC = [[[("r", 1, 5), ("r", 2, 6)]], [[("r", 1, 0)], [("w", 1, 5), ("w", 2, 6)]]]


def plume(sessions) -> bytes:
    return "".join(
        f"{f}({key},{value},{session},{10 * session + place})\n"
        for session, own in enumerate(sessions)
        for place, steps in enumerate(own)
        for f, key, value in steps
    ).encode()


def as_json(sessions, event, flag="committed"):
    return [[{"events": [event(*step) for step in steps], flag: True} for steps in own] for own in sessions]


def tagged(sessions) -> bytes:
    data = as_json(
        sessions, lambda f, key, value: {"Read" if f == "r" else "Write": {"variable": key, "version": value or None}}
    )
    return json.dumps({"params": {"id": 0}, "start": "2026-01-01T00:00:00Z", "data": data}, indent=2).encode()


def compact(sessions) -> bytes:
    return json.dumps([[], *as_json(sessions, lambda *step: step)]).encode()


def of_2019(sessions) -> bytes:
    return json.dumps(
        as_json(
            sessions,
            lambda f, key, value: {"write": f == "w", "variable": key, "value": value, "success": True},
            "success",
        ),
        indent=1,
    ).encode()


def text(sessions) -> bytes:
    return (
        "// a comment\n"
        + "---\n".join(
            " ".join(
                "[" + " ".join(f"x{key}{':=' if f == 'w' else '=='}{value or '?'}" for f, key, value in steps) + "]"
                for steps in own
            )
            + "\n"
            for own in sessions
        )
    ).encode()


def bincode(sessions) -> bytes:
    def listed(items):
        return struct.pack("<Q", len(items)) + b"".join(items)

    return (
        struct.pack("<5Q", 0, 2, 2, 1, 2)
        + listed([b"a"]) * 3
        + listed(
            [
                listed(
                    [
                        listed([struct.pack("<?QQ?", f == "w", key, value, True) for f, key, value in steps]) + b"\1"
                        for steps in own
                    ]
                )
                for own in sessions
            ]
        )
    )


def cobra(transactions) -> bytes:
    return b"".join(
        b"S"
        + struct.pack(">q", 1)
        + b"".join(
            b"W" + struct.pack(">3q", value, key, 9)
            if f == "w"
            else b"R" + struct.pack(">4q", *((1, value) if value else (0xBEBEEBEE,) * 2), key, 9)
            for f, key, value in steps
        )
        + b"C"
        + struct.pack(">q", 1)
        for steps in transactions
    )


def calls(content: bytes):
    return [(call.index, call.process, call.type, call.result) for call in pair(read_operations(io.BytesIO(content)))]


def check(path: Path, level: str = "read-atomic", **options):
    return check_history(path, "rw-register", options={"consistency_models": level}, **options)


@pytest.mark.parametrize(
    ("write", "name"),
    [
        (plume, "plume"),
        (tagged, "dbcop"),
        (compact, "dbcop"),
        (of_2019, "dbcop"),
        (text, "dbcop"),
        (bincode, "dbcop-bincode"),
    ],
)
@pytest.mark.parametrize("pack", [bytes, gzip.compress])
def test_each_format_is_detected_and_gives_the_right_verdicts(tmp_path, write, name, pack):
    path = tmp_path / "history"
    for sessions, verdict in ((FRACTURED, "invalid"), (ATOMIC, "valid")):
        path.write_bytes(pack(write(sessions)))
        assert (format_of(path), check(path).verdict) == (name, verdict)


@pytest.mark.parametrize(("sessions", "verdict"), [(FRACTURED, "invalid"), (ATOMIC, "valid")])
def test_folders_of_cobra_and_dbcop_are_read(tmp_path, sessions, verdict):
    (tmp_path / "history.bincode").write_bytes(bincode(sessions))
    assert check(tmp_path).verdict == verdict
    (tmp_path / "history.bincode").unlink()
    for number, own in enumerate([*sessions, []]):
        (tmp_path / f"T{number}.log").write_bytes(cobra(own))
    assert check(tmp_path).verdict == verdict


def test_the_order_of_sessions_in_the_file_is_not_real_time(tmp_path):
    path = tmp_path / "history.txt"
    path.write_bytes(plume(ATOMIC))
    strict = check(path, "strict-serializable")
    assert strict.verdict == "unknown"
    assert "real-time order was not checked" in strict.words()
    assert check(path, "strong-session-serializable").verdict == "valid"


def test_another_model_points_to_the_right_one(tmp_path):
    (tmp_path / "h").write_bytes(plume(ATOMIC))
    with pytest.raises(HistoryError, match="does not fit the model register; use --model rw-register"):
        check_history(tmp_path / "h", "register")


def test_the_order_within_a_session_counts(tmp_path):
    path = tmp_path / "history.txt"
    path.write_bytes(plume([[[("w", 1, 5)], [("r", 1, 0)]], [[("r", 1, 5)]]]))
    assert [check(path, level).verdict for level in ("read-atomic", "strong-session-read-atomic")] == [
        "valid",
        "invalid",
    ]


@pytest.mark.parametrize(
    "content",
    [
        b"w(1,5,0,7)\nr(1,5,1,9)\nw(2,6,0,7)\nw(3,1,1,-1)\n",
        b"# by hand\r\n\r\nW(1, 5, 0, 07)\r\n r(1,5,1,9)\r\nw(2,6,0,7)\r\nw(3,1,1,-1)",
        "w(1,5,0,7)\nr(1,5,1,9)\nw(2,6,0,7)\nw(3,1,1,-1)\n".encode("utf-16"),
    ],
)
def test_plume_joins_mixed_lines_and_keeps_its_numbers(content):
    assert calls(content) == [
        (7, 0, "ok", [["w", 1, 5], ["w", 2, 6]]),
        (9, 1, "ok", [["r", 1, 5]]),
        (10, 1, "fail", [["w", 3, 1]]),
    ]


def test_numbers_that_repeat_in_another_session_are_other_transactions():
    assert calls(b"w(1,5,0,7)\nr(1,5,1,7)\n") == [(0, 0, "ok", [["w", 1, 5]]), (1, 1, "ok", [["r", 1, 5]])]


def test_zero_is_the_initial_state_unless_it_is_written():
    assert calls(b"w(1,0,0,0)\nr(1,0,1,1)\nr(2,0,1,1)\n")[1][3] == [["r", 1, 0], ["r", 2, None]]


def test_what_did_not_succeed_in_dbcop_is_aborted():
    events = [
        {"write": is_write, "variable": 1, "value": value, "success": ok}
        for is_write, value, ok in ((True, 1, True), (True, 2, False), (False, 3, False))
    ]
    assert calls(json.dumps([[{"events": events, "success": True}]]).encode()) == [
        (0, 1, "ok", [["w", 1, 1]]),
        (1, 1, "fail", [["w", 1, 2]]),
    ]
    assert calls(b"[x:=1]! [x==1]\n") == [(0, 1, "fail", [["w", "x", 1]]), (1, 1, "ok", [["r", "x", 1]])]


def test_a_converted_history_has_invocations_without_results():
    assert [(op.index, op.value) for op in in_order(read_operations(io.BytesIO(b"r(1,5,0,7)\n")))] == [
        (0, [["r", 1, None]]),
        (1, [["r", 1, 5]]),
    ]


@pytest.mark.parametrize(
    ("content", "message"),
    [
        (b"w(1,5,0,0)\n" * 9_000 + b"w(1,5,0)\n", "line 9001: not r.key,value,session,transaction"),
        (b"w(1,5,0,0)\n" * 9_000 + b"w(1,\xff)\n", "line 9001: not UTF-8 text .invalid start byte at byte 4 "),
        (b"w(1,5,0,0)\nr(1,5,", "line 2: truncated"),
        (b"[x:=1]\n[x=1]\n", "line 2: not transactions as in dbcop"),
        (b'[[{"events": []}]]', 'session 1, transaction 1: it needs "events"'),
        (b'[[{"events": [["w", 1, null]], "committed": true}]]', "is not a Read or a Write"),
        (tagged(ATOMIC) * 2, "a second history"),
        (bincode(ATOMIC)[:-3], r"byte \d+: truncated"),
        (bincode(ATOMIC) + b"x", "something follows"),
        (cobra(ATOMIC[1])[:-9], "the last transaction has no commit"),
        (cobra(ATOMIC[1]) + b"W", "the record b'W' is not expected"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_damaged_files_are_refused(content, message):
    with pytest.raises(HistoryError, match=message):
        calls(content)
