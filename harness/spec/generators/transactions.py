"""Replace part of a generated workload with transactions (`--workload transactions`).

Three clients run Jepsen's transactions of sends and polls with their usual consumers, so their groups get plain and
transactional commits. One group reads at read_committed, the other at read_uncommitted. Three clients are the workers
of a pipeline that copies `orders` to `payments`. Plain producers go on writing to the same partitions.

In half of the seeds, producers send two batches at a time to a partition. Each seed uses a random subset of the rare
episodes:

- *empty*, *too large*: a transaction without records, or with a send that fails in the client.
- *slow*: a producer keeps each of a few transactions open for long, so that faults and late requests meet them.
- *timeout*: a producer pauses for about its timeout, and goes on.
- *crash*: a producer or a worker leaves its transaction open. Its id is initialised again, or never used again.
- *rival*: a second client initialises the id, or the worker's static instance, in the middle of a transaction.
- *zombie*: a worker drops out of its group before or after it sends its offsets, and commits later.
- *outlived*: a consumer leaves a group of its own, which is deleted before its transaction sends the offsets.
- *mixed*: while a transaction has an offset pending, another client commits or deletes that offset, or it expires.
- *idle*: an id is used so seldom that it may expire. *deleted*: a topic is deleted during a transaction.
- *denied*: an ACL refuses a transaction's second batch, so the producer must go on after a gap in its sequences.

After the heal every id is initialised again and commits. Then the partitions are read at read_committed too.

In a transaction, `key` is the transactional id. Faults last from `times.faults_us` to the heal, `times.heal_us`. Later
operations have the field `quiet`: "load" for ordinary traffic, and "service" for the closing tests that everything
works again.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from itertools import count

from fencepost.harness.spec.generators.clients import (
    GROUPS,
    Operations,
    allow_all,
    membership,
    one_write,
    partitions_of,
    services_us,
    topic_creations,
)
from fencepost.harness.spec.timing import Phases
from fencepost.harness.spec.topics import PARTITIONS, TOPICS
from fencepost.histories.transaction_steps import (
    Flush,
    LoseGroup,
    Pause,
    Poll,
    Send,
    SendOffset,
    SendPositions,
    TransactionStep,
)
from fencepost.histories.workload import Op
from fencepost.model.client.operation import READ_COMMITTED
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.kernel.randomness import Stream

#: The pipeline's topics and group.
INPUT, OUTPUT, PIPELINE = TOPICS[0], TOPICS[1], "pipeline"
#: The prefix of the transactional ids, unless transactional.id is set.
PREFIX = "app"
DOOMED_TOPIC = "scratch"
#: A group without members, whose clients assign their partitions themselves.
MANUAL = "manual"
_BRIEF_GROUP = "brief"
#: The numbers of the clients in each role.
_PRODUCERS, _WORKERS = (0, 1, 3), (2, 4, 5)
#: (episode, weight). An episode is a few related operations. Every seed has the common ones.
_COMMON = (("txn", 15), ("burst", 7), ("transform", 20), ("newcomer", 6))
_RARE = (
    ("empty", 3),
    ("too large", 4),
    ("timeout", 5),
    ("crash", 5),
    ("rival", 6),
    ("zombie", 8),
    ("outlived", 3),
    ("idle", 4),
    ("deleted", 2),
    ("slow", 12),
    ("mixed", 8),
    ("denied", 4),
)
#: The plain operations that make room for transactions, and the share of them that stays, in percent.
_THINNED, _KEPT = ("produce", "poll", "commit-offsets", "fetch-offsets", "describe-config", "describe-topics"), 30
#: The mean time between two episodes before and after the heal. Faults that wait for a step need many transactions.
_GAP_US, _RECOVERY_GAP_US = 450_000, 1_500_000
_SHORT_PAUSES_US = (2_000, 20_000, 200_000)
_SERVICE_ATTEMPTS = 3


def with_transactions(
    plain: Operations,
    rng: Stream,
    clients: int,
    replication_factor: int,
    config: EffectiveConfig,
    times: Phases,
    isolation_level: str | None = None,
    density: int = 1,
) -> Operations:
    """Return the workload with transactions in place of most of its load, sorted by time.

    isolation_level: that of all consumers, if the user has set it.
    density: a factor for the number of transactions.
    """
    generator = _Generator(rng, clients, replication_factor, config, times, isolation_level)
    kept = [operation for operation in plain if not _is_thinned(operation) or rng.chance(_KEPT, 100)]
    begin_us = times.faults_us * 6 // 10  # in the warm-up, after the topics are created
    end_us = services_us(times)
    added = generator.beginning(begin_us)
    at_us = begin_us
    while True:
        mean_gap_us = _GAP_US // density if at_us < times.heal_us else _RECOVERY_GAP_US
        at_us += rng.between(1, 2 * mean_gap_us)
        if at_us >= end_us:
            break
        added += generator.episode(at_us)
    last_us = max(operation.at_us for operation in plain if operation.at_us < times.final_us)
    operations = [*map(generator.with_isolation_level, kept), *added, *generator.service_tests(last_us)]
    return sorted(operations, key=lambda operation: operation.at_us)


def _is_thinned(operation: Op) -> bool:
    """Whether the operation may be dropped: ordinary traffic, but no closing test, restart, stall or the like."""
    return (
        operation.f in _THINNED
        and operation.quiet != "service"
        and not (operation.restart or operation.busy_us is not None or operation.second_consumer or operation.offsets)
    )


def _is_sent(step: TransactionStep) -> bool:
    return isinstance(step, Send) and not step.is_too_large


def service_transaction(key: str, client: int, at_us: int, topic: str, partition: int) -> Operations:
    """Return a transaction that tests whether a new producer with this transactional id can commit."""
    test = Op(at_us=at_us, client=client, key=key, quiet="service")
    return [
        test | Op("init-transactions"),
        test | Op("txn", steps=[Send(topic, partition)], attempts=_SERVICE_ATTEMPTS),
    ]


def committed_reads(topics: tuple[str, ...], groups: list[str], clients: int, at_us: int) -> Operations:
    """Return the final reads at read_committed, and those of the groups' offsets."""
    reads: Operations = [
        *(
            Op("final-read", topic=topic, partition=index, isolation_level=READ_COMMITTED)
            for topic, index in partitions_of(topics)
        ),
        *(Op("final-offsets", group=group, partitions=partitions_of(topics)) for group in groups),
    ]
    return [
        Op(at_us=at_us, client=position % clients) | read | Op(quiet="service") for position, read in enumerate(reads)
    ]


class _Generator:
    """Generates the episodes of one seed. An episode that would not end before the heal gives way to a shorter one.

    `_txn` makes the transaction of a producer, and `_work` that of a worker. The order of the random choices is part of
    what a seed means.
    """

    def __init__(
        self,
        rng: Stream,
        clients: int,
        replication_factor: int,
        config: EffectiveConfig,
        times: Phases,
        isolation_level: str | None,
    ) -> None:
        self._rng = rng
        self._clients = clients
        self._factor = replication_factor
        self._config = config
        self._times = times
        self._isolation_level = isolation_level
        self._prefix = config.producer.transactional_id or PREFIX
        self._mix = [*_COMMON, *(part for part in _RARE if rng.chance(1, 2))]
        self._aborts_one_in = rng.choice((3, 6))
        self._batches_per_send = rng.between(1, 2)
        self._is_static = rng.chance(1, 3)
        self._producers = _PRODUCERS[: rng.between(2, 3)]
        self._workers = _WORKERS[: rng.between(2, 3)]
        #: transactional id -> (its client, its timeout). The ids in `_abandoned` are left to time out.
        self._ids: dict[str, tuple[int, int]] = {}
        self._abandoned: list[str] = []
        self._has_doomed_topic = False
        self._offsets = count(1)
        self._episodes: dict[str, Callable[[int], Operations]] = {
            "txn": self._plain,
            "burst": self._burst,
            "transform": self._transform,
            "newcomer": self._newcomer,
            "empty": self._empty,
            "too large": self._too_large,
            "timeout": self._timeout,
            "crash": self._crash,
            "rival": self._rival,
            "zombie": self._zombie,
            "outlived": self._outlived,
            "idle": self._idle,
            "deleted": self._deleted,
            "slow": self._slow,
            "mixed": self._mixed,
            "denied": self._denied,
        }

    def beginning(self, at_us: int) -> Operations:
        """Return one transaction of a producer and one of each worker, so that the faults meet working ones."""
        kafka = self._config.kafka
        allow = allow_all(self._times.faults_us // 2, "transactional-id:*")
        allow |= Op(repeat_until_us=services_us(self._times))
        is_closed = bool(kafka.authorizer_class_name) and not kafka.allow_everyone_if_no_acl_found
        return [
            *([allow] if is_closed else []),
            self._txn(at_us, [self._send(INPUT)], "commit"),
            *(self._work(at_us, worker=worker) for worker in self._workers),
        ]

    def episode(self, at_us: int) -> Operations:
        if at_us >= self._times.heal_us:
            return [each | Op(quiet="load") for each in self._episodes[self._rng.weighted(_COMMON)](at_us)]
        return self._episodes[self._rng.weighted(self._mix)](at_us)

    def service_tests(self, at_us: int) -> Operations:
        """Return the recovery tests of all transactional ids, and the final reads.

        A test can block its client, so the groups' come first.
        """
        times = self._times
        # The coordinator must abort an abandoned transaction unaided, so its id gets no test, unless its timeout is too
        # long for the recovery period.
        longest_us = (times.final_us - times.heal_us) // 4 - self._config.kafka.transaction_abort_interval_us
        ids = [
            (key, client)
            for key, (client, timeout_us) in self._ids.items()
            if key not in self._abandoned or timeout_us > longest_us
        ]
        tests = [
            test
            for key, client in ids
            for test in service_transaction(
                key, client, at_us, self._rng.choice((INPUT, OUTPUT)), self._rng.below(PARTITIONS)
            )
        ]
        return [*tests, *committed_reads(TOPICS, [PIPELINE, MANUAL], self._clients, times.final_us)]

    def with_isolation_level(self, operation: Op) -> Op:
        """Return the operation; a poll gets the level of its group, and every other `list-offsets` read_committed."""
        if self._isolation_level is None and (
            (operation.f == "poll" and operation.group == GROUPS[0])
            or (operation.f == "list-offsets" and self._rng.chance(1, 2))
        ):
            return operation | Op(isolation_level=READ_COMMITTED)
        if operation.f == "final-read":
            return operation | Op(isolation_level="read_uncommitted")
        return operation

    # --- single transactions --------------------------------------------------------------------------------------

    def _operation(self, at_us: int, name: str, client: int, steps: list[TransactionStep], end: str | None) -> Op:
        key, rng = f"{self._prefix}-{name}", self._rng
        if key not in self._ids:
            timeout_us = max(1000, self._config.producer.transaction_timeout_us // rng.choice((1, 2, 6, 12)))
            self._ids[key] = client % self._clients, timeout_us
        end = end or ("abort" if rng.chance(1, self._aborts_one_in) else "commit")
        _, timeout_us = self._ids[key]
        return Op(
            "txn", at_us=at_us, client=client % self._clients, key=key, steps=steps, end=end, timeout_us=timeout_us
        )

    def _txn(
        self,
        at_us: int,
        steps: list[TransactionStep],
        end: str | None = None,
        producer: int | None = None,
        name: str = "",
    ) -> Op:
        producer = self._rng.choice(self._producers) if producer is None else producer
        steps = [step for step in steps for _ in range(self._batches_per_send if _is_sent(step) else 1)]
        operation = self._operation(at_us, name or str(producer), producer, steps, end)
        if Poll() in steps:
            consumer = self.with_isolation_level(Op("poll") | membership(operation.client))
            operation = consumer | operation
        return operation

    def _work(
        self, at_us: int, steps: list[TransactionStep] | None = None, end: str | None = None, worker: int | None = None
    ) -> Op:
        worker = self._rng.choice(self._workers) if worker is None else worker
        return self._operation(at_us, f"worker-{worker}", worker, steps or [], end) | Op(
            group=PIPELINE,
            topics=[INPUT],
            instance=f"worker-{worker % self._clients}" if self._is_static else None,
            output=OUTPUT,
            isolation_level=self._isolation_level or READ_COMMITTED,
        )

    def _send(self, topic: str | None = None) -> Send:
        rng = self._rng
        step = Send(topic or rng.weighted(tuple(zip(TOPICS, (6, 2, 1), strict=True))), rng.below(PARTITIONS))
        return replace(step, count=2) if rng.chance(1, 6) else step

    def _pause_us(self) -> int:
        return self._rng.between(1, self._rng.choice(_SHORT_PAUSES_US))

    def _pause(self) -> Pause:
        return Pause(self._pause_us())

    def _steps(self) -> list[TransactionStep]:
        rng, steps = self._rng, list[TransactionStep]()
        for _ in range(rng.between(1, 3)):
            steps.append(Poll() if rng.chance(1, 4) else self._send())
            # Then nothing, a flush, a pause, or the same step again.
            steps += rng.weighted((([], 4), ([Flush()], 1), ([self._pause()], 1), ([steps[-1]], 1)))
        return steps

    def _inputs(self, at_us: int, client: int) -> Operations:
        """Return writes by another client that give each worker something to do, whichever partition it has."""
        return [one_write(max(at_us - 20_000, 0), self._other(client), *place) for place in partitions_of((INPUT,))]

    def _offset_read(self, at_us: int, client: int, within_us: int) -> Op:
        read = Op(
            "fetch-offsets", at_us=at_us + self._rng.between(1, within_us), client=self._other(client), group=PIPELINE
        )
        return read | Op(partitions=partitions_of((INPUT,)), require_stable=self._rng.chance(3, 4))

    def _other(self, client: int) -> int:
        return (client + 1) % self._clients

    # --- episodes -------------------------------------------------------------------------------------------------

    def _plain(self, at_us: int) -> Operations:
        return [self._txn(at_us, self._steps())]

    def _burst(self, at_us: int) -> Operations:
        """Transactions of one producer on the same partition, without a break, so that their requests overlap."""
        rng, send = self._rng, self._send()
        producer = rng.choice(self._producers)
        burst = []
        for _ in range(rng.between(2, 3)):
            after_send: Sequence[TransactionStep] = rng.choice(
                ([], [Flush()], [self._pause()], [Flush(), self._send()])
            )
            end = rng.choice(("commit", "abort"))
            burst.append(self._txn(at_us, [send, *after_send], end, producer))
        return burst

    def _slow(self, at_us: int) -> Operations:
        rng, send = self._rng, self._send()
        producer, ends = rng.choice(self._producers), rng.shuffled(["commit", "abort"])
        slow = [self._txn(at_us, [], end, producer) for end in ends]
        pause_us = min(slow[0].timeout_us // 2, self._config.producer.request_timeout_us // 4)
        if at_us + 2 * pause_us >= self._times.heal_us:
            return self._burst(at_us)
        read = Op("list-offsets", at_us=at_us + rng.between(1, 2 * pause_us), client=self._other(producer))
        read |= Op(topic=send.topic, partition=send.partition, isolation_level=self._isolation_level or READ_COMMITTED)
        return [
            read,
            *(each | Op(steps=[send, Pause(pause_us), *rng.choice(([], [self._send()]))]) for each in slow),
        ]

    def _transform(self, at_us: int) -> Operations:
        """A worker's transaction. In a third of them, another client reads the group's offsets while it is open."""
        rng = self._rng
        if rng.chance(2, 3):
            work = self._work(at_us)
            return [*(self._inputs(at_us, work.client) if rng.chance(1, 3) else ()), work]
        pause_us = self._pause_us()
        work = self._work(at_us, [SendPositions(), Pause(pause_us)])
        read = self._offset_read(at_us, work.client, pause_us + self._config.client.fetch_max_wait_us * 2)
        return [*self._inputs(at_us, work.client), work, read]

    def _empty(self, at_us: int) -> Operations:
        return [self._txn(at_us, [])]

    def _too_large(self, at_us: int) -> Operations:
        usual = self._send()
        steps = [usual, replace(self._send(), count=1, is_too_large=True)]
        return [self._txn(at_us, self._rng.shuffled(steps), "commit")]

    def _timeout(self, at_us: int) -> Operations:
        rng = self._rng
        operation = self._txn(at_us, [], rng.choice(("commit", "commit", "abort")))
        # Pause for the timeout and up to 1.5 of the coordinator's checks, so that its abort races with the producer.
        pause_us = operation.timeout_us + self._config.kafka.transaction_abort_interval_us * rng.between(0, 15) // 10
        if at_us + pause_us * 3 // 2 >= self._times.heal_us:
            return self._plain(at_us)
        after = rng.choice(([], [self._send()], [self._send(), self._send()]))
        half = Pause(pause_us // 2)
        wait: Sequence[TransactionStep] = rng.choice(([Pause(pause_us)], [half, self._send(), half, half]))
        return [operation | Op(steps=[self._send(), *wait, *after])]

    def _crash(self, at_us: int) -> Operations:
        rng = self._rng
        crash = (
            self._work(at_us, end="crash")
            if rng.chance(1, 2)
            else self._txn(at_us, [*self._steps(), rng.choice((Flush(), self._send()))], "crash")
        )
        return [*self._inputs(at_us, crash.client), self._with_new_id(crash) if rng.chance(1, 2) else crash]

    def _newcomer(self, at_us: int) -> Operations:
        """A transaction of a producer that no coordinator or partition knows yet."""
        return [self._with_new_id(self._txn(at_us, [self._send(), self._send()]))]

    def _with_new_id(self, operation: Op) -> Op:
        """Return the transaction with an id that no other one has."""
        key = f"{self._prefix}-gone-{len(self._abandoned)}"
        self._abandoned.append(key)
        self._ids[key] = self._ids[operation.key]
        return operation | Op(key=key)

    def _rival(self, at_us: int) -> Operations:
        rng, pause_us = self._rng, self._pause_us()
        pause: TransactionStep = Pause(pause_us)
        if rng.chance(2, 3):
            own = self._txn(at_us, [self._send(), Flush(), pause, *rng.choice(([], [self._send()]))], "commit")
            rival = own | Op(steps=[self._send()])
        else:
            own = self._work(at_us, rng.choice(([pause], [SendPositions(), pause])), "commit")
            rival = own | Op(steps=[])
        # The rival is any other client. That of a worker, which has an `output` topic, is another worker.
        client = (own.client + 1 + rng.below(max(1, self._clients - 1))) % self._clients
        if rival.output:
            others = [worker for worker in self._workers if own.key != f"{self._prefix}-worker-{worker}"]
            client = rng.choice(others) % self._clients
        begin = Op(at_us=at_us + rng.between(1, pause_us + 10_000), client=client)
        init = begin | Op("init-transactions", key=own.key, timeout_us=own.timeout_us)
        return [own, init, rival | begin] if rng.chance(2, 3) else [own, init]

    def _zombie(self, at_us: int) -> Operations:
        rng, client = self._rng, self._config.client
        worker, other = rng.sample(self._workers, 2)
        how = "leave" if self._is_static or rng.chance(3, 4) else "crash"
        # The time in which the group gives the zombie's partitions to the other worker.
        away_us = 2 * client.heartbeat_interval_us + (client.session_timeout_us if how == "crash" else 0)
        if at_us + 2 * away_us >= self._times.heal_us:
            return self._transform(at_us)
        steps: list[TransactionStep] = [
            *rng.choice(([], [], [SendPositions()])),
            LoseGroup(how),
            Pause(away_us * 5 // 4),
        ]
        zombie = self._work(at_us, steps, "commit", worker)
        successor = self._work(at_us + away_us * rng.between(6, 10) // 10, None, "commit", other)
        if self._is_static:
            successor |= Op(instance=zombie.instance)
        return [*self._inputs(at_us, zombie.client), zombie, successor]

    def _outlived(self, at_us: int) -> Operations:
        pause_us = self._config.client.request_timeout_us // 3  # as long as a poll may take
        if at_us + 3 * pause_us >= self._times.heal_us:
            return self._plain(at_us)
        txn = self._txn(at_us, [Poll(), LoseGroup("leave"), Pause(pause_us)], "commit")
        deletion = Op("delete-group", at_us=at_us + pause_us, client=self._other(txn.client), group=_BRIEF_GROUP)
        return [txn | Op(group=_BRIEF_GROUP, instance=None), deletion]

    def _mixed(self, at_us: int) -> Operations:
        rng, pause_us = self._rng, self._pause_us()
        place = INPUT, rng.below(PARTITIONS)
        own = self._txn(at_us, [SendOffset(*place, next(self._offsets)), Pause(pause_us)]) | Op(group=MANUAL)
        other = Op(client=self._other(own.client), group=MANUAL)
        if rng.chance(1, 4):  # an earlier offset reaches its retention
            pause_us = min(own.timeout_us // 2, self._config.producer.request_timeout_us // 3)
            own |= Op(steps=[*own.steps[:-1], Pause(pause_us)])
            commit = Op("commit-offsets", at_us=at_us, client=own.client, group=MANUAL)
            return [commit | Op(offsets=[(*place, next(self._offsets))], retention_us=pause_us // 4 + 1), own]
        write: Op = rng.weighted(
            (
                (Op("commit-offsets", offsets=[(*place, next(self._offsets))]), 4),
                (Op("delete-offsets", partitions=[place]), 1),
                (Op("delete-group"), 1),
            )
        )
        read = Op("fetch-offsets", partitions=[place], require_stable=rng.chance(3, 4))
        return [
            own,
            other | write | Op(at_us=at_us + rng.between(1, pause_us + 5_000)),
            other | read | Op(at_us=at_us + pause_us + rng.between(5_000, 100_000)),
        ]

    def _denied(self, at_us: int) -> Operations:
        topic = TOPICS[2]  # the pipeline does not use it
        send = self._send(topic)
        if at_us + 500_000 >= self._times.heal_us:
            return self._plain(at_us)
        txn = self._txn(at_us, [send, Flush(), Pause(100_000), send], "commit")
        acl = Op(key=f"topic:{topic}", principal=f"User:client{txn.client}", operation="WRITE")
        denial = Op("create-acl", at_us=at_us + 40_000, client=self._other(txn.client)) | acl | Op(permission="DENY")
        allowed = denial | Op("delete-acl", at_us=at_us + 200_000, retry=True)
        return [txn, denial, allowed, txn | Op(steps=[Pause(150_000), send])]

    def _idle(self, at_us: int) -> Operations:
        return [self._txn(at_us, [self._send()], producer=self._producers[0], name="idle")]

    def _deleted(self, at_us: int) -> Operations:
        if self._has_doomed_topic or at_us + 500_000 >= self._times.heal_us:
            return self._plain(at_us)
        self._has_doomed_topic = True
        txn = self._txn(at_us, [self._send(DOOMED_TOPIC), self._send(), Flush(), Pause(100_000)])
        deleted_us = at_us + self._rng.between(20_000, 150_000)
        deletion = Op("delete-topic", at_us=deleted_us, client=self._other(txn.client), key=DOOMED_TOPIC)
        return [*topic_creations([DOOMED_TOPIC], self._times.faults_us // 2, self._factor, {}), txn, deletion]
