"""A failure that an earlier model has stored says whether a change repairs it only if this model shows it too."""

import json
import shutil
from pathlib import Path

import pytest
from command_line import in_process

REPAIR = ("--topic-config", "flush.messages=1")


@pytest.mark.parametrize(("still_fails", "verdict"), [(True, "valid"), (False, "unknown")])
def test_a_repair_passes_only_if_the_run_fails_without_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], still_fails: bool, verdict: str
) -> None:
    monkeypatch.chdir(tmp_path)
    run = shutil.copytree(Path(__file__).with_name("format_1") / "kraft-1", tmp_path / "run")
    if not still_fails:
        spec = json.loads((run / "spec.json").read_text())
        spec["workload"][0]["configs"]["flush.messages"] = "1"
        (run / "spec.json").write_text(json.dumps(spec))
    report = json.loads(in_process(monkeypatch, capsys)("run", "--schedule", run, *REPAIR, "--json")[1])
    assert report["verdict"] == verdict
    assert any("another version of the model" in gap["message"] for gap in report["gaps"]) != still_fails
