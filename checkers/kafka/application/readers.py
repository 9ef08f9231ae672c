"""How far the consumers without a group have come. Only their fetches show that."""

from collections.abc import Iterator, Sequence

from fencepost.checkers.kafka.application.groups import GroupLag
from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.kafka.guarantees.traffic import Stored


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
        for offset, _, send in partition.log.batches:
            if send is not None and offset >= position:
                yield Stored(offset, send, 0)
                break


def last_work_us(reader: ApplicationReader, now_us: int) -> int:
    """Return when the application last got a record, wrote one or called a dependency, up to `now_us`."""
    times_us = [call.time_us for call in reader.calls]
    for partition in reader.finish():
        times_us += [read.answer.time_us for read in partition.reads if read.offsets]
        times_us += [send.sent.time_us for send in partition.sends if send.owner is not None]
    return max((time_us for time_us in times_us if time_us <= now_us), default=0)
