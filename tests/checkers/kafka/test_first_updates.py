"""Each KRaft controller of a migration sends the metadata to the brokers in ZooKeeper mode."""

import pytest

from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.migration.propagator import MigrationPropagator


@pytest.mark.parametrize("is_silent", [False, True])
def test_a_successor_that_waits_for_the_next_change(monkeypatch, is_silent):
    if is_silent:
        monkeypatch.setattr(MigrationPropagator, "send_full_state", lambda *_: None)
    kill = {"kind": "kill", "at_point": {"point": "migration.dual-write"}, "duration": "2s", "target": "here"}
    execution = Execution(RunSpec(1, "migration", workload=[], faults=[kill]))
    execution.run_until(15_000_000)
    broken = {one.rule for each in run_checkers(execution.header, execution.recorder.events) for one in each.violations}
    assert broken == ({"BrokersUpdatedAtTakeover"} if is_silent else set())
