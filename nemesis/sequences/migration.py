"""Stories of a migration: what strikes as its driver enters a state, claims /controller, or has written to ZooKeeper.

One to four moments a run, each with one to three faults in company: at the controller that drives the migration, at the
ensemble, at the way between the two, or at a broker. The operator may leave a step for later, with topics and replicas
that change meanwhile, forget a broker, restart one too early, end the migration too early, or (one time in 20) go back
to ZooKeeper. All this comes from a stream of its own.
"""

from fencepost.nemesis.core.failpoints import MIGRATION_POINTS, OFTEN, POINTS
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds.administration import OPERATORS_TOPICS
from fencepost.nemesis.sequences.kraft import ACTIVE, HERE, Target

_DRIVER_KINDS = (("kill", 3), ("power-loss", 2), ("pause", 4), ("cut-roles", 3), ("isolate", 2), ("shutdown", 1))
_OTHER_KINDS = (("kill", 3), ("power-loss", 2), ("pause", 2), ("isolate", 2), ("shutdown", 1))


def generate_migration_faults(draws: RandomSource, rhythm: FaultTiming) -> list[Fault]:
    """The faults of one seed; none in one of four."""
    faults: list[Fault] = []
    for _ in range(draws.weighted(((0, 2), (1, 3), (2, 2), (4, 1)))):
        point = draws.choice(MIGRATION_POINTS)
        count = draws.between(1, 20) if POINTS[point].often == OFTEN else draws.weighted(((1, 4), (2, 1)))
        for number in range(draws.weighted(((1, 3), (2, 2), (3, 1)))):
            later_us = 0 if number == 0 else draws.between(0, rhythm.session_timeout_us)
            faults.append(_strike(draws, rhythm, Trigger(point, count, rhythm.begin_us, later_us)))
    for kind in ("delay-migration", "forget-broker"):
        if draws.chance(1, 4):
            trigger = Trigger(draws.choice(MIGRATION_POINTS), 1, rhythm.begin_us, 0)
            target = {"role": "broker"} if kind == "forget-broker" else {}
            faults.append(Fault(kind, draws.between(rhythm.session_timeout_us, rhythm.end_us), None, trigger, target))
    if draws.chance(1, 20):
        trigger = Trigger(draws.choice(MIGRATION_POINTS), 1, rhythm.begin_us, draws.between(0, rhythm.end_us // 2))
        faults.append(Fault(draws.weighted((("roll-back", 3), ("hasty-roll-back", 1))), 0, None, trigger, {}))
    for story in (_between_two_steps, _too_early, _first_contact, _last_write, _long_stay):
        if draws.chance(1, 6):
            faults += story(draws, rhythm)
    return faults


def _too_early(draws: RandomSource, rhythm: FaultTiming) -> list[Fault]:
    """The operator takes a step before its time, and finds out after a while."""
    unnoticed_us = rhythm.session_timeout_us + draws.between(0, rhythm.end_us // 2)
    if draws.chance(1, 2):
        return [Fault("rush-broker", unnoticed_us, rhythm.begin_us, None, {"role": "broker"})]
    taken_over = Trigger("migration.dual-write", 1, rhythm.begin_us, draws.between(0, rhythm.end_us // 10))
    return [Fault("finalise-early", unnoticed_us, None, taken_over)]


def _long_stay(draws: RandomSource, rhythm: FaultTiming) -> list[Fault]:
    """The cluster is left in dual writes, and gets a new topic: no restart mends what its brokers were not told."""
    taken_over, settled = (Trigger("migration.dual-write", 1, rhythm.begin_us, delay_us)
                           for delay_us in (0, draws.between(0, rhythm.end_us // 6)))
    return [Fault("delay-migration", rhythm.end_us, None, taken_over),
            Fault("create-topic", 0, None, settled, topic=draws.choice(OPERATORS_TOPICS))]


def _first_contact(draws: RandomSource, rhythm: FaultTiming) -> list[Fault]:
    """The controllers start before the way to ZooKeeper is open to them."""
    closed_us = rhythm.begin_us + draws.between(rhythm.session_timeout_us, rhythm.session_timeout_us * 3)
    return [Fault("cut-roles", closed_us, rhythm.begin_us // 2, None, target, others="controllers", name=name)
            for name, target in _three("closed", {"role": "zookeeper-leader"}, "zookeeper-follower")]


def _last_write(draws: RandomSource, rhythm: FaultTiming) -> list[Fault]:
    """The way to ZooKeeper is long. A controller is deposed in the middle of its writes, and these arrive while its
    successor reads how far it had come."""
    point = draws.choice(("migration.claimed", "migration.sync-kraft-to-zk", "migration.written"))
    latency_us = draws.between(rhythm.fetch_timeout_us // 2, rhythm.fetch_timeout_us * 2)
    begun, deposed = (Trigger(point, 1, rhythm.begin_us, delay_us) for delay_us in (0, draws.below(latency_us * 2)))
    return [
        *(Fault("slow", latency_us * 12, None, begun, target, others="controllers", direction="in",
                latency_us=latency_us, name=name)
          for name, target in _three("far", {"role": "zookeeper-leader"}, "zookeeper-follower")),
        Fault("cut-roles", latency_us * 8, None, deposed, HERE, others="controllers")]


def _three(name: str, leader: Target, follower: str) -> list[tuple[str, Target]]:
    """A leader and two different followers, each with a name for the fault that strikes it."""
    return [(f"{name} 1", leader), (f"{name} 2", {"role": follower}),
            (f"{name} 3", {"role": follower, "but": f"{name} 2"})]


def _between_two_steps(draws: RandomSource, rhythm: FaultTiming) -> list[Fault]:
    """The operator takes a while after the quorum has taken over. A broker is down for a part of it, a topic is deleted
    meanwhile, and perhaps created anew, and a partition moves."""
    topic, session_us = draws.choice(OPERATORS_TOPICS), rhythm.session_timeout_us
    down_us = draws.between(0, session_us)
    gone_us = draws.between(down_us, down_us + session_us)

    def later(delay_us: int) -> Trigger:
        return Trigger("migration.dual-write", 1, rhythm.begin_us, delay_us)

    faults = [
        Fault("create-topic", 0, None, Trigger("migration.wait-for-brokers", 1, rhythm.begin_us), topic=topic),
        Fault("delay-migration", rhythm.end_us // 2, None, later(0)),
        Fault("kill", 2 * session_us, None, later(down_us), {"role": "broker"}),
        Fault("delete-topic", 0, None, later(gone_us), topic=topic),
        Fault("reassign-partition", 0, None, later(draws.between(0, 4 * session_us)),
              partition=draws.choice(rhythm.partitions))]
    if draws.chance(1, 2):
        faults.append(Fault("create-topic", 0, None, later(gone_us + session_us // 2), topic=topic))
    return faults


def _strike(draws: RandomSource, rhythm: FaultTiming, trigger: Trigger) -> Fault:
    duration_us = draws.between(rhythm.fetch_timeout_us // 2, rhythm.session_timeout_us * 3)
    if draws.chance(1, 2):
        kind = draws.weighted(_DRIVER_KINDS)
        whom = draws.weighted((("zookeepers", 3), ("controllers", 2), ("brokers", 1)))
        others = whom if kind == "cut-roles" else None
        return Fault(kind, duration_us, None, trigger, HERE, others=others)
    target = draws.weighted(((ACTIVE, 1), ({"role": "zookeeper-leader"}, 2), ({"role": "broker"}, 3)))
    return Fault(draws.weighted(_OTHER_KINDS), duration_us, None, trigger, target)
