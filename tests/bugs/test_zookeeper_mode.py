"""Short schedules for known bugs of ZooKeeper mode. Each run is invalid with the bug and valid without it."""

from dataclasses import replace
from typing import Any

import pytest
from small_runs.steady_workload import with_steady_workload

from fencepost.harness.engines.model.checked_execution import CheckedExecution
from fencepost.harness.judging.run import run
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.bugs.catalogue import all_bugs

Faults = list[dict[str, Any]]

ACTIVE = {"role": "active-controller"}
#: The active controller takes 200 ms longer for each event, so that its queue is not empty.
SLOW = {
    "kind": "slow-controller",
    "name": "slow",
    "at_us": 3_000_000,
    "duration_us": 7_000_000,
    "delay_us": 200_000,
    "target": ACTIVE,
}
ANOTHER = {"role": "broker", "but": "slow"}


def first(point: str, delay_us: int = 0, **more: Any) -> dict[str, Any]:
    """Return a trigger for the first hit of a failpoint after 3 s."""
    return {"at_point": {"point": point, "count": 1, "from_us": 3_000_000, "delay_us": delay_us, **more}}


def killed(duration_us: int, target: dict[str, Any], **when: Any) -> dict[str, Any]:
    return {"kind": "kill", "at_us": 3_100_000, "duration_us": duration_us, "target": target, **when}


#: A broker restarts. That event is still in the controller's queue when /controller is deleted.
DEPOSED_WITH_A_NEWCOMER: Faults = [
    SLOW,
    killed(3_000_000, ANOTHER, name="back"),
    {"kind": "delete-controller", **first("broker.registered", 50_000, by="back"), "duration_us": 0},
]
#: A leader proposes an ISR change, which is still in the controller's queue when /controller is deleted.
DEPOSED_WITH_AN_ISR_CHANGE: Faults = [
    SLOW,
    killed(500_000, ANOTHER),
    {"kind": "delete-controller", **first("broker.isr-proposed", 50_000), "duration_us": 0},
]
#: A broker's session expires while its controller has an ISR change queued. It still sends the change to all brokers.
BOUNCED_BEHIND_AN_ISR_CHANGE: Faults = [
    SLOW,
    killed(500_000, ANOTHER),
    {"kind": "expire-session", **first("broker.isr-proposed", 1_000), "duration_us": 0, "target": ANOTHER},
]
#: Both ZooKeeper followers die during a proposal. One restarts and re-elects the leader; then both of these fail.
HALF_SYNCHRONISED: Faults = [
    {
        "kind": "kill",
        "name": "learner",
        **first("zookeeper.proposed"),
        "duration_us": 500_000,
        "target": {"role": "zookeeper-follower"},
    },
    {
        "kind": "kill",
        **first("zookeeper.proposed"),
        "duration_us": 3_000_000,
        "target": {"role": "zookeeper-follower", "but": "learner"},
    },
    {"kind": "kill", **first("zookeeper.leading"), "duration_us": 5_000_000, "target": {"role": "here"}},
    {
        "kind": "power-loss",
        **first("zookeeper.leading"),
        "duration_us": 100_000,
        "target": {"role": "struck", "name": "learner"},
    },
]
A_WRITE_TO_ZOOKEEPER = {
    "at_us": 3_000_000,
    "client": 5,
    "f": "alter-config",
    "key": "orders",
    "name": "retention.ms",
    "value": "86400000",
}


@pytest.mark.parametrize(
    ("bug", "rule", "faults"),
    [
        ("KAFKA-1096", "SingleControllerPerEpoch", DEPOSED_WITH_A_NEWCOMER),
        ("KAFKA-6082", "ZkWriteFencing", DEPOSED_WITH_AN_ISR_CHANGE),
        ("KIP-380-A", "EpochFencing", BOUNCED_BEHIND_AN_ISR_CHANGE),
        ("KIP-380-A-BROKER", "EpochFencing", BOUNCED_BEHIND_AN_ISR_CHANGE),
        ("KAFKA-1188", "LeaderEpochMonotone", [killed(2_000_000, ACTIVE)]),
        ("KAFKA-7165", "LiveBrokerEventuallyRegistered", [killed(10_000, {"role": "broker"})]),
        ("ZOOKEEPER-3911", "ZkCommittedTxnDurable", HALF_SYNCHRONISED),
    ],
)
def test_a_bug_is_caught_and_the_same_schedule_is_valid_without_it(bug: str, rule: str, faults: Faults) -> None:
    assert rule in all_bugs()[bug].rules
    writes = [A_WRITE_TO_ZOOKEEPER] if faults is HALF_SYNCHRONISED else []
    spec = with_steady_workload(RunSpec(seed=1, mode="zk", faults=faults, duration_us=9_000_000, workload=writes))
    assert CheckedExecution(replace(spec, bugs=(bug,)), [rule]).breaks(rule)
    assert {violation.rule for result in run(spec).results for violation in result.violations} == set()
