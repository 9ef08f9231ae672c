"""The operator of a migration of whole Kafka: what it waits for, and how it changes znodes."""

from collections.abc import Sequence
from typing import Protocol

from fencepost.harness.engines.kafka.evidence.migration import MigrationEvidence
from fencepost.harness.engines.kafka.migration.hosts import ServerFiles
from fencepost.harness.engines.kafka.observer import VirtualObserver
from fencepost.model.migration.mixed_cluster import ZOOKEEPER
from fencepost.model.migration.rollback import QuorumRemoval
from fencepost.model.procedures.base_operator import BaseOperator
from fencepost.model.procedures.migration_plan import MigratedCluster
from fencepost.model.procedures.migration_steps import stage_of
from fencepost.model.procedures.operated import Faults
from fencepost.model.procedures.operator import Nemesis
from fencepost.model.procedures.steps import Condition
from fencepost.model.zk_controller import znodes

#: By then the brokers' pings have shown whether a write without a response was committed.
_RETRY_US = 10_000_000


class WatchedCluster(MigratedCluster, Protocol):
    """A cluster of whole Kafka."""

    observer: VirtualObserver


class KafkaOperator(BaseOperator):
    """It sees the committed metadata, the state of each migration driver, and the polls of the brokers."""

    hosts: ServerFiles
    _cluster: WatchedCluster

    def __init__(self, cluster: WatchedCluster, hosts: ServerFiles, evidence: MigrationEvidence) -> None:
        super().__init__(cluster, hosts)
        self.nemesis: Faults = Nemesis()
        self._evidence = evidence
        #: How many polls each broker had answered when the operator last started it.
        self._answered: dict[int, int] = {}

    def quorum_removal(self) -> QuorumRemoval:
        return QuorumRemoval(self._cluster)

    def _begin_task(self) -> None:
        super()._begin_task()
        self._asked_us: int | None = None
        self._is_written = False
        #: The last committed record when a controller was first seen to make dual writes.
        self._due_offset: int | None = None

    def _launch(self, node_id: int) -> None:
        self._answered[node_id] = self._cluster.observer.answered[node_id]
        if node_id not in self.nemesis.kept_down():
            self._cluster.start_node(node_id)

    # --- conditions ---------------------------------------------------------------------------------------------------

    def _holds(self, condition: Condition, node_ids: Sequence[int]) -> bool:
        if condition is Condition.DUAL_WRITES:
            return self._are_writes_dual() and self._are_brokers_served()
        if condition is Condition.FULL_ISRS:
            return all(map(self._is_up, node_ids)) and self._are_isrs_complete()
        return condition is Condition.STARTED or all(map(self._is_up, node_ids))

    def _is_up(self, node_id: int) -> bool:
        cluster = self._cluster
        if node_id in cluster.controllers:
            return self._evidence.follows_leader(node_id)
        has_answered = cluster.observer.answered[node_id] > self._answered.get(node_id, 0)
        return cluster.node(node_id).running and has_answered and self._evidence.metadata.is_unfenced(node_id)

    def _are_isrs_complete(self) -> bool:
        partitions = self._evidence.metadata.partitions.values()
        return all(len(partition.isr) == len(partition.replicas) for partition in partitions if partition.leader >= 0)

    def _are_writes_dual(self) -> bool:
        """A driver stays in DUAL_WRITE even if all its writes fail, so one must get through."""
        if not self._evidence.dual_writers():
            self._due_offset = None
            return False
        if self._due_offset is None:
            self._due_offset = self._evidence.last_committed_offset
        return self._evidence.migration.kraft_metadata_offset >= self._due_offset

    def _are_brokers_served(self) -> bool:
        """Whether the quorum has unfenced each broker that has joined it. A restart would hide one that is not."""
        nodes, outside = self.hosts.nodes, self.nemesis.outside()
        joined = (node for node in self._cluster.brokers if stage_of(nodes[node].settings) != ZOOKEEPER)
        return all(self._evidence.metadata.is_unfenced(node) for node in joined if node not in outside)

    # --- znodes -------------------------------------------------------------------------------------------------------

    def _set_znode(self, _: Sequence[int]) -> str | None:
        write = QuorumRemoval.raised_epoch(self._evidence.controller_epoch, self._evidence.migration)
        return None if write is None else self._write(write.path, write.data)

    def _delete_znode(self, _: Sequence[int]) -> str | None:
        """A broker creates /controller again at once, and must keep it."""
        path, evidence = self._step.path, self._evidence
        exists = evidence.is_claimed if path == znodes.CONTROLLER else evidence.has_migration_znode
        return self._write(path, None) if exists else None

    def _write(self, path: str, text: str | None) -> str | None:
        now_us = self._cluster.now_us
        if not self._is_written and (self._asked_us is None or now_us > self._asked_us + _RETRY_US):
            self._asked_us = now_us
            self._cluster.observer.write_znode(path, text, self._take_answer)
        return None if self._is_written else f"{path} is not written"

    def _take_answer(self, path: str, error: str | None) -> None:
        self._is_written |= path == self._step.path and error is None
