"""Finds the oldest unfinished input of the consumers that commit no offsets. Only fetches and exits show that.

A record is unfinished if nobody has fetched it, or if each process that fetches it fails.
"""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from fencepost.checkers.kafka.application.groups import GroupLag
from fencepost.checkers.kafka.application.process_ends import ProcessEnd
from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.kafka.guarantees.traffic import Partition, PolledRecords, Stored


def unread_outside_groups(reader: ApplicationReader, group_lags: Sequence[GroupLag]) -> Iterator[Stored]:
    """Yield the first record beyond all fetches, for each input partition that is read without faults."""
    of_groups = {
        partition.topic for group_lag in group_lags for partition in (*group_lag.partitions, *group_lag.exempt)
    }
    inputs = reader.checked_inputs.union(reader.app_header.fed) - of_groups
    for key in reader.app_header.reading:
        partition = reader.partitions.get(key)
        if partition is None or partition.log is None or partition.topic not in inputs:
            continue
        ends = (read.offsets[-1] + 1 if read.offsets else read.from_offset for read in partition.reads)
        position = max([partition.log.expired_below, *ends])
        if record := _first_record(partition, position):
            yield record


def last_work_us(reader: ApplicationReader, now_us: int) -> int:
    """Return when the application last moved on, up to `now_us`.

    That is the first delivery of a record, or a write or a call by a process that has had such a delivery. A process
    that only fetches what an earlier one had gets no further.
    """
    ends = reader.ends
    firsts = [read for partition in reader.finish() for read in _first_deliveries(partition)]
    working = {(read.instance, ends.after(read.instance, read.answer.index)) for read in firsts}
    steps = [
        *((read.instance, read.answer) for read in firsts),
        *((call.instance, call) for call in reader.calls),
        *((send.owner, send.sent) for partition in reader.finish() for send in partition.sends),
    ]
    times_us = (event.time_us for instance, event in steps if (instance, ends.after(instance, event.index)) in working)
    return max((time_us for time_us in times_us if time_us <= now_us), default=0)


def _first_deliveries(partition: Partition) -> Iterator[PolledRecords]:
    highest: dict[int | None, int] = {}
    for read in partition.reads:
        if read.offsets and read.offsets[-1] > highest.get(read.instance, -1):
            highest[read.instance] = read.offsets[-1]
            yield read


class FailedAttempts(NamedTuple):
    """The last processes of an instance, each of which has fetched one record and then exited with an error.

    record: the first that the last of them fetched. The one at which it failed may come later.
    fetched_us: when each of them got that record, in their order.
    resumed_us: when the process after them began to fetch; None if there is none yet.
    """

    instance: int
    record: Stored
    fetched_us: Sequence[int]
    resumed_us: int | None


def failed_attempts(reader: ApplicationReader, group_lags: Sequence[GroupLag]) -> Iterator[FailedAttempts]:
    """Yield the instances whose last process has failed with input for which no commit shows the progress."""
    inputs = reader.checked_inputs.union(reader.app_header.fed)
    for instance in dict.fromkeys(end.instance for end in reader.ends.exits):
        committed = {
            partition.topic
            for group_lag in group_lags
            if group_lag.group.has_tried_to_commit and instance in (group_lag.group.instances or [instance])
            for partition in group_lag.partitions
        }
        of_partitions = (
            _attempts_at(reader, partition, instance) for partition in reader.of_topics(sorted(inputs - committed))
        )
        if attempts := list(filter(None, of_partitions)):
            yield max(attempts, key=lambda attempt: len(attempt.fetched_us))


def _attempts_at(reader: ApplicationReader, partition: Partition, instance: int) -> FailedAttempts | None:
    ends, clean = reader.ends, set(map(tuple, reader.app_header.clean_exits))
    by_process: dict[ProcessEnd | None, list[PolledRecords]] = {}
    for read in partition.reads:
        if read.instance == instance:
            by_process.setdefault(ends.after(instance, read.answer.index), []).append(read)
    resumed = by_process.pop(None, [])
    record, fetched_us = None, list[int]()
    for end, reads in reversed(by_process.items()):
        assert end is not None
        record = record or _first_record(partition, reads[0].from_offset)
        delivery = next((read for read in reads if record and record.offset in read.offsets), None)
        if delivery is None or not end.is_exit or (instance, end.event) in clean:
            break
        fetched_us.insert(0, delivery.answer.time_us)
        if reads[0].from_offset < by_process[next(reversed(by_process))][0].from_offset:
            break  # the position that the service keeps for itself has moved on since
    if record is None or not fetched_us:
        return None
    return FailedAttempts(instance, record, fetched_us, resumed[0].answer.time_us if resumed else None)


def _first_record(partition: Partition, position: int) -> Stored | None:
    """Return the first committed record at or beyond an offset."""
    if not partition.log:
        return None
    for offset, records, send in partition.log.batches:
        if send is not None and offset + len(records) > position:
            return Stored(max(offset, position), send, max(0, position - offset))
    return None
