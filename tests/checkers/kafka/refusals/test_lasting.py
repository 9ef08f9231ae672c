"""A timeout or a retriable error is a finding only if it lasts."""

import pytest
from written.late_history import LIST, POLL, Recovered

LASTS = ["NoLastingFailure"]


@pytest.mark.parametrize(
    ("error", "times", "rules"),
    [
        ("TIMED_OUT", 1, []),
        ("TIMED_OUT", 2, LASTS),
        ("NOT_LEADER_OR_FOLLOWER", 2, []),
        ("NOT_LEADER_OR_FOLLOWER", 3, LASTS),
        ("OFFSET_NOT_AVAILABLE", 3, LASTS),
    ],
)
@pytest.mark.parametrize("then_succeeds", [False, True])
def test_only_failures_without_a_later_success_count(error, times, rules, then_succeeds):
    history = Recovered()
    history.fails(LIST, error, times)
    if then_succeeds:
        history.succeeds(LIST)
    assert history.broken() == ([] if then_succeeds else rules)


@pytest.mark.parametrize(("times", "rules"), [(2, []), (3, LASTS)])
def test_a_dead_replica_explains_only_a_clients_first_timeout(times, rules):
    history = Recovered(outside=(3,))
    history.commit(history.change((1, 2), topic_id="__consumer_offsets"))
    history.fails(POLL, "TIMED_OUT", times)
    assert history.broken() == rules


@pytest.mark.parametrize(("times", "rules"), [(4, []), (5, LASTS)])
def test_each_broker_may_forward_one_request_to_a_dead_controller(times, rules):
    history = Recovered(outside=(102,))
    history.fails(("describe-topics", None, {}), "TIMED_OUT", times)
    assert history.broken() == rules


def test_each_change_of_the_leader_explains_one_more_error():
    history = Recovered()
    for leader in (2, 3, 1):
        history.fails(LIST, "NOT_LEADER_OR_FOLLOWER")
        history.commit(history.change(None, leader))
    assert history.broken() == []


@pytest.mark.parametrize(("key", "rules"), [("orders-0", LASTS), ("orders-1", [])])
def test_a_partition_that_does_not_exist_is_never_served(key, rules):
    history = Recovered()
    history.fails(("list-offsets", key, {}), "NEVER_SENT", 3)
    assert history.broken() == rules


@pytest.mark.parametrize(("fetch_wait_us", "rules"), [(1_800_000, LASTS), (1_900_000, [])])
def test_a_deletion_of_records_may_wait_for_one_fetch_of_the_followers(fetch_wait_us, rules):
    history = Recovered(timing={"replica_fetch_wait_max_us": fetch_wait_us})
    history.fails(("delete-records", "orders-0", {"offset": 1}), "REQUEST_TIMED_OUT", 3)
    assert history.broken() == rules


@pytest.mark.parametrize(("assignor", "is_wrong"), [("range", True), ("sticky", False), (None, False)])
def test_only_an_assignor_that_is_not_configured_is_unsupported(assignor, is_wrong):
    history = Recovered()
    request = {"request": 1, "api": "consumer-heartbeat", "member": "m", "instance": None, "assignor": assignor}
    history.observe("group-request", 1, "g", request)
    history.fails(POLL, "UNSUPPORTED_ASSIGNOR")
    assert history.broken() == ["NoFalseRefusal"] * is_wrong


@pytest.mark.parametrize(("earlier", "is_wrong"), [(2, True), (4, False)])
def test_only_a_request_for_as_many_partitions_explains_that_a_topic_has_them(earlier, is_wrong):
    history = Recovered()
    history.succeeds(("create-partitions", "orders", {"count": earlier}))
    history.fails(("create-partitions", "orders", {"count": 4}), "INVALID_PARTITIONS")
    assert history.broken() == ["NoFalseRefusal"] * is_wrong


def test_a_members_timeouts_in_an_earlier_history_are_not_checked():
    history = Recovered(closes_dead_connections=False)
    history.fails(POLL, "TIMED_OUT", 3)
    (result,) = history.checked()
    assert (result.violations, result.compared, result.unchecked) == ([], {}, {("NoLastingFailure", "not-observed"): 3})


def test_an_excused_error_is_not_counted_as_checked():
    history = Recovered()
    history.fails(POLL, "REBALANCE_IN_PROGRESS")
    (result,) = history.checked()
    assert "NoFalseRefusal" not in result.compared
    assert result.unchecked == {("NoFalseRefusal", "left-to-other-rule"): 1}
