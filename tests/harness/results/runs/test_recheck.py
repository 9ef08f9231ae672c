"""A stored run is valid only if its history is the one that the run wrote."""

import shutil
from pathlib import Path

import pytest

from fencepost import RunSpec, run, store_run
from fencepost.harness.results.runs.recheck import recheck

KILL = {"kind": "kill", "at_us": 1_500_000, "duration_us": 100_000, "target": {"role": "broker"}}


@pytest.fixture(scope="module")
def stored(tmp_path_factory: pytest.TempPathFactory) -> list[Path]:
    store = tmp_path_factory.mktemp("store")
    return [store_run(run(RunSpec(seed=seed, duration_us=2_000_000, faults=[KILL])), store) for seed in (1, 2)]


def test_an_untouched_run_is_valid(stored: list[Path]) -> None:
    assert recheck(stored[0]).report.verdict == "valid"


def test_a_stored_run_keeps_its_header_and_a_history_alone_has_none(stored: list[Path]) -> None:
    assert recheck(stored[0]).to_data()["judged"]["engine"] == "model"
    assert recheck(stored[0] / "history.jsonl").cluster is None


def test_an_edited_header_is_not_valid(stored: list[Path], tmp_path: Path) -> None:
    edited = tmp_path / "history.jsonl"
    edited.write_text((stored[0] / edited.name).read_text().replace('"excuses":true', '"excuses":false', 1))
    report = recheck(edited).report
    assert (report.verdict, "changed after the run" in report.reasons[0]) == ("unknown", True)


def test_the_history_of_another_run_is_not_valid(stored: list[Path], tmp_path: Path) -> None:
    mixed = shutil.copytree(stored[0], tmp_path / "run")
    shutil.copy(stored[1] / "history.jsonl", mixed)
    report = recheck(mixed).report
    assert (report.verdict, "not that of this run" in report.reasons[0]) == ("unknown", True)
