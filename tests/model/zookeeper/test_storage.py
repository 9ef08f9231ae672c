"""A server's files, without the protocol."""

from model_parts.zookeeper_ensemble import Ensemble

from fencepost.model.zookeeper.storage import Storage


def test_a_snapshot_that_a_kill_left_unsynced_is_synced_before_it_replaces_the_log():
    ensemble = Ensemble(3)
    ensemble.settle()
    lagging = next(node for node in ensemble.servers.values() if not node.is_leading)
    leader = next(node for node in ensemble.servers.values() if node.is_leading)
    lagging.kill()
    assert ensemble.ask(ensemble.client(), "create", "/a", "x").error is None
    lagging.start()
    lagging.peer.storage.install(leader.peer.tree.snapshot(), lambda: None)
    lagging.kill()
    lagging.start()
    lagging.power_off()
    assert Storage(lagging).recover().get("/a") is not None
    assert all(event.value["durable"] >= event.value["promised"] for event in ensemble.events("promise"))
