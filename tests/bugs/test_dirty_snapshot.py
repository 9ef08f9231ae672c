"""ZOOKEEPER-DIRTY-SNAPSHOT in the model."""

from dataclasses import replace

import pytest
from model_parts.zookeeper_ensemble import SECOND, Ensemble

from fencepost import run
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction
from fencepost.model.bugs.catalogue import all_bugs

_FLAW = "ZOOKEEPER-DIRTY-SNAPSHOT"


def test_a_broker_on_the_diverged_server_cannot_become_the_controller() -> None:
    outcomes = set()
    for seed in range(1, 7):  # it decides to which server the broker connects
        events = run(replace(bug_reproduction(_FLAW).run, seed=seed)).events
        last_node = {event.f: event.node for event in events}
        epochs = tuple(event.epochs["controller_epoch"] for event in events if event.f == "controller-claimed")
        outcomes.add((last_node["zk-session-attached"] == last_node["zk-truncate"], epochs))
    assert outcomes == {(True, (1,)), (False, (1, 2))}


@pytest.mark.parametrize("has_flaw", [True, False])
def test_a_learner_that_cannot_truncate_exits_until_the_epoch_has_a_transaction(has_flaw: bool) -> None:
    patches = all_bugs()[_FLAW].patches if has_flaw else ()
    ensemble = Ensemble(5, snap_count=4, patches=patches)
    leader = ensemble.settle()
    lagging, voter, *others = ensemble.followers()
    client = ensemble.client((leader.node_id,))
    lagging.kill()
    for number in range(20):  # the leader purges its log, so the lagging server will need a snapshot
        ensemble.ask(client, "create", f"/{number}", "")
    ensemble.run(SECOND // 10)
    for node in (client, voter, *others):
        node.kill()
    leader.delete("/0")
    ensemble.run(SECOND // 10)
    leader.kill()

    for node in (leader, lagging, voter):
        node.start()
    ensemble.run_until(lambda: leader.peer.leader is not None and leader.peer.leader.phase != "discovery", step_us=10)
    voter.kill()
    ensemble.run(SECOND // 10)
    leader.kill()
    lagging.kill()
    for node in (voter, *others):
        node.start()
    successor = ensemble.settle()
    lagging.start()
    ensemble.run(SECOND // 2)
    assert (lagging.running, len(ensemble.events("zk-fatal"))) == (not has_flaw, has_flaw)

    successor.delete("/1")
    ensemble.run(3 * SECOND)
    assert lagging.established_epoch == successor.established_epoch
    assert len(set(ensemble.digests())) == 1
