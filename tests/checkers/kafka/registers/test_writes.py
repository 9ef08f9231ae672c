"""Each kind of metadata entry is a register: no change is invented, and no acknowledged one is missing."""

import itertools
from typing import Any

import pytest
from written.checked_history import broken_rules, results_of
from written.written_history import WrittenHistory
from written.written_metadata import partition, register, topic, unregister

from fencepost.checkers.kafka.registers.writes import MetadataEntries
from fencepost.histories.vocabulary import OBSERVATIONS

INVENTED, MISSING = "MetadataWritesLinearizable", "AcknowledgedMetadataWrite"
ACL = {"principal": "User:a", "operation": "READ", "permission": "ALLOW"}
SETTING = {"name": "x", "value": "7"}


def setting(kind: str, name: str, value: str = "7") -> tuple[str, dict]:
    return "ConfigRecord", {"resource_type": kind, "resource_name": name, "name": "x", "value": value}


def voters(*nodes: int) -> tuple[str, dict]:
    return "VotersRecord", {"voters": [[node, "d", ""] for node in nodes]}


def move(replicas: list[int], adding: list[int], removing: list[int]) -> tuple[str, dict]:
    fields = {"replicas": replicas, "adding_replicas": adding, "removing_replicas": removing}
    return "PartitionChangeRecord", {"topic_id": "t", "partition": 0, **fields}


#: A request with the fields of its response, and its records.
CHANGES = [
    ("create-topic", "b", {"topic_id": "u"}, [topic("b", "u"), partition("u")]),
    ("delete-topic", "a", {"topic_id": "t"}, [("RemoveTopicRecord", {"topic_id": "t"})]),
    (
        "create-partitions",
        "a",
        {"count": 2, "topic_id": "t"},
        [("PartitionRecord", partition("t")[1] | {"partition": 1})],
    ),
    ("reassign", "a-0", {"replicas": [11, 13]}, [move([11, 13, 12], [13], [12]), move([11, 13], [], [])]),
    ("alter-config", "a", SETTING, [setting("topic", "a")]),
    ("alter-broker-config", "default", SETTING, [setting("broker", "")]),
    ("alter-broker-config", "11", SETTING, [setting("broker", "11")]),
    ("alter-group-config", "g", SETTING, [setting("group", "g")]),
    (
        "alter-client",
        "client:",
        SETTING,
        [("ClientQuotaRecord", {"entity_type": "client", "entity_name": "", "key": "x", "value": "7"})],
    ),
    ("alter-client", "user:a", SETTING, [("UserScramCredentialRecord", {"name": "a", "mechanism": "x", "salt": "7"})]),
    (
        "create-acl",
        "group:g",
        ACL,
        [("AccessControlEntryRecord", ACL | {"resource_type": "group", "resource_name": "g"})],
    ),
    ("add-controller", "3", {"directory": "d"}, [voters(1, 2, 3)]),
    ("remove-controller", "2", {"directory": "d"}, [voters(1)]),
    ("unregister-broker", "13", {}, [unregister(13, 1)]),
]


class Cluster(WrittenHistory):
    """It has two voters, a registered broker and the topic `a`."""

    def __init__(self, **creation: Any) -> None:
        super().__init__(observations=list(OBSERVATIONS))
        self._offsets = itertools.count()
        self.client("invoke", "create-topic", "a", creation)
        self.commits(voters(1, 2), register(13, "i", 1), topic("a", "t"), partition("t"))
        self.client("ok", "create-topic", "a", {"topic_id": "t"})

    def commits(self, *records: tuple[str, dict]) -> None:
        for (kind, fields), offset in zip(records, self._offsets, strict=False):
            if kind == "VotersRecord":
                self.observe("raft-voters-committed", 1, {"offset": offset, **fields})
            else:
                self.applied(1, offset + 1, "", (offset, kind, fields))

    def broken(self) -> set[str]:
        return set(broken_rules(self.header, self.recorder.events, MetadataEntries))


@pytest.mark.parametrize(("f", "key", "value", "records"), CHANGES)
@pytest.mark.parametrize(
    ("steps", "broken"),
    [
        ("invoke commit ok", set()),
        ("invoke commit", set()),
        ("invoke info commit", set()),
        ("invoke info", set()),
        ("invoke ok", {MISSING}),
        ("commit", {INVENTED}),
        ("commit invoke info", {INVENTED}),
        ("invoke commit fail", {INVENTED}),
        ("invoke ok commit", {MISSING, INVENTED}),
    ],
)
def test_a_metadata_change_lies_between_its_request_and_its_response(f, key, value, records, steps, broken):
    history = Cluster()
    for step in steps.split():
        if step == "commit":
            history.commits(*records)
        else:
            history.client(step, f, key, value)
    assert history.broken() == broken


@pytest.mark.parametrize(("outcome", "broken"), [("ok", set()), ("fail", {INVENTED})])
def test_a_metadata_change_is_not_assigned_to_a_request_while_outcomes_are_open(outcome, broken):
    history = Cluster()
    for process in (1, 2):
        history.client("invoke", "alter-config", "a", SETTING, process)
    history.commits(setting("topic", "a"))
    history.client("info", "alter-config", "a", SETTING, 1)
    history.client(outcome, "alter-config", "a", SETTING, 2)
    history.client("invoke", "alter-config", "a", SETTING | {"value": "8"}, 3)
    history.commits(setting("topic", "a", "8"), setting("topic", "a"))
    assert history.broken() == broken


@pytest.mark.parametrize(
    ("creation", "is_right"),
    [
        ({"partitions": 1, "replication_factor": 2}, True),
        ({"assignments": [[11, 12]]}, True),
        ({"partitions": 2}, False),
        ({"replication_factor": 3}, False),
        ({"assignments": [[12, 11]]}, False),
        ({"configs": {"x": "7"}}, False),
    ],
)
def test_a_new_topic_is_as_its_request_asked(creation, is_right):
    assert (not Cluster(**creation).broken()) == is_right


@pytest.mark.parametrize(("is_cancelled", "broken"), [(True, set()), (False, {INVENTED})])
def test_a_reassignment_is_undone_only_on_request(is_cancelled, broken):
    history = Cluster()
    history.client("invoke", "reassign", "a-0", {"replicas": [11, 13]}, 1)
    history.commits(move([11, 13, 12], [13], [12]))
    if is_cancelled:
        history.client("invoke", "reassign", "a-0", {"replicas": None}, 2)
    history.commits(move([11, 12], [], []))
    assert history.broken() == broken


@pytest.mark.parametrize(("name", "broken"), [("__consumer_offsets", set()), ("__other", {INVENTED})])
def test_only_an_internal_topic_is_created_without_a_request(name, broken):
    history = Cluster()
    compacted = "ConfigRecord", setting("topic", name, "compact")[1] | {"name": "cleanup.policy"}
    history.commits(topic(name, "u"), compacted, partition("u"))
    assert history.broken() == broken
    history.commits(setting("topic", name, "8"))
    assert history.broken() == {INVENTED}


@pytest.mark.parametrize(("is_deleted", "broken"), [(True, set()), (False, {MISSING})])
def test_new_partitions_on_zookeeper_get_no_state_only_if_their_topic_is_deleted(is_deleted, broken):
    history = Cluster()
    history.header |= {"mode": "zk", "zookeepers": [1]}
    history.client("invoke", "create-partitions", "a", {"count": 2}, 1)
    history.client("invoke", "delete-topic", "a", {}, 2)
    if is_deleted:
        history.commits(("RemoveTopicRecord", {"topic_id": "t"}))
    history.client("ok", "create-partitions", "a", {"topic_id": "t"}, 1)
    assert history.broken() == broken


def partitions(topic_id: str, *numbers: int, **fields: Any) -> list[tuple[str, dict]]:
    return [("PartitionRecord", partition(topic_id)[1] | {"partition": number, **fields}) for number in numbers]


@pytest.mark.parametrize(("replicas", "is_wrong"), [([11], True), ([12, 13], False), ([11, 12, 13], True)])
def test_an_added_partition_has_the_replication_factor_of_its_topic(replicas, is_wrong):
    history = Cluster()
    history.client("invoke", "create-partitions", "a", {"count": 3}, 1)
    history.commits(*partitions("t", 1, 2, replicas=replicas))
    assert history.broken() == ({INVENTED} if is_wrong else set())


@pytest.mark.parametrize(("number", "broken", "skipped"), [(1, set(), 0), (2, set(), 1), (3, {INVENTED}, 0)])
def test_a_requested_partition_on_zookeeper_can_be_the_only_one_with_a_state(number, broken, skipped):
    history = Cluster()
    history.header |= {"mode": "zk", "zookeepers": [1]}
    history.client("invoke", "create-topic", "b", {"assignments": [[13, 14], [11, 12]]}, 1)
    history.commits(topic("b", "u"))
    if number > 1:
        history.client("invoke", "create-partitions", "b", {"count": 3}, 2)
    history.commits(*partitions("u", number))
    assert history.broken() == broken
    (result,) = results_of(history.header, history.recorder.events, MetadataEntries)
    assert result.unchecked.get((INVENTED, "not-observed"), 0) == skipped


@pytest.mark.parametrize(("count", "broken"), [(2, set()), (3, {INVENTED})])
def test_an_internal_topic_gets_no_more_partitions_than_configured(count, broken):
    history = Cluster()
    history.header |= {"properties": {"offsets.topic.num.partitions": "2"}}
    history.commits(topic("__consumer_offsets", "u"), *partitions("u", *range(count)))
    assert history.broken() == broken


@pytest.mark.parametrize(("count", "broken"), [(1, {MISSING}), (2, set()), (3, {INVENTED})])
def test_a_topic_gets_the_default_number_of_partitions(count, broken):
    history = Cluster(partitions=1)
    history.header |= {"properties": {"num.partitions": "2"}}
    history.client("invoke", "create-topic", "b", {}, 1)
    history.commits(topic("b", "u"), *partitions("u", *range(count)))
    history.client("ok", "create-topic", "b", {"topic_id": "u"}, 1)
    assert history.broken() == broken
