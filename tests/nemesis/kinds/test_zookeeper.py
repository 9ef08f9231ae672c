"""The faults, roles and sequences of ZooKeeper mode."""

from typing import Any

import pytest
from model_parts.fake_cluster import FakeCluster, FakeZkCluster

from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.fields import FaultError
from fencepost.nemesis.core.targets import TargetBindings
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.kinds.kind import Injection
from fencepost.nemesis.kinds.process import ProcessKind
from fencepost.nemesis.schedule.injector import Injector
from fencepost.nemesis.schedule.reading import fault_from_data

TIMING = FaultTiming(
    2_000_000, 28_000_000, 200_000, 1_800_000, 3_000_000, 3_000_000, ("orders-0", "__consumer_offsets-0"), "zookeepers"
)


def inject(fault: dict[str, Any], kind: type[FakeCluster] = FakeZkCluster) -> tuple[FakeCluster, Injector]:
    cluster = kind()
    parsed = fault_from_data({"at_us": 1_000, "duration_us": 5_000, **fault}, "test")
    injector = Injector(cluster, [parsed], lambda index: Stream(1, f"fault {index}"))
    injector.start()
    return cluster, injector


def test_a_session_expires_once() -> None:
    cluster, _ = inject({"kind": "expire-session", "target": {"role": "active-controller"}})
    cluster.scheduler.run_until(10_000)
    assert cluster.log == [(1_000, "expire", 1)]
    assert [(event.f, event.node, event.error) for event in cluster.recorder.events] == [("expire-session", 1, None)]


@pytest.mark.parametrize("name", [name for name, kind in KINDS.items() if isinstance(kind, ProcessKind)])
def test_skip_reason_injects_nothing(name: str) -> None:
    cluster = FakeZkCluster()
    injection = Injection(
        cluster, 0, Fault(name, duration_us=5_000, delay_us=70), Stream(1, "fault"), TargetBindings(), {}
    )
    injection.node, cluster.last_copy_on = cluster.brokers[0], lambda *_: None
    KINDS[name].skip_reason(injection)
    assert (cluster.log, cluster.recorder.events) == ([], [])


def test_a_slow_controller_is_quick_again_at_the_end() -> None:
    cluster, _ = inject({"kind": "slow-controller", "delay_us": 70, "target": {"role": "active-controller"}})
    cluster.scheduler.run_until(10_000)
    assert cluster.log == [(1_000, "slow 70", 1), (6_000, "slow 0", 1)]


def test_the_heal_makes_a_slow_controller_quick() -> None:
    cluster, injector = inject({"kind": "slow-controller", "delay_us": 70, "target": {"role": "active-controller"}})
    cluster.scheduler.run_until(2_000)
    injector.heal(1)
    assert cluster.log[-1] == (2_000, "slow 0", 1)


def test_an_operator_deletes_the_controllers_znode_once() -> None:
    cluster, _ = inject({"kind": "delete-controller"})
    cluster.scheduler.run_until(10_000)
    assert cluster.log == [(1_000, "delete /controller", 201)]
    (event,) = cluster.recorder.events
    assert (event.f, event.node, event.value["nodes"]) == ("delete-controller", 1, [1])


def test_an_impossible_deletion_is_skipped() -> None:
    cluster, _ = inject({"kind": "delete-controller"}, FakeCluster)
    cluster.scheduler.run_until(10_000)
    assert [event.error for event in cluster.recorder.events] == ["there is no /controller that somebody could delete"]


@pytest.mark.parametrize("fault", [{"kind": "expire-session"}, {"kind": "slow-controller", "delay_us": 70}])
@pytest.mark.parametrize(
    ("cluster", "target"),
    [
        (FakeCluster, {"role": "broker"}),
        (FakeZkCluster, {"role": "zookeeper"}),
    ],
)
def test_a_node_without_a_session_is_skipped(
    fault: dict[str, Any], cluster: type[FakeCluster], target: dict[str, Any]
) -> None:
    struck, _ = inject({**fault, "target": target}, cluster)
    struck.scheduler.run_until(10_000)
    (event,) = struck.recorder.events
    assert event.error is not None
    assert event.value["nodes"] == []


def test_a_broker_is_cut_from_the_ensemble_alone() -> None:
    cluster, _ = inject({"kind": "cut-roles", "others": "zookeepers", "target": {"role": "node", "id": 2}})
    cluster.scheduler.run_until(2_000)
    assert sorted(cluster.cuts) == sorted(link for server in (201, 202, 203) for link in ((2, server), (server, 2)))


def test_halves_include_the_ensemble() -> None:
    cluster, _ = inject({"kind": "halves"})
    cluster.scheduler.run_until(2_000)
    assert len(cluster.cuts) == 2 * 3 * 3
    assert {end for link in cluster.cuts for end in link} == {1, 2, 3, 201, 202, 203}


@pytest.mark.parametrize(
    ("role", "nodes"),
    [
        ("active-controller", (1,)),
        ("standby-controller", (2, 3)),
        ("controller", (1, 2, 3)),
        ("zookeeper", (201, 202, 203)),
        ("zookeeper-leader", (201,)),
        ("zookeeper-follower", (202, 203)),
    ],
)
def test_roles_are_those_of_the_mode(role: str, nodes: tuple[int, ...]) -> None:
    cluster, _ = inject({"kind": "pause", "target": {"role": role}})
    cluster.scheduler.run_until(2_000)
    assert cluster.paused[0] in nodes


def test_timeouts_in_kafkas_default_order_are_unchanged() -> None:
    assert TIMING.normalized() == TIMING


def test_a_wrong_delay_is_refused() -> None:
    with pytest.raises(FaultError, match="delay_us must be a whole number"):
        inject({"kind": "slow-controller", "delay_us": "long", "target": {"role": "broker"}})
