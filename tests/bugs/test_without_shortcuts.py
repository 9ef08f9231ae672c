"""Without the model's shortcuts for speed, clean seeds are valid and every known bug is caught."""

from dataclasses import replace
from typing import Any

import pytest
from suite.soak_cases import soak_after

from fencepost import RunResult, RunSpec, run
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction
from fencepost.model.bugs.catalogue import all_bugs

KINDS: dict[str, dict[str, Any]] = {
    "kraft": {},
    "zk": {"mode": "zk"},
    "migration": {"mode": "migration"},
    "transactions": {"workload_kind": "transactions"},
    "consumer protocol": {"consumer_properties": {"group.protocol": "consumer"}},
}


def without_shortcuts(spec: RunSpec) -> RunSpec:
    return replace(spec, properties={**spec.properties, "fencepost.shortcuts": "false"})


def broken(result: RunResult) -> set[str]:
    return {violation.rule for one in result.results for violation in one.violations}


@pytest.mark.parametrize("seed", soak_after(1, range(12)))
@pytest.mark.parametrize("kind", soak_after(2, KINDS))
def test_a_clean_seed_is_valid(kind: str, seed: int) -> None:
    result = run(without_shortcuts(RunSpec(seed=seed, draws_cluster=True, **KINDS[kind])))
    assert (result.verdict, broken(result)) == ("valid", set())


@pytest.mark.soak
@pytest.mark.parametrize("bug_id", all_bugs())
def test_a_known_bug_is_caught(bug_id: str) -> None:
    reproduction = bug_reproduction(bug_id)
    assert broken(run(without_shortcuts(reproduction.run))) & set(all_bugs()[bug_id].rules)
    assert broken(run(without_shortcuts(reproduction.run_without_bug))) == set()


class _Watcher:
    """A tracer that counts what the shortcuts leave out."""

    def __init__(self) -> None:
        self.begin_quorum_epochs = 0

    def sent(self, connection: Any, direction: int, item: tuple[int, Any]) -> None:
        self.begin_quorum_epochs += type(item[1]).__name__ == "BeginQuorumEpochRequest"

    def ran(self, *_: Any) -> None: ...
    def arrived(self, *_: Any) -> None: ...


@pytest.mark.parametrize("takes_shortcuts", [True, False])
def test_the_setting_turns_them_off(takes_shortcuts: bool) -> None:
    spec = RunSpec(seed=1, mode="migration", duration_us=4_000_000, faults=[], workload=[])
    execution, watcher = Execution(spec if takes_shortcuts else without_shortcuts(spec)), _Watcher()
    execution.cluster.simulation.scheduler.tracer = watcher
    execution.run_until(4_000_000)
    assert bool(execution.cluster.network.links.idle_polls) == takes_shortcuts
    assert (watcher.begin_quorum_epochs < 10) == takes_shortcuts
    execution.run_to_end()
    assert (execution.cluster.now_us < execution.phases.final_us) == takes_shortcuts
    assert any(event.f == "recovered" for event in execution.recorder.events), "some rules begin at this mark"
