"""The partition leader election algorithms (Election.scala, PartitionLeaderElectionAlgorithms).

Each function takes the controller's context, the partition and its current state. It returns the new state, or None if
no replica may lead. Every election increments the leader epoch. A replica does not count as live if its broker is
shutting down or its log directory has failed.
"""

from collections.abc import Callable

from fencepost.model.protocol.zk_controller import TopicPartition
from fencepost.model.zk_controller.context import RECOVERING, ControllerContext, LeaderAndIsr

ElectionStrategy = Callable[[ControllerContext, TopicPartition, LeaderAndIsr], LeaderAndIsr | None]


def elect_offline(
    context: ControllerContext,
    partition: TopicPartition,
    state: LeaderAndIsr,
    unclean: bool = False,
) -> LeaderAndIsr | None:
    """Elect the first live ISR member. If there is none and `unclean` is set, elect the first live replica.

    After an unclean election, the leader is the only ISR member and is RECOVERING.
    """
    replicas = context.assignment(partition).replicas
    for replica in replicas:
        if replica in state.isr and context.is_online(replica, partition):
            isr = tuple(member for member in state.isr if context.is_online(member, partition))
            return state.with_leader(replica, isr)
    for replica in replicas if unclean else ():
        if context.is_online(replica, partition):
            return state.with_leader(replica, (replica,), RECOVERING)
    return None


def elect_for_reassignment(
    context: ControllerContext,
    partition: TopicPartition,
    state: LeaderAndIsr,
) -> LeaderAndIsr | None:
    """Elect the first target replica that is live and in the ISR."""
    for replica in context.assignment(partition).target:
        if replica in state.isr and context.is_online(replica, partition):
            return state.with_leader(replica, state.isr)
    return None


def elect_preferred(
    context: ControllerContext,
    partition: TopicPartition,
    state: LeaderAndIsr,
) -> LeaderAndIsr | None:
    """Elect the first replica of the assignment, if it is live and in the ISR."""
    replica = context.assignment(partition).replicas[0]
    is_electable = replica in state.isr and context.is_online(replica, partition)
    return state.with_leader(replica, state.isr) if is_electable else None


def elect_for_controlled_shutdown(
    context: ControllerContext,
    partition: TopicPartition,
    state: LeaderAndIsr,
) -> LeaderAndIsr | None:
    """Elect the first live ISR member, and remove the brokers that are shutting down from the ISR."""
    for replica in context.assignment(partition).replicas:
        if replica in state.isr and context.is_online(replica, partition):
            isr = tuple(member for member in state.isr if member not in context.shutting_down)
            return state.with_leader(replica, isr)
    return None
