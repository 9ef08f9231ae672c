"""The debugger and the explanation of a run that has only its history and its logs."""

import shutil
from contextlib import nullcontext
from pathlib import Path

import pytest
from suite.locations import FORMAT_1

from fencepost.harness.results.analysis.causes import Causes
from fencepost.harness.results.analysis.causes.quotes import quotes, statement_counts
from fencepost.harness.results.debugger.recorded_run import RecordedRun
from fencepost.harness.results.debugger.session import Session
from fencepost.harness.results.runs.server_logs import merged_lines, stored_lines
from fencepost.harness.results.violations.explanation import ExplanationStep, LogLine
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.harness.runtime.progress_listener import NO_PROGRESS
from fencepost.harness.runtime.text.printer import Printer
from fencepost.histories.errors import InputError
from fencepost.histories.header import Header
from fencepost.histories.store import store_logs, store_replay_logs

HEADER = Header(mode="kraft", target="kafka", virtual_time=True, brokers=[1, 2], controllers=[101], clients=[1001])


def test_logs_are_merged_by_time_with_their_stack_traces() -> None:
    logs = {
        "1.log": "[-0.550 s] INFO starting\n[2.000 s] ERROR failed\n\tat A.b(A.java:1)\n",
        "1001.log": "[1.001 s] WARN slow\n",
        "65004.log": "[0.000 s] a tool of Fencepost\n",
        "2.log": "[2026-01-05 10:00:00,123] INFO in real time\n",
        "1.threads": "[0.000 s] main\n",
    }
    assert merged_lines(HEADER, logs) == [
        LogLine(-550_000, 1, "INFO starting"),
        LogLine(1_001_000, 1001, "WARN slow"),
        LogLine(2_000_000, 1, "ERROR failed\n\tat A.b(A.java:1)"),
    ]


def test_a_replays_logs_are_shown_only_if_its_history_was_the_same(tmp_path: Path) -> None:
    store_logs(tmp_path, {"1.log": "[1.000 s] INFO stored\n"})
    store_replay_logs(tmp_path, {"2.log": "[1.000 s] DEBUG earlier\n"}, "same")
    (mine := tmp_path / "logs" / "replay" / "notes.txt").write_text("mine")
    store_replay_logs(tmp_path, {"1.log": "[1.000 s] DEBUG closer\n"}, "same")
    assert [line.text for line in stored_lines(tmp_path, HEADER, "same")] == ["DEBUG closer"]
    assert [line.text for line in stored_lines(tmp_path, HEADER, "other")] == ["INFO stored"]
    assert mine.read_text() == "mine"


def test_only_lines_near_a_step_that_name_the_subject_are_quoted() -> None:
    causes = Causes(HEADER, [])
    scope = causes.scope(ReportedViolation("NoAckedRecordLost", "", "", 9_000_000, key="orders-1"))
    lines = [
        LogLine(1_000_000, 1, "INFO orders-1 long before"),
        *(LogLine(3_000_000, node, f"INFO [Broker id={node}] Removed fetcher for orders-1") for node in (1, 2)),
        LogLine(3_000_000, 2, "WARN orders-10 is another partition"),
        LogLine(3_001_000, 2, "INFO Skipped orders-1"),
    ]
    steps = [ExplanationStep(3_000_000, 1, "event", "", [], [], 0, None)]
    quoted = quotes(lines, statement_counts(lines), scope, steps, causes.history_index.names)
    assert [(one.step, one.who, one.text[-20:]) for one in quoted] == [
        (1, "broker 1", "fetcher for orders-1"),
        (1, "broker 2", "NFO Skipped orders-1"),
    ]


@pytest.fixture(scope="module")
def recorded(tmp_path_factory: pytest.TempPathFactory) -> RecordedRun:
    """A run of the model, read as if nothing but its history were known."""
    directory = shutil.copytree(FORMAT_1 / "kraft-1", tmp_path_factory.mktemp("store") / "kraft-1")
    return RecordedRun(directory, NO_PROGRESS)


def answer(run: RecordedRun, capsys: pytest.CaptureFixture[str], *lines: str) -> str:
    session = Session(run, Printer(), lambda: nullcontext(NO_PROGRESS))
    for line in ("goto end", *lines):
        capsys.readouterr()
        session.execute(line)
    return capsys.readouterr().out


def test_show_prints_only_what_was_asked_for(recorded: RecordedRun, capsys: pytest.CaptureFixture[str]) -> None:
    cluster, node, partition = (answer(recorded, capsys, f"show {name}") for name in ("", "broker 1", "orders-0"))
    assert ("broker 1" in cluster, "orders-0" in cluster) == (True, True)
    assert (node.startswith("broker 1"), "controller 101" in node) == (True, False)
    assert (partition.startswith("orders-0  committed: leader"), "controller" in partition) == (True, False)
    with pytest.raises(InputError, match="no such node, partition, group or transactional id"):
        answer(recorded, capsys, "show order-0")


def test_the_metadata_and_its_changes_come_from_the_history(
    recorded: RecordedRun, capsys: pytest.CaptureFixture[str]
) -> None:
    assert answer(recorded, capsys, "metadata orders-0").startswith("  orders-0  leader")
    assert "the creation of the topic orders" in answer(recorded, capsys, "log creation orders")
    assert "orders-0  none -> leader" in answer(recorded, capsys, "diff start orders-0")
