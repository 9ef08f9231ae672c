"""Finds the records that retention has deleted before the application fetched them.

The check of an application uses this to say that input was never read, which setting deleted it, and what to change.

`reader.finish()` returns the partitions as the cluster saw them. Each has the application's fetches (`reads`), and the
events in which retention raised a replica's log start offset (`deletions`). Its `log` still lists the deleted batches,
and `expired_below` is the leader's log start offset. `app_header.fed` are the topics that Fencepost fills with input.
"""

from collections.abc import Iterator
from typing import NamedTuple

from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.kafka.guarantees.traffic import Partition
from fencepost.histories import vocabulary as ev
from fencepost.histories.text.durations import rough_duration
from fencepost.histories.text.plurals import count

_DAY_US = 86_400_000_000


class Unread(NamedTuple):
    """The records of one topic that have expired, and that no fetch of the application has returned.

    deletion: the one that took the first of them.
    is_input: the application reads that topic.
    """

    topic: str
    records: int
    deletion: ev.LogStart
    is_input: bool

    def __str__(self) -> str:
        what = f"retention deleted {count(self.records, 'record')} of {self.topic} that no consumer had fetched"
        return f"{what}: {reason_of(self.deletion)}"


def deletion_of(partition: Partition, offset: int) -> ev.LogStart | None:
    """Return the first deletion by time or size that took this offset, on any replica."""
    return next((deletion for deletion in partition.deletions if deletion.log_start_offset > offset), None)


def reason_of(deletion: ev.LogStart) -> str:
    """Say which setting has caused a deletion."""
    if deletion.why == "size":
        return "the partition had outgrown retention.bytes"
    age_us = deletion.age_us or 0
    age = count(age_us // _DAY_US, "day") if age_us >= _DAY_US else rough_duration(age_us)
    return f"their timestamps were {age} old, which is beyond retention.ms"


def advice_for(deletion: ev.LogStart) -> str:
    """Say how to keep the records that a deletion took."""
    if deletion.why == "size":
        return "Raise retention.bytes"
    return "Raise retention.ms, and check that timestamps are in milliseconds"


def unread_records(reader: ApplicationReader) -> list[Unread]:
    """Return what has expired unread, by topic."""
    by_topic: dict[str, Unread] = {}
    inputs = {partition.topic for partition in reader.finish() if partition.reads}.union(reader.app_header.fed)
    for partition in reader.finish():
        offsets = list(_unread_offsets(partition))
        if offsets and (deletion := deletion_of(partition, offsets[0])) is not None:
            known = by_topic.get(partition.topic) or Unread(partition.topic, 0, deletion, partition.topic in inputs)
            by_topic[partition.topic] = known._replace(records=known.records + len(offsets))
    return list(by_topic.values())


def _unread_offsets(partition: Partition) -> Iterator[int]:
    """Yield the offsets that retention has deleted before the application fetched them.

    A record that only a follower has deleted is still there to be read, unless a consumer has gone past it.
    """
    if partition.log is None or not partition.deletions:
        return
    passed = max([partition.log.expired_below, *(read.from_offset for read in partition.reads)])
    end = min(passed, partition.deletions[-1].log_start_offset)
    fetched = {offset for read in partition.reads for offset in read.offsets if offset < end}
    for batch in partition.log.batches:
        offsets = range(batch.offset, min(batch.offset + len(batch.records), end))
        yield from (offset for offset in offsets if offset not in fetched)
