"""Images, caches and contexts are compared with the committed records."""

from typing import Any

import pytest
from written.checked_history import broken_rules, result_of
from written.written_history import WrittenHistory

from fencepost.checkers.kafka.derived.metadata import Images
from fencepost.checkers.kafka.derived.zk_caches import ZkCaches

SETTING = {"resource_type": "topic", "resource_name": "a", "name": "retention.ms", "value": "5"}
ACL = {"principal": "User:x", "operation": "READ", "permission": "DENY", "resource_type": "topic", "resource_name": "a"}
PARTITION = {
    "topic_id": "id",
    "partition": 0,
    "replicas": [11],
    "isr": [11],
    "leader": 11,
    "leader_epoch": 0,
    "partition_epoch": 0,
}

CONTEXT = {"topic/a": "id", "replicas/a-0/id": [[11], [], []], "leadership/a-0/id": [11, 0, 0, [11]]}
ACL_ROW = {"acl/User:x/READ/DENY/topic/a": True}
WITHOUT_ACL = {**CONTEXT, "topic name/id": "a", "partition count/id": 1, "config/topic/a/retention.ms": "5"}
IMAGE = WITHOUT_ACL | ACL_ROW


def with_topic(**header: Any) -> WrittenHistory:
    history = WrittenHistory(**header)
    history.applied(
        1,
        4,
        "d",
        (0, "TopicRecord", {"name": "a", "topic_id": "id"}),
        (1, "PartitionRecord", PARTITION),
        (2, "ConfigRecord", SETTING),
        (3, "AccessControlEntryRecord", ACL),
    )
    return history


def broken(history: WrittenHistory) -> list[str]:
    return broken_rules(history.header, history.recorder.events, Images, ZkCaches)


@pytest.mark.parametrize(
    ("offset", "rows", "is_wrong"),
    [
        (4, IMAGE, False),
        (5, ACL_ROW, False),
        (0, {}, False),
        (4, WITHOUT_ACL, True),
        (5, IMAGE, True),
        (5, {**ACL_ROW, "config/topic/a/retention.ms": "5"}, True),
    ],
)
def test_an_image_is_compared_at_its_offset(offset: int, rows: dict[str, Any], is_wrong: bool) -> None:
    history = with_topic()
    history.applied(1, 5, "e", (4, "RemoveTopicRecord", {"topic_id": "id"}))
    history.observe("derived-state", 11, {"what": "image", "offset": offset, "rows": rows})
    assert broken(history) == ["MetadataMatchesRecords"] * is_wrong


@pytest.mark.parametrize(("rows", "is_wrong"), [(ACL_ROW, False), (IMAGE, True)])
def test_a_broker_that_is_ahead_is_compared_once_a_controller_has_reported(rows: dict, is_wrong: bool) -> None:
    history = with_topic()
    history.applied(11, 5, "e", role="broker")
    history.observe("derived-state", 11, {"what": "image", "offset": 5, "rows": rows})
    result = result_of(history.header, history.recorder.events, Images)
    assert (result.counts, result.unchecked) == ({}, {("MetadataMatchesRecords", "not-observed"): 1})
    history.applied(1, 5, "e", (4, "RemoveTopicRecord", {"topic_id": "id"}))
    assert broken(history) == ["MetadataMatchesRecords"] * is_wrong


@pytest.mark.parametrize(
    ("rows", "end_us", "is_wrong"),
    [(WITHOUT_ACL, 9_000_000, False), (IMAGE, 5_100_000, False), (IMAGE, 9_000_000, True)],
)
def test_a_cache_drops_a_deleted_acl_in_time(rows: dict[str, Any], end_us: int, is_wrong: bool) -> None:
    history = with_topic(mode="zk")
    history.now_us = 5_000_000
    history.applied(1, 5, "e", (4, "RemoveAccessControlEntryRecord", ACL))
    history.observe("derived-state", 11, {"what": "metadata cache", "rows": rows}, at_us=end_us)
    history.fault("quiet-end", {}, at_us=end_us)
    assert broken(history) == ["MetadataMatchesRecords"] * is_wrong


@pytest.mark.parametrize(("rows", "is_wrong"), [({**IMAGE, "broker/11": -1}, False), (IMAGE, True)])
def test_a_cache_has_the_registered_brokers(rows: dict[str, Any], is_wrong: bool) -> None:
    history = with_topic(mode="zk")
    broker = {"broker_id": 11, "broker_epoch": 40, "incarnation_id": "i", "fenced": False}
    history.applied(1, 5, "e", (4, "RegisterBrokerRecord", broker))
    history.observe("derived-state", 11, {"what": "metadata cache", "rows": rows}, at_us=9_000_000)
    history.fault("quiet-end", {})
    assert broken(history) == ["MetadataMatchesRecords"] * is_wrong


def test_a_topic_that_is_being_deleted_may_lack_its_partitions() -> None:
    history = with_topic(mode="zk")
    history.client("invoke", "delete-topic", "a", {})
    history.observe("controller-claimed", 11, {}, controller_epoch=2)
    history.observe("derived-state", 11, {"what": "controller context", "rows": {"topic/a": "id"}})
    history.observe("controller-ready", 11, {}, controller_epoch=2)
    assert broken(history) == []


@pytest.mark.parametrize(("rows", "is_wrong"), [(CONTEXT, False), ({**CONTEXT, "topic/gone": ""}, True), ({}, True)])
def test_a_new_controller_has_loaded_the_znodes(rows: dict[str, Any], is_wrong: bool) -> None:
    history = with_topic(mode="zk")
    history.observe("controller-claimed", 11, {}, controller_epoch=2)
    history.applied(1, 5, "e", (4, "TopicRecord", {"name": "too-new", "topic_id": "other"}))
    history.observe("derived-state", 11, {"what": "controller context", "rows": rows})
    history.observe("controller-ready", 11, {}, controller_epoch=2)
    assert broken(history) == ["MetadataMatchesRecords"] * is_wrong


@pytest.mark.parametrize(
    ("f", "key", "type_", "missing", "is_wrong"),
    [
        ("alter-config", "a", "info", "config/topic/a/retention.ms", False),
        ("alter-config", "a", "ok", "config/topic/a/retention.ms", True),
        ("alter-config", "b", "info", "config/topic/a/retention.ms", True),
        ("create-acl", "topic:a", "info", *ACL_ROW, False),
        ("create-acl", "group:a", "info", *ACL_ROW, True),
    ],
)
def test_an_indeterminate_change_may_lack_its_notification(
    f: str, key: str, type_: str, missing: str, is_wrong: bool
) -> None:
    history = with_topic(mode="zk")
    history.recorder.client(0, type_, f, 0, key, {})
    rows = {name: value for name, value in IMAGE.items() if name != missing}
    history.observe("derived-state", 11, {"what": "metadata cache", "rows": rows})
    history.recorder.fault(9_000_000, "quiet-end", None, {"nodes": {}})
    assert broken(history) == ["MetadataMatchesRecords"] * is_wrong


@pytest.mark.parametrize(("then", "is_wrong"), [("restart", True), ("restart of another", False), ("change", True)])
def test_a_restart_or_a_later_change_replaces_a_lost_notification(then: str, is_wrong: bool) -> None:
    history = with_topic(mode="zk")
    history.client("info", "create-acl", "topic:a", {})
    rows = dict(WITHOUT_ACL)
    if then == "change":
        history.client("invoke", "create-acl", "topic:a", {})
        history.applied(1, 5, "e", (4, "AccessControlEntryRecord", {**ACL, "operation": "WRITE"}))
        history.observe("zk-committed", 201, {"zxid": 5, "znodes": {}, "announces": ["/kafka-acl/topic/a"]})
        rows["acl/User:x/WRITE/DENY/topic/a"] = True
    else:
        history.start(11 if then == "restart" else 12)
    history.observe("derived-state", 11, {"what": "metadata cache", "rows": rows}, at_us=9_000_000)
    history.fault("quiet-end", {})
    assert broken(history) == ["MetadataMatchesRecords"] * is_wrong


@pytest.mark.parametrize(
    ("key", "answered_us", "is_wrong"),
    [("topic:a", None, False), ("topic:a", 8_900_000, False), ("topic:a", 2_000_000, True), ("topic:b", None, True)],
)
def test_a_stalled_writer_has_not_notified_yet(key: str, answered_us: int | None, is_wrong: bool) -> None:
    history = with_topic(mode="zk", zookeepers=[201], recovery_us={"connections": 1_000_000})
    history.recorder.client(0, "invoke", "delete-acl", 0, key, {})
    history.applied(1, 5, "e", (4, "RemoveAccessControlEntryRecord", ACL))
    if answered_us is not None:
        history.recorder.client(answered_us, "ok", "delete-acl", 0, key, {})
    history.observe("derived-state", 11, {"what": "metadata cache", "rows": IMAGE}, at_us=9_000_000)
    history.fault("quiet-end", {})
    assert broken(history) == ["MetadataMatchesRecords"] * is_wrong


@pytest.mark.parametrize(
    ("writer", "error", "is_wrong"), [(1, "BADVERSION", False), (1, None, True), (12, "BADVERSION", True)]
)
def test_only_a_refused_rest_of_a_dual_write_explains_a_missing_notification(writer, error, is_wrong) -> None:
    history = with_topic(mode="zk")
    history.observe("zk-append", 201, {"entries": [[0, "digest", "Multi", 7, 1]]})
    history.observe("zk-answered", writer, {"session": 7, "operation": "Multi"})
    history.observe("zk-committed", 201, {"zxid": 0, "znodes": {"/kafka-acl/topic/a": 1}})
    history.observe("zk-answered", writer, {"session": 7, "operation": "Multi"}, error=error)
    history.observe("metadata-write", writer, {"records": []}, controller_epoch=1)
    history.observe("derived-state", 11, {"what": "metadata cache", "rows": WITHOUT_ACL}, at_us=9_000_000)
    history.fault("quiet-end", {})
    assert broken(history) == ["MetadataMatchesRecords"] * is_wrong
