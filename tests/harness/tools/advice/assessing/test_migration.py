"""`advise --migration`: the duration of each step, and the effect of crashes."""

import json
from pathlib import Path

import pytest
from suite.command_line import in_process

from fencepost.harness.tools.advice.assessing.migration import (
    CrashEffect,
    MigrationAdvice,
    crashes_at_each_step,
    extrapolate,
    sizes_for,
)
from fencepost.harness.tools.advice.compare.migration import STEPS, standard_cluster, time_migration
from fencepost.harness.tools.advice.wording.migration_words import flaw_warnings, to_data, worst


def test_the_steps_add_up_and_a_rolling_restart_keeps_every_partition_led() -> None:
    figures = time_migration(standard_cluster(10, 0))
    assert sum(figures[step] for step in STEPS) == figures["total"]
    assert 0 < figures["frozen"] <= figures["take-over"]
    assert figures["leaderless"] < 1_000_000 < figures["restart"]


def test_a_broker_crash_costs_one_session_timeout_of_the_active_mode() -> None:
    missed = {
        step: {crash.who: crash for crash in crashes}
        for step, crashes in crashes_at_each_step(standard_cluster(10, 0)).items()
    }
    assert 10_000_000 < missed["start"]["a broker"].leaderless_us < 25_000_000, "ZooKeeper's"
    assert 5_000_000 < missed["finalise"]["a broker"].leaderless_us < 12_000_000, "the quorum's"
    assert missed["start"]["ZooKeeper's leader"].leaderless_us < 1_000_000


def test_many_partitions_are_extrapolated() -> None:
    assert sizes_for(1_000) == (1_000,)
    assert sizes_for(4_000) == (100, 1_000)
    assert sizes_for(100_000) == (100, 5_000)
    assert extrapolate((100, 1_000), [{"enable": 100}, {"enable": 1_000}], 10_000) == {"enable": 10_000}
    assert extrapolate((100, 1_000), [{"enable": 1_001}, {"enable": 1_000}], 10_000) == {"enable": 1_000}, "scatter"


def test_the_worst_crash_is_described_by_its_downtime() -> None:
    assert worst((CrashEffect("a broker", 18_000_000, 5, False),)) == (
        "a broker crashes: partitions have no leader for 18.0 s"
    )
    assert worst((CrashEffect("a broker", 0, 9, True),)) == "a broker crashes: metadata cannot change until it is back"
    assert worst((CrashEffect("a broker", 0, 0, False),)) == "no downtime if one node crashes"


def test_the_json_has_every_step_with_its_rollback() -> None:
    figures = dict.fromkeys((*STEPS, "total", "frozen", "leaderless"), 1)
    data = json.loads(json.dumps(to_data(MigrationAdvice(10, 1, (10,), figures, dict.fromkeys(STEPS, ())))))
    assert [each["step"] for each in data["steps"]] == list(STEPS)
    assert data["steps"][-1]["way_back"] == "none"


@pytest.mark.parametrize("flaw", ["RECREATED-TOPIC", "ADDED-PARTITION", "LOST-CLAIM", "ABORTED-UNFENCING"])
def test_a_warning_has_the_symptom_and_the_cure(flaw: str) -> None:
    [warning] = (line for line in flaw_warnings() if line.startswith(f"MIG-{flaw}: "))
    assert ". Symptom: " in warning
    assert ". What to do: " in warning


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        (("--topics", "3"), "--topics: use it with --migration"),
        (("--migration", "--partitions", "5", "--topics", "6"), "there are only 5 partitions"),
        (("--migration", "--partitions", "100001"), "must be at most 100,000"),
        (("--migration", "--server-properties", "kraft.properties"), "there is nothing to migrate"),
    ],
)
def test_bad_input_is_one_line(
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    arguments: tuple[str, ...],
    words: str,
) -> None:
    monkeypatch.chdir(tmp_path)
    Path("kraft.properties").write_text("process.roles=broker\nnode.id=1\ncontroller.quorum.voters=9@a:9093\n")
    code, out, err = in_process(monkeypatch, capsys)("advise", *arguments)
    assert (code, out, err.count("\n")) == (254, "", 1)
    assert words in err


@pytest.mark.soak
def test_compare_has_the_migration(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    code, out, _ = in_process(monkeypatch, capsys)("compare", "--partitions", "5", "--what", "migration", "--jobs", 1)
    assert code == 0
    assert "take-over" in out
    assert "5  migration" in out
