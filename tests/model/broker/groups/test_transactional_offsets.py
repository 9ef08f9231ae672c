"""Offsets in transactions: pending until their marker, fenced by the group, and ordered by the log."""

from typing import Any

import pytest
from model_parts.transactional_cluster import GROUP, ID, ORDERS, Producer, TransactionalCluster

from fencepost.model.protocol import errors
from fencepost.model.protocol.group import OffsetCommitRequest, OffsetFetchRequest
from fencepost.model.protocol.transaction import AddOffsetsToTxnRequest, TxnOffsetCommitRequest

HOME = "__consumer_offsets-0"


def send_offset(live: TransactionalCluster, producer: Producer, offset: int, **member: Any) -> str | None:
    request = TxnOffsetCommitRequest(
        ID, *producer, GROUP, ((ORDERS, offset, -1),), transaction_version=live.version, **member
    )
    error: str | None = live.ask_patiently(request, HOME).error
    return error


def fetch(live: TransactionalCluster, require_stable: bool = True) -> str | int:
    response = live.ask_patiently(OffsetFetchRequest(GROUP, (ORDERS,), require_stable), HOME)
    found: str | int = response.error or response.offsets[0][1]
    return found


@pytest.mark.parametrize(("commit", "offset"), [(True, 5), (False, -1)])
def test_an_offset_is_pending_until_its_marker_even_after_a_failover(commit: bool, offset: int) -> None:
    live = TransactionalCluster()
    producer = live.init()
    assert send_offset(live, producer, 5) is None
    live.fail_over(HOME)
    assert (fetch(live), fetch(live, False)) == (errors.UNSTABLE_OFFSET_COMMIT, -1)
    live.end(producer, commit)
    assert fetch(live) == fetch(live, False) == offset


def test_version_1_must_add_the_offsets_first_and_the_group_fences_members() -> None:
    live = TransactionalCluster(1)
    producer = live.init()
    assert send_offset(live, producer, 5) == errors.TRANSACTION_ABORTABLE
    assert live.ask_patiently(AddOffsetsToTxnRequest(ID, *producer, GROUP)).error is None
    assert send_offset(live, producer, 5, generation=1, member_id="gone") == errors.ILLEGAL_GENERATION
    assert send_offset(live, producer, 5) is None
    assert send_offset(live, producer, 6, generation=1, member_id="gone") == errors.UNKNOWN_MEMBER_ID


def test_a_later_plain_commit_wins_over_the_transaction() -> None:
    live = TransactionalCluster()
    producer = live.init()
    send_offset(live, producer, 5)
    live.ask_patiently(OffsetCommitRequest(GROUP, -1, "", None, ((ORDERS, 3, -1),)), HOME)
    live.end(producer, True)
    assert fetch(live) == 3
    live.fail_over(HOME)
    assert fetch(live) == 3
