"""The producer of each batch in the partitions' logs. Only the leader that appends a batch reports it."""

from dataclasses import dataclass

from fencepost.checkers.state.replica_logs import LogEntry
from fencepost.histories.event import Event


@dataclass(slots=True)
class ProducerBatch:
    """A batch with a producer id. sequence: -1 if it has none. marker: (COMMIT or ABORT, coordinator epoch) or None."""

    producer_id: int
    epoch: int
    sequence: int
    size: int
    is_transactional: bool
    marker: tuple[str, int] | None


class ProducerBatches:
    """Finds a batch by its first record.

    The key is not the `LogEntry`, because a replica whose log has diverged earlier has another entry for that record.
    """

    def __init__(self) -> None:
        self._batches: dict[tuple[str | None, int, int, str], ProducerBatch] = {}

    def note(self, event: Event, entries: list[LogEntry]) -> None:
        """Note a `log-append` that names its producer. entries: the leader's log after it."""
        value = event.value
        first, marker = entries[value["base_offset"]], value.get("marker")
        producer_id, epoch, sequence = value["producer"]
        self._batches[event.key, first.offset, first.epoch, first.record] = ProducerBatch(
            producer_id,
            epoch,
            sequence,
            len(entries) - first.offset,
            "transactional" in value,
            None if marker is None else (marker[0], marker[1]),
        )

    def starting_at(self, key: str | None, entry: LogEntry) -> ProducerBatch | None:
        """Return the batch of this partition that begins with the entry, or None."""
        return self._batches.get((key, entry.offset, entry.epoch, entry.record))
