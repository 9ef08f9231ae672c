"""What a server is doing: its roles, and the work that it has begun in each and not finished.

Many bugs are a message or a timer that meets such work, so `pairs` counts these meetings. This only reads the servers.
"""

from collections.abc import Iterator
from typing import NamedTuple

from fencepost.model.broker.kafka_apis import KafkaApis
from fencepost.model.broker.server import BrokerServer
from fencepost.model.cluster.kafka_node import KafkaNode
from fencepost.model.cluster.zk_kafka_node import ZkKafkaNode
from fencepost.model.controller.quorum_controller import QuorumController
from fencepost.model.kernel.process import Process
from fencepost.model.raft.replica import RaftReplica
from fencepost.model.zk_controller.controller import ZkController
from fencepost.model.zookeeper.peer import QuorumPeer
from fencepost.model.zookeeper.server import ZooKeeperServer


class Work(NamedTuple):
    """A role, such as `partition leader`, and a task in it, such as `ISR change`. The task may be empty."""

    role: str
    task: str = ""

    def __str__(self) -> str:
        return f"{self.role} ({self.task})" if self.task else self.role


def work_of(node: Process) -> frozenset[Work]:
    """Return the roles and tasks of a server; nothing for a client, or a server that is down."""
    work: list[Work] = []
    if isinstance(node, KafkaNode):
        if node.raft is not None:
            work += _in_quorum(node.raft)
        if node.controller is not None and node.controller.is_active:
            work += _of_quorum_controller(node.controller)
        if node.broker is not None:
            work += _of_broker(node.broker, node.broker.lifecycle.state)
            work += _only_in_kraft(node.broker)
    elif isinstance(node, ZkKafkaNode) and node.broker is not None:
        work += _of_broker(node.broker, node.broker.lifecycle.state)
        if node.broker.controller.is_active:
            work += _of_zk_controller(node.broker.controller)
    elif isinstance(node, ZooKeeperServer) and node.peer is not None:
        work += _in_ensemble(node.peer)
    return frozenset(work)


def _in_quorum(raft: RaftReplica) -> Iterator[Work]:
    role = f"quorum {raft.state}" if raft.is_voter or raft.is_leader else "quorum observer"
    yield Work(role)
    if raft.is_voter and raft.log.synced_end_offset < raft.log.end_offset:
        yield Work(role, "sync")
    if raft.is_fetching_snapshot:
        yield Work(role, "snapshot")
    if raft.is_leader and (raft.high_watermark or 0) < raft.log.end_offset:
        yield Work(role, "pending write")
    if raft.is_change_pending():
        yield Work(role, "change of voters")


def _of_quorum_controller(controller: QuorumController) -> Iterator[Work]:
    role = "active controller"
    yield Work(role)
    if any(state.adding_replicas or state.removing_replicas for state in controller.image.partitions.values()):
        yield Work(role, "reassignment")
    if any(broker.in_controlled_shutdown and not broker.fenced for broker in controller.image.brokers.values()):
        yield Work(role, "controlled shutdown")


def _of_zk_controller(controller: ZkController) -> Iterator[Work]:
    role = "ZooKeeper-mode controller"
    context = controller.parts.context
    yield Work(role)
    if controller.parts.events.size:
        yield Work(role, "queued events")
    if context.being_reassigned:
        yield Work(role, "reassignment")
    if context.topics_to_be_deleted:
        yield Work(role, "deletion")
    if context.shutting_down:
        yield Work(role, "controlled shutdown")


def _of_broker(broker: KafkaApis, state: str) -> Iterator[Work]:
    yield Work("broker")
    if state.lower() != "running":
        yield Work("broker", state.lower())
    if led := [partition for partition in broker.replica_manager.partitions.values() if partition.isr]:
        role = "partition leader"
        yield Work(role)
        for partition in led:
            if partition.pending is not None:
                yield Work(role, "ISR change")
            if partition.high_watermark < partition.log.end_offset:
                is_new = partition.high_watermark < partition.epoch_start_offset
                yield Work(role, "takeover" if is_new else "pending write")
    yield from _of_coordinators(broker)


def _of_coordinators(broker: KafkaApis) -> Iterator[Work]:
    role = "group coordinator"
    for shard in broker.coordinator.shards:
        yield Work(role)
        if not shard.loaded:
            yield Work(role, "load")
        if shard.writes:
            yield Work(role, "pending write")
    for _, group in broker.coordinator.served():
        if group.state.lower() not in ("stable", "empty"):
            yield Work(role, group.state)
    role = "transaction coordinator"
    if broker.transactions.is_loading:
        yield Work(role, "load")
    for transaction in broker.transactions.served():
        yield Work(role)
        if transaction.pending is not None:
            yield Work(role, f"pending {transaction.pending}")


def _only_in_kraft(broker: BrokerServer) -> Iterator[Work]:
    role = "share leader"
    for partition in broker.share.fetches.sessions.partitions.values():
        yield Work(role)
        if not partition.is_loaded and partition.failure is None:
            yield Work(role, "load")
        if any(record.is_frozen for record in partition.records.values()):
            yield Work(role, "pending write")
    role = "tiered replica"
    for replica in broker.replica_manager.remote_logs.replicas:
        yield Work(role)
        if replica.copier.is_busy:
            yield Work(role, "copy")
        if replica.expiry.is_busy:
            yield Work(role, "deletion")


def _in_ensemble(peer: QuorumPeer) -> Iterator[Work]:
    role = f"ZooKeeper server {peer.election.state}"
    yield Work(role)
    if peer.storage.synced_zxid < peer.storage.last_zxid:
        yield Work(role, "sync")
    if peer.tree.last_zxid < peer.storage.last_zxid:
        yield Work(role, "pending write")
    if peer.leader is not None and peer.leader.sessions is None:
        yield Work(role, peer.leader.phase)
    if peer.learner is not None and not peer.learner.is_serving:
        yield Work(role, "synchronisation")
