"""Gives the clients of a branch operations on the partition or the metadata that its faults attack.

A run spreads its load thinly: a partition gets about one write a second, and the metadata fewer. Most handovers would
find no unfinished work. So while a branch's faults last, most clients write there instead of their routine operations.

Each new operation has the time and the client of the one that it replaces. The timers that the clients have already set
stay right, so a copy of the run has the same history as its spec has from the start.
"""

from collections.abc import Callable
from itertools import cycle

from fencepost.harness.simulation.spec.spec import RunSpec
from fencepost.harness.simulation.spec.topics import TOPICS
from fencepost.harness.simulation.workload.clients import Operations, allow_all
from fencepost.histories.partition_names import index_of, topic_of
from fencepost.histories.workload import Op
from fencepost.model.kernel.randomness import Stream

#: New operations, by the position in the workload of those that they replace.
Replacements = dict[int, Op]
#: The operations on which no other depends.
_ROUTINE = ("produce", "poll", "commit-offsets", "fetch-offsets", "describe-config", "describe-topics")
#: Far longer than any run.
_RETENTION_MS = 172_800_000


def on_partition(spec: RunSpec, rng: Stream, during_us: range, partition: str) -> Replacements:
    """Return writes to a partition. Each client writes like one of the run's own producers of that topic.

    Each value of `acks` that those producers use is equally likely. With acks=all alone, every client would wait for a
    stuck partition, and nothing more would be written.
    """
    topic = topic_of(partition)
    ways = {
        operation.acks: operation.only("f", "topic", "acks", "idempotent", "retries")
        for operation in spec.operations
        if operation.f == "produce" and operation.topic == topic and _is_routine(operation)
    }
    writes = [way | Op(partition=index_of(partition), count=1) for way in ways.values()]
    return _replacements(spec, rng, during_us, lambda _: [rng.choice(writes)]) if writes else {}


def on_metadata(spec: RunSpec, rng: Stream, during_us: range) -> Replacements:
    """Return metadata changes that affect no other operation. Each client makes one and undoes it, repeatedly."""

    def changes(client: int) -> Operations:
        if client < len(TOPICS):
            setting = Op("alter-config", key=TOPICS[client], name="retention.ms")
            return [setting | Op(value=str(_RETENTION_MS + step)) for step in range(3)]
        acl = allow_all(0, f"topic:unused-{client}") | Op(retry=False)
        return [acl, acl | Op("delete-acl")]

    return _replacements(spec, rng, during_us, changes)


def _replacements(spec: RunSpec, rng: Stream, during_us: range, work: Callable[[int], Operations]) -> Replacements:
    """Replace the clients' routine operations with those of `work`. A third of the clients go on consuming."""
    turned = {client: cycle(work(client)) for client in range(spec.shape.clients) if rng.chance(2, 3)}
    return {
        position: next(turned[operation.client]) | Op(at_us=operation.at_us, client=operation.client)
        for position, operation in enumerate(spec.operations)
        if operation.at_us in during_us and operation.client in turned and _is_routine(operation)
    }


def _is_routine(operation: Op) -> bool:
    """Whether a branch may replace an operation. The user's own and those of the recovery period must stay."""
    return operation.f in _ROUTINE and operation.asked is None and operation.quiet is None


def after_next_operation(spec: RunSpec, from_us: int, added: Operations) -> Operations:
    """Return those of the `added` operations that are later than their client's next operation in the spec.

    At `from_us`, the client may already have set the timer for that next operation, so nothing can be put before it.
    """
    next_us = {
        operation.client: operation.at_us for operation in reversed(spec.operations) if operation.at_us >= from_us
    }
    return [operation for operation in added if operation.at_us > next_us.get(operation.client, operation.at_us)]
