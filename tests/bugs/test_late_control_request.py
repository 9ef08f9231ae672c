"""LATE-CONTROL-REQUEST: a request on a stalled connection arrives after a newer one of the controller."""

from typing import Any

import pytest
from model_parts.live_cluster import HAND_ID, MS, SECOND
from model_parts.live_zk_cluster import LiveZkCluster
from small_runs.steady_workload import example_spec

from fencepost.harness.judging.run import run
from fencepost.model.protocol.zk_controller import (
    EPOCH_DURING_DELETE,
    StopReplicaRequest,
    StopReplicaState,
    UpdateMetadataRequest,
)


def arrive_late(live: LiveZkCluster, request_type: Any, *content: Any) -> None:
    """Send broker 1 a controller request that stalls until a request on a new connection was answered."""
    broker = live.broker(1)
    sender = live.controller_id, broker.control.controller_epoch, broker.registrar.broker_epoch
    live.ask(1, StopReplicaRequest(*sender, ()))
    live.cluster.network.hold(HAND_ID, 1)
    assert live.ask(1, request_type(*sender, *content), 100 * MS) is None
    assert live.ask(1, StopReplicaRequest(*sender, ())).error is None
    live.cluster.network.release(HAND_ID, 1)
    live.run(SECOND)


@pytest.mark.parametrize(("bugs", "epoch"), [((), 0), (("LATE-CONTROL-REQUEST",), -1)])
def test_late_metadata_is_applied_only_with_the_bug(bugs: tuple[str, ...], epoch: int) -> None:
    live = LiveZkCluster(bugs)
    topic_id = live.create_topic()
    arrive_late(live, UpdateMetadataRequest, (live.state(leader_epoch=-1),), (1, 2, 3))
    assert live.broker(1).image.partitions[(topic_id, 0)].leader_epoch == epoch


@pytest.mark.parametrize(("bugs", "is_there"), [((), True), (("LATE-CONTROL-REQUEST",), False)])
def test_a_late_deletion_hits_a_new_topic_of_that_name_with_the_bug_only(bugs: tuple[str, ...], is_there: bool) -> None:
    live = LiveZkCluster(bugs)
    live.create_topic()
    arrive_late(live, StopReplicaRequest, (StopReplicaState("orders", 0, EPOCH_DURING_DELETE, True),))
    assert ("orders-0" in live.broker(1).replica_manager.partitions) is is_there


@pytest.mark.parametrize(
    ("bugs", "broken"),
    [
        ((), set()),
        (("LATE-CONTROL-REQUEST",), {"EpochFencing", "LeaderEpochMonotone"}),
    ],
)
def test_a_deleted_replica_is_started_again_only_with_the_bug(bugs: tuple[str, ...], broken: set[str]) -> None:
    result = run(example_spec("late-control-request", bugs))
    assert {violation.rule for one in result.results for violation in one.violations} == broken
