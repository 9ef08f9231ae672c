"""A permanent refusal is reported only if nothing explains it."""

from collections.abc import Callable

import pytest
from written.checked_history import broken_rules, result_of
from written.partition_history import FAIL, INFO, INVOKE, KEY, OK, TOPIC, TOPIC_ID, PartitionHistory
from written.served_history import ServedHistory

from fencepost.checkers.kafka.refusals.checker import FalseRefusals
from fencepost.checkers.kafka.specification.access import Access
from fencepost.histories.event import FAULT
from fencepost.histories.vocabulary import OBSERVATIONS

DENIED, UNKNOWN, GAP = "TOPIC_AUTHORIZATION_FAILED", "UNKNOWN_TOPIC_OR_PARTITION", "OUT_OF_ORDER_SEQUENCE_NUMBER"
WRITE = {"records": ["p0-0"], "acks": -1, "idempotent": True}
NEXT = {**WRITE, "records": ["p0-1"]}
OPEN = {
    "properties": {"allow.everyone.if.no.acl.found": "true"},
    "clients": [1001, 1002],
    "recovery_us": {"clients": 5_000},
}

TIMED = {"observations": list(OBSERVATIONS), "scheduled_operations": 1, "recovery_us": {"clients": 5_000}}


def create(history: PartitionHistory) -> None:
    history.asks("create-topic", TOPIC, {"partitions": 1}, OK, {"partitions": 1})


def recover(history: PartitionHistory, outside: tuple[int, ...] = ()) -> None:
    history.observe("controller-claimed", 101, None, {}, controller_epoch=1)
    for broker in (1, 2, 3):
        history.observe("broker-state", broker, None, {"state": "RUNNING", "incarnation_id": f"{broker}-1"})
    history.add(FAULT, "heal", value={"quiet_us": 0, "outside": list(outside)})
    history.add(FAULT, "recovered")


def decide(history: PartitionHistory, allowed: bool, resource: str = f"topic:{TOPIC}") -> None:
    history.observe(
        "authorised",
        1,
        resource,
        {"principal": "User:client0", "operation": "WRITE", "allowed": allowed, "metadata_offset": 1},
    )


def wait(history: PartitionHistory) -> None:
    """Let more time pass than a client's request takes."""
    for _ in range(10):
        decide(history, True)


def write(history: PartitionHistory, lacking: int | None = None) -> None:
    """Brokers 1 and 2 get an acknowledged record, and then the broker `lacking` or 2 leads."""
    history.everyone_writes(0, "p0-0", nodes=(1, 2))
    history.asks("produce", KEY, WRITE, OK, WRITE)
    history.leads(lacking or 2, 1, (lacking or 2,))


def write_to_next_topic(history: PartitionHistory, is_former_led: bool) -> None:
    """The topic is created again and gets a record. Broker 1 may have missed that."""
    history.leads(1, 0, (1, 2, 3))
    if not is_former_led:
        history.about("replica-stopped", 1, {"deleted": True}, leader_epoch=0)
    history.recreates()
    history.asks("produce", KEY, WRITE, OK, WRITE)


@pytest.mark.parametrize(
    ("error", "key", "before", "is_false"),
    [
        (DENIED, KEY, lambda history: decide(history, True), True),
        (DENIED, KEY, lambda history: decide(history, False), False),
        (DENIED, KEY, lambda history: decide(history, False, "topic:audit"), True),
        (DENIED, KEY, lambda history: (decide(history, False), wait(history)), True),
        (UNKNOWN, KEY, recover, True),
        (UNKNOWN, KEY, lambda history: None, False),
        (UNKNOWN, KEY, lambda history: recover(history, (3,)), True),
        (UNKNOWN, f"{TOPIC}-1", recover, False),
        (UNKNOWN, KEY, lambda history: (recover(history), history.recreates()), False),
        (UNKNOWN, KEY, lambda history: (history.recreates(), create(history), recover(history)), True),
        (UNKNOWN, KEY, lambda history: (history.asks("delete-topic", TOPIC, {}, FAIL, {}), recover(history)), True),
        (GAP, KEY, lambda history: history.asks("produce", KEY, WRITE, OK, WRITE), True),
        (GAP, KEY, lambda history: history.asks("produce", KEY, WRITE, INFO, WRITE), False),
        (GAP, KEY, lambda history: [history.asks("produce", KEY, WRITE, end, WRITE) for end in (INFO, OK)], True),
        (GAP, KEY, lambda history: history.asks("produce", KEY, WRITE, INFO, WRITE, process=1), True),
        (GAP, KEY, lambda history: history.asks("produce", KEY, WRITE, INFO, WRITE, process=2), False),
        (GAP, KEY, lambda history: write(history, lacking=3), False),
        (GAP, KEY, write, True),
        (GAP, KEY, lambda history: write_to_next_topic(history, is_former_led=True), False),
        (GAP, KEY, lambda history: write_to_next_topic(history, is_former_led=False), True),
        (GAP, KEY, lambda history: (write(history, lacking=3), history.asks("produce", KEY, NEXT, OK, NEXT)), True),
    ],
)
def test_a_refusal_needs_a_reason(
    error: str, key: str, before: Callable[[PartitionHistory], object], is_false: bool
) -> None:
    history = PartitionHistory(**OPEN)
    create(history)
    before(history)
    history.add(INVOKE, "produce", process=0, key=key, value=NEXT)
    history.add(FAIL, "produce", process=0, key=key, value=NEXT, error=error)
    assert broken_rules(history.header, history.events, FalseRefusals) == ["NoFalseRefusal"] * is_false


@pytest.mark.parametrize(
    ("denied", "closed", "is_false"), [("g", "old", False), ("h", "old", True), ("g", "new", True)]
)
def test_only_a_consumer_that_was_there_keeps_the_denial_of_its_group(denied: str, closed: str, is_false: bool) -> None:
    history, error = PartitionHistory(**OPEN), "GROUP_AUTHORIZATION_FAILED"
    member = {"member": "m", "protocol": "classic", "topics": [TOPIC]}
    history.observe("consumer-state", 1001, "g", {**member, "state": "subscribed", "consumer": "old"})
    decide(history, False, f"group:{denied}")
    wait(history)
    history.add(INVOKE, "poll", process=0, value={"group": "g"})
    history.add(
        "observe",
        "consumer-state",
        node=1001,
        key="g",
        value={**member, "state": "closed", "consumer": closed},
        error=error,
    )
    history.add(FAIL, "poll", process=0, value={"group": "g"}, error=error)
    assert broken_rules(history.header, history.events, FalseRefusals) == ["NoFalseRefusal"] * is_false


@pytest.mark.parametrize(("producer", "is_false"), [("old", False), ("new", True)])
def test_only_a_producer_that_was_there_keeps_a_denial(producer: str, is_false: bool) -> None:
    history, started = PartitionHistory(**OPEN), {"producer": "old", "timeout_us": 1}
    history.asks("init-transactions", "app", started, OK, started)
    decide(history, False, f"topic:{TOPIC}")
    wait(history)
    history.add(INVOKE, "txn", process=0, key="app", value={"producer": producer})
    history.add(FAIL, "txn", process=0, key="app", value={"producer": producer, "sends": []}, error=DENIED)
    assert broken_rules(history.header, history.events, FalseRefusals) == ["NoFalseRefusal"] * is_false


def test_a_denial_that_no_broker_would_record_is_counted() -> None:
    history = PartitionHistory()
    history.add(INVOKE, "produce", process=0, key=KEY, value=WRITE)
    history.add(FAIL, "produce", process=0, key=KEY, value=WRITE, error=DENIED)
    result = result_of(history.header, history.events, FalseRefusals)
    assert (result.violations, result.unchecked) == ([], {("NoFalseRefusal", "not-observed"): 1})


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
        history.recreates()
    history.add(INVOKE, f, process=0, key=KEY, value=value)
    history.add(INFO, f, process=0, key=KEY, error=error)
    assert broken_rules(history.header, history.events, FalseRefusals) == ["NoFalseRefusal"] * is_false


@pytest.mark.parametrize(
    ("key", "paused", "is_false"), [(KEY, 1001, True), (KEY, 101, False), ("orders-1", 1001, False)]
)
def test_a_controller_knows_a_partition_from_before_the_faults(key: str, paused: int, is_false: bool) -> None:
    history = PartitionHistory(**TIMED)
    history.add(FAULT, "pause", value={"nodes": [paused], "duration_us": 1})
    for _ in range(40):
        wait(history)
    history.add(FAULT, "pause", value={"nodes": [101], "duration_us": 1_000_000})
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
    history = PartitionHistory(**TIMED)
    recover(history)
    history.add(INVOKE, "remove-controller", process=0, key="103", value={})
    if has_resigned:
        history.observe("raft-state", 101, None, {"state": "resigned"}, leader_epoch=1)
    history.add(INFO, "remove-controller", process=0, key="103", value={}, error="NOT_LEADER_OR_FOLLOWER")
    assert broken_rules(history.header, history.events, FalseRefusals) == ["NoFalseRefusal"] * (not has_resigned)


@pytest.mark.parametrize(("key", "rules"), [("orders-1", []), (KEY, ["NoFalseRefusal"])])
def test_a_late_response_to_a_creation_does_not_describe_the_next_topic_of_that_name(key, rules) -> None:
    history = PartitionHistory(**OPEN)
    history.add(INVOKE, "create-topic", process=1, key=TOPIC, value={"partitions": 2})
    history.recreates()
    history.asks("create-topic", TOPIC, {"partitions": 1}, OK, {"partitions": 1, "topic_id": "new"})
    history.completes("create-topic", TOPIC, OK, {"partitions": 2, "topic_id": TOPIC_ID}, process=1)
    recover(history)
    history.add(INVOKE, "final-read", process=0, key=key, value={})
    history.add(FAIL, "final-read", process=0, key=key, value={}, error=UNKNOWN)
    assert broken_rules(history.header, history.events, FalseRefusals) == rules


def on_whole_kafka(properties: dict[str, str] | None = None, **header: object) -> ServedHistory:
    header |= {"target": "kafka", "virtual_time": True, "scheduled_operations": 0}
    history = ServedHistory(properties=properties or {}, **header)
    history.observe("controller-claimed", 1, {}, controller_epoch=1)
    return history


@pytest.mark.parametrize(
    ("error", "expected"),
    [
        ("UNKNOWN_TOPIC_OR_PARTITION", ["NoFalseRefusal"]),
        ("INVALID_REQUIRED_ACKS", ["NoFalseRefusal"]),
        ("MESSAGE_TOO_LARGE", []),
        ("IllegalStateException", []),
        ("NullPointerException", ["NoFalseRefusal"]),
        (DENIED, []),
    ],
)
def test_whole_kafka_may_refuse_only_for_a_cause_that_its_history_cannot_show(error: str, expected: list[str]) -> None:
    assert on_whole_kafka().at(20).fails(error).broken(FalseRefusals) == expected


@pytest.mark.parametrize(
    ("error", "largest_bytes", "setting", "expected"),
    [
        ("MESSAGE_TOO_LARGE", 1_000_000, "log.segment.bytes", ["NoFalseRefusal"]),
        ("MESSAGE_TOO_LARGE", 1_000_001, "log.segment.bytes", []),
        ("MESSAGE_TOO_LARGE", 0, "message.max.bytes", []),
        ("RECORD_LIST_TOO_LARGE", 0, "message.max.bytes", ["NoFalseRefusal"]),
        ("RECORD_LIST_TOO_LARGE", 0, "log.segment.bytes", []),
        ("INVALID_RECORD", 0, "message.max.bytes", ["NoFalseRefusal"]),
        ("INVALID_TIMESTAMP", 0, "message.max.bytes", ["NoFalseRefusal"]),
        ("INVALID_TIMESTAMP", 0, "log.message.timestamp.before.max.ms", []),
    ],
)
def test_whole_kafka_refuses_a_small_write_only_for_a_setting(
    error: str, largest_bytes: int, setting: str, expected: list[str]
) -> None:
    history = on_whole_kafka({setting: "100"}, largest_record_bytes=largest_bytes)
    assert history.at(20).fails(error).broken(FalseRefusals) == expected


@pytest.mark.parametrize(
    ("kind", "second", "expected"), [("pause", 15.3, []), ("pause", 15.5, ["NoFalseRefusal"]), ("link", 15.5, [])]
)
def test_only_a_pause_leaves_no_connection_to_give_up(kind: str, second: float, expected: list[str]) -> None:
    history = on_whole_kafka().at(10).suffers(kind, 11, 1)
    assert history.at(second).fails("INVALID_REQUIRED_ACKS").broken(FalseRefusals) == expected


CREATION = ("create-topic", "audit", {"partitions": 1, "replication_factor": 1})
SUBSCRIPTION = ("subscribe", "billing", {"topics": ["orders"]})


@pytest.mark.parametrize(
    ("name", "value", "request_", "error"),
    [
        ("create.topic.policy.class.name", "example.Policy", CREATION, "POLICY_VIOLATION"),
        ("group.max.size", "1", SUBSCRIPTION, "GROUP_MAX_SIZE_REACHED"),
        ("group.consumer.migration.policy", "disabled", SUBSCRIPTION, "INCONSISTENT_GROUP_PROTOCOL"),
    ],
)
def test_a_setting_of_whole_kafka_explains_its_refusal(name: str, value: str, request_: tuple, error: str) -> None:
    for properties, expected in (({name: value}, []), ({}, ["NoFalseRefusal"])):
        history = on_whole_kafka(properties).at(20).exchange("join", "a", protocols=["range"])
        history.exchange("join", "b", error, protocols=["range"])
        assert history.asks(*request_, error).broken(FalseRefusals) == expected


@pytest.mark.parametrize(
    ("name", "expected"), [("controller_mutation_rate", []), ("request_percentage", ["NoFalseRefusal"])]
)
def test_only_its_quota_throttles_a_creation(name: str, expected: list[str]) -> None:
    history = on_whole_kafka().at(20).asks("alter-client", "user:", {"name": name, "value": "1"})
    assert history.asks(*CREATION, "THROTTLING_QUOTA_EXCEEDED").broken(FalseRefusals) == expected


@pytest.mark.parametrize(("polled", "expected"), [("workers", []), ("others", ["NoFalseRefusal"])])
def test_whole_kafka_does_not_show_the_members_of_a_share_group(polled: str, expected: list[str]) -> None:
    history = on_whole_kafka().at(20).asks("share-poll", polled, {"consumer": "a", "topics": ["orders"]})
    assert history.asks("delete-group", "workers", {}, "NON_EMPTY_GROUP").broken(FalseRefusals) == expected


@pytest.mark.parametrize(("name", "expected"), [("local.retention.ms", []), ("segment.ms", ["NoFalseRefusal"])])
def test_a_default_can_contradict_another_setting(name: str, expected: list[str]) -> None:
    history = on_whole_kafka().at(20).asks("alter-config", "orders", {"name": name, "value": "999999999"})
    history.asks("alter-config", "orders", {"name": "retention.ms", "value": None}, "INVALID_CONFIG")
    assert history.broken(FalseRefusals) == expected


@pytest.mark.parametrize(("is_open", "expected"), [("true", ["NoFalseRefusal"]), ("false", [])])
def test_whole_kafka_may_not_deny_an_open_topic_without_acls(is_open: str, expected: list[str]) -> None:
    authorizer = "org.apache.kafka.metadata.authorizer.StandardAuthorizer"
    history = ServedHistory(
        target="kafka",
        virtual_time=True,
        observations=[name for name in OBSERVATIONS if name != "authorised"],
        principals=["User:client0", "User:client1"],
        properties={"authorizer.class.name": authorizer, "allow.everyone.if.no.acl.found": is_open},
    )
    assert history.at(20).fails(DENIED).broken(Access) == expected
