"""Outages, measured on scripted histories."""

from typing import Any

import pytest
from written.partition_history import PartitionHistory

from fencepost.harness.results.analysis.outages.measurement import outages
from fencepost.harness.results.analysis.outages.totals import Downtime, OutageStats
from fencepost.histories.event import INVOKE
from fencepost.histories.header import Header
from fencepost.histories.recorder import Recorder

HEADER = Header.of(
    {
        "mode": "kraft",
        "voters": [101, 102, 103],
        "brokers": [1, 2, 3],
        "clients": [1001],
        "properties": {
            "broker.session.timeout.ms": "9000",
            "replica.lag.time.max.ms": "30000",
            "controller.quorum.fetch.timeout.ms": "2000",
            "offsets.topic.num.partitions": "1",
        },
    }
)
SESSION = "broker.session.timeout.ms=9000"


class HistoryBuilder:
    """Builds a history. Times are in seconds."""

    def __init__(self) -> None:
        self.recorder = Recorder()

    def observes(
        self, second: float, f: str, node: int | None, key: str | None = None, value: Any = None, **epochs: int
    ) -> None:
        self.recorder.observe(int(second * 1_000_000), f, node, key, value, None, epochs or None)

    def leads(
        self,
        second: float,
        node: int,
        epoch: int,
        isr: list[int],
        key: str = "orders-0",
        min_isr: int = 1,
        replicas: tuple[int, ...] = (1, 2, 3),
    ) -> None:
        value = {"topic_id": "t", "isr": isr, "min_isr": min_isr, "replicas": list(replicas)}
        self.observes(second, "leader-start", node, key, value, leader_epoch=epoch)

    def injects(self, second: float, kind: str, nodes: list[int], duration_s: int, **more: Any) -> None:
        value = {"fault": 0, "nodes": nodes, "duration_us": duration_s * 1_000_000, **more}
        self.recorder.fault(int(second * 1_000_000), kind, nodes[0], value)

    def kills(self, second: float, node: int) -> None:
        self.injects(second, "kill", [node], 20)
        self.observes(second, "node-stopped", node, value={"how": "kill"})

    def outages(self, **header: Any) -> list[tuple[Any, ...]]:
        """End the history at 60 s. Return each outage as (what, key, from, until, fault, setting), in seconds."""
        self.observes(60, "node-started", 9)
        return [
            (each.what, each.key, each.from_us / 1e6, each.until_us / 1e6, each.fault, each.setting)
            for each in outages(Header.of({**HEADER, **header}), self.recorder.events)
        ]


@pytest.fixture
def history() -> HistoryBuilder:
    return HistoryBuilder()


def test_a_leader_outage_lasts_until_a_new_leader_starts(history: HistoryBuilder) -> None:
    history.leads(1, 1, 0, [1, 2, 3])
    history.kills(5, 1)
    history.leads(14, 2, 1, [2, 3])
    assert history.outages() == [
        ("leader", "orders-0", 5, 14, "kill", SESSION),
        ("writes", "orders-0", 5, 14, "kill", SESSION),
    ]


def test_writes_wait_for_a_follower_to_leave_the_isr(history: HistoryBuilder) -> None:
    history.leads(1, 1, 0, [1, 2, 3])
    history.kills(5, 2)
    history.observes(14, "isr-changed", 1, "orders-0", {"topic_id": "t", "isr": [1, 3], "why": "metadata"})
    assert history.outages() == [("writes", "orders-0", 5, 14, "kill", SESSION)]


def test_an_isr_below_the_minimum_takes_no_writes(history: HistoryBuilder) -> None:
    history.leads(1, 1, 0, [1, 2, 3], min_isr=3)
    history.kills(5, 2)
    history.observes(14, "isr-changed", 1, "orders-0", {"topic_id": "t", "isr": [1, 3], "why": "metadata"})
    history.observes(25, "node-started", 2)
    history.observes(26, "follower-start", 2, "orders-0", {"topic_id": "t", "leader": 1}, leader_epoch=0)
    history.observes(27, "isr-changed", 1, "orders-0", {"topic_id": "t", "isr": [1, 3, 2], "why": "answer"})
    assert history.outages() == [("writes", "orders-0", 5, 27, "kill", "min.insync.replicas=3")]


def test_groups_lose_their_coordinator_with_the_only_offsets_replica(history: HistoryBuilder) -> None:
    offsets = "__consumer_offsets-0"
    history.leads(1, 1, 0, [1], offsets, replicas=(1,))
    history.observes(1, "coordinator-loaded", 1, offsets, {}, coordinator_epoch=0)
    history.kills(10, 1)
    expected = ("offsets.topic.replication.factor=1",)
    assert [each for each in history.outages() if each[0] == "coordinator"] == [], "there is no group"
    history.recorder.client(60_000_000, INVOKE, "subscribe", 0, "billing", {"topics": []})
    found = outages(HEADER, history.recorder.events)
    assert [(each.what, each.ended, each.setting) for each in found] == [
        ("leader", False, *expected),
        ("writes", False, *expected),
        ("coordinator", False, *expected),
    ]


def test_a_controller_without_a_majority_is_unavailable(history: HistoryBuilder) -> None:
    history.observes(1, "controller-claimed", 101, controller_epoch=1)
    links = [[101, 102], [102, 101], [101, 103], [103, 101]]
    history.injects(5, "isolate", [101], 4, links=links)
    history.observes(7, "controller-claimed", 102, controller_epoch=2)
    history.observes(8, "controller-renounced", 101, controller_epoch=1)
    history.injects(20, "isolate", [102], 4, links=[[102, 101], [103, 102]])
    setting = "controller.quorum.fetch.timeout.ms=2000"
    assert history.outages() == [
        ("controller", None, 5, 7, "isolate", setting),
        ("controller", None, 20, 24, "isolate", None),  # the fault has ended it, and no election
    ]


def test_a_slow_or_briefly_paused_node_is_no_outage(history: HistoryBuilder) -> None:
    history.observes(1, "controller-claimed", 101, controller_epoch=1)
    history.leads(1, 1, 0, [1, 2, 3])
    history.injects(5, "slow", [1], 4, links=[[1, 2], [1, 1001]], latency_us=500)
    history.observes(10, "node-paused", 1)
    history.observes(10.01, "node-resumed", 1)
    assert history.outages() == []


def test_a_deleted_topic_has_no_outage(history: HistoryBuilder) -> None:
    history.leads(1, 1, 0, [1, 2, 3])
    history.recorder.client(2_000_000, INVOKE, "delete-topic", 0, "orders", None)
    history.observes(3, "replica-stopped", 1, "orders-0", {"topic_id": "t", "deleted": True})
    assert history.outages() == []


@pytest.mark.parametrize(("deleted", "services"), [("orders", set()), ("payments", {"leader", "writes"})])
def test_a_broker_that_catches_up_with_a_deletion_causes_no_outage(
    history: HistoryBuilder, deleted: str, services: set[str]
) -> None:
    history.recorder.client(1_000_000, INVOKE, "delete-topic", 0, deleted, None)
    history.leads(2, 1, 0, [1, 2, 3])
    history.observes(3, "follower-start", 1, "orders-0", {"topic_id": "t", "leader": -1}, leader_epoch=1)
    history.observes(4, "replica-stopped", 1, "orders-0", {"topic_id": "t", "deleted": True})
    assert {outage[0] for outage in history.outages()} == services


def test_runs_add_up_to_median_and_worst(history: HistoryBuilder) -> None:
    history.leads(1, 1, 0, [1, 2, 3])
    history.kills(5, 1)
    history.leads(14, 2, 1, [2, 3])
    history.outages()
    one = OutageStats.of(outages(HEADER, history.recorder.events))
    other = OutageStats.of(each for each in outages(HEADER, history.recorder.events) if each.what == "leader")
    other.worst["leader"].until_us += 1_000_000
    other.lengths_us["leader"]["kill"] = {10_000_000: 1}
    one.add(other)
    data = one.to_data()
    assert data["leader"]["by_fault"] == {"kill": {"count": 2, "median_us": 9_000_000, "worst_us": 10_000_000}}
    assert one.summary().lines() == [
        "median / worst: leaders 9 / 10 s, acks=all 9 / 9 s",
        f"orders-0 had no leader for 10 s (kill, {SESSION})",
    ]
    assert len(one.summary().lines(verbose=True)) == 3
    assert OutageStats().summary().lines() == []


def test_outages_are_scaled_to_the_users_timeouts(history: HistoryBuilder) -> None:
    history.leads(1, 1, 0, [1, 2, 3])
    history.kills(5, 1)
    history.leads(5.9, 2, 1, [2, 3])
    short = Header.of(
        {**HEADER, "times_divided_by": 10, "properties": {**HEADER["properties"], SESSION.partition("=")[0]: "900"}}
    )
    data = OutageStats.of(outages(short, history.recorder.events)).to_data()
    assert data["leader"]["worst_us"] == 900_000, "the run's own time"
    assert Downtime.from_data(data).lines(times=10) == [
        "median / worst, scaled to your cluster's timeouts: leaders 9 / 9 s, acks=all 9 / 9 s",
        f"orders-0 could not commit acks=all writes for 9 s (kill, {SESSION})",
    ]


def test_a_migration_measures_the_controller_that_is_in_charge(history: HistoryBuilder) -> None:
    history.observes(1, "controller-claimed", 1, controller_epoch=7)
    history.observes(2, "controller-claimed", 101, controller_epoch=1)
    history.observes(3, "controller-renounced", 1, controller_epoch=7)
    history.observes(4, "migration-state", 101, value={"state": "SYNC_KRAFT_TO_ZK"}, leader_epoch=1)
    history.observes(5, "node-stopped", 101, value={"how": "kill"})
    history.observes(8, "controller-claimed", 102, controller_epoch=2)
    history.observes(10, "node-stopped", 102, value={"how": "kill"})
    history.observes(11, "migration-step", None, value={"step": "delete-znodes", "node": 101})
    history.observes(12, "controller-claimed", 1, controller_epoch=9)
    found = history.outages(mode="migration", controllers=[101, 102, 103], zookeepers=[201])
    assert [each[:4] for each in found] == [
        ("controller", None, 3, 4),
        ("controller", None, 5, 8),
        ("controller", None, 10, 12),
    ]


def test_a_deposed_coordinator_that_wakes_up_does_not_hide_its_successor(history: HistoryBuilder) -> None:
    offsets = "__consumer_offsets-0"
    history.recorder.client(0, INVOKE, "subscribe", 0, "billing", {"topics": []})
    history.leads(1, 1, 3, [1, 2, 3], offsets)
    history.observes(1, "coordinator-loaded", 1, offsets, {}, coordinator_epoch=3)
    history.leads(5, 2, 1, [1, 2, 3], offsets)
    history.observes(5, "coordinator-loaded", 2, offsets, {}, coordinator_epoch=1)
    history.observes(6, "follower-start", 2, offsets, {"leader": 1}, leader_epoch=3)
    history.observes(6, "coordinator-unloaded", 2, offsets, {}, coordinator_epoch=1)
    assert history.outages() == []


def test_a_poll_of_its_leader_does_not_unload_a_coordinator(history: HistoryBuilder) -> None:
    offsets = "__consumer_offsets-0"
    history.recorder.client(0, INVOKE, "subscribe", 0, "billing", {"topics": []})
    history.leads(1, 1, 0, [1, 2, 3], offsets)
    history.observes(1, "coordinator-loaded", 1, offsets, {}, coordinator_epoch=0)
    polled = {"topic_id": "t", "isr": [1, 2, 3], "replicas": [1, 2, 3], "told_by": 2}
    history.observes(2, "leader-seen", 1, offsets, polled, leader_epoch=0)
    history.observes(3, "follower-start", 2, offsets, {"leader": 1}, leader_epoch=0)
    history.observes(9, "follower-start", 3, offsets, {"leader": 1}, leader_epoch=0)
    assert history.outages() == []


def test_a_deposed_leader_serves_reads_but_commits_nothing(history: HistoryBuilder) -> None:
    history.leads(1, 1, 0, [1, 2, 3])
    history.leads(2, 2, 1, [2, 3])
    history.observes(2, "follower-start", 3, "orders-0", {"leader": 2}, leader_epoch=1)
    history.kills(5, 2)
    history.observes(6, "node-started", 2)
    history.observes(8, "follower-start", 1, "orders-0", {"leader": 3}, leader_epoch=2)
    history.leads(9, 3, 2, [3])
    assert [each[:4] for each in history.outages()] == [("leader", "orders-0", 8, 9), ("writes", "orders-0", 5, 9)]


def test_clients_that_are_down_or_partitioned_are_no_outage_while_one_is_served(history: HistoryBuilder) -> None:
    history.leads(1, 1, 0, [1, 2, 3])
    history.kills(5, 1001)
    history.injects(6, "isolate", [1002], 9, links=[[1002, 1], [1, 1002]])
    history.injects(10, "cut-roles", [1], 2, links=[[1001, 1], [1002, 1], [1003, 1]])
    assert [each[:4] for each in history.outages(clients=[1001, 1002, 1003])] == [
        ("leader", "orders-0", 10, 12),
        ("writes", "orders-0", 10, 12),
    ]


def test_a_hold_blocks_writes_until_a_new_connection_has_carried_one(history: HistoryBuilder) -> None:
    history.leads(1, 1, 0, [1, 2])
    history.injects(5, "hold", [2], 20, links=[[1, 2], [2, 1]])
    history.observes(6, "log-append", 1, "orders-0", {"base_offset": 4, "role": "leader"})
    history.observes(7, "high-watermark", 1, "orders-0", {"high_watermark": 4, "isr": [1, 2], "role": "leader"})
    history.observes(8, "high-watermark", 1, "orders-0", {"high_watermark": 5, "isr": [1, 2], "role": "leader"})
    assert [each[:5] for each in history.outages()] == [
        ("writes", "orders-0", 5, 7, "hold"),
        ("writes", "orders-0", 7, 8, "hold"),
    ]


def test_a_hold_does_not_stop_a_controller_that_commits(history: HistoryBuilder) -> None:
    history.observes(1, "controller-claimed", 101, controller_epoch=1)
    history.injects(5, "hold", [101], 20, links=[[102, 101], [103, 101]])
    history.observes(6, "raft-high-watermark", 101, value={"high_watermark": 9, "state": "leader"})
    assert [each[:5] for each in history.outages()] == [("controller", None, 5, 6, "hold")]


@pytest.mark.parametrize(("message", "is_outage"), [("RaftFetchRequest", True), ("FollowerFetchRequest", False)])
def test_a_held_message_stalls_only_its_own_protocol(history: HistoryBuilder, message: str, is_outage: bool) -> None:
    history.observes(1, "controller-claimed", 101, controller_epoch=1)
    for voter in (102, 103):
        history.injects(5, "hold-message", [voter], 2, links=[[voter, 101]], message=message)
    assert bool(history.outages()) == is_outage


def test_the_majority_is_that_of_the_current_voters(history: HistoryBuilder) -> None:
    history.observes(1, "controller-claimed", 101, controller_epoch=1)
    history.observes(2, "raft-voters", 101, value={"voters": [[101, "a", ""]]})
    history.kills(5, 102)
    history.kills(5, 103)
    assert history.outages() == []


def test_a_partitioned_ensemble_serves_no_controller(history: HistoryBuilder) -> None:
    history.observes(1, "controller-claimed", 1, controller_epoch=1)
    history.injects(5, "cut-roles", [201], 3, links=[[201, 202], [201, 203], [202, 203]])
    assert [each[:4] for each in history.outages(mode="zk", zookeepers=[201, 202, 203])] == [("controller", None, 5, 8)]


def test_a_short_fault_does_not_hide_a_long_one_as_the_cause(history: HistoryBuilder) -> None:
    history.leads(1, 1, 0, [1, 2], min_isr=2)
    history.injects(2, "cut-roles", [2], 30, links=[[2, 101]])
    history.injects(3, "link", [2], 1, links=[[2, 3]])
    history.observes(9, "isr-changed", 1, "orders-0", {"isr": [1]})
    assert [each[4] for each in history.outages()] == ["cut-roles"]


def test_no_timeout_is_blamed_for_an_outage_that_never_ends(history: HistoryBuilder) -> None:
    history.observes(1, "controller-claimed", 101, controller_epoch=1)
    history.kills(5, 101)
    assert history.outages() == [("controller", None, 5, 60, "kill", None)]


@pytest.mark.parametrize(("default", "setting"), [("1", "default.replication.factor=1"), ("3", "replication.factor=1")])
def test_the_default_is_blamed_for_one_replica_only_if_it_is_one(
    history: HistoryBuilder, default: str, setting: str
) -> None:
    history.leads(1, 1, 0, [1], "single-0", replicas=(1,))
    history.kills(10, 1)
    history.recorder.client(60_000_000, INVOKE, "subscribe", 0, "billing", {"topics": []})
    found = outages(
        Header.of({**HEADER, "properties": {"default.replication.factor": default}}), history.recorder.events
    )
    assert {each.setting for each in found if each.key == "single-0"} == {setting}


@pytest.mark.parametrize(("isr", "has_ended"), [([1, 2], True), ([1, 2, 3], False)])
def test_on_whole_kafka_a_poll_shows_that_the_controller_has_shrunk_an_isr(isr, has_ended):
    history = PartitionHistory(target="kafka", observations=["log-append"], clients=[1001])
    for node in (1, 2, 3, 1001):
        history.observe("node-started", node, None, {"incarnation": 1})
    history.leads(1, 0, (1, 2, 3))
    history.observe("node-stopped", 3, None, {"how": "kill"})
    history.about("leader-seen", 1, {"isr": isr, "replicas": [1, 2, 3], "told_by": 1}, leader_epoch=0)
    history.reaches(1, 0, 0, (1, 2, 3))
    *_, blocked = (one for one in outages(history.header, history.events, shortest_us=0) if one.what == "writes")
    assert blocked.ended == has_ended


def test_a_leader_that_only_clients_cannot_reach_waits_for_no_timeout(history: HistoryBuilder) -> None:
    history.leads(1, 1, 0, [1, 2, 3])
    history.injects(5, "cut-roles", [1], 20, links=[[1, 1001]])
    assert {outage[-1] for outage in history.outages()} == {None}
    lines = OutageStats.of(outages(HEADER, history.recorder.events)).summary().lines(verbose=True)
    assert "orders-0 had no leader that clients could reach for 20 s (network cut)" in lines


def test_a_handover_long_before_the_session_timeout_is_not_its_work(history: HistoryBuilder) -> None:
    history.leads(1, 1, 0, [1, 2, 3])
    history.kills(5, 1)
    history.leads(6, 2, 1, [2, 3])
    assert {outage[-1] for outage in history.outages()} == {None}


def test_a_follower_that_keeps_its_session_leaves_the_isr_by_its_lag(history: HistoryBuilder) -> None:
    history.leads(1, 1, 0, [1, 2, 3])
    history.observes(1, "follower-start", 2, "orders-0", {"topic_id": "t", "leader": 1}, leader_epoch=0)
    history.injects(5, "link", [1], 50, links=[[1, 2], [2, 1]])
    history.observes(36, "isr-changed", 1, "orders-0", {"topic_id": "t", "isr": [1, 3], "why": "answer"})
    assert history.outages() == [("writes", "orders-0", 5, 36, "link", "replica.lag.time.max.ms=30000")]


def test_a_fault_that_ended_long_ago_is_not_the_cause(history: HistoryBuilder) -> None:
    history.leads(1, 1, 0, [1, 2, 3])
    history.injects(2, "slow", [1], 1, links=[[1, 2]], latency_us=500)
    history.observes(30, "follower-start", 1, "orders-0", {"topic_id": "t", "leader": 2}, leader_epoch=1)
    history.leads(32, 2, 1, [1, 2, 3])
    assert {outage[-2:] for outage in history.outages()} == {(None, None)}


@pytest.mark.parametrize(("partition", "is_downtime"), [("orders-0", True), ("missing-0", False)])
def test_a_commit_that_cannot_succeed_is_no_downtime(
    history: HistoryBuilder, partition: str, is_downtime: bool
) -> None:
    history.leads(1, 1, 0, [1, 2, 3])
    history.injects(1, "clock-skew", [2], 1)
    history.recorder.client(2_000_000, INVOKE, "commit-offsets", 0, "billing", {"offsets": {partition: 1}})
    history.recorder.client(11_000_000, "info", "commit-offsets", 0, "billing", None, "TIMED_OUT")
    assert bool(history.outages()) == is_downtime
