"""Matches the batches in a real broker's log with the Produce requests that sent them.

With `--real-kafka`, an application's requests pass through Fencepost. Each sending of a batch is an attempt, and has a
name in the history; a retry has another. To find lost and duplicated writes, the checkers need that name for each batch
of a log, and a real broker does not store it.

So `on_sent` indexes each attempt by its content, and `batches_in` looks the fetched batches up there. A broker may
compress a batch again and stamp it, so the content is the producer's id, epoch and sequence with the decoded records.
`context.batches` has the bytes of each attempt. A gap is a reason why the verdict cannot be VALID.
"""

from collections import defaultdict
from collections.abc import Hashable
from dataclasses import dataclass

from fencepost.harness.wire.broker.shared import SharedContext
from fencepost.harness.wire.codec import batches
from fencepost.harness.wire.contents import UNREADABLE
from fencepost.model.protocol.records import Marker, Payload, RecordBatch

#: The key of a control record that commits: its version, and its type.
_COMMIT = b"\0\0\0\1"


@dataclass(slots=True)
class RelayedBatch:
    """A batch that was passed on to a broker.

    offset: where a response or a fetch has shown it.
    is_refused: the broker has said that it did not append it.
    """

    name: str
    timestamp_ms: int
    offset: int | None = None
    is_refused: bool = False


class BatchNames:
    """Matches the batches in real brokers' logs with the Produce requests that sent them.

    attempts: by their names.
    """

    def __init__(self, context: SharedContext) -> None:
        self._context = context
        self.attempts: dict[str, RelayedBatch] = {}
        self._by_content: dict[Hashable, list[RelayedBatch]] = defaultdict(list)
        self._known: dict[tuple[str, batches.BatchHeader], RecordBatch] = {}

    def on_sent(self, partition: str, name: str) -> None:
        """Index a batch that a client has sent by its content, to find it in a log later."""
        data = self._context.batches[name].ljust(batches.HEADER_BYTES)
        self.attempts[name] = RelayedBatch(name, batches.read_header(data).base_timestamp_ms)
        self._by_content[partition, self._content(data)].append(self.attempts[name])

    def batches_in(self, partition: str, records: bytes) -> list[RecordBatch]:
        """Return the whole batches in a Fetch response. One that no client has sent makes the verdict UNKNOWN."""
        stored, start = [], 0
        while start + batches.HEADER_BYTES <= len(records):
            header = batches.read_header(records[start : start + batches.HEADER_BYTES])
            end = start + max(batches.HEADER_BYTES, batches.LOG_OVERHEAD_BYTES + header.length)
            if end > len(records):
                break
            if (partition, header) not in self._known:
                self._known[partition, header] = self._batch(partition, header, records[start:end])
            stored.append(self._known[partition, header])
            start = end
        return stored

    def _batch(self, partition: str, header: batches.BatchHeader, data: bytes) -> RecordBatch:
        batch = RecordBatch(
            base_offset=header.base_offset,
            end_offset=header.base_offset + header.last_offset_delta + 1,
            leader_epoch=header.leader_epoch,
            records=(),
            size_bytes=len(data),
            producer_id=header.producer_id,
            is_transactional=bool(header.attributes & batches.TRANSACTIONAL),
        )
        if header.attributes & batches.CONTROL:
            batch.marker = Marker(any(record.key == _COMMIT for record in batches.read_records(data, len(data))), -1)
        elif (attempt := self._attempt(partition, header, data)) is not None:
            attempt.offset = header.base_offset
            batch.payload = Payload(attempt.name, data, header.record_count, 0)
        else:
            self._context.note_gap(f"{partition} has a batch that was compacted, or that no client has sent like that")
        return batch

    def _attempt(self, partition: str, header: batches.BatchHeader, data: bytes) -> RelayedBatch | None:
        """Return which sending of a batch has put it into the log.

        Of equal attempts, take the one with this offset, or else the first that can have been appended.
        """
        equal = self._by_content[partition, self._content(data)]
        return min(
            (attempt for attempt in equal if attempt.offset in (None, header.base_offset)),
            key=lambda attempt: (
                attempt.offset is None,
                attempt.is_refused,
                attempt.timestamp_ms != header.base_timestamp_ms,
            ),
            default=None,
        )

    def _content(self, data: bytes) -> Hashable:
        header = batches.read_header(data)
        try:
            records = batches.read_records(data, self._context.limits.decompressed_bytes)
        except UNREADABLE:
            return data[batches.HEADER_BYTES :]
        bodies = tuple((record.key, record.value, record.headers) for record in records)
        return header.producer_id, header.producer_epoch, header.base_sequence, bodies
