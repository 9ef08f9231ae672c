"""A permanent refusal is reported only if nothing explains it."""

from collections.abc import Callable

import pytest
from checked_history import broken_rules
from partition_history import FAIL, INFO, INVOKE, KEY, OK, TOPIC, PartitionHistory

from fencepost.checkers.kafka.clients.false_refusals import FalseRefusals
from fencepost.histories.event import FAULT

DENIED, UNKNOWN, GAP = "TOPIC_AUTHORIZATION_FAILED", "UNKNOWN_TOPIC_OR_PARTITION", "OUT_OF_ORDER_SEQUENCE_NUMBER"
WRITE = {"records": ["p0-0"], "acks": -1, "idempotent": True}


def recover(history: PartitionHistory, outside: tuple[int, ...] = ()) -> None:
    history.add(FAULT, "heal", value={"quiet_us": 0, "outside": list(outside)})
    history.add(FAULT, "recovered")


def decide(history: PartitionHistory, allowed: bool) -> None:
    history.observe(
        "authorised",
        1,
        f"topic:{TOPIC}",
        {"principal": "User:client0", "operation": "WRITE", "allowed": allowed, "metadata_offset": 1},
    )


@pytest.mark.parametrize(
    ("error", "key", "before", "is_false"),
    [
        (DENIED, KEY, lambda history: decide(history, True), True),
        (DENIED, KEY, lambda history: decide(history, False), False),
        (UNKNOWN, KEY, recover, True),
        (UNKNOWN, KEY, lambda history: None, False),
        (UNKNOWN, KEY, lambda history: recover(history, (3,)), True),
        (UNKNOWN, f"{TOPIC}-1", recover, False),
        (UNKNOWN, KEY, lambda history: (history.asks("delete-topic", TOPIC, {}, INFO, {}), recover(history)), False),
        (GAP, KEY, lambda history: history.asks("produce", KEY, WRITE, OK, WRITE), True),
        (GAP, KEY, lambda history: history.asks("produce", KEY, WRITE, INFO, WRITE), False),
        (GAP, KEY, lambda history: [history.asks("produce", KEY, WRITE, end, WRITE) for end in (INFO, OK)], True),
        (
            GAP,
            KEY,
            lambda history: history.about(
                "log-truncate", 1, {"end_offset": 0, "old_end_offset": 0, "high_watermark": 0}, leader_epoch=0
            ),
            False,
        ),
    ],
)
def test_a_refusal_needs_a_reason(
    error: str, key: str, before: Callable[[PartitionHistory], object], is_false: bool
) -> None:
    history = PartitionHistory(properties={"allow.everyone.if.no.acl.found": "true"})
    history.asks("create-topic", TOPIC, {"partitions": 1}, OK, {"partitions": 1})
    before(history)
    history.add(INVOKE, "produce", process=0, key=key, value=WRITE)
    history.add(FAIL, "produce", process=0, key=key, value=WRITE, error=error)
    assert broken_rules(history.header, history.events, FalseRefusals) == ["NoFalseRefusal"] * is_false


@pytest.mark.parametrize(
    ("topic", "before", "is_false"),
    [
        ("new", recover, True),
        (TOPIC, recover, False),
        ("new", lambda history: None, False),
        ("new", lambda history: (history.asks("create-topic", "new", {}, INFO, {}), recover(history)), False),
    ],
)
def test_a_topic_exists_only_if_it_was_created(
    topic: str, before: Callable[[PartitionHistory], object], is_false: bool
) -> None:
    history = PartitionHistory()
    before(history)
    history.add(INVOKE, "create-topic", process=0, key=topic, value={})
    history.add(INFO, "create-topic", process=0, key=topic, error="TOPIC_ALREADY_EXISTS")
    assert broken_rules(history.header, history.events, FalseRefusals) == ["NoFalseRefusal"] * is_false


@pytest.mark.parametrize(("error", "is_false"), [("INVALID_REQUEST", True), ("NOT_COORDINATOR", False), (None, False)])
def test_a_leave_is_not_malformed(error: str | None, is_false: bool) -> None:
    history = PartitionHistory()
    history.add("observe", "consumer-state", node=1001, key="g", value={"state": "left", "member": "m"}, error=error)
    assert broken_rules(history.header, history.events, FalseRefusals) == ["NoFalseRefusal"] * is_false


@pytest.mark.parametrize(
    ("f", "value", "error", "is_deleted", "is_false"),
    [
        ("reassign", {"replicas": [1]}, "NO_REASSIGNMENT_IN_PROGRESS", False, True),
        ("reassign", {"replicas": None}, "NO_REASSIGNMENT_IN_PROGRESS", False, False),
        ("elect-leader", {}, "INVALID_TOPIC_EXCEPTION", False, True),
        ("elect-leader", {}, "INVALID_TOPIC_EXCEPTION", True, False),
    ],
)
def test_a_refused_move_needs_a_reason(f: str, value: dict, error: str, is_deleted: bool, is_false: bool) -> None:
    history = PartitionHistory()
    history.asks("create-topic", TOPIC, {"partitions": 1}, OK, {"partitions": 1})
    if is_deleted:
        history.asks("delete-topic", TOPIC, {}, INFO, {})
    history.add(INVOKE, f, process=0, key=KEY, value=value)
    history.add(INFO, f, process=0, key=KEY, error=error)
    assert broken_rules(history.header, history.events, FalseRefusals) == ["NoFalseRefusal"] * is_false


@pytest.mark.parametrize(
    ("key", "paused", "is_false"), [(KEY, 1001, True), (KEY, 101, False), ("orders-1", 1001, False)]
)
def test_a_controller_knows_a_partition_from_before_the_faults(key: str, paused: int, is_false: bool) -> None:
    history = PartitionHistory()
    history.add(FAULT, "pause", value={"nodes": [paused], "duration_us": 1})
    history.asks("create-topic", TOPIC, {"partitions": 1}, OK, {"partitions": 1})
    history.add(INVOKE, "reassign", process=0, key=key, value={"replicas": [1]})
    history.add(INFO, "reassign", process=0, key=key, error=UNKNOWN)
    assert broken_rules(history.header, history.events, FalseRefusals) == ["NoFalseRefusal"] * is_false


ACL = {"principal": "User:*", "operation": "READ", "permission": "ALLOW"}


@pytest.mark.parametrize(
    ("f", "key", "change", "is_false"),
    [
        ("alter-config", TOPIC, {"name": "retention.ms", "value": None}, True),
        ("alter-config", TOPIC, {"name": "retention.ms", "value": "soon"}, False),
        ("alter-client", "client:", {"name": "producer_byte_rate", "value": "1000"}, True),
        ("alter-client", "client:", {"name": "producer_byte_rate", "value": "0"}, False),
        ("alter-client", "user:a", {"name": "SCRAM-SHA-256", "value": None}, True),
        ("alter-client", "client:a", {"name": "SCRAM-SHA-256", "value": None}, False),
        ("create-acl", "group:g", ACL, True),
        ("create-acl", "cluster:other", ACL, False),
    ],
)
def test_a_valid_change_is_not_refused_as_invalid(f: str, key: str, change: dict, is_false: bool) -> None:
    history = PartitionHistory()
    history.add(INVOKE, f, process=0, key=key, value=change)
    history.add(FAIL, f, process=0, key=key, value=change, error="INVALID_REQUEST")
    assert broken_rules(history.header, history.events, FalseRefusals) == ["NoFalseRefusal"] * is_false


@pytest.mark.parametrize(
    ("f", "key", "error", "is_false"),
    [
        ("delete-topic", "missing", UNKNOWN, False),
        ("delete-topic", "missing", "INVALID_REQUEST", True),
        ("delete-topic", "not legal", "INVALID_TOPIC_EXCEPTION", False),
        ("elect-leader", "missing-0", "ELECTION_NOT_NEEDED", True),
        ("elect-leader", KEY, "ELECTION_NOT_NEEDED", False),
        ("elect-leader", "asked-0", "ELECTION_NOT_NEEDED", False),
    ],
)
def test_a_refusal_says_nothing_else_about_a_missing_topic(f: str, key: str, error: str, is_false: bool) -> None:
    history = PartitionHistory()
    history.add(INVOKE, "create-topic", process=1, key="asked", value={})
    history.add(INVOKE, f, process=0, key=key, value={})
    history.add(FAIL, f, process=0, key=key, value={}, error=error)
    assert broken_rules(history.header, history.events, FalseRefusals) == ["NoFalseRefusal"] * is_false


@pytest.mark.parametrize("has_resigned", [False, True])
def test_a_voter_change_finds_the_leader_of_a_recovered_quorum(has_resigned: bool) -> None:
    history = PartitionHistory()
    recover(history)
    history.add(INVOKE, "remove-controller", process=0, key="103", value={})
    if has_resigned:
        history.observe("raft-state", 101, None, {"state": "resigned"}, leader_epoch=1)
    history.add(INFO, "remove-controller", process=0, key="103", value={}, error="NOT_LEADER_OR_FOLLOWER")
    assert broken_rules(history.header, history.events, FalseRefusals) == ["NoFalseRefusal"] * (not has_resigned)
