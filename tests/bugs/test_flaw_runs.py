"""The recorded runs of flaws' schedules, the command that makes them, and what the catalogue takes from them."""

from dataclasses import replace
from pathlib import Path

import pytest

from benchmarks.flaw_ranges import Task, planned, record
from docs.generate.flaws import runs_table
from fencepost.harness.spec.as_released import exact_release
from fencepost.model.bugs.affected import KNOWN_RELEASES, Affected
from fencepost.model.bugs.catalogue import all_entries
from fencepost.model.bugs.flaw_runs import FlawRun, Outcome, read_runs, recorded_runs

_GAP = all_entries()["GAP-AFTER-ROLL"]


def _failing(task: Task) -> FlawRun:
    return FlawRun(*task.key, Outcome.SHOWN, 1, ("StrongIsr",))


def test_a_stopped_measurement_continues_with_the_missing_runs(tmp_path: Path) -> None:
    data = tmp_path / "runs.json"
    first = next(record([_GAP], data, _failing))
    assert read_runs(data) == [first]
    later = [(run.release, run.has_kafka_timeouts) for run in record([_GAP], data, _failing)]
    assert later == [("4.4.0", True), *((release, False) for release in reversed(KNOWN_RELEASES[:-1]))]
    assert list(record([_GAP], data, _failing)) == []


def test_a_schedule_that_passes_where_its_flaw_is_gets_no_other_run(tmp_path: Path) -> None:
    runs = record([_GAP], tmp_path / "runs.json", lambda task: FlawRun(*task.key, Outcome.PASSED, 1))
    assert [run.release for run in runs] == ["4.4.0"]


def test_only_releases_with_the_mode_run_and_only_flaws_that_a_rule_sees(tmp_path: Path) -> None:
    bugs = [all_entries()[flaw] for flaw in ("ZK-UNSEEN-RESTART", "OBSERVER-BUSY-LOOP", "GROUP-KEPT-CACHE")]
    runs = record(bugs, tmp_path / "runs.json", _failing)
    assert {(run.flaw, run.release) for run in runs} == {("ZK-UNSEEN-RESTART", "3.9.2")}


@pytest.mark.parametrize(("release", "mode"), [("3.9.2", "zk"), ("4.2.2", "kraft")])
def test_a_schedule_for_zookeeper_runs_on_kraft_in_kafka_4(release: str, mode: str) -> None:
    spec = planned(Task(all_entries()["COMPACTED-TAIL"], release))
    assert (exact_release(spec), spec.mode, spec.abilities.has_real_servers) == (release, mode, True)


def test_a_measured_release_is_confirmed_and_not_assumed() -> None:
    read = Affected(first="3.9", seen=("4.4.0",))
    measured = replace(read, measured=("4.1.2",))
    assert [(affected.is_assumed("4.1.2"), affected.is_confirmed("4.1.2")) for affected in (read, measured)] == [
        (True, False),
        (False, True),
    ]


def test_an_entry_says_whether_its_fix_was_run() -> None:
    read = Affected(first="4.0", merged=("trunk",))
    assert "not shown to end the failure" in read.words()
    assert "failure on 4.4.0 is gone" in replace(read, fix_tried_on="4.4.0").words()


def test_each_recorded_failure_is_within_the_range_of_its_flaw() -> None:
    assert recorded_runs()
    for flaw, runs in recorded_runs().items():
        releases = all_entries()[flaw].releases
        failed = [run.release for run in runs if run.outcome is Outcome.SHOWN]
        assert all(map(releases.includes, failed)), flaw
        assert releases.seen or not failed, flaw


def test_the_table_shows_no_result_for_a_release_that_was_not_run(monkeypatch: pytest.MonkeyPatch) -> None:
    runs = [FlawRun(_GAP.bug_id, "4.4.0", False, Outcome.SHOWN), FlawRun(_GAP.bug_id, "4.1.2", False, Outcome.PASSED)]
    monkeypatch.setitem(recorded_runs(), _GAP.bug_id, runs)
    releases = Affected(first="4.0", seen=("4.2.0",), read=("4.1.0",))
    monkeypatch.setitem(all_entries(), _GAP.bug_id, replace(_GAP, releases=releases, on_zookeeper=None))
    (row,) = (line for line in runs_table().splitlines() if line.startswith(f"| {_GAP.bug_id} "))
    assert row.split(" | ")[1:8] == [
        *("not measured", "not measured (assumed)", "passes (read)", "not measured (seen)"),
        *("not measured (assumed)", "**fails**", "not measured"),
    ]
