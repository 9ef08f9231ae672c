"""Add operations to a generated workload that create, change and delete topics, ACLs, groups and other objects.

Each life of an object (see `life_cycles`) has the same name, so it shows state that the deletion has left behind.
`plain` is the workload before these additions. The field `quiet` marks an operation after the faults have been healed:
ordinary "load", or the test of a "service".

Each seed uses a random subset of `WEIGHTS`. A life cycle is repeated through the fault phase, and its last life stops
at a random step. Another client reads the object while a write is open, and the writer reads it afterwards. The final
reads include every object that had a life. The added operations replace plain ones, so that a run costs about the same.
In every seed, the topic that tests the recovered cluster is deleted and created again.
"""

from collections.abc import Callable
from operator import attrgetter

from fencepost.harness.spec.generators.clients import LATE_TOPIC, Operations, partitions_of
from fencepost.harness.spec.generators.life_cycles import NAME, LifeCycles
from fencepost.harness.spec.timing import Phases
from fencepost.harness.spec.topics import TOPICS
from fencepost.histories.workload import Op
from fencepost.model.controller.client_control import QUOTAS
from fencepost.model.kernel.randomness import Stream
from fencepost.model.metadata.records import SCRAM_MECHANISMS

#: The chance, in percent, that a seed uses each part. "reads" adds concurrent reads to the plain writes.
WEIGHTS = {
    "topic": 40,
    "settings": 20,
    "acls": 20,
    "quotas": 15,
    "credentials": 15,
    "offsets": 25,
    "group": 30,
    "producer": 30,
    "reads": 40,
}
#: The mean length of a life, with the pause before the next.
_LIFE_US = 5_000_000
#: The parts that a migration copies between ZooKeeper and the quorum, with their chance and their length there.
_METADATA = ("topic", "settings", "acls", "quotas", "credentials")
_MIGRATION_PERCENT, _MIGRATION_LIFE_US = 75, 3_000_000
#: A concurrent read starts at most one of these times after its write. A write takes a few milliseconds without faults.
_READ_DELAYS_US = (500, 2_000, 10_000)
#: One in this many plain operations gets a concurrent read.
_READ_ONE_IN = 8
#: The plain operations that added ones may replace.
_THINNED = ("produce", "poll", "fetch-offsets", "describe-config", "describe-topics")
#: (entity, name). ZooKeeper stores a user's quotas and credentials in one znode, and defaults under a special name.
_CLIENT_SETTINGS = (
    ("user:alice", QUOTAS[0]),
    ("user:alice", SCRAM_MECHANISMS[0]),
    ("user:bob", SCRAM_MECHANISMS[1]),
    ("user:", QUOTAS[1]),
    ("client:reports", QUOTAS[1]),
)
#: How many changes or deletions of these settings a migration has.
_CHANGES = 12


def with_life_cycles(
    plain: Operations,
    rng: Stream,
    clients: int,
    replication_factor: int,
    uses_coordinator: bool,
    times: Phases,
    is_migration: bool = False,
) -> Operations:
    """Return the workload with this seed's life cycles of topics, ACLs and other objects, sorted by time.

    uses_coordinator: False if the consumers keep their offsets in ZooKeeper; groups and offsets then have no lives.
    is_migration: most kinds of metadata have lives, and short ones, so that each of its states meets each step.
    """
    migrated = _METADATA if is_migration else ()
    weights = WEIGHTS | dict.fromkeys(migrated, _MIGRATION_PERCENT)
    lives_us = dict.fromkeys(migrated, _MIGRATION_LIFE_US)
    parts = [part for part, weight in weights.items() if rng.chance(weight, 100)]
    cycles = LifeCycles(rng, clients, replication_factor, uses_coordinator, _busy_partitions(plain)).by_kind()
    writes = [
        write
        for part in parts
        if part in cycles
        for write in _lives(cycles[part], lives_us.get(part, _LIFE_US), rng, clients, times)
    ]
    if "topic" in parts:
        # NAME is the topic that has the lives, so the plain workload must leave it alone.
        plain = [operation for operation in plain if NAME not in (operation.key, operation.topic)]
    reads = []
    for write in writes:
        reads += _reads_during(write, rng, clients) if rng.chance(1, 2) else []
        reads += [read | Op(at_us=write.at_us, client=write.client) for read in _reads_of(write, rng)[:1]]
    if "reads" in parts:
        for operation in plain:
            if _is_in_fault_phase(operation, times) and rng.chance(1, _READ_ONE_IN):
                reads += _reads_during(operation, rng, clients)
    plain = thinned(plain, len(writes) + len(reads) // 2, rng, times)
    operations = [*plain, *writes, *reads, *_late_recreation(plain), *_final_reads(writes, rng, times)]
    return sorted(operations, key=attrgetter("at_us"))


def _lives(life: Callable[[], Operations], life_us: int, rng: Stream, clients: int, times: Phases) -> Operations:
    """Return the writes of at least two life cycles, spread over the fault phase.

    A quarter follow the one before at once.
    """
    span_us = times.heal_us - times.faults_us
    steps = [step for _ in range(max(2, span_us // life_us)) for step in life()]
    last = life()
    steps += last[: rng.below(len(last) + 1)]
    # The gaps are relative lengths. They are scaled so that, with one more at the end, they fill the fault phase.
    gaps = [0 if rng.chance(1, 4) else rng.between(1, 1000) for _ in steps]
    total = sum(gaps) + rng.between(1, 1000)
    at_us = times.faults_us
    client = rng.below(clients)
    writes = []
    for step, gap in zip(steps, gaps, strict=True):
        at_us += span_us * gap // total
        writes.append(Op(at_us=at_us, client=client) | step)
    return writes


def _is_in_fault_phase(operation: Op, times: Phases) -> bool:
    return bool(times.faults_us <= operation.at_us < times.heal_us)


def _busy_partitions(plain: Operations) -> list[tuple[str, int]]:
    """Return the partitions that the load writes to after the heal. The others are idle on purpose."""
    busy = [
        (operation.topic, operation.partition)
        for operation in plain
        if operation.f == "produce" and operation.quiet == "load"
    ]
    return busy or partitions_of(TOPICS)


def thinned(plain: Operations, number: int, rng: Stream, times: Phases) -> Operations:
    """Return the operations without `number` of those in `_THINNED`, but with at least three quarters of them."""
    places = [
        position
        for position, operation in enumerate(plain)
        if operation.f in _THINNED
        and _is_in_fault_phase(operation, times)
        # Keep the rare ones: those that restart a client, stall it, or have several batches in flight.
        and not (operation.restart or operation.busy_us is not None or operation.batches > 1)
    ]
    dropped = set(rng.sample(places, min(number, len(places) // 4)))
    return [operation for position, operation in enumerate(plain) if position not in dropped]


def _reads_of(write: Op, rng: Stream) -> Operations:
    """Return the reads that can show the write's effect, in random order: one in each read mode."""
    f, key = write.f, write.key
    reads: Operations = []
    if f == "produce":
        reads = [Op("list-offsets", topic=write.topic, partition=write.partition)]
    elif f in ("commit-offsets", "delete-offsets", "delete-group", "unsubscribe"):
        reads = _offset_reads(write)
    elif f in ("create-topic", "alter-config"):
        reads = [Op("describe-config", key=key)]
    elif f == "delete-topic":
        # The user with the topic's name must keep its quotas, and the topic's committed offsets must go.
        reads = [Op("describe-topics"), Op("describe-client", key=f"user:{key}"), *_offset_reads(write)]
    elif f in ("create-acl", "delete-acl"):
        reads = [Op("describe-acls", key=key)]
    elif f == "alter-client":
        reads = [Op("describe-client", key=key)]
    return rng.shuffled(reads)


def _offset_reads(write: Op) -> Operations:
    read = Op("fetch-offsets", group=write.group or NAME)
    return [
        read | Op(partitions=partitions_of((*TOPICS, NAME)), require_stable=is_stable) for is_stable in (True, False)
    ]


def _reads_during(write: Op, rng: Stream, clients: int) -> Operations:
    """Return a read in each mode, each by another client, that starts just after the write."""
    others = rng.shuffled([client for client in range(clients) if client != write.client])
    return [
        read | Op(at_us=write.at_us + rng.below(rng.choice(_READ_DELAYS_US)), client=client)
        for read, client in zip(_reads_of(write, rng), others, strict=False)
    ]


def _late_recreation(plain: Operations) -> Operations:
    """Return the deletion and the second creation of `LATE_TOPIC`, after the service tests that are tried once."""
    tests = [
        operation for operation in plain if operation.key.endswith(LATE_TOPIC) and operation.f != "create-partitions"
    ]
    if not tests:
        return []
    creation, last = tests[0], tests[-1]
    deletion = creation.only("client", "key", "retry", "quiet") | Op("delete-topic")
    return [step | Op(at_us=last.at_us) for step in (deletion, creation)]


def _final_reads(writes: Operations, rng: Stream, times: Phases) -> Operations:
    """Return one read of each object that was written, except for partitions: the plain workload reads those."""
    reads = {
        (read.f, read.key, read.group): read | Op(client=write.client)
        for write in writes
        for read in _reads_of(write, rng)
        if read.f != "list-offsets" and read.require_stable is not False
    }
    return [read | Op(at_us=times.final_us, quiet="service") for read in reads.values()]


def generate_client_settings(rng: Stream, clients: int, times: Phases) -> Operations:
    """Return quotas and credentials for a migration: set before the faults, and some changed or deleted later."""
    # Each change is (time, entity, name, whether it sets the value or deletes it).
    first = [(times.faults_us // 2, *setting, True) for setting in _CLIENT_SETTINGS]
    later = [
        (rng.between(times.faults_us, times.heal_us), *rng.choice(_CLIENT_SETTINGS), rng.chance(3, 4))
        for _ in range(_CHANGES)
    ]
    operations = []
    for position, (at_us, entity, name, is_set) in enumerate([*first, *later]):
        value = str(1_000_000 + position) if is_set else None
        operations.append(
            Op("alter-client", at_us=at_us, client=rng.below(clients), key=entity, name=name, value=value)
        )
    return operations
