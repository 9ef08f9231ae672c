"""`application_1/` is a run of `exec` as Fencepost 0.1.0 stored it: its hashes include the timestamps."""

import json
import shutil
from pathlib import Path

import pytest
from suite.command_line import in_process

pytest.importorskip("kio")


def test_it_is_checked_replayed_and_reported(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    run = shutil.copytree(Path(__file__).with_name("application_1"), tmp_path / "run")
    command = in_process(monkeypatch, capsys)
    code, out, _ = command("check", run, "--json")
    assert (code, [one["rule"] for one in json.loads(out)["violations"]]) == (1, ["NoDuplicateWrite"])
    assert json.loads(command("replay", run, "--json")[1])["refused"] is None
    assert command("report", run)[0] == 0


@pytest.mark.parametrize("words", ["run --schedule", "campaign --schedule", "convert --to pytest"])
def test_it_is_not_run_without_its_program(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], words: str
) -> None:
    monkeypatch.chdir(tmp_path)
    code, _, error = in_process(monkeypatch, capsys)(*words.split(), Path(__file__).with_name("application_1"))
    assert (code, "this run tested a program" in error) == (254, True)


@pytest.mark.parametrize("version", [1, 2])
def test_a_spec_says_so_without_its_results(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], version: int
) -> None:
    from fencepost.harness.wire.spec import wire_spec

    monkeypatch.chdir(tmp_path)
    old = (Path(__file__).with_name("application_1") / "spec.json").read_text()
    Path("copy.json").write_text(old if version == 1 else json.dumps(wire_spec().run.to_data()))
    code, _, error = in_process(monkeypatch, capsys)("run", "--schedule", "copy.json")
    assert (code, "copy.json: this run tested a program" in error) == (254, True)
