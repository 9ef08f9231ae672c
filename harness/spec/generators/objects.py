"""For each kind of Kafka object, generates any operation of `operations.kinds` that acts on it, with any arguments.

The operations know nothing of the object's state, so the cluster must refuse many of them. Each method returns one of
every kind, without a time and a client; `contention` picks from those. A value is made from `unique`, so that a read
shows which write it is from.

Only an extra topic gets arguments with which it may be unavailable, and only `EMPTY_TOPIC` those with which it could
lose records, such as a single replica. The other partitions keep what the run is to test.
"""

from fencepost.harness.spec.generators.clients import GROUPS, Operations, new_topic, partitions_of
from fencepost.harness.spec.generators.life_cycles import GROUP_WITH_MEMBERS, NAME
from fencepost.harness.spec.operations.kinds import ACL_OPERATIONS
from fencepost.harness.spec.topics import PARTITIONS, TOPICS
from fencepost.histories.partition_names import index_of, topic_of
from fencepost.histories.transaction_steps import Flush, Pause, Send, SendOffset
from fencepost.histories.workload import Op
from fencepost.model.client.log_reader import TIMESTAMPS
from fencepost.model.client.operation import READ_COMMITTED
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.configuration.modelled import CLIENT_ASSIGNORS
from fencepost.model.configuration.shape import Shape
from fencepost.model.controller.client_control import QUOTAS
from fencepost.model.kernel.randomness import Stream
from fencepost.model.metadata.records import SCRAM_MECHANISMS
from fencepost.model.protocol.consumer_group import CLASSIC, CONSUMER

#: A transactional id that several clients use, and that no other operation needs.
SHARED_ID = "shared"
#: A topic to which nobody writes.
EMPTY_TOPIC = "empty"
#: Far longer than any run.
_DAY_MS = 86_400_000


class Objects:
    """Generates random operations on the topics, groups, ACLs and other objects of one cluster."""

    def __init__(self, rng: Stream, shape: Shape, config: EffectiveConfig) -> None:
        self._rng, self._shape, self._config = rng, shape, config

    def partition(self, name: str, unique: int) -> Operations:
        """Operations on a partition of the usual topics, or of an internal one."""
        moves = self._moves(name, min(self._config.kafka.default_replication_factor, self._shape.brokers))
        return moves + self._records(topic_of(name), index_of(name), unique) if topic_of(name) in TOPICS else moves

    def topic(self, name: str, unique: int) -> Operations:
        """Operations on an extra topic and its partitions."""
        rng = self._rng
        index = rng.weighted(((0, 3), (1, 1)))
        setting, value = rng.choice(self._settings(name, unique))
        return [
            *(self.creation(name, unique), Op("delete-topic", key=name)) * 2,
            Op("create-partitions", key=name, count=PARTITIONS),
            Op("alter-config", key=name, name=setting, value=rng.choice((value, value, None))),
            rng.choice((Op("describe-config", key=name), Op("describe-topics"))),
            Op("elect-leader", key=f"{name}-{index}", election_type="unclean"),
            *self._moves(f"{name}-{index}", _fewest_replicas(name)),
            *rng.sample(self._records(name, index, unique), 0 if name == EMPTY_TOPIC else 3),
        ]

    def creation(self, name: str, unique: int) -> Op:
        """The creation of an extra topic: with Kafka's defaults, with a size, or with each partition's replicas."""
        rng = self._rng
        partitions, factor = rng.between(1, PARTITIONS), len(self._replicas(_fewest_replicas(name)))
        configs = dict(rng.sample(self._settings(name, unique), rng.below(3)))
        if rng.chance(1, 3):
            assignments = [rng.sample(self._shape.broker_ids(), factor) for _ in range(partitions)]
            return new_topic(name, -1, -1, configs) | Op(assignments=assignments)
        return new_topic(name, rng.choice((partitions, -1)), rng.choice((factor, -1)), configs)

    def _settings(self, topic: str, unique: int) -> list[tuple[str, str]]:
        rng = self._rng
        return [
            ("retention.ms", str(_DAY_MS + unique)),
            ("min.insync.replicas", str(rng.between(2, 3))),
            ("unclean.leader.election.enable", "true" if topic == EMPTY_TOPIC else "false"),
            ("cleanup.policy", "delete"),
            ("min.cleanable.dirty.ratio", f"0.{unique}"),
            ("flush.messages", str(rng.between(1, 4))),
            ("flush.ms", str(rng.between(0, 1000))),
            ("segment.ms", str(rng.between(1, 1000))),
        ]

    def _moves(self, partition: str, least: int) -> Operations:
        """Two reassignments to any number of brokers from `least` on, a cancellation, and an election."""
        targets = self._replicas(least), self._replicas(least), None
        return [
            *(Op("reassign", key=partition, replicas=replicas) for replicas in targets),
            Op("elect-leader", key=partition, election_type="preferred"),
        ]

    def _replicas(self, least: int) -> list[int]:
        rng, brokers = self._rng, self._shape.broker_ids()
        return rng.sample(brokers, rng.choice((least, rng.between(min(least, len(brokers)), len(brokers)))))

    def _records(self, topic: str, index: int, unique: int) -> Operations:
        rng, place = self._rng, Op(topic=topic, partition=index)
        write = Op("produce") | place | Op(count=rng.between(1, 4), acks=-1, idempotent=True)
        read = Op("list-offsets") | place | Op(isolation_level=rng.choice((READ_COMMITTED, "read_uncommitted")))
        ways: Operations = [Op(), Op(batches=rng.between(2, 5)), Op(restart=rng.choice(("close", "bump")))]
        return [
            write | rng.choice(ways),
            write | Op(idempotent=False),
            write | Op(idempotent=False, acks=rng.choice((0, 1))),
            read,
            rng.choice(
                [*(read | Op(timestamp=timestamp) for timestamp in TIMESTAMPS), read | Op(ago_us=rng.below(unique))]
            ),
            Op("delete-records") | place | Op(offset=rng.choice((-1, rng.below(4), rng.below(16)))),
        ]

    def group(self, name: str, unique: int) -> Operations:
        """An administrator's operations on a group. One that the usual consumers do not use also gets members."""
        rng, group = self._rng, Op(group=name)
        partitions = partitions_of([rng.choice((TOPICS[2], NAME))])[: rng.between(1, PARTITIONS)]
        protocol = rng.choice((CLASSIC, self._config.client.group_protocol.lower()))
        operations: Operations = [
            Op("describe-group") | group | Op(protocol=protocol),
            Op("list-groups"),
            Op("fetch-offsets") | group | Op(partitions=partitions, require_stable=rng.chance(1, 2)),
            Op("delete-offsets") | group | Op(partitions=partitions),
            Op("delete-group") | group,
        ]
        commit = Op("commit-offsets") | group | Op(offsets=[(*partition, unique) for partition in partitions])
        operations.append(commit | Op(generation=rng.below(4)))
        if name in GROUPS:
            return operations
        operations += [commit, commit | Op(retention_us=rng.between(1000, 1_000_000))]
        return operations + self._membership(protocol) * 2 if name == GROUP_WITH_MEMBERS else operations

    def _membership(self, protocol: str) -> Operations:
        rng, config = self._rng, self._config
        member: Op = Op(
            group=GROUP_WITH_MEMBERS,
            second_consumer=True,
            topics=sorted(rng.sample(TOPICS, rng.between(1, 2))),
            instance=rng.choice((None, None, SHARED_ID)),
        )
        if config.client.configures_groups and rng.chance(1, 2):
            assignors = config.kafka.group_consumer_assignor_names if protocol == CONSUMER else CLIENT_ASSIGNORS
            member |= Op(protocol=protocol, assignor=rng.choice(assignors))
        return [
            Op("subscribe") | member | rng.choice((Op(), Op(restart="leave"), Op(restart="crash"))),
            Op("poll") | member,
            Op("commit-offsets") | member,
            Op("unsubscribe") | member | Op(keep=rng.chance(1, 2)),
        ]

    def acls(self, resource: str, unique: int) -> Operations:
        """Return changes and reads of a resource's ACLs, and a request that they allow or deny.

        Only a few different ACLs are likely, so that changes collide.
        """
        rng = self._rng
        acl = Op(
            key=resource,
            principal=rng.choice(("User:*", "User:*", f"User:client{rng.below(self._shape.clients)}")),
            operation=rng.choice(("ALL", "ALL", rng.choice(ACL_OPERATIONS))),
            permission=rng.choice(("ALLOW", "ALLOW", "DENY")),
        )
        kind, _, name = resource.partition(":")
        change = Op("alter-config", key=name, name="retention.ms", value=str(_DAY_MS + unique))
        return [
            Op("create-acl") | acl,
            Op("delete-acl") | acl,
            Op("describe-acls", key=resource),
            *([change | Op(as_client=True)] if kind == "topic" else ()),
        ]

    def entity(self, key: str, unique: int) -> Operations:
        """Changes and reads of quotas and credentials. Only a named user may have credentials."""
        change = Op("alter-client", key=key, name=self._rng.choice((*QUOTAS[:2], *SCRAM_MECHANISMS)))
        return [change | Op(value=str(unique)), change | Op(value=None), Op("describe-client", key=key)]

    def transactional_id(self, key: str, unique: int) -> Operations:
        """Return operations of producers that fence each other, and an ACL that denies their id or group to all."""
        rng = self._rng
        timeout_us = self._config.producer.transaction_timeout_us // rng.choice((6, 6, 60))
        producer = Op(key=key, timeout_us=max(1000, timeout_us))
        send = Send(TOPICS[2], rng.below(PARTITIONS))
        offsets = SendOffset(TOPICS[2], rng.below(PARTITIONS), unique)
        steps = [rng.choice((send, send, Flush(), Pause(rng.between(1, 20_000)))) for _ in range(rng.below(4))]
        txn = Op("txn") | producer | Op(steps=steps)
        resource, operation = rng.choice(((f"transactional-id:{key}", "WRITE"), (f"group:{NAME}", "READ")))
        denial = Op(key=resource, principal="User:*", operation=operation, permission="DENY")
        too_long_us = self._config.kafka.transaction_max_timeout_us + 1000
        return [
            Op("init-transactions") | producer | rng.weighted(((Op(), 5), (Op(timeout_us=too_long_us), 1))),
            *[Op("init-transactions") | producer | Op(bump=True)] * 2,
            *(txn | Op(end=end) for end in ("commit", "abort", "crash")),
            txn | Op(steps=[*steps, offsets], group=NAME),
            txn | Op(steps=[send, Pause(rng.between(1, 100_000)), offsets], group=NAME),
            *(Op(f) | denial for f in ("create-acl", "delete-acl")),
        ]

    def beside(self, work: Op, unique: int) -> Operations:
        """Return operations on an object of an open reassignment or transaction.

        Most of those beside a transaction are of another transactional id, and may end before or after it.
        """
        if work.f == "reassign":
            return self.partition(work.key, unique)
        rng = self._rng
        offsets = [step for step in work.steps if isinstance(step, SendOffset)]
        sends = [step for step in work.steps if isinstance(step, Send) and step.topic in TOPICS]
        step: Send | SendOffset
        if offsets:
            place = offsets[0].topic, offsets[0].partition
            step, group = SendOffset(*place, unique), Op(group=work.group)
            plain = [
                Op("commit-offsets", offsets=[(*place, unique)]),
                Op("delete-offsets", partitions=[place]),
                Op("fetch-offsets", partitions=[place], require_stable=rng.chance(1, 2)),
            ]
        elif sends:
            step, group = Send(sends[0].topic, sends[0].partition), Op()
            plain = self._records(step.topic, step.partition, unique)
        else:
            return [Op("init-transactions") | work.only("key", "timeout_us")]
        second = Op("txn", key=f"{SHARED_ID}-{rng.below(2)}", timeout_us=work.timeout_us)
        second |= Op(steps=[step, Pause(rng.between(1, rng.choice((20_000, 200_000))))])
        return [
            group | transaction
            for transaction in (second | Op(end="commit"), second | Op(end="abort"), rng.choice(plain))
        ]


def _fewest_replicas(topic: str) -> int:
    return 1 if topic == EMPTY_TOPIC else 2
