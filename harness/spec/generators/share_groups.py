"""Adds share groups to the workload of a simulated run.

The last client is alone in the group `auditors`, so that the group can be empty, and an administrator can move its
offsets. The others are `workers`. They read one or two of the usual topics, and `jobs`, which gets batches, grows, and
may be deleted and created again. Members accept, release, reject and renew records, hold them past their locks, close
and crash. Each seed chooses the groups' settings. After the faults, each group must be served again.
"""

from collections.abc import Iterator
from operator import attrgetter

from fencepost.harness.spec.generators.clients import Operations, new_topic, services_us
from fencepost.harness.spec.operations.kinds import OF_SHARE_GROUPS
from fencepost.harness.spec.timing import Phases
from fencepost.harness.spec.topics import TOPICS
from fencepost.histories.vocabulary import ACCEPT, READ_COMMITTED, REJECT, RELEASE, RENEW
from fencepost.histories.workload import Op
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.randomness import Stream

SHARE_GROUPS = WORKERS, AUDITORS = "workers", "auditors"
JOBS = "jobs"
_ANSWERS = ((ACCEPT, 10), (RELEASE, 4), (REJECT, 1), (RENEW, 1))
#: What a member does after a poll.
_NEXT = (("acknowledge", 22), ("poll", 10), ("outlast", 2), ("close", 2), ("crash", 1))
#: The values of a group's settings. None is the default.
_SETTINGS: dict[str, tuple[str | None, ...]] = {
    "share.auto.offset.reset": ("earliest", "earliest", None, None, "by_duration:PT1S"),
    "share.isolation.level": (READ_COMMITTED, READ_COMMITTED, None),
    "share.delivery.count.limit": ("2", "3", None, None),
}
_FROM_START = {"share.auto.offset.reset": ("earliest",)}
#: About so many polls of each member, and writes to `jobs`, fit between the first fault and the heal.
_POLLS, _WRITES = 40, 40
_MAX_RECORDS = (2, 5, 50)


class ShareOperations:
    """Generates the operations of the share groups.

    is_steady: for real brokers, whose loads of a group's state are not visible. Each group then starts at the earliest
    offset, `jobs` is not deleted, and a member keeps its max.poll.records, as a Java consumer must.
    """

    def __init__(
        self,
        rng: Stream,
        clients: int,
        replication_factor: int,
        config: KafkaConfig,
        times: Phases,
        is_steady: bool = False,
    ) -> None:
        self._is_steady = is_steady
        self._rng = rng
        self._clients = clients
        self._replication_factor = replication_factor
        self._config = config
        self._times = times
        self._span_us = max(_POLLS, times.heal_us - times.faults_us)
        self._topics = list(rng.shuffled(TOPICS[:2]))[: rng.between(1, 2)]

    def added_to(self, plain: Operations) -> Operations:
        """Return the workload with these operations, sorted by time."""
        begin_us = min((operation.at_us for operation in plain if operation.f == "create-topic"), default=0)
        added = [*self._settings(begin_us), *self._jobs(begin_us), *self._mistaken_names()]
        groups = [AUDITORS if 0 < client == self._clients - 1 else WORKERS for client in range(self._clients)]
        for client, group in enumerate(groups):
            added += self._member(client, group)
        final = Op(topics=self._topics, answers=[ACCEPT], max_records=500, final=True, quiet="service")
        if self._is_steady:
            # A Java consumer of the same queue would wait for these polls. The run drains each group by itself.
            added = list(map(self._of_java, added))
        else:
            for group, client in {group: client for client, group in enumerate(groups)}.items():
                added.append(Op("share-poll", at_us=services_us(self._times), client=client, group=group) | final)
        return sorted([*plain, *added], key=attrgetter("at_us"))

    def _of_java(self, operation: Op) -> Op:
        """Return an operation for Java's share consumer. A reset waits for the close before it."""
        if operation.f == "share-acknowledge" and self._rng.chance(1, 3):
            operation |= Op(asynchronous=True)
        return operation | Op(queue="share") if operation.f in OF_SHARE_GROUPS else operation

    def _settings(self, at_us: int) -> Iterator[Op]:
        for group in SHARE_GROUPS:
            for name, values in (_SETTINGS | _FROM_START if self._is_steady else _SETTINGS).items():
                if (value := self._rng.choice(values)) is not None:
                    setting = Op(key=group, name=name, value=value, retry=True)
                    yield Op("alter-group-config", at_us=at_us, client=self._clients - 1) | setting

    def _mistaken_names(self) -> Iterator[Op]:
        """Yield requests that take a share group for a consumer group, or name one that does not exist."""
        rng, times, topic = self._rng, self._times, self._topics[0]
        mistakes: Operations = [
            Op("delete-offsets", group=WORKERS, partitions=[(topic, 0)]),
            Op("alter-share-offsets", group="nobody", topic=topic, offset=None),
        ]
        for mistake in rng.sample(mistakes, rng.below(3)):
            yield Op(at_us=rng.between(times.faults_us, times.heal_us), client=rng.below(self._clients)) | mistake

    def _jobs(self, begin_us: int) -> Iterator[Op]:
        rng, partitions = self._rng, 1
        creation = new_topic(JOBS, 1, self._replication_factor, {}) | Op(retry=True)
        yield Op(at_us=begin_us, client=0) | creation
        grow_at, delete_at = rng.below(_WRITES), rng.below(2 * _WRITES)
        for step in range(_WRITES):
            at_us = self._times.faults_us + step * self._span_us // _WRITES
            if step == delete_at and not self._is_steady:
                partitions = 1
                yield Op("delete-topic", at_us=at_us, client=0, key=JOBS)
                yield Op(at_us=at_us, client=0) | creation
            elif step == grow_at:
                partitions = 2
                yield Op("create-partitions", at_us=at_us, client=0, key=JOBS, count=partitions)
            write = Op(topic=JOBS, partition=rng.below(partitions), acks=-1, idempotent=False)
            yield Op("produce", at_us=at_us, client=0) | write | Op(count=rng.choice((1, 3, 6)))

    def _member(self, client: int, group: str) -> Iterator[Op]:
        rng, pause_us = self._rng, self._span_us // _POLLS
        at_us, carried = self._times.faults_us * 2 // 3, Op()
        own = TOPICS[2:] if rng.chance(1, 4) else ()  # ACLs come and go on that topic
        poll = Op(group=group, topics=[*self._topics, JOBS, *own], strict=rng.chance(1, 3))
        sizes = [rng.choice(_MAX_RECORDS)] if self._is_steady else _MAX_RECORDS
        while at_us < self._times.heal_us:
            yield Op("share-poll", at_us=at_us, client=client) | poll | carried | Op(max_records=rng.choice(sizes))
            step = rng.weighted(_NEXT)
            carried = Op()
            answers = [rng.weighted(_ANSWERS) for _ in range(rng.between(1, 3))]
            at_us += rng.between(1, pause_us) + (self._config.group_share_lock_us if step == "outlast" else 0)
            if at_us >= self._times.heal_us:
                return
            if step == "poll":
                carried = Op(answers=[ACCEPT if how == RENEW else how for how in answers])
            elif step in ("close", "crash"):
                yield Op("share-close", at_us=at_us, client=client, group=group, crash=step == "crash")
                if group == AUDITORS or rng.chance(1, 8):
                    change = Op(topic=self._topics[0], offset=rng.choice((0, 1, 4, None, None)))
                    yield Op("alter-share-offsets", at_us=at_us, client=client, group=group) | change
            else:
                yield Op("share-acknowledge", at_us=at_us, client=client, group=group, answers=answers)
            at_us += rng.between(1, pause_us)
