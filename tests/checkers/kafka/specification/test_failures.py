"""A valid request may fail only during a disturbance, or while the state explains it."""

from typing import Any

import pytest
from written.real_history import KEY, ClientHistory

from fencepost.histories.event import FAIL, INFO, INVOKE

LASTING = ["NoLastingFailure"]
WRITE = {"records": ["a"], "acks": -1}


def started(**header: Any) -> ClientHistory:
    """Whole Kafka after its start. Each request takes 2 s."""
    history = ClientHistory(**{"virtual_time": True, "clients": [1001, 1002], **header})
    history.ask("create-topic", "orders", {"partitions": 2, "replication_factor": 3}, {})
    history.wait(12)
    return history


def fail(history: ClientHistory, times: int = 4, error: str = "NOT_ENOUGH_REPLICAS", key: str = KEY) -> ClientHistory:
    for _ in range(times):
        history.ask("produce", key, WRITE, {}, type_=FAIL, error=error)
    return history


def rules(history: ClientHistory) -> list[str]:
    result = history.results()["failures"]
    assert not result.crashed, result.notes
    return [violation.rule for violation in result.violations]


@pytest.mark.parametrize(("known", "taken", "expected"), [(8, "b", []), (7, "b", LASTING), (8, "a", LASTING)])
def test_only_a_leader_without_state_for_the_producer_explains_an_overtaken_batch(
    known: int, taken: str, expected: list[str]
) -> None:
    history, write = started(), {"records": ["a", "b"], "acks": -1, "idempotent": True}

    def append(offset: int, record: str, producer: int, sequence: int) -> None:
        value = {"base_offset": offset, "records": [record], "role": "leader", "producer": [producer, 0, sequence]}
        history.recorder.observe(
            history.now_us, "log-append", 1, KEY, {**value, "topic_id": "t"}, None, {"leader_epoch": 0}
        )

    append(0, "earlier", known, 0)
    history.write(INVOKE, "produce", KEY, write)
    append(1, taken, 7, 1)
    history.wait(10)
    history.write(INFO, "produce", KEY, write, error="TIMED_OUT")
    assert rules(history) == expected


def test_in_real_time_a_lasting_failure_is_only_a_note() -> None:
    result = fail(started(virtual_time=False), 8).results()["failures"]
    assert (result.violations, len(result.notes)) == ([], 1)


@pytest.mark.parametrize(("partition", "expected"), [(KEY, []), ("orders-1", LASTING)])
def test_an_election_disturbs_only_its_partition(partition: str, expected: list[str]) -> None:
    history = started()
    history.ask("elect-leader", partition, {"election_type": "preferred"}, {})
    assert rules(fail(history, 1)) == expected


@pytest.mark.parametrize(("key", "expected"), [("orders-2", []), ("other-0", []), ("orders-1", LASTING)])
def test_only_a_partition_that_was_created_must_be_known(key: str, expected: list[str]) -> None:
    assert rules(fail(started(), error="UNKNOWN_TOPIC_OR_PARTITION", key=key)) == expected


@pytest.mark.parametrize(("topic", "expected"), [("orders", []), ("other", LASTING)])
def test_a_deletion_explains_the_failures_of_its_topic(topic: str, expected: list[str]) -> None:
    history = started()
    history.ask("delete-topic", topic, {}, {})
    assert rules(fail(history, error="TIMED_OUT")) == expected


@pytest.mark.parametrize(("end", "expected"), [(None, []), ("abort", LASTING)])
def test_an_open_transaction_explains_unstable_offsets(end: str | None, expected: list[str]) -> None:
    history = started()
    done = {"sends": [], "offsets": {KEY: 3}, "end": end}
    history.ask("txn", "app", {"group": "g"}, done, process=1, type_=FAIL, error="ABORTED")
    for _ in range(6):
        history.ask("fetch-offsets", "g", {"partitions": [KEY]}, {}, type_=FAIL, error="UNSTABLE_OFFSET_COMMIT")
    assert rules(history) == expected


@pytest.mark.parametrize(
    ("error", "expected"),
    [("KafkaException", ["NoSpuriousFatalError"]), ("LogTruncationException", []), ("FENCED_INSTANCE_ID", [])],
)
def test_a_fatal_exception_needs_a_documented_cause_even_during_a_fault(error: str, expected: list[str]) -> None:
    history = started()
    history.recorder.fault(history.now_us, "pause", 2, {"nodes": [2], "duration_us": 9_000_000})
    history.ask("poll", None, {"group": "g"}, {}, type_=FAIL, error=error)
    assert rules(history) == expected


@pytest.mark.parametrize("is_of_poll", [False, True])
def test_a_transactions_exception_is_the_consumers_only_if_its_poll_has_thrown_it(is_of_poll: bool) -> None:
    history, error = started(), "IllegalStateException"
    answer = {"sends": [], "offsets": {}} | ({"poll_error": error} if is_of_poll else {})
    history.ask("txn", "app", {"group": "g"}, answer, type_=FAIL, error=error)
    assert rules(history) == ["NoSpuriousFatalError"] * is_of_poll


def test_a_topic_that_is_created_again_must_be_served() -> None:
    history = started()
    history.ask("delete-topic", "orders", {}, {})
    history.ask("create-topic", "orders", {"replication_factor": 3}, {})
    history.wait(2)
    assert rules(fail(history)) == LASTING


@pytest.mark.parametrize(("has_member", "expected"), [(True, []), (False, LASTING)])
def test_only_a_group_with_members_may_refuse_a_commit_from_outside(has_member: bool, expected: list[str]) -> None:
    history = started()
    history.ask("poll", None, {"group": "g" if has_member else "other"}, {"records": {}}, process=1)
    for _ in range(5):
        history.ask("commit-offsets", "g", {"offsets": {KEY: 3}}, {}, type_=FAIL, error="UNKNOWN_MEMBER_ID")
    assert rules(history) == expected


@pytest.mark.parametrize(("waited_s", "expected"), [(58, []), (75, LASTING)])
def test_an_admin_may_wait_for_a_silent_broker_until_its_deadline(waited_s: int, expected: list[str]) -> None:
    history = started()
    history.write(INVOKE, "fetch-offsets", "g", {"partitions": [KEY]}, 0)
    history.recorder.fault(history.now_us, "power-loss", 2, {"nodes": [2], "duration_us": 1_000_000})
    history.recorder.fault(history.now_us + 1, "recovered", None, {})
    history.wait(waited_s)
    history.write(FAIL, "fetch-offsets", "g", {"partitions": [KEY]}, 0, "TIMED_OUT")
    assert rules(history) == expected


@pytest.mark.parametrize(
    ("timeout_ms", "waited_s", "expected"),
    [(30_000, 65, []), (30_000, 75, LASTING), (3_000, 35, []), (3_000, 45, LASTING)],
)
def test_a_follower_may_wait_two_request_timeouts_on_a_silent_connection(
    timeout_ms: int, waited_s: int, expected: list[str]
) -> None:
    """Without that wait, the disturbance would end 14 s after its beginning."""
    history = started(properties={"request.timeout.ms": str(timeout_ms), "replica.lag.time.max.ms": "1000"})
    history.recorder.fault(history.now_us, "power-loss", 2, {"nodes": [2], "duration_us": 1_000_000})
    history.wait(waited_s)
    assert rules(fail(history)) == expected


def test_a_stall_hides_no_later_one_of_the_same_partition() -> None:
    history = fail(started())
    for _ in range(4):
        history.ask("produce", KEY, WRITE, {"base_offset": 0})
    assert rules(fail(history)) == LASTING * 2


@pytest.mark.parametrize(("took_s", "times", "expected"), [(0, 1, []), (0, 5, LASTING), (3, 1, LASTING)])
def test_an_admin_may_ask_a_former_leader_once_and_give_up_at_once(
    took_s: int, times: int, expected: list[str]
) -> None:
    history = started()
    history.ask("elect-leader", KEY, {"election_type": "preferred"}, {})
    history.wait(30)
    for _ in range(times):
        ended_us = history.now_us + took_s * 1_000_000 + 1000
        history.write(INVOKE, "delete-records", KEY, {"offset": 0})
        history.recorder.client(ended_us, INFO, "delete-records", 0, KEY, {"offset": 0}, "TIMED_OUT")
    assert rules(history) == expected


@pytest.mark.parametrize(("by_other", "expected"), [("bc", []), ("b", LASTING), ("", LASTING)])
def test_records_that_another_member_has_polled_wait_for_nobody(by_other: str, expected: list[str]) -> None:
    history = started()

    def poll(process: int, records: str) -> None:
        polled = {KEY: [["abc".index(record), record] for record in records]} if records else {}
        history.ask("poll", None, {"group": "g"}, {"records": polled, "assigned": [KEY]}, process)

    for offset, record in enumerate("abc"):
        history.produce(record, offset)
    poll(0, "a")
    poll(1, by_other)
    for _ in range(40):
        poll(0, "")
    history.final(*"abc")
    assert rules(history) == expected


@pytest.mark.parametrize(("offset", "expected"), [(3, []), (2, LASTING)])
def test_records_that_an_operator_has_skipped_wait_for_nobody(offset: int, expected: list[str]) -> None:
    history = started()
    for position, record in enumerate("abc"):
        history.produce(record, position)
    history.ask("poll", None, {"group": "g"}, {"records": {KEY: [[0, "a"]]}}, 0)
    history.ask("commit-offsets", "g", {"offsets": {KEY: offset}, "member": "", "generation": -1}, {}, 1)
    for _ in range(40):
        history.ask("poll", None, {"group": "g"}, {"records": {}, "assigned": [KEY]}, 0)
    history.final(*"abc")
    assert rules(history) == expected
