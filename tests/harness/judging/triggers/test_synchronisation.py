"""What the flaws of the migration driver's copy and synchronisation explain, and what lies just outside them."""

import pytest
from written.named_flaws import triggered_flaws
from written.written_history import WrittenHistory

from fencepost.harness.results.violations.reported import ReportedViolation


@pytest.mark.parametrize(
    ("state", "znode", "is_known"),
    [
        ("SYNC_KRAFT_TO_ZK", "t/partitions/1", True),
        ("SYNC_KRAFT_TO_ZK", "t", True),
        ("SYNC_KRAFT_TO_ZK", "t/partitions/0/state", False),
        ("SYNC_KRAFT_TO_ZK", "u", False),
        ("DUAL_WRITE", "t", False),
    ],
)
def test_a_repeated_synchronisation_meets_a_later_topic(state: str, znode: str, is_known: bool) -> None:
    history = WrittenHistory(mode="migration", controllers=[101], zookeepers=[201])
    old, new = ({"name": "t", "topic_id": topic_id} for topic_id in ("old", "new"))
    history.applied(201, 1, "", (0, "TopicRecord", old))
    history.applied(101, 2, "", (0, "TopicRecord", old), (1, "ZkMigrationStateRecord", {"zk_migration_state": 1}))
    history.observe("migration-state", 101, {"state": state}, leader_epoch=1)
    history.applied(101, 4, "", (2, "RemoveTopicRecord", old), (3, "TopicRecord", new))
    write = history.observe("zk-committed", 201, {"zxid": 1, "znodes": {f"/brokers/topics/{znode}": 0}})
    failure = ReportedViolation("WrittenBehind", "", "", write.time_us, key="t")
    named = triggered_flaws(["MIG-RECREATED-TOPIC"], [failure], history.header, history.recorder.events)
    assert bool(named) == is_known


@pytest.mark.parametrize(
    ("beside", "is_repeated", "is_known"), [("t", False, True), ("v", False, False), ("t", True, False)]
)
def test_a_change_is_skipped_with_that_of_the_lost_topic(beside: str, is_repeated: bool, is_known: bool) -> None:
    history = WrittenHistory(mode="migration", controllers=[101], zookeepers=[201])
    old, new = ({"name": "t", "topic_id": topic_id} for topic_id in ("old", "new"))
    history.applied(201, 1, "", (0, "TopicRecord", old))
    history.applied(101, 2, "", (0, "TopicRecord", new), (1, "ZkMigrationStateRecord", {"zk_migration_state": 1}))
    history.observe("migration-state", 101, {"state": "SYNC_KRAFT_TO_ZK"}, leader_epoch=1)
    history.applied(201, 2, "", (1, "RemoveTopicRecord", old))
    history.observe("migration-state", 101, {"state": "SYNC_KRAFT_TO_ZK" if is_repeated else "DUAL_WRITE"})
    settings = ({"resource_type": "topic", "resource_name": name, "name": "a", "value": "1"} for name in (beside, "u"))
    history.applied(101, 4, "", *((offset, "ConfigRecord", one) for offset, one in enumerate(settings, 2)))
    failure = ReportedViolation("WrittenUpToOffset", "", "", history.recorder.events[-1].time_us, key="u")
    named = triggered_flaws(["MIG-RECREATED-TOPIC"], [failure], history.header, history.recorder.events)
    assert bool(named) == is_known


@pytest.mark.parametrize(("key", "early_us", "is_known"), [("u-0", 0, True), ("u-1", 0, False), ("u-0", 1, False)])
def test_a_rollback_undoes_only_the_skipped_partitions(key: str, early_us: int, is_known: bool) -> None:
    history = WrittenHistory(mode="migration", controllers=[101], zookeepers=[201])
    old, new, other = ({"name": name, "topic_id": its} for name, its in (("t", "old"), ("t", "new"), ("u", "other")))
    history.applied(201, 1, "", (0, "TopicRecord", old))
    copied = (2, "ZkMigrationStateRecord", {"zk_migration_state": 1})
    history.applied(101, 3, "", (0, "TopicRecord", new), (1, "TopicRecord", other), copied)
    for state in ("SYNC_KRAFT_TO_ZK", "DUAL_WRITE"):
        history.observe("migration-state", 101, {"state": state}, leader_epoch=1)
    partition = {"partition": 0, "leader": 1, "isr": [1], "replicas": [1], "leader_epoch": 0, "partition_epoch": 0}
    partition |= {"adding_replicas": [], "removing_replicas": []}
    changes = (
        (offset, "PartitionRecord", {**partition, "topic_id": its}) for offset, its in ((3, "new"), (4, "other"))
    )
    history.applied(101, 5, "", *changes)
    at_us = history.observe("migration-released", 201, {}).time_us
    back = ReportedViolation("MetadataGoesForward", "", "", at_us - early_us, key=key)
    failures = [ReportedViolation("RolledBackWhole", "", "", at_us, key="u"), back]
    named = triggered_flaws(["MIG-RECREATED-TOPIC"], failures, history.header, history.recorder.events)
    assert (back.subject in named) == is_known


@pytest.mark.parametrize(("leader", "isr", "is_known"), [(3, [3], True), (1, [1, 3], True), (-1, [3], False)])
def test_a_fenced_broker_may_be_copied_only_as_the_last_member(leader: int, isr: list[int], is_known: bool) -> None:
    history = WrittenHistory(mode="migration", controllers=[101], zookeepers=[201])
    registration = {"broker_id": 3, "broker_epoch": 0, "incarnation_id": "a", "fenced": True}
    history.applied(101, 1, "", (0, "RegisterBrokerRecord", registration))
    partition = {"topic_id": "id", "partition": 0, "leader": leader, "isr": isr, "replicas": [1, 3]}
    partition |= {"leader_epoch": 0, "partition_epoch": 0, "adding_replicas": [], "removing_replicas": []}
    topic, copied = {"name": "t", "topic_id": "id"}, (3, "ZkMigrationStateRecord", {"zk_migration_state": 1})
    history.applied(101, 4, "", (1, "TopicRecord", topic), (2, "PartitionRecord", partition), copied)
    failure = ReportedViolation("LeaderBoundedTime", "", "", history.recorder.events[-1].time_us, key="t-0")
    assert bool(triggered_flaws(["MIG-LEADER-GONE"], [failure], history.header, history.recorder.events)) == is_known
