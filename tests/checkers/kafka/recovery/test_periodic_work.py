"""Work that a timer drives must be done within its period, unless something has kept it from being done."""

from collections.abc import Callable
from typing import Any

import pytest
from written.checked_history import broken_rules
from written.partition_history import KEY, TOPIC, PartitionHistory

from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.recovery.periodic_work import LaggingFollowers, PreferredLeaders
from fencepost.histories.event import FAULT, INVOKE
from fencepost.histories.vocabulary import OBSERVATIONS

SECOND = 1_000_000
HEADER: dict[str, Any] = {
    "timing": {"replica_lag_time_max_us": 2 * SECOND, "leader_imbalance_check_interval_us": 3 * SECOND},
    "recovery_us": {"connections": SECOND},
    "observations": list(OBSERVATIONS),
}

Step = Callable[[PartitionHistory], object]


def broken_at(history: PartitionHistory, time_us: int, checker: type[BaseChecker]) -> list[str]:
    end = history.add(FAULT, "quiet-end", value={})._replace(time_us=time_us)
    return broken_rules(history.header, [*history.events[:-1], end], checker)


def slowed(node: int) -> Step:
    return lambda history: history.add(FAULT, "slow-node", value={"nodes": [node], "duration_us": 2 * SECOND})


def lagging(isr: tuple[int, ...] = (1, 2, 3), **header: Any) -> PartitionHistory:
    """Broker 3 does not fetch the record that the leader 1 has appended."""
    history = PartitionHistory(**HEADER, **header)
    history.leads(1, 0, isr)
    history.writes(1, 0, "a", role="leader")
    history.writes(2, 0, "a")
    return history


@pytest.mark.parametrize(("time_us", "broken"), [(3_200_000, []), (3_400_000, ["LaggingFollowerRemoved"])])
def test_a_leader_removes_a_lagging_follower_in_time(time_us: int, broken: list[str]) -> None:
    assert broken_at(lagging(), time_us, LaggingFollowers) == broken


@pytest.mark.parametrize(
    ("step", "is_broken"),
    [
        (lambda history: history.proposes(1, 0, 0, (1, 2), (0, 1)), False),
        (lambda history: (history.proposes(1, 0, 0, (1, 3), (0, 2)), history.sees_isr(1, 0, 1, (1, 3))), True),
        (lambda history: (history.writes(3, 0, "a"), history.reaches(1, 0, 1, (1, 2, 3))), False),
        (lambda history: history.follows(1, 2, 1), False),
        (lambda history: history.dies(1), False),
        (slowed(1), False),
        (slowed(3), True),
    ],
)
def test_only_a_healthy_leader_without_a_proposal_must_act(step: Step, is_broken: bool) -> None:
    history = lagging()
    step(history)
    assert bool(broken_at(history, 5 * SECOND, LaggingFollowers)) == is_broken


def test_the_high_watermark_may_stand_still_while_the_isr_is_too_small() -> None:
    assert broken_at(lagging((1, 3), properties={"min.insync.replicas": "3"}), 9 * SECOND, LaggingFollowers) == []
    history = lagging((1, 3))
    history.configures(f"topic:{TOPIC}", {"min.insync.replicas": "3"})
    assert broken_at(history, 9 * SECOND, LaggingFollowers) == []


def displaced(**header: Any) -> PartitionHistory:
    """Broker 2 leads, although the preferred replica 1 is in the ISR."""
    history = PartitionHistory(isr=(2, 1, 3), **HEADER, **header)
    history.observe("controller-claimed", 101, None, {}, controller_epoch=1)
    return history


@pytest.mark.parametrize(("time_us", "broken"), [(3_200_000, []), (3_400_000, ["PreferredLeaderRestored"])])
def test_a_controller_restores_the_preferred_leader_in_time(time_us: int, broken: list[str]) -> None:
    assert broken_at(displaced(), time_us, PreferredLeaders) == broken


@pytest.mark.parametrize(
    ("step", "is_broken"),
    [
        (lambda history: history.commit(history.change(leader=1)), False),
        (lambda history: history.commit(history.change(leader=3)), True),
        (lambda history: history.commit(history.change((2, 3))), False),
        (lambda history: history.commit(history.unfence(1, fenced=True)), False),
        (lambda history: history.observe("controller-renounced", 101, None, {}), False),
        (lambda history: history.add(INVOKE, "delete-topic", process=0, key=TOPIC), False),
        (
            lambda history: history.add(
                FAULT,
                "log-directory-failure",
                node=1,
                value={"nodes": [1], "partitions": [KEY], "duration_us": 9 * SECOND},
            ),
            False,
        ),
        (slowed(101), False),
        (slowed(3), True),
    ],
)
def test_only_a_healthy_controller_must_elect_an_eligible_replica(step: Step, is_broken: bool) -> None:
    history = displaced()
    step(history)
    assert bool(broken_at(history, 6 * SECOND, PreferredLeaders)) == is_broken


@pytest.mark.parametrize(
    ("properties", "is_broken"),
    [
        ({}, True),
        ({"auto.leader.rebalance.enable": "false"}, False),
        ({"fencepost.work.znode.us": "1"}, False),
        ({"leader.imbalance.per.broker.percentage": "100"}, False),
    ],
)
def test_settings_can_permit_an_imbalance(properties: dict[str, str], is_broken: bool) -> None:
    history = displaced(mode="zk", zookeepers=[201], properties=properties)
    assert bool(broken_at(history, 6 * SECOND, PreferredLeaders)) == is_broken


@pytest.mark.parametrize(("controller", "is_broken"), [(3, True), (105, False)])
def test_in_a_migration_the_controller_that_decides_must_elect(controller: int, is_broken: bool) -> None:
    """The quorum has not taken over yet."""
    history = displaced(mode="migration", zookeepers=[101], controllers=[105])
    defaults = {"leader_recovery_state": 0, "adding_replicas": [], "removing_replicas": []}
    for event in history.events:
        for _, kind, fields in event.value["records"] if event.f == "metadata-applied" else ():
            fields.update(defaults if kind == "PartitionRecord" else {})
    history.observe("controller-renounced", 101, None, {})
    history.observe("controller-claimed", controller, None, {}, controller_epoch=2)
    assert bool(broken_at(history, 6 * SECOND, PreferredLeaders)) == is_broken
