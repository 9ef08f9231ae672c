"""How the group, transaction and share coordinators get and lose the partitions of their topics.

A replica changes its role first, and its coordinator is told in a later event (BrokerMetadataPublisher). An election
queues a load. Each coordinator has one thread for its loads, which reads one buffer in each step, and looks up the log
end again each time. So a load can outlive the role for which it began. It ends in one of three ways:

- complete: it has reached the log end.
- cancelled: the coordinator was told of a later role.
- cut short: a step has found that the broker no longer leads, or a record that cannot be applied.

The model cancels every load of an earlier role, and serves only what a complete load has read. Kafka's coordinators
each lack a part of that (model/bugs/coordinator_loads.py).
"""

from collections.abc import Callable
from dataclasses import dataclass
from enum import Enum, auto
from typing import Any, ClassVar, Protocol

from fencepost.model.kernel.node import Node
from fencepost.model.kernel.randomness import Stream
from fencepost.model.kernel.scheduler import Timer, cancel
from fencepost.model.protocol import errors
from fencepost.model.protocol.records import Record

#: A background thread is busy for one event in BUSY_ONE_IN, for at most BUSY_US.
BUSY_ONE_IN = 4
BUSY_US = 1_000_000


def busy_handover_us(node: Node, stream: Stream) -> int:
    """Return how long some work waits for a thread that is sometimes busy."""
    latencies = node.simulation.latencies
    delay_us = latencies.sample_us(latencies.queue_latency_us, stream)
    return delay_us + stream.below(BUSY_US) if stream.chance(1, BUSY_ONE_IN) else delay_us


class Shard(Protocol):
    """A coordinator's state for one partition. epoch: the coordinator epoch, which is the partition's leader epoch."""

    index: int
    epoch: int


class LogReader(Protocol):
    """The part of `CoordinatorLog` that a load needs."""

    @property
    def read_log(self) -> Callable[..., tuple[str | None, tuple[Record, ...], int]]:
        """See `CoordinatorLog.read_log`."""


class ReplayError(Exception):
    """A record of the log cannot be applied, so the partition cannot be served."""


class LoadEnd(Enum):
    """How a load has ended."""

    COMPLETE = auto()
    CANCELLED = auto()
    CUT_SHORT = auto()


class Unloading(Enum):
    """Why a coordinator drops its state of a partition."""

    ELECTION = auto()
    RESIGNATION = auto()
    #: The replica is deleted, or its directory has failed.
    REMOVAL = auto()
    #: A write has shown that the state is behind the log.
    RELOAD = auto()


@dataclass(slots=True, eq=False)
class Load[S: Shard]:
    """The reading of one partition into `shard`, which need not be the coordinator's present state.

    position: the offset after the last record that it has read. log_end_offset: as of its last step.
    """

    shard: S
    position: int = 0
    log_end_offset: int = 0


class LoadingCoordinator[S: Shard]:
    """The partitions of one topic that a broker coordinates; a listener of the replica manager."""

    topic: ClassVar[str]
    #: The failpoint after each step of a load.
    read_point: ClassVar[str | None] = None

    def __init__(self, node: Node, log: LogReader, buffer_size: int, stream: Stream) -> None:
        self._node = node
        self._reader = log
        self._buffer_size = buffer_size
        self._stream = stream
        self._shards: dict[int, S] = {}
        #: partition -> the replica's epoch, which the coordinator may not have been told yet
        self._announced: dict[int, int] = {}
        #: partition -> when the coordinator is told its last change
        self._told_at_us: dict[int, int] = {}
        #: The first load is running, and the timer is that of its next step.
        self._loads: list[Load[S]] = []
        self._step: Timer | None = None

    # --- PartitionListener ----------------------------------------------------------------------------------------

    def on_become_leader(self, topic: str, partition: int, leader_epoch: int) -> None:
        if topic == self.topic:
            self._announced[partition] = leader_epoch
            self._tell(self._elected, partition, leader_epoch)

    def on_resign(self, topic: str, partition: int, leader_epoch: int | None) -> None:
        """Queue the resignation. Without an epoch the replica was removed; the last announced epoch is used."""
        if topic != self.topic:
            return
        if leader_epoch is not None:
            self._announced[partition] = leader_epoch
        elif self._reader.read_log(topic, partition, 0, 0)[0] == errors.KAFKA_STORAGE_ERROR:
            # Kafka's coordinator learns of a failed directory only from the controller, so a load notices it first.
            for load in self.loads_of(partition):
                self._end(load, LoadEnd.CUT_SHORT)
        why = Unloading.REMOVAL if leader_epoch is None else Unloading.RESIGNATION
        self._tell(self._resigned, partition, self._announced.get(partition, -1), why)

    def _tell(self, work: Callable[..., None], partition: int, *args: Any) -> None:
        """Let the coordinator handle a change of role in a later event."""
        due_us = self._node.now_us + self._handover_us()
        last_us = self._told_at_us[partition] = max(due_us, self._told_at_us.get(partition, 0))
        if due_us < last_us and self.keeps_order():
            due_us = last_us
        self._node.schedule(due_us - self._node.now_us, work, partition, *args)

    def _handover_us(self) -> int:
        """Return how long some work waits for the coordinator's thread."""
        simulation = self._node.simulation
        stream = simulation.streams(f"roles of {self.topic} {self._node.node_id}")
        return simulation.latencies.sample_us(simulation.latencies.queue_latency_us, stream)

    # --- checks that model/bugs overrides -------------------------------------------------------------------------

    def keeps_order(self) -> bool:
        """Return whether the changes of one partition's role are handled in their order."""
        return True

    def is_cancelled_by(self, load: Load[S], why: Unloading) -> bool:
        """Return whether a load of the partition stops when its state is dropped: always (KAFKA-18137)."""
        return True

    def is_loaded(self, position: int, end_offset: int, error: str | None) -> bool:
        """Return whether the load has reached the current log end without an error (KAFKA-16030)."""
        return error is None and position >= end_offset

    def may_install(self, end: LoadEnd) -> bool:
        """Return whether the coordinator acts on what a load has read: only if the load is complete."""
        return end is LoadEnd.COMPLETE

    # --- elections and resignations -------------------------------------------------------------------------------

    def _elected(self, partition: int, epoch: int) -> None:
        self._load_anew(partition, epoch, Unloading.ELECTION)

    def _resigned(self, partition: int, epoch: int, why: Unloading) -> None:
        self._drop(partition, why)

    def _load_anew(self, partition: int, epoch: int, why: Unloading) -> None:
        self._drop(partition, why)
        self._loads.append(Load(self._add_shard(partition, epoch)))
        if len(self._loads) == 1:
            self._read_later()

    def _drop(self, partition: int, why: Unloading) -> None:
        cancelled = [load for load in self.loads_of(partition) if self.is_cancelled_by(load, why)]
        if (shard := self._shards.get(partition)) is not None:
            self._unload(shard)
        for load in cancelled:
            self._end(load, LoadEnd.CANCELLED)

    def _is_behind_its_log(self, shard: S) -> bool:
        """Return whether a served state is still being loaded, and if so, load it again.

        Ask after an append. CoordinatorRuntime fails a write that has not got the offset that it expected.
        """
        is_behind = any(load.shard is shard for load in self._loads)
        if is_behind:
            self._node.schedule(0, self._reload, shard)
        return is_behind

    def _reload(self, shard: S) -> None:
        if self.is_current(shard):
            self._load_anew(shard.index, shard.epoch, Unloading.RELOAD)

    def is_current(self, shard: S) -> bool:
        """Return whether this is the state that the coordinator serves or waits for."""
        return self._shards.get(shard.index) is shard

    # --- loading --------------------------------------------------------------------------------------------------

    def loads_of(self, partition: int) -> list[Load[S]]:
        """Return the loads of a partition that run or wait, the oldest first."""
        return [load for load in self._loads if load.shard.index == partition]

    def _read_later(self) -> None:
        """Schedule the next step of the first load after the time of a disk read."""
        latencies = self._node.simulation.latencies
        delay_us = latencies.sample_us(latencies.fsync_latency_us, self._stream)
        self._step = self._node.schedule(delay_us, self._read, self._loads[0])

    def _read(self, load: Load[S]) -> None:
        shard = load.shard
        error, records, load.log_end_offset = self._reader.read_log(
            self.topic, shard.index, load.position, self._buffer_size
        )
        if error is None and self.is_current(shard) and shard.epoch != self._announced[shard.index]:
            # The log may have been truncated since this epoch. The election that is on its way begins another load.
            self._end(load, LoadEnd.CANCELLED)
            return
        for record in records:
            try:
                self.replay(shard, record)
            except ReplayError as failure:
                self._end(load, LoadEnd.CUT_SHORT, f"offset {record.offset}: {failure}")
                return
        if error is None:
            load.position = records[-1].offset + 1 if records else load.log_end_offset
        if self.read_point is not None:
            self._node.at_point(self.read_point)
        if self.is_loaded(load.position, load.log_end_offset, error):
            self._end(load, LoadEnd.COMPLETE)
        elif error is not None:
            self._end(load, LoadEnd.CUT_SHORT)
        else:
            self._read_later()

    def _end(self, load: Load[S], end: LoadEnd, failure: str | None = None) -> None:
        was_running = load is self._loads[0]
        self._loads.remove(load)
        if was_running:
            cancel(self._step)
            if self._loads:
                self._read_later()
        if self.may_install(end):
            self._install(load)
        elif self.is_current(load.shard):
            self._unload(load.shard, failure)

    # --- what each coordinator supplies ---------------------------------------------------------------------------

    def _add_shard(self, partition: int, epoch: int) -> S:
        """Put an empty state that is not served into `_shards`, and return it."""
        raise NotImplementedError

    def replay(self, shard: S, record: Record) -> None:
        """Apply a record that a load has read. Raises ReplayError if that is not possible."""
        raise NotImplementedError

    def _install(self, load: Load[S]) -> None:
        """Act on a load that has ended."""
        raise NotImplementedError

    def _unload(self, shard: S, failure: str | None = None) -> None:
        """Take the state out of `_shards`, and end its work. failure: the record at which its load has failed."""
        raise NotImplementedError
