"""The state of one partition on one broker: role, epochs, ISR, log and followers.

The partition class has five layers, one per file: this state; the ISR and high watermark (`partition_isr`); the checks
of producers (`partition_producers`); appends, truncation and delayed produces (`partition_log`); roles and fetches
(`partition`).
"""

from dataclasses import dataclass
from typing import Any, NamedTuple

from fencepost.model.broker.log_settings import LogSettings
from fencepost.model.broker.replica_witness import FOLLOWER as FOLLOWER
from fencepost.model.broker.replica_witness import LEADER as LEADER
from fencepost.model.broker.replica_witness import ReplicaWitness
from fencepost.model.broker.storage.replica_log import ReplicaLog
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.boundary import witnessed
from fencepost.model.kernel.component import Component
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.scheduler import Timer
from fencepost.model.protocol.data import FetchRequest
from fencepost.model.protocol.records import RecordBatch

#: The time of an event that has not happened. Kafka uses 0 (1970), but the simulated wall clock starts at 0.
NEVER_US = -(1 << 62)


class FollowerState:
    """The leader's view of a follower. `end_offset` is -1 until it fetches in this epoch. Times are wall clock."""

    __slots__ = (
        "broker_epoch",
        "end_offset",
        "last_caught_up_us",
        "last_fetch_leader_end_offset",
        "last_fetch_us",
        "last_sent",
        "request",
        "start_offset",
    )

    def __init__(self, caught_up_us: int) -> None:
        self.start_offset = self.end_offset = -1
        self.last_fetch_us = NEVER_US
        self.last_fetch_leader_end_offset = 0
        self.last_caught_up_us = caught_up_us
        self.broker_epoch = -1
        #: (connection, high watermark) of the last response in the incremental fetch session.
        self.last_sent: tuple[Any, int] | None = None
        #: The fetch that this state is from, if it passed every check. The follower repeats it until its log changes.
        self.request: FetchRequest | None = None


class PendingIsr(NamedTuple):
    """An ISR change that the controller has not confirmed yet."""

    isr: tuple[int, ...]
    maximal: tuple[int, ...]
    partition_epoch: int


@dataclass(slots=True)
class DelayedProduce:
    """A produce with acks=all that waits for the high watermark. batch: None for a duplicate."""

    required_offset: int
    leader_epoch: int
    answer: Any
    context: tuple[Any, ...]
    deadline_us: int
    batch: RecordBatch | None
    timer: Timer


class VerificationGuard:
    """A token that a transactional batch gets before its verification, and must present at its append (KIP-890).

    A producer's waiting batches share one. A marker invalidates it, so none can reopen an ended transaction.

    epoch, lowest_sequence: the newest producer epoch among them, and the lowest sequence number in that epoch.
    """

    __slots__ = ("created_us", "epoch", "lowest_sequence", "transaction_version")

    def __init__(self, epoch: int, sequence: int, transaction_version: int, created_us: int) -> None:
        self.epoch = epoch
        self.lowest_sequence = sequence
        self.transaction_version = transaction_version
        self.created_us = created_us


def _move_high_watermark(partition: PartitionCore, offset: int) -> None:
    if offset != partition.high_watermark:
        partition.witness.record_high_watermark(offset)
        partition._high_watermark = offset
        if partition.role == LEADER:
            partition._announce_high_watermark()


class PartitionCore(Component):
    """The fields of a partition. `manager` sends its requests and completes its delayed fetches."""

    role: str | None = witnessed("role")
    leader_epoch: int = witnessed("leader_epoch")
    partition_epoch: int = witnessed("partition_epoch")
    isr: tuple[int, ...] = witnessed("isr")
    pending: PendingIsr | None = witnessed("pending")
    high_watermark: int = witnessed("high_watermark", _move_high_watermark)

    def __init__(
        self, node: Node, config: KafkaConfig, manager: Any, topic: str, topic_id: str, index: int, log: ReplicaLog
    ) -> None:
        self._node = node
        self._config = config
        self._manager = manager
        self.topic = topic
        self.topic_id = topic_id
        self.index = index
        self.name = f"{topic}-{index}"
        self.log = log
        self.witness = log.witness = ReplicaWitness(node, self)
        self.role = None
        self.leader_id = -1
        self.leader_epoch = -1
        self.partition_epoch = -1
        self.epoch_start_offset = 0
        self.replicas: tuple[int, ...] = ()
        self.isr = ()
        self.pending = None
        self.followers: dict[int, FollowerState] = {}
        self._high_watermark = 0
        self.waiting: list[DelayedProduce] = []
        #: by producer id
        self.guards: dict[int, VerificationGuard] = {}
        self.fetching_stopped = False

    def _announce_high_watermark(self) -> None:
        raise NotImplementedError

    def effective_min_isr(self) -> int:
        """min.insync.replicas of the topic, the cluster or the broker, at most the number of replicas."""
        wanted = self._manager.log_settings.of(self.topic).min_isr
        replicas = len(self.replicas) or 1
        return wanted if wanted < replicas else replicas

    def flush_messages(self) -> int:
        """Return the number of unsynced records that triggers a sync: flush.messages, or the broker's default."""
        settings: LogSettings = self._manager.log_settings.of(self.topic)
        return settings.flush_messages

    def flush_us(self) -> int:
        """Return the time after the last sync at which a periodic sync is due: flush.ms, or the broker's default."""
        settings: LogSettings = self._manager.log_settings.of(self.topic)
        return settings.flush_us

    @property
    def last_stable_offset(self) -> int:
        """The offset below which all records are committed and all transactions have ended (the LSO)."""
        log = self.log
        offset = log.transactions.last_stable_offset(self.high_watermark)
        return offset if offset > log.start_offset else log.start_offset

    @property
    def maximal_isr(self) -> tuple[int, ...]:
        """The committed ISR and every member that a pending change may add or may fail to remove."""
        return self.isr if self.pending is None else self.pending.maximal

    def replicas_and_isr(self) -> tuple[int, ...]:
        """Return the replicas, and the ISR members that are no longer replicas.

        At the end of a reassignment, the ZooKeeper-mode controller sends the new replicas before it shrinks the ISR.
        """
        return (*self.replicas, *(member for member in self.isr if member not in self.replicas))

    def observe_derived_state(self, with_producers: bool = False) -> None:
        """Record the leader epoch cache, its checkpoint and the transactions; for a leader also the producers."""
        log = self.log
        if not (log.end_offset or log.epochs):
            return
        value: dict[str, Any] = {"what": "log", "topic_id": self.topic_id, "epochs": list(map(list, log.epochs))}
        if log.durable_epochs != tuple(log.epochs):
            value["checkpoint"] = list(map(list, log.durable_epochs))
        if with_producers:
            value["producers"] = log.producers.rows()
        if log.transactions.open or log.transactions.ended:
            value["transactions"] = {
                "high_watermark": self.high_watermark,
                "last_stable_offset": self.last_stable_offset,
                "open": sorted(map(list, log.transactions.open.items())),
                "aborted": [list(aborted[:3]) for aborted in log.transactions.aborted],
            }
        self._node.observe("derived-state", self.name, value)

    def _observe(self, f: str, value: dict[str, Any], **epochs: int) -> None:
        self._node.observe(f, self.name, value, None, **epochs)
