"""A group may differ from a converged one only for 4.2 s after each cause. `ServedHistory` has the other limits."""

import pytest
from written.served_history import HOME, KEY, ServedHistory

from fencepost.checkers.kafka.specification.convergence import Convergence

BROKEN = ["GroupEventuallyConverges"]
DENY = {"principal": "User:*", "operation": "READ", "permission": "DENY"}


def with_owner(**header: object) -> ServedHistory:
    return ServedHistory(**header).at(5).generation("a").joins("a", KEY)


def grown(history: ServedHistory) -> ServedHistory:
    """The topic gets a second partition at 10 s."""
    history.at(10).asks("create-partitions", "orders", {"count": 2})
    history.add_partition("orders", 1)
    return history


def changed(
    history: ServedHistory, why: str = "write", state: str = "Stable", target=(), epoch: int = 1
) -> ServedHistory:
    members = {"a": {"epoch": 1, "target": target}}
    value = {"why": why, "state": state, "members": members, "topics": {}, "partition": HOME}
    history.observe("consumer-group-changed", 11, value, "billing", coordinator_epoch=0, group_epoch=epoch)
    return history


@pytest.mark.parametrize(("rises", "is_moved", "expected"), [(3, False, BROKEN), (2, False, []), (3, True, [])])
def test_a_groups_epoch_does_not_keep_rising_without_a_cause(rises, is_moved, expected):
    history = changed(with_owner()).at(40)
    if is_moved:
        history.change(replicas=[11, 12])
    for rise in range(rises):
        changed(history.at(41 + rise), epoch=2 + rise)
    assert history.broken(Convergence) == expected


@pytest.mark.parametrize(("second", "expected"), [(14.1, []), (14.3, BROKEN)])
def test_a_partition_may_lack_an_owner_until_the_deadline_even_if_it_gets_one_later(second, expected):
    history = with_owner().at(10).rebalances("a", "revoked", KEY)
    assert history.at(second).rebalances("a", "assigned", KEY).at(30).broken(Convergence) == expected


@pytest.mark.parametrize(("second", "expected"), [(14, []), (15, BROKEN)])
def test_a_removed_member_must_notice_within_the_deadline(second, expected):
    assert with_owner().at(10).generation("b").joins("b", KEY).at(second).broken(Convergence) == expected


@pytest.mark.parametrize(("second", "expected"), [(9, []), (14, []), (15, BROKEN)])
def test_a_group_is_checked_only_until_the_run_ends_its_clients(second, expected):
    history = with_owner(clients_ended_us=second * 1_000_000).at(10).generation("b").joins("b", KEY)
    assert history.at(60).broken(Convergence) == expected


@pytest.mark.parametrize(("node", "second", "expected"), [(1001, 23, []), (1001, 25, BROKEN), (1002, 23, BROKEN)])
def test_a_fault_on_a_members_client_starts_the_deadline_again(node, second, expected):
    history = with_owner().at(10).rebalances("a", "revoked", KEY).suffers("pause", node, 6)
    assert history.at(second).broken(Convergence) == expected


@pytest.mark.parametrize(("is_silent", "second", "expected"), [(True, 33, []), (True, 34, BROKEN), (False, 20, BROKEN)])
def test_a_classic_consumer_may_wait_for_a_join_that_a_fault_has_lost(is_silent, second, expected):
    history = with_owner().at(10).rebalances("a", "revoked", KEY).reports("a", "joining").suffers("kill", 11, 1)
    if not is_silent:
        history.at(15).exchange("join", "a", "NOT_COORDINATOR")
    assert history.at(second).broken(Convergence) == expected


@pytest.mark.parametrize(
    ("is_classic", "second", "expected"), [(True, 34, []), (True, 35, BROKEN), (False, 15, BROKEN)]
)
def test_only_a_classic_leader_may_miss_a_new_partition_until_its_metadata_expires(is_classic, second, expected):
    history = with_owner() if is_classic else changed(with_owner())
    assert grown(history).at(second).broken(Convergence) == expected


@pytest.mark.parametrize(("rebalances", "expected"), [(False, []), (True, BROKEN)])
def test_nobody_watches_the_topics_after_a_downgrade_until_the_next_generation(rebalances, expected):
    history = grown(changed(with_owner().at(9), "downgrade"))
    if rebalances:
        history.at(11).generation("a")
    assert history.at(60).broken(Convergence) == expected


@pytest.mark.parametrize(("assigned", "expected"), [([], []), ([KEY], BROKEN)])
def test_a_static_members_successor_gets_only_what_the_last_assignment_has(assigned, expected):
    history, epochs = ServedHistory().at(5), {"coordinator_epoch": 0, "generation": 1}
    history.observe("group-assignment", 11, {"assignment": {"b": assigned}}, "billing", **epochs)
    history.observe("group-member-removed", 11, {"member": "b", "why": "replaced"}, "billing", **epochs)
    assert history.joins("a").at(30).broken(Convergence) == expected


@pytest.mark.parametrize(("state", "expected"), [("Stable", []), ("Reconciling", BROKEN)])
def test_a_group_of_the_consumer_protocol_becomes_stable(state, expected):
    assert changed(with_owner(), state=state).at(20).broken(Convergence) == expected


@pytest.mark.parametrize(
    ("parts", "regex", "second", "expected"),
    [
        (["coordinator"], "o.*", 19, []),
        (["coordinator"], "o.*", 20, BROKEN),
        (["coordinator"], "", 19, BROKEN),
        (["controller"], "o.*", 19, BROKEN),
    ],
)
def test_only_kafkas_coordinator_gets_ten_seconds_to_resolve_a_regex(parts, regex, second, expected):
    history = ServedHistory(kafka_code={"parts": parts}).at(5).exchange("consumer-heartbeat", "a", regex=regex)
    assert history.joins("a").at(second).broken(Convergence) == expected


@pytest.mark.parametrize(("second", "expected"), [(24.5, []), (25.5, BROKEN)])
def test_an_acl_keeps_a_consumer_out_only_until_it_is_deleted(second, expected):
    history = ServedHistory(principals=["User:a"], properties={"allow.everyone.if.no.acl.found": "true"})
    history.at(4).asks("create-acl", "group:billing", DENY).reports("a", "subscribed", "consumer")
    assert history.at(20).asks("delete-acl", "group:billing", DENY).at(second).broken(Convergence) == expected


@pytest.mark.parametrize(("topic", "expected"), [("orders", []), ("other", BROKEN)])
def test_a_partition_needs_no_owner_once_its_deletion_is_requested(topic, expected):
    history = with_owner().at(10).asks("delete-topic", topic, {}).rebalances("a", "revoked", KEY)
    assert history.at(30).broken(Convergence) == expected


@pytest.mark.parametrize(("told", "expected"), [([KEY], []), ([], BROKEN)])
def test_a_consumer_without_a_listener_owns_what_it_was_told(told, expected):
    history = ServedHistory().at(5).exchange("join", "a", topics=["orders"], answer={"member": "a"})
    history.observe("group-heartbeats", 1001, {"member": "a", "sending": True}, "billing")
    assert history.exchange("sync", "a", answer={"assignment": told}).at(20).broken(Convergence) == expected


def test_a_group_that_has_not_settled_when_the_run_ends_is_counted_as_not_checked():
    (result,) = with_owner().at(10).rebalances("a", "revoked", KEY).at(12).checked(Convergence)
    assert (result.compared, result.unchecked) == ({}, {("GroupEventuallyConverges", "not-yet-due"): 1})


@pytest.mark.parametrize(("revoked_s", "end_s", "has_gap"), [(6, 17, True), (11, 17, False), (6, 15.5, False)])
def test_a_difference_that_outlasts_the_recovery_but_not_its_deadline_is_a_gap(revoked_s, end_s, has_gap):
    history = with_owner().at(5.5).suffers("pause", 11, 4.5)
    if revoked_s < 10:
        history.at(revoked_s).rebalances("a", "revoked", KEY)
    history.at(10).fault("heal", {"quiet_us": 6_000_000})
    if revoked_s > 10:
        history.at(revoked_s).rebalances("a", "revoked", KEY)
    (result,) = history.at(end_s).checked(Convergence)
    assert (result.violations, bool(result.gap_subjects)) == ([], has_gap)


@pytest.mark.parametrize(
    ("times", "is_paused", "expected"), [(2, False, []), (3, False, ["GroupEventuallyConverges"]), (3, True, [])]
)
def test_a_consumer_may_not_keep_losing_its_partitions_without_a_cause(times, is_paused, expected):
    history = ServedHistory().at(5).generation("a").joins("a", KEY).at(40)
    if is_paused:
        history.suffers("pause", 11, 1)
    for second in range(41, 41 + times):
        history.at(second).rebalances("a", "revoked", KEY).rebalances("a", "assigned", KEY)
    assert history.broken(Convergence) == expected


@pytest.mark.parametrize(("target", "expected"), [([], []), ([KEY], BROKEN)])
def test_a_downgrade_may_leave_out_a_new_partition_only_if_no_target_had_it(target, expected):
    history = changed(ServedHistory().at(2).generation("a").joins("a"), "downgrade", target=target)
    assert history.at(60).broken(Convergence) == expected
