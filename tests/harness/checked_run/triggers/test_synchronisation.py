"""A topic that is created again during a driver's synchronisation counts only if a later attempt has met it."""

import pytest
from written_history import WrittenHistory

from fencepost.harness.checked_run.triggers import triggered_flaws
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
