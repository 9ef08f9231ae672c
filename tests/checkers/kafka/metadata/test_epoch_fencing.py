"""EpochFencing and LeaderEpochMonotone, each with a violating history and a valid one."""

from typing import Any

import pytest
from written.written_history import WrittenHistory
from written.written_metadata import register, write


@pytest.mark.parametrize(
    ("name", "sent", "own", "rules"),
    [
        ("leader_epoch", 1, 3, ["EpochFencing"]),
        ("leader_epoch", 4, 3, ["EpochFencing"]),
        ("leader_epoch", 3, 3, []),
        ("leader_epoch", -1, 3, []),
        ("broker_epoch", 1, 3, ["EpochFencing"]),
        ("broker_epoch", 4, 3, []),
        ("generation", 2, 3, ["EpochFencing"]),
        ("generation", 4, 3, ["EpochFencing"]),
        ("generation", 3, 3, []),
    ],
)
def test_a_request_under_other_epochs_than_the_receivers(name, sent, own, rules):
    history = WrittenHistory()
    value = {"topic_id": "t", "request": "Fetch", "from": 12, f"local_{name}": own}
    history.observe("request-accepted", 11, value, key="orders-0", **{name: sent})
    assert history.rules() == rules


@pytest.mark.parametrize(
    ("holder", "error", "rules"),
    [
        ("new", None, ["EpochFencing"]),
        ("new", "UNKNOWN_MEMBER_ID", ["EpochFencing"]),
        ("old", None, []),
    ],
)
def test_a_replaced_static_member_gets_fenced_instance_id(holder, error, rules):
    history = WrittenHistory()
    value = {
        "request": "Heartbeat",
        "from": 1001,
        "member": "old",
        "instance": "i1",
        "current_member_of_instance": holder,
    }
    history.observe("request-accepted" if error is None else "request-fenced", 11, value, key="billing", error=error)
    assert history.rules() == rules


def alter_partition(history: WrittenHistory, error: str | None = None, **changes: int) -> None:
    epochs = {
        "leader_epoch": 2,
        "partition_epoch": 7,
        "broker_epoch": 50,
        "current_leader_epoch": 2,
        "current_partition_epoch": 7,
        "current_broker_epoch": 50,
        **changes,
    }
    value = {"topic_id": "t", "broker": 11, "isr": [11, 12], "broker_epochs": [50, 60]}
    history.observe("alter-partition", 1, value, key="orders-0", error=error, **epochs)


@pytest.mark.parametrize(
    ("changes", "rules"),
    [
        ({}, []),
        ({"leader_epoch": 1}, ["EpochFencing"]),
        ({"broker_epoch": 49}, ["EpochFencing"]),
        ({"partition_epoch": 6}, ["PartitionEpochMonotone"]),
    ],
)
def test_an_accepted_isr_change_names_the_current_epochs(changes, rules):
    history = WrittenHistory()
    alter_partition(history, **changes)
    assert history.rules() == rules


@pytest.mark.parametrize(
    ("error", "broker_epoch", "rules"),
    [
        ("FENCED_LEADER_EPOCH", 50, []),
        ("STALE_BROKER_EPOCH", 1, []),
        ("FENCED_LEADER_EPOCH", 1, ["EpochFencing"]),
    ],
)
def test_a_refused_isr_change_may_have_any_epochs_but_a_stale_broker_epoch_is_named(error, broker_epoch, rules):
    history = WrittenHistory()
    alter_partition(history, error=error, leader_epoch=1, partition_epoch=1, broker_epoch=broker_epoch)
    assert history.rules() == rules


@pytest.mark.parametrize(
    ("error", "silent", "rules"),
    [
        (None, {"previous_silent_us": 300_000}, ["LiveSessionKept"]),
        (None, {}, []),
        ("DUPLICATE_BROKER_REGISTRATION", {}, []),
    ],
)
def test_a_registration_while_the_previous_session_is_alive(error, silent, rules):
    history = WrittenHistory()
    value = {"broker": 11, "incarnation_id": "b", "previous_incarnation_id": "a", "previous_fenced": False, **silent}
    history.observe("broker-registration", 1, value, error=error, broker_epoch=60, previous_broker_epoch=50)
    assert history.rules() == rules


@pytest.mark.parametrize(("registered", "rules"), [(60, []), (61, ["EpochFencing"])])
def test_an_isr_member_of_an_earlier_incarnation(registered, rules):
    history = WrittenHistory()
    history.commit(100)
    history.applied(1, registered + 1, "image", (registered, *register(12, "b", registered)))
    alter_partition(history)
    assert history.rules() == rules


@pytest.mark.parametrize(("error", "rules"), [(None, ["EpochFencing"]), ("STALE_BROKER_EPOCH", [])])
def test_a_heartbeat_of_another_incarnation(error, rules):
    history = WrittenHistory()
    history.observe("broker-heartbeat", 1, {"broker": 11}, error=error, broker_epoch=40, current_broker_epoch=50)
    assert history.rules() == rules


def follower_start(history: WrittenHistory, topic_id: str, leader_epoch: int, partition_epoch: int) -> None:
    value = {"topic_id": topic_id, "leader": 12, "end_offset": 0, "high_watermark": 0}
    history.observe(
        "follower-start", 11, value, key="orders-0", leader_epoch=leader_epoch, partition_epoch=partition_epoch
    )


def test_a_broker_that_goes_back_to_an_earlier_leader_epoch():
    history = WrittenHistory()
    follower_start(history, "t", 5, 8)
    follower_start(history, "t", 4, 9)
    (violation,) = history.violations("LeaderEpochMonotone")
    assert "went back to leader epoch 4 of orders-0 (follower-start), after it had applied 5" in violation.message


def test_epochs_may_start_again_after_a_restart_or_with_a_new_topic():
    history = WrittenHistory()
    follower_start(history, "t", 5, 8)
    follower_start(history, "u", 0, 0)
    history.start(11)
    follower_start(history, "t", 4, 7)
    assert history.rules() == []


@pytest.mark.parametrize(("opened", "rules"), [(False, ["LeaderEpochMonotone"]), (True, [])])
def test_a_role_starts_once_in_a_leader_epoch_unless_the_log_is_reopened(opened, rules):
    history = WrittenHistory()
    follower_start(history, "t", 5, 8)
    if opened:
        history.observe("log-opened", 11, {"topic_id": "t"}, key="orders-0")
    follower_start(history, "t", 5, 8)
    assert history.rules() == rules


def control_request(history: WrittenHistory, broker_epoch: int, controller_epoch: int = 4, **value: Any) -> None:
    """Broker 11, with broker epoch 50, accepts a request from node 1, the newest controller that it knows."""
    history.observe(
        "request-accepted",
        11,
        {"request": "UpdateMetadata", "from": 1, "local_controller_epoch": 4, "local_broker_epoch": 50, **value},
        broker_epoch=broker_epoch,
        controller_epoch=controller_epoch,
    )


@pytest.mark.parametrize(
    ("broker_epoch", "listed", "rules"),
    [
        (-1, 40, ["EpochFencing"]),
        (-1, 50, []),
        (-1, None, []),
        (50, 40, []),
    ],
)
def test_a_request_without_a_broker_epoch_is_for_the_incarnation_that_its_sender_knows(broker_epoch, listed, rules):
    history = WrittenHistory(mode="zk")
    brokers = [[11, listed]] if listed is not None else []
    history.observe("broker-list", 1, {"brokers": brokers, "dead": [], "bounced": []}, controller_epoch=4)
    control_request(history, broker_epoch)
    assert history.rules() == rules


@pytest.mark.parametrize(
    ("changed", "words"),
    [
        ([["orders-0", [2, 7], [1, 6]]], "the leader of orders-0 from 2 (leader epoch 7) to 1 (leader epoch 6)."),
        (
            [["controller", [2], [1]], ["orders-0", None, [-1, 6]]],
            "the active controller from 2 to 1; the leader of orders-0 to none (leader epoch 6).",
        ),
        (
            [[f"orders-{index}", [2, 7], None] for index in range(5)],
            "orders-0, which is gone from its metadata; orders-1, which is gone from its metadata; "
            "orders-2, which is gone from its metadata; 2 more changes.",
        ),
        ([], "nothing."),
    ],
)
def test_the_message_lists_the_changes_of_a_zombies_request(changed, words):
    history = WrittenHistory(mode="zk")
    history.observe("controller-claimed", 1, {"epoch_start_offset": 1, "next_offset": 2}, controller_epoch=3)
    control_request(history, 50, controller_epoch=3, changed=changed)
    (violation,) = history.violations("EpochFencing")
    assert violation.message.endswith(f"It must refuse this request. The request changed {words}")
    assert violation.events == (0, 1)


def test_a_controller_that_writes_under_an_earlier_epoch():
    history = WrittenHistory()
    for epoch in (4, 5):
        history.state(1, "leader", epoch)
    write(history, 1, 5)
    write(history, 1, 4)
    assert history.rules() == ["EpochFencing"]


def test_a_broker_whose_epoch_falls_within_a_process():
    history = WrittenHistory()
    for epoch in (-1, 50, 40):
        history.observe("broker-state", 11, {"state": "RUNNING", "incarnation_id": "a"}, broker_epoch=epoch)
    assert history.rules() == ["EpochFencing"]
