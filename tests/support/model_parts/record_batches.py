"""Builds record batches for tests of logs and clients."""

from collections.abc import Iterable
from typing import Any

from fencepost.model.configuration.modelled import BYTES_PER_RECORD
from fencepost.model.protocol.records import Marker, Record, RecordBatch


def batch(
    base_offset: int, *values: object, keys: str | None = None, leader_epoch: int = 0, **fields: Any
) -> RecordBatch:
    """keys: one letter for each value."""
    records = tuple(
        Record(base_offset + index, leader_epoch, keys and keys[index], value) for index, value in enumerate(values)
    )
    return RecordBatch(
        base_offset, base_offset + len(values), leader_epoch, records, len(values) * BYTES_PER_RECORD, **fields
    )


def transactional(base_offset: int, producer_id: int, *values: object, **fields: Any) -> RecordBatch:
    return batch(base_offset, *values, producer_id=producer_id, producer_epoch=0, is_transactional=True, **fields)


def marker(offset: int, producer_id: int, committed: bool) -> RecordBatch:
    return transactional(offset, producer_id, Marker(committed, 0), marker=Marker(committed, 0))


def batches_of(records: Iterable[Record]) -> tuple[RecordBatch, ...]:
    """Return one batch for each record."""
    return tuple(batch(record.offset, record.value, leader_epoch=record.leader_epoch) for record in records)
