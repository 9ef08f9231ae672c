"""Re-created topics and log starts in the histories of real brokers."""

import lzma
from pathlib import Path
from typing import Any

import pytest
from written.real_history import KEY, ClientHistory

from fencepost.checkers.core.findings import Violation
from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.histories.event import FAIL, INFO, OK
from fencepost.histories.history import read_history

LOST = "NoAckedRecordLost"
OWN_CLUSTER = ["leader-seen", "raft-state", "node-started"]
COMMITTED = {"isolation_level": "read_committed"}


def create(history: ClientHistory, topic_id: str, **configs: str) -> None:
    history.ask("create-topic", "orders", {"configs": configs}, {"topic_id": topic_id})


def recreated(deletion: str = OK, is_known: bool = False, **header: Any) -> ClientHistory:
    """The topic "old" gets two records, and is replaced by "new"."""
    history = ClientHistory(**header)
    create(history, "old")
    history.produce("a", 0)
    history.produce("b", 1)
    history.ask("delete-topic", "orders", {}, {"topic_id": "old"} if deletion == OK else {}, 1, deletion)
    create(history, "new")
    if is_known:
        for broker in (1, 2, 3):
            value = {"topic_id": "new", "isr": [1, 2, 3], "replicas": [1, 2, 3], "told_by": broker}
            history.recorder.observe(history.now_us, "leader-seen", 1, KEY, value, None, {"leader_epoch": 0})
    return history


def verdict(history: ClientHistory, checker: str = "client-guarantees") -> str:
    return str(history.results()[checker].verdict)


def recorded_violations(name: str, folder: Path) -> list[Violation]:
    packed = Path(__file__).with_name("recorded") / f"{name}.jsonl.xz"
    (path := folder / "history.jsonl").write_bytes(lzma.decompress(packed.read_bytes()))
    history = read_history(path)
    return [violation for result in run_checkers(history.header, history.events) for violation in result.violations]


@pytest.mark.slow
def test_a_deletion_by_retention_is_not_blamed_on_the_minimum_isr(tmp_path: Path) -> None:
    """The history is that of DELETED-TOPIC-SETTINGS on 4.4.0, with a failover and min.insync.replicas=1."""
    (loss,) = [violation for violation in recorded_violations("stale-retention", tmp_path) if violation.rule == LOST]
    assert loss.setting is None


@pytest.mark.parametrize(("name", "words"), [("recreated-topic", "6 acknowledged"), ("log-start", "20 acknowledged")])
def test_the_losses_of_real_kafka_are_found(name: str, words: str, tmp_path: Path) -> None:
    (loss,) = recorded_violations(name, tmp_path)
    assert loss.rule == LOST
    assert words in loss.message
    assert "which no setting or request explains" in loss.message


@pytest.mark.parametrize(("kept", "expected"), [("cd", "valid"), ("d", "invalid")])
def test_the_last_life_of_a_topic_is_checked(kept: str, expected: str) -> None:
    history = recreated()
    history.produce("c", 0)
    history.produce("d", 1)
    history.final(*kept)
    assert verdict(history) == expected


def test_a_life_between_two_deletions_is_checked() -> None:
    history = recreated()
    history.produce("c", 0)
    history.produce("d", 0)
    history.ask("delete-topic", "orders", {}, {"topic_id": "new"})
    assert list(history.broken()) == ["PartitionLogLinearizable"]


def test_a_re_created_topic_needs_a_final_read() -> None:
    history = recreated()
    history.produce("c", 0)
    assert verdict(history) == "unknown"


@pytest.mark.parametrize(("is_known", "expected"), [(False, "unknown"), (True, "invalid")])
def test_a_broker_with_old_metadata_may_continue_the_deleted_log(is_known: bool, expected: str) -> None:
    history = recreated(is_known=is_known)
    history.produce("c", 2)
    history.produce("d", 0)
    history.final("d")
    assert verdict(history) == expected


def test_a_late_poll_of_the_deleted_topic_contradicts_nothing() -> None:
    history = recreated()
    history.produce("c", 0)
    history.poll((0, "a"))
    history.final("c")
    assert verdict(history) == "valid"


def test_a_final_read_with_deleted_records_is_not_valid() -> None:
    history = recreated()
    history.produce("c", 2)
    history.final("a", "b", "c")
    assert verdict(history) == "unknown"


@pytest.mark.parametrize(("listed", "broken"), [("new", [LOST]), ("third", [])])
def test_an_unanswered_deletion_may_remove_the_next_topic(listed: str, broken: list[str]) -> None:
    history = recreated(INFO)
    history.produce("c", 0)
    history.ask("create-topic", "orders", {}, {}, type_=INFO)
    history.produce("d", 0)
    history.final("d")
    history.ask("describe-topics", None, {}, {"topics": {"orders": listed}})
    assert list(history.broken()) == broken


@pytest.mark.parametrize(("is_rewritten", "broken"), [(False, []), (True, ["CommittedOffsetReadable"])])
def test_the_offsets_of_a_re_created_topic_are_checked(is_rewritten: bool, broken: list[str]) -> None:
    history = recreated(is_known=is_rewritten)
    history.ask("commit-offsets", "g", {"offsets": {KEY: 0}, "member": "m", "generation": 1}, {})
    history.ask("final-offsets", "g", {"partitions": [KEY]}, {"offsets": {KEY: -1}})
    assert list(history.broken()) == broken


def commit(history: ClientHistory, record: str, offset: int) -> None:
    did = {"sends": [[KEY, record, offset]], "polls": [], "offsets": {}, "end": "commit"}
    history.ask("txn", "app", {"producer": "0.1"}, did)


@pytest.mark.parametrize(("start", "expected"), [(0, "valid"), (2, "invalid")])
def test_transactions_count_in_the_life_of_their_topic(start: int, expected: str) -> None:
    history = recreated(is_known=True, workload="transactions", observations=OWN_CLUSTER)
    commit(history, "c", 0)
    commit(history, "d", 2)
    records = [[offset, record] for offset, record in ((0, "c"), (2, "d")) if offset >= start]
    answer = {"records": records, "log_start_offset": start, "end_offset": 4, "stable_offset": 4}
    history.ask("final-read", KEY, COMMITTED, answer)
    assert verdict(history, "transaction-reads") == expected


@pytest.mark.parametrize(
    ("offset", "outcome", "expected"), [(2, OK, "valid"), (3, INFO, "unknown"), (0, OK, "invalid")]
)
def test_delete_records_explains_a_missing_record_of_a_transaction(offset: int, outcome: str, expected: str) -> None:
    history = ClientHistory(workload="transactions", observations=OWN_CLUSTER)
    commit(history, "c", 0)
    commit(history, "d", 2)
    history.ask("delete-records", KEY, {"offset": offset}, {}, type_=outcome)
    answer = {"records": [[2, "d"]], "log_start_offset": 2, "end_offset": 4, "stable_offset": 4}
    history.ask("final-read", KEY, COMMITTED, answer)
    assert verdict(history, "transaction-reads") == expected
    assert (verdict(history) == "valid") == (expected == "valid")


@pytest.mark.parametrize(("leaders_log", "expected"), [("d", "invalid"), ("dc", "unknown")])
def test_the_logs_show_whether_a_missing_tail_is_lost(leaders_log: str, expected: str) -> None:
    history = recreated(observations=[*OWN_CLUSTER, "log-append", "leader-start"])
    removal = [[0, "TopicRecord", {"name": "orders", "topic_id": "old"}], [1, "RemoveTopicRecord", {"topic_id": "old"}]]
    start = {"end_offset": 0, "high_watermark": 0, "epoch_start_offset": 0, "isr": [1], "replicas": [1]}
    observe, epochs = history.recorder.observe, {"leader_epoch": 0, "partition_epoch": 0}
    observe(
        history.now_us,
        "metadata-applied",
        1,
        None,
        {"records": removal, "end_offset": 2, "role": "controller"},
        None,
        epochs,
    )
    observe(history.now_us, "leader-start", 1, KEY, {"topic_id": "new", **start}, None, epochs)
    appended = {"topic_id": "new", "base_offset": 0, "records": ["d", "c"], "role": "leader"}
    observe(history.now_us, "log-append", 1, KEY, appended, None, epochs)
    history.produce("d", 0)
    history.produce("c", 1)
    cut = {"topic_id": "new", "end_offset": len(leaders_log), "old_end_offset": 2, "high_watermark": 0}
    observe(history.now_us, "log-truncate", 1, KEY, cut, None, epochs)
    history.final("d")
    result = history.results()["client-guarantees"]
    assert (result.verdict, ["beyond the end" in gap for gap in result.gaps]) == (
        expected,
        [True] * (expected == "unknown"),
    )


def shortened(history: ClientHistory) -> str:
    """Write two records, and return the verdict of a final read that begins with the second, five seconds later."""
    history.produce("a", 0)
    history.produce("b", 1)
    history.final("b", start=1)
    return verdict(history)


@pytest.mark.parametrize(
    ("properties", "expected"),
    [
        ({}, "invalid"),
        ({"log.retention.ms": "5000"}, "unknown"),
        ({"log.retention.ms": "5001"}, "invalid"),
        ({"log.retention.ms": "-1", "log.retention.bytes": "-1"}, "invalid"),
        ({"log.retention.bytes": "1000"}, "unknown"),
    ],
)
def test_a_log_start_needs_a_setting_that_explains_it(properties: dict[str, str], expected: str) -> None:
    assert shortened(ClientHistory(observations=OWN_CLUSTER, properties=properties)) == expected


def test_the_settings_of_an_existing_cluster_are_not_known() -> None:
    assert shortened(ClientHistory()) == "unknown"


@pytest.mark.parametrize(("is_removed", "expected"), [(False, "unknown"), (True, "invalid")])
def test_a_setting_that_was_removed_before_the_creation_explains_nothing(is_removed: bool, expected: str) -> None:
    history = ClientHistory(observations=OWN_CLUSTER)
    history.ask("alter-broker-config", "1", {"name": "log.retention.ms", "value": "1"}, {})
    history.ask(
        "alter-broker-config", "1", {"name": "log.retention.ms", "value": None}, {}, 0, OK if is_removed else INFO
    )
    create(history, "only")
    assert shortened(history) == expected


@pytest.mark.parametrize(("pauses", "expected"), [(1, "unknown"), (2, "invalid")])
def test_a_removed_setting_counts_until_the_brokers_have_applied_that(pauses: int, expected: str) -> None:
    history = ClientHistory(observations=OWN_CLUSTER)
    for value in ("1", None):
        history.ask("alter-config", "orders", {"name": "retention.ms", "value": value}, {})
    for _ in range(pauses):
        history.ask("describe-topics", None, {}, {"topics": {}})
    assert shortened(history) == expected


@pytest.mark.parametrize(
    ("offset", "outcome", "expected"),
    [
        (2, OK, "valid"),
        (2, INFO, "valid"),
        (3, INFO, "unknown"),
        (-1, OK, "valid"),
        (-1, INFO, "unknown"),
        (1, OK, "invalid"),
        (2, FAIL, "invalid"),
    ],
)
def test_delete_records_explains_only_the_records_below_its_offset(offset: int, outcome: str, expected: str) -> None:
    history = ClientHistory(observations=OWN_CLUSTER)
    for position, record in enumerate("abc"):
        history.produce(record, position)
    history.ask("delete-records", KEY, {"offset": offset}, {}, type_=outcome)
    history.final("c", start=2)
    assert verdict(history) == expected
