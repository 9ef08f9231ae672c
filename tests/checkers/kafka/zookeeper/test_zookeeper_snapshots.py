"""A ZooKeeper server goes on taking snapshots."""

import pytest
from written.checked_history import broken_rules

from fencepost.checkers.kafka.zookeeper.snapshots import ZooKeeperSnapshots
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.zookeeper.storage import Storage


@pytest.mark.parametrize("is_idle", [False, True])
def test_a_server_that_takes_no_snapshots(monkeypatch, is_idle):
    if is_idle:
        monkeypatch.setattr(Storage, "save", lambda *_: None)
    execution = Execution(RunSpec(1, "zk", zookeeper_properties={"snapCount": "10"}, faults=[]))
    execution.run_until(5_000_000)
    broken = broken_rules(execution.header, execution.recorder.events, ZooKeeperSnapshots)
    assert set(broken) == ({"ZkSnapshotsTaken"} if is_idle else set())
