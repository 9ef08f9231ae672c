"""A failure that an earlier model has stored says whether a change repairs it only if this model shows it too."""

import json
import shutil
from pathlib import Path

import pytest
from suite.command_line import Command, in_process

REPAIR = ("--topic-config", "flush.messages=1")
RULE = '''
from fencepost import user_rule

@user_rule
def has_isr(events, check):
    """A new leader has an ISR."""
    for event in events:
        if event.f == "leader-start":
            check(len(event.isr) > 0, event, "it is empty")
'''


@pytest.fixture
def fencepost(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    """The command line, in a folder with the failure of an earlier model as `run`."""
    monkeypatch.chdir(tmp_path)
    shutil.copytree(Path(__file__).with_name("format_1") / "kraft-1", "run")
    return in_process(monkeypatch, capsys)


@pytest.mark.parametrize(("still_fails", "verdict"), [(True, "valid"), (False, "unknown")])
def test_a_repair_passes_only_if_the_run_fails_without_it(fencepost: Command, still_fails: bool, verdict: str) -> None:
    if not still_fails:
        spec = json.loads(Path("run/spec.json").read_text())
        spec["workload"][0]["configs"]["flush.messages"] = "1"
        Path("run/spec.json").write_text(json.dumps(spec))
    report = json.loads(fencepost("run", "--schedule", "run", *REPAIR, "--json")[1])
    assert report["verdict"] == verdict
    assert any("another version of the model" in gap["message"] for gap in report["gaps"]) != still_fails
    assert fencepost("convert", "run", "--to", "pytest")[0] == (0 if still_fails else 254)


def test_a_failure_with_a_plugin_must_be_stored_again_before_a_repair_passes(fencepost: Command) -> None:
    Path("rules.py").write_text(RULE)
    assert fencepost("run", "--schedule", "run", "--plugin", "rules.py", "--store", "new")[0] == 1
    (stored,) = Path("new").glob("*/results.json")
    repaired = ("run", "--schedule", stored.parent, "--plugin", "rules.py", *REPAIR)
    assert fencepost(*repaired)[0] == 0
    report = json.loads(stored.read_text())
    report["written_by"]["model"] = "another"
    stored.write_text(json.dumps(report))
    assert fencepost(*repaired)[0] == 2


def test_a_copied_spec_with_a_bug_still_expects_its_failure(fencepost: Command) -> None:
    spec = json.loads(Path("run/spec.json").read_text()) | {"bugs": ["KAFKA-1211"]}
    for expects_failure, code in (False, 0), (True, 2):
        Path("copy.json").write_text(json.dumps(spec | {"version": 2, "expects_failure": expects_failure}))
        assert fencepost("run", "--schedule", "copy.json", "--bug", "none", *REPAIR)[0] == code
