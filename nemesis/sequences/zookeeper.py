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


def zombie_requests(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A broker is cut off from the active controller, whose requests to it pile up.

    The controller is then cut off from ZooKeeper and replaced. It reaches the broker again before it learns that.
    """
    session_us = timing.session_timeout_us
    unheard_us = session_us * 2 + rng.between(session_us // 5, session_us)
    cut_us = session_us * 5 // 2 + rng.between(0, session_us)
    deaf = rng.choice((follower_of(partition), leader_of(partition), {"role": "standby-controller"}))
    faults = [
        Fault("link", unheard_us, at_us, None, deaf, other=ACTIVE),
        Fault(
            "cut-roles",
            cut_us,
            at_us + rng.between(session_us * 3 // 10, session_us),
            None,
            ACTIVE,
            others=timing.quorum,
        ),
    ]
    if rng.chance(1, 3):
        faults.append(_broker_fault(rng, timing, partition, at_us + rng.between(0, session_us * 3)))
    return faults


def unseen_bounce(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A broker loses power and its session, and registers again while the controller is too slow to notice.

    Soon afterwards the partition's leader fails.
    """
    session_us = timing.session_timeout_us
    name = f"bounced {at_us}"
    slow_us = session_us * 3
    delay_us = rng.between(session_us // 2, session_us * 2)
    target = rng.choice((follower_of(partition), follower_of(partition), leader_of(partition)))
    faults = [
        Fault("slow-controller", slow_us, at_us, None, ACTIVE, delay_us=delay_us),
        Fault(
            "power-loss", rng.between(500, session_us), at_us + rng.between(0, session_us // 4), None, target, name=name
        ),
    ]
    if rng.chance(2, 3):
        faults.append(Fault("cut-roles", session_us * 2, at_us + session_us, None, hit_by(name), others="brokers"))
    dies_us = at_us + slow_us + rng.between(0, session_us)
    faults.append(
        Fault(rng.choice(("kill", "isolate", "shutdown")), session_us * 2, dies_us, None, leader_of(partition))
    )
    return faults


def quick_restart(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """Up to three times, a broker crashes and restarts before its session expires."""
    faults = []
    for _ in range(rng.between(1, 3)):
        target = rng.choice((leader_of(partition), follower_of(partition), ACTIVE))
        restart_us = rng.between(500, timing.session_timeout_us // 2)
        faults.append(Fault(rng.choice(("kill", "power-loss")), restart_us, at_us, None, target))
        at_us += rng.between(timing.session_timeout_us // 2, timing.session_timeout_us * 2)
    return faults


def lost_sessions(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """The sessions of running brokers expire one after another."""
    faults = []
    for _ in range(rng.between(1, 4)):
        target = rng.choice((ACTIVE, leader_of(partition), follower_of(partition)))
        faults.append(Fault("expire-session", 0, at_us, None, target))
        at_us += rng.between(500, timing.session_timeout_us)
    return faults


def late_requests(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A broker is cut off from the controller, whose requests wait. Meanwhile one of the two is replaced."""
    session_us = timing.session_timeout_us
    name = f"unheard {at_us}"
    cut_us = rng.between(session_us, session_us * 2)
    faults = [Fault("link", cut_us, at_us, None, follower_of(partition), other=ACTIVE, name=name)]
    at_us += rng.between(0, timing.fetch_timeout_us)
    faults.append(_broker_fault(rng, timing, partition, at_us))
    second = rng.choice((ACTIVE, hit_by(name)))
    kind = rng.choice(("power-loss", "expire-session", "pause", "cut-roles"))
    faults.append(
        Fault(
            kind,
            rng.between(500, session_us * 2),
            at_us + rng.between(0, session_us),
            None,
            second,
            others=timing.quorum,
        )
    )
    return faults


def lost_answers(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """The ZooKeeper leader fails or is isolated at a proposal or commit, so responses are lost but writes are not."""
    point = rng.choice(("zookeeper.committed", "zookeeper.committed", "zookeeper.proposed"))
    trigger = Trigger(point, rng.between(1, 60), at_us)
    kind = rng.choice(("kill", "power-loss", "isolate", "pause"))
    return [Fault(kind, rng.between(timing.fetch_timeout_us, timing.session_timeout_us), None, trigger, HERE)]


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
