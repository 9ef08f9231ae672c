"""A leader copies its closed segments to the store (RemoteLogManager.RLMCopyTask).

It writes COPY_STARTED, stores the segment, and writes COPY_FINISHED. If the store does not answer, it deletes that
attempt, and the next round makes one with a new id. The attempt of a broker that has crashed stays until it expires.
"""

from functools import partial

from fencepost.histories.tiered_storage import SegmentState
from fencepost.model.broker.storage.segments import Segment
from fencepost.model.broker.tiered.remote_log import RemoteLog
from fencepost.model.protocol.tiered_storage import (
    PutSegmentRequest,
    RemoteSegment,
    SegmentData,
    SegmentUpdate,
    StoreResponse,
)


class SegmentCopier:
    """Copies one segment of a partition at a time."""

    def __init__(self, remote: RemoteLog) -> None:
        self._remote = remote
        self.is_busy = False

    def run(self) -> None:
        """Begin a round. A follower only looks up what is copied (RLMFollowerTask)."""
        remote = self._remote
        if self.is_busy or not remote.metadata.is_ready:
            return
        copied_end = remote.look_up_end()
        if remote.is_leading:
            segment = next((segment for segment in remote.log.segments() if segment.end_offset > copied_end), None)
            if segment is not None and self.may_copy(segment):
                self._copy(segment)

    def may_copy(self, segment: Segment) -> bool:
        """Return whether the segment is closed, stable and intact. Kafka's may be corrupt (TIERED-CORRUPT-COPY)."""
        partition = self._remote.partition
        is_intact = partition.log.intact_end(segment.batches[0].base_offset, segment.end_offset) == segment.end_offset
        return is_intact and not segment.is_active and segment.end_offset <= partition.last_stable_offset

    def _copy(self, local: Segment) -> None:
        remote = self._remote
        epochs: dict[int, int] = {}
        for batch in local.batches:
            epochs.setdefault(batch.leader_epoch, batch.base_offset)
        segment = RemoteSegment(
            segment_id=remote.new_id(),
            log=remote.log.name,
            leader_epoch=remote.partition.leader_epoch,
            start_offset=local.batches[0].base_offset,
            end_offset=local.end_offset,
            size_bytes=local.size_bytes,
            max_timestamp_us=local.max_timestamp_us,
            epochs=tuple(epochs.items()),
        )
        self.is_busy = True
        remote.observe(
            "segment-copying",
            segment=segment.segment_id,
            start_offset=segment.start_offset,
            end_offset=segment.end_offset,
            max_timestamp_us=segment.max_timestamp_us,
        )
        request = PutSegmentRequest(segment, self.data_of(local))
        store = partial(remote.ask_store, request, partial(self._on_stored, segment))
        remote.metadata.write(SegmentUpdate(SegmentState.COPY_STARTED, segment), store)

    def data_of(self, segment: Segment) -> SegmentData:
        """Return the segment with its indexes."""
        log = self._remote.log
        offsets = range(segment.batches[0].base_offset, segment.end_offset)
        return SegmentData(
            batches=tuple(segment.batches),
            earlier=(*log.deleted_batches(), *log.batches()[: log.batches_below(offsets.start)]),
            epochs=tuple(entry for entry in log.epochs if entry[1] < offsets.stop),
            aborted=tuple(aborted[:3] for aborted in log.transactions.aborted if aborted.marker_offset in offsets),
        )

    def _on_stored(self, segment: RemoteSegment, response: StoreResponse | None) -> None:
        if response is None:
            self.abandon(segment)
        else:
            self._remote.metadata.write(SegmentUpdate(SegmentState.COPY_FINISHED, segment), self._copy_next)

    def abandon(self, segment: RemoteSegment) -> None:
        """Delete an attempt that has failed, because the store may have it all the same."""
        self._remote.delete([segment], self._end_round)

    def _copy_next(self) -> None:
        self._end_round()
        self.run()

    def _end_round(self) -> None:
        self.is_busy = False
