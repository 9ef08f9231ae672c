"""The failovers of each mode: what causes one, and the small run around it.

The run has three clients. One writes, one consumes and commits, and one changes the metadata. Its times follow from the
cluster's timeouts and from the seed.
"""

from collections.abc import Callable, Iterator
from dataclasses import replace
from itertools import cycle
from typing import NamedTuple

from fencepost.harness.search.branching.handovers import HandoverKind
from fencepost.harness.simulation.spec.spec import (
    TRANSACTIONS,
    RunSpec,
    config_of,
    uses_transactions,
    with_required_quorum,
)
from fencepost.harness.simulation.spec.timing import phases
from fencepost.harness.simulation.spec.topics import TOPICS
from fencepost.harness.simulation.workload.clients import (
    EVERYTHING,
    GROUPS,
    allow_all,
    new_topic,
    one_write,
    services_us,
)
from fencepost.harness.simulation.workload.final_reads import with_final_reads
from fencepost.harness.simulation.workload.generation import suited_to_settings
from fencepost.harness.simulation.workload.own_workload import with_own_operations
from fencepost.histories.group_partitions import OFFSETS_TOPIC, group_partition
from fencepost.histories.workload import Op
from fencepost.model.configuration.known import DYNAMIC_QUORUM
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.sequences.kraft import ACTIVE, Target, leader_of

_TOPIC, _GROUP, _PASSING_TOPIC = TOPICS[0], GROUPS[0], "temporary-a"
_WRITER, _CONSUMER, _ADMINISTRATOR = _CLIENTS = range(3)
#: Each client begins so many operations in a broker's session.
_ROUNDS_PER_SESSION = 3
#: The last writes before a failover begin within this time of it, so that some are in flight.
_IN_FLIGHT_US = 3_000


class SweepTimes(NamedTuple):
    """The times of a sweep's runs, in microseconds.

    session_us: after this time, the controller gives up a silent broker.
    election_us: after this time, a quorum has replaced a silent leader.
    begin_us: when a failover is caused. The cluster and the consumer group are ready by then.
    """

    session_us: int
    election_us: int
    begin_us: int

    @classmethod
    def of(cls, spec: RunSpec) -> "SweepTimes":
        """Return the times for a spec's settings and seed."""
        config = config_of(spec)
        kafka = config.kafka
        in_kraft_us = kafka.broker_session_timeout_us
        session_us = in_kraft_us if spec.mode == "kraft" else config.zookeeper_session_timeout_us
        election_us = kafka.controller_quorum_fetch_timeout_us + 3 * kafka.controller_quorum_election_timeout_us
        ready_us = in_kraft_us + kafka.group_initial_rebalance_delay_us + config.client.heartbeat_interval_us
        return cls(session_us, election_us, ready_us + Stream(spec.seed, "sweep").below(in_kraft_us // 3))

    @property
    def long_us(self) -> int:
        """The duration of a fault that every other node notices."""
        return max(self.session_us * 4 // 3, self.election_us)

    @property
    def brief_us(self) -> int:
        """The duration of a crash. The node is back before the others notice."""
        return self.session_us // 45


class Failover(NamedTuple):
    """One way in which a role moves.

    cause: returns the faults that cause it. It begins when the last of them is injected.
    handover: what the history must show afterwards. Without that, the failover has not happened.
    has_clients: the clients' requests are steps too, because they take part in it.
    obstacle: returns why a cluster cannot have this failover, or None.
    """

    name: str
    title: str
    handover: HandoverKind
    cause: Callable[[RunSpec, SweepTimes], list[Fault]]
    has_clients: bool = False
    obstacle: Callable[[RunSpec], str | None] = lambda _: None


def _hit(
    kind: str, target: Target, lasts_us: Callable[[SweepTimes], int]
) -> Callable[[RunSpec, SweepTimes], list[Fault]]:
    return lambda _, times: [Fault(kind, lasts_us(times), times.begin_us, target=target)]


def with_chosen_workload(spec: RunSpec) -> RunSpec:
    """Return the spec with the user's operations, or the transactions of a transactional.id. Raises InputError."""
    spec = with_own_operations(spec)
    if spec.workload is None and not spec.workload_kind and uses_transactions(replace(spec, draws_cluster=False)):
        return replace(spec, workload_kind=TRANSACTIONS)
    return spec


def _partition(spec: RunSpec) -> str:
    """Return the partition whose leader moves. Of the user's own operations, it is the first that they write to."""
    writes = (f"{one.topic}-{one.partition}" for one in spec.operations if one.f == "produce")
    return next(writes, f"{_TOPIC}-0")


def _group(spec: RunSpec) -> str | None:
    """Return the group whose coordinator moves. Of the user's own operations, it is their first, if they have any."""
    groups = (one.group for one in spec.operations if one.group and one.f != "final-offsets")
    return _GROUP if spec.workload is None else next(groups, None)


def _hit_leader(kind: str, lasts_us: Callable[[SweepTimes], int]) -> Callable[[RunSpec, SweepTimes], list[Fault]]:
    return lambda spec, times: _hit(kind, leader_of(_partition(spec)), lasts_us)(spec, times)


def _crash_coordinator(spec: RunSpec, times: SweepTimes) -> list[Fault]:
    index = group_partition(_group(spec) or _GROUP, config_of(spec).kafka.offsets_topic_num_partitions)
    target = {"role": "coordinator", "partition": f"{OFFSETS_TOPIC}-{index}"}
    return [Fault("kill", times.session_us, times.begin_us, target=target)]


def _replicas(spec: RunSpec, spares: int = 0) -> list[int]:
    brokers = spec.shape.broker_ids()
    return list(brokers[: min(config_of(spec).kafka.default_replication_factor, len(brokers) - spares)])


def _reassign(spec: RunSpec, times: SweepTimes) -> list[Fault]:
    replicas = [*_replicas(spec, spares=1)[1:], spec.shape.broker_ids()[-1]]
    return [Fault("reassign-partition", at_us=times.begin_us, partition=_partition(spec), replicas=replicas)]


def _wait_at(point: str, times: SweepTimes) -> Fault:
    """Return the fault that keeps a migration's operator from the next step."""
    return Fault("delay-migration", times.long_us, at_point=Trigger(point))


def _in_dual_writes(times: SweepTimes) -> Trigger:
    return Trigger("migration.dual-write", delay_us=times.election_us // 2)


def _isolate_in_dual_writes(_: RunSpec, times: SweepTimes) -> list[Fault]:
    cut = Fault("isolate", times.election_us, at_point=_in_dual_writes(times), target=ACTIVE)
    return [_wait_at("migration.dual-write", times), cut]


def _roll_back(_: RunSpec, times: SweepTimes) -> list[Fault]:
    wait = replace(_wait_at("migration.dual-write", times), duration_us=times.election_us // 2)
    return [wait, Fault("roll-back", at_point=_in_dual_writes(times))]


def _needs_two(servers: str) -> Callable[[RunSpec], str | None]:
    return lambda spec: None if getattr(spec.shape, servers) > 1 else f"it needs two {servers} or more"


def _needs_replicas(spec: RunSpec) -> str | None:
    return None if len(_replicas(spec)) > 1 else "it needs two replicas or more"


def _needs_coordinator(spec: RunSpec) -> str | None:
    if config_of(spec).consumer.offsets_storage == "zookeeper":
        return "consumers with offsets.storage=zookeeper have no coordinator"
    return None if _group(spec) else "the workload has no consumer group"


def _needs_dynamic_quorum(spec: RunSpec) -> str | None:
    if not spec.draws_cluster and config_of(spec).properties.get(DYNAMIC_QUORUM, "false") != "true":
        return f"it needs a dynamic quorum ({DYNAMIC_QUORUM}=true)"
    return _needs_two("controllers")(spec)


_REASSIGNMENT = Failover(
    "reassignment", "A reassignment", HandoverKind.PARTITION_LEADER, _reassign, obstacle=_needs_two("brokers")
)
_OF_BROKERS = (
    Failover(
        "partition-leader",
        "A partition's leader is isolated",
        HandoverKind.PARTITION_LEADER,
        _hit_leader("isolate", lambda times: times.long_us),
        obstacle=_needs_replicas,
    ),
    Failover(
        "group-coordinator",
        "A group coordinator crashes",
        HandoverKind.GROUP_COORDINATOR,
        _crash_coordinator,
        True,
        _needs_coordinator,
    ),
    Failover(
        "broker-restart",
        "A broker is restarted",
        HandoverKind.BROKER_EPOCH,
        _hit_leader("shutdown", lambda times: times.session_us // 2),
    ),
    _REASSIGNMENT,
)
FAILOVERS: dict[str, tuple[Failover, ...]] = {
    "kraft": (
        Failover(
            "quorum-leader",
            "The quorum's leader is isolated",
            HandoverKind.QUORUM_LEADER,
            _hit("isolate", ACTIVE, lambda times: times.election_us),
            obstacle=_needs_two("controllers"),
        ),
        Failover(
            "controller",
            "The active controller is restarted",
            HandoverKind.CONTROLLER,
            _hit("shutdown", ACTIVE, lambda times: times.election_us // 2),
        ),
        *_OF_BROKERS,
        Failover(
            "voter-change",
            "The quorum's leader leaves the voters, and joins again",
            HandoverKind.VOTER_SET,
            _hit("remove-controller", ACTIVE, lambda times: times.election_us // 2),
            obstacle=_needs_dynamic_quorum,
        ),
    ),
    "zk": (
        Failover(
            "zookeeper-leader",
            "The ZooKeeper leader crashes",
            HandoverKind.ZOOKEEPER_LEADER,
            _hit("kill", {"role": "zookeeper-leader"}, lambda times: times.session_us // 4),
        ),
        Failover(
            "controller",
            "The controller's session expires",
            HandoverKind.CONTROLLER,
            _hit("expire-session", ACTIVE, lambda _: 0),
        ),
        *_OF_BROKERS,
    ),
    "migration": (
        Failover(
            "takeover",
            "The quorum takes over from ZooKeeper",
            HandoverKind.MIGRATION_TAKEOVER,
            lambda _, times: [_wait_at("migration.become-controller", times)],
        ),
        Failover(
            "quorum-leader",
            "The quorum's leader is isolated during dual writes",
            HandoverKind.MIGRATION_TAKEOVER,
            _isolate_in_dual_writes,
            obstacle=_needs_two("controllers"),
        ),
        Failover("rollback", "The migration is rolled back", HandoverKind.CONTROLLER, _roll_back),
    ),
}


def run_around(failover: Failover, given: RunSpec, until_us: int, heal_us: int) -> RunSpec:
    """Return the spec of a run with this failover. It keeps a workload that the user has chosen.

    until_us: the clients work until then. heal_us: all faults end.
    """
    times, spec = SweepTimes.of(given), replace(given, draws_cluster=False, duration_us=heal_us)
    spares = 1 if failover is _REASSIGNMENT else 0
    if given.draws_cluster:  # The user has not described the cluster, so it is as small as the failover allows.
        shape = replace(spec.shape, brokers=spec.shape.brokers + spares)
        spec = replace(spec, shape=shape, properties={"offsets.topic.num.partitions": "1", **spec.properties})
    cause = [replace(fault, draws=place) for place, fault in enumerate(failover.cause(spec, times))]
    spec = with_required_quorum(spec.with_schedule(cause))
    if spec.workload is not None or spec.workload_kind:
        return spec
    spec = replace(spec, shape=replace(spec.shape, clients=len(_CLIENTS)))
    replicas = _replicas(spec, spares)
    operations = [*_preparations(spec, times, replicas), *_load(spec, times, until_us), *_closing_tests(spec)]
    operations = with_final_reads(
        operations, len(_CLIENTS), phases(spec.mode, spec.duration_us, config_of(spec), spec.shape)
    )
    return spec.with_operations(suited_to_settings(operations, spec, config_of(spec)))


def _preparations(spec: RunSpec, times: SweepTimes, replicas: list[int]) -> list[Op]:
    config, at_us = config_of(spec).kafka, times.begin_us // 5
    topic = new_topic(_TOPIC, 1, len(replicas), spec.topic_config)
    if len(replicas) < spec.shape.brokers and not spec.shape.racks:
        topic |= Op(assignments=[replicas])
    operations = [topic | Op(at_us=at_us + 1, client=_WRITER, retry=True)]
    if config.authorizer_class_name and not config.allow_everyone_if_no_acl_found:
        operations[:0] = [allow_all(at_us, resource) for resource in EVERYTHING]
    return operations


def _consuming(f: str) -> Op:
    return Op(f, client=_CONSUMER, group=_GROUP, topics=[_TOPIC], instance=None)


def _changes(spec: RunSpec) -> Iterator[Op]:
    """Yield changes of the metadata without end. Each differs from the one of its kind before it."""
    acl = Op(key=f"topic:{_PASSING_TOPIC}", principal="User:*", operation="ALL", permission="ALLOW")
    others = (
        new_topic(_PASSING_TOPIC, 1, len(_replicas(spec)), {}),
        Op("create-acl") | acl,
        Op("delete-topic", key=_PASSING_TOPIC),
        Op("delete-acl") | acl,
    )
    for number, other in enumerate(cycle(others)):
        yield Op("alter-config", key=_TOPIC, name="retention.ms", value=str(86_400_000 + number))
        yield other


def _load(spec: RunSpec, times: SweepTimes, until_us: int) -> Iterator[Op]:
    """Yield rounds of operations. One begins just before the failover."""
    rng, changes = Stream(spec.seed, "sweep load"), _changes(spec)
    round_us = times.session_us // _ROUNDS_PER_SESSION
    # The first poll joins the group, and the round after it leaves records and offsets that must survive.
    yield _consuming("poll") | Op(at_us=times.begin_us // 4)
    for round_at_us in (times.begin_us * 3 // 4, *range(times.begin_us, until_us, round_us)):
        at_us = [round_at_us - rng.below(_IN_FLIGHT_US) for _ in _CLIENTS]
        yield one_write(at_us[_WRITER], _WRITER, _TOPIC, 0) | Op(asked=False)
        yield _consuming("poll") | Op(at_us=round_at_us - min(round_us // 2, times.begin_us // 8))
        yield _consuming("commit-offsets") | Op(at_us=at_us[_CONSUMER])
        yield next(changes) | Op(at_us=at_us[_ADMINISTRATOR], client=_ADMINISTRATOR)


def _closing_tests(spec: RunSpec) -> list[Op]:
    """Return one use of each service in the recovery period."""
    at_us = services_us(phases(spec.mode, spec.duration_us, config_of(spec), spec.shape))
    tests = (
        one_write(at_us, _WRITER, _TOPIC, 0),
        _consuming("poll"),
        _consuming("commit-offsets"),
        Op("alter-config", client=_ADMINISTRATOR, key=_TOPIC, name="retention.ms", value="172800000", retry=True),
    )
    return [test | Op(at_us=at_us, quiet="service", pause_us=_IN_FLIGHT_US) for test in tests]
