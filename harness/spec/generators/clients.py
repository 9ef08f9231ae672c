"""Generate the operations of the clients from the seed.

By default 6 clients share 20 operations per second on 3 topics with 2 partitions each. More clients make proportionally
more. Client 0 creates the topics. Clients 0 to 2 form one consumer group. In the other group, 3 and 4 are static
members and 5 is dynamic. All clients produce, mostly with acks=all, read committed offsets and do some administration.

Situations that matter for safety but are rare under normal load are generated as episodes of several operations:

- *slow consumer*: it polls, is busy past its session timeout, and commits with its old generation.
- *restart*: a consumer leaves or crashes and polls again, while the other members commit.
- *take-over*: a second consumer joins with the same static instance id, and the first one commits.
- *topic*: an extra topic is created, written to, deleted, and often created again at once.
- *denial*: an ACL that denies a client's operation is created or deleted.

Some requests are invalid on purpose (`invalid_requests`).

One or two partitions are idle from some time before the heal until late in the recovery period. This exposes damage
that the next write would repair. If the load varies by seed, these partitions are also idle most of the time before
that, and the clients start 5 to 40 operations per second. In half of those seeds, idempotent producers often have
several batches in flight, so the leader can change between two batches.

The heal ends all faults. The load goes on at half the rate, without reassignments, and all denials are deleted. Late
in the recovery period the load ends and every service is tested once: a consumer of each group leaves, rejoins, polls
and commits; a topic and an ACL are created; a setting is changed; and a producer with retries writes to each partition.
The final reads end the run. These tests start early if the cluster has recovered (`brought_forward`). An operation's
field `quiet` says whether it is "load" or a "service" test. Its field `pause_us` limits the idle time before it then.
"""

from collections.abc import Mapping, Sequence
from functools import partial
from itertools import chain, pairwise
from operator import attrgetter

from fencepost.harness.spec.generators.invalid_requests import generate_invalid_requests
from fencepost.harness.spec.timing import Phases
from fencepost.harness.spec.topics import EXTRA_TOPICS, PARTITIONS, TOPICS
from fencepost.histories.partition_names import topic_of
from fencepost.histories.workload import Op
from fencepost.model.configuration.modelled import ClientConfig, KafkaConfig
from fencepost.model.configuration.shape import Shape
from fencepost.model.kernel.randomness import Stream
from fencepost.model.metadata.records import CLUSTER_NAME

#: Created after the heal, to test that topic creation works.
LATE_TOPIC = "afterwards"
#: Operations per second of up to `_SHARING` clients together: the default, and (rate, weight) if the load varies.
_LOAD, _LOADS = 20, ((5, 1), (10, 2), (20, 4), (40, 1))
_SHARING = 6
#: The range of an idle partition's cycle. The partition is written to for a fifth of each cycle.
_IDLE_CYCLE_US = (5_000_000, 12_000_000)
#: Topics are created after this many tenths of the warm-up. The brokers have registered by then in every profile.
_CREATE_AT = 3
_ROUND_US = 100_000
#: The work that one service test causes ends within this time in a healthy cluster.
_SHORTEST_PAUSE_US = 300_000

GROUPS = ("billing", "reporting")
#: The resources for denials. They first get an ALLOW for all, because a resource with any ACL is closed by default.
_ACL_RESOURCES = ("topic:clicks", "group:reporting")
#: If allow.everyone.if.no.acl.found is false, the administrator first allows everything on these resources.
EVERYTHING = ("topic:*", "group:*", f"cluster:{CLUSTER_NAME}")
_RECOVERY_MIX = (
    ("produce", 42),
    ("poll", 26),
    ("commit-offsets", 13),
    ("fetch-offsets", 6),
    ("describe-config", 2),
    ("describe-topics", 2),
)
_MIX = (
    *_RECOVERY_MIX,
    ("subscribe", 1),
    ("alter-config", 1),
    ("elect-leader", 1),
    ("reassign", 1),
    ("slow consumer", 1),
    ("restart", 1),
    ("take-over", 1),
    ("topic", 2),
    ("denial", 1),
)
_ACKS = ((-1, 8), (1, 1), (0, 1))
#: The purpose of an operation in the recovery period.
_RECOVERY_LOAD, _SERVICE = Op(quiet="load"), Op(quiet="service")
_time = attrgetter("at_us")

Operations = list[Op]


def one_write(at_us: int, client: int, topic: str, partition: int) -> Op:
    """Return the idempotent write of one record."""
    return Op(
        "produce", at_us=at_us, client=client, topic=topic, partition=partition, count=1, acks=-1, idempotent=True
    )


def allow_all(at_us: int, resource: str) -> Op:
    """Return the operation in which client 0 opens a resource to everyone. It is retried until it succeeds."""
    acl = Op(key=resource, principal="User:*", operation="ALL", permission="ALLOW")
    return Op("create-acl", at_us=at_us, client=0) | acl | Op(retry=True)


def new_topic(topic: str, partitions: int, replication_factor: int, configs: Mapping[str, str]) -> Op:
    """Return a topic's creation, without a time and a client."""
    size = Op(partition_count=partitions, replication_factor=replication_factor)
    return Op("create-topic", key=topic) | size | Op(configs=dict(configs))


def generate_workload(
    rng: Stream,
    shape: Shape,
    config: KafkaConfig,
    client: ClientConfig,
    times: Phases,
    topic_config: Mapping[str, str],
    varies: bool = False,
) -> Operations:
    """Return the operations of all clients, sorted by time. With `varies`, the load differs from seed to seed."""
    generator = _WorkloadGenerator(rng, shape, config, client, times, topic_config, varies)
    operations = generator.preparations(times.faults_us * _CREATE_AT // 10)
    load = rng.weighted(_LOADS) if varies else _LOAD
    mean_us = 1_000_000 * _SHARING // (load * max(_SHARING, shape.clients))
    at_us = times.faults_us * 6 // 10  # the load starts in the warm-up, which ends at `faults_us`
    are_denials_deleted = False
    end_us = services_us(times)
    while at_us < end_us:
        quiet = at_us >= times.heal_us
        if quiet and not are_denials_deleted:
            operations += generator.denial_deletions(at_us)
            are_denials_deleted = True
        generated = generator.recovery_operation(at_us) if quiet else generator.operations(at_us)
        operations += generated
        for _ in generated:
            at_us += (1 + rng.below(2 * mean_us)) * (2 if quiet else 1)
    operations += generate_invalid_requests(
        rng, TOPICS, shape.broker_ids(), shape.clients, times.faults_us, times.heal_us
    )
    operations += late_services(shape.clients, client, times, config.replica_fetch_wait_max_us)
    operations += _soon(late_writes(TOPICS, shape.clients, times), client.heartbeat_interval_us)
    operations.sort(key=_time)
    if varies and rng.chance(1, 2):
        operations = [_pipelined(rng, operation, client, times) for operation in operations]
    return operations + _soon(final_reads(TOPICS, EXTRA_TOPICS, shape.clients, times), client.heartbeat_interval_us)


def _soon(tests: Operations, pause_us: int) -> Operations:
    """Return the service tests so that, in a recovered cluster, they wait only `pause_us` after the previous ones."""
    return [test | Op(pause_us=max(pause_us, _SHORTEST_PAUSE_US)) for test in tests]


def sent_as_configured(operations: Operations, producer: ClientConfig) -> Operations:
    """Return the operations with the producer's acks, idempotence and retries applied to every produce."""
    how = Op(acks=producer.required_acks, idempotent=producer.enable_idempotence)
    if producer.retries and producer.required_acks and not producer.enable_idempotence:
        how |= Op(retries=True)
    return [operation | how if operation.f == "produce" else operation for operation in operations]


def keeping_placement(
    operations: Operations, shape: Shape, assignments: Mapping[str, Sequence[Sequence[int]]]
) -> Operations:
    """Return the operations with reassignments spread over the racks, and without those of pinned topics."""
    racks = shape.node_racks()
    if not racks and not assignments:
        return operations
    kept = []
    for operation in operations:
        wanted = operation.replicas if operation.f == "reassign" else []
        if not wanted or len(set(wanted) & set(shape.broker_ids())) < len(wanted):
            kept.append(operation)  # also the requests that are invalid on purpose
        elif topic_of(operation.key) not in assignments:
            # Take the first broker of each rack, then the second of each, and so on. The wanted ones come first.
            brokers = list(dict.fromkeys([*wanted, *shape.broker_ids()]))
            names = [racks.get(broker) for broker in brokers]
            place_in_rack = {broker: names[:position].count(names[position]) for position, broker in enumerate(brokers)}
            kept.append(operation | Op(replicas=sorted(brokers, key=place_in_rack.__getitem__)[: len(wanted)]))
    return kept


def topic_creations(
    topics: Sequence[str], at_us: int, replication_factor: int, topic_config: Mapping[str, str]
) -> Operations:
    """Return operations in which client 0 creates the topics. It retries each until the topic exists."""
    creations = (new_topic(topic, PARTITIONS, replication_factor, topic_config) for topic in topics)
    return [
        Op(at_us=at_us + position, client=0) | creation | Op(retry=True) for position, creation in enumerate(creations)
    ]


def late_writes(topics: Sequence[str], clients: int, times: Phases) -> Operations:
    """Return one write to every partition, late in the recovery period. A healthy cluster must acknowledge them."""
    at_us = times.heal_us + (times.final_us - times.heal_us) * 3 // 4
    return [
        one_write(at_us, position % clients, *partition) | _SERVICE
        for position, partition in enumerate(partitions_of(topics))
    ]


def services_us(times: Phases) -> int:
    """Return the time of the operations that test recovery, if the cluster has not been seen to recover earlier."""
    return times.heal_us + (times.final_us - times.heal_us) * 5 // 8


def without_load(remaining: Sequence[Op], stale_us: int) -> Operations:
    """Return the operations that remain when the load ends.

    A client that was blocked may still have operations due before `stale_us`. Of those, only the ones with `retry`
    stay.
    """
    return [
        operation
        for operation in remaining
        if operation.quiet != "load" and (operation.at_us >= stale_us or operation.retry)
    ]


def late_services(clients: int, config: ClientConfig, times: Phases, unseen_us: int) -> Operations:
    """Return the tests of groups and administration in the second half of the recovery period.

    A rebalance completes when every member has learned of it by a heartbeat and has polled. The second round of polls
    covers a member that rejoined late because its client was busy. It also covers records that a new leader exposes
    only after its followers have fetched, which can take `unseen_us`.
    """
    recovery_period_us = times.final_us - times.heal_us
    join_us, commit_us, topic = services_us(times), times.heal_us + recovery_period_us * 7 // 8, LATE_TOPIC
    apart_us = min(max(config.heartbeat_interval_us, unseen_us), recovery_period_us // 20)
    polled_us = [place * apart_us for place in range(3)]
    members = {membership(client).group: client for client in range(clients)}
    polls = [Op("poll", client=client) | membership(client) for client in range(clients)]
    # These ask only once. One retriable error proves nothing, so each is tried several times.
    first = Op(topic=TOPICS[0], partition=0)
    probes = [Op("list-offsets") | first, Op("delete-records", offset=0) | first, Op("describe-config", key=TOPICS[0])]
    probed_us = [join_us, join_us + 2 * config.heartbeat_interval_us, *(commit_us + after_us for after_us in polled_us)]
    # The late topic has one replica, so an election moves no leader. Only the first growth adds a partition.
    changes = [
        Op("elect-leader", key=f"{topic}-0", election_type="preferred"),
        Op("create-partitions", key=topic, count=2),
    ]
    services: Operations = [
        *(
            Op("subscribe", at_us=join_us, client=client, restart="leave") | membership(client)
            for client in members.values()
        ),
        *(Op(at_us=join_us + 2 * config.heartbeat_interval_us) | poll for poll in polls),
        *_soon([Op(at_us=commit_us + after_us) | poll for after_us in polled_us for poll in polls], apart_us),
        Op(at_us=join_us, client=0) | new_topic(topic, 1, 1, {}) | Op(retry=True),
        Op("alter-config", at_us=join_us + 1, client=0, key=topic, name="retention.ms", value="86400000", retry=True),
        allow_all(join_us + 2, f"topic:{topic}"),
        *(Op(at_us=at_us, client=0) | change for at_us in (join_us + 3, *probed_us[1:]) for change in changes),
        *(
            Op("commit-offsets", at_us=commit_us + polled_us[2] + 1, client=client) | membership(client)
            for client in members.values()
        ),
        *(
            Op(at_us=at_us, client=(-1 - place) % clients) | probe
            for at_us in probed_us
            for place, probe in enumerate(probes)
        ),
    ]
    return [operation | _SERVICE for operation in services]


def final_reads(topics: Sequence[str], extra_topics: Sequence[str], clients: int, times: Phases) -> Operations:
    """Return one read of every partition and of every group's offsets, then of the extra topics."""
    groups = [Op("final-offsets", group=group, partitions=partitions_of(topics)) for group in GROUPS]
    reads: Operations = [
        *(Op("final-read", topic=topic, partition=index) for topic, index in partitions_of(topics)),
        *groups,
        *(Op("final-read", topic=topic, partition=index) for topic, index in partitions_of(extra_topics)),
    ]
    return [
        Op(at_us=times.final_us, client=position % clients) | read | _SERVICE for position, read in enumerate(reads)
    ]


def brought_forward(remaining: Sequence[Operations], now_us: int, pause_us: int) -> list[Operations]:
    """Return the operations with the service tests moved to start now, because the cluster has recovered.

    remaining: the operations of each client, sorted by time.
    pause_us: the longest gap between two service tests. A test's own `pause_us` shortens the gap before it.
    """
    pauses_us: dict[int, int] = {}
    for test in chain.from_iterable(remaining):
        if test.quiet == "service" and test.at_us > now_us:
            pauses_us[test.at_us] = min(
                pauses_us.get(test.at_us, pause_us), pause_us if test.pause_us is None else test.pause_us
            )
    times = sorted(pauses_us)
    sooner, due_us = {}, now_us
    for before_us, time_us in pairwise([*times[:1], *times]):
        due_us += min(time_us - before_us, pauses_us[time_us])
        if time_us - before_us > pauses_us[time_us]:
            due_us -= due_us % _ROUND_US  # a round time is easier to read
        sooner[time_us] = due_us
    return [
        sorted(
            (
                operation | Op(at_us=sooner[operation.at_us])
                if operation.quiet == "service" and operation.at_us > now_us
                else operation
                for operation in operations
            ),
            key=_time,
        )
        for operations in remaining
    ]


class _WorkloadGenerator:
    def __init__(
        self,
        rng: Stream,
        shape: Shape,
        config: KafkaConfig,
        client: ClientConfig,
        times: Phases,
        topic_config: Mapping[str, str],
        varies: bool,
    ) -> None:
        self._rng = rng
        self._shape = shape
        self._session_us = client.session_timeout_us
        self._times = times
        self._factor = min(config.default_replication_factor, shape.brokers)
        self._topic_config = dict(topic_config)
        closed = config.authorizer_class_name and not config.allow_everyone_if_no_acl_found
        self._opened = (*EVERYTHING, *_ACL_RESOURCES) if closed else _ACL_RESOURCES
        # Seeds differ in the size of their batches and in their use of idempotence.
        self._idempotent_halves = rng.choice((0, 1, 2))  # none, half or all of the writes with acks=all
        self._largest_batch = rng.choice((1, 1, 3))
        self._settings = 0
        begin_us = rng.between(times.faults_us, times.heal_us)
        idle = rng.sample(partitions_of(TOPICS), rng.between(1, 2))
        self._idle = {(topic, index): rng.between(*_IDLE_CYCLE_US) if varies else 0 for topic, index in idle}
        self._idle_from_us = begin_us
        self._partitions = partitions_of(TOPICS)
        #: The number of partitions of each extra topic that should exist.
        self._extra: dict[str, int] = {}
        self._denials: Operations = []  # the DENY ACLs that are in force
        self._denied: Operations = []  # all that were ever created

    # --- the warm-up and the heal ---------------------------------------------------------------------------------

    def preparations(self, at_us: int) -> Operations:
        """Return the creation of the topics, then of the ACLs that allow access. Each is retried until it succeeds."""
        creations = topic_creations(TOPICS, at_us, self._factor, self._topic_config)
        creations += [allow_all(at_us + len(TOPICS) + position, key) for position, key in enumerate(self._opened)]
        return [creation | Op(repeat_until_us=services_us(self._times)) for creation in creations]

    def denial_deletions(self, at_us: int) -> Operations:
        """Return the deletion of every DENY ACL, even of one deleted before, because that deletion may have failed."""
        denials, self._denied = self._denied, []
        return [denial | Op("delete-acl", at_us=at_us, client=0, retry=True) for denial in denials]

    # --- single operations ----------------------------------------------------------------------------------------

    def recovery_operation(self, at_us: int) -> Operations:
        """Return one operation of the recovery period."""
        return [self._single(self._rng.weighted(_RECOVERY_MIX), self._any_client(), at_us) | _RECOVERY_LOAD]

    def operations(self, at_us: int) -> Operations:
        """Return one operation, or an episode of several."""
        f, client = self._rng.weighted(_MIX), self._any_client()
        if f == "slow consumer":
            return self._slow_consumer(client, at_us)
        if f == "restart":
            return self._restart(client, at_us)
        if f == "take-over":
            return self._take_over(client, at_us)
        if f == "topic":
            return self._topic(client, at_us)
        if f == "denial":
            return self._denial(client, at_us)
        return [self._single(f, client, at_us)]

    def _any_client(self) -> int:
        return self._rng.below(self._shape.clients)

    def _single(self, f: str, client: int, at_us: int) -> Op:
        rng = self._rng
        operation = Op(f, at_us=at_us, client=client)
        if f == "produce":
            return operation | self._produce(*rng.choice(self._active_partitions(at_us)))
        if f in ("poll", "commit-offsets", "subscribe"):
            return operation | membership(client)
        if f == "fetch-offsets":
            group, is_stable = rng.choice(GROUPS), rng.chance(5, 6)
            return operation | Op(group=group, partitions=partitions_of(TOPICS), require_stable=is_stable)
        if f == "describe-config":
            return operation | Op(key=rng.choice(TOPICS))
        if f == "alter-config":
            self._settings += 1
            setting = Op(name="retention.ms", value=str(86_400_000 + self._settings))
            return operation | Op(key=rng.choice(TOPICS)) | setting
        partition = f"{rng.choice(TOPICS)}-{rng.below(PARTITIONS)}"
        if f == "elect-leader":
            return operation | Op(key=partition, election_type="preferred")
        if f == "reassign":
            return operation | Op(key=partition, replicas=rng.sample(self._shape.broker_ids(), self._factor))
        return operation

    def _active_partitions(self, at_us: int) -> list[tuple[str, int]]:
        active = list(self._partitions)
        for partition, cycle_us in self._idle.items():
            if at_us >= self._idle_from_us or (cycle_us > 0 and at_us % cycle_us > cycle_us // 5):
                active.remove(partition)
        return active

    def _produce(self, topic: str, partition: int) -> Op:
        rng = self._rng
        acks = rng.weighted(_ACKS)
        return Op(
            topic=topic,
            partition=partition,
            count=rng.between(1, self._largest_batch),
            acks=acks,
            idempotent=acks == -1 and rng.below(2) < self._idempotent_halves,
        )

    # --- episodes -------------------------------------------------------------------------------------------------

    def _slow_consumer(self, client: int, at_us: int) -> Operations:
        busy_us = self._session_us * self._rng.between(11, 18) // 10
        poll = self._single("poll", client, at_us)
        if at_us + busy_us < self._times.heal_us:
            poll |= Op(busy_us=busy_us)
        return [poll, self._single("commit-offsets", client, at_us + 1)]

    def _restart(self, client: int, at_us: int) -> Operations:
        poll = self._single("poll", client, at_us) | Op(restart=self._rng.choice(("leave", "crash")))
        others = [other for other in self._members_of(poll.group) if other != client]
        times_us = [at_us + self._rng.between(1, self._session_us // 5) for _ in others]
        return [poll, *map(partial(self._single, "commit-offsets"), others, times_us, strict=False)]

    def _take_over(self, client: int, at_us: int) -> Operations:
        owners = [other for other in range(self._shape.clients) if membership(other).instance and other != client]
        if not owners:
            return [self._single("poll", client, at_us)]
        owner = self._rng.choice(owners)
        poll = Op("poll", at_us=at_us, client=client) | membership(owner)
        commit_us = at_us + self._rng.between(1, self._session_us // 5)
        return [
            poll,
            self._single("commit-offsets", owner, commit_us),
            poll | Op("commit-offsets", at_us=commit_us),
        ]

    def _members_of(self, group: str) -> list[int]:
        return [client for client in range(self._shape.clients) if membership(client).group == group]

    def _topic(self, client: int, at_us: int) -> Operations:
        rng = self._rng
        topic = rng.choice(EXTRA_TOPICS)
        operations: Operations = []
        if self._extra.pop(topic, 0):
            operations.append(Op("delete-topic", at_us=at_us, client=client, key=topic))
            if rng.chance(1, 3):
                return operations
            at_us += rng.between(1, 200_000)
        partitions = self._extra[topic] = rng.between(1, PARTITIONS)
        operations.append(Op(at_us=at_us, client=self._any_client()) | new_topic(topic, partitions, self._factor, {}))
        for _ in range(rng.between(1, 3)):
            at_us += rng.between(20_000, 400_000)
            if at_us < self._times.heal_us:
                writer = self._any_client()
                operations.append(
                    Op("produce", at_us=at_us, client=writer) | self._produce(topic, rng.below(partitions))
                )
        return operations

    def _denial(self, client: int, at_us: int) -> Operations:
        rng = self._rng
        if self._denials and rng.chance(2, 3):
            denial = self._denials.pop(rng.below(len(self._denials)))
            return [denial | Op("delete-acl", at_us=at_us, client=self._any_client())]
        key = rng.weighted(tuple(zip(_ACL_RESOURCES, (3, 1), strict=True)))
        principal = rng.choice(self._members_of(GROUPS[1]) or [client]) if key == _ACL_RESOURCES[1] else client
        denial = Op(
            "create-acl",
            at_us=at_us,
            client=self._any_client(),
            key=key,
            principal=f"User:client{principal}",
            operation=rng.choice(("READ", "WRITE", "ALL")),
            permission="DENY",
        )
        self._denials.append(denial)
        self._denied.append(denial)
        denied = self._single("commit-offsets" if key == _ACL_RESOURCES[1] else "produce", principal, at_us)
        if key == _ACL_RESOURCES[0]:
            denied |= Op(topic="clicks")
        return [denial, denied | Op(at_us=at_us + rng.between(1, 20_000))]


def _pipelined(rng: Stream, operation: Op, client: ClientConfig, times: Phases) -> Op:
    """Return the operation. Half of the idempotent produces before the heal get several batches in flight."""
    if not operation.idempotent or operation.at_us >= times.heal_us or rng.chance(1, 2):
        return operation
    linger_us = rng.choice((0, client.request_timeout_us // 60, client.request_timeout_us // 15))
    return operation | Op(batches=rng.between(2, 5), linger_us=linger_us)


def partitions_of(topics: Sequence[str]) -> list[tuple[str, int]]:
    """Return (topic, index) for each partition of the topics."""
    return [(topic, index) for topic in topics for index in range(PARTITIONS)]


def membership(client: int) -> Op:
    """Return the group, the topics and the static instance id of a client's consumer."""
    if client % 6 < 3:
        return Op(group=GROUPS[0], topics=list(TOPICS), instance=None)
    if client % 6 < 5:
        return Op(group=GROUPS[1], topics=list(TOPICS), instance=f"instance-{client}")
    return Op(group=GROUPS[1], topics=list(TOPICS), instance=None)
