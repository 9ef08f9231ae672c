"""A deleted topic's log explains a failure of its successor only if a fencing has kept the deletion from its broker."""

from typing import Any

import pytest
from written.named_flaws import triggered_flaws
from written.written_history import WrittenHistory

from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.histories.header import Header

#: Kafka's default session, and the time in which a controller commits a fencing.
LAST_FENCING_US = 10_000_000


class Migration(WrittenHistory):
    """In dual writes, brokers 1 and 2 have logs of t-0."""

    def __init__(self) -> None:
        super().__init__()
        self.header.update(Header(mode="migration", controllers=[101], zookeepers=[201]))
        self._offset = 0
        self.create("old")
        self.commit("RegisterBrokerRecord", broker_id=2, broker_epoch=1, incarnation_id="a", fenced=False)
        self.commit("ZkMigrationStateRecord", zk_migration_state=1)
        for broker in (1, 2):
            self.observe("log-opened", broker, {"topic_id": "old", "end_offset": 0}, "t-0")

    def commit(self, kind: str, at_us: int | None = None, **fields: Any) -> int:
        self._offset += 1
        value = {"records": [[self._offset - 1, kind, fields]], "end_offset": self._offset, "role": "controller"}
        return self.observe("metadata-applied", 101, value, at_us=at_us, leader_epoch=1).time_us

    def create(self, topic_id: str, replicas: tuple[int, ...] = (1, 2)) -> None:
        self.commit("TopicRecord", name="t", topic_id=topic_id)
        state = {"leader": 1, "isr": replicas, "replicas": replicas, "adding_replicas": [], "removing_replicas": []}
        self.commit("PartitionRecord", topic_id=topic_id, partition=0, leader_epoch=0, partition_epoch=0, **state)

    def fence(self, is_fenced: bool, at_us: int | None = None) -> None:
        self.commit("BrokerRegistrationChangeRecord", at_us, broker_id=2, broker_epoch=1, fenced=is_fenced)


@pytest.mark.parametrize("missing", [None, "fencing in time", "log", "replica", "ZooKeeper mode"])
def test_a_missed_deletion_explains_only_a_replica_that_its_log_still_blocks(missing: str | None) -> None:
    history = Migration()
    removed_us = history.commit("RemoveTopicRecord", topic_id="old")
    history.fence(True, removed_us + LAST_FENCING_US + (missing == "fencing in time"))
    history.fence(False)
    history.create("new", (1,) if missing == "replica" else (1, 2))
    if missing == "log":
        history.observe("replica-stopped", 2, {"topic_id": "old", "deleted": True}, "t-0")
    if missing == "ZooKeeper mode":
        history.observe("migration-step", 2, {"step": "kraft", "node": 2})
        history.observe("node-started", 2, {})
    events = history.recorder.events
    failure = ReportedViolation("IsrEventuallyConverges", "", "", events[-1].time_us + 1, node=2, key="t-0")
    named = triggered_flaws(["MIG-STRAY-TOPIC", "ROLL-BACK-STRAY"], [failure], history.header, events)
    assert list(named.values()) == [("MIG-STRAY-TOPIC",)] * (missing is None)
