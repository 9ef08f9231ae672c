"""The time limits for recovery, which apply while the nodes involved are healthy."""

from typing import Any

import pytest
from small_runs.stored_specs import spec_named
from written.checked_history import result_of
from written.served_history import ServedHistory
from written.written_history import WrittenHistory

from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.recovery.during_faults import DuringFaults
from fencepost.checkers.state.fault_windows import FOREVER_US, FaultWindows
from fencepost.checkers.state.voters import VoterSets
from fencepost.harness.judging.run import run
from fencepost.histories.header import Header
from fencepost.histories.vocabulary import OBSERVATIONS

SECOND = 1_000_000
#: connections 1 s, everything else 2 s.
BOUNDS = {"connections": SECOND, **dict.fromkeys(("quorum", "brokers", "replicas", "groups", "clients"), 2 * SECOND)}
BROKERS = (11, 12, 13)


def running(**header: Any) -> WrittenHistory:
    """Voter 1 is the controller from 1 s. Broker 11 leads and has loaded __consumer_offsets-0, whose ISR is full."""
    history = WrittenHistory(recovery_us=BOUNDS, **header)
    history.observe("controller-claimed", 1, {}, at_us=SECOND, controller_epoch=1)
    history.applied(
        1,
        5,
        "five",
        *(
            (
                place,
                "RegisterBrokerRecord",
                {"broker_id": broker, "incarnation_id": f"of {broker}", "broker_epoch": broker, "fenced": False},
            )
            for place, broker in enumerate(BROKERS)
        ),
        (3, "TopicRecord", {"name": "__consumer_offsets", "topic_id": "t"}),
        (
            4,
            "PartitionRecord",
            {
                "topic_id": "t",
                "partition": 0,
                "replicas": list(BROKERS),
                "isr": list(BROKERS),
                "leader": 11,
                "leader_epoch": 0,
                "partition_epoch": 0,
            },
        ),
    )
    leads(history, 11, 0)
    return history


def leads(history: WrittenHistory, node: int, epoch: int, loads: bool = True) -> None:
    key = "__consumer_offsets-0"
    history.observe("leader-start", node, {"topic_id": "t", "isr": list(BROKERS)}, key, leader_epoch=epoch)
    if loads:
        history.observe("coordinator-loaded", node, {}, key, coordinator_epoch=epoch)


def change(history: WrittenHistory, isr: list[int], leader: int = -2, offset: int = 5) -> None:
    history.applied(
        1,
        offset + 1,
        f"{offset}",
        (offset, "PartitionChangeRecord", {"topic_id": "t", "partition": 0, "isr": isr, "leader": leader}),
    )


def fault(history: WrittenHistory, kind: str, at_us: int, duration_us: int, *nodes: int, **more: Any) -> None:
    history.fault(kind, {"nodes": list(nodes), "duration_us": duration_us, **more}, at_us=at_us)


def checked(history: WrittenHistory) -> Result:
    return result_of(history.header, history.recorder.events, DuringFaults)


def found(history: WrittenHistory, until_us: int) -> list[str]:
    """Return the rules that are violated if nothing else happens. Any event triggers the check."""
    fault(history, "reset", until_us, 0)
    return list(checked(history).counts)


def test_a_working_cluster_has_no_violation() -> None:
    assert found(running(), 60 * SECOND) == []


# --- the controller ---------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("until_us", "broken"), [(11_900_000, False), (12_100_000, True)])
def test_a_healthy_majority_has_a_controller_in_time(until_us: int, broken: bool) -> None:
    """Voter 1 dies at 10 s. Voters 2 and 3 are healthy, and the quorum may take 2 s."""
    history = running()
    fault(history, "kill", 9_999_000, 20 * SECOND, 1)
    history.observe("node-stopped", 1, {"how": "kill"}, at_us=10 * SECOND)
    assert found(history, until_us) == (["ControllerBoundedTime"] if broken else [])
    if broken:
        (violation,) = checked(history).violations
        assert "There has been no active controller since 10.000 s" in violation.message
        assert "node 1 is down; kill on nodes [1]" in violation.message


@pytest.mark.parametrize("kind", ["slow-node", "slow-controller"])
@pytest.mark.parametrize(("until_us", "broken"), [(13_900_000, []), (14_100_000, ["ControllerBoundedTime"])])
def test_the_time_limit_counts_from_the_early_end_of_a_fault(kind: str, until_us: int, broken: list[str]) -> None:
    history = running()
    history.observe("node-stopped", 1, {"how": "kill"}, at_us=10 * SECOND)
    history.state(2, "leader", 2)
    fault(history, kind, 11 * SECOND, 20 * SECOND, 2, fault=0)
    history.fault("ended-early", {"ended": 0}, at_us=12 * SECOND)
    assert found(history, until_us) == broken


def test_a_controller_that_claims_in_time_ends_the_wait() -> None:
    history = running()
    history.observe("node-stopped", 1, {"how": "kill"}, at_us=10 * SECOND)
    history.observe("controller-claimed", 2, {}, at_us=11 * SECOND, controller_epoch=2)
    assert found(history, 20 * SECOND) == []


@pytest.mark.parametrize("links", [None, [[2, 3], [3, 2]]])
def test_a_fault_that_affects_the_majority_suspends_the_time_limit(links: list[list[int]] | None) -> None:
    """A fault affects voter 2, or its link to voter 3, until 15 s. The quorum then has 2 s."""

    def affected() -> WrittenHistory:
        history = running()
        history.observe("node-stopped", 1, {"how": "kill"}, at_us=10 * SECOND)
        fault(
            history,
            "slow-node" if links is None else "link",
            11 * SECOND,
            4 * SECOND,
            2,
            **({} if links is None else {"links": links}),
        )
        return history

    history = affected()
    assert found(history, 16_900_000) == []
    assert any("no active controller was required" in note for note in checked(history).notes)
    assert found(affected(), 17_100_000) == ["ControllerBoundedTime"]


@pytest.mark.parametrize(
    ("leader", "until_us", "broken"),
    [(2, 17_900_000, False), (2, 18_100_000, True), (3, 11_900_000, False), (3, 12_100_000, True)],
)
def test_the_time_limit_waits_for_a_leader_whose_controller_is_slow(leader: int, until_us: int, broken: bool) -> None:
    """Voter 1 dies at 10 s. The controller of voter 2 is slow until 16 s."""
    history = running(voters=5)
    history.observe("node-stopped", 1, {"how": "kill"}, at_us=10 * SECOND)
    fault(history, "slow-controller", 10_500_000, 5_500_000, 2)
    history.state(leader, "leader", 9, at_us=11 * SECOND)
    assert found(history, until_us) == (["ControllerBoundedTime"] if broken else [])


def test_the_heal_ends_all_faults_except_permanent_ones() -> None:
    history = running()
    history.observe("node-stopped", 1, {"how": "kill"}, at_us=10 * SECOND)
    fault(history, "isolate", 11 * SECOND, 60 * SECOND, 2, links=[[2, 3], [3, 2]])
    history.fault("heal", {"quiet_us": SECOND, "outside": [1]}, at_us=12 * SECOND)
    assert found(history, 15_100_000) == ["ControllerBoundedTime"]


# --- brokers and partitions -------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("until_us", "broken"), [(11_900_000, False), (12_100_000, True)])
def test_a_partition_whose_leader_died_has_another_in_time(until_us: int, broken: bool) -> None:
    history = running()
    history.observe("node-stopped", 11, {"how": "kill"}, at_us=10 * SECOND)
    assert found(history, until_us) == (["LeaderBoundedTime"] if broken else [])


def test_a_partition_whose_whole_isr_is_down_waits() -> None:
    history = running()
    history.now_us = 9_990_000
    change(history, [11])
    history.observe("node-stopped", 11, {"how": "kill"}, at_us=10 * SECOND)
    assert found(history, 60 * SECOND) == []


@pytest.mark.parametrize(("until_us", "broken"), [(16_900_000, False), (17_100_000, True)])
def test_the_successor_of_an_unhealthy_leader_gets_the_full_time(until_us: int, broken: bool) -> None:
    """Broker 12 is elected at 10 s and slowed down; broker 13 takes its place at 15 s, and may take 2 s."""
    history = running()
    fault(history, "slow-node", 9_900_000, 20 * SECOND, 12)
    history.now_us = 10 * SECOND
    change(history, list(BROKERS), leader=12)
    history.now_us = 15 * SECOND
    change(history, [11, 13], leader=13, offset=6)
    assert found(history, until_us) == (["LeaderBoundedTime"] if broken else [])


@pytest.mark.parametrize(("until_us", "broken"), [(16_900_000, False), (17_100_000, True)])
@pytest.mark.parametrize("f", ["node-stopped", "node-paused"])
def test_the_time_limit_restarts_when_an_unhealthy_leader_stops(f: str, until_us: int, broken: bool) -> None:
    """Broker 12 is elected at 10 s and slowed down. It stops at 15 s, and the next leader may take 2 s."""
    history = running()
    fault(history, "slow-node", 9_900_000, 20 * SECOND, 12)
    history.now_us = 10 * SECOND
    change(history, list(BROKERS), leader=12)
    history.observe(f, 12, {"how": "kill"} if f == "node-stopped" else None, at_us=15 * SECOND)
    assert ("LeaderBoundedTime" in found(history, until_us)) is broken


@pytest.mark.parametrize(("until_us", "broken"), [(21_900_000, False), (22_100_000, True)])
def test_a_leader_from_outside_an_empty_isr_has_the_full_time(until_us: int, broken: bool) -> None:
    history = running()
    history.now_us = 10 * SECOND
    change(history, [], leader=-1)
    history.now_us = 20 * SECOND
    change(history, [12], leader=12, offset=6)
    assert found(history, until_us) == (["LeaderBoundedTime"] if broken else [])


def test_a_leader_of_an_older_epoch_that_begins_late_changes_nothing() -> None:
    history = running()
    change(history, [12, 13, 11], leader=12)
    leads(history, 12, 1)
    leads(history, 11, 0)
    assert found(history, 20 * SECOND) == []


@pytest.mark.parametrize(("back", "broken"), [(False, True), (True, False)])
def test_a_replica_returns_to_the_isr_in_time(back: bool, broken: bool) -> None:
    history = running()
    change(history, [11, 12])
    if back:
        change(history, [11, 12, 13], offset=6)
    assert found(history, 20 * SECOND) == (["IsrBoundedTime"] if broken else [])


@pytest.mark.parametrize(
    ("leader", "server", "has_time"),
    [(None, 202, True), (203, 202, True), (201, 203, True), (201, None, True), (201, 202, False)],
)
def test_an_ensemble_that_has_lost_a_server_gets_extra_time(
    leader: int | None, server: int | None, has_time: bool
) -> None:
    """It gets none if the server was not the leader, and no broker involved was connected to it."""
    history = running(mode="zk", zookeepers=[201, 202, 203])
    if leader is not None:
        history.observe("zk-state", leader, {"state": "leading"})
    if server is not None:
        for broker in (1, *BROKERS):
            history.observe("zk-session-attached", server, {"session": 100 + broker})
            history.observe("broker-registered", broker, {"session": 100 + broker})
    fault(history, "isolate", 9_999_000, 60 * SECOND, 203, links=[[203, 201], [203, 202]])
    change(history, [11, 12])
    since_us = history.recorder.events[-1].time_us
    assert found(history, since_us + 3 * SECOND) == ([] if has_time else ["IsrBoundedTime"])


@pytest.mark.parametrize("have_reconnected", [True, False])
def test_the_time_for_a_failover_ends_when_the_brokers_are_served_again(have_reconnected: bool) -> None:
    history = running(mode="zk", zookeepers=[201, 202, 203])
    history.observe("controller-claimed", 11, controller_epoch=9)
    history.observe("zk-state", 203, {"state": "leading"})
    for broker in BROKERS:
        history.observe("zk-session-attached", 201, {"session": broker})
        history.observe("broker-registered", broker, {"session": broker})
    fault(history, "isolate", 9_999_000, 60 * SECOND, 203, links=[[203, 201], [203, 202]])
    change(history, [11, 12])
    history.observe("zk-state", 202, {"state": "leading"})
    for broker in BROKERS if have_reconnected else ():
        history.observe("zk-session-attached", 201, {"session": broker})
    assert found(history, history.recorder.events[-1].time_us + 3 * SECOND) == ["IsrBoundedTime"] * have_reconnected


@pytest.mark.parametrize("affected", [True, False])
def test_an_ensemble_that_may_have_lost_its_leader_gets_extra_time(affected: bool) -> None:
    history = running(mode="zk", zookeepers=[201, 202, 203])
    if affected:
        fault(history, "isolate", 9_999_000, 60 * SECOND, 203, links=[[201, 203], [203, 1]])
    change(history, [11, 12])
    since_us = history.recorder.events[-1].time_us
    assert found(history, since_us + 3 * SECOND) == ([] if affected else ["IsrBoundedTime"])


@pytest.mark.parametrize(("elected_s", "end_s", "is_late"), [(20, 24, True), (None, 24, False), (None, 26, True)])
def test_an_ensemble_that_regains_its_majority_has_time_to_elect_a_leader(
    elected_s: int | None, end_s: int, is_late: bool
) -> None:
    history = running(mode="zk", zookeepers=[201, 202, 203])
    links = [[201, 202], [201, 203], [202, 203]]
    fault(history, "majorities-ring", 10 * SECOND, 10 * SECOND, 201, 202, 203, links=links)
    change(history, [11, 12])
    if elected_s is not None:
        history.observe("zk-state", 203, {"state": "leading"}, at_us=elected_s * SECOND)
    assert found(history, end_s * SECOND - 1000) == ["IsrBoundedTime"] * is_late


@pytest.mark.parametrize(("loads", "broken"), [(False, True), (True, False)])
def test_a_new_leader_of_committed_offsets_loads_them_in_time(loads: bool, broken: bool) -> None:
    history = running()
    change(history, [12, 13, 11], leader=12)
    leads(history, 12, 1, loads=loads)
    assert found(history, 20 * SECOND) == (["CoordinatorBoundedTime"] if broken else [])


@pytest.mark.parametrize(("waited_us", "broken"), [(2 * SECOND, False), (2 * SECOND + 1, True)])
def test_a_load_gets_two_seconds_even_if_sessions_are_shorter(waited_us: int, broken: bool) -> None:
    history = running()
    history.header["recovery_us"] = BOUNDS | {"groups": SECOND // 2}
    fault(history, "reset", 10 * SECOND, 0)
    change(history, [12, 13, 11], leader=12)
    leads(history, 12, 1, loads=False)
    until_us = history.recorder.events[-1].time_us + waited_us
    assert found(history, until_us) == (["CoordinatorBoundedTime"] if broken else [])


@pytest.mark.parametrize(("fenced", "broken"), [(True, True), (False, False)])
def test_a_broker_that_runs_is_unfenced_in_time(fenced: bool, broken: bool) -> None:
    history = running()
    history.applied(
        1, 6, "six", (5, "BrokerRegistrationChangeRecord", {"broker_id": 13, "broker_epoch": 13, "fenced": fenced})
    )
    assert found(history, 20 * SECOND) == (["UnfencedBoundedTime"] if broken else [])


@pytest.mark.parametrize("started", [False, True])
def test_a_broker_that_was_unregistered_registers_in_a_new_process_only(started: bool) -> None:
    history = running()
    history.applied(1, 6, "six", (5, "UnregisterBrokerRecord", {"broker_id": 13, "broker_epoch": 13}))
    if started:
        history.start(13)
    assert found(history, 20 * SECOND) == (["UnfencedBoundedTime"] if started else [])


@pytest.mark.parametrize("started", [False, True])
def test_an_unregistered_broker_need_not_lead_before_it_restarts(started: bool) -> None:
    history = running()
    change(history, [13], leader=-1)
    history.applied(1, 7, "seven", (6, "UnregisterBrokerRecord", {"broker_id": 13, "broker_epoch": 13}))
    if started:
        history.start(13)
    assert ("LeaderBoundedTime" in found(history, 20 * SECOND)) is started


def test_without_time_limits_nothing_is_checked() -> None:
    history = running()
    history.header.pop("recovery_us")
    history.observe("node-stopped", 1, {"how": "kill"}, at_us=10 * SECOND)
    assert found(history, 60 * SECOND) == []


# --- healthy nodes ----------------------------------------------------------------------------------------------------


def test_nodes_are_healthy_together_since_the_last_fault_between_them_ended() -> None:
    history = WrittenHistory()
    fault(history, "link", SECOND, SECOND, 1, links=[[1, 2], [2, 1]])
    fault(history, "slow-fsync", 3 * SECOND, SECOND, 3, delay_us=500_000)
    history.observe("node-stopped", 4, {"how": "kill"}, at_us=5 * SECOND)
    disturbances = FaultWindows(VoterSets(Header()))
    for event in history.recorder.events:
        disturbances.feed(event)
    assert disturbances.healthy_since([1]) == disturbances.healthy_since([2]) == 0
    assert disturbances.healthy_since([1, 2]) == 2 * SECOND
    assert disturbances.healthy_since([1, 3]) == 4_500_000
    assert disturbances.healthy_since([1, 4]) == FOREVER_US
    assert disturbances.majorities_since([(1, 2, 3)], ()) == 2 * SECOND


# --- commits ----------------------------------------------------------------------------------------------------------


def appends(history: WrittenHistory, at_us: int, offset: int = 7) -> None:
    """Broker 11, which leads with a minimum of two in-sync replicas, writes a record."""
    value = {"topic_id": "t", "base_offset": offset, "records": ["r"], "role": "leader"}
    history.observe("log-append", 11, value, "__consumer_offsets-0", at_us=at_us, leader_epoch=1)


def led_by_11() -> WrittenHistory:
    history = running()
    value = {"topic_id": "t", "isr": list(BROKERS), "end_offset": 7, "high_watermark": 7, "min_isr": 2}
    history.observe("leader-start", 11, value, "__consumer_offsets-0", leader_epoch=1)
    history.observe("coordinator-loaded", 11, {}, "__consumer_offsets-0", coordinator_epoch=1)
    return history


@pytest.mark.parametrize(
    ("cut", "until_us", "broken"),
    [
        ([13], 11_900_000, False),
        ([13], 12_100_000, True),
        ([12, 13], 60 * SECOND, False),
    ],
)
def test_a_lagging_follower_delays_a_commit_only_for_a_limited_time(
    cut: list[int], until_us: int, broken: bool
) -> None:
    """One healthy follower of two is enough, as soon as the other has left the ISR."""
    history = led_by_11()
    links = [link for other in cut for link in ([11, other], [other, 11])]
    fault(history, "link", 9 * SECOND, 90 * SECOND, links=links)
    appends(history, 10 * SECOND)
    assert found(history, until_us) == (["CommitBoundedTime"] if broken else [])


@pytest.mark.parametrize(("minimum", "broken"), [("2", ["CommitBoundedTime"]), ("3", [])])
def test_a_commit_needs_the_minimum_that_was_set_after_the_leader_started(minimum: str, broken: list[str]) -> None:
    history = led_by_11()
    setting = {"resource_type": "topic", "resource_name": "__consumer_offsets", "name": "min.insync.replicas"}
    history.applied(1, 100, "changed", (99, "ConfigRecord", {**setting, "value": minimum}))
    fault(history, "link", 9 * SECOND, 90 * SECOND, links=[[11, 13], [13, 11]])
    appends(history, 10 * SECOND)
    assert found(history, 12_100_000) == broken


@pytest.mark.parametrize("with_broker", [False, True])
@pytest.mark.parametrize("appends_first", [False, True])
def test_nothing_is_due_for_a_deleted_topic(appends_first: bool, with_broker: bool) -> None:
    history = led_by_11()
    change(history, [11, 12])
    if appends_first:
        appends(history, 2 * SECOND)
    broker = {"broker_id": 14, "incarnation_id": "of 14", "broker_epoch": 14, "fenced": False}
    records = [(98, "RegisterBrokerRecord", broker)] * with_broker + [(99, "RemoveTopicRecord", {"topic_id": "t"})]
    history.applied(1, 100, "deleted", *records)
    if not appends_first:
        appends(history, 2 * SECOND)
    assert found(history, 60 * SECOND) == []
    assert checked(history).verdict == "valid"


@pytest.mark.parametrize(
    ("topic", "outcome", "is_exempt"),
    [
        ("__consumer_offsets", None, True),
        ("__consumer_offsets", "fail", False),
        ("__consumer_offsets", "info", False),
        ("other", None, False),
    ],
)
def test_only_a_deletion_that_may_be_under_way_lifts_a_limit(topic: str, outcome: str | None, is_exempt: bool) -> None:
    history = led_by_11()
    for type_ in filter(None, ("invoke", outcome)):
        history.client(type_, "delete-topic", topic, {})
    appends(history, 2 * SECOND)
    assert found(history, 60 * SECOND) == ["CommitBoundedTime"] * (not is_exempt)
    assert (("CommitBoundedTime", "deleted-topic") in checked(history).unchecked) == is_exempt


def test_the_leader_of_a_deleted_topic_may_append_and_stop() -> None:
    history = led_by_11()
    history.applied(1, 100, "deleted", (99, "RemoveTopicRecord", {"topic_id": "t"}))
    appends(history, 2 * SECOND)
    history.observe("node-stopped", 11, {"how": "kill"}, at_us=3 * SECOND)
    assert found(history, 60 * SECOND) == []
    assert checked(history).verdict == "valid"


@pytest.mark.parametrize(("high_watermark", "broken"), [(8, []), (7, ["CommitBoundedTime"])])
def test_a_commit_ends_the_time_limit(high_watermark: int, broken: list[str]) -> None:
    history = led_by_11()
    appends(history, 10 * SECOND)
    value = {"topic_id": "t", "high_watermark": high_watermark, "role": "leader", "min_isr": 2}
    history.observe("high-watermark", 11, value, "__consumer_offsets-0", at_us=11 * SECOND, leader_epoch=1)
    assert found(history, 12_900_000) == []
    assert found(history, 13_100_000) == broken


@pytest.mark.parametrize(("until_us", "broken"), [(12_900_000, False), (13_100_000, True)])
def test_a_leader_may_first_ask_a_former_controller_that_it_cannot_reach(until_us: int, broken: bool) -> None:
    """Voter 2 is the controller from 2 s. Broker 11 cannot reach voter 1, so it gets 1 s more."""
    history = led_by_11()
    history.observe("controller-renounced", 1, {}, at_us=2 * SECOND, controller_epoch=1)
    history.observe("controller-claimed", 2, {}, controller_epoch=2)
    links = [link for other in (1, 13) for link in ([11, other], [other, 11])]
    fault(history, "link", 9 * SECOND, 90 * SECOND, links=links)
    appends(history, 10 * SECOND)
    assert found(history, until_us) == (["CommitBoundedTime"] if broken else [])


def test_a_leader_gains_no_time_by_reporting_a_minimum_that_was_never_set() -> None:
    history = running(properties={"min.insync.replicas": "2"})
    value = {"topic_id": "t", "isr": list(BROKERS), "end_offset": 7, "high_watermark": 7, "min_isr": 3}
    history.observe("leader-start", 11, value, "__consumer_offsets-0", leader_epoch=0)
    fault(history, "link", 9 * SECOND, 90 * SECOND, links=[[11, 13], [13, 11]])
    appends(history, 10 * SECOND)
    assert found(history, 12_100_000) == ["CommitBoundedTime"]


@pytest.mark.parametrize(
    ("incarnation", "until_s", "broken"),
    [("of 13", 4, ["IsrBoundedTime"]), ("new", 4, []), ("new", 6, ["IsrBoundedTime"])],
)
def test_a_restarted_replica_first_waits_for_its_old_session(incarnation: str, until_s: int, broken: list[str]) -> None:
    history = running()
    history.observe("broker-state", 13, {"state": "STARTING", "incarnation_id": incarnation})
    change(history, [11, 12])
    assert found(history, until_s * SECOND) == broken


def test_a_leader_that_the_controller_cannot_reach_takes_no_time_from_its_successor() -> None:
    result = run(spec_named("leader-without-controller"))
    assert [violation.rule for checked in result.results for violation in checked.violations] == []


@pytest.mark.parametrize(("failed", "expected"), [(11, ["LeaderBoundedTime"]), (12, [])])
def test_on_whole_kafka_a_leader_does_not_work_without_its_log_directory(failed, expected):
    history = ServedHistory(target="kafka", virtual_time=True)
    history.observe("controller-claimed", 1, {}, controller_epoch=1)
    history.at(10).suffers("log-directory-failure", failed, 60, partitions=["orders-0"]).at(30)
    assert [rule for rule in history.broken(DuringFaults) if rule == "LeaderBoundedTime"] == expected


@pytest.mark.parametrize(("started_s", "expected"), [(None, []), (29, []), (10, ["UnfencedBoundedTime"])])
def test_on_whole_kafka_an_added_broker_must_register_only_after_its_first_start(started_s, expected):
    history = running(target="kafka", virtual_time=True, brokers=[*BROKERS, 14], observations=list(OBSERVATIONS))
    history.start(11)
    if started_s is not None:
        history.now_us = started_s * SECOND
        history.start(14)
    assert found(history, 30 * SECOND) == expected
