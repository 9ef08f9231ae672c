"""Every operation has a rule on its failures, and its result has both bounds, in each life of a topic.

One run without faults uses each operation on two topics of the same name. Each test falsifies one response of it.
"""

from collections.abc import Callable, Sequence
from functools import cache
from typing import Any, NamedTuple

import pytest

from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.harness.judging.run import run
from fencepost.harness.spec.schedules.bug_reproductions import scenario_from_data
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, OK, Event
from fencepost.histories.header import Header

pytestmark = pytest.mark.slow
Data = dict[str, Any]
KEY, ORDERS = "orders-0", {"topic": "orders", "partition": 0}
BILLING, WORKERS = {"group": "billing", "topics": ["orders"]}, {"group": "workers", "topics": ["orders"]}
AUDIT = {"group": "audit", "partitions": [KEY]}
ACL = {"key": "topic:orders", "principal": "User:*", "operation": "ALL", "permission": "ALLOW"}
WRITE = {"f": "produce", **ORDERS, "count": 3, "acks": -1, "idempotent": False}
STEP_MS, FIRST_MS, CREATION_MS = 400, 4_000, 2_000
#: The operations of one life, in order. The last of each kind is the one that the tests falsify.
LIFE: list[Data] = [
    {"f": "create-topic", "key": "orders", "partitions": 1, "replication_factor": 1, "configs": {}},
    *[{"f": "share-poll", **WORKERS, "asked": False}] * 8,
    {"f": "subscribe", **BILLING},
    WRITE,
    {"f": "init-transactions", "key": "app"},
    {"f": "txn", "key": "app", "steps": [["send", "orders", 0]], "end": "commit"},
    WRITE,
    {"f": "share-poll", **WORKERS},
    {"f": "share-acknowledge", "group": "workers", "answers": ["accept"]},
    {"f": "poll", **BILLING},
    {"f": "commit-offsets", "group": "audit", "offsets": [["orders", 0, 2]]},
    {"f": "alter-config", "key": "orders", "name": "segment.ms", "value": "600000"},
    {"f": "alter-client", "key": "user:alice", "name": "producer_byte_rate", "value": "1000000"},
    {"f": "alter-broker-config", "key": "default", "name": "log.retention.ms", "value": "600000"},
    {"f": "alter-group-config", "key": "other", "name": "consumer.session.timeout.ms", "value": "5000"},
    {"f": "create-acl", **ACL},
    {"f": "fetch-offsets", **AUDIT},
    {"f": "list-offsets", **ORDERS},
    {"f": "describe-group", "group": "billing"},
    {"f": "list-groups"},
    {"f": "describe-topics"},
    {"f": "describe-config", "key": "orders"},
    {"f": "describe-client", "key": "user:alice"},
    {"f": "describe-acls", "key": "topic:orders"},
    {"f": "delete-records", **ORDERS, "offset": 1},
    {"f": "reassign", "key": KEY, "replicas": [1]},
    {"f": "delete-acl", **ACL},
    {"f": "delete-offsets", **AUDIT},
    {"f": "commit-offsets", "group": "audit", "offsets": [["orders", 0, 3]]},
    {"f": "delete-group", "group": "audit"},
    {"f": "commit-offsets", "group": "audit", "offsets": [["orders", 0, 4]]},
    {"f": "poll", **BILLING, "asked": False},
    {"f": "unsubscribe", "group": "billing"},
    {"f": "share-close", "group": "workers"},
    {"f": "alter-share-offsets", "group": "workers", "topic": "orders", "offset": 7},
    {"f": "create-partitions", "key": "orders", "count": 2},
]
LIFE_MS = (len(LIFE) + 3) * STEP_MS + CREATION_MS
FINAL_READS = [
    {"f": "final-read", **ORDERS},
    {"f": "final-read", **ORDERS, "partition": 1},
    {"f": "final-offsets", **AUDIT},
]


class Bounds(NamedTuple):
    """A field of a response, and the functions that take something from it, and add something to it."""

    field: str
    less: Callable[[Any], Any]
    more: Callable[[Any], Any]


def of_number(field: str) -> Bounds:
    return Bounds(field, lambda number: number - 1, lambda number: number + 1)


def of_entries(field: str, invented: Data) -> Bounds:
    return Bounds(field, lambda _: {}, lambda entries: entries | invented)


def of_records(field: str) -> Bounds:
    def more(records: Any) -> Any:
        offset, _, *rest = records[KEY][-1]
        return {KEY: [*records[KEY], [offset + 1, "invented", *rest]]}

    return Bounds(field, lambda records: {KEY: records[KEY][1:]}, more)


OFFSETS = Bounds("offsets", lambda _: {KEY: -1}, lambda offsets: {KEY: offsets[KEY] + 1})
BOUNDS = {
    "produce": of_number("base_offset"),
    "poll": of_records("records"),
    "share-poll": of_records("records"),
    "final-read": Bounds("records", lambda records: records[:-1], lambda records: [*records, [99, "invented"]]),
    "fetch-offsets": OFFSETS,
    "final-offsets": OFFSETS,
    "list-offsets": of_number("offset"),
    "delete-records": of_number("low_watermark"),
    "subscribe": Bounds("assignment", lambda _: [], lambda partitions: [*partitions, "invented-0"]),
    "describe-group": of_entries("members", {"invented": [KEY]}),
    "list-groups": of_entries("groups", {"invented": "Stable"}),
    "describe-topics": of_entries("topics", {"invented": "invented@1f"}),
    "describe-config": of_entries("entries", {"flush.messages": "7"}),
    "describe-client": of_entries("entries", {"consumer_byte_rate": "7"}),
    "describe-acls": of_entries("entries", {"User:invented READ ALLOW": "ALLOW"}),
}
#: Their responses have no result but success. The reads above show their effect.
WITHOUT_RESULT = {
    *("create-topic", "delete-topic", "create-partitions", "reassign", "create-acl", "delete-acl"),
    *("alter-config", "alter-client", "alter-broker-config", "alter-group-config", "alter-share-offsets"),
    *("commit-offsets", "delete-offsets", "delete-group", "unsubscribe", "init-transactions", "txn"),
    *("share-acknowledge", "share-close"),
}
#: The bounds that no rule has for the client's own result. A rule checks the servers' events instead.
UNBOUNDED = {
    ("subscribe", "less"): "GroupResponseIsTrue checks the response from which the client has copied its assignment",
    ("subscribe", "more"): "the same",
    (
        "share-poll",
        "less",
    ): "a poll may get any part of the records; ShareRecordDelivered checks that each is delivered",
}
#: The run does not use these. They have no result either, and `test_causes` shows that they have a rule on failures.
NOT_IN_RUN = {
    "elect-leader": "a topic with one replica needs no election",
    "unregister-broker": "it is a disturbance",
    "add-controller": "it is a disturbance",
    "remove-controller": "it is a disturbance",
    "describe-transactions": "only whole Kafka has it",
    "update-feature": "only a procedure sends it",
}


@cache
def history() -> tuple[Header, Sequence[Event]]:
    workload: list[Data] = []
    for start_ms in (FIRST_MS, FIRST_MS + LIFE_MS):
        times_ms = (start_ms + place * STEP_MS + (CREATION_MS if place else 0) for place in range(len(LIFE)))
        for time_ms, step in zip(times_ms, LIFE, strict=True):
            # A group that knew the former topic may keep its position, so each life has its own consumers.
            renamed = {"group": f"{step['group']}{start_ms}"} if step.get("group") in ("billing", "workers") else {}
            workload.append({"at": f"{time_ms}ms", **step, **renamed})
    end_ms = FIRST_MS + 2 * LIFE_MS
    workload.append({"at": f"{FIRST_MS + LIFE_MS - 2 * STEP_MS}ms", "f": "delete-topic", "key": "orders"})
    workload += ({"at": f"{end_ms + 1_000}ms", **read} for read in FINAL_READS)
    internal = ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")
    data = {
        "duration": f"{end_ms}ms",
        "shape": {"controllers": 1, "brokers": 1, "clients": 1},
        "properties": {f"{prefix}.replication.factor": "1" for prefix in internal},
        "faults": [],
        "workload": [{"client": 0, **step} for step in sorted(workload, key=lambda step: int(step["at"][:-2]))],
    }
    result = run(scenario_from_data(data, [], "the test"))
    assert result.verdict == "valid", [(check.violations, check.claims) for check in result.results if check.violations]
    return result.header, result.events


def response(f: str, life: int) -> Event:
    """Return the last response of a life that has a result. Final reads and the deletion belong to both lives."""
    until_us, field = (FIRST_MS + life * LIFE_MS) * 1_000, BOUNDS[f].field if f in BOUNDS else None
    answers = [event for event in history()[1] if (event.f, event.type) == (f, OK)]
    answers = [event for event in answers if field is None or (event.value.get(field) and event.key != "orders-1")]
    return next((event for event in reversed(answers) if event.time_us < until_us), answers[0])


def broken_with(false: Event) -> set[str]:
    """Return the rules that are broken, and `gap` if the run is UNKNOWN."""
    header, events = history()
    results = run_checkers(header, [false if event.index == false.index else event for event in events])
    assert not [result.notes for result in results if result.crashed]
    gaps = {"gap" for result in results for claim in result.claims if claim.gaps}
    return gaps.union(violation.rule for result in results for violation in result.violations)


def test_each_operation_is_listed() -> None:
    assert sorted([*BOUNDS, *WITHOUT_RESULT, *NOT_IN_RUN]) == sorted(ev.OPERATIONS)


@pytest.mark.parametrize("life", [1, 2])
@pytest.mark.parametrize("side", ["less", "more"])
@pytest.mark.parametrize("f", BOUNDS)
def test_a_result_has_both_bounds(f: str, side: str, life: int) -> None:
    true, bounds = response(f, life), BOUNDS[f]
    false = getattr(bounds, side)(true.value[bounds.field])
    broken = broken_with(true._replace(value={**true.value, bounds.field: false}))
    assert bool(broken) == ((f, side) not in UNBOUNDED)


@pytest.mark.parametrize("f", sorted({*BOUNDS, *WITHOUT_RESULT}))
def test_an_operation_may_not_fail_without_a_cause(f: str) -> None:
    false = response(f, 2)._replace(type=FAIL, error="UNKNOWN_SERVER_ERROR")
    assert broken_with(false) & {"NoLastingFailure", "NoFalseRefusal"}
