"""An operator may pause after any step of a built-in procedure. A step that does not end names its obstacle."""

import json
from pathlib import Path

import pytest
from suite.command_line import in_process

from fencepost.harness.judging.run import run
from fencepost.harness.options.given import SimulationOptions
from fencepost.harness.options.planning import plan_run
from fencepost.harness.results.runs.result import RunResult, check_events
from fencepost.harness.runtime.progress_listener import NO_PROGRESS
from fencepost.harness.spec.schedules.schedule_file import procedures

BUILT_IN = {name: json.loads(path.read_text()) for name, path in procedures().items()}
#: The quorum is stopped, and its znode /controller keeps the brokers from electing one of their own.
WITHOUT_CONTROLLER = [("migrate-and-roll-back", 6), ("migrate-and-roll-back", 7)]


def result_of(data: dict, tmp_path: Path, **options: object) -> RunResult:
    (tmp_path / "steps.json").write_text(json.dumps(data))
    given = SimulationOptions(schedule=tmp_path / "steps.json", repaired=True, **options)
    return run(plan_run(1, given).spec)


def broken(results: list) -> list[str]:
    return [violation.message for one in results for violation in one.violations]


@pytest.mark.parametrize(
    ("name", "steps"),
    [
        pytest.param(name, steps, marks=pytest.mark.slow if name == "migrate" else pytest.mark.soak)
        for name, data in BUILT_IN.items()
        for steps in range(1, len(data["steps"]))
        if (name, steps) not in WITHOUT_CONTROLLER
    ],
)
def test_no_prefix_breaks_a_rule(name: str, steps: int, tmp_path: Path) -> None:
    result = result_of(BUILT_IN[name] | {"steps": BUILT_IN[name]["steps"][:steps]}, tmp_path)
    assert (broken(result.results), result.verdict) == ([], "valid")


@pytest.mark.slow
@pytest.mark.parametrize(("name", "steps"), WITHOUT_CONTROLLER)
def test_a_rollback_cannot_pause_while_it_has_no_controller(name: str, steps: int, tmp_path: Path) -> None:
    (message,) = broken(result_of(BUILT_IN[name] | {"steps": BUILT_IN[name]["steps"][:steps]}, tmp_path).results)
    assert message.startswith("The cluster does not work since step 6 (stop-quorum): it cannot elect a controller.")


@pytest.mark.slow
def test_a_whole_rollback_ends_with_a_controller_and_a_checked_recovery(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    fencepost = in_process(monkeypatch, capsys)
    status, output, _ = fencepost("run", "--repaired", "--schedule", "migrate-and-roll-back", "--store", tmp_path)
    assert (status, output.splitlines()[0]) == (0, "VALID: 1 run without any fault")
    assert "not checked" not in output


@pytest.mark.slow
@pytest.mark.parametrize(("steps", "verdict"), [(4, "invalid"), (5, "valid")])
def test_zookeeper_may_lose_its_majority_only_after_the_migration(steps: int, verdict: str, tmp_path: Path) -> None:
    stopping = [*BUILT_IN["migrate"]["steps"][:steps], {"do": "stop", "node": [201, 202]}]
    assert result_of(BUILT_IN["migrate"] | {"steps": stopping}, tmp_path).verdict == verdict


@pytest.mark.slow
def test_a_client_that_reaches_no_broker_does_not_call_its_topic_unknown(tmp_path: Path) -> None:
    result = result_of({"mode": "kraft", "steps": [{"do": "stop", "node": "brokers"}]}, tmp_path)
    assert {rule for one in result.results for rule in one.counts} == {"ProcedureLeavesWorkingCluster"}


def with_one_broker_in_kraft() -> dict:
    steps = BUILT_IN["migrate"]["steps"]
    moving = next(place for place, step in enumerate(steps) if "process.roles" in step.get("settings", ()))
    return BUILT_IN["migrate"] | {"steps": [*steps[:moving], steps[moving] | {"node": 1}]}


@pytest.mark.slow
def test_a_half_migrated_cache_is_compared_with_the_quorum(tmp_path: Path) -> None:
    result = result_of(with_one_broker_in_kraft(), tmp_path)
    assert result.verdict == "valid"
    events = list(result.events)
    report = next(event for event in reversed(events) if event.f == "derived-state" and event.what == "metadata cache")
    rows = {name: value for name, value in report.rows.items() if name != "broker/1"}
    events[report.index] = report._replace(value={**report.value, "rows": rows})
    (message,) = broken(check_events(result.header, events, NO_PROGRESS))
    assert "differs from the registrations with the quorum" in message


@pytest.mark.slow
def test_a_step_that_the_run_ends_in_names_its_obstacle(tmp_path: Path) -> None:
    steps = [
        {"do": "start", "node": "controllers", "until": "quorum-has-leader"},
        {"do": "wait", "until": "dual-writes"},
    ]
    result = result_of({"mode": "migration", "steps": steps}, tmp_path, duration=4_000_000)
    assert result.verdict == "unknown"
    assert "the run ended before step 2 of 2 was done; " in (reason := result.evidence.reasons[0])
    assert "the quorum does not take over from ZooKeeper" in reason
    assert "zookeeper.metadata.migration.enable is not true on node 1, 2, 3" in reason
