"""Each change of a partition's owner is checked against the group's members."""

import pytest
from written.served_history import KEY, ServedHistory

from fencepost.checkers.kafka.groups.delivery import Delivery
from fencepost.checkers.kafka.groups.ownership import Ownership

DOUBLE, LOST = ["NoDoubleClientAssignment"], ["LostIsNotRevoked"]


def with_owner() -> ServedHistory:
    return ServedHistory().at(5).generation("a").joins("a", KEY).at(10)


@pytest.mark.parametrize(("members", "expected"), [("ab", DOUBLE), ("b", []), ("a", [])])
def test_two_owners_conflict_only_if_both_are_members(members, expected):
    assert with_owner().generation(*members).joins("b", KEY).broken(Ownership) == expected


@pytest.mark.parametrize("why", ["upgrade", "downgrade"])
def test_neither_a_fault_nor_a_change_of_protocol_excuses_a_second_owner(why):
    history, members = with_owner().suffers("pause", 1001, 5), {"a": {"epoch": 2}, "b": {"epoch": 3}}
    change = {"why": why, "members": members, "topics": {}}
    history.observe("consumer-group-changed", 11, change, "billing", coordinator_epoch=0, group_epoch=3)
    assert history.joins("b", KEY).broken(Ownership) == DOUBLE


@pytest.mark.parametrize(("takes_part", "expected"), [(False, []), (True, DOUBLE)])
def test_a_static_member_loses_its_partitions_if_it_misses_a_rebalance(takes_part, expected):
    history = with_owner().exchange("join", "a" if takes_part else "b")
    assert history.generation("a", "b", static=("a",)).joins("b", KEY).broken(Ownership) == expected


@pytest.mark.parametrize(
    ("api", "error", "is_paused", "how", "expected"),
    [
        ("leave", None, False, "revoked", LOST),
        ("leave", None, False, "lost", []),
        ("heartbeat", "UNKNOWN_MEMBER_ID", False, "revoked", LOST),
        ("heartbeat", "UNKNOWN_MEMBER_ID", True, "revoked", []),
        ("heartbeat", None, False, "revoked", []),
    ],
)
def test_a_consumer_says_lost_once_it_knows_of_its_removal(api, error, is_paused, how, expected):
    history = with_owner().exchange(api, "a", error)
    if is_paused:
        history.suffers("pause", 1001, 3)
    history.generation("b").joins("b", KEY).at(13).rebalances("a", how, KEY)
    assert history.broken(Ownership) == expected


@pytest.mark.parametrize(
    ("topics", "by_regex", "is_wrong"),
    [(["orders"], False, False), (["refunds"], False, True), (["refunds"], True, False), (["refunds"], None, False)],
)
def test_a_poll_returns_no_records_of_a_former_subscription(topics, by_regex, is_wrong):
    history = with_owner().reports("a", "joined", topics=topics, by_regex=by_regex)
    history.asks("poll", None, {"group": "billing", "consumer": "a", "records": {KEY: [[0, "x"]]}})
    assert history.broken(Delivery) == ["NoRecordAfterRevocation"] * is_wrong
