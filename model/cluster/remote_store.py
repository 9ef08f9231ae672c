"""The store of tiered storage: a node that keeps whole segments, as S3 does.

It never stops or loses an object. It ignores a write that arrives after the deletion of its segment. A real store would
keep that object for ever.
"""

from collections import Counter

from fencepost.histories.partition_names import key_of, topic_id_of
from fencepost.histories.tiered_storage import STORE_ID
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.network import Network
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.simulation import Simulation
from fencepost.model.protocol.tiered_storage import (
    DeleteSegmentRequest,
    GetSegmentRequest,
    PutSegmentRequest,
    RemoteSegment,
    SegmentData,
    StoreResponse,
)


class RemoteStore(Node):
    """Serves the brokers.

    muted: broker -> the number of faults that lose the answers to its writes.
    """

    def __init__(self, simulation: Simulation, network: Network) -> None:
        super().__init__(STORE_ID, "the store", simulation, network)
        self.muted = Counter[int]()
        self._objects: dict[str, SegmentData] = {}
        self._deleted: set[str] = set()

    def on_start(self) -> None:
        self.handlers[PutSegmentRequest] = self._put
        self.handlers[GetSegmentRequest] = self._get
        self.handlers[DeleteSegmentRequest] = self._delete

    def _put(self, request: PutSegmentRequest, reply: Reply) -> None:
        if request.segment.segment_id not in self._deleted:
            self._objects[request.segment.segment_id] = request.data
            self._observe_change("segment-stored", request.segment, reply)
        self._acknowledge(reply)

    def _get(self, request: GetSegmentRequest, reply: Reply) -> None:
        reply.send(StoreResponse(self._objects.get(request.segment.segment_id)))

    def _delete(self, request: DeleteSegmentRequest, reply: Reply) -> None:
        self._deleted.add(request.segment.segment_id)
        if self._objects.pop(request.segment.segment_id, None) is not None:
            self._observe_change("segment-deleted", request.segment, reply)
        self._acknowledge(reply)

    def _acknowledge(self, reply: Reply) -> None:
        if self.muted[reply.peer]:
            reply.reject()
        else:
            reply.send(StoreResponse())

    def _observe_change(self, f: str, segment: RemoteSegment, reply: Reply) -> None:
        value = {
            "topic_id": topic_id_of(segment.log),
            "segment": segment.segment_id,
            "start_offset": segment.start_offset,
            "end_offset": segment.end_offset,
            "broker": reply.peer,
        }
        self.observe(f, key_of(segment.log), value)
