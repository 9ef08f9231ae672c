"""Late timers and full queues: one thread of a process falls behind while the others keep working."""

from model_parts.live_cluster import MS, SECOND, LiveCluster

from fencepost.model.protocol.data import MetadataRequest


def is_fenced(world: LiveCluster) -> bool:
    return world.cluster.nodes[2].broker.image.brokers[1].fenced


def test_a_broker_with_late_timers_answers_and_is_fenced() -> None:
    world = LiveCluster()
    world.cluster.stall_threads(1, timer_lag_us=3 * SECOND)
    world.run(2 * SECOND)
    assert is_fenced(world)
    assert world.ask(1, MetadataRequest(), 10 * MS).error is None
    world.cluster.stall_threads(1, timer_lag_us=-3 * SECOND)
    world.run(4 * SECOND)
    assert not is_fenced(world)


def test_a_broker_with_a_full_queue_answers_afterwards_and_is_not_fenced() -> None:
    world = LiveCluster()
    world.cluster.stall_threads(1, full_queues=1)
    world.hand.request(1, "hand", MetadataRequest(), 5 * SECOND, world.hand.on_answer)
    world.run(2 * SECOND)
    assert (world.hand.answer, is_fenced(world)) == ([], False)
    world.cluster.stall_threads(1, full_queues=-1)
    world.run(10 * MS)
    assert world.hand.answer[0].error is None
