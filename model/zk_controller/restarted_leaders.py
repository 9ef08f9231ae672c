"""Ends the epoch of each leader that restarted while no controller was watching. Kafka lacks this (ZK-UNSEEN-RESTART).

Such a leader may have lost the end of its log. If it resumed its epoch, its followers would not truncate, and the
replicas would differ for good. A new controller recognises it by a registration that is newer than the partition state.

It misses a leader whose state the former controller wrote after the new registration, and a follower that restarted
alone. If no other member of the ISR is live, the leader stays, in a new epoch, and its lost records stay lost.
A leader whose log is intact leaves the ISR too, as in Kafka after a restart that was noticed. If the last member then
loses power, records are lost by design that Kafka would have kept.
"""

from fencepost.model.metadata.records import NO_LEADER
from fencepost.model.protocol.zk_controller import TopicPartition
from fencepost.model.zk_controller.context import LeaderAndIsr
from fencepost.model.zk_controller.controller_zk import CONFLICT, WRITTEN, StateWrite
from fencepost.model.zk_controller.kafka_zk_client import ZkOutcome
from fencepost.model.zk_controller.parts import ControllerParts


class RestartedLeaders:
    """A step of one failover, before any broker receives its role."""

    def __init__(self, parts: ControllerParts) -> None:
        self._zk, self._context = parts.zk, parts.context
        #: The transaction that last wrote each partition's state before this failover.
        self._written_at: dict[TopicPartition, int] = {}

    def depose(self, outcomes: list[ZkOutcome], partitions: list[TopicPartition]) -> None:
        """Plan: write new states where necessary. outcomes: the reads of these partitions' states."""
        for partition, outcome in zip(partitions, outcomes, strict=True):
            if outcome.result.stat is not None:
                self._written_at[partition] = outcome.result.stat.mzxid
        self._write({partition: self._context.leadership.get(partition) for partition in self._written_at})

    def has_restarted(self, broker_id: int, partition: TopicPartition) -> bool:
        """Return whether the broker has registered since the partition's state was written."""
        return self._context.live_brokers.get(broker_id, -1) > self._written_at[partition]

    def _write(self, states: dict[TopicPartition, LeaderAndIsr | None]) -> None:
        updates = {}
        for partition, state in states.items():
            if state is None or state.controller_epoch > self._context.epoch:
                continue
            if self.has_restarted(state.leader, partition):
                others = tuple(member for member in state.isr if not self.has_restarted(member, partition))
                if any(map(self._context.is_live, others)):
                    updates[partition] = state.with_leader(NO_LEADER, others)  # The failover then elects one.
                else:
                    updates[partition] = state.with_leader(state.leader, state.isr)
        if updates:
            self._zk.write_states(updates, self._on_written)

    def _on_written(self, writes: list[StateWrite]) -> None:
        self._context.leadership.update((write.partition, write.state) for write in writes if write.status == WRITTEN)
        if again := [write.partition for write in writes if write.status == CONFLICT]:
            self._zk.read_states(again, self._write)
