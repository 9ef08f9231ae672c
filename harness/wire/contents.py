"""At the end of a run, records what the application's checkers need to know about its records.

The history gets keyed hashes, never a record. The hash key is stored only in the recording.
"""

import json
import struct
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from hashlib import blake2b
from typing import Any

from fencepost.harness.wire.codec.batches import ClientRecord, InvalidRecordsError, read_records
from fencepost.harness.wire.codec.compression import DecompressionError, TooLargeError
from fencepost.histories.errors import InputError
from fencepost.model.cluster.simulated_cluster import SimulatedCluster
from fencepost.model.protocol.records import RecordBatch


@dataclass(frozen=True, slots=True)
class ContentSpec:
    """salt: the key of the hashes. id_field: where the records of `id_topics` have the id that relates them.

    has_bodies: also hash each record without its timestamp.
    """

    salt: str = ""
    id_field: str = "key"
    id_topics: tuple[str, ...] = ()
    has_bodies: bool = False

    def __post_init__(self) -> None:
        place, _, name = self.id_field.partition(":")
        if not (self.id_field in ("key", "value") or (place in ("header", "json") and name)):
            raise InputError(f"key {self.id_field!r:.60}: it must be key, value, header:NAME or json:FIELD")

    def hash(self, content: object) -> str:
        return blake2b(repr(content).encode(), digest_size=8, key=self.salt.encode()[:64]).hexdigest()

    def id_of(self, record: ClientRecord) -> str | None:
        """Return the hash of the record's id, or None if it has none."""
        place, _, name = self.id_field.partition(":")
        found: Any = record.key if place == "key" else record.value
        if place == "header":
            found = dict(record.headers).get(name.encode())
        elif place == "json":
            try:
                found = json.loads(found)
                for part in name.split("."):
                    found = found[part]
            except (KeyError, RecursionError, TypeError, ValueError):
                return None
        return None if found is None else self.hash(found)


def observe_contents(
    spec: ContentSpec, cluster: SimulatedCluster, batches: Mapping[str, bytes], max_bytes: int
) -> None:
    """Record `app-records` for each batch that was sent and is readable, and `app-log` for each partition."""
    recorder, now_us = cluster.recorder, cluster.now_us
    sent = {event.value["batch"]: event.key or "" for event in recorder.events if event.f == "app-produce"}
    for name, partition in sent.items():
        try:
            records = read_records(batches[name], max_bytes)
        except (DecompressionError, InvalidRecordsError, TooLargeError, struct.error):
            continue
        value: dict[str, Any] = {"batch": name, "hashes": [spec.hash(record[1:]) for record in records]}
        if partition.rpartition("-")[0] in spec.id_topics:
            value["ids"] = list(map(spec.id_of, records))
        elif spec.has_bodies:
            value["bodies"] = [spec.hash(record[2:]) for record in records]
        recorder.observe(now_us, "app-records", None, partition, value, None, None)
    brokers = cluster.running_brokers()
    for partition in dict.fromkeys(sent.values()):
        leaders = [(node, brokers[node].replica_manager.partitions[partition])
                   for node in cluster.leaders_of(partition)]
        if leaders:
            node, leader = max(leaders, key=lambda one: one[1].leader_epoch)
            committed = [batch for batch in leader.log.batches() if batch.end_offset <= leader.high_watermark]
            recorder.observe(now_us, "app-log", node, partition, {
                "start_offset": leader.log.start_offset, "end_offset": leader.high_watermark,
                "is_compacted": _is_compacted(committed, leader.log.start_offset), "batches": _with_states(committed),
            }, None, None)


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
