"""What the remote store shows of tiered storage. `java/servers/SimulatedStore.java` reports the requests to it."""

from collections.abc import Mapping
from typing import Literal, TypedDict

from fencepost.harness.engines.kafka.evidence.journal import Journal
from fencepost.harness.engines.kafka.evidence.remote_segments import RemoteSegment
from fencepost.harness.engines.kafka.evidence.replica_logs import Partition, Replica
from fencepost.harness.engines.servers.recorder import RunRecorder
from fencepost.histories import vocabulary as ev
from fencepost.histories.tiered_storage import STORE_ID
from fencepost.nemesis.kinds.store import STORE_KINDS

OF_STORE = (ev.SegmentCopying, ev.SegmentStored, ev.SegmentDeleted, ev.LocalLogStart, ev.LocalSegments)


class StoreReport(TypedDict):
    """A step of a request about a segment. With the step `met`, it has only the kind of `fault` that a request met."""

    step: Literal["copying", "stored", "deleted", "met"]
    fault: str
    broker: int
    key: str
    topic_id: str
    segment: str
    start_offset: int
    end_offset: int
    max_timestamp_ms: int


class RemoteStore:
    """Records the copies and deletions of segments.

    replicas: by broker and partition (`orders-0`).
    """

    def __init__(self, journal: Journal, recorder: RunRecorder, replicas: Mapping[tuple[int, str], Replica]) -> None:
        self._journal, self._recorder, self._replicas = journal, recorder, replicas
        #: By its id, each segment whose copy has begun, with its partition.
        self._copies: dict[str, tuple[Partition, RemoteSegment]] = {}
        #: By the kind of fault, when requests have met it.
        self._met_us: dict[str, list[int]] = {kind: [] for kind in STORE_KINDS}

    def take(self, report: StoreReport) -> None:
        """Take a report of the store."""
        if report["step"] == "met":
            self._met_us[report["fault"]].append(self._recorder.now_us)
        elif report["step"] == "copying":
            self._begin_copy(report)
        elif report["segment"] in self._copies:
            partition, segment = self._copies[report["segment"]]
            is_stored = report["step"] == "stored"
            (partition.remote.store if is_stored else partition.remote.delete)(segment)
            value = {**_identity(report), "topic_id": partition.topic_id, "broker": report["broker"]}
            self._journal.add(ev.SegmentStored if is_stored else ev.SegmentDeleted, STORE_ID, partition.key, value)

    def _begin_copy(self, report: StoreReport) -> None:
        """Record that a broker begins to copy a segment, unless it has just deleted that replica. Such a copy fails."""
        replica = self._replicas.get((report["broker"], report["key"]))
        if replica is None or replica.partition.topic_id != report["topic_id"]:
            return
        offsets = range(report["start_offset"], report["end_offset"])
        batches = [batch for batch in replica.files.backwards() if batch.base_offset in offsets]
        self._copies[report["segment"]] = replica.partition, RemoteSegment(report["segment"], offsets, batches)
        value = {**_identity(report), "max_timestamp_us": report["max_timestamp_ms"] * 1_000}
        replica.record(ev.SegmentCopying, value, leader_epoch=replica.epoch)

    def note_unmet_faults(self) -> None:
        """After the run, mark each fault of the store as skipped if it has hit no request."""
        for fault in self._recorder.events:
            if isinstance(fault, ev.Injected) and fault.f in STORE_KINDS and fault.error is None:
                times_us = self._met_us[fault.f]
                if not any(0 <= met_us - fault.time_us <= fault.duration_us for met_us in times_us):
                    self._recorder.amend_fault(fault.index, "no request to the store met it")


def _identity(report: StoreReport) -> dict[str, object]:
    return {"segment": report["segment"], "start_offset": report["start_offset"], "end_offset": report["end_offset"]}
