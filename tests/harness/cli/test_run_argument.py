"""Optional arguments (seed, run, mode) and tab completion."""

import json
import os
import re
from pathlib import Path

import pytest
from click.shell_completion import ShellComplete
from suite.command_line import Command, in_process

from fencepost.harness.cli.entry import cli
from fencepost.harness.results.runs.store import latest_run, stored_runs
from fencepost.harness.spec.schedules.schedule_file import examples, given_schedule, mode_for
from fencepost.histories.errors import InputError
from fencepost.histories.store import read_json


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    """The command, in an empty folder."""
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capsys)


def stored(store: Path, name: str, second: int, **results: object) -> Path:
    """Create a minimal run directory that was stored at that second."""
    run = store / name
    run.mkdir(parents=True)
    (run / "spec.json").write_text("{}")
    (run / "results.json").write_text(json.dumps(results))
    (run / "replay.txt").write_text("")
    os.utime(run / "replay.txt", (second, second))
    return run


def test_the_latest_run_is_the_one_stored_last(tmp_path: Path) -> None:
    stored(tmp_path, "kraft-9", 100)
    latest = stored(tmp_path, "kraft-1", 300)
    stored(tmp_path, "zk-5", 200)
    stored(tmp_path, ".unfinished-kraft-7", 400)
    (tmp_path / "campaign.json").write_text("{}")
    assert [run.name for run in stored_runs(tmp_path)] == ["kraft-1", "zk-5", "kraft-9"]
    assert latest_run(tmp_path) == latest


def test_without_a_run_or_a_store_it_says_what_to_do(tmp_path: Path) -> None:
    with pytest.raises(InputError, match="no run in it; run one with `fencepost run`, or name another store with"):
        latest_run(tmp_path)
    with pytest.raises(InputError, match="none: there is no such store; run one with `fencepost run`"):
        latest_run(tmp_path / "none")


@pytest.mark.soak
def test_neither_a_seed_nor_the_run_need_be_named(fencepost: Command) -> None:
    code, out, err = fencepost("run", "--duration", "1s", "--store", "runs")
    assert (code, err) == (0, "")
    assert "runs/kraft-1" in out
    for command in ("replay", "check"):
        code, out, err = fencepost(command, "--store", "runs")
        assert (code, err) == (0, "fencepost: the latest run is runs/kraft-1\n")
        assert out
    code, _, err = fencepost("shrink", "--store", "runs")
    assert (code, err.splitlines()[0]) == (254, "fencepost: the latest run is runs/kraft-1")


def test_examples_are_found_by_name_and_a_file_comes_first(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.chdir(tmp_path)
    name = Path("zombie-controller")
    assert given_schedule(name).source == str(examples()["zombie-controller"])
    name.write_text("[]")
    assert given_schedule(name).source == str(name)


def test_every_example_says_what_it_is_about() -> None:
    assert set(examples()) == {
        "changed-minimum",
        "changed-reassignment",
        "moved-and-back",
        "narrow-partition-0",
        "cleared-then-deleted",
        "reused-topic-name",
        "raised-minimum",
        "removed-replica",
        "returned-replica",
        "forgotten-disk-error",
        "forgotten-proposal",
        "interrupted-synchronisation",
        "kip-101",
        "last-replica-standing",
        "late-control-request",
        "late-deletion",
        "late-metadata",
        "late-registration",
        "late-alter-partition",
        "late-proposal",
        "zombie-controller",
    }
    assert all(read_json(path)["about"] for path in examples().values())


def test_a_schedule_may_say_the_mode() -> None:
    written, run = {"mode": "zk", "faults": []}, {"version": 1, "seed": 1, "mode": "zk", "faults": []}
    assert [mode_for(data, None, "s") for data in (written, run, {"faults": []}, [], None)] == [
        "zk",
        "zk",
        "kraft",
        "kraft",
        "kraft",
    ]
    assert mode_for(run, "kraft", "s") == "kraft", "the faults of a run can be tried in the other mode"
    assert mode_for(written, "zk", "s") == "zk"
    with pytest.raises(InputError, match="s: this schedule is for --mode zk, not kraft; leave --mode out"):
        mode_for(written, "kraft", "s")
    with pytest.raises(InputError, match="s: mode is 'paxos'; it must be one of kraft, zk"):
        mode_for({"mode": "paxos"}, None, "s")


@pytest.mark.parametrize(
    ("arguments", "begun", "found"),
    [
        (["run", "--bug"], "kafka-12", "KAFKA-1211"),
        (["run", "--schedule"], "zom", "zombie-controller"),
        (["campaign", "--faults"], "kill,pau", "kill,pause"),
        (["run", "--mode"], "z", "zk"),
        (["run", "--mode", "zk", "--faults"], "expire", "expire-session"),
        (["run"], "--sched", "--schedule"),
        (["run", "--topic-config"], "min", "min.insync.replicas="),
        (["check", "--model"], "cas", "cas-register"),
        (["check", "--format"], "in", "intervals"),
        (["check", "h", "--model", "list-append", "--option"], "cons", "consistency_models="),
        (["replay"], "st", "store/zk-5"),
        (["replay", "--at"], "v", "violation"),
        (["check"], "", "store/zk-5"),
        (["shrink", "--rule"], "Weak", "WeakIsr"),
        (["compare", "--what"], "failover,br", "failover,broker-crash"),
        (["faults"], "po", "points"),
        (["bugs", "hunt"], "ZOMBIE", "ZOMBIE-CTRL"),
        ([], "rep", "replay"),
    ],
)
def test_names_complete_by_tab(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path, arguments: list[str], begun: str, found: str
) -> None:
    monkeypatch.chdir(tmp_path)
    stored(Path("store"), "zk-5", 5, violations=[{"rule": "WeakIsr", "message": "", "time_us": 1}])
    completed = ShellComplete(cli, {}, "fencepost", "_FENCEPOST_COMPLETE").get_completions(arguments, begun)
    assert found in [item.value for item in completed]


@pytest.mark.parametrize(
    ("what", "line"),
    [
        ("kinds", "kill"),
        ("targets", "leader PARTITION"),
        ("points", "broker.appended"),
        ("scenarios", "kip-101"),
    ],
)
def test_the_names_of_a_schedule_are_listed(fencepost: Command, what: str, line: str) -> None:
    code, out, _ = fencepost("faults", what)
    assert code == 0
    assert re.search(rf"\n  {line}\b", out)
    code, out, _ = fencepost("faults", what, "--json", "--mode", "kraft")
    rows = json.loads(out)
    assert all(row["meaning"] and "kraft" in row["modes"] for row in rows)
    assert not any("zookeeper" in row["name"] for row in rows)


@pytest.mark.parametrize(
    ("arguments", "example"),
    [
        (["run", "--duration"], "such as --duration 30s"),
        (["check", "--memory"], "such as --memory 2GiB"),
        (["campaign", "--runs"], "such as --runs 60"),
        (["replay", "--at"], "such as --at 12.5s"),
    ],
)
def test_an_option_without_its_value_gets_an_example(fencepost: Command, arguments: list[str], example: str) -> None:
    code, _, err = fencepost(*arguments)
    assert (code, err.count("\n")) == (254, 1)
    assert example in err


def test_convert_takes_the_latest_run(fencepost: Command) -> None:
    fencepost("run", "--duration", "1s", "--store", "runs")
    code, out, err = fencepost("convert", "--to", "pytest", "--store", "runs")
    assert (code, err) == (0, "fencepost: the latest run is runs/kraft-1\n")
    assert out == fencepost("convert", "runs/kraft-1", "--to", "pytest")[1]
