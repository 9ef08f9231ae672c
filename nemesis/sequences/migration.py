"""Fault sequences for a migration, triggered by the failpoints of the migration driver.

They ignore `at_us`, because the states of the migration decide when they happen. A run has each at most once.
"""

from fencepost.nemesis.core.failpoints import MIGRATION_POINTS, OFTEN, POINTS
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.kinds.administration import OPERATORS_TOPICS
from fencepost.nemesis.sequences.kraft import ACTIVE, HERE, Target

_DRIVER_KINDS = (("kill", 3), ("power-loss", 2), ("pause", 4), ("cut-roles", 3), ("isolate", 2), ("shutdown", 1))
_OTHER_KINDS = (("kill", 3), ("power-loss", 2), ("pause", 2), ("isolate", 2), ("shutdown", 1))
#: The points of the writes of a takeover, each with about as many as it has, and the other ends of their connections.
_WRITES = (
    ("migration.claim-committed", 1, "controllers"),
    ("raft.leader-appended", 5, None),
    ("migration.written", 3, "zookeepers"),
)
_OF_ONE_TOPIC = ("create-topic", "delete-topic", "add-partition")
_ADMINISTRATION = (
    *((kind, 3) for kind in _OF_ONE_TOPIC),
    *(("alter-config", 1), ("reassign-partition", 1), ("elect-leader", 1)),
)


def faults_at_states(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """At some states of the driver, faults hit its controller, the ensemble, the links between the two, or a broker."""
    faults: list[Fault] = []
    for _ in range(rng.weighted(((1, 3), (2, 2), (4, 1)))):
        point = rng.choice(MIGRATION_POINTS)
        count = rng.between(1, 20) if POINTS[point].often == OFTEN else rng.weighted(((1, 4), (2, 1)))
        for number in range(rng.weighted(((1, 3), (2, 2), (3, 1)))):
            later_us = 0 if number == 0 else rng.between(0, timing.session_timeout_us)
            faults.append(_fault_at(rng, timing, Trigger(point, count, timing.begin_us, later_us)))
    return faults


def slow_operator(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """The operator delays a step, or forgets a broker."""
    kind = rng.choice(("delay-migration", "forget-broker"))
    trigger = Trigger(rng.choice(MIGRATION_POINTS), 1, timing.begin_us, 0)
    target = {"role": "broker"} if kind == "forget-broker" else {}
    return [Fault(kind, rng.between(timing.session_timeout_us, timing.end_us), None, trigger, target)]


def rollback(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """The operator returns to ZooKeeper, sometimes in the wrong order."""
    trigger = Trigger(rng.choice(MIGRATION_POINTS), 1, timing.begin_us, rng.between(0, timing.end_us // 2))
    return [Fault(rng.weighted((("roll-back", 3), ("hasty-roll-back", 1))), 0, None, trigger, {})]


def too_early(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """The operator takes a step too early, and notices after a while."""
    unnoticed_us = timing.session_timeout_us + rng.between(0, timing.end_us // 2)
    if rng.chance(1, 2):
        return [Fault("rush-broker", unnoticed_us, timing.begin_us, None, {"role": "broker"})]
    taken_over = Trigger("migration.dual-write", 1, timing.begin_us, rng.between(0, timing.end_us // 10))
    return [Fault("finalise-early", unnoticed_us, None, taken_over)]


def long_dual_write(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """The cluster stays in dual-write mode and gets a new topic. No restart repairs an update that a broker missed."""
    taken_over, settled = (
        Trigger("migration.dual-write", 1, timing.begin_us, delay_us)
        for delay_us in (0, rng.between(0, timing.end_us // 6))
    )
    return [
        Fault("delay-migration", timing.end_us, None, taken_over),
        Fault("create-topic", 0, None, settled, topic=rng.choice(OPERATORS_TOPICS)),
    ]


def unreachable_zookeeper(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """The controllers start before they can reach ZooKeeper."""
    closed_us = timing.begin_us + rng.between(timing.session_timeout_us, timing.session_timeout_us * 3)
    return [
        Fault("cut-roles", closed_us, timing.begin_us // 2, None, target, others="controllers", name=name)
        for name, target in _three("closed", {"role": "zookeeper-leader"}, "zookeeper-follower")
    ]


def last_write(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """The links to ZooKeeper are slow, and the active controller is deposed in the middle of its writes.

    The writes arrive while its successor reads the migration state.
    """
    point = rng.choice(("migration.claimed", "migration.sync-kraft-to-zk", "migration.written"))
    latency_us = rng.between(timing.fetch_timeout_us // 2, timing.fetch_timeout_us * 2)
    begun, deposed = (Trigger(point, 1, timing.begin_us, delay_us) for delay_us in (0, rng.below(latency_us * 2)))
    return [
        *(
            Fault(
                "slow",
                latency_us * 12,
                None,
                begun,
                target,
                others="controllers",
                direction="in",
                latency_us=latency_us,
                name=name,
            )
            for name, target in _three("far", {"role": "zookeeper-leader"}, "zookeeper-follower")
        ),
        Fault("cut-roles", latency_us * 8, None, deposed, HERE, others="controllers"),
    ]


def _three(name: str, leader: Target, follower: str) -> list[tuple[str, Target]]:
    """Return (fault name, target) for a leader and two different followers."""
    return [
        (f"{name} 1", leader),
        (f"{name} 2", {"role": follower}),
        (f"{name} 3", {"role": follower, "but": f"{name} 2"}),
    ]


def between_two_steps(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """The operator waits after the quorum has taken over.

    Meanwhile a broker is down, a topic is deleted and perhaps created again, and a partition is reassigned.
    """
    topic, session_us = rng.choice(OPERATORS_TOPICS), timing.session_timeout_us
    down_us = rng.between(0, session_us)
    gone_us = rng.between(down_us, down_us + session_us)

    def later(delay_us: int) -> Trigger:
        return Trigger("migration.dual-write", 1, timing.begin_us, delay_us)

    faults = [
        Fault("create-topic", 0, None, Trigger("migration.wait-for-brokers", 1, timing.begin_us), topic=topic),
        Fault("delay-migration", timing.end_us // 2, None, later(0)),
        Fault("kill", 2 * session_us, None, later(down_us), {"role": "broker"}),
        Fault("delete-topic", 0, None, later(gone_us), topic=topic),
        Fault(
            "reassign-partition",
            0,
            None,
            later(rng.between(0, 4 * session_us)),
            partition=rng.choice(timing.partitions),
        ),
    ]
    if rng.chance(1, 2):
        faults.append(Fault("create-topic", 0, None, later(gone_us + session_us // 2), topic=topic))
    return faults


def at_writes(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A node loses its connections or its process at a write of the takeover, which lasts only a moment.

    The controller's links are slow, so that the brokers' requests fall between the writes.
    """
    waiting = Trigger("migration.wait-for-brokers", 1, timing.begin_us)
    begun = Trigger("migration.become-controller", 1, timing.begin_us)
    latency_us = rng.between(1, timing.fetch_timeout_us // 8)
    slow = [
        Fault("slow", latency_us * 40, None, begun, HERE, others="zookeepers", latency_us=latency_us, name="takeover"),
        Fault("slow", timing.end_us // 3, None, waiting, HERE, others="brokers", latency_us=rng.between(1, latency_us)),
    ]
    point, most, peers = rng.choice(_WRITES)
    written = Trigger(point, rng.between(1, most), timing.begin_us, after="takeover")
    if peers and rng.chance(3, 4):
        return [*slow, Fault("reset", 0, None, written, HERE, others=peers)]
    return [*slow, _failover(rng, timing, written)]


def unwritten_changes(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """The controller cannot reach ZooKeeper while operators change the metadata. Then it fails over."""
    topic, step_us = rng.choice(OPERATORS_TOPICS), timing.fetch_timeout_us
    cut_us, kinds = rng.between(step_us, 2 * timing.session_timeout_us), [rng.weighted(_ADMINISTRATION)]
    for _ in range(rng.below(3) + (kinds == ["delete-topic"])):
        kinds.append("create-topic" if kinds[-1] == "delete-topic" else rng.weighted(_ADMINISTRATION))

    def later(steps: int) -> Trigger:
        return Trigger("migration.dual-write", 1, timing.begin_us, cut_us + steps * step_us)

    def change(position: int, kind: str) -> Fault:
        fields = {"duration_us": 0, **KINDS[kind].random_fields(rng, timing)}
        fields |= {"topic": topic} if kind in _OF_ONE_TOPIC else {}
        return Fault(kind, at_point=later(position), **fields)

    lasts_us = (len(kinds) + 2) * step_us
    return [
        Fault("create-topic", 0, None, Trigger("migration.wait-for-brokers", 1, timing.begin_us), topic=topic),
        Fault("delay-migration", cut_us + 2 * lasts_us, None, Trigger("migration.dual-write", 1, timing.begin_us)),
        Fault("cut-roles", lasts_us, None, later(0), HERE, others="zookeepers"),
        *(change(position, kind) for position, kind in enumerate(kinds, 1)),
        _failover(rng, timing, later(len(kinds) + 1)),
    ]


def _failover(rng: RandomSource, timing: FaultTiming, trigger: Trigger) -> Fault:
    kind = rng.weighted((("kill", 3), ("power-loss", 1)))
    return Fault(kind, rng.between(timing.fetch_timeout_us, timing.session_timeout_us * 2), None, trigger, HERE)


def _fault_at(rng: RandomSource, timing: FaultTiming, trigger: Trigger) -> Fault:
    duration_us = rng.between(timing.fetch_timeout_us // 2, timing.session_timeout_us * 3)
    if rng.chance(1, 2):
        kind = rng.weighted(_DRIVER_KINDS)
        group = rng.weighted((("zookeepers", 3), ("controllers", 2), ("brokers", 1)))
        others = group if kind == "cut-roles" else None
        return Fault(kind, duration_us, None, trigger, HERE, others=others)
    target = rng.weighted(((ACTIVE, 1), ({"role": "zookeeper-leader"}, 2), ({"role": "broker"}, 3)))
    return Fault(rng.weighted(_OTHER_KINDS), duration_us, None, trigger, target)
