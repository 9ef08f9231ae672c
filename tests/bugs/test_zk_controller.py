"""A trigger for each known bug of the ZooKeeper-mode controller. It does harm only with the bug."""

import pytest
from model_parts.zk_brokers import ZkWorld

from fencepost.model.bugs.zk_controller import BUGS
from fencepost.model.protocol import zookeeper as zk
from fencepost.model.zk_controller import znodes

PATCHES = {bug.bug_id: bug.patches for bug in BUGS}


def world_with(bug_id: str, on: bool, count: int = 3) -> ZkWorld:
    return ZkWorld(count, patches=PATCHES[bug_id] if on else ())


def touch(world: ZkWorld, broker_id: int) -> None:
    """Change the broker's znode. The controller then sends requests to all brokers, and writes nothing."""
    path = znodes.broker_path(broker_id)
    world.tree.operate(zk.SetDataOp(path, world.tree.data(path)))


@pytest.mark.parametrize("on", [False, True])
def test_a_deposed_controller_sends_requests_with_its_successors_epoch(on):
    world = world_with("KAFKA-1096", on)
    world.create_topic((1, 2, 3))
    world[1].controller.slow_down(200_000)
    touch(world, 2)
    world.tree.operate(zk.DeleteOp(znodes.CONTROLLER))
    world.settle(5_000_000)
    senders = {event.node for event in world.observed("control-request") if event.epochs["controller_epoch"] == 2}
    assert len(senders) == (2 if on else 1)


@pytest.mark.parametrize("on", [False, True])
def test_a_deposed_controllers_writes_succeed(on):
    world = world_with("KAFKA-6082", on)
    world.create_topic((2, 3, 1))
    world[1].controller.slow_down(200_000)
    session_id = world[2].session.session_id
    world[2].kill()
    world.tree.close(session_id)
    world[3].pause()
    # The test holds the election itself, because broker 3 would become active only after the slow controller is done.
    epoch = znodes.CONTROLLER_EPOCH
    world.tree.operate(zk.DeleteOp(znodes.CONTROLLER))
    world.tree.operate(zk.CreateOp(znodes.CONTROLLER, znodes.ControllerZnode(3)))
    world.tree.operate(zk.SetDataOp(epoch, str(int(world.tree.data(epoch)) + 1)))
    world.settle(5_000_000)
    assert (world.state().leader == 3) == on
    assert world.state().controller_epoch == 1
    assert world.active == []


@pytest.mark.parametrize("on", [False, True])
def test_a_request_for_an_earlier_incarnation_is_obeyed(on):
    world = world_with("KIP-380-A", on)
    world.create_topic((2, 3, 1))
    world[1].controller.slow_down(500_000)
    world.network.links.cut(1, 2)
    world.tree.operate(zk.CreateOp(znodes.topic_path("late"), znodes.TopicZnode("late@1", ((0, (2, 3)),))))
    world.settle(3_000_000)
    session_id = world[2].session.session_id
    world[2].kill()
    world.tree.close(session_id)
    world[2].start()
    world.network.heal()
    world.settle(300_000)
    assert bool(world[2].roles("late")) == on
    assert bool(world[2].refused) != on


@pytest.mark.parametrize("on", [False, True])
def test_a_bounce_goes_unseen(on):
    world = world_with("KIP-380-B", on)
    world.create_topic((2, 3, 1))
    world[1].controller.slow_down(500_000)
    session_id = world[2].session.session_id
    world[2].kill()
    world.tree.close(session_id)
    world[2].start()
    world.settle(5_000_000)
    assert (world.state().leader == 2) == on
    assert (world[2].roles() == []) == on


@pytest.mark.parametrize("on", [False, True])
def test_a_broker_vanishes_with_its_old_session(on):
    world = world_with("KAFKA-7165", on)
    session_id = world[2].session.session_id
    world[2].kill()
    world[2].start()
    world.settle()
    world.tree.close(session_id)
    world.settle()
    assert world[2].running == on
    assert not world.tree.exists(znodes.broker_path(2))
    if on:
        registered = world.observed("broker-registered", 2)[-1]
        assert registered.value["owner"] != registered.value["session"]


@pytest.mark.parametrize("on", [False, True])
def test_a_leader_misses_the_new_version_of_its_isr(on):
    world = world_with("KAFKA-2729", on)
    world.create_topic((2, 3, 1))
    before = world[2].roles()[-1]
    world.crash(3)
    assert world.state().isr == (2, 1)
    accepted = world[2].roles()[-1]
    assert (accepted.leader_epoch > before.leader_epoch) != on


@pytest.mark.parametrize("on", [False, True])
def test_a_controller_elected_again_misses_new_topics(on):
    world = world_with("KAFKA-928", on, count=1)
    world.expire(1)
    world.settle()
    assert world.active == [1]
    world.create_topic((1,))
    assert world.tree.exists(znodes.state_path("orders", 0)) != on


@pytest.mark.parametrize("on", [False, True])
def test_a_lost_answer_leaves_an_isr_change_pending(on):
    world = world_with("ZK-LOST-ALTER-PARTITION", on)
    world.create_topic((2, 3))
    world[1].session.losing_answers = True
    assert world.alter_partition(2).error == ("INVALID_UPDATE_VERSION" if on else None)
    assert world.state().isr == (2,)


@pytest.mark.parametrize("on", [False, True])
def test_a_lost_answer_leaves_a_new_partition_without_leader(on):
    world = world_with("ZK-LOST-NEW-PARTITION", on, count=2)
    world.tree.operate(zk.CreateOp(znodes.topic_path("orders"), znodes.TopicZnode("orders@1", ((0, (1, 2)),))))
    while not world.tree.exists(znodes.partition_path("orders", 0)):
        world.settle(50)
    world.settle(250)
    world[1].session.losing_answers = True
    world.settle()
    assert world.tree.exists(znodes.state_path("orders", 0))
    assert (world[1].roles() == []) == on


@pytest.mark.parametrize("on", [False, True])
def test_a_changed_reassignment_stops_the_leader(on):
    world = _led_by_a_new_replica(on)
    assert world.admin("reassign", topic="orders", partition=0, replicas=[2]).error is None
    assert world.state().leader == (-1 if on else 3)


@pytest.mark.parametrize("on", [False, True])
def test_a_reassignment_back_to_where_the_partition_was_ends_at_once_with_a_leader(on):
    world = _led_by_a_new_replica(on)
    assert world.admin("reassign", topic="orders", partition=0, replicas=[3, 2]).error is None
    assert world.state().leader == 3


@pytest.mark.parametrize("on", [False, True])
@pytest.mark.parametrize("replicas", [[2], [3, 2]])
def test_a_changed_reassignment_deletes_the_last_replica_in_the_isr(on, replicas):
    world = _led_by_a_new_replica(on)
    world.crash(3)
    assert world.state().isr == (4,)
    answer = world.admin("reassign", topic="orders", partition=0, replicas=replicas)
    assert answer.error == (None if on else "INVALID_REPLICA_ASSIGNMENT")
    assert world.state().leader == (-1 if on else 4)


def _led_by_a_new_replica(on):
    """Reassign a partition from brokers 2 (down) and 3 to brokers 4 and 2, and make 4 its leader."""
    world = world_with("ZK-REASSIGNMENT-CHANGED", on, count=4)
    world.create_topic((2, 3))
    world.crash(2)
    assert world.admin("reassign", topic="orders", partition=0, replicas=[4, 2]).error is None
    assert world.alter_partition(3, 4).error is None
    assert world.admin("elect_leader", topic="orders", partition=0, election_type="preferred").error is None
    assert world.state().leader == 4
    return world


@pytest.mark.parametrize("on", [False, True])
def test_a_znode_of_an_earlier_session_makes_a_broker_active_without_an_election(on):
    world = ZkWorld(1, patches=PATCHES["ZK-EMPTY-CONTROLLER"] if on else (), start=False)
    world.tree.operate(zk.CreateOp(znodes.CONTROLLER, znodes.ControllerZnode(1)))
    world[1].start()
    world.settle()
    assert world[1].controller.is_active == on
    assert not world.observed("controller-claimed")


@pytest.mark.parametrize("on", [False, True])
@pytest.mark.parametrize(("replicas", "successor"), [((2, 3), 3), ((2,), 2)])
def test_a_leader_that_restarts_during_a_failover_keeps_its_epoch(on, replicas, successor):
    world = world_with("ZK-UNSEEN-RESTART", on)
    world.create_topic(replicas)
    controller_session, leader_session = (world[node].session.session_id for node in (1, 2))
    world[1].kill()
    world[2].kill()
    world.tree.close(leader_session)
    world[2].start()
    world.settle(200_000)
    world.tree.close(controller_session)
    world.settle()
    assert (world.state().leader, world.state().leader_epoch > 0) == ((2, False) if on else (successor, True))


def test_every_bug_of_the_file_has_a_test_here():
    assert sorted(PATCHES) == [
        "KAFKA-1096",
        "KAFKA-2729",
        "KAFKA-6082",
        "KAFKA-7165",
        "KAFKA-928",
        "KIP-380-A",
        "KIP-380-B",
        "ZK-EMPTY-CONTROLLER",
        "ZK-LOST-ALTER-PARTITION",
        "ZK-LOST-NEW-PARTITION",
        "ZK-REASSIGNMENT-CHANGED",
        "ZK-UNSEEN-RESTART",
    ]
