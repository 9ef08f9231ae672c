"""The details of Kafka's flaws with eligible leader replicas, each beside the repaired controller."""

from dataclasses import replace

import pytest
from model_parts.controller_node import CONFIG, ControllerWorld

from fencepost.model.bugs.catalogue import all_bugs
from fencepost.model.protocol.controller import AdminRequest, EnvelopeRequest

_MINIMUM = "min.insync.replicas"


def with_eligible_broker(*flaws: str) -> ControllerWorld:
    """Broker 1 leads orders-0, and the fenced broker 2 is eligible."""
    patches = tuple(patch for flaw in flaws for patch in all_bugs()[flaw].patches)
    world = ControllerWorld(replace(CONFIG, eligible_leader_replicas_enable=True), patches)
    world.start_brokers(1, 2, 3)
    world.admin("alter-config", resource_type="broker", resource_name="", key=_MINIMUM, value="2")
    world.create_topic(1, 2, min_insync_replicas="2")
    world.lose_session_of(2)
    return world


@pytest.mark.parametrize(("flaws", "eligible"), [(["ELR-CLEARED"], ()), ([], (2,))])
def test_an_unchanged_default_minimum_clears_a_topic_with_its_own(flaws: list[str], eligible: tuple[int, ...]) -> None:
    world = with_eligible_broker(*flaws)
    world.admin("alter-config", resource_type="broker", resource_name="", key=_MINIMUM, value="2")
    assert world.partition().eligible_leader_replicas == eligible


@pytest.mark.parametrize(("flaws", "error"), [(["ELR-REMOVED-REPLICA"], "UNKNOWN_SERVER_ERROR"), ([], None)])
def test_a_move_back_to_a_running_broker_elects_nobody(flaws: list[str], error: str | None) -> None:
    world = with_eligible_broker(*flaws)
    world.admin("reassign", topic="orders", partition=0, replicas=[3, 2])
    world.alter_partition(1, 3)
    world.lose_session_of(3)
    assert world.admin("reassign", topic="orders", partition=0, replicas=[1, 2]).error == error
    assert (world.partition().leader, world.controller.is_active) == (-1, True)


@pytest.mark.parametrize(("is_committed", "error"), [(True, "UNKNOWN_SERVER_ERROR"), (False, None)])
def test_the_stale_index_survives_a_failover_unless_it_is_rolled_back(is_committed: bool, error: str | None) -> None:
    world = with_eligible_broker("ELR-STALE-INDEX")
    change = {"resource_type": "topic", "resource_name": "orders", "key": _MINIMUM, "value": "1"}
    world.send(EnvelopeRequest(1, AdminRequest("alter-config", change)))
    world.pass_time()
    world.raft.elect(102, 2, keep_uncommitted=is_committed)
    world.raft.elect(101, 3)
    world.settle()
    world.admin("delete-topic", name="orders")
    assert world.register(2, "b").error == error
    assert world.controller.is_active == (error is None)
