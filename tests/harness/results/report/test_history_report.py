"""The report for a history of any system: counterexample, partial orders, cycles and the nemesis."""

import base64
import gzip
import json
import re
from pathlib import Path
from typing import Any

import pytest
from suite.browser import opened
from suite.command_line import Command, in_process
from suite.locations import FORMAT_1

from fencepost import check_history
from fencepost.checkers.linearizability.models import Register
from fencepost.harness.results.report import history_report, linearization_report
from fencepost.harness.results.report.nemesis_spans import FaultSpan, fault_spans
from fencepost.histories.foreign.operations import HistoryOp

LINES = [
    ("invoke", 0, "write", 1, 1),
    ("invoke", 1, "write", 2, 3),
    ("info", "nemesis", "start-partition", "n1", 4),
    ("ok", 0, "write", 1, 5),
    ("ok", 1, "write", 2, 8),
    ("invoke", 2, "read", None, 9),
    ("ok", 2, "read", 1, 10),
    ("info", "nemesis", "stop-partition", None, 11),
    ("invoke", 2, "read", None, 12),
    ("ok", 2, "read", 2, 13),
]


@pytest.fixture
def command(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    return in_process(monkeypatch, capsys)


def _written(path: Path, lines: list[tuple[Any, ...]]) -> Path:
    path.write_text(
        "".join(
            json.dumps(dict(zip(("type", "process", "f", "value", "time"), line, strict=True))) + "\n" for line in lines
        )
    )
    return path


def _picture(page: Path) -> dict[str, Any]:
    packed = re.search(r'"packed":"([^"]+)"', page.read_text())
    assert packed is not None
    return json.loads(gzip.decompress(base64.b64decode(packed[1])))  # type: ignore[no-any-return]


@pytest.mark.needs("chromium")
def test_the_counterexample_and_the_order_before_it_are_shown(command: Command, tmp_path: Path) -> None:
    history, page = _written(tmp_path / "register.jsonl", LINES), tmp_path / "page.html"
    code, out, _ = command("check", history, "--model", "register", "--report", page)
    assert (code, out.splitlines()[-1]) == (1, f"report   {page}")
    data = _picture(page)
    (key,) = map(linearization_report.DrawnKey._make, data["keys"])
    assert key.orders == [[0, [[1, "2"], [0, "1"], [2, "1"]], [[3, "read 2 but the register holds 1"]], key.message]]
    assert data["faults"] == [[2, 7, "start-partition n1"]]
    drawing = _drawing(page)
    assert (drawing.count('class="point"'), drawing.count(">process ")) == (3, 3)
    assert "✕ read 2 but the register holds 1" in drawing
    assert "start-partition n1" in drawing


def _drawing(page: Path, fragment: str = "") -> str:
    document, console = opened(page.as_uri() + fragment, page.parent / "profile")
    assert console == []
    return document[document.index("<svg") : document.index("</svg>")]


def _two_keys(path: Path, writes: int) -> Path:
    """The key b has many writes, and then a read of markup. The key a is linearizable."""
    calls = [("write", "a", 7), *(("write", "b", value) for value in range(writes)), ("read", "b", "<img src=x>")]
    return _written(
        path,
        [
            (type_, 0, f, [key, None if (type_, f) == ("invoke", "read") else value], 0)
            for f, key, value in calls
            for type_ in ("invoke", "ok")
        ],
    )


@pytest.mark.soak
def test_it_opens_on_the_failing_key_and_draws_only_what_is_in_view(command: Command, tmp_path: Path) -> None:
    page = tmp_path / "page.html"
    command("check", _two_keys(tmp_path / "h", 5_000), "--model", "register", "--report", page)
    drawing = _drawing(page)
    assert all(text in drawing for text in ("write(4997)", "write(4999)", "&lt;img src=x&gt;"))
    assert drawing.count('class="bar') < 20
    assert "write(7)" in _drawing(page, "#key=1")


def test_a_shortened_page_keeps_the_end_of_the_order(
    command: Command, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(linearization_report, "MAX_OPERATIONS", 3)
    command("check", _two_keys(tmp_path / "h", 9), "--model", "register", "--report", tmp_path / "page.html")
    (key,) = map(linearization_report.DrawnKey._make, _picture(tmp_path / "page.html")["keys"])
    assert (key.orders[0][1], key.failing) == ([[0, "7"], [1, "8"]], 2)


def test_jepsens_two_lines_of_an_action_are_one_fault() -> None:
    actions = [("kill", None), ("kill", "n1"), ("start", None), ("start", "n1"), ("bump", 5)]
    lines = [HistoryOp(0, None, "info", "nemesis", f, value=value) for f, value in actions]
    assert fault_spans(enumerate(lines), False) == [FaultSpan(0, 2, "kill n1"), FaultSpan(4, 4, "bump 5")]


@pytest.mark.soak
def test_an_indeterminate_operation_has_a_bar(command: Command, tmp_path: Path) -> None:
    history = _written(
        tmp_path / "history.jsonl",
        [
            ("invoke", 0, "write", 1, 10),
            ("info", 0, "write", 1, 20),
            ("invoke", 1, "read", None, 30),
            ("ok", 1, "read", 1, 90),
        ],
    )
    command("check", history, "--model", "register", "--report", tmp_path / "page.html")
    assert 'class="bar info ordered"' in _drawing(tmp_path / "page.html")


def test_a_linearizable_history_is_drawn_without_a_violation(command: Command, tmp_path: Path) -> None:
    history, page = _written(tmp_path / "register.jsonl", LINES[:7]), tmp_path / "page.html"
    assert command("check", history, "--model", "register", "--report", page)[0] == 0
    data = _picture(page)
    (key,) = map(linearization_report.DrawnKey._make, data["keys"])
    assert key.orders == [[0, [[1, "2"], [0, "1"], [2, "1"]], [], None]]
    assert data["faults"] == [[2, None, "start-partition n1"]]


def test_transactions_have_their_cycle(command: Command, tmp_path: Path) -> None:
    history = _written(
        tmp_path / "txn.jsonl",
        [
            ("invoke", 0, "txn", [["append", "x", 1], ["r", "y", None]], 1),
            ("invoke", 1, "txn", [["append", "y", 1], ["r", "x", None]], 2),
            ("ok", 0, "txn", [["append", "x", 1], ["r", "y", []]], 5),
            ("ok", 1, "txn", [["append", "y", 1], ["r", "x", []]], 6),
            ("invoke", 0, "txn", [["r", "x", None], ["r", "y", None]], 8),
            ("ok", 0, "txn", [["r", "x", [1]], ["r", "y", [1]]], 9),
        ],
    )
    assert command("check", history, "--model", "list-append", "--report", tmp_path / "page.html")[0] == 1
    (violation,) = _picture(tmp_path / "page.html")["violations"]
    assert violation["rule"] == "G2-item"
    assert [(order["positions"], order["closed"]) for order in violation["orders"]] == [([0, 1], True)]


def _transactions(path: Path, transactions: list[list[list[Any]]]) -> Path:
    return _written(
        path,
        [
            (type_, process, "txn", steps, 2 * process + (type_ == "ok"))
            for process, steps in enumerate(transactions)
            for type_ in ("invoke", "ok")
        ],
    )


@pytest.mark.soak
def test_a_proof_by_cases_is_shown_whole_with_each_cycle(command: Command, tmp_path: Path) -> None:
    writes = [[["w", key, value], ["w", f"{key}{value}", 1]] for key in "xy" for value in (1, 2)]
    reads = [
        [["r", key, value], ["r", f"{other}1", 1], ["r", f"{other}2", 1]]
        for key, other in ("xy", "yx")
        for value in (1, 2)
    ]
    history, page = _transactions(tmp_path / "txn.jsonl", writes + reads), tmp_path / "page.html"
    code, out, _ = command(
        "check", history, "--model", "rw-register", "--option", "consistency_models=serializable", "--report", page
    )
    assert (code, out.count("a contradiction")) == (1, 4)
    (violation,) = _picture(page)["violations"]
    assert [(order["reason"], len(order["positions"]), order["closed"]) for order in violation["orders"]] == [
        (f"Case {number}", 4, True) for number in (1, 2, 3, 4)
    ]
    document, console = opened(page.as_uri(), tmp_path / "profile")
    assert console == []
    assert "falls under one of 4 cases" in document


def test_a_shortened_page_keeps_the_transactions_of_the_violation(
    command: Command, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(history_report, "MAX_BYTES", 2_000)
    history = _transactions(
        tmp_path / "txn.jsonl",
        [
            [["w", "x", 1], ["w", "y", 1]],
            *[[["w", "z", number]] for number in range(300)],
            [["r", "x", 1], ["w", "y", 2]],
            [["r", "y", 1], ["w", "x", 2]],
        ],
    )
    command(
        "check",
        history,
        "--model",
        "rw-register",
        "--option",
        "consistency_models=serializable",
        "--report",
        tmp_path / "page.html",
    )
    data = _picture(tmp_path / "page.html")
    assert len(data["operations"]) < 300
    assert [len(data["violations"][0][part]) for part in ("steps", "orders")] == [3, 1]


def test_check_writes_a_runs_report_to_the_given_path(command: Command, tmp_path: Path) -> None:
    run, page = FORMAT_1 / "kraft-1", tmp_path / "page.html"
    out = command("check", run, "--report", page)[1]
    assert ["report", str(page)] in map(str.split, out.splitlines())
    assert ("  checkers  " in out, "raft-elections" in out) == (True, False)
    assert _picture(page)["nodes"]


def test_standard_input_is_refused(command: Command, tmp_path: Path) -> None:
    code, _, err = command("check", "-", "--model", "list-append", "--report", tmp_path / "page.html")
    assert (code, "--report: standard input is read only once" in err) == (254, True)


class _Described(Register):
    def describe_operation(self, operation: Any) -> str:
        return operation.f.upper()

    def describe_state(self, state: Any) -> str:
        return f"value {state}"


def test_the_headline_has_the_reason_of_the_drawn_order(tmp_path: Path) -> None:
    lines = [("invoke", 0, "write", 3, 1), ("ok", 0, "write", 3, 2), ("invoke", 0, "write", 5, 3)]
    lines += [("invoke", 1, "read", None, 4), ("ok", 1, "read", 7, 5), ("ok", 0, "write", 5, 6)]
    check_history(_written(tmp_path / "h.jsonl", lines), _Described(), report=tmp_path / "page.html")
    (key,) = map(linearization_report.DrawnKey._make, _picture(tmp_path / "page.html")["keys"])
    assert (key.rows[0][3], key.orders[0][1][-1][1]) == ("WRITE", "value 5")
    assert [text[-7:] for text in (key.message, key.orders[1][3])] == ["holds 5", "holds 3"]
