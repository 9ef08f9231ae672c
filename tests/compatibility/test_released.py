"""Released interfaces keep working: files of format 1 can be read, and no documented name, option or field disappears.

`format_1/` holds files as Fencepost 0.1.0 wrote them: a run directory of each mode, a soak log, campaign summaries and
a schedule. They must never be changed.
"""

import json
import re
import shutil
from pathlib import Path

import pytest
from inventory import MODULES, documented, inventory, missing, recorded
from programs.skipped_waits import needs_skipping
from suite.command_line import Command, in_process
from suite.locations import FORMAT_1, ROOT

from fencepost.harness.results.runs.loading import stored_report
from fencepost.harness.results.runs.replay import stored_spec
from fencepost.harness.search import soak as soaks
from fencepost.histories.history import read_history
from fencepost.histories.store import read_json

RUNS = sorted(path.name for path in FORMAT_1.iterdir() if path.is_dir())


@pytest.fixture
def command(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    """The command, in a folder with a copy of the files."""
    shutil.copytree(FORMAT_1, tmp_path / "store")
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capsys)


@pytest.mark.parametrize("name", RUNS)
def test_a_stored_run_can_be_read(name: str) -> None:
    directory = FORMAT_1 / name
    spec, report = stored_spec(directory), stored_report(directory)
    history = read_history(directory / "history.jsonl")
    assert (spec.mode, history.header["mode"]) == (name.partition("-")[0],) * 2
    assert (history.finished, history.notes, history.digest) == (True, [], report.digest)
    assert len(history.events) == report.events
    assert len(spec.workload or ()) == 14


@pytest.mark.parametrize("name", RUNS)
def test_a_stored_run_can_be_checked_replayed_and_converted(command: Command, name: str) -> None:
    code, out, _ = command("check", f"store/{name}", "--json")
    assert (code, json.loads(out)["verdict"]) == (1, stored_report(FORMAT_1 / name).verdict)
    assert not [note for checker in json.loads(out)["checkers"] for note in checker["notes"] if "Error" in note]
    # The model may have changed since: then the stored run is shown, and the code is 2.
    code, out, _ = command("replay", f"store/{name}")
    assert (code, "identical" in out) == (0, True) or (code, "stored   INVALID" in out) == (2, True)
    code, out, _ = command("replay", f"store/{name}", "--at", "violation")
    assert (code, "broker 1 " in out) == (0, True)
    assert command("convert", f"store/{name}", "--to", "jsonl")[0] == 0


def test_a_schedule_opens(command: Command) -> None:
    # The second has a power loss of the only replica, during which the generated clients write.
    for schedule, verdict in (("store/schedule.json", "VALID"), ("store/kraft-1/spec.json", "INVALID")):
        _, out, err = command("run", "--seed", 1, "--duration", "2s", "--schedule", schedule)
        assert out.startswith(verdict), err


def test_a_soak_log_can_be_resumed() -> None:
    ledger = soaks.read_ledger(FORMAT_1 / "soak.jsonl")
    assert [(batch.mode, batch.first, batch.seeds) for batch in ledger.batches] == [
        ("kraft", 100_000, 1),
        ("zk", 100_000, 1),
    ]
    assert (soaks.next_seed(ledger, "kraft"), ledger.torn) == (100_001, None)


def test_campaigns_summaries_open() -> None:
    summaries = [read_json(path) for path in sorted(FORMAT_1.glob("campaign-*.json"))]
    assert [[seed["verdict"] for seed in summary["seeds"]] for summary in summaries] == [["valid"], ["valid"]]
    assert [summary.get("format", 1) for summary in summaries] == [1, 1]


@pytest.mark.parametrize(
    "part",
    [
        "",
        pytest.param("slow", marks=[pytest.mark.soak, needs_skipping]),
        pytest.param("real", marks=[pytest.mark.conformance, pytest.mark.needs("namespaces")]),
    ],
)
@pytest.mark.explains
def test_nothing_that_was_released_is_missing_and_all_is_recorded(part: str) -> None:
    released = recorded(present := inventory(part))
    assert missing(released, present) == [], "these are released, and must keep working"
    command = f"python tests/support/inventory.py {part}".strip()
    assert missing(documented(present), released) == [], f"the manual shows these too; record them with `{command}`"


def test_the_manual_lists_the_public_modules_and_imports_only_their_names() -> None:
    listed = (ROOT / "docs/reference/compatibility.md").read_text("utf-8")
    assert [name for module, names in MODULES.items() for name in (module, *names) if f"`{name}`" not in listed] == []
    public = {*MODULES, *recorded({"python": {}})["python"]}
    for page in (ROOT / "README.md", *(ROOT / "docs").rglob("*.md")):
        for module, names in re.findall(r"from (fencepost[\w.]*) import (\w+(?:, \w+)*)", page.read_text("utf-8")):
            assert {f"{module}.{name}" for name in names.split(", ")} <= public, page


def test_a_missing_name_is_reported() -> None:
    released = {"commands": {"fencepost run": ["--seed", "--old"], "fencepost old": ["--json"]}}
    assert missing(released, {"commands": {"fencepost run": ["--seed", "--new"]}}) == [
        "commands: fencepost run: --old",
        "commands: fencepost old",
    ]
