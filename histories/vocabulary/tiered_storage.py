"""The observations of tiered storage. The states of remote segments are the records of `__remote_log_metadata`."""

from collections.abc import Sequence

from fencepost.histories.vocabulary.brokers import ReplicaEvent
from fencepost.histories.vocabulary.declaration import Epoch, KeyedObservation, Measured, Section


class SegmentCopying(ReplicaEvent, f="segment-copying", section=Section.TIERED_STORAGE):
    """A leader began to copy a segment to the remote store.

    `segment` is the id of this attempt.
    """

    segment: str
    start_offset: int
    end_offset: int
    max_timestamp_us: Measured[int]
    leader_epoch: Epoch


class StoreEvent(KeyedObservation, section=Section.TIERED_STORAGE, key="partition"):
    """The remote store has carried out a broker's request."""

    topic_id: str
    segment: str
    start_offset: int
    end_offset: int
    broker: int


class SegmentStored(StoreEvent, f="segment-stored"):
    """The remote store got a segment."""


class SegmentDeleted(StoreEvent, f="segment-deleted"):
    """The remote store deleted a segment."""


class LocalLogStart(ReplicaEvent, f="local-log-start", section=Section.TIERED_STORAGE):
    """A replica deleted its local copies of the records below an offset."""

    local_start_offset: int
    leader_epoch: Epoch


class RemoteRead(ReplicaEvent, f="remote-read", section=Section.TIERED_STORAGE):
    """A leader served records from the remote store.

    `records` has the record ids. A real client's batch appears there as one name, whatever its size.
    """

    segment: str
    start_offset: int
    end_offset: int
    records: Sequence[str]
    leader_epoch: Epoch


class LocalSegments(ReplicaEvent, f="local-segments", section=Section.TIERED_STORAGE):
    """What the leader of a tiered partition has on its disk at the end of the run.

    `segments` has [end offset, size in bytes, newest timestamp] for each segment. `wall_us` is the time on the leader's
    wall clock.
    """

    local_start_offset: int
    segments: Measured[Sequence[tuple[int, int, int]]]
    wall_us: Measured[int]
    leader_epoch: Epoch

    @property
    def end_offsets(self) -> list[int]:
        """The offsets at which the leader has decided to end its segments."""
        return [end_offset for end_offset, _, _ in self.segments]
