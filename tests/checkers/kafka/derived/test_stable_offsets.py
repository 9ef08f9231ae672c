"""LsoIsRight and CompactionKeepsLatest fire on a wrong report or a wrong removal, and not on a right one."""

from typing import Any

import pytest
from written.checked_history import broken_rules
from written.partition_history import PartitionHistory

from fencepost.checkers.kafka.derived.compaction import Compactions
from fencepost.checkers.kafka.derived.stable_offsets import StableOffsets

#: (producer or None, record). Producer 7 commits offset 1 and aborts 3 and 4. Producer 8 has offset 8 open.
LOG = (
    (None, "a=1"),
    (7, "a=2"),
    (7, "COMMIT"),
    (7, "a=3"),
    (7, "b=1"),
    (7, "ABORT"),
    (None, "c=1"),
    (None, "c=None"),
    (8, "a=4"),
    (None, "a=5"),
)
STATE = {"high_watermark": 10, "last_stable_offset": 8, "open": [[8, 8]], "aborted": [[7, 3, 5]]}
READ = {"high_watermark": 10, "last_stable_offset": 8, "from_offset": 4, "end_offset": 8, "aborted": [[7, 3]]}


def written() -> PartitionHistory:
    history = PartitionHistory()
    for offset, (producer, record) in enumerate(LOG):
        value: dict[str, Any] = {"base_offset": offset, "records": [record], "role": "leader"}
        if producer is not None:
            value["producer"] = [producer, 0, -1]
            value |= {"transactional": True} if "=" in record else {"marker": [record, 0]}
        history.about("log-append", 1, value, leader_epoch=0)
    history.ends[1] = len(LOG)
    history.follower_reaches(1, 0, len(LOG))
    return history


def is_reported(history: PartitionHistory, transactions: dict[str, Any] | None) -> bool:
    history.about("derived-state", 1, {"what": "log", **({"transactions": transactions} if transactions else {})})
    return "LsoIsRight" in broken_rules(history.header, history.events, StableOffsets)


@pytest.mark.parametrize(
    ("change", "is_wrong"),
    [
        ({}, False),
        ({"high_watermark": 5, "last_stable_offset": 3}, False),
        ({"high_watermark": 5, "last_stable_offset": 5}, True),
        ({"last_stable_offset": 10}, True),
        ({"last_stable_offset": 7}, True),
        ({"open": []}, True),
        ({"open": [[8, 8], [7, 3]]}, True),
        ({"aborted": []}, True),
        ({"aborted": [[7, 4, 5]]}, True),
        ({"aborted": [[7, 3, 6]]}, True),
        ({"aborted": [[7, 1, 2], [7, 3, 5]]}, True),
    ],
)
def test_a_replica_reports_what_its_log_adds_up_to(change: dict[str, Any], is_wrong: bool) -> None:
    assert is_reported(written(), STATE | change) is is_wrong


def test_a_replica_that_reports_no_transactions_has_forgotten_them() -> None:
    assert is_reported(written(), None)


@pytest.mark.parametrize(
    ("state", "is_wrong"),
    [
        ({"last_stable_offset": 3, "open": [[7, 3]], "aborted": []}, False),
        ({"last_stable_offset": 5, "open": [], "aborted": []}, True),
    ],
)
def test_a_truncated_marker_opens_its_transaction_again(state: dict[str, Any], is_wrong: bool) -> None:
    history = written()
    assert not is_reported(history, STATE)
    history.truncates(1, 5, epoch=1)
    assert is_reported(history, {"high_watermark": 5, **state}) is is_wrong


@pytest.mark.parametrize(
    ("removed", "aborted", "is_wrong"), [([3], [[7, 4, 5]], False), ([3], [], True), ([3, 4], [], False)]
)
def test_compaction_shortens_an_aborted_transaction(removed: list[int], aborted: object, is_wrong: bool) -> None:
    history = written()
    history.about("log-compacted", 1, {"end_offset": max(removed, default=0) + 1, "removed": removed})
    assert is_reported(history, STATE | {"aborted": aborted}) is is_wrong


@pytest.mark.parametrize(
    ("change", "is_wrong"),
    [
        ({}, False),
        ({"from_offset": 6, "aborted": []}, False),
        ({"from_offset": 0, "end_offset": 3, "aborted": []}, False),
        ({"aborted": []}, True),
        ({"end_offset": 9}, True),
        ({"last_stable_offset": 10}, True),
    ],
)
def test_a_fetch_lists_the_aborted_transactions_that_it_overlaps(change: dict[str, Any], is_wrong: bool) -> None:
    history = written()
    history.about("stable-read", 1, READ | change)
    assert broken_rules(history.header, history.events, StableOffsets) == ["LsoIsRight"] * is_wrong


@pytest.mark.parametrize(
    ("removed", "is_wrong"),
    [
        ([0, 3, 4, 6], False),
        ([3, 4, 5, 6, 7], False),
        ([1], True),
        ([2], True),
        ([3, 5], True),
        ([7], True),
        ([8], True),
    ],
)
def test_compaction_removes_only_what_is_replaced_or_aborted(removed: list[int], is_wrong: bool) -> None:
    history = written()
    history.about("log-compacted", 1, {"end_offset": max(removed, default=0) + 1, "removed": removed})
    assert broken_rules(history.header, history.events, Compactions) == ["CompactionKeepsLatest"] * is_wrong


@pytest.mark.parametrize(("start", "is_remote", "is_wrong"), [(5, True, False), (4, True, True), (5, False, True)])
def test_a_remote_segment_omits_only_transactions_that_its_copier_never_had(start, is_remote, is_wrong) -> None:
    history = written()
    history.about("log-start", 1, {"log_start_offset": start, "reason": "delete-records"}, leader_epoch=0)
    history.about("log-reset", 2, {"leader": 1, "log_start_offset": start, "old_end_offset": 0}, leader_epoch=0)
    fetched = {"base_offset": start, "records": [record for _, record in LOG[start:]], "role": "follower"}
    history.about("log-append", 2, fetched, leader_epoch=0)
    segment = {"segment": "s", "start_offset": start, "end_offset": 8}
    history.about("segment-copying", 2, segment, leader_epoch=0)
    if is_remote:
        history.about("remote-read", 1, segment, leader_epoch=0)
    history.about("stable-read", 1, READ | {"from_offset": start, "aborted": []}, leader_epoch=0)
    assert bool(broken_rules(history.header, history.events, StableOffsets)) is is_wrong


@pytest.mark.parametrize(("start", "is_wrong"), [(5, False), (4, True)])
def test_an_aborted_transaction_ends_with_its_marker_if_its_records_are_deleted(start: int, is_wrong: bool) -> None:
    history = written()
    history.about("log-start", 1, {"log_start_offset": start, "reason": "delete-records"}, leader_epoch=0)
    history.about("log-compacted", 1, {"end_offset": 6, "removed": [5]})
    history.about("stable-read", 1, READ | {"from_offset": start, "aborted": []}, leader_epoch=0)
    assert bool(broken_rules(history.header, history.events, StableOffsets)) is is_wrong
