"""The report for a history of any system: counterexample, partial orders, cycles and the nemesis."""

import base64
import gzip
import json
import re
from pathlib import Path
from typing import Any

import pytest
from browser import opened
from command_line import Command, in_process
from locations import FORMAT_1
from matplotlib.image import imread

from fencepost.harness.results.report import history_report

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


def test_the_counterexample_and_the_order_before_it_are_shown(command: Command, tmp_path: Path) -> None:
    history, page = _written(tmp_path / "register.jsonl", LINES), tmp_path / "page.html"
    code, out, _ = command("check", history, "--model", "register", "--report", page)
    assert (code, out.splitlines()[-1]) == (1, f"report   {page}")
    data = _picture(page)
    (violation,) = data["violations"]
    assert violation["events"] == [9, 8]
    (order,) = violation["orders"]
    assert (order["positions"], order["points"], order["closed"]) == ([1, 0, 5], [3, 3, 9], False)
    assert "read 2 but the register holds 1" in order["reason"]
    assert data["faults"] == [[4, 11, "start-partition n1", 2]]
    document, console = opened(page.as_uri(), tmp_path / "profile")
    assert console == []
    assert "3 operations in order, then: read 2 but the register holds 1" in document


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
    opened((tmp_path / "page.html").as_uri(), tmp_path / "profile", tmp_path / "page.png")
    red, green, blue = imread(tmp_path / "page.png").transpose(2, 0, 1)[:3]
    is_purple = (red > green + 0.15) & (blue > green + 0.1)
    assert is_purple.sum(axis=1).max() > 200, "wider than the legend's sample"


def test_a_linearizable_history_is_drawn_without_a_violation(command: Command, tmp_path: Path) -> None:
    history, page = _written(tmp_path / "register.jsonl", LINES[:7]), tmp_path / "page.html"
    assert command("check", history, "--model", "register", "--report", page)[0] == 0
    data = _picture(page)
    assert (data["violations"], data["operations"]) == ([], [["0", 0, 3], ["1", 1, 4], ["2", 5, 6]])
    assert data["faults"] == [[4, 10, "start-partition n1", 2]]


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
    code, _, err = command("check", "-", "--model", "register", "--report", tmp_path / "page.html")
    assert (code, "--report: standard input is read only once" in err) == (254, True)
