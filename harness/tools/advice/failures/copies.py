"""Which brokers hold a copy of each acknowledged record and committed offset.

`advise` needs this to tell a loss that no setting could prevent, because no copy was left, from one in which Kafka
discarded the last copy.
"""

from fencepost.histories.event import OK, Event
from fencepost.histories.vocabulary import CommitOffsets, LogAppend, Produce
from fencepost.model.broker.replica_witness import LEADER, record_id
from fencepost.model.cluster.simulated_cluster import SimulatedCluster
from fencepost.model.kernel.disk import LogFile
from fencepost.model.protocol.records import RecordBatch


class Copies:
    """Tracks which brokers hold a copy of each record during a run.

    A copy counts from when a broker appends it until a fault destroys it.
    Truncation does not end a copy: it shows that Kafka discarded a record that the failure had left.
    fewest: the fewest brokers that held a record when it was acknowledged.
    damaged: the brokers on which a fault has destroyed a record.
    commits: the offsets that the group has tried to commit, each with whether that was acknowledged.
    """

    def __init__(self, cluster: SimulatedCluster, group: str, partition: str) -> None:
        self._cluster = cluster
        self._group, self._partition = group, partition
        self._answered: list[str] = []
        self._written: set[str] = set()
        #: record -> broker -> when it appended the record
        self._held: dict[str, dict[int, int]] = {}
        self.fewest: int | None = None
        self.damaged: set[int] = set()
        self.commits: list[tuple[int, bool]] = []
        cluster.recorder.subscribe(self._on_event)

    def _on_event(self, event: Event) -> None:
        if isinstance(event, LogAppend):
            for record in event.records:
                self._held.setdefault(_name(record), {})[event.node] = event.time_us
            # Remembered for acks=0, where a producer reports success even if no leader received the record.
            if event.role == LEADER:
                self._written.update(event.records)
        elif isinstance(event, Produce) and event.type == OK:
            self._answered += event.records
            copies = len(self._held.get(event.records[-1], ()))
            self.fewest = copies if self.fewest is None else min(self.fewest, copies)
        elif isinstance(event, CommitOffsets) and event.offsets and event.key == self._group:
            self.commits.append((event.offsets[self._partition], event.type == OK))

    @property
    def acknowledged(self) -> list[str]:
        """The acknowledged records. With acks=0, a record counts once a leader has written it."""
        return [record for record in self._answered if record in self._written]

    @property
    def committed(self) -> int | None:
        """The last offset whose commit was acknowledged."""
        return next((offset for offset, is_acknowledged in reversed(self.commits) if is_acknowledged), None)

    def may_be_committed(self, offset: int) -> bool:
        """Whether the offset is the last acknowledged one, or that of a later commit with an unknown outcome."""
        last = max(position for position, (_, is_acknowledged) in enumerate(self.commits) if is_acknowledged)
        return any(offset == tried for tried, _ in self.commits[last:])

    @property
    def commit_record(self) -> str:
        """The name of the record that holds the last acknowledged commit."""
        return f"{self._group}/{self._partition}={self.committed}"

    def has_copy(self, record: str) -> bool:
        """Whether the faults have left the record on some broker."""
        return bool(self._held.get(record))

    def only_in_page_cache(self, broker: int) -> set[str]:
        """Return which of the last acknowledged record and the last commit the broker has not synced yet."""
        # The simulated kernel has written back everything that is older than this, even without an fsync.
        since_us = self._cluster.now_us - self._cluster.simulation.latencies.dirty_expire_us
        recent = {
            record
            for record in (*self.acknowledged[-1:], self.commit_record)
            if self._held.get(record, {}).get(broker, since_us) > since_us
        }
        synced = {
            _name(record_id(record))
            for log in self._logs(broker)
            for batch in log.entries
            if batch.end_offset <= log.synced_end_offset
            for record in batch.records
        }
        return recent - synced

    def on_disk(self, broker: int) -> set[str]:
        """The records in the broker's logs."""
        return {
            _name(record_id(record)) for log in self._logs(broker) for batch in log.entries for record in batch.records
        }

    def note_destroyed(self, broker: int, before: set[str]) -> None:
        """Drop the copies that a fault destroyed on the broker.

        before: the result of `on_disk` before the fault.
        """
        for record in before - self.on_disk(broker):
            self._held[record].pop(broker, None)
            self.damaged.add(broker)

    def _logs(self, broker: int) -> list[LogFile[RecordBatch]]:
        disk = self._cluster.node(broker).disk
        return [disk.log(name) for name in self._cluster.logs_on(broker) if "/" in name]


def _name(record: str) -> str:
    """Return a record's name. That of an offset commit has its group, partition and offset, but no member or time."""
    return record.partition("(")[0]
