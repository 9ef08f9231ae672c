"""The callbacks of Java's consumers fit their applications' calls, and their threads do not spin."""

import pytest
from written.served_history import KEY, ServedHistory

from fencepost.checkers.kafka.clients.busy_loops import BusyLoops
from fencepost.checkers.kafka.groups.java_members import JavaMembers


def with_owner() -> ServedHistory:
    history = ServedHistory(target="kafka", virtual_time=True).at(5).generation("a")
    history.observe("group-assignment", 11, {"assignment": {"a": [KEY]}}, "billing", coordinator_epoch=0, generation=1)
    return history.joins("a", KEY).at(20)


@pytest.mark.parametrize(("state", "is_wrong"), [("left", True), ("joined", False)])
def test_a_listener_hears_of_no_partition_after_unsubscribe(state: str, is_wrong: bool) -> None:
    history = with_owner().reports("a", state).rebalances("a", "lost", KEY)
    assert history.broken(JavaMembers) == ["NoCallbackAfterUnsubscribe"] * is_wrong


@pytest.mark.parametrize(
    ("api", "left", "is_paused", "is_wrong"),
    [
        ("leave", 29, False, True),
        ("leave", 30, False, False),
        ("leave", 20.05, False, False),
        ("leave", 29, True, False),
        ("heartbeat", 29, False, False),
    ],
)
def test_a_consumer_leaves_only_if_it_was_not_polled_in_time(
    api: str, left: float, is_paused: bool, is_wrong: bool
) -> None:
    history = with_owner().asks("poll", None, {"group": "billing", "consumer": "a", "records": {}})
    if is_paused:
        history.suffers("pause", 1001, 3)
    history.at(left).exchange(api, "a").rebalances("a", "lost", KEY)
    assert history.broken(JavaMembers) == ["PollingMemberStays"] * is_wrong


@pytest.mark.parametrize("missing", [None, "revocation", "join", "wait", "partition"])
def test_a_description_lacks_the_partitions_that_a_waiting_member_has_revoked(missing: str | None) -> None:
    history = with_owner()
    if missing != "revocation":
        history.rebalances("a", "revoked", KEY)
    if missing != "join":
        history.observe("group-request", 11, {"request": 1, "api": "join", "member": "a", "instance": None}, "billing")
    if missing == "wait":
        history.observe("group-response", 11, {"request": 1}, "billing")
    history.asks("describe-group", "billing", {"members": {"a": [] if missing == "partition" else [KEY]}})
    assert history.broken(JavaMembers) == ["GroupResponseIsTrue"] * (missing is None)


@pytest.mark.parametrize("loops", [0, 1, 2])
def test_each_busy_loop_is_reported_so_that_a_known_one_hides_no_other(loops: int) -> None:
    history = with_owner()
    for _ in range(loops):
        history.observe("client-spun", 1001, {"thread": "network", "lasted_us": 5_000_000})
    assert history.broken(BusyLoops) == ["NoBusyClient"] * loops
