"""The state that a broker derives from a log: each rule fires on a stale report, and not on a correct one."""

from typing import Any

import pytest
from written.checked_history import broken_rules, result_of
from written.partition_history import KEY, TOPIC_ID, PartitionHistory

from fencepost.checkers.kafka.derived.logs import DerivedFromLogs


def two_epochs() -> PartitionHistory:
    """Broker 1 has the offsets 0 and 1 of epoch 0 and offset 2 of epoch 1, all from producer 7."""
    history = PartitionHistory()
    for epoch, sequence, records in ((0, 0, ["a", "b"]), (1, 2, ["c"])):
        history.about(
            "log-append",
            1,
            {"base_offset": sequence, "records": records, "role": "leader", "producer": [7, 0, sequence]},
            leader_epoch=epoch,
        )
    history.ends[1] = 3
    return history


def broken(history: PartitionHistory, **report: Any) -> list[str]:
    history.about("derived-state", 1, report)
    return broken_rules(history.header, history.events, DerivedFromLogs)


@pytest.mark.parametrize(
    ("epochs", "is_wrong"),
    [
        ([[0, 0], [1, 2]], False),
        ([[0, 0], [1, 2], [4, 3]], False),
        ([[0, 0]], True),
        ([[0, 0], [1, 1]], True),
        ([[0, 0], [1, 2], [4, 5]], True),
    ],
)
def test_the_epoch_cache_names_the_start_of_each_epoch(epochs: list[list[int]], is_wrong: bool) -> None:
    assert broken(two_epochs(), what="log", epochs=epochs) == ["LogStateMatchesLog"] * is_wrong


@pytest.mark.parametrize(("epochs", "is_wrong"), [([[0, 0]], False), ([[0, 0], [1, 2]], True)])
def test_a_truncation_leaves_no_epoch_without_records(epochs: list[list[int]], is_wrong: bool) -> None:
    history = two_epochs()
    history.truncates(1, 2, epoch=2)
    assert broken(history, what="log", epochs=epochs) == ["LogStateMatchesLog"] * is_wrong


def test_the_truncation_of_another_log_leaves_an_epoch_without_records() -> None:
    history = two_epochs()
    history.about("log-append", 2, {"base_offset": 0, "records": ["a"], "role": "follower"}, leader_epoch=0)
    history.ends[2] = 1
    history.truncates(2, 0, epoch=2)
    assert broken(history, what="log", epochs=[[0, 0], [1, 2], [4, 3]]) == []


def test_a_checkpoint_that_lacks_an_epoch_of_the_cache() -> None:
    assert broken(two_epochs(), what="log", epochs=[[0, 0], [1, 2]], checkpoint=[[0, 0]]) == ["LogStateMatchesLog"]


@pytest.mark.parametrize(("producer", "is_wrong"), [([0, -1, [[0, 0]]], False), ([0, -1, [[0, 0], [2, 2]]], True)])
def test_the_producer_state_forgets_truncated_records(producer: list[Any], is_wrong: bool) -> None:
    history = two_epochs()
    history.truncates(1, 2, epoch=2)
    found = broken(history, what="log", epochs=[[0, 0]], producers={"producer/7": producer})
    assert found == ["LogStateMatchesLog"] * is_wrong


@pytest.mark.parametrize("has_expired", [False, True])
def test_a_replica_forgets_a_producer_only_when_that_expires(has_expired: bool) -> None:
    history = two_epochs()
    if has_expired:
        history.about("producers-expired", 1, {"producer_ids": [7]})
    found = broken(history, what="log", epochs=[[0, 0], [1, 2]], producers={})
    assert found == ["LogStateMatchesLog"] * (not has_expired)


def offsets_log() -> PartitionHistory:
    history = PartitionHistory()
    history.writes(
        1,
        0,
        "g=g1[m1:a-0,m2:a-1]",
        "g/a-0=5(m1)",
        "g/a-1=6(m2)",
        "g=g2[m1:a-0+a-1]",
        "g/a-1=None",
        "h=g1[]",
        "h=None",
        "g/a-0=8(m1)",
    )
    return history


OFFSETS = {"latest offset/g/a-0": "8(m1)", "stable offset/g/a-0": "5(m1)"}
LOADED = {**OFFSETS, "group/g": [2, ["m1"]], "assignment/g/m1": "a-0+a-1"}


@pytest.mark.parametrize(
    ("what", "rows", "is_wrong"),
    [
        ("loaded groups", LOADED, False),
        ("groups", OFFSETS, False),
        ("loaded groups", OFFSETS, True),
        ("loaded groups", {**LOADED, "group/h": [1, []]}, True),
        ("groups", {**OFFSETS, "group/g": [2, ["m1", "m2"]]}, True),
        ("groups", {**OFFSETS, "stable offset/g/a-0": "8(m1)"}, True),
        ("groups", {}, True),
    ],
)
def test_a_coordinator_has_the_last_record_of_each_key(what: str, rows: dict[str, Any], is_wrong: bool) -> None:
    assert broken(offsets_log(), what=what, offset=7, rows=rows) == ["GroupStateMatchesLog"] * is_wrong


@pytest.mark.parametrize(("record", "is_wrong"), [("n=g0[]", False), ("n=g1[]", True)])
def test_a_group_before_its_first_generation_need_not_be_reported(record: str, is_wrong: bool) -> None:
    history = offsets_log()
    history.writes(1, 0, record)
    assert broken(history, what="loaded groups", offset=7, rows=LOADED) == ["GroupStateMatchesLog"] * is_wrong


@pytest.mark.parametrize(("node", "restored", "is_wrong"), [(1, "m0", False), (1, "m9", True), (2, "m0", True)])
def test_memory_differs_from_the_log_by_an_undone_replacement(node: int, restored: str, is_wrong: bool) -> None:
    history = offsets_log()
    value = {"member": "m1", "instance": "i", "why": "undone", "restored": restored}
    history.observe("group-member-removed", node, "g", value, generation=2, coordinator_epoch=0)
    rows = {**OFFSETS, "group/g": [2, ["m0"]]}
    assert broken(history, what="groups", offset=7, rows=rows) == ["GroupStateMatchesLog"] * is_wrong


@pytest.mark.parametrize(("stored", "epoch", "is_wrong"), [((), "e1", False), ((), "e2", True), (["e2"], "e1", True)])
def test_only_a_default_row_needs_no_record(stored: list[str], epoch: str, is_wrong: bool) -> None:
    history = PartitionHistory()
    history.writes(1, 0, "g#group=e2", *(f"g#target-epoch={one}" for one in stored))
    rows = {"g#group": "e2", "g#target-epoch": epoch}
    assert broken(history, what="consumer groups", rows=rows) == ["ReplayEqualsMemory"] * is_wrong


def test_the_message_names_the_row() -> None:
    history = offsets_log()
    broken(history, what="groups", offset=7, rows={**OFFSETS, "latest offset/g/a-1": "6(m2)"})
    (violation,) = result_of(history.header, history.events, DerivedFromLogs).violations
    assert "`latest offset/g/a-1` is 6(m2) and should be absent" in violation.message


def test_a_history_without_reports_is_not_checked() -> None:
    history = two_epochs()
    assert not result_of(history.header, history.events, DerivedFromLogs).is_applicable


def test_a_replica_whose_log_has_diverged_knows_the_producers_of_later_records() -> None:
    history = two_epochs()
    for epoch, offset, records in ((0, 0, ["a", "x"]), (1, 2, ["c"])):
        history.about(
            "log-append", 2, {"base_offset": offset, "records": records, "role": "follower"}, leader_epoch=epoch
        )
    producers = {"producer/7": [0, -1, [[0, 0], [2, 2]]]}
    history.about("derived-state", 2, {"what": "log", "epochs": [[0, 0], [1, 2]], "producers": producers})
    assert broken_rules(history.header, history.events, DerivedFromLogs) == []


@pytest.mark.parametrize(
    ("rows", "unsettled", "is_wrong"),
    [
        ({"transaction/a": "Ongoing"}, [], False),
        ({}, ["a"], False),
        ({"transaction/a": "Empty"}, [], True),
        ({}, [], True),
        ({"transaction/a": "Ongoing", "transaction/b": "Empty"}, [], True),
    ],
)
def test_a_transaction_coordinator_has_the_last_record_of_each_settled_id(
    rows: dict[str, Any], unsettled: list[str], is_wrong: bool
) -> None:
    history = PartitionHistory()
    history.about("log-opened", 1, {"log_start_offset": 0, "end_offset": 0, "high_watermark": 0})
    history.about(
        "log-append",
        1,
        {"base_offset": 0, "records": ["a=Empty", "b=Empty", "a=Ongoing", "b=None"], "role": "leader"},
        leader_epoch=0,
    )
    assert broken(history, what="transactions", rows=rows, unsettled=unsettled) == ["TxnStateMatchesLog"] * is_wrong


@pytest.mark.parametrize(
    ("verdict", "rows", "is_wrong"),
    [
        (None, {"pending offset/g/a-0/7": "5", "pending offset/g/a-1/7": "5"}, False),
        (None, {}, True),
        ("ABORT", {}, False),
        ("ABORT", {"latest offset/g/a-0": "5"}, True),
        ("COMMIT", {"latest offset/g/a-0": "5"}, False),
        ("COMMIT", {"latest offset/g/a-0": "5", "latest offset/g/a-1": "5"}, True),
    ],
)
def test_an_offset_of_a_transaction_counts_from_its_commit_unless_a_later_one_exists(
    verdict: str | None, rows: dict[str, Any], is_wrong: bool
) -> None:
    history = PartitionHistory()
    history.about("log-opened", 1, {"log_start_offset": 0, "end_offset": 0, "high_watermark": 0})
    producer = {"producer": [7, 0, -1], "transactional": True}
    appends = [(0, ["g/a-0=5", "g/a-1=5"], producer), (2, ["g/a-1=3"], {})]
    if verdict is not None:
        appends.append((3, [f"{verdict} 7/0"], {**producer, "marker": [verdict, 0]}))
    for offset, records, more in appends:
        history.about(
            "log-append", 1, {"base_offset": offset, "records": records, "role": "leader", **more}, leader_epoch=0
        )
    rows = {"latest offset/g/a-1": "3", **rows}
    assert broken(history, what="groups", offset=0, rows=rows) == ["GroupStateMatchesLog"] * is_wrong


@pytest.mark.parametrize(("is_loaded_again", "expected"), [(False, []), (True, ["ReplayEqualsMemory"])])
def test_a_coordinator_whose_log_was_deleted_is_checked_from_its_next_load(is_loaded_again, expected) -> None:
    history = PartitionHistory()
    history.about("replica-stopped", 1, {"deleted": True})
    history.opened(1, 0)
    if is_loaded_again:
        history.leads(1, 9, (1,))
        history.about("coordinator-loaded", 1, {"loaded_to": 0, "log_end_offset": 0}, coordinator_epoch=2)
    assert broken(history, what="consumer groups", rows={"g#group": "e2[]"}) == expected


@pytest.mark.parametrize(
    ("node", "topic_id", "is_loaded_again", "is_checked"),
    [(1, TOPIC_ID, False, False), (1, TOPIC_ID, True, True), (2, TOPIC_ID, False, True), (1, "former", False, True)],
)
def test_a_wiped_directory_excuses_only_its_own_coordinator(node, topic_id, is_loaded_again, is_checked) -> None:
    history = PartitionHistory()
    history.observe("disk-lost", node, f"{KEY}/{topic_id}", {"from_offset": 0, "end_offset": 0, "wiped": True})
    if is_loaded_again:
        history.about("coordinator-loaded", 1, {"loaded_to": 0, "log_end_offset": 0}, coordinator_epoch=2)
    rules = broken(history, what="groups", offset=0, rows={"latest offset/g/a-1": "3"})
    assert rules == (["GroupStateMatchesLog"] if is_checked else [])
