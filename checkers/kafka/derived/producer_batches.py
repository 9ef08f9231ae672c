"""The producer of each batch in the partitions' logs. Only the leader that appends a batch reports it."""

from dataclasses import dataclass

from fencepost.checkers.state.replica_logs import LogEntry
from fencepost.histories.vocabulary import LogAppend


@dataclass(slots=True)
class ProducerBatch:
    """A batch with a producer id. sequence: -1 if it has none. marker: (COMMIT or ABORT, coordinator epoch) or None."""

    producer_id: int
    epoch: int
    sequence: int
    size: int
    marker: tuple[str, int] | None


class ProducerBatches:
    """Finds a batch by its first record.

    The key is not the `LogEntry`, because a replica whose log has diverged earlier has another entry for that record.
    """

    def __init__(self) -> None:
        self._batches: dict[tuple[str | None, int, int, str], ProducerBatch] = {}

    def note(self, event: LogAppend, entries: list[LogEntry]) -> None:
        """Note a `log-append` that names its producer. entries: the leader's log after it."""
        first, producer = entries[event.base_offset], event.producer
        if producer is None:
            raise ValueError("the batch has no producer")
        batch = ProducerBatch(*producer, len(entries) - first.offset, event.marker)
        self._batches[event.key, first.offset, first.epoch, first.record] = batch

    def starting_at(self, key: str | None, entry: LogEntry) -> ProducerBatch | None:
        """Return the batch of this partition that begins with the entry, or None."""
        return self._batches.get((key, entry.offset, entry.epoch, entry.record))
