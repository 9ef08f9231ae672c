"""The failovers of each mode: what causes one, and the small run around it."""

from collections.abc import Callable
from dataclasses import replace
from typing import NamedTuple

from fencepost.harness.search.failovers.episodes import RoleFailover, role_failovers
from fencepost.harness.search.failovers.handovers import HandoverKind
from fencepost.harness.search.failovers.load import CLIENTS, GROUP, TOPIC, Load, SweepTimes
from fencepost.harness.spec.configuration import config_of, with_required_quorum
from fencepost.harness.spec.contents import uses_transactions
from fencepost.harness.spec.generators.own_workload import with_own_operations
from fencepost.harness.spec.run_spec import TRANSACTIONS, RunSpec
from fencepost.model.configuration.known import DYNAMIC_QUORUM
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.sequences.kraft import ACTIVE, Target, leader_of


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
    writes = (f"{operation.topic}-{operation.partition}" for operation in spec.operations if operation.f == "produce")
    return next(writes, f"{TOPIC}-0")


def _group(spec: RunSpec) -> str | None:
    """Return the group whose coordinator moves. Of the user's own operations, it is their first, if they have any."""
    groups = (operation.group for operation in spec.operations if operation.group and operation.f != "final-offsets")
    return GROUP if spec.workload is None else next(groups, None)


def _hit_leader(kind: str, lasts_us: Callable[[SweepTimes], int]) -> Callable[[RunSpec, SweepTimes], list[Fault]]:
    return lambda spec, times: _hit(kind, leader_of(_partition(spec)), lasts_us)(spec, times)


def _crash_coordinator(spec: RunSpec, times: SweepTimes) -> list[Fault]:
    target = {"role": "group-coordinator", "group": _group(spec) or GROUP}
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
FAILOVERS: dict[str, tuple[Failover | RoleFailover, ...]] = {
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
        *role_failovers(HandoverKind.QUORUM_LEADER),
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
        *role_failovers(HandoverKind.ZOOKEEPER_LEADER),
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


def run_around(failover: Failover, given: RunSpec, until_us: int, heal_us: int, begin_us: int | None = None) -> RunSpec:
    """Return the spec of a run with this failover. It keeps a workload that the user has chosen.

    until_us: the clients work until then. heal_us: all faults end.
    begin_us: when the failover begins, if its cause waits for a step of a migration.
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
    spec = replace(spec, shape=replace(spec.shape, clients=CLIENTS))
    load = Load(spec, times, _replicas(spec, spares), is_described=not given.draws_cluster)
    return spec.with_operations(load.operations(begin_us or times.begin_us, until_us))
