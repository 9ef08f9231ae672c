"""`replay`, `replay --at`, `debug` and `shrink` on runs that another version of the model stored."""

import io
import json
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from small_runs.power_loss import SMALL_SPEC
from suite.command_line import Command, in_process

import fencepost
from fencepost.harness.judging import run as runs
from fencepost.harness.results.runs.fingerprint import written_by
from fencepost.harness.results.runs.run_report import store_run
from fencepost.histories.store import read_json

#: Returns a stored run with the given model fingerprint (None: without one) and changes to its spec.
Stored = Callable[..., Path]


@pytest.fixture(scope="module")
def run_directory(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return store_run(runs.run(SMALL_SPEC), tmp_path_factory.mktemp("store"))


@pytest.fixture
def stored(run_directory: Path, tmp_path: Path) -> Stored:
    def copy(model: str | None, **spec: Any) -> Path:
        directory = tmp_path / "kraft-1"
        shutil.copytree(run_directory, directory)
        results = read_json(directory / "results.json")
        assert results.pop("written_by") == {"fencepost": fencepost.__version__, "model": PRESENT}
        if model is not None:
            results["written_by"] = {"fencepost": "0.1.0", "model": model}
        (directory / "results.json").write_text(json.dumps(results))
        (directory / "spec.json").write_text(json.dumps(read_json(directory / "spec.json") | spec))
        return directory

    return copy


@pytest.fixture
def command(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Command:
    return in_process(monkeypatch, capsys)


PRESENT = written_by().model
#: Another seed makes the replay differ, as another model would.
OTHER_SEED = {"seed": 2}
#: No version has this bug any more.
REFUSED = {"bugs": ["GONE-1"]}


@pytest.mark.parametrize(("model", "known"), [(PRESENT, "same"), ("0123456789abcdef", "changed"), (None, "unknown")])
def test_the_same_run_is_identical_whichever_model_wrote_it(
    stored: Stored, command: Command, model: str, known: str
) -> None:
    directory = stored(model)
    code, out, _ = command("replay", directory)
    assert (code, out.startswith("identical  ")) == (0, True)
    data = json.loads(command("replay", directory, "--json")[1])
    assert (data["verdict"], data["identical"], data["model"], data["violations"]) == ("valid", True, known, [])
    assert json.loads(command("replay", directory, "--at", "violation", "--json")[1])["replayed"]


def test_a_run_that_differs_though_the_model_is_the_same_is_a_failure(stored: Stored, command: Command) -> None:
    directory = stored(PRESENT, **OTHER_SEED)
    code, out, _ = command("replay", directory)
    assert (code, out.startswith("different  from event ")) == (1, True)
    assert json.loads(command("replay", directory, "--json")[1])["verdict"] == "invalid"
    assert json.loads(command("replay", directory, "--at", "violation", "--json")[1])["replayed"]


@pytest.mark.parametrize(
    ("model", "said"),
    [
        ("0123456789abcdef", "the model has changed since this run was stored; "),
        (None, "this run does not record which version of the model wrote it; "),
    ],
)
@pytest.mark.parametrize(
    ("spec", "why"), [(OTHER_SEED, "the replay differs from event "), (REFUSED, "this version cannot run it again: ")]
)
def test_after_the_model_has_changed_the_stored_run_is_shown(
    run_directory: Path, stored: Stored, command: Command, model: str, said: str, spec: dict[str, Any], why: str
) -> None:
    directory, violations = stored(model, **spec), read_json(run_directory / "results.json")["violations"]
    code, out, err = command("replay", directory, "--verbose")
    first, *rest = out.splitlines()
    assert (code, err) == (2, "")
    assert first.startswith(said + why)
    assert rest[0].startswith(f"stored   INVALID  {violations[0]['rule']}")
    assert "broker 1 was without power from 0.900 s to 1.000 s" in out
    assert "\n  events  " in out
    data = json.loads(command("replay", directory, "--json")[1])
    assert (data["verdict"], data["identical"]) == ("unknown", False)
    assert data["violations"] == violations
    assert (data["refused"] is None) == (spec == OTHER_SEED)


@pytest.mark.parametrize("spec", [OTHER_SEED, REFUSED])
def test_a_moment_comes_from_the_stored_history_if_the_replay_differs(
    run_directory: Path, stored: Stored, command: Command, spec: dict[str, Any]
) -> None:
    as_run = json.loads(command("replay", run_directory, "--at", "violation", "--json")[1])
    directory = stored(None, **spec)
    code, out, _ = command("replay", directory, "--at", "violation")
    assert (code, "comes from the stored history:\n" in out) == (0, True)
    told = json.loads(command("replay", directory, "--at", "violation", "--json")[1])
    assert (as_run["replayed"], told["replayed"], told["time_us"]) == (True, False, as_run["time_us"])
    _is_part(told["nodes"], as_run["nodes"])
    down = json.loads(command("replay", directory, "--at", "950ms", "--json")[1])
    assert [node["running"] for node in down["nodes"].values()] == [False, True]


def _is_part(less: dict[str, Any], more: dict[str, Any]) -> None:
    """Assert that both states agree. A history may name epochs differently from a node's own state."""
    for name in less.keys() & more.keys():
        if isinstance(less[name], dict):
            _is_part(less[name], more[name])
        else:
            assert less[name] == more[name], name


def test_an_edited_spec_is_refused_if_the_model_is_the_same(stored: Stored, command: Command) -> None:
    code, _, err = command("replay", stored(PRESENT, **REFUSED))
    assert (code, "GONE-1" in err) == (254, True)


@pytest.mark.parametrize(("spec", "why"), [({"faults": []}, "the replay does not break"), (REFUSED, "GONE-1")])
def test_a_run_that_no_longer_fails_is_reported_in_one_line(
    stored: Stored, command: Command, spec: dict[str, Any], why: str
) -> None:
    code, _, err = command("shrink", stored("0123456789abcdef", **spec), "--jobs", 1)
    assert (code, err.count("\n")) == (254, 1)
    assert "the model has changed since this run was stored" in err
    assert why in err


@pytest.mark.parametrize("model", ["0123456789abcdef", None])
def test_the_debugger_shows_the_history_of_another_model(
    run_directory: Path, stored: Stored, command: Command, monkeypatch: pytest.MonkeyPatch, model: str | None
) -> None:
    monkeypatch.setattr("sys.stdin", io.StringIO("why\nshow orders-0\n"))
    code, out, err = command("debug", stored(model, **OTHER_SEED))
    results, words = read_json(run_directory / "results.json"), " ".join(out.split())
    assert (code, err) == (0, "")
    assert "so the debugger shows only the stored history" in words
    assert f"{results['events']:,} events INVALID {results['violations'][0]['rule']}" in words
    assert "`events` shows what happened before this orders-0 committed: " in words


def test_the_debugger_refuses_a_changed_file_of_this_model(stored: Stored, command: Command) -> None:
    code, _, err = command("debug", stored(PRESENT, **OTHER_SEED))
    assert (code, "one of its files was changed after it was stored" in err) == (254, True)
