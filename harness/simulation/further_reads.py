"""Finds the final reads that must be repeated, because a client was still at work when they began.

Simulations and runs on real brokers both repeat them once all clients have finished.
"""

from collections.abc import Iterable, Iterator, Sequence

from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.workload import Op
from fencepost.model.client.classification import FINAL_READS, READS

#: The kind of a final read, and its partition or group.
type _Subject = tuple[str, str | None]


def outdated_reads(operations: Iterable[Op], events: Sequence[Event]) -> list[Op]:
    """Return those final reads among the operations that began before a write to their subject was acknowledged.

    A generated read is also outdated if it has succeeded, and any other change has ended since it began.
    """
    reads = {
        repr(operation.without("at_us", "client").to_data()): operation
        for operation in operations
        if operation.f in FINAL_READS
    }
    if not reads:
        return []
    #: Reads of one subject differ in their isolation level or their partitions.
    began: dict[_Subject, dict[str, int]] = {}
    written: dict[_Subject, int] = {}
    has_succeeded: dict[_Subject, bool] = {}
    last_change = -1
    for event in [event for event in events if event.process is not None]:
        if event.f in FINAL_READS:
            has_succeeded[event.f, event.key] = event.type == OK
            if event.type == INVOKE:
                began.setdefault((event.f, event.key), {})[repr(event.value)] = event.index
        elif began and event.type != INVOKE and event.f not in READS:
            last_change = event.index
            written.update(dict.fromkeys(_acknowledged(event), event.index))

    def is_outdated(read: Op) -> bool:
        subject = read.f, read.group if read.f == ev.FinalOffsets.F else f"{read.topic}-{read.partition}"
        last = last_change if read.quiet and has_succeeded.get(subject) else written.get(subject, -1)
        return any(index < last for index in began.get(subject, {}).values())

    return list(filter(is_outdated, reads.values()))


def _acknowledged(event: Event) -> Iterator[_Subject]:
    if event.type != OK:
        return
    if isinstance(event, ev.Produce):
        yield ev.FinalRead.F, event.key
    elif isinstance(event, ev.OffsetWrite):
        yield ev.FinalOffsets.F, event.key
    elif isinstance(event, ev.Txn):
        yield from ((ev.FinalRead.F, partition) for partition, _, _ in event.sends)
        if event.offsets:
            yield ev.FinalOffsets.F, event.group
