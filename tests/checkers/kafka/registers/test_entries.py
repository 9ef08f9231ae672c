"""The rules about settings, quotas, credentials and ACLs, each with histories that violate it and that do not."""

from typing import Any

import pytest
from written.checked_history import broken_rules
from written.written_history import WrittenHistory
from written.written_metadata import partition

from fencepost.checkers.kafka.registers.reads import MetadataReads, ZooKeeperReads
from fencepost.checkers.kafka.registers.writes import MetadataEntries
from fencepost.histories.vocabulary import OBSERVATIONS

ACL = {"principal": "User:a", "operation": "READ", "permission": "ALLOW"}
ACL_FIELDS = {**ACL, "resource_type": "topic", "resource_name": "orders"}
QUOTA = {"entity_type": "user", "entity_name": "a", "key": "producer_byte_rate"}
SETTING = {"resource_type": "topic", "resource_name": "orders", "name": "retention.ms"}
SCRAM = {"name": "a", "mechanism": "SCRAM-SHA-256"}
#: The record that sets an entry, the one that removes it, the removal as an operation, and a read with the entry.
ENTRIES = [
    (
        ("AccessControlEntryRecord", ACL_FIELDS),
        ("RemoveAccessControlEntryRecord", ACL_FIELDS),
        ("delete-acl", "topic:orders", ACL),
        ("describe-acls", "topic:orders", {"User:a READ ALLOW": "ALLOW"}),
    ),
    (
        ("ClientQuotaRecord", {**QUOTA, "value": "7"}),
        ("ClientQuotaRecord", {**QUOTA, "value": None}),
        ("alter-client", "user:a", {"name": QUOTA["key"], "value": None}),
        ("describe-client", "user:a", {QUOTA["key"]: "7"}),
    ),
    (
        ("UserScramCredentialRecord", {**SCRAM, "salt": "7"}),
        ("RemoveUserScramCredentialRecord", SCRAM),
        ("alter-client", "user:a", {"name": "SCRAM-SHA-256", "value": None}),
        ("describe-client", "user:a", {"SCRAM-SHA-256": "7"}),
    ),
    (
        ("ConfigRecord", {**SETTING, "value": "7"}),
        ("ConfigRecord", {**SETTING, "value": None}),
        ("alter-config", "orders", {"name": "retention.ms", "value": None}),
        ("describe-config", "orders", {"retention.ms": "7"}),
    ),
]
each_entry = pytest.mark.parametrize(("setting", "removal", "request_", "read"), ENTRIES)
TOPIC = (0, "TopicRecord", {"name": "orders", "topic_id": "t"})


def rules(history: WrittenHistory) -> list[str]:
    """These histories set their entries without requests. `test_writes` has the rule against that."""
    broken = broken_rules(history.header, history.recorder.events, MetadataEntries, MetadataReads, ZooKeeperReads)
    return [rule for rule in broken if rule != "MetadataWritesLinearizable"]


def with_entry(setting: tuple[str, Any], **header: Any) -> WrittenHistory:
    history = WrittenHistory(**header)
    history.applied(1, 1001, "set", TOPIC, (1000, *setting))
    return history


def describe(history: WrittenHistory, f: str, key: str, entries: dict[str, str], offset: int) -> None:
    history.client("invoke", f, key, {}, 1)
    history.client("ok", f, key, {"entries": entries, "node": 11, "offset": offset}, 1)


@each_entry
@pytest.mark.parametrize(
    ("offset", "is_shown", "is_violation"),
    [
        (999, False, False),
        (999, True, True),
        (1000, True, False),
        (1000, False, True),
        (2000, True, True),
        (2000, False, False),
    ],
)
def test_a_read_shows_the_entries_at_its_offset(setting, removal, request_, read, offset, is_shown, is_violation):
    history = with_entry(setting)
    history.client("invoke", *request_)
    history.applied(1, 2001, "removed", (2000, *removal))
    describe(history, *read[:2], read[2] if is_shown else {}, offset)
    assert rules(history) == (["CommittedMetadataRead"] if is_violation else [])


@each_entry
@pytest.mark.parametrize(
    ("is_removed", "answering", "is_violation"), [(True, 1, False), (False, 2, False), (False, 1, True)]
)
def test_an_acknowledged_removal_is_committed_unless_a_replaced_controller_answered(
    setting, removal, request_, read, is_removed, answering, is_violation
):
    history = WrittenHistory(observations=list(OBSERVATIONS))
    history.applied(2, 1, "topic", TOPIC)
    for epoch, node in enumerate((2, 1)):
        history.observe("controller-claimed", node, {}, controller_epoch=epoch)
    history.applied(1, 1001, "set", (1000, *setting))
    history.client("invoke", *request_)
    if is_removed:
        history.applied(1, 2001, "removed", (2000, *removal))
    history.observe("forward-answered", 11, {"operation": request_[0], "controller": answering})
    history.client("ok", *request_)
    assert rules(history) == (["AcknowledgedMetadataWrite"] if is_violation else [])


@each_entry
@pytest.mark.parametrize(
    ("outcome", "result", "is_violation"),
    [("info", {}, False), ("ok", {"repeated": True}, False), ("ok", {}, True), ("fail", {}, True)],
)
def test_an_earlier_request_explains_a_removal_only_if_it_is_indeterminate(
    setting, removal, request_, read, outcome, result, is_violation
):
    history = WrittenHistory()
    history.applied(1, 1, "topic", TOPIC)
    history.client("invoke", *request_)
    history.client(outcome, *request_[:2], {**request_[2], **result})
    history.applied(1, 2001, "removed", (1000, *setting), (2000, *removal))
    assert rules(history) == (["DeletionRequested"] if is_violation else [])


@pytest.mark.parametrize(
    ("zxid", "value", "is_violation"),
    [(1, "7", False), (2, "7", True), (2, "8", False), (1, "9", True), (1, None, True)],
)
def test_a_read_from_zookeeper_is_no_older_than_the_server_that_answered(zxid, value, is_violation):
    history = with_entry(ENTRIES[3][0], mode="zk", zookeepers=[1, 2])
    history.applied(1, 2001, "changed", (2000, "ConfigRecord", {**SETTING, "value": "8"}))
    history.client("invoke", "describe-config", "orders", {})
    for broker, seen in ((11, zxid), (12, 1)):
        history.observe("zk-answered", broker, {"operation": "GetData", "path": "/config/topics/orders", "zxid": seen})
    entries = {"retention.ms": value} if value else {}
    history.client("ok", "describe-config", "orders", {"entries": entries, "node": 11, "offset": -1})
    assert rules(history) == (["CommittedMetadataRead"] if is_violation else [])


@pytest.mark.parametrize("is_left_over", [False, True])
def test_a_new_topic_on_zookeeper_has_no_setting_of_the_old_one(is_left_over):
    history = with_entry(ENTRIES[3][0], mode="zk", zookeepers=[1])
    history.applied(1, 2001, "deleted", (2000, "RemoveTopicRecord", {"topic_id": "t"}))
    history.observe("zk-apply", 1, {"zxid": 2})
    history.client("invoke", "create-topic", "orders", {"configs": {}})
    if not is_left_over:
        history.applied(1, 3001, "replaced", (3000, *ENTRIES[3][1]))
    history.applied(1, 4001, "created", (4000, "TopicRecord", {"name": "orders", "topic_id": "u"}))
    history.client("ok", "create-topic", "orders", {"topic_id": "u"})
    assert rules(history) == (["AcknowledgedMetadataWrite"] if is_left_over else [])


@each_entry
@pytest.mark.parametrize(("is_resent", "expected"), [(False, ["DeletionRequested"]), (True, [])])
def test_a_second_late_removal_needs_a_second_attempt(setting, removal, request_, read, is_resent, expected):
    history = WrittenHistory(observations=list(OBSERVATIONS))
    history.applied(1, 1, "topic", TOPIC)
    history.client("invoke", *request_)
    history.client("info", *request_)
    if is_resent:
        history.observe("forward-unanswered", 1, {"operation": request_[0], "controller": 101})
    history.applied(1, 2001, "removed", (1000, *setting), (2000, *removal))
    assert rules(history) == []
    history.applied(1, 4001, "removed again", (3000, *setting), (4000, *removal))
    assert rules(history) == expected


ON_ZOOKEEPER = {"mode": "zk", "zookeepers": [1], "voters": 0}


@pytest.mark.parametrize(("is_answered", "expected"), [(False, []), (True, ["DeletionRequested"])])
def test_an_attempt_removes_an_entry_again_only_if_its_broker_has_missed_the_response(is_answered, expected):
    setting, removal, _, _ = ENTRIES[3]
    history, request = WrittenHistory(**ON_ZOOKEEPER), {"name": setting[1]["name"], "value": None}
    history.applied(1, 1001, "set", TOPIC, (1000, *setting))
    history.client("invoke", "alter-config", "orders", request)
    history.applied(1, 2001, "removed", (2000, *removal))
    history.client("info", "alter-config", "orders", request)
    if is_answered:
        history.observe("zk-answered", 11, {"operation": "SetData", "zxid": 2})
    history.applied(1, 4001, "again", (3000, *setting), (4000, *removal))
    assert rules(history) == expected


@pytest.mark.parametrize("header", [{}, ON_ZOOKEEPER])
def test_a_creation_does_not_explain_the_later_removal_of_its_own_settings(header):
    setting, removal, _, _ = ENTRIES[3]
    history, request = WrittenHistory(**header), {"configs": {setting[1]["name"]: setting[1]["value"]}}
    history.client("invoke", "create-topic", "orders", request)
    history.applied(1, 1001, "created", TOPIC, (999, *setting), (1000, *partition("t")))
    history.client("ok", "create-topic", "orders", request)
    history.applied(1, 2001, "removed", (2000, *removal))
    assert rules(history) == ["DeletionRequested"]


@pytest.mark.parametrize(("has_moved_on", "expected"), [(False, []), (True, ["DeletionRequested"])])
def test_a_topics_settings_go_only_until_its_controller_lists_the_deletions_again(has_moved_on, expected):
    setting, removal, _, _ = ENTRIES[3]
    gone = "RemoveTopicRecord", {"topic_id": TOPIC[2]["topic_id"]}
    history = WrittenHistory(**ON_ZOOKEEPER)
    history.client("invoke", "delete-topic", "orders", {})
    history.applied(1, 2001, "deleted", TOPIC, (1000, *setting), (2000, *gone))
    history.observe("metadata-write", 11, {"records": [gone]}, controller_epoch=1)
    history.client("ok", "delete-topic", "orders", {})
    if has_moved_on:
        history.observe("zk-answered", 11, {"path": "/admin/delete_topics"})
    history.applied(1, 3001, "removed", (3000, *removal))
    assert rules(history) == expected


@pytest.mark.parametrize(("zxid", "expected"), [(0, []), (1, ["AcknowledgedMetadataWrite"])])
def test_an_acl_survives_its_deletion_only_if_the_zookeeper_server_had_not_seen_it(zxid, expected):
    setting, _, request, _ = ENTRIES[0]
    history = with_entry(setting, **ON_ZOOKEEPER)
    history.client("invoke", *request)
    history.observe("zk-answered", 11, {"operation": "GetData", "path": "/kafka-acl/topic/orders", "zxid": zxid})
    history.client("ok", *request)
    assert rules(history) == expected
