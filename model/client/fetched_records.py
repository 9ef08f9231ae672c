"""Which records of a fetch response a consumer returns (CompletedFetch).

The broker filters nothing. It sends whole batches, markers and aborted records. The consumer drops the records below
its position and all markers. With read_committed it also drops the aborted transactions that the response lists.
"""

from typing import NamedTuple

from fencepost.model.protocol.data import FetchResponse
from fencepost.model.protocol.records import Record

#: max.partition.fetch.bytes. What a poll does not return is fetched again; Kafka's consumer keeps it in a buffer.
MAX_FETCH_BYTES = 1_048_576


class Fetched(NamedTuple):
    """The records for the application.

    position: the next offset to fetch. It also moves over dropped records and the gaps of compaction.
    leader_epoch: that of the batch before `position`, or -1 if the position has not moved.
    """

    records: list[Record]
    position: int
    leader_epoch: int


def visible_records(response: FetchResponse, position: int, read_committed: bool, limit: int | None = None) -> Fetched:
    """Return at most `limit` records from `position` on."""
    records: list[Record] = []
    leader_epoch = -1
    upcoming = sorted(response.aborted, key=lambda aborted: -aborted[1]) if read_committed else []
    aborting: set[int] = set()
    for batch in response.batches:
        while upcoming and upcoming[-1][1] < batch.end_offset:
            aborting.add(upcoming.pop()[0])
        if batch.marker is not None:
            if not batch.marker.committed:
                aborting.discard(batch.producer_id)
        elif not (batch.is_transactional and batch.producer_id in aborting):
            is_whole = batch.base_offset >= position
            records += batch.records if is_whole else [record for record in batch.records if record.offset >= position]
        if limit is not None and len(records) >= limit:
            return Fetched(records[:limit], records[limit - 1].offset + 1, batch.leader_epoch)
        if batch.end_offset > position:
            position, leader_epoch = batch.end_offset, batch.leader_epoch
    return Fetched(records, position, leader_epoch)
