"""Reads from the store: for a consumer (RemoteLogManager.read), and to rebuild a follower (TierStateMachine).

A consumer's fetch waits while its segment is downloaded. The broker keeps that for remote.fetch.max.wait.ms after its
first use. If the store or the metadata is unavailable, the fetch ends without records; Kafka's may get an error.

A follower takes the epochs and the producers from the segment just below its leader's local log, and goes on at the end
of that segment.
"""

from collections.abc import Callable, Sequence
from functools import partial

from fencepost.histories.tiered_storage import SegmentState
from fencepost.model.broker.partition import Partition
from fencepost.model.broker.replica_witness import record_names
from fencepost.model.broker.tiered.remote_log import RemoteLog, shared_end
from fencepost.model.protocol.data import FetchRequest, FetchResponse
from fencepost.model.protocol.records import RecordBatch
from fencepost.model.protocol.tiered_storage import GetSegmentRequest, RemoteSegment, SegmentData, StoreResponse


class RemoteReads:
    """Reads the remote segments of one partition.

    wake: lets the fetches that wait for the partition try again.
    """

    def __init__(self, remote: RemoteLog, wake: Callable[[Partition], None]) -> None:
        self._remote = remote
        self._wake = wake
        #: By the segment's id; None while the store has not answered.
        self._downloads: dict[str, SegmentData | None] = {}
        self._is_rebuilding = False

    @property
    def is_busy(self) -> bool:
        """Whether it waits for the store."""
        return self._is_rebuilding or None in self._downloads.values()

    def read(self, request: FetchRequest, readable_end: int, response: FetchResponse) -> None:
        """Add the batches of one segment to the response, or else begin to download that segment."""
        remote = self._remote
        segment = remote.segment_at(request.fetch_offset)
        if segment is None:
            return
        if segment.segment_id not in self._downloads:
            self._downloads[segment.segment_id] = None
            remote.ask_store(GetSegmentRequest(segment), partial(self._on_downloaded, segment))
        data = self._downloads[segment.segment_id]
        if data is None:
            return
        remote.node.schedule(remote.config.remote_fetch_max_wait_us, self._forget, segment)
        batches = response.batches = _fitting(data.batches, request, min(readable_end, self.read_end(segment)))
        if not batches:
            return
        if request.read_committed:
            response.aborted = self._aborted(segment, data, request.fetch_offset, self.aborted_bound(batches))
        remote.observe(
            "remote-read",
            segment=segment.segment_id,
            start_offset=batches[0].base_offset,
            end_offset=batches[-1].end_offset,
            records=[name for batch in batches for name in record_names(batch)["records"]],
        )

    def read_end(self, segment: RemoteSegment) -> int:
        """Return where a read of the segment ends: where it diverges from this log."""
        return self._remote.valid_end(segment)

    def _on_downloaded(self, segment: RemoteSegment, response: StoreResponse | None) -> None:
        if response is None or response.data is None:
            self._forget(segment)
        elif self._remote.partition.role is not None:
            self._downloads[segment.segment_id] = response.data
            self._wake(self._remote.partition)

    def _forget(self, segment: RemoteSegment) -> None:
        self._downloads.pop(segment.segment_id, None)

    def aborted_bound(self, batches: Sequence[RecordBatch]) -> int:
        """Return the offset below which the listed transactions begin: the end of the response."""
        return batches[-1].end_offset

    def _aborted(
        self, segment: RemoteSegment, data: SegmentData, from_offset: int, bound: int
    ) -> tuple[tuple[int, int], ...]:
        """Return (producer id, first offset) of the aborted transactions between `from_offset` and `bound`.

        For markers after this segment, the replica's own index stands in for the indexes of later remote segments.
        """
        end_offset = self._remote.valid_end(segment)
        within = [
            (producer_id, first_offset)
            for producer_id, first_offset, marker_offset in data.aborted
            if first_offset < bound and from_offset <= marker_offset < end_offset
        ]
        return (*within, *self._remote.log.transactions.aborted_between(end_offset, bound))

    # --- followers ----------------------------------------------------------------------------------------------------

    def rebuild(self, moved: FetchResponse, is_current: Callable[[], bool]) -> None:
        """Handle OFFSET_MOVED_TO_TIERED_STORAGE. If this fails, the follower's next fetch gets that error again."""
        if self._is_rebuilding:
            return
        for segment in self._remote.segments(SegmentState.COPY_FINISHED):
            end_offset = shared_end(segment, moved.epochs, moved.high_watermark)
            if segment.start_offset < moved.local_start_offset <= end_offset:
                self._is_rebuilding = True
                then = partial(self._on_state, segment, end_offset, moved.log_start_offset, is_current)
                self._remote.ask_store(GetSegmentRequest(segment), then)
                return

    def _on_state(
        self,
        segment: RemoteSegment,
        end_offset: int,
        log_start_offset: int,
        is_current: Callable[[], bool],
        response: StoreResponse | None,
    ) -> None:
        self._is_rebuilding = False
        if response is not None and response.data is not None and is_current():
            self._remote.partition.restore(segment.segment_id, response.data, log_start_offset, end_offset)


def _fitting(batches: Sequence[RecordBatch], request: FetchRequest, end_offset: int) -> tuple[RecordBatch, ...]:
    found: list[RecordBatch] = []
    room_bytes = request.max_bytes
    for batch in batches:
        if request.fetch_offset < batch.end_offset <= end_offset:
            room_bytes -= batch.size_bytes
            if found and room_bytes < 0:
                break
            found.append(batch)
    return tuple(found)
