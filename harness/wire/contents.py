"""Records what the application's checkers need to know about its records.

After the run, each batch that was sent gets an event `app-records` with the hashes of its records, and each partition
an event `app-log` with the batches that it holds. An id is the part of a record that relates an output to its input.

The history gets keyed hashes, never a record. The hash key is stored only in the recording.
"""

import struct
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from hashlib import blake2b
from typing import Any, NamedTuple

from fencepost.harness.wire.cluster_view import ClusterView
from fencepost.harness.wire.codec.batches import ClientRecord, InvalidRecordsError, read_bodies, read_records
from fencepost.harness.wire.codec.compression import DecompressionError, TooLargeError
from fencepost.harness.wire.payloads.ids import WHOLE_KEY, IdPlace, read_place
from fencepost.harness.wire.payloads.schemas import KnownSchemas, PayloadError
from fencepost.histories.event import INVOKE, Event
from fencepost.histories.partition_names import topic_of
from fencepost.histories.vocabulary import AppProduce
from fencepost.model.protocol.records import RecordBatch

#: The errors of a batch that a client has encoded wrongly.
UNREADABLE = (DecompressionError, InvalidRecordsError, TooLargeError, struct.error)


class Ids(NamedTuple):
    """The ids of some records.

    found: each as a command would print it, or None.
    undecoded: the index of each record whose key or value gave none, with the reason.
    """

    found: list[bytes | None]
    undecoded: list[tuple[int, str]]


@dataclass(frozen=True, slots=True)
class ContentSpec:
    """How the keys, values and ids of an application's records are hashed for the history.

    salt: the key of the hashes.
    id_field: where the records of `id_topics` have the id that relates them.
    has_bodies: has no effect. Stored recordings have it.
    id_fields: by topic, in place of `id_field`.
    """

    salt: str = ""
    id_field: str = "key"
    id_topics: tuple[str, ...] = ()
    has_bodies: bool = False
    id_fields: Mapping[str, str] = field(default_factory=dict)

    def __post_init__(self) -> None:
        for text in (self.id_field, *self.id_fields.values()):
            read_place(text)

    def place_in(self, topic: str) -> IdPlace:
        """Return where the records of a topic have their id."""
        return read_place(self.id_fields.get(topic, self.id_field))

    def hashes(self, contents: Iterable[bytes | None]) -> list[str | None]:
        """Return the keyed hash of each content that is not None."""
        keyed, hashes = blake2b(digest_size=8, key=self.salt.encode()[:64]), list[str | None]()
        for content in contents:
            hasher = keyed.copy()
            hasher.update(content or b"")
            hashes.append(None if content is None else hasher.hexdigest())
        return hashes

    def hashes_of_texts(self, ids: Iterable[str | None]) -> list[str | None]:
        """Like `hashes`, for the ids of a command or of requests."""
        return self.hashes(None if record_id is None else record_id.encode(errors="replace") for record_id in ids)

    def ids_of(self, records: Iterable[ClientRecord], topic: str, schemas: KnownSchemas) -> Ids:
        """Find the ids of some records of a topic."""
        place, ids = self.place_in(topic), Ids([], [])
        for index, record in enumerate(records):
            try:
                ids.found.append(place.id_of(record, topic, schemas))
            except PayloadError as error:
                ids.found.append(None)
                ids.undecoded.append((index, str(error)))
        return ids


def observe_contents(
    spec: ContentSpec, schemas: KnownSchemas, view: ClusterView, batches: Mapping[str, bytes], max_bytes: int
) -> None:
    """Record `app-records` for each batch that was sent and is readable, and `app-log` for each partition."""
    cluster, recorder = view.cluster, view.cluster.recorder
    sent = {event.batch: event.key for event in recorder.events if isinstance(event, AppProduce)}
    for partition, value in batch_contents(spec, schemas, sent, batches, max_bytes):
        recorder.observe(cluster.now_us, "app-records", None, partition, value, None, None)
    for node, partition, value in current_logs(view, dict.fromkeys(sent.values())):
        recorder.observe(cluster.now_us, "app-log", node, partition, value, None, None)


def batch_contents(
    spec: ContentSpec, schemas: KnownSchemas, sent: Mapping[str, str], batches: Mapping[str, bytes], max_bytes: int
) -> Iterator[tuple[str, dict[str, Any]]]:
    """Yield the partition and the value of `app-records` for each readable batch.

    sent: the partition of each batch, by the batch's name.
    """
    for name, partition in sent.items():
        with suppress(*UNREADABLE):
            yield partition, {"batch": name, **_contents(spec, schemas, batches[name], topic_of(partition), max_bytes)}


def observe_deletions(view: ClusterView, event: Event) -> None:
    """A subscriber of the recorder: record `app-log` for a topic when a client asks to delete it."""
    if event.f == "delete-topic" and event.type == INVOKE:
        cluster, partitions = view.cluster, [name for name in view.replicas() if topic_of(name) == event.key]
        for node, partition, value in current_logs(view, sorted(partitions), is_final=False):
            cluster.recorder.observe(cluster.now_us, "app-log", node, partition, value, None, None)


def _contents(spec: ContentSpec, schemas: KnownSchemas, batch: bytes, topic: str, max_bytes: int) -> dict[str, Any]:
    times_ms, bodies = read_bodies(batch, max_bytes)
    value: dict[str, Any] = {"hashes": spec.hashes(bodies), "times_ms": times_ms}
    if spec.id_topics:  # the ids of other topics show an output that the pipeline does not name
        records = read_records(batch, max_bytes)
        ids = spec.ids_of(records, topic, schemas)
        value["ids"] = spec.hashes(ids.found)
        if topic in spec.id_topics:
            value["values"] = spec.hashes(record.value for record in records)
            if spec.place_in(topic) != WHOLE_KEY:
                value["keys"] = spec.hashes(record.key for record in records)
            if ids.undecoded:
                value["undecoded"] = list(map(list, ids.undecoded))
    return value


def current_logs(
    view: ClusterView, partitions: Iterable[str], is_final: bool = True
) -> Iterator[tuple[int, str, dict[str, Any]]]:
    """Yield the newest leader, the partition and the value of its `app-log`, for each that has a leader.

    is_final: the followers have caught up. Otherwise the records above the high watermark count too.
    """
    for partition in partitions:
        if (log := view.log(partition, is_final)) is not None:
            value = {
                "start_offset": log.start_offset,
                "end_offset": log.end_offset,
                **({"log_start_offset": log.log_start_offset} if log.log_start_offset else {}),
                "is_compacted": _is_compacted(log.batches, log.start_offset),
                "batches": _with_states(log.batches),
            }
            yield log.leader, partition, value


def _is_compacted(batches: Iterable[RecordBatch], offset: int) -> bool:
    for batch in batches:
        if batch.is_thinned or batch.base_offset > offset:
            return True
        offset = batch.end_offset
    return False


def _with_states(batches: Iterable[RecordBatch]) -> list[list[Any]]:
    """Return [name, base offset, state] of each batch of records. Its state is committed, aborted or open."""
    rows: list[list[Any]] = []
    undecided: dict[int, list[list[Any]]] = {}
    for batch in batches:
        if batch.marker is not None:
            for row in undecided.pop(batch.producer_id, ()):
                row[2] = "committed" if batch.marker.committed else "aborted"
        elif batch.payload is not None:
            rows.append([batch.payload.name, batch.base_offset, "open" if batch.is_transactional else "committed"])
            if batch.is_transactional:
                undecided.setdefault(batch.producer_id, []).append(rows[-1])
    return rows
