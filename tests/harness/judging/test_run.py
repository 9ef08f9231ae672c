"""Whole runs, short ones: stored, checked again, replayed event by event, the same in every process."""

import json
import os
import pickle
import subprocess
import sys
import sysconfig

import pytest
from suite.locations import ROOT

from fencepost.checkers.suite.checker_set import CheckerSet
from fencepost.harness.judging import run as runs
from fencepost.harness.judging.replay import replay
from fencepost.harness.results.analysis.coverage import coverage
from fencepost.harness.results.analysis.outages.measurement import outages
from fencepost.harness.results.analysis.outages.totals import OutageStats
from fencepost.harness.results.runs import recheck
from fencepost.harness.results.runs.replay import moment as moment_of
from fencepost.harness.results.runs.run_report import store_run
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.reading import spec_from_data
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.errors import InputError
from fencepost.histories.store import HISTORY, RESULTS, SPEC, read_json
from fencepost.model.configuration.shape import Shape

SOURCES = ROOT / "src"
SPEC_OF_ALL = RunSpec(seed=11, duration_us=3_000_000)


@pytest.fixture(scope="module")
def result():
    return runs.run(SPEC_OF_ALL)


@pytest.fixture(scope="module")
def stored(result, tmp_path_factory):
    return store_run(result, tmp_path_factory.mktemp("store"))


def test_a_clean_run_is_valid(result):
    assert result.crash is None
    assert [violation.message for checker in result.results for violation in checker.violations] == []
    assert result.verdict == "valid"


def test_schedule_and_workload_are_written_out(stored, result):
    spec = spec_from_data(read_json(stored / SPEC), "spec.json")
    assert spec == result.spec
    assert spec.faults is not None
    assert spec.workload


@pytest.mark.soak
def test_a_written_out_spec_gives_the_same_history(result):
    assert runs.run(result.spec).digest == result.digest


def test_the_summaries_are_computed_when_they_are_first_read(result):
    fresh = pickle.loads(pickle.dumps(runs.run(result.spec)))
    assert fresh.coverage == coverage(result.events, result.header)
    assert fresh.coverage is fresh.coverage
    assert fresh.away == OutageStats.of(outages(result.header, result.events)) != OutageStats()


def test_checking_a_whole_history_equals_checking_each_event(result):
    suite = CheckerSet(result.header)
    for event in result.events:
        suite.feed(event)
    assert suite.finish() == result.results


@pytest.mark.soak
def test_another_seed_gives_another_history(result):
    assert runs.run(RunSpec(seed=12, duration_us=3_000_000)).digest != result.digest


#: Prints the digest of the run; a run needs nothing but the standard library.
DIGEST = (
    "from fencepost import RunSpec, run\n"
    f"print(run(RunSpec(seed={SPEC_OF_ALL.seed}, duration_us={SPEC_OF_ALL.duration_us})).digest)"
)


def test_another_process_gives_the_same_history(result):
    done = subprocess.run(
        [sys.executable, "-c", DIGEST],
        capture_output=True,
        text=True,
        check=True,
        env={**os.environ, "PYTHONHASHSEED": "0"},
    )
    assert done.stdout.strip() == result.digest


@pytest.mark.parametrize("version", ["3.14", "3.15"])
def test_another_python_gives_the_same_history(result, version):
    if version == "{}.{}".format(*sys.version_info):
        pytest.skip("this is that Python")
    command = [f"python{version}", "-c", DIGEST]
    # A run needs only libraries in pure Python, so ours will do.
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join((str(SOURCES), sysconfig.get_path("purelib")))}
    try:
        subprocess.run([command[0], "-c", ""], capture_output=True, check=True)
    except OSError, subprocess.CalledProcessError:
        pytest.skip(f"there is no {command[0]} on this machine")
    done = subprocess.run(command, capture_output=True, text=True, check=True, env=environment)
    assert done.stdout.strip() == result.digest


def test_clients_and_cluster_and_nemesis_are_in_the_history(result):
    kinds = {event.type for event in result.events}
    assert {"invoke", "ok", "observe", "fault"} <= kinds
    assert result.events[-1].f == "quiet-end"
    assert any(event.f == "final-read" and event.type == "ok" for event in result.events)


def test_a_stored_run_is_checked_again(stored, result):
    again = recheck.recheck(stored).report
    assert (again.verdict, again.digest) == (result.verdict, result.digest)
    assert recheck.recheck(stored / HISTORY).report.verdict == result.verdict


def test_an_unfinished_history_is_never_valid(stored, tmp_path):
    path = tmp_path / "cut.jsonl"
    lines = (stored / HISTORY).read_text().splitlines(keepends=True)
    path.write_text("".join(lines[: len(lines) // 2]))
    assert recheck.recheck(path).report.verdict == "unknown"


def test_a_replay_is_identical(stored, result):
    again = replay(stored)
    assert again.difference is None
    assert again.digest == again.stored_digest == result.digest


def test_a_replay_shows_the_first_difference(stored, tmp_path, result):
    changed = tmp_path / "kraft-11"
    changed.mkdir()
    for name in (SPEC, RESULTS):
        (changed / name).write_text((stored / name).read_text())
    lines = (stored / HISTORY).read_text().splitlines(keepends=True)
    event = json.loads(lines[101])
    event["time_us"] += 1
    lines[101] = json.dumps(event) + "\n"
    (changed / HISTORY).write_text("".join(lines))
    again = replay(changed)
    assert again.difference == 100
    assert json.loads(again.stored)["time_us"] == json.loads(again.replayed)["time_us"] + 1


def test_a_moment_shows_every_node(stored):
    moment = moment_of(stored, "2s", 2_000_000)
    assert moment.time_us == 2_000_000
    assert list(moment.state["nodes"]) == ["1", "2", "3", "101", "102", "103"]
    assert moment.last_events[-1].time_us <= 2_000_000


def test_there_is_no_moment_of_a_violation_in_a_valid_run(stored):
    with pytest.raises(InputError, match="this run has no violation; give --at a time"):
        moment_of(stored, "violation", None)


def test_a_crash_of_the_model_is_unknown_and_stored(monkeypatch, tmp_path):
    def fail(self: Execution) -> None:
        self.run_until(1_000_000)
        raise KeyError("surprise")

    monkeypatch.setattr(Execution, "run_to_end", fail)
    result = runs.run(SPEC_OF_ALL)
    assert result.verdict == "unknown"
    assert result.crash is not None
    assert result.crash.words().startswith("the model crashed at 1.000 s: KeyError: 'surprise' in ")
    directory = store_run(result, tmp_path)
    assert read_json(directory / RESULTS)["crash"]["error"] == "KeyError: 'surprise'"


@pytest.mark.parametrize("shape", [Shape(1, 1, 2, True), Shape(3, 3, 3, True), Shape(5, 4, 3)])
def test_other_shapes_run(shape):
    result = runs.run(RunSpec(seed=1, shape=shape, duration_us=2_000_000, faults=[]))
    assert result.crash is None
    assert result.verdict == "valid"


def test_the_report_has_what_json_promises(stored):
    report = read_json(stored / RESULTS)
    assert list(report)[:2] == ["verdict", "digest"]
    assert {"violations", "excused", "checkers", "coverage", "events", "seed", "mode"} <= report.keys()
