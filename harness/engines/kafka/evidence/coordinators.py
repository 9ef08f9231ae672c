"""What the evidence of group and transaction coordinators shares: their loads, and their acknowledgements.

A load itself is not visible. It is recorded before the first write or the first real answer of a leader, with all that
its log has then. It ends when that replica follows another leader, or loses or copies records.
"""

from abc import ABC, abstractmethod
from collections.abc import Iterator, Sequence
from typing import ClassVar, NamedTuple

from fencepost.harness.engines.kafka.evidence.coordinator_records import CoordinatorRecord, CoordinatorSchemas
from fencepost.harness.engines.kafka.evidence.journal import Journal
from fencepost.harness.engines.kafka.evidence.log_files import SegmentBatch
from fencepost.harness.engines.kafka.evidence.replica_logs import Replica
from fencepost.histories import vocabulary as ev
from fencepost.histories.vocabulary.declaration import Declared


class Load[S](NamedTuple):
    """A partition that a coordinator has loaded, with the replay of its log.

    role, epoch: its role at the load, and the epoch of its election. Later epochs of one leader need no new load.
    """

    replica: Replica
    role: ev.LeaderStart
    epoch: int
    state: S


class Write(NamedTuple):
    """A batch that a coordinator has appended."""

    replica: Replica
    batch: SegmentBatch


class Coordinators[S](ABC):
    """Follows the coordinators of one internal topic. Implements `replica_logs.Coordinator`.

    numbers: gives each recorded request its number. One of Kafka's may be about several groups or transactions.
    """

    TOPIC: ClassVar[str]
    LOADED: ClassVar[type[Declared]]
    UNLOADED: ClassVar[type[Declared]]

    def __init__(
        self,
        journal: Journal,
        schemas: CoordinatorSchemas,
        replicas: dict[tuple[int, str], Replica],
        numbers: Iterator[int],
    ) -> None:
        self._journal, self._schemas, self._replicas, self._numbers = journal, schemas, replicas, numbers
        self._loads: dict[Replica, Load[S]] = {}
        #: The indexes of the roles whose load has ended.
        self._ended: set[int] = set()
        self._acknowledged: set[tuple[int, str, int, int]] = set()

    @abstractmethod
    def _replayed(self, records: Iterator[CoordinatorRecord]) -> S:
        """Return the state that a coordinator loads from these records."""

    def _loaded(self, load: Load[S]) -> None:  # noqa: B027
        """Record what a coordinator has loaded, if the rules need that."""

    @abstractmethod
    def _written(self, load: Load[S], write: Write, records: Sequence[CoordinatorRecord]) -> None:
        """Record what a leader's batch shows, and apply it to the load's state."""

    def ids_of(self, batch: SegmentBatch) -> dict[int, str]:
        return {record.offset: self._schemas.id_of(record) for record in self._schemas.records_of(self.TOPIC, batch)}

    def load(self, replica: Replica) -> Load[S] | None:
        role = replica.role
        if replica in self._loads or not isinstance(role, ev.LeaderStart) or role.index in self._ended:
            return self._loads.get(replica)
        batches = [batch for batch in replica.files.backwards() if batch.base_offset < replica.end_offset]
        records = (record for batch in reversed(batches) for record in self._schemas.records_of(self.TOPIC, batch))
        load = self._loads[replica] = Load(replica, role, replica.elected_in, self._replayed(records))
        value = dict.fromkeys(("loaded_to", "log_end_offset"), replica.end_offset)
        self._add(self.LOADED, load, replica.partition.key, value)
        self._loaded(load)
        return load

    def unload(self, replica: Replica) -> None:
        if replica.role is not None:
            self._ended.add(replica.role.index)
        if (load := self._loads.pop(replica, None)) is not None:
            self._add(self.UNLOADED, load, replica.partition.key, {})

    def written(self, replica: Replica, batch: SegmentBatch) -> None:
        if (load := self._loads.get(replica)) is not None:
            self._written(load, Write(replica, batch), self._schemas.records_of(self.TOPIC, batch))

    def _add[E: Declared](self, kind: type[E], load: Load[S], key: str, value: object, **epochs: int) -> E:
        return self._journal.add(kind, load.replica.node, key, value, None, coordinator_epoch=load.epoch, **epochs)

    def _load_of(self, node: int, owner: str, has_answered: bool = False) -> Load[S] | None:
        """Return a node's load with a group or an id. has_answered: it has just granted a request, which shows one."""
        if (replica := self._replicas.get((node, self._journal.metadata.home(self.TOPIC, owner)))) is None:
            return None
        return self.load(replica) if has_answered else self._loads.get(replica)

    def _acknowledge(self, write: Write) -> None:
        """Record that a response has promised a batch, as that to a write with acks=all does."""
        replica, batch = write
        promise = replica.node, replica.partition.name, batch.base_offset, batch.header.leader_epoch
        if promise not in self._acknowledged:
            self._acknowledged.add(promise)
            value = {"base_offset": batch.base_offset, "end_offset": batch.end_offset, "records": replica.ids_in(batch)}
            # A deposed leader that is elected again answers what has waited, once its new epoch has replicated it.
            led = replica.role.leader_epoch if isinstance(replica.role, ev.LeaderStart) else -1
            replica.record(ev.ProduceAnswered, value, leader_epoch=max(batch.header.leader_epoch, led))
