"""Adds the final reads that a generated workload lacks, so that no generator can forget one.

Example: a burst commits an offset of orders-1 in the group temporary-b. The workload then ends with a read of that
offset. Without it, the commit could be lost and nobody would notice.
"""

from collections.abc import Iterator
from operator import attrgetter

from fencepost.harness.spec.generators.clients import Operations
from fencepost.harness.spec.timing import Phases
from fencepost.histories.transaction_steps import Send, SendOffset
from fencepost.histories.workload import Op

#: A topic and the index of a partition.
type _Partition = tuple[str, int]


def with_final_reads(workload: Operations, clients: int, times: Phases) -> Operations:
    """Return the workload with a final read of each partition that it writes to, and of each offset that it commits."""
    sizes = _partition_counts(workload)
    read = {(operation.topic, operation.partition) for operation in workload if operation.f == "final-read"}
    reads: Operations = [
        Op("final-read", topic=topic, partition=index)
        for topic, index in sorted(set(_written(workload, sizes)) - read)
        if 0 <= index < sizes.get(topic, 0)  # some writes are invalid on purpose
    ]
    for group, partitions in _unread_offsets(workload, sizes).items():
        reads.append(Op("final-offsets", group=group, partitions=sorted(partitions)))
    added = [
        Op(at_us=times.final_us, client=position % clients) | read | Op(quiet="service")
        for position, read in enumerate(reads)
    ]
    return sorted([*workload, *added], key=attrgetter("at_us"))


def _partition_counts(workload: Operations) -> dict[str, int]:
    """Return the most partitions that each topic can get."""
    sizes: dict[str, int] = {}
    for operation in workload:
        if operation.f in ("create-topic", "create-partitions"):
            asked = max(operation.count, len(operation.assignments), operation.partition_count)
            sizes[operation.key] = max(asked, sizes.get(operation.key, 1))
    return sizes


def _partitions(topic: str, sizes: dict[str, int]) -> list[_Partition]:
    return [(topic, index) for index in range(sizes.get(topic, 0))]


def _written(workload: Operations, sizes: dict[str, int]) -> Iterator[_Partition]:
    for operation in workload:
        if operation.f == "produce":
            yield operation.topic, operation.partition
        elif operation.f == "txn":
            yield from (
                (step.topic, step.partition)
                for step in operation.steps
                if isinstance(step, Send) and not step.is_too_large
            )
            yield from _partitions(operation.output, sizes)


def _unread_offsets(workload: Operations, sizes: dict[str, int]) -> dict[str, set[_Partition]]:
    """Return by group the offsets that can be committed and have no final read. A consumer can commit all it reads."""
    unread: dict[str, set[_Partition]] = {}
    for operation in workload:
        if operation.f in ("poll", "subscribe", "commit-offsets", "txn") and operation.group:
            partitions = unread.setdefault(operation.group, set())
            partitions.update((topic, index) for topic, index, _ in operation.offsets)
            partitions.update((step.topic, step.partition) for step in operation.steps if isinstance(step, SendOffset))
            for topic in operation.topics:
                partitions.update(_partitions(topic, sizes))
    for operation in workload:
        if operation.f == "final-offsets" and operation.group in unread:
            unread[operation.group] -= set(operation.partitions)
    return {group: partitions for group, partitions in unread.items() if partitions}
