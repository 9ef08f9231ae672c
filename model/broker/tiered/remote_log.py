"""One replica's view of its partition's remote segments (RemoteLogMetadataCache, RemoteLogManager).

Replicas roll their segments at different offsets, so those of successive leaders overlap. After an unclean election,
a remote segment can also have records that the log no longer has. Leader epochs show up to where it is valid.
"""

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from operator import attrgetter

from fencepost.histories.tiered_storage import STORE_ID, SegmentState
from fencepost.model.broker.partition import Partition
from fencepost.model.broker.partition_core import LEADER
from fencepost.model.broker.tiered.metadata import MetadataPartition
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.node import Node
from fencepost.model.protocol.tiered_storage import DeleteSegmentRequest, RemoteSegment, SegmentUpdate, StoreResponse


def shared_end(segment: RemoteSegment, epochs: Sequence[tuple[int, int]], log_end_offset: int) -> int:
    """Return the offset up to which a remote segment agrees with a log that has this leader epoch cache.

    It is the segment's start offset if they have no record in common.
    """
    ends = dict(_epoch_ends(epochs, log_end_offset))
    shared = [min(end, ends.get(epoch, 0)) for epoch, end in _epoch_ends(segment.epochs, segment.end_offset)]
    return max(segment.start_offset, *shared)


def _epoch_ends(epochs: Sequence[tuple[int, int]], end_offset: int) -> Iterator[tuple[int, int]]:
    for epoch, start_offset in reversed(epochs):
        yield epoch, end_offset
        end_offset = start_offset


class RemoteLog:
    """Finds and deletes the remote segments of one replica."""

    def __init__(self, node: Node, config: KafkaConfig, partition: Partition, metadata: MetadataPartition) -> None:
        self.node = node
        self.config = config
        self.partition = partition
        self.log = partition.log
        self.metadata = metadata

    @property
    def is_leading(self) -> bool:
        """Whether the leader's tasks may run."""
        return self.partition.role == LEADER and self.metadata.is_ready

    def new_id(self) -> str:
        """Return a name that no other attempt has. It stands for a random UUID."""
        return f"{self.partition.name}:{self.node.node_id}:{self.node.now_us}"

    def segments(self, *states: SegmentState) -> list[RemoteSegment]:
        """Return the segments in these states, by their start offsets (listAllRemoteLogSegments).

        A segment comes before an older one with the same start, which it has replaced.
        """
        updates = reversed(self.metadata.segments.get(self.log.name, {}).values())
        return sorted((update.segment for update in updates if update.state in states), key=attrgetter("start_offset"))

    def valid_end(self, segment: RemoteSegment) -> int:
        """Return the offset up to which the segment has this replica's records."""
        return shared_end(segment, self.log.epochs, self.log.end_offset)

    def segment_at(self, offset: int) -> RemoteSegment | None:
        """Return a finished segment that has this replica's record at the offset."""
        for segment in self.segments(SegmentState.COPY_FINISHED):
            if segment.start_offset <= offset < segment.end_offset and offset < self.valid_end(segment):
                return segment
        return None

    def look_up_end(self) -> int:
        """Find the first offset that is yet to be copied, and give it to the log (findHighestRemoteOffset)."""
        end_offset = self.log.local_start_offset
        for segment in self.segments(SegmentState.COPY_FINISHED):
            if segment.start_offset <= end_offset < segment.end_offset:
                end_offset = max(end_offset, self.copied_end(segment))
        self.log.remote_end_offset = end_offset
        return end_offset

    def copied_end(self, segment: RemoteSegment) -> int:
        """Return where copying goes on after a segment: at the latest where its epoch ends in this log."""
        return self.valid_end(segment)

    def readable_start(self) -> int:
        """Return the offset from which both tiers have the log without a gap."""
        start_offset = self.log.local_start_offset
        for segment in reversed(self.segments(SegmentState.COPY_FINISHED)):
            if segment.start_offset < start_offset <= self.valid_end(segment):
                start_offset = segment.start_offset
        return start_offset

    def ask_store(self, request: object, then: Callable[[StoreResponse | None], None]) -> None:
        """Send a request. After None, it may or may not have taken effect."""
        self.node.request(STORE_ID, f"store {self.partition.name}", request, self.config.request_timeout_us, then)

    def delete(self, segments: Sequence[RemoteSegment], then: Callable[[], None]) -> None:
        """Delete segments in turn, until the store fails (deleteRemoteLogSegment)."""
        if not segments:
            then()
            return
        on_response = partial(self._on_deleted, segments, then)
        send = partial(self.ask_store, DeleteSegmentRequest(segments[0]), on_response)
        if segments[0] in self.segments(SegmentState.DELETE_STARTED):
            send()
        else:
            self.metadata.write(SegmentUpdate(SegmentState.DELETE_STARTED, segments[0]), send)

    def _on_deleted(
        self, segments: Sequence[RemoteSegment], then: Callable[[], None], response: StoreResponse | None
    ) -> None:
        if response is None:
            then()
        else:
            finished = SegmentUpdate(SegmentState.DELETE_FINISHED, segments[0])
            self.metadata.write(finished, partial(self.delete, segments[1:], then))

    def observe(self, f: str, **fields: object) -> None:
        """Record an observation of this replica."""
        partition = self.partition
        value = {"topic_id": partition.topic_id, **fields}
        self.node.observe(f, partition.name, value, leader_epoch=partition.leader_epoch)
