"""Whether a record of whole Kafka can have been committed.

Its high watermark shows only in a later response. But a leader can move it past a record only when each member of an
ISR has appended that record. So the ISRs that were committed since the record was written bound it from above.
"""

from fencepost.checkers.core.routing import EventRouter, handles
from fencepost.checkers.state.ledger import Ledger
from fencepost.checkers.state.partition_ledger import PartitionLedger
from fencepost.checkers.state.replica_logs import LogEntry
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header

#: The first append of a batch, and the nodes that have appended it.
type _Copied = tuple[ev.LogAppend, set[int]]


class Copies(EventRouter):
    """Remembers who has appended each record. Takes each event after the ledger, and none of a simulation."""

    def __init__(self, header: Header, ledger: Ledger) -> None:
        if not header.is_tapped:
            self.consumes = frozenset()
        self._ledger = ledger
        self._appended: dict[LogEntry, _Copied] = {}
        #: A replica whose log differs further back gets other entries for the same batch.
        self._batches: dict[tuple[str, int, int, tuple[str, ...]], _Copied] = {}

    @handles()
    def _take_append(self, event: ev.LogAppend) -> None:
        partition = self._ledger.of(event)
        entries = partition.replica(event.node).entries[event.base_offset :]
        if entries and entries[-1] not in self._appended:
            batch = partition.name, event.base_offset, event.leader_epoch, tuple(event.records)
            self._appended.update(dict.fromkeys(entries, self._batches.setdefault(batch, (event, set()))))
        if entries:
            self._appended[entries[-1]][1].add(event.node)

    def first_append(self, entry: LogEntry) -> ev.LogAppend | None:
        """Return the leader's append of an entry, or None in a simulation."""
        return self._appended[entry][0] if entry in self._appended else None

    def lacking(self, partition: PartitionLedger, entry: LogEntry) -> list[int] | None:
        """Return the members that have never had the entry, of the ISR that comes closest. None if that is unknown."""
        states = [state for state in self._ledger.view.states.get(partition.name, ()) if state[1].leader >= 0]
        if entry not in self._appended or not states:
            return None
        append, appended = self._appended[entry]
        # A deposed leader still has the last ISR of its own epoch.
        known = (
            at for at, (index, state) in enumerate(states) if index < append.index and state.leader_epoch <= entry.epoch
        )
        isrs = (state.isr for _, state in states[max(known, default=0) :])
        return min(([node for node in partition.without(entry, isr) if node not in appended] for isr in isrs), key=len)

    def are_enough(self, partition: PartitionLedger, entry: LogEntry) -> bool:
        """Whether each member of some ISR has appended the entry. Always False in a simulation."""
        return self.lacking(partition, entry) == []
