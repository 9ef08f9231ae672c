"""Makes some records of a generated workload look like those of applications.

Otherwise each record has a key of its own, the time of its send and a few bytes. So compaction removes nothing, and no
segment gets full. A seed chooses a few of these traits:

- *keys*: some topics are compacted. Half of their writes share a few keys, and some of those are tombstones.
- *skew*: the clocks of some producers are wrong, so a partition's timestamps are out of order.
- *sizes*: a few records are near Kafka's limit of 1 MiB, or just beyond it. The model's records all have one size.

The times of the operations do not change, and neither do the tests after the heal.
"""

from collections.abc import Sequence
from dataclasses import replace

from fencepost.harness.spec.generators.clients import Operations
from fencepost.harness.spec.topics import TOPICS
from fencepost.histories.transaction_steps import Send, TransactionStep
from fencepost.histories.workload import Op
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.fault_timing import log_uniform

_MOST_KEYS = 12
_SKEW_US = (10_000, 600_000_000)
#: The default of max.request.size. Those of message.max.bytes and of the fetch sizes are about the same.
_LIMIT_BYTES = 2**20
#: A record's id, its key and the header of its batch take less than this.
_OVERHEAD_BYTES = 256
_LARGE_SIZES = (_LIMIT_BYTES // 3, _LIMIT_BYTES // 2, _LIMIT_BYTES - _OVERHEAD_BYTES, _LIMIT_BYTES)
#: Each replica and each group reads these, so more would make a seed slow.
_LARGE_WRITES = 6


def with_user_records(workload: Operations, rng: Stream, compactable: Sequence[str], has_sizes: bool) -> Operations:
    """Return the workload with at least one of the traits.

    compactable: the topics that may be compacted. has_sizes: the engine's records can have any size.
    """
    has_keys = bool(compactable) and rng.chance(3, 4)
    if has_keys:
        workload = _with_keys(workload, rng, rng.sample(compactable, rng.between(1, len(compactable))))
    if rng.chance(1, 2) or not has_keys:
        workload = _with_skew(workload, rng)
    return _with_large_records(workload, rng) if has_sizes and rng.chance(1, 2) else workload


def _is_load(operation: Op) -> bool:
    return operation.f == "produce" and operation.quiet != "service" and operation.topic in TOPICS


def _with_keys(workload: Operations, rng: Stream, topics: Sequence[str]) -> Operations:
    keys = [f"k{number}" for number in range(rng.between(1, _MOST_KEYS))]
    deletes_one_in = rng.choice((2, 4, 8))
    settings = {
        "cleanup.policy": rng.choice(("compact", "compact", "compact,delete")),
        "segment.ms": str(log_uniform(rng, 100, 2000)),
        "min.cleanable.dirty.ratio": rng.choice(("0", "0.1", "0.5")),
    }

    def keyed_step(step: TransactionStep) -> TransactionStep:
        if isinstance(step, Send) and step.topic in topics and not step.is_too_large and rng.chance(1, 2):
            return replace(step, count=1, key=rng.choice(keys), is_tombstone=rng.chance(1, deletes_one_in))
        return step

    def keyed(operation: Op) -> Op:
        if operation.f == "create-topic" and operation.key in topics:
            return operation | Op(configs={**settings, **operation.configs})
        if operation.f == "txn" and operation.steps and operation.quiet != "service":
            return operation | Op(steps=[keyed_step(step) for step in operation.steps])
        if _is_load(operation) and operation.topic in topics and rng.chance(1, 2):
            operation |= Op(key=rng.choice(keys))
            return operation | Op(tombstone=True) if rng.chance(1, deletes_one_in) else operation
        return operation

    return [keyed(operation) for operation in workload]


def _with_skew(workload: Operations, rng: Stream) -> Operations:
    clients = sorted({operation.client for operation in workload})
    skews_us = {
        client: rng.choice((-1, 1)) * log_uniform(rng, *_SKEW_US)
        for client in rng.sample(clients, rng.between(1, max(1, len(clients) // 2)))
    }
    return [
        operation | Op(skew_us=skews_us[operation.client])
        if _is_load(operation) and operation.client in skews_us
        else operation
        for operation in workload
    ]


def _with_large_records(workload: Operations, rng: Stream) -> Operations:
    """Enlarge a few writes to one partition, so that its segments and fetches get full."""
    writes = [
        (position, operation)
        for position, operation in enumerate(workload)
        if _is_load(operation) and operation.quiet is None and not operation.tombstone and operation.batches <= 1
    ]
    if not writes:
        return workload
    _, first = rng.choice(writes)
    same = [position for position, write in writes if (write.topic, write.partition) == (first.topic, first.partition)]
    enlarged = list(workload)
    for position in rng.sample(same, min(len(same), _LARGE_WRITES)):
        enlarged[position] |= Op(count=1, sizes=[rng.choice(_LARGE_SIZES)])
    return enlarged
