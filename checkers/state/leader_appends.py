"""Finds the append by which a leader wrote a record. That gives its age and its size, whatever a replica reports.

A real client chooses the timestamps and the sizes of its records, and the history has neither. So these are not found.
"""

from fencepost.checkers.state.event_index import EventIndex
from fencepost.checkers.state.partition_ledger import PartitionLedger
from fencepost.checkers.state.replica_logs import LogEntry, ReplicaLog
from fencepost.histories import vocabulary as ev


class LeaderAppends:
    """An index of the leaders' appends. It is built on demand, because in most runs nothing expires."""

    def __init__(self, events: EventIndex) -> None:
        self._events = events
        self._last_indexed = -1
        #: (partition, topic id, leader epoch, offset, record) -> its first append
        self._appends: dict[tuple[str, str, int, int, str], ev.LogAppend] = {}

    def of(self, partition: PartitionLedger, entry: LogEntry) -> ev.LogAppend | None:
        """Return the append of an entry, or None if a real client has sent it."""
        name = partition.key, partition.topic_id, entry.epoch, entry.offset, entry.record
        if name not in self._appends:
            self._index_new_appends()
        return self._appends.get(name)

    def size_bytes(self, partition: PartitionLedger, log: ReplicaLog, offsets: range) -> int | None:
        """Return the size of the log's records at these offsets, or None if a real client has sent one of them."""
        entries = [entry for entry in log.entries[offsets.start : offsets.stop] if entry.offset not in log.absent]
        return len(entries) * ev.BYTES_PER_RECORD if all(self.of(partition, entry) for entry in entries) else None

    def _index_new_appends(self) -> None:
        for append in self._events.later(self._last_indexed, ev.LogAppend):
            self._last_indexed = append.index
            if append.role == "leader" and append.count_ is None:
                for offset, record in enumerate(append.records, append.base_offset):
                    self._appends.setdefault((append.key, append.topic_id, append.leader_epoch, offset, record), append)
