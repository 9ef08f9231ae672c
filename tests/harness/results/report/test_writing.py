"""The report of a run: its picture, its page, and the page in a browser."""

import json
import re
import shutil
from html import unescape
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs

import pytest
from suite.browser import opened
from suite.command_line import Command, in_process
from suite.locations import FORMAT_1

from fencepost.harness.results.report import writing
from fencepost.harness.results.report.picture import explained_violations, picture
from fencepost.harness.results.report.writing import CheckedRun, report_page, stored_run, write_report
from fencepost.harness.results.runs.report import RunReport
from fencepost.harness.results.runs.report_json import report_from_data
from fencepost.histories.errors import HistoryError
from fencepost.histories.event import FAULT, INVOKE, OBSERVE, OK, Event
from fencepost.histories.header import Header

HOSTILE = "</script><script>document.title='taken'</script><img src=x onerror=\"document.title='taken'\">"
HEADER: dict[str, Any] = Header.of(
    {
        "format": 1,
        "mode": "zk",
        "brokers": [1, 2],
        "controllers": [],
        "zookeepers": [],
        "clients": [1001],
    }
)


def _zombie(key: str = "orders-0") -> list[Event]:
    """Controller 2 is paused, 1 takes over, 2 resumes, and broker 1 still accepts its request."""
    return [
        Event(0, 10, OBSERVE, "controller-claimed", node=2, value={}, epochs={"controller_epoch": 1}),
        Event(
            1,
            20,
            OBSERVE,
            "control-request",
            node=2,
            value={"request": "UpdateMetadata", "to": 1},
            epochs={"controller_epoch": 1},
        ),
        Event(
            2,
            30,
            OBSERVE,
            "leader-start",
            node=1,
            key=key,
            epochs={"leader_epoch": 0},
            value={"isr": [1, 2], "replicas": [1, 2], "high_watermark": 0, "epoch_start_offset": 0},
        ),
        Event(3, 35, INVOKE, "produce", process=0, key=key, value={"records": ["p0-0"], "acks": -1}),
        Event(4, 38, OK, "produce", process=0, key=key, value={"records": ["p0-0"], "base_offset": 0}),
        Event(5, 40, FAULT, "pause", node=2, value={"nodes": [2], "duration_us": 50, "fault": 0}),
        Event(6, 40, OBSERVE, "node-paused", node=2),
        Event(7, 60, OBSERVE, "controller-claimed", node=1, value={}, epochs={"controller_epoch": 2}),
        Event(8, 90, OBSERVE, "node-resumed", node=2),
        Event(
            9,
            91,
            OBSERVE,
            "control-request",
            node=2,
            value={"request": "LeaderAndIsr", "to": 1},
            epochs={"controller_epoch": 1},
        ),
        Event(
            10,
            95,
            OBSERVE,
            "request-accepted",
            node=1,
            value={"request": "LeaderAndIsr", "from": 2},
            epochs={"controller_epoch": 1},
        ),
    ]


def _results(key: str | None = None) -> RunReport:
    return report_from_data(
        {
            "verdict": "invalid",
            "mode": "zk",
            "seed": 1,
            "violations": [
                {
                    "rule": "EpochFencing",
                    "checker": "epoch-fencing",
                    "message": f"node 1 obeyed node 2 {key}",
                    "time_us": 95,
                    "node": 1,
                    "key": None,
                    "events": [7, 10],
                }
            ],
        },
        "results.json",
    )


@pytest.fixture
def command(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    return in_process(monkeypatch, capsys)


def test_lanes_show_each_nodes_own_view() -> None:
    data = picture(HEADER, _zombie(), [])
    one, two = data["nodes"]
    assert one["roles"] == [[20, 60, "follows", 1], [60, 95, "leads", 2]]
    assert two["roles"] == [[10, 95, "leads", 1]]
    assert (one["conditions"], two["conditions"]) == ([], [[40, 90, "paused"]])
    (partition,) = data["partitions"]
    assert (partition["roles"], partition["isr"]) == ([[30, 95, "leads", 0, 1]], [[30, [1, 2]]])
    assert data["operations"] == [[0, 3, 4]]
    assert data["faults"] == [[40, 90, "broker 2 was paused (a GC pause) at 0.000 s, for less than 1 ms", 5]]


def test_the_messages_are_inferred_from_pairs_of_events() -> None:
    assert picture(HEADER, _zombie(), [])["arrows"] == [(9, 10)]


def test_results_without_steps_get_those_of_the_history_and_a_panel() -> None:
    (violation,) = explained_violations(HEADER, _zombie(), _results().violations)
    assert any(" accepted LeaderAndIsr from broker 2" in step["words"] for step in violation["steps"])
    (panel,) = violation["panels"]
    assert {name: cells[-1] for name, cells in panel["rows"]} == {
        "broker 1": ("controller in epoch 2; obeys broker 2 in epoch 1", "wrong"),
        "broker 2": ("controller in epoch 1, but replaced", "wrong"),
    }


def test_a_history_that_is_too_long_is_cut_to_what_matters(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    run = CheckedRun(tmp_path / "run", _results(), HEADER, _zombie())
    assert "left out here" not in report_page(run)
    monkeypatch.setattr(writing, "MAX_BYTES", 1)
    assert "10 events of 11 are left out" in report_page(run)


@pytest.mark.parametrize("name", sorted(path.name for path in FORMAT_1.iterdir() if path.is_dir()))
def test_a_stored_run_of_an_earlier_version_is_drawn(name: str, command: Command, tmp_path: Path) -> None:
    shutil.copytree(FORMAT_1 / name, tmp_path / name)
    code, out, err = command("report", tmp_path / name)
    assert (code, out, err) == (0, f"report   {tmp_path / name / 'report.html'}\n", "")
    assert (tmp_path / name / "report.html").stat().st_size < 3_000_000


def test_a_missing_or_malformed_run_gives_a_one_line_error(command: Command, tmp_path: Path) -> None:
    run = tmp_path / "run"
    code, _, err = command("report", run)
    assert (code, err.count("\n"), "no such run directory" in err) == (254, 1, True)
    shutil.copytree(next(path for path in FORMAT_1.iterdir() if path.is_dir()), run)
    history = run / "history.jsonl"
    header, *lines = history.read_text().splitlines(keepends=True)
    history.write_text("".join([header, *lines[:40]]))
    assert command("report", run)[0] == 0
    history.write_text("".join([header, *lines[:40], lines[40][:30]]))
    code, _, err = command("report", run)
    assert (code, err.count("\n"), "torn" in err) == (254, 1, True)
    foreign = {"index": 0, "time_us": 1, "type": "observe", "f": "raft-state", "node": 1}
    history.write_text(header + json.dumps(foreign) + "\n")
    code, _, err = command("report", run)
    assert (code, err.count("\n"), "cannot be drawn" in err) == (254, 1, True)


def test_an_unwritable_page_is_reported(command: Command, tmp_path: Path) -> None:
    code, _, err = command("report", FORMAT_1 / "kraft-1", "-o", tmp_path / "missing" / "page.html")
    assert (code, "the report cannot be written: No such file" in err) == (255, True)


@pytest.mark.needs("chromium")
def test_a_browser_opens_it_at_the_violation_and_shows_hostile_names_as_text(tmp_path: Path) -> None:
    key = f"{HOSTILE}-0"
    run = CheckedRun(tmp_path, _results(key), Header.of({**HEADER, "mode": HOSTILE}), _zombie(key), [HOSTILE])
    path = write_report(run)
    document, console = opened(path.as_uri(), tmp_path / "profile")
    assert console == []
    assert "<img" not in document
    assert "<title>EpochFencing in " in document
    assert f"node 1 obeyed node 2 {key}" in unescape(document)
    assert "A node refuses a request with a stale epoch" in document
    link = re.search(r'href="#([^"]+)"', document)
    assert link is not None
    shown = {name: float(value) for name, (value,) in parse_qs(unescape(link[1])).items()}
    assert shown["event"] == 10
    assert shown["from"] < 95 < shown["to"]


@pytest.mark.soak
def test_a_link_restores_its_event_and_time_range(tmp_path: Path) -> None:
    page = write_report(CheckedRun(tmp_path, _results(), HEADER, _zombie()))
    document, console = opened(f"{page.as_uri()}#violation=0&from=20&to=70&event=7", tmp_path / "profile")
    assert console == []
    assert "<h2>controller-claimed</h2>" in document
    assert "violation=0&amp;from=20&amp;to=70&amp;event=7" in document


@pytest.mark.soak
def test_the_violating_event_is_in_the_window_once_it_is_open(tmp_path: Path) -> None:
    """Its mark is a red square of 16 pixels, in the picture as well as in the words above."""
    page = write_report(CheckedRun(tmp_path, _results(), HEADER, _zombie()))
    opened(page.as_uri(), tmp_path / "profile", tmp_path / "page.png")
    window = pytest.importorskip("PIL.Image").open(tmp_path / "page.png").convert("RGB")
    red = [
        (x, y)
        for y in range(0, window.height, 4)
        for x in range(180, window.width, 2)
        if all(window.getpixel((x + along, y)) == (179, 38, 30) for along in (0, 2, 4, 6))
    ]
    assert red, "no mark is in the picture"


@pytest.mark.soak
def test_the_shrunk_run_comes_first_and_the_original_on_demand(tmp_path: Path) -> None:
    original, shrunk = tmp_path / "zk-1", tmp_path / "zk-1-shrunk"
    for path in (original, shrunk):
        shutil.copytree(FORMAT_1 / "zk-1", path)
    results = json.loads((shrunk / "results.json").read_text())
    (shrunk / "results.json").write_text(json.dumps({**results, "shrunk_from": results["digest"]}))
    for path in (original, shrunk):
        page = report_page(stored_run(path))
        assert page.index('"name":"Shrunk run"') < page.index('"name":"Original run"')
    assert "shrinking changed" not in page
    (shrunk / "results.json").write_text(json.dumps({**results, "shrunk_from": results["digest"], "seed": 3}))
    assert report_page(stored_run(shrunk)).count("seed 3 (shrinking changed it from 1)") == 1
    (shrunk / "results.json").write_text(json.dumps({**results, "shrunk_from": "another run's"}))
    assert "Shrunk run" not in report_page(stored_run(original))


def test_a_malformed_event_is_reported(tmp_path: Path) -> None:
    events = [Event(0, 1, OBSERVE, "controller-claimed", node=1)]
    with pytest.raises(HistoryError, match="cannot be drawn"):
        report_page(CheckedRun(tmp_path, _results(), HEADER, events))


def test_a_failure_has_its_report_beside_it_and_says_so(command: Command, tmp_path: Path) -> None:
    code, out, _ = command("run", "--schedule", "zombie-controller", "--bug", "ZOMBIE-CTRL", "--store", tmp_path)
    (page,) = tmp_path.glob("*/report.html")
    assert (code, f"  report   {page}\n" in out) == (1, True)
    code, out, _ = command("run", "--schedule", "kip-101", "--store", tmp_path)
    assert (code, "  report   " in out) == (0, False)
