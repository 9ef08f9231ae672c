"""The operations of `--workload share` on real Kafka, generated from the seed.

Client 0 writes batches to `orders`, and client 1 writes to `payments` in transactions, of which some abort. The others
are members of two share groups that read both topics from their start, the first at read_committed. They accept,
release and reject records. Now and then one works past its locks, closes or crashes.

After the faults, all members close, and each partition gets one more record. A new member then drains each group.
"""

from collections.abc import Iterator

from fencepost.harness.spec.generators.clients import Operations, partitions_of, topic_creations
from fencepost.harness.spec.generators.share_groups import AUDITORS, WORKERS
from fencepost.harness.spec.timing import Phases
from fencepost.harness.spec.topics import PARTITIONS, TOPICS
from fencepost.harness.tools.real_time.kafka.clients.transactions_workload import BARRIER, committed_reads
from fencepost.histories.transaction_steps import Flush, Send
from fencepost.histories.workload import Op
from fencepost.model.client.operation import READ_COMMITTED
from fencepost.model.kernel.randomness import Stream

_TOPICS = _PLAIN, _TRANSACTIONAL = TOPICS[:2]
_WRITERS = 2
_POLL_US, _TRANSACTION_US, _LATE_US = 150_000, 700_000, 500_000
#: Of 200 polls.
_ENDINGS = (("acknowledge", 195), ("busy", 3), ("close", 1), ("crash", 1))
_LEAST_RATE = 10


class ShareWorkload:
    """Generates the operations of all clients.

    per_second: `--rate`.
    lock_us: group.share.record.lock.duration.ms.
    """

    def __init__(self, seed: int, clients: int, times: Phases, per_second: int, lock_us: int) -> None:
        self._rng = Stream(seed, "share")
        self._clients = clients
        self._times = times
        self._write_us = 1_000_000 * clients // max(per_second, _LEAST_RATE)
        self._lock_us = lock_us
        #: client -> its group. The first group gets three of four members.
        self._members = {client: WORKERS if client % 4 else AUDITORS for client in range(_WRITERS, clients)}
        self._groups = list(dict.fromkeys(self._members.values()))

    def operations(self, replication_factor: int, topic_config: dict[str, str]) -> Operations:
        """Return the operations, sorted by time."""
        settings = [(group, "share.auto.offset.reset", "earliest") for group in self._groups]
        settings.append((WORKERS, "share.isolation.level", READ_COMMITTED))
        # A broker that knows the topics then also knows these settings.
        change = Op("alter-group-config", at_us=0, client=0, insist=True)
        operations: Operations = [change | Op(key=key, name=name, value=value) for key, name, value in settings]
        operations += [*topic_creations(_TOPICS, 1, replication_factor, topic_config), *self._writes()]
        for client in self._members:
            operations += self._polls(client)
        return sorted([*operations, *self._final_operations()], key=lambda operation: operation.at_us)

    def _every(self, client: int, pause_us: int, end_us: int) -> Iterator[Op]:
        for at_us in range(self._times.faults_us, end_us, pause_us):
            yield Op(at_us=at_us, latest_us=at_us + _LATE_US, client=client)

    def _writes(self) -> Iterator[Op]:
        rng = self._rng
        for due in self._every(0, self._write_us, self._times.heal_us):
            yield due | write(_PLAIN, rng.below(PARTITIONS), rng.choice((1, 1, 3, 8)))
        for due in self._every(1, _TRANSACTION_US, self._times.heal_us):
            indexes = [rng.below(PARTITIONS) for _ in range(rng.between(1, 4))]
            yield due | _transaction(indexes, "abort" if rng.chance(1, 3) else "commit")

    def _polls(self, client: int) -> Iterator[Op]:
        poll = Op("share-consume", group=self._members[client], topics=list(_TOPICS))
        # Joining creates __consumer_offsets and __share_group_state, which need all brokers. So it precedes the faults.
        yield Op(at_us=0, client=client) | poll | Op(seed=0)
        for due in self._every(client, _POLL_US, self._times.final_us):
            ending = self._rng.weighted(_ENDINGS)
            how = Op(busy_us=self._lock_us + _LATE_US) if ending == "busy" else Op(end=ending)
            yield due | poll | how | Op(seed=self._rng.below(2**31))
        yield Op(at_us=self._times.final_us, client=client) | poll | Op(end="close")

    def _final_operations(self) -> Iterator[Op]:
        final = Op(at_us=self._times.final_us + 1, insist=True)
        barrier = [final | Op(BARRIER, client=client) for client in range(self._clients)]
        yield from barrier
        yield from (final | Op(client=0) | write(_PLAIN, index) for index in range(PARTITIONS))
        yield final | Op(client=1) | _transaction(list(range(PARTITIONS)), "commit")
        yield from barrier
        for client, group in enumerate(self._groups):
            yield final | Op(client=client) | drain(group, list(_TOPICS), self._lock_us)
        yield from (final | Op(client=_WRITERS) | read for read in committed_reads(partitions_of(_TOPICS)))


def write(topic: str, index: int, records: int = 1) -> Op:
    """Return a produce of this number of records, without a time or a client."""
    several = Op(sizes=[0] * records, codec="none") if records > 1 else Op()
    return Op("produce", topic=topic, partition=index, acks=-1, idempotent=True) | several


def drain(group: str, topics: list[str], lock_us: int) -> Op:
    """Return the operation that accepts all that a group still gets. It outwaits the locks of crashed members."""
    partitions = len(topics) * PARTITIONS
    return Op("share-drain", group=group, topics=topics, partition_count=partitions, idle_us=lock_us + 5_000_000)


def _transaction(indexes: list[int], end: str) -> Op:
    sends = [Send(_TRANSACTIONAL, index) for index in indexes]
    return Op("txn", key="writer", steps=[*sends, Flush()], end=end)
