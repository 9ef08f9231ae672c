"""Loads a share-partition at its leader, and chooses the records that a fetch acquires (SharePartition).

Acquisition is not written, so a new loading has no locks, and has lost the delivery counts of the records that were
held. As in Kafka, a start offset that comes from share.auto.offset.reset is stored only with the first write.

A *loading* is the leader's in-memory copy of a share-partition, from one read of its state until it is dropped. A
*portion* is a range of offsets that were first acquired or loaded together, and are redelivered together.
"""

from collections.abc import Callable, Sequence
from functools import partial

from fencepost.histories.offset_ranges import ranges_of
from fencepost.histories.text.durations import reset_duration_us
from fencepost.histories.vocabulary import READ_COMMITTED
from fencepost.model.broker.share.locks import InFlight, RecordLocks
from fencepost.model.protocol import errors
from fencepost.model.protocol.data import (
    EARLIEST,
    LATEST,
    FetchRequest,
    FetchResponse,
    ListOffsetsRequest,
    ListOffsetsResponse,
)
from fencepost.model.protocol.records import RecordBatch
from fencepost.model.protocol.share_group import (
    UNSET,
    Acquired,
    Delivery,
    ReadShareStateRequest,
    ShareFetchRequest,
    ShareStateResponse,
)

ListOffsets = Callable[[ListOffsetsRequest], ListOffsetsResponse]


class SharePartition(RecordLocks):
    """A share-partition in its leader's memory. It adds the load and the acquisition to `RecordLocks`."""

    #: The end of the log at the last fetch that found nothing, unless a record has been acquired since.
    _drained_at = -1

    def load(self, list_offsets: ListOffsets) -> None:
        """Read the state, which fences the earlier leaders."""
        self._observe("share-loading")
        self._persister.send(ReadShareStateRequest(self.key, self.leader_epoch), partial(self._on_read, list_offsets))
        self._node.at_point("share.loading")

    def _on_read(self, list_offsets: ListOffsets, response: ShareStateResponse) -> None:
        state = response.state
        if self.failure or response.error or state is None:
            self.drop(str(response.error))
            return
        reset = self._settings.own(self.key.group, "share.auto.offset.reset") or "latest"
        start = ListOffsetsResponse(None, state.start_offset)
        if state.start_offset == UNSET:
            start = self._reset_offset(reset, list_offsets)
        if start.error is not None:
            self.drop(start.error)
            return
        self.is_loaded, self.state_epoch, self.start_offset = True, state.state_epoch, start.offset
        for first, last, is_finished, deliveries in state.ranges:
            portion = range(first, last + 1)
            self.records |= {offset: InFlight(portion, is_finished, deliveries) for offset in portion}
        ranges = list(map(list, state.ranges))
        self._observe("share-loaded", reset=reset if state.start_offset == UNSET else None, ranges=ranges)
        self._advance()
        self._node.at_point("share.loaded")

    def _reset_offset(self, reset: str, list_offsets: ListOffsets) -> ListOffsetsResponse:
        request = partial(ListOffsetsRequest, self.replica.topic, self.key.partition)
        if reset in ("earliest", "latest"):
            return list_offsets(request(EARLIEST if reset == "earliest" else LATEST))
        found = list_offsets(request(max(0, self._node.wall_us - reset_duration_us(reset))))
        return found if found.error or found.offset >= 0 else ListOffsetsResponse(errors.OFFSET_NOT_AVAILABLE)

    # --- acquiring ----------------------------------------------------------------------------------------------------

    def acquire(self, request: ShareFetchRequest, max_records: int, max_bytes: int) -> Delivery:
        """Lock the next available records for the member. The result is empty if there are none."""
        self._follow_log_start()
        offset, end_offset = self.start_offset, max(self.records, default=self.start_offset - 1) + 1
        while offset in self.records and not self.records[offset].is_available:
            offset += 1
        room = self.config.group_share_max_locks - (end_offset - self.start_offset)
        is_committed = self._settings.own(self.key.group, "share.isolation.level") == READ_COMMITTED
        if offset >= (readable_end := self.replica.readable_end(is_committed)):
            if self._drained_at != readable_end:
                self._drained_at = readable_end
                self._observe("share-drained", end_offset=readable_end)
            return Delivery()
        place = self.replica.topic, self.key.partition, self.key.topic_id
        fetch = FetchRequest(*place, -1, -1, -1, offset, -1, -1, 0, max_bytes, read_committed=is_committed)
        read = self.replica.fetch(fetch, False)
        if not read.batches:
            return Delivery(read.error)
        stop = read.batches[-1].end_offset
        # Without room, only records that are in flight already can be delivered again.
        max_records, stop = (min(max_records, room), stop) if room > 0 else (max_records, min(stop, end_offset))
        offsets = range(self.first_candidate(offset, read.batches[0]), stop)
        return self._deliver(self._choose(offsets, read.batches, request, max_records), read, request, is_committed)

    def first_candidate(self, offset: int, batch: RecordBatch) -> int:
        """The first batch may begin below the start offset, where all is finished (KAFKA-19954)."""
        return offset

    def _follow_log_start(self) -> None:
        if self.start_offset < (log_start := self.replica.log.start_offset):
            self.records = {offset: record for offset, record in self.records.items() if offset >= log_start}
            self.start_offset = log_start
            self._advance()

    def _choose(
        self, offsets: range, batches: Sequence[RecordBatch], request: ShareFetchRequest, max_records: int
    ) -> list[int]:
        """Return the offsets to acquire: those available in one portion after another, until there are enough.

        A portion with a record that has often been redelivered gets a fetch of its own, which `_throttled` limits.
        """
        chosen: list[int] = []
        offset = offsets.start
        while offset < offsets.stop and (wanted := max_records - len(chosen)) > 0:
            if offset not in self.records:
                size = wanted if request.is_strict else min(wanted, max(1, request.batch_size))
                self._add_portion(range(offset, offsets.stop), size, batches)
            portion = self.records[offset].portion
            available = [
                candidate
                for candidate in range(offset, min(portion.stop, offsets.stop))
                if self.records[candidate].is_available
            ]
            is_suspect = any(self.records[candidate].deliveries >= self._suspect_deliveries for candidate in available)
            if request.is_strict:
                del available[wanted:]
            if is_suspect:
                return chosen or self._throttled(available, len(portion))
            chosen += available
            offset = portion.stop
        return chosen

    def _add_portion(self, offsets: range, size: int, batches: Sequence[RecordBatch]) -> None:
        """Start to track a new portion of about `size` offsets. It ends with a batch, or before a tracked offset."""
        first = offsets.start
        stop = min(
            offsets.stop,
            next((batch.end_offset for batch in batches if batch.end_offset >= first + size), offsets.stop),
        )
        portion = range(first, next((offset for offset in range(first, stop) if offset in self.records), stop))
        self.records |= {offset: InFlight(portion) for offset in portion}

    @property
    def _suspect_deliveries(self) -> int:
        return max(2, -(-self.config.group_share_delivery_limit // 2))

    def _throttled(self, available: list[int], size: int) -> list[int]:
        """Return the offsets to deliver of a portion that keeps failing, so that a poison pill gets isolated.

        Each further delivery halves their number. A record gets its last attempt alone.
        """
        counts = [self.records[offset].deliveries for offset in available]
        if max(counts) < self._suspect_deliveries:  # A strict fetch has ended before that record.
            return available
        place, count = next(counted for counted in enumerate(counts) if counted[1] >= self._suspect_deliveries)
        most = max(1, size >> count - self._suspect_deliveries + 1)
        last = self.config.group_share_delivery_limit - 1
        before_last = max(1, counts.index(last)) if last in counts else len(counts)
        return available[: min(most, before_last) if place < most else before_last]

    def _deliver(
        self, chosen: list[int], read: FetchResponse, request: ShareFetchRequest, is_committed: bool
    ) -> Delivery:
        """Lock the chosen offsets, but archive those that are aborted, or that compaction has removed."""
        aborted = self.aborted_offsets(read)
        skipped = {
            candidate: True for candidate in chosen if candidate in aborted or candidate < read.batches[0].base_offset
        }
        chosen = [offset for offset in chosen if offset not in skipped]
        self.settle(skipped, "no record")
        if not chosen:
            return Delivery()
        for offset in chosen:
            self.records[offset].deliveries += 1
        self.lock(chosen, request.member_id)
        self._drained_at = -1
        counts = [(offset, self.records[offset].deliveries) for offset in chosen]
        self._observe_locks("share-acquired", request.member_id, counts, read_committed=is_committed)
        self._node.at_point("share.acquired")
        batches = tuple(
            batch for batch in read.batches if batch.end_offset > chosen[0] and batch.base_offset <= chosen[-1]
        )
        return Delivery(None, tuple(map(Acquired._make, ranges_of(counts))), batches)

    def aborted_offsets(self, read: FetchResponse) -> set[int]:
        """Return the offsets of aborted records. Only a read at read_committed lists their transactions."""
        aborted: set[int] = set()
        for producer_id, first_offset in read.aborted:
            for batch in read.batches:
                if batch.producer_id == producer_id and batch.is_transactional and batch.base_offset >= first_offset:
                    if batch.marker is not None:
                        break
                    aborted.update(range(batch.base_offset, batch.end_offset))
        return aborted
