"""After a quorum has forgotten records, its new log is checked: an unrelated bug beside or after the loss is caught."""

from typing import Any

import pytest
from written.checked_history import broken_rules, results_of
from written.partition_history import INVOKE, OK, PartitionHistory

from fencepost.checkers.kafka.derived.metadata import Images
from fencepost.checkers.kafka.metadata.epoch_order import EpochOrder
from fencepost.checkers.kafka.registers.reads import MetadataReads
from fencepost.checkers.kafka.registers.writes import MetadataEntries
from fencepost.histories.event import FAULT

NODES = {1: "broker", 101: "controller", 102: "controller"}


class Forgetful(PartitionHistory):
    """The quorum has committed the topics `kept` and `lost`, and forgotten the second. Broker 1 has shown both."""

    def __init__(self) -> None:
        self.header = {"mode": "kraft", "controllers": [101, 102], "brokers": [1], "beyond": ["wiped-disk"]}
        self.events = []
        self.log: list[tuple[str, dict[str, str]]] = []
        self.creates("kept")
        self.creates("lost")
        self.applies(1)
        topics = {fields["name"]: fields["topic_id"] for _, fields in self.log}
        self.add(OK, "describe-topics", process=2, value={"node": 1, "offset": 1, "topics": topics})
        self.add(FAULT, "wiped-disk", value={"nodes": [101, 102], "beyond": True})
        self.log.pop()
        for controller in (101, 102):
            self.observe(
                "disk-lost", controller, "__cluster_metadata-0", {"from_offset": 1, "end_offset": 9, "wiped": True}
            )
            self.restarts(controller)

    def applies(self, node: int, end: int | None = None) -> None:
        log, role = self.log[:end], NODES[node]
        records = [[len(log) - 1, *log[-1]]] if role == "controller" else []
        value = {"end_offset": len(log), "digest": str(log), "role": role, "records": records}
        self.observe("metadata-applied", node, None, value)

    def restarts(self, node: int) -> None:
        self.observe("node-started", node, None, None)
        for end in range(len(self.log)):
            self.applies(node, end + 1)

    def creates(self, name: str, is_committed: bool = True) -> None:
        fields = {"name": name, "topic_id": f"{name}@{len(self.events)}"}
        self.add(INVOKE, "create-topic", process=1, key=name, value={"partitions": 0})
        if is_committed:
            self.log.append(("TopicRecord", fields))
            self.applies(101)
            self.applies(102)
        self.add(OK, "create-topic", process=1, key=name, value={"topic_id": fields["topic_id"]})

    def rows(self) -> dict[str, Any]:
        rows: dict[str, Any] = {}
        for _, fields in self.log:
            name, topic_id = fields["name"], fields["topic_id"]
            rows |= {f"topic/{name}": topic_id, f"topic name/{topic_id}": name, f"partition count/{topic_id}": 0}
        return rows

    def shows(self, node: int, rows: dict[str, Any]) -> None:
        self.observe("derived-state", node, None, {"what": "image", "offset": 2, "rows": rows})

    def broken(self) -> list[str]:
        results = results_of(self.header, self.events, Images, MetadataEntries, MetadataReads)
        return [violation.rule for result in results for violation in result.violations]


@pytest.mark.parametrize("wrong", [None, 1, 101])
def test_each_image_is_compared_with_the_records_that_its_node_has_applied(wrong: int | None) -> None:
    history = Forgetful()
    history.creates("new")
    lost = {"topic/lost": "lost@4", "topic name/lost@4": "lost", "partition count/lost@4": 0}
    old = {name: value for name, value in history.rows().items() if "new" not in name} | lost
    history.shows(1, history.rows() if wrong == 1 else old)
    history.shows(101, old if wrong == 101 else history.rows())
    assert history.broken() == ["MetadataMatchesRecords"] * (wrong is not None)


def test_a_broker_that_has_mixed_two_branches_is_not_checked_until_it_restarts() -> None:
    history = Forgetful()
    history.creates("new")
    history.observe("metadata-applied", 1, None, {"end_offset": 3, "digest": "mixed", "role": "broker"})
    history.shows(1, {})
    (result,) = results_of(history.header, history.events, Images)
    assert (result.counts, result.unchecked) == ({}, {("MetadataMatchesRecords", "quorum-lost-its-disks"): 1})
    history.restarts(1)
    history.shows(1, {})
    assert broken_rules(history.header, history.events, Images) == ["MetadataMatchesRecords"]


@pytest.mark.parametrize(
    ("names", "is_wrong"), [(["lost"], False), (["new", "lost"], False), (["kept"], True), (["lost", "lost"], True)]
)
def test_only_a_forgotten_name_may_be_created_again(names: list[str], is_wrong: bool) -> None:
    history = Forgetful()
    for name in names:
        history.creates(name)
    assert history.broken() == ["MetadataWritesLinearizable"] * is_wrong


@pytest.mark.parametrize(
    ("topic", "has_restarted", "is_wrong"),
    [("lost", True, False), ("kept", True, True), ("new", True, True), ("new", False, False)],
)
def test_once_all_nodes_agree_only_forgotten_topics_are_excused(
    topic: str, has_restarted: bool, is_wrong: bool
) -> None:
    history = Forgetful()
    history.creates("new")
    history.creates("new", is_committed=False)
    if has_restarted:
        history.restarts(1)
    history.add(FAULT, "recovered")
    history.creates(topic, is_committed=False)
    assert history.broken() == ["AcknowledgedMetadataWrite"] * is_wrong


@pytest.mark.parametrize(
    ("stopped", "is_deleted", "is_wiped", "broken"),
    [
        (3, True, True, []),
        (3, True, False, ["EpochFencing"]),
        (3, False, True, ["EpochFencing"]),
        (2, True, True, ["EpochFencing"]),
    ],
)
def test_only_a_deleted_replica_may_return_to_an_older_epoch_after_the_loss(
    stopped: int, is_deleted: bool, is_wiped: bool, broken: list[str]
) -> None:
    history = PartitionHistory(beyond=["wiped-disk"])
    history.sees_isr(3, 0, 1, (1, 3))
    history.about("replica-stopped", stopped, {"deleted": is_deleted}, leader_epoch=0)
    if is_wiped:
        history.add(FAULT, "wiped-disk", value={"nodes": [101, 102], "beyond": True})
        for voter in (101, 102):
            history.observe(
                "disk-lost", voter, "__cluster_metadata-0", {"from_offset": 0, "end_offset": 9, "wiped": True}
            )
    history.opened(3, 0)
    history.follows(3, 1, 0)
    assert broken_rules(history.header, history.events, EpochOrder) == broken
