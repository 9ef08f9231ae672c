"""Explains why a leader has refused a batch of an idempotent producer as out of order."""

from collections.abc import Iterator

from fencepost.checkers.policy.causes import (
    NO_CAUSE,
    OVERTAKEN_BATCH,
    Cause,
)
from fencepost.checkers.policy.exemptions import Exemption
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.replica_logs import LogEntry
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK

#: A client, one of its producers, and a partition.
_Writer = tuple[int, int, str]


class Sequences:
    """Follows each client's writes, and the batches whose sequence a leader could not check."""

    def __init__(self, state: SharedState) -> None:
        self.state = state
        #: A process id modulo this number is its client.
        self._clients = max(1, len(state.timeline.header.clients))
        #: writer -> its last acknowledged idempotent write
        self._last_writes: dict[_Writer, ev.Produce] = {}
        #: The writers with a failed write since, which may have left a gap in the sequence.
        self._in_doubt: set[_Writer] = set()
        #: (partition, producer id) -> the first entry of each of its batches on any leader
        self._batches: dict[tuple[str, int], list[LogEntry]] = {}
        #: (broker, partition, producer id) of the expired producers
        self._forgotten: set[tuple[int, str, int]] = set()
        #: The first record of a batch -> its append by a leader that had no state for the producer
        self._unchecked: dict[str, ev.LogAppend] = {}

    def _writer_of(self, write: ev.Produce) -> _Writer:
        return write.process % self._clients, write.sender, write.key

    def take_completion(self, write: ev.Produce) -> None:
        """Note the outcome of a write."""
        writer = self._writer_of(write)
        if write.type != OK:
            self._in_doubt.add(writer)
        elif write.idempotent and write.acks == ev.ACKS_ALL:
            self._last_writes[writer] = write
            self._in_doubt.discard(writer)

    def take_expiry(self, event: ev.ProducersExpired) -> None:
        """Note that a replica has forgotten producers."""
        self._forgotten.update((event.node, event.key, producer_id) for producer_id in event.producer_ids)

    def take_append(self, event: ev.LogAppend) -> None:
        """Note a batch whose sequence the leader could not check: it never had, expired or skipped the producer."""
        if event.producer is None or event.is_of_transaction:
            return
        producer_id = event.producer[0]
        log = self.state.ledger.of(event).replica(event.node)
        earlier = self._batches.setdefault((event.key, producer_id), [])
        producer = (event.node, event.key, producer_id)
        last = next(filter(log.holds, reversed(earlier)), None)
        if last is None or producer in self._forgotten or self.state.started_over(event, last.offset):
            self._unchecked[event.records[0]] = event
        self._forgotten.discard(producer)
        earlier.append(log.entries[event.base_offset])

    def overtaking(self, event: ev.Produce) -> Cause:
        """Return a cause if a later batch has overtaken the refused one, or else `NO_CAUSE`.

        A leader without state for a producer accepts any sequence, and then refuses the batches before it.
        """
        misplaced = dict.fromkeys(event.records[1:], "first")
        writer = self._writer_of(event)
        if writer in self._last_writes and writer not in self._in_doubt:
            misplaced |= dict.fromkeys(_overtaken(self._last_writes[writer]), "after the batch that had overtaken it")
        for record, when in misplaced.items():
            if (append := self._unchecked.get(record)) is not None:
                words = f"Broker {append.node} had no state for the producer, and accepted {record} {when}"
                return Cause(OVERTAKEN_BATCH, words, (append.index,))
        return NO_CAUSE

    def exemptions_of(self, refused: ev.Produce) -> Iterator[Exemption]:
        """Yield the exemptions for which the leader's log can have a gap before the refused batch."""
        last = self._last_writes.get(self._writer_of(refused))
        yield from exemptions.abandoned_write(
            self.state, refused.key, [*refused.records, *(last.records if last else ())]
        )
        yield from exemptions.former_topic(self.state, last, refused) if last else ()

    def is_in_doubt(self, refused: ev.Produce) -> bool:
        """Whether an earlier write of that client has failed, so that its sequence is unknown."""
        return self._writer_of(refused) in self._in_doubt


def _overtaken(write: ev.Produce) -> list[str]:
    """Return the records of an acknowledged write that were stored after the record that it sent last."""
    offsets = write.offsets or ()
    return [record for record, offset in zip(write.records, offsets, strict=False) if offset > offsets[-1]]
