"""The batches whose sequence a leader could not check. It accepts any, so one can overtake another (KAFKA-14359)."""

from collections.abc import Callable

from fencepost.checkers.core.routing import EventRouter, handles
from fencepost.checkers.policy.causes import Cause
from fencepost.checkers.state.ledger import Ledger
from fencepost.checkers.state.replica_logs import LogEntry
from fencepost.histories import vocabulary as ev


class UncheckedBatches(EventRouter):
    """Finds the appends of a leader that never had, has expired or has skipped their producer.

    It takes each event after the ledger. started_over: as that of `SharedState`.
    """

    def __init__(self, ledger: Ledger, started_over: Callable[[ev.LogAppend, int], Cause | None]) -> None:
        self._ledger, self._started_over = ledger, started_over
        #: (partition, producer id) -> the first entry of each of its batches on any leader
        self._batches: dict[tuple[str, int], list[LogEntry]] = {}
        #: (broker, partition, producer id) of the expired producers
        self._forgotten: set[tuple[int, str, int]] = set()
        self._unchecked: dict[str, list[ev.LogAppend]] = {}

    def beginning_with(self, record: str) -> list[ev.LogAppend]:
        """Return such appends of a batch with this first record."""
        return self._unchecked.get(record, [])

    @handles()
    def _take_expiry(self, event: ev.ProducersExpired) -> None:
        self._forgotten.update((event.node, event.key, producer_id) for producer_id in event.producer_ids)

    @handles()
    def _take_append(self, event: ev.LogAppend) -> None:
        if event.producer is None or event.is_of_transaction:
            return
        producer_id = event.producer[0]
        log = self._ledger.of(event).replica(event.node)
        earlier = self._batches.setdefault((event.key, producer_id), [])
        producer = (event.node, event.key, producer_id)
        last = next(filter(log.holds, reversed(earlier)), None)
        is_unknown = last is None or producer in self._forgotten or self._started_over(event, last.offset)
        if is_unknown and event.role != "follower":
            self._unchecked.setdefault(event.records[0], []).append(event)
        self._forgotten.discard(producer)
        earlier.append(log.entries[event.base_offset])
