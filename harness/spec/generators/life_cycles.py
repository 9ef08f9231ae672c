"""Generates client operations that create, change, empty and delete one Kafka object, such as a topic or an ACL.

One such sequence is a *life*. Example: set retention.ms, set segment.ms, change one of them, remove both. Each
operation has its kind in `f` and its object in `key` or `group`. The caller adds times, and puts several
lives of the same name into the workload of a simulated run, to expose state that a deletion leaves behind.

Objects of different kinds share a name, so that code which confuses their kinds deletes too much. Every value is
unique, so that a read shows which life it is from.
"""

from collections.abc import Callable, Sequence
from functools import partial
from itertools import count
from operator import or_

from fencepost.harness.spec.generators.clients import Operations, new_topic, partitions_of
from fencepost.harness.spec.topics import EXTRA_TOPICS, PARTITIONS, TOPICS
from fencepost.histories.workload import Op
from fencepost.model.controller.client_control import QUOTAS
from fencepost.model.kernel.randomness import Stream
from fencepost.model.metadata.records import SCRAM_MECHANISMS

#: The name of a topic, a user, a client and a group without members; and the name of a group with members.
NAME, GROUP_WITH_MEMBERS = EXTRA_TOPICS
#: Settings that have no effect in the model.
_SETTINGS = ("retention.ms", "segment.ms", "retention.bytes")
#: Settings, quotas and offsets take their values from one counter, which starts here.
_FIRST_VALUE = 2_000_000
#: Three life cycles set quotas, perhaps of the same user. Each has its own names, so that they do not interfere.
_OWN_QUOTAS = QUOTAS[:2]
_QUOTA_BESIDE_CREDENTIALS = QUOTAS[2]
_QUOTAS_BESIDE_TOPIC = QUOTAS[3:]
#: The range of the retention of a commit whose offsets are meant to expire.
_RETENTION_US = (1_000, 1_000_000)

#: The operations that set an entry to a new value and that remove it, without a client and a time.
type Entry = tuple[Callable[[], Op], Op]


class LifeCycles:
    """Generates life cycles: the operations that create, change and delete one object.

    An operation names its client only if it needs a particular one.
    uses_coordinator: False if the consumers keep their offsets in ZooKeeper.
    partitions: the (topic, index) pairs that producers may write to.
    name, first_value: another generator of the same run needs its own.
    """

    def __init__(
        self,
        rng: Stream,
        clients: int,
        replication_factor: int,
        uses_coordinator: bool,
        partitions: Sequence[tuple[str, int]],
        name: str = NAME,
        first_value: int = _FIRST_VALUE,
    ) -> None:
        self._name = name
        self._rng = rng
        self._clients = clients
        self._factor = replication_factor
        self._uses_coordinator = uses_coordinator
        self._values = count(first_value)
        # These choices hold for all lives of a seed, so that each life meets what the one before has left.
        self._topic = rng.choice(TOPICS)
        self._resource = f"{rng.choice(('topic', 'group'))}:{self._name}"
        # An entity without a name stands for the default of all users or clients.
        self._entity = rng.choice((f"user:{self._name}", f"client:{self._name}", "user:", "client:"))
        self._partition = rng.choice(partitions)
        self._members = rng.sample(range(clients), 2)

    def by_kind(self) -> dict[str, Callable[[], Operations]]:
        """Return a generator function for each kind of object. Each call returns the operations of a new life cycle."""
        return {
            "topic": self.topic,
            "settings": self.settings,
            "acls": self.acls,
            "quotas": self.quotas,
            "credentials": self.credentials,
            "offsets": self.offsets,
            "group": self.group,
            "producer": self.producer,
        }

    # --- collections of entries -----------------------------------------------------------------------------------

    def settings(self) -> Operations:
        return self._life_of(self._setting_entries(self._topic))

    def acls(self) -> Operations:
        return self._life_of(self._acl_entries(self._resource))

    def quotas(self) -> Operations:
        return self._life_of(self._named("alter-client", self._entity, _OWN_QUOTAS))

    def credentials(self) -> Operations:
        """Return the life cycle of a user's credentials. ZooKeeper stores them in one znode with the user's quotas."""
        return self._life_of(
            self._named("alter-client", f"user:{self._name}", (*SCRAM_MECHANISMS, _QUOTA_BESIDE_CREDENTIALS))
        )

    def offsets(self) -> Operations:
        """Return the life cycle of a group that has offsets and no members."""
        life = self._life_of(self._offset_entries(self._topic))
        if not life or self._rng.chance(1, 2):
            return life
        return [*life[: self._rng.between(1, len(life))], Op("delete-group", group=self._name)]

    def _life_of(self, entries: Sequence[Entry]) -> Operations:
        """Return writes that set the first entries, change one, and remove them all in any order."""
        if not entries:
            return []
        rng = self._rng
        used = entries[: rng.between(1, len(entries))]
        changed = rng.sample(used, rng.below(2))
        return [*(write() for write, _ in (*used, *changed)), *(removal for _, removal in rng.shuffled(used))]

    def _named(self, f: str, key: str, names: Sequence[str]) -> list[Entry]:
        """Return an entry for each of these settings of the object `key`, in random order. None removes a value."""
        removals = [Op(f, key=key, name=name, value=None) for name in self._rng.shuffled(names)]
        return [(partial(self._with_value, removal), removal) for removal in removals]

    def _with_value(self, operation: Op) -> Op:
        return operation | Op(value=str(next(self._values)))

    def _setting_entries(self, topic: str) -> list[Entry]:
        return self._named("alter-config", topic, _SETTINGS)

    def _acl_entries(self, resource: str) -> list[Entry]:
        """Return the creation and the deletion of three ACLs on a resource.

        The first ACL allows everything, because a resource with any ACL is closed by default.
        """
        client, operation = f"User:client{self._members[0]}", self._rng.choice(("READ", "WRITE"))
        acls = [
            Op(key=resource, principal=principal, operation=allowed, permission=permission)
            for principal, allowed, permission in (
                ("User:*", "ALL", "ALLOW"),
                (client, operation, "ALLOW"),
                (client, operation, "DENY"),
            )
        ]
        return [(partial(or_, acl, Op("create-acl")), acl | Op("delete-acl")) for acl in acls]

    def _offset_entries(self, topic: str) -> list[Entry]:
        return [
            (partial(self._commit, partition), Op("delete-offsets", group=self._name, partitions=[partition]))
            for partition in partitions_of([topic])
            if self._uses_coordinator
        ]

    def _commit(self, partition: tuple[str, int]) -> Op:
        offsets = [(*partition, next(self._values))]
        return Op("commit-offsets", group=self._name, offsets=offsets) | self._retention()

    def _retention(self) -> Op:
        return Op(retention_us=self._rng.between(*_RETENTION_US)) if self._rng.chance(1, 3) else Op()

    # --- producers, topics and groups -----------------------------------------------------------------------------

    def producer(self) -> Operations:
        """Return the life cycle of an idempotent producer: it replaces the one before, and writes in two epochs."""
        return [
            # The first write of each epoch restarts the producer: "close" gets a new id, "bump" a new epoch.
            self._produce(*self._partition) | (Op() if place else Op(restart=restart))
            for restart in ("close", "bump")
            for place in range(self._rng.between(1, 3))
        ]

    def _produce(self, topic: str, partition: int) -> Op:
        return Op(
            "produce",
            client=self._members[0],
            topic=topic,
            partition=partition,
            count=self._rng.between(1, 2),
            acks=-1,
            idempotent=True,
        )

    def topic(self) -> Operations:
        """Return the life cycle of a topic that is deleted with records, producer state and entries of each kind."""
        rng = self._rng
        partitions = rng.between(1, PARTITIONS)
        configs = {name: str(next(self._values)) for name in rng.sample(_SETTINGS, rng.below(3))}
        entries = [
            *self._setting_entries(self._name)[:1],
            *self._acl_entries(f"topic:{self._name}")[:1],
            *self._named("alter-client", f"user:{self._name}", _QUOTAS_BESIDE_TOPIC),
            *self._offset_entries(self._name)[:partitions],
            *self._offset_entries(self._topic)[:1],
        ]
        records = [self._produce(self._name, rng.below(partitions)) for _ in range(rng.between(1, 2))]
        growth = [Op("create-partitions", key=self._name, count=PARTITIONS)] if partitions < PARTITIONS else []
        return [
            new_topic(self._name, partitions, self._factor, configs),
            *rng.shuffled([*records, *growth, *(write() for write, _ in entries if rng.chance(2, 3))]),
            Op("delete-topic", key=self._name),
        ]

    def group(self) -> Operations:
        """Return a group's life cycle: members join, commit, restart and leave, and offsets are set or deleted."""
        if not self._uses_coordinator:
            return []
        rng, group = self._rng, Op(group=GROUP_WITH_MEMBERS)
        members = [
            # The client's first consumer stays in its usual group.
            group
            | Op(
                client=client,
                second_consumer=True,
                topics=[self._topic],
                instance=rng.choice((None, f"returning-{client}")),
            )
            for client in self._members[: rng.between(1, 2)]
        ]
        deletions: Operations = [
            group | Op("delete-group"),
            group | Op("delete-offsets", partitions=partitions_of([self._topic])[: rng.between(1, PARTITIONS)]),
        ]
        retention = self._retention()
        life = [
            member | step
            for member in members
            for step in (Op("subscribe"), Op("poll"), Op("commit-offsets") | retention)
        ]
        if rng.chance(1, 2):
            life.append(rng.choice(members) | Op("subscribe", restart="leave"))
        life += rng.sample(deletions, rng.below(2))  # the coordinator must refuse it
        life += [member | Op("unsubscribe") for member in rng.shuffled(members)]
        reset = self._commit((self._topic, rng.below(PARTITIONS))) | group
        return life + rng.sample([*deletions, reset], rng.below(4))
