"""Fault sequences for ZooKeeper mode.

Sessions expire unnoticed, brokers return with a new session, and a replaced controller keeps working.
"""

from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.sequences.kraft import (
    ACTIVE,
    HERE,
    follower_of,
    hit_by,
    leader_of,
)


def zombie_controller(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """The active controller is paused past its session, or cut off from ZooKeeper, with events in its queue.

    Another controller is elected, and the old one returns.
    """
    session_us = timing.session_timeout_us
    down_us = session_us + rng.between(session_us // 4, session_us * 2)
    name = f"zombie {at_us}"
    faults = []
    if rng.chance(2, 3):
        delay_us = rng.between(timing.fetch_timeout_us // 4, session_us // 2)
        faults.append(Fault("slow-controller", down_us * 2, at_us, None, ACTIVE, delay_us=delay_us))
    at_us += rng.between(0, timing.fetch_timeout_us)
    kind = rng.weighted((("cut-roles", 3), ("pause", 2), ("expire-session", 1)))
    faults.append(Fault(kind, down_us, at_us, None, ACTIVE, others=timing.quorum, name=name))
    for _ in range(rng.between(0, 2)):
        at_us += rng.between(timing.fetch_timeout_us, session_us)
        faults.append(_broker_fault(rng, timing, partition, at_us))
    return faults


def deleted_controller(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """The operator deletes /controller while a broker's return or an ISR change is in the controller's queue.

    Another controller is elected at once. The old one still has its session and notices too late.
    """
    session_us = timing.session_timeout_us
    delay_us = rng.between(timing.fetch_timeout_us // 4, session_us // 5)
    deposed, back = f"deposed {at_us}", f"back {at_us}"
    down_us = session_us * 4 // 3 + rng.between(0, session_us)
    if rng.chance(1, 4):
        down_us = rng.between(500, session_us)
    later_us = rng.between(0, delay_us)
    point = rng.choice(
        (
            "broker.registered",
            "broker.registered",
            "broker.registered",
            "broker.isr-proposed",
            "broker.isr-proposed",
            "controller.alter-partition",
            "controller.appended",
        )
    )
    moment = Trigger(point, rng.between(1, 2), at_us + 1_000, later_us)
    if point == "broker.registered":
        moment = Trigger(point, 1, at_us + 1_000, later_us, back)
    faults = [
        Fault("slow-controller", session_us * 4, at_us, None, ACTIVE, delay_us=delay_us, name=deposed),
        Fault(
            rng.choice(("kill", "power-loss", "shutdown")),
            down_us,
            at_us + rng.between(0, delay_us),
            None,
            {"role": "broker", "but": deposed},
            name=back,
        ),
        Fault("delete-controller", 0, None, moment),
    ]
    if rng.chance(1, 3):
        faults.append(Fault("delete-controller", 0, at_us + rng.between(0, session_us * 3)))
    return faults


def delayed_deletion(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """During a topic deletion, the controller is cut off from a broker and then from ZooKeeper.

    Its successor deletes the topic, and the topic is created again while the old StopReplica request is in flight.
    """
    session_us = timing.session_timeout_us
    begins, later = (
        Trigger("controller.topic-deletion", 1, at_us, delay_us)
        for delay_us in (0, rng.between(session_us * 3 // 10, session_us))
    )
    unheard_us = session_us * 2 + rng.between(session_us // 5, session_us)
    return [
        Fault("link", unheard_us, None, begins, {"role": "standby-controller"}, other=HERE),
        Fault("cut-roles", session_us * 5 // 2 + rng.between(0, session_us), None, later, HERE, others=timing.quorum),
    ]


def half_synchronised(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """Both ZooKeeper followers are killed as the leader proposes a transaction.

    One returns and restores the quorum. Both it and the leader fail before it serves. The leader returns last.
    """
    name, other, old = f"learner {at_us}", f"other {at_us}", f"old leader {at_us}"
    fetch_us, session_us = timing.fetch_timeout_us, timing.session_timeout_us
    proposed = Trigger("zookeeper.proposed", rng.between(1, 30), at_us)
    leads = Trigger("zookeeper.leading", 1, at_us)
    down_us = rng.between(fetch_us, session_us)
    gone = rng.choice(("kill", "power-loss"))
    last_us = down_us + session_us + rng.between(0, session_us * 2)
    return [
        Fault("kill", down_us, None, proposed, {"role": "zookeeper-follower"}, name=name),
        Fault(gone, down_us + session_us, None, proposed, {"role": "zookeeper-follower", "but": name}, name=other),
        Fault(rng.choice(("kill", "power-loss")), last_us, None, leads, HERE, name=old),
        Fault("power-loss", rng.between(500, fetch_us), None, leads, hit_by(name)),
    ]


def _broker_fault(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> Fault:
    target = rng.choice((leader_of(partition), follower_of(partition)))
    kind = rng.choice(("kill", "power-loss", "expire-session", "shutdown"))
    return Fault(kind, rng.between(500, timing.session_timeout_us), at_us, None, target)
