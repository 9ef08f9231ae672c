"""Explains why a leader has refused a batch of an idempotent producer as out of order."""

from collections.abc import Iterator

from fencepost.checkers.policy.causes import (
    NO_CAUSE,
    OVERTAKEN_BATCH,
    Cause,
)
from fencepost.checkers.policy.exemptions import Exemption
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK

#: A client, one of its producers, and a partition.
type _Writer = tuple[int, int, str]


class Sequences:
    """Follows each client's writes."""

    def __init__(self, state: SharedState) -> None:
        self.state = state
        #: A process id modulo this number is its client.
        self._clients = max(1, len(state.timeline.header.clients))
        #: writer -> its last acknowledged idempotent write
        self._last_writes: dict[_Writer, ev.Produce] = {}
        #: The writers with a failed write since, which may have left a gap in the sequence.
        self._in_doubt: set[_Writer] = set()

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

    def overtaking(self, event: ev.Produce) -> Cause:
        """Return a cause if a later batch has overtaken the refused one, or else `NO_CAUSE`.

        A leader without state for a producer accepts any sequence, and then refuses the batches before it.
        """
        misplaced = dict.fromkeys(event.records[1:], "first")
        writer = self._writer_of(event)
        if writer in self._last_writes and writer not in self._in_doubt:
            misplaced |= dict.fromkeys(_overtaken(self._last_writes[writer]), "after the batch that had overtaken it")
        for record, when in misplaced.items():
            for append in self.state.unchecked_batches.beginning_with(record)[-1:]:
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
