"""Converts between a topic's znode and the controller's assignments (TopicZNode)."""

from fencepost.model.zk_controller.context import ReplicaAssignment
from fencepost.model.zk_controller.znodes import TopicZnode


def encode_assignments(topic_id: str, assignments: dict[int, ReplicaAssignment]) -> TopicZnode:
    ordered = sorted(assignments.items())
    return TopicZnode(
        topic_id,
        tuple((partition, each.replicas) for partition, each in ordered),
        tuple((partition, each.adding) for partition, each in ordered if each.adding),
        tuple((partition, each.removing) for partition, each in ordered if each.removing),
    )


def decode_assignments(znode: TopicZnode) -> dict[int, ReplicaAssignment]:
    """Return the assignment of each partition."""
    adding, removing = dict(znode.adding), dict(znode.removing)
    return {
        partition: ReplicaAssignment(replicas, adding.get(partition, ()), removing.get(partition, ()))
        for partition, replicas in znode.replicas
    }


def topic_of(topic_id: str) -> str:
    """Return the name of a topic. In the model, a topic id begins with the name ("orders@1f3a")."""
    return topic_id.rpartition("@")[0]
