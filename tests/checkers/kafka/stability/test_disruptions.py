"""Each kind of disruption is a violation unless a recent fault on the nodes involved, or a request, explains it."""

from collections.abc import Callable
from typing import Any

import pytest
from written.checked_history import broken_rules, result_of
from written.written_history import WrittenHistory

from fencepost.checkers.kafka.stability.disruptions import Disruptions
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec

BROKER = {"broker_id": 1, "broker_epoch": 0, "incarnation_id": "i", "fenced": False}
PARTITION = {
    "topic_id": "id",
    "partition": 0,
    "replicas": [3, 1, 2],
    "isr": [3, 1, 2],
    "leader": 1,
    "leader_epoch": 0,
    "partition_epoch": 0,
}
HEADERS = {mode: Execution(RunSpec(seed=1, mode=mode, faults=[], workload=[])).header for mode in ("kraft", "zk")}


def cluster(mode: str, **header: Any) -> WrittenHistory:
    """Broker 1 leads `a-0`, coordinates its groups and, in ZooKeeper mode, is the controller."""
    history = WrittenHistory()
    history.header = {**HEADERS[mode], **header}
    history.applied(
        101,
        3,
        "d",
        (0, "RegisterBrokerRecord", BROKER),
        (1, "TopicRecord", {"name": "a", "topic_id": "id"}),
        (2, "PartitionRecord", PARTITION),
    )
    if mode == "zk":
        history.observe("zk-state", 201, {"state": "following"})
        history.observe("broker-registered", 1, {"session": 7})
    else:
        history.state(101, "leader", 1)
    history.observe("controller-claimed", 1 if mode == "zk" else 101, {})
    history.observe("group-heartbeats", 1001, {"member": "m", "sending": True}, key="g")
    return history


def change(history: WrittenHistory, **fields: Any) -> None:
    history.applied(101, 4, "e", (3, "PartitionChangeRecord", {"topic_id": "id", "partition": 0, **fields}))


def expel(history: WrittenHistory, at_us: int | None = None) -> None:
    value = {"member": "m", "timer": "session", "partition": "a-0", "waited_us": 1_000}
    history.observe("group-member-expired", 1, value, key="g", at_us=at_us)


def broken(history: WrittenHistory) -> list[str]:
    return broken_rules(history.header, history.recorder.events, Disruptions)


def left_out(history: WrittenHistory) -> list[str]:
    """Return the reasons for the checks that were not made, in a history without a violation."""
    result = result_of(history.header, history.recorder.events, Disruptions)
    assert not result.violations
    return [reason for _, reason in result.unchecked]


#: name -> the mode, a node that the disruption involves, and the disruption
DISRUPTIONS: dict[str, tuple[str, int, Callable[[WrittenHistory], object]]] = {
    "quorum leader": ("kraft", 102, lambda history: history.state(101, "resigned", 1)),
    "ensemble member": ("zk", 202, lambda history: history.observe("zk-state", 201, {"state": "looking"})),
    "controller": ("zk", 1, lambda history: history.observe("controller-renounced", 1, {})),
    "session": ("zk", 1, lambda history: history.observe("zk-session-expired", 201, {"session": 7})),
    "broker": (
        "kraft",
        1,
        lambda history: history.applied(
            101, 4, "e", (3, "BrokerRegistrationChangeRecord", {"broker_id": 1, "fenced": True})
        ),
    ),
    "isr member": ("kraft", 2, lambda history: change(history, isr=[3, 1])),
    "group member": ("kraft", 1001, expel),
}


@pytest.mark.parametrize("name", DISRUPTIONS)
@pytest.mark.parametrize(
    ("hits", "at_us", "is_wrong"), [(False, 7_000_000, True), (True, 7_000_000, False), (True, 60_000_000, True)]
)
def test_only_a_recent_fault_on_an_involved_node_explains(name: str, hits: bool, at_us: int, is_wrong: bool) -> None:
    mode, involved, disrupt = DISRUPTIONS[name]
    history = cluster(mode)
    history.fault("slow-node", {"nodes": [involved if hits else 1006], "duration_us": 1_000_000}, at_us=5_000_000)
    history.now_us = at_us
    disrupt(history)
    assert broken(history) == ["NoNeedlessDisruption"] * is_wrong


@pytest.mark.parametrize("fields", [{"leader": 3}, {"leader": 2, "replicas": [4, 2], "isr": [4, 2]}])
def test_a_preferred_election_and_a_reassignment_are_allowed(fields: dict[str, Any]) -> None:
    history = cluster("kraft")
    change(history, **fields)
    assert broken(history) == []


@pytest.mark.parametrize(("hit", "is_wrong"), [(1, False), (1006, True)])
def test_a_fault_on_a_controller_explains_its_resignation_after_two_successors(hit: int, is_wrong: bool) -> None:
    history = cluster("zk")
    history.fault("slow-node", {"nodes": [hit], "duration_us": 1_000_000}, at_us=5_000_000)
    history.now_us = 7_000_000
    for successor in (2, 3):
        history.observe("controller-claimed", successor, {})
    history.observe("controller-renounced", 1, {})
    assert broken(history) == ["NoNeedlessDisruption"] * is_wrong


def test_a_member_that_has_stopped_may_be_expelled() -> None:
    history = cluster("kraft")
    history.observe("group-heartbeats", 1001, {"member": "m", "sending": False}, key="g")
    expel(history)
    assert broken(history) == []


@pytest.mark.parametrize(("killed", "is_wrong"), [(1001, False), (1002, True)])
def test_the_member_of_a_killed_client_may_be_expelled_much_later(killed: int, is_wrong: bool) -> None:
    history = cluster("kraft")
    history.observe("node-stopped", killed, {"how": "kill"})
    history.observe("node-started", killed, incarnation=2)
    history.now_us = 60_000_000
    expel(history)
    assert broken(history) == ["NoNeedlessDisruption"] * is_wrong


def test_a_broker_that_shuts_down_may_lose_its_partitions() -> None:
    history = cluster("kraft")
    history.observe("broker-state", 1, {"state": "PENDING_CONTROLLED_SHUTDOWN", "incarnation_id": "i"})
    change(history, leader=2, isr=[3, 2])
    assert broken(history) == []


def test_a_timeout_without_slack_may_expire() -> None:
    timing = HEADERS["kraft"]["timing"]
    history = cluster("kraft", timing={**timing, "replica_fetch_wait_max_us": timing["replica_lag_time_max_us"]})
    change(history, isr=[3, 1])
    assert left_out(history) == ["tight-timing"]


def test_a_disruption_under_simulated_work_is_counted() -> None:
    history = cluster("kraft", properties={**HEADERS["kraft"]["properties"], "fencepost.work.request.ms": "1"})
    assert left_out(history) == []
    expel(history)
    assert left_out(history) == ["tight-timing"]


@pytest.mark.parametrize("steps", ["", "heartbeat load", "load heartbeat"])
def test_another_broker_explains_an_expulsion_only_until_the_member_has_found_its_coordinator(steps: str) -> None:
    history = cluster("kraft", brokers=[1, 2, 3, 4])
    history.observe("node-paused", 4)
    for step in steps.split():
        if step == "load":
            history.observe("coordinator-loaded", 1, {}, "a-0")
        else:
            history.observe("group-request", 1, {"request": 1, "api": step, "member": "m", "instance": None}, "g")
    history.now_us = 7_000_000
    expel(history)
    if steps == "load heartbeat":
        assert broken(history) == ["NoNeedlessDisruption"]
    else:
        assert left_out(history) == ["postponed-by-fault"]


@pytest.mark.parametrize(
    ("steps", "late_us", "is_wrong"),
    [
        ("join restart", 0, False),
        ("join restart", 1, True),
        ("restart join", 0, True),
        ("join restart sync", 0, True),
        ("join pause", 0, True),
        ("join", 0, True),
    ],
)
def test_a_member_whose_join_was_lost_may_be_expelled_until_it_times_out(
    steps: str, late_us: int, is_wrong: bool
) -> None:
    history = cluster("kraft")
    for step in steps.split():
        history.now_us += 100_000
        if step == "restart":
            history.observe("node-stopped", 2, {"how": "power-loss"})
            history.observe("node-started", 2)
        elif step == "pause":
            history.observe("node-paused", 2)
            history.observe("node-resumed", 2)
        else:
            request = {"request": 1, "api": step, "member": "m", "instance": None, "rebalance_timeout_us": 30_000_000}
            history.observe("group-request", 2, request, "g")
    limits_us = history.header["recovery_us"]
    joined_us = next(event.time_us for event in history.recorder.events if event.f == "group-request")
    expel(history, joined_us + 30_000_000 + limits_us["clients"] + limits_us["groups"] + late_us)
    assert broken(history) == ["NoNeedlessDisruption"] * is_wrong


@pytest.mark.parametrize(("group", "user", "is_wrong"), [("g", "a", False), ("g", "b", True), ("other", "a", True)])
def test_a_member_that_may_not_look_up_its_coordinator_may_be_expelled(group: str, user: str, is_wrong: bool) -> None:
    history = cluster("kraft")
    history.observe("group-request", 1, {"request": 1, "api": "heartbeat", "member": "m", "instance": None}, "g")
    decision = {"principal": "User:a", "operation": "READ", "allowed": True, "metadata_offset": 0}
    history.observe("authorised", 1, decision, "group:g")
    denial = {**decision, "principal": f"User:{user}", "operation": "DESCRIBE", "allowed": False}
    history.observe("authorised", 2, denial, f"group:{group}")
    expel(history)
    assert broken(history) == ["NoNeedlessDisruption"] * is_wrong


@pytest.mark.parametrize("ended", [0, 1])
def test_a_fault_that_ended_early_long_ago_explains_nothing(ended: int) -> None:
    history = cluster("kraft")
    history.fault("slow-node", {"fault": 0, "nodes": [2], "duration_us": 90_000_000}, at_us=5_000_000)
    history.fault("ended-early", {"ended": ended})
    history.now_us = 60_000_000
    change(history, isr=[3, 1])
    assert broken(history) == ["NoNeedlessDisruption"] * (ended == 0)


def test_a_run_without_administration_counts_as_checked() -> None:
    history = cluster("kraft")
    assert result_of(history.header, history.recorder.events, Disruptions).verdict == "valid"
