"""ZK-MISSED-DELETION: a topic is deleted while a broker without a replica of it has no ZooKeeper session."""

import pytest
from model_parts.live_cluster import SECOND
from model_parts.live_zk_cluster import LiveZkCluster

from fencepost.model.protocol.data import MetadataRequest

BUG = ("ZK-MISSED-DELETION",)


def create(live: LiveZkCluster, name: str, partitions: int = 1) -> None:
    response = live.administer(
        "create-topic", live.controller_id, name=name, partitions=partitions, replication_factor=1, configs={}
    )
    assert response.error is None


def missed_deletion(bugs: tuple[str, ...]) -> tuple[LiveZkCluster, int]:
    """Return a cluster that has deleted "gone" and still has "orders", and the paused broker that knows both."""
    live = LiveZkCluster(bugs, brokers=4)
    live.create_topic()
    create(live, "gone", partitions=2)
    live.run(SECOND)
    away = next(
        broker
        for broker in live.others
        if not any(name.startswith("gone") for name in live.broker(broker).replica_manager.partitions)
    )
    live.cluster.pause(away)
    live.run(4 * SECOND)
    assert live.administer("delete-topic", live.controller_id, name="gone").error is None
    return live, away


def topics_after_return(live: LiveZkCluster, away: int) -> list[str]:
    live.cluster.resume(away)
    live.run(6 * SECOND)
    return sorted(live.ask(away, MetadataRequest()).topics)


@pytest.mark.parametrize(("bugs", "topics"), [((), ["orders"]), (BUG, ["gone", "orders"])])
def test_a_returning_broker_lists_the_deleted_topic_only_with_the_bug(bugs: tuple[str, ...], topics: list[str]) -> None:
    assert topics_after_return(*missed_deletion(bugs)) == topics


@pytest.mark.parametrize(("bugs", "topics"), [((), ["orders"]), (BUG, ["gone", "orders"])])
def test_a_broker_returns_while_there_is_no_controller(bugs: tuple[str, ...], topics: list[str]) -> None:
    live, away = missed_deletion(bugs)
    live.cluster.kill(live.controller_id)
    assert topics_after_return(live, away) == topics


def test_a_new_topic_of_the_same_name_replaces_the_deleted_one() -> None:
    live, away = missed_deletion(())
    create(live, "gone")
    assert topics_after_return(live, away) == ["gone", "orders"]
    assert live.broker(away).image.partitions == live.broker(live.controller_id).image.partitions


def test_a_restart_ends_the_bug() -> None:
    live, away = missed_deletion(BUG)
    assert "gone" in topics_after_return(live, away)
    live.cluster.kill(away)
    live.cluster.start_node(away)
    live.run(6 * SECOND)
    assert list(live.ask(away, MetadataRequest()).topics) == ["orders"]
