"""What the run of an application must know of its cluster: topics, leaders and logs.

The harness uses this to write test input to the right broker, to see whether consumers have caught up, and to give the
checkers the final logs. It reads the simulated brokers' memory, and sends no request. During a fault, several brokers
may believe that they lead a partition; the newest leader is the one with the highest epoch.
"""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from fencepost.harness.simulation.recovered import has_recovered
from fencepost.histories.partition_names import topic_of
from fencepost.model.broker.partition import Partition
from fencepost.model.cluster.simulated_cluster import SimulatedCluster
from fencepost.model.protocol.records import RecordBatch


class Replicas(NamedTuple):
    """A partition as its newest leader sees it.

    leader: None if it has none. The other fields may then be empty.
    min_isr: how many replicas a write with acks=all needs.
    """

    leader: int | None = None
    leader_epoch: int = -1
    assigned: Sequence[int] = ()
    isr: Sequence[int] = ()
    min_isr: int = 1


@dataclass(frozen=True, slots=True)
class LeadersLog:
    """The batches of a partition from `start_offset` up to the exclusive `end_offset`.

    log_start_offset: the leader has deleted the records below it. They are still listed as far as they are known.
    """

    leader: int
    start_offset: int
    end_offset: int
    batches: Sequence[RecordBatch]
    log_start_offset: int = 0


class ClusterView:
    """Reads topics, leaders and logs from the simulated brokers. A subclass queries real brokers instead."""

    def __init__(self, cluster: SimulatedCluster) -> None:
        self.cluster = cluster

    def running_brokers(self) -> list[int]:
        return list(self.cluster.running_brokers())

    def topics(self) -> Counter[str]:
        """Return the number of partitions of each topic that some broker knows."""
        return Counter(map(topic_of, self.cluster.partitions()))

    def is_compacted(self, topic: str) -> bool:
        """Return whether the topic's cleanup.policy includes `compact`."""
        brokers = self.cluster.running_brokers().values()
        return any(broker.replica_manager.log_settings.of(topic).compacts for broker in brokers)

    def replicas(self) -> dict[str, Replicas]:
        """Return each partition that a running broker has, Kafka's own too."""
        found: dict[str, Replicas] = {}
        for node, broker in self.cluster.running_brokers().items():
            for name, own in broker.replica_manager.partitions.items():
                known = found.setdefault(name, Replicas())
                if own.role == "leader" and own.leader_epoch > known.leader_epoch:
                    found[name] = Replicas(node, own.leader_epoch, own.replicas, own.isr, own.effective_min_isr())
        return found

    def newest_leader(self, partition: str) -> int | None:
        """Return the broker that leads a partition in the highest epoch, or None."""
        leaders = self.cluster.leaders_of(partition)
        return max(leaders, key=lambda node: self._replica(node, partition).leader_epoch, default=None)

    def log(self, partition: str, is_final: bool = True) -> LeadersLog | None:
        """Return the log of the newest leader, or None without one.

        is_final: only up to the high watermark. Otherwise the records above it count too.
        """
        if (node := self.newest_leader(partition)) is None:
            return None
        leader = self._replica(node, partition)
        end_offset = leader.high_watermark if is_final else leader.log.end_offset
        start_offset, batches = _ever_held(leader, end_offset)
        others = (
            broker.replica_manager.partitions.get(partition) for broker in self.cluster.running_brokers().values()
        )
        for other in sorted(filter(None, others), key=lambda other: -other.high_watermark):
            # As a follower, the leader may have restarted its log at a later offset. Take the batches before that
            # from a replica that has had them, so that they do not look lost.
            if other.topic_id == leader.topic_id and 0 < start_offset <= other.high_watermark:
                other_start_offset, earlier = _ever_held(other, start_offset)
                start_offset, batches = min(start_offset, other_start_offset), earlier + batches
        return LeadersLog(node, start_offset, end_offset, batches, leader.log.start_offset)

    def has_recovered(self, outside: list[int]) -> bool:
        """Return whether the cluster has recovered, apart from the servers that are to stay down."""
        return has_recovered(self.cluster.describe(), outside)

    def _replica(self, node: int, partition: str) -> Partition:
        return self.cluster.running_brokers()[node].replica_manager.partitions[partition]


def _ever_held(replica: Partition, end_offset: int) -> tuple[int, list[RecordBatch]]:
    """Return the offset from which a replica has had the log, and those batches below `end_offset`, deleted or not."""
    log = replica.log
    held = [*log.deleted_batches(), *log.batches()]
    start_offset = min([log.start_offset, *(batch.base_offset for batch in held[:1])])
    return start_offset, [batch for batch in held if batch.end_offset <= end_offset]
