"""Gives generated operations their queues, so that producers, consumers and administrators do not wait for each other.

Example: a client's request to create a topic waits 30 s for a paused controller. Meanwhile the client still polls, and
writes to each partition.

A transactional id that polls shares the consumer's queue, as its application shares the consumer. The service tests
name no queue, so they begin when all earlier work of their client is over.
"""

from collections import Counter

from fencepost.harness.spec.generators.clients import Operations
from fencepost.harness.spec.operations.kinds import TRANSACTIONAL
from fencepost.histories.workload import Op

#: Under written faults, a client may have so many open writes to one partition, as a producer buffers its records.
#: Generated faults block partitions for half of the time, and that many retries would make a seed slow.
BUFFERED_WRITES = 8


def in_queues(workload: Operations, open_writes: int = 1) -> Operations:
    """Return the operations with their queues. open_writes: how many writes of a client a partition may block."""
    polling = {(op.client, op.key) for op in workload if op.f == "txn" and op.uses_consumer}
    writes = Counter[tuple[int, str]]()

    def queue_of(operation: Op) -> str | None:
        if operation.quiet == "service" or operation.uses_consumer or operation.queue:
            return None
        if operation.f in TRANSACTIONAL:
            return None if (operation.client, operation.key) in polling else f"transactions {operation.key}"
        if operation.f != "produce":
            return "admin"
        partition = f"{operation.topic}-{operation.partition}"
        writes[operation.client, partition] += 1
        turn = (writes[operation.client, partition] - 1) % open_writes
        return f"{partition} {turn + 1}" if turn else partition

    return [op if (queue := queue_of(op)) is None else op | Op(queue=queue) for op in workload]
