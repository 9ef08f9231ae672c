"""The operations of `--workload transactions` on real Kafka, generated from the seed.

Client 0 creates the topics and writes the pipeline's input, `orders`. Odd clients are the pipeline's workers, which
write one record to `payments` for each input. The others run Jepsen's transactions of sends and polls on `payments`
and `clicks`. Each has a transactional id of its own.

Some transactions abort, crash or pause. During a pause, client 0 may initialise the same id, as a replacement would.
After a long pause, the worker's partitions belong to the others.

On a cluster that Fencepost starts, some of Jepsen's transactions also write to a topic without replication, and stay
open for a moment. One stopped broker takes such a partition offline, while the coordinator and the quorum go on.

After the faults, the pipeline must commit an output, and each id commits once more. When all clients have done so,
everything is read at read_committed.

Faults last from `times.faults_us` to `times.heal_us`; the final operations are at `final_us`.
"""

from collections.abc import Iterator

from fencepost.harness.spec.generators.clients import (
    GROUPS,
    Operations,
    late_writes,
    partitions_of,
    topic_creations,
)
from fencepost.harness.spec.timing import Phases
from fencepost.harness.spec.topics import PARTITIONS, TOPICS
from fencepost.histories.transaction_steps import Flush, Pause, Poll, Send, SendPositions, TransactionStep
from fencepost.histories.workload import Op
from fencepost.model.client.operation import READ_COMMITTED
from fencepost.model.kernel.randomness import Stream

#: The operation at which a client waits until all others have reached it.
BARRIER = "await-others"
UNREPLICATED_TOPIC = "audit"
_INPUT, _OUTPUT = TOPICS[:2]
_WRITTEN = partitions_of(TOPICS[1:])
_PIPELINE_GROUP, _OTHER_GROUP = GROUPS
#: Of 100 transactions during the faults. Afterwards they only commit or abort.
_ENDINGS = (("commit", 82), ("abort", 14), ("crash", 1), ("replaced", 2), ("long pause", 1))
_REPLACED_AFTER_US, _SHORT_PAUSE_US, _LATE_US = 200_000, 1_500_000, 500_000
#: How long a transaction stays open after its write to the unreplicated topic, so that a fault can come in between.
_OPEN_US = 500_000
#: How long the workers go on at the end if the pipeline has committed nothing since the faults.
_RESUME_US = 60_000_000
#: A transaction counts as this many of the operations of `--rate`. The slowest rate is `_LEAST_RATE`.
_OPERATIONS_PER_TRANSACTION, _LEAST_RATE = 5, 10


class TransactionsWorkload:
    """Generates the operations of all clients.

    per_second: `--rate`.
    max_poll_us: max.poll.interval.ms.
    isolation_level: of the consumers outside the pipeline.
    id_prefix: of the transactional ids.
    has_unreplicated: there is a topic without replication.
    """

    def __init__(
        self,
        seed: int,
        clients: int,
        times: Phases,
        per_second: int,
        max_poll_us: int,
        isolation_level: str,
        id_prefix: str,
        *,
        has_unreplicated: bool = False,
    ) -> None:
        self._unreplicated = [UNREPLICATED_TOPIC] if has_unreplicated else []
        self._unreplicated_rng = Stream(seed, "unreplicated")
        self._rng = Stream(seed, "transactions")
        self._clients = clients
        self._times = times
        self._pause_us = 1_000_000 * clients // max(per_second, _LEAST_RATE)
        self._max_poll_us = max_poll_us
        self._isolation_level = isolation_level
        self._id_prefix = id_prefix

    def operations(self, replication_factor: int, topic_config: dict[str, str]) -> Operations:
        """Return the operations, sorted by time."""
        operations = [
            *topic_creations(TOPICS, 0, replication_factor, topic_config),
            *topic_creations(self._unreplicated, 0, 1, topic_config | {"min.insync.replicas": "1"}),
            *self._inputs(),
        ]
        for client in range(1, self._clients):
            operations += self._transactions(client)
        operations += [write | Op(client=0, insist=True) for write in late_writes([_INPUT], 1, self._times)]
        return sorted([*operations, *self._final_operations()], key=lambda operation: operation.at_us)

    def _inputs(self) -> Iterator[Op]:
        for at_us in range(self._times.faults_us, self._times.heal_us, self._pause_us):
            yield Op(
                "produce",
                at_us=at_us,
                latest_us=at_us + _LATE_US,
                client=0,
                topic=_INPUT,
                partition=self._rng.below(PARTITIONS),
                count=1,
                acks=-1,
                idempotent=True,
            )

    def _transactions(self, client: int) -> Iterator[Op]:
        times, pause_us = self._times, self._pause_us * _OPERATIONS_PER_TRANSACTION
        for at_us in range(times.faults_us + self._rng.below(pause_us), times.final_us, pause_us):
            ending = self._rng.weighted(_ENDINGS if at_us < times.heal_us else _ENDINGS[:2])
            steps = self._steps(client)
            if ending in ("replaced", "long pause"):
                steps += [Flush(), Pause(_SHORT_PAUSE_US + (self._max_poll_us if ending == "long pause" else 0))]
            steps.append(SendPositions())
            if ending != "commit" and self._rng.chance(3, 4):
                steps.append(Flush())  # otherwise the records of an aborted transaction rarely reach the log
            due = Op(at_us=at_us, latest_us=at_us + pause_us)
            yield (
                due
                | self._transaction(client)
                | Op(steps=steps, end=ending if ending in ("abort", "crash") else "commit")
            )
            if ending == "replaced":
                yield Op(
                    "init-transactions",
                    at_us=at_us + _REPLACED_AFTER_US,
                    latest_us=at_us + _SHORT_PAUSE_US,
                    client=0,
                    key=self._id(client),
                )

    def _steps(self, client: int) -> list[TransactionStep]:
        if _is_worker(client):
            return []
        steps: list[TransactionStep] = [
            Poll() if self._rng.chance(1, 3) else Send(*self._rng.choice(_WRITTEN))
            for _ in range(self._rng.between(2, 5))
        ]
        if self._unreplicated and self._unreplicated_rng.chance(1, 4):
            steps += [Send(*self._unreplicated_rng.choice(partitions_of(self._unreplicated))), Flush(), Pause(_OPEN_US)]
        return steps

    def _transaction(self, client: int) -> Op:
        consumer = (
            Op(group=_PIPELINE_GROUP, topics=[_INPUT], output=_OUTPUT, isolation_level=READ_COMMITTED)
            if _is_worker(client)
            else Op(group=_OTHER_GROUP, topics=list(TOPICS[1:]), isolation_level=self._isolation_level)
        )
        return Op("txn", client=client, key=self._id(client)) | consumer

    def _id(self, client: int) -> str:
        return f"{self._id_prefix}-{client}"

    def _final_operations(self) -> Iterator[Op]:
        at_us = self._times.final_us
        for client in range(1, self._clients, 2):
            yield (
                Op(at_us=at_us, latest_us=at_us + _RESUME_US, until_output_after_us=self._times.heal_us)
                | self._transaction(client)
                | Op(steps=[SendPositions()], end="commit")
            )
        for client in range(1, self._clients):
            yield Op(
                "txn",
                at_us=at_us,
                client=client,
                key=self._id(client),
                insist=True,
                steps=[Send(*partition) for partition in _WRITTEN],
                end="commit",
            )
        yield from (Op(BARRIER, at_us=at_us + 1, client=client) for client in range(self._clients))
        reads = [
            *committed_reads(partitions_of([*TOPICS, *self._unreplicated])),
            *(
                Op("final-offsets", group=group, partitions=partitions_of(topics), require_stable=True)
                for group, topics in ((_PIPELINE_GROUP, [_INPUT]), (_OTHER_GROUP, TOPICS[1:]))
            ),
        ]
        for position, read in enumerate(reads):
            yield Op(at_us=at_us + 2, client=position % self._clients, insist=True) | read


def _is_worker(client: int) -> bool:
    return client % 2 == 1


def committed_reads(partitions: list[tuple[str, int]]) -> Operations:
    """Return a final read at read_committed of each (topic, index), without a time or a client."""
    return [
        Op("final-read", topic=topic, partition=index, isolation_level=READ_COMMITTED) for topic, index in partitions
    ]
