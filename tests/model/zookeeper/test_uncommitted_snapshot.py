"""A learner can have a snapshot from a leader that failed before it had committed its history."""

from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.zookeeper.storage import plan_synchronisation
from fencepost.model.zookeeper.zab import SNAP, TRUNC


def test_a_truncation_into_the_learners_snapshot_becomes_a_new_snapshot():
    execution = Execution(RunSpec(1, "zk", faults=[], workload=[]))
    execution.run_until(500_000)
    peer = execution.cluster.servers[execution.cluster.zookeepers[0]].peer
    zxid = peer.tree.last_zxid
    plans = [plan_synchronisation(peer.storage, peer.tree, zxid + 2, base_zxid) for base_zxid in (zxid, zxid + 1)]
    assert [(plan.kind, plan.zxid) for plan in plans] == [(TRUNC, zxid), (SNAP, zxid)]
