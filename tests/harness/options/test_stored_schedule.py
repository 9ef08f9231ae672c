"""A stored run's spec or faults, given back by --schedule, give the same run."""

import json
import re
from pathlib import Path
from typing import Any

import pytest
from suite.command_line import Command, in_process

from fencepost.harness.cli.commands.runs.run import run
from fencepost.harness.options.given import SimulationOptions
from fencepost.harness.options.planning import plan_run
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import GENERATED_DURATION_US


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str], tmp_path: Path) -> Command:
    monkeypatch.chdir(tmp_path)
    return in_process(monkeypatch, capsys)


def spec_of(*arguments: Any) -> dict[str, Any]:
    """The complete spec that `fencepost run` would store."""
    options = run.make_context("run", [str(argument) for argument in arguments]).params
    seed = options.pop("seed")
    return Execution(
        plan_run(seed or 0, SimulationOptions.of(options), has_seed=seed is not None).printed().spec
    ).spec.to_data()


def saved(path: Path, data: Any) -> Path:
    path.write_text(json.dumps(data))
    return path


@pytest.mark.parametrize(
    "options",
    [
        ("--seed", 0, "--bug", "KAFKA-1211"),
        ("--seed", 3),
        ("--seed", 4, "--mode", "zk", "--duration", "4s"),
        ("--seed", 5, "--mode", "migration"),
        ("--seed", 6, "--brokers", 4, "--clients", 2, "--no-excuses"),
        ("--seed", 7, "--consumer-property", "group.protocol=consumer", "--transaction-version", 1),
    ],
)
def test_the_spec_and_the_faults_give_the_same_spec(
    options: tuple[Any, ...], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    stored = spec_of(*options)
    whole, faults = saved(tmp_path / "spec.json", stored), saved(tmp_path / "faults.json", stored["faults"])
    assert spec_of("--schedule", whole) == stored
    assert spec_of("--schedule", whole, *options) == stored
    assert spec_of("--schedule", faults, *options) == stored
    assert capsys.readouterr().err == ""


def test_a_fault_that_is_taken_out_changes_nothing_else(tmp_path: Path) -> None:
    stored = spec_of("--seed", 0)
    fewer = {**stored, "faults": stored["faults"][:-1]}
    assert spec_of("--schedule", saved(tmp_path / "spec.json", fewer)) == fewer
    assert spec_of("--schedule", saved(tmp_path / "faults.json", fewer["faults"]), "--seed", 0) == fewer


def test_faults_of_another_seed_are_announced(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    stored = spec_of("--seed", 0)
    other = spec_of("--schedule", saved(tmp_path / "stored.json", stored["faults"]), "--seed", 2)
    assert other["faults"] == stored["faults"]
    assert other["workload"] != stored["workload"]
    assert "generates other faults" in capsys.readouterr().err


@pytest.mark.soak
def test_the_command_gives_the_same_digest(fencepost: Command) -> None:
    first = json.loads(fencepost("run", "--seed", 0, "--duration", "2s", "--clients", 2, "--json")[1])
    again = json.loads(fencepost("run", "--schedule", f"{first['run_directory']}/spec.json", "--json")[1])
    assert (again["digest"], again["verdict"]) == (first["digest"], first["verdict"])


@pytest.mark.soak
def test_help_and_header_state_the_values_that_are_used(fencepost: Command) -> None:
    text = " ".join(fencepost("campaign", "--help")[1].split())
    assert f"follows. [default: {GENERATED_DURATION_US // 1_000_000}s;" in text
    assert "Number of brokers. [default: 3 to 6" in text
    header = fencepost("campaign", "--verbose", "--runs", 1, "--jobs", 1, "--duration", "2s", "--clients", 2)[1]
    assert re.search(r"Kafka 4\.4 \(KRaft\), .*\d brokers", header)


def test_an_example_runs_with_its_own_workload() -> None:
    spec = spec_of("--schedule", "kip-101")
    assert {operation["f"] for operation in spec["workload"]} == {"create-topic", "produce", "final-read"}
    assert (len(spec["workload"]), spec["duration_us"]) == (22, 11_000_000)


@pytest.mark.parametrize(
    "options",
    [
        ("--seed", 1),
        ("--duration", "11s"),
        ("--clients", 2),
        ("--brokers", 4),
        ("--topic-config", "min.insync.replicas=1"),
    ],
)
def test_options_for_another_run_generate_the_workload_of_an_example(options: tuple[Any, ...]) -> None:
    assert "poll" in {operation["f"] for operation in spec_of("--schedule", "kip-101", *options)["workload"]}


@pytest.mark.parametrize(
    ("fields", "said"),
    [
        ({"workload": 3}, "workload must be a list of operations"),
        ({"workload": [3]}, "must be an object"),
        ({"workload": [{"f": "poll", "at": "soon"}]}, "operation 0: at: 'soon' is not a duration"),
        ({"workload": [{"f": "poll", "times": 0}]}, "times is 0; it must be a whole number from 1 to"),
        ({"workload": [{"f": "poll", "at_us": "1"}]}, "whole microseconds"),
        ({"workload": [{"f": "sing"}]}, "operation 0: f is 'sing'; it must be one of"),
        ({"workload": [], "duration": "5ms"}, "duration must be at least 1s"),
    ],
)
def test_a_wrong_workload_is_refused_in_one_line(fencepost: Command, fields: dict[str, Any], said: str) -> None:
    code, out, err = fencepost("run", "--schedule", saved(Path("schedule.json"), {"faults": [], **fields}))
    assert (code, out, err.count("\n")) == (254, "", 1)
    assert said in err
