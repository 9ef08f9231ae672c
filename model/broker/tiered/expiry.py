"""A leader applies retention.ms and retention.bytes to both tiers (RemoteLogManager.RLMExpirationTask).

It raises the log start offset, and then deletes the remote segments below it.

Unlike in Kafka, overlapping segments count only once for the size (TIERED-OVERLAP-SIZE). And a leader moves its log
start past any gap in the remote segments, after a write has shown that its metadata is current (TIERED-LASTING-GAP).
"""

from collections.abc import Sequence
from functools import partial

from fencepost.histories.tiered_storage import SegmentState
from fencepost.model.broker.log_settings import LogSettings
from fencepost.model.broker.tiered.remote_log import RemoteLog
from fencepost.model.protocol.tiered_storage import RemoteSegment


class RemoteExpiry:
    """Deletes the remote segments of one partition."""

    def __init__(self, remote: RemoteLog) -> None:
        self._remote = remote
        self.is_busy = False

    def run(self, settings: LogSettings) -> None:
        """Begin a round."""
        remote = self._remote
        if self.is_busy or not remote.is_leading:
            return
        self.is_busy = True
        if self.must_skip_gap():
            skip = partial(self._skip_gap, remote.partition.leader_epoch)
            remote.metadata.write(f"BARRIER {remote.new_id()}", skip)
            return
        expired: list[RemoteSegment] = []
        if settings.deletes and settings.retention_us >= 0:
            expired += self._expire(self._too_old(settings.retention_us), "time")
        if settings.deletes and settings.retention_bytes >= 0:
            expired += self._expire(self._too_many(settings.retention_bytes), "size")
        below = max([remote.log.start_offset, *map(remote.valid_end, expired)])
        # The segments of a later leader may have other records at these offsets.
        unneeded = [
            segment
            for segment in remote.segments(SegmentState.COPY_STARTED, SegmentState.COPY_FINISHED)
            if segment.end_offset <= below and segment.leader_epoch <= remote.partition.leader_epoch
        ]
        remote.delete([*remote.segments(SegmentState.DELETE_STARTED), *unneeded], self._end_round)

    def must_skip_gap(self) -> bool:
        """Return whether the log starts below a gap in the remote segments."""
        return self._remote.readable_start() > self._remote.log.start_offset

    def _end_round(self) -> None:
        self.is_busy = False

    def _skip_gap(self, leader_epoch: int) -> None:
        """Raise the log start offset past a gap in the remote segments (findLogStartOffset).

        Such a gap is left if an earlier leader deleted segments before this replica learned of the new log start.
        """
        partition = self._remote.partition
        if self._remote.is_leading and partition.leader_epoch == leader_epoch:
            partition.delete_before(min(self._remote.readable_start(), partition.high_watermark), "remote")
        self._end_round()

    def _expire(self, segments: list[RemoteSegment], why: str) -> list[RemoteSegment]:
        if segments:
            self._remote.partition.delete_before(self.start_after(segments), why)
        return segments

    def start_after(self, expired: Sequence[RemoteSegment]) -> int:
        """Return the highest end of these segments. They may overlap, so it need not be that of the last."""
        return max(map(self._remote.valid_end, expired))

    def retained(self) -> list[RemoteSegment]:
        """Return the finished segments that continue the committed log from its start, without a gap."""
        remote = self._remote
        found = []
        reached = remote.log.start_offset
        for segment in remote.segments(SegmentState.COPY_FINISHED):
            if segment.start_offset <= reached and self.is_of_log(segment):
                found.append(segment)
                reached = max(reached, remote.valid_end(segment))
        return found

    def is_of_log(self, segment: RemoteSegment) -> bool:
        """Return whether the segment has committed records of this log. It may begin below the log start."""
        remote = self._remote
        first_offset = max(segment.start_offset, remote.log.start_offset)
        return first_offset < remote.valid_end(segment) <= remote.partition.high_watermark

    def _too_old(self, retention_us: int) -> list[RemoteSegment]:
        expired = []
        for segment in self.retained():
            if self._remote.node.wall_us - segment.max_timestamp_us <= retention_us:
                break
            expired.append(segment)
        return expired

    def _too_many(self, retention_bytes: int) -> list[RemoteSegment]:
        """Return the oldest segments without which both tiers still have `retention_bytes`."""
        retained = self.retained()
        counted = self.counted(retained)
        uncopied_from = self.uncopied_from()
        local_bytes = sum(batch.size_bytes for batch in self._remote.log.batches() if batch.end_offset > uncopied_from)
        expired = []
        for segment in retained:
            start_offset = self._remote.valid_end(segment)
            remote_bytes = sum(later.size_bytes for later in counted if later.start_offset >= start_offset)
            if local_bytes + remote_bytes < retention_bytes:
                break
            expired.append(segment)
        return expired

    def uncopied_from(self) -> int:
        """Return the offset from which the local log counts for the size. The copier may not have looked it up yet."""
        return self._remote.look_up_end()

    def counted(self, retained: Sequence[RemoteSegment]) -> list[RemoteSegment]:
        """Return the segments that count for the size: finished ones that are wholly valid, and do not overlap."""
        counted: list[RemoteSegment] = []
        for segment in retained:
            is_apart = not counted or counted[-1].end_offset <= segment.start_offset
            if is_apart and self._remote.valid_end(segment) == segment.end_offset:
                counted.append(segment)
        return counted
