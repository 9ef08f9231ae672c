"""Fault sequences for partitions and the Raft quorum, and the helpers that all sequences share.

Random episodes reach the states that one or two independent faults can cause. Other states need a specific order: a
follower falls behind and then its leader dies, or a request is in flight while the replica that it names restarts. Each
use of a sequence chooses new targets, kinds and times.
"""

from collections.abc import Callable, Mapping
from typing import Any

from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.core.targets import RandomSource

type FaultSequence = Callable[[RandomSource, FaultTiming, str, int], list[Fault]]
Target = Mapping[str, Any]

ACTIVE: Target = {"role": "active-controller"}
HERE: Target = {"role": "here"}


def leader_of(partition: str) -> Target:
    return {"role": "leader", "partition": partition}


def follower_of(partition: str) -> Target:
    return {"role": "follower", "partition": partition}


def hit_by(name: str) -> Target:
    """Return the target for the node that the fault with this name hit."""
    return {"role": "struck", "name": name}


def request_under_way(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A leader proposes an ISR and is cut off from the controllers.

    Meanwhile a replica in the proposal restarts. The proposal arrives late, and then the leader fails.
    """
    name = f"follower {at_us}"
    restart_us = rng.between(500, timing.fetch_timeout_us // 2)
    asked = Trigger("broker.isr-proposed", rng.between(1, 4), at_us + timing.fetch_timeout_us)
    cut_us = rng.between(timing.fetch_timeout_us, timing.session_timeout_us)
    dies_us = at_us + timing.session_timeout_us * 2 + rng.between(0, timing.replica_lag_us)
    return [
        Fault("power-loss", restart_us, at_us, None, follower_of(partition), name=name),
        Fault(rng.choice(("cut-roles", "cut-roles", "pause")), cut_us, None, asked, HERE, others=timing.quorum),
        Fault("power-loss", restart_us, None, asked, rng.choice((hit_by(name), follower_of(partition)))),
        _failed(rng, dies_us, leader_of(partition), timing.replica_lag_us),
    ]


def returning_follower(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A follower outside the ISR catches up while it is cut off from the controllers.

    The proposal to add it arrives late: it has restarted after a power loss, or its session has expired.
    """
    name = f"returning {at_us}"
    session_us = timing.session_timeout_us
    behind_us = timing.replica_lag_us * 3 // 2 + rng.between(0, timing.replica_lag_us // 2)
    loses_power = rng.chance(1, 2)
    silent_us = rng.between(session_us * (3 if loses_power else 5) // 10, session_us * 8 // 10)
    back_us = at_us + behind_us
    asked = Trigger("broker.isr-proposed", rng.between(1, 3), back_us)
    restart_us = rng.between(500, timing.fetch_timeout_us // 2)
    late_us = rng.between(session_us * (3 if loses_power else 6) // 10, session_us * 9 // 10)
    faults = [
        Fault("cut-roles", behind_us, at_us, None, follower_of(partition), others="brokers", name=name),
        Fault(
            "cut-roles",
            silent_us + (restart_us if loses_power else session_us),
            back_us - silent_us,
            None,
            hit_by(name),
            others=timing.quorum,
        ),
        Fault("cut-roles", late_us, None, asked, HERE, others=timing.quorum),
    ]
    if loses_power:
        faults.append(Fault("power-loss", restart_us, None, asked, hit_by(name)))
    if rng.chance(1, 2):
        faults.append(_failed(rng, back_us + session_us, leader_of(partition), timing.replica_lag_us))
    return faults


def slow_reboot(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A follower loses power and returns near the end of its session, cut off from the brokers. The leader fails."""
    session_us = timing.session_timeout_us
    down_us = session_us + rng.between(-session_us // 10, session_us // 4)
    if rng.chance(1, 3):
        down_us = rng.between(500, session_us // 2)
    name = f"rebooted {at_us}"
    faults = [Fault("power-loss", down_us, at_us, None, follower_of(partition), name=name)]
    if rng.chance(1, 3):
        faults.append(_failed(rng, at_us + rng.between(1, down_us), ACTIVE, session_us))
    blocked_us = rng.between(session_us, timing.replica_lag_us)
    faults.append(Fault("cut-roles", blocked_us, at_us + down_us, None, hit_by(name), others="brokers"))
    dies_us = at_us + down_us + rng.between(0, blocked_us)
    for _ in range(rng.between(1, 2)):
        faults.append(_failed(rng, dies_us, leader_of(partition), timing.replica_lag_us))
        dies_us += rng.between(session_us, session_us * 2)
    return faults


def stale_follower(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A broker receives no more metadata while leadership moves several times."""
    blind_us = rng.between(timing.session_timeout_us // 2, timing.replica_lag_us)
    blind = rng.choice((follower_of(partition), leader_of(partition)))
    faults = [Fault("cut-roles", blind_us, at_us, None, blind, others=timing.quorum)]
    for _ in range(rng.between(1, 3)):
        at_us += rng.between(timing.fetch_timeout_us // 10, timing.session_timeout_us)
        duration_us = rng.between(timing.fetch_timeout_us, timing.replica_lag_us)
        faults.append(_failed(rng, at_us, leader_of(partition), duration_us))
    return faults


def lagging_metadata(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A follower has a slow link to the controllers, so it receives each change late.

    The leader is down long enough to be replaced. As it rejoins the ISR, the new leader loses the controllers, and
    leadership returns to the old one.
    """
    session_us = timing.session_timeout_us
    gone_us = at_us + rng.between(0, session_us // 2)
    slow_us = gone_us - at_us + rng.between(session_us * 5 // 2, session_us * 4)
    kind = rng.choice(("kill", "kill", "power-loss", "isolate"))
    down_us = rng.between(session_us // 4 if kind != "isolate" else session_us, session_us * 5 // 4)
    returned = Trigger("broker.isr-committed", rng.between(1, 3), gone_us + session_us)
    return [
        Fault(
            "slow",
            slow_us,
            at_us,
            None,
            follower_of(partition),
            others=timing.quorum,
            latency_us=rng.between(timing.fetch_timeout_us // 4, session_us // 5),
        ),
        Fault(kind, down_us, gone_us, None, leader_of(partition)),
        Fault("cut-roles", rng.between(session_us * 2, session_us * 5), None, returned, HERE, others=timing.quorum),
    ]


def contested_elections(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """Each winner of a quorum election fails as it wins, and returns while other candidates still request votes."""
    faults = [
        Fault(
            rng.choice(("kill", "power-loss", "shutdown")),
            rng.between(500, timing.fetch_timeout_us),
            at_us,
            None,
            ACTIVE,
        )
    ]
    for _ in range(rng.between(1, 4)):
        trigger = Trigger(
            rng.weighted((("raft.became-leader", 3), ("raft.became-candidate", 1), ("raft.leader-appended", 2))),
            rng.between(1, 2),
            at_us,
        )
        restart_us = rng.between(500, rng.choice((3_000, 20_000, timing.fetch_timeout_us)))
        kind = rng.choice(("kill", "power-loss", "isolate", "pause"))
        faults.append(
            Fault(kind, restart_us if kind in ("kill", "power-loss") else restart_us * 4, None, trigger, HERE)
        )
        at_us += rng.between(timing.fetch_timeout_us // 2, timing.fetch_timeout_us * 2)
    return faults


def split_vote(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """The quorum's leader is killed and restarts at once, so all followers start an election.

    One candidate is briefly cut off from the old leader. A voter grants its vote, loses power, and returns before the
    election ends. The winner is isolated before the others learn of it.
    """
    name = f"voter {at_us}"
    brief_us = timing.fetch_timeout_us // 10
    stands = Trigger("raft.became-candidate", rng.weighted(((1, 3), (2, 1))), at_us)
    votes = Trigger("raft.vote-granted", rng.weighted(((1, 3), (2, 1))), at_us)
    wins = Trigger("raft.became-leader", 1, at_us)
    return [
        Fault("kill", rng.between(500, brief_us // 2), at_us, None, ACTIVE, name=name),
        Fault("link", rng.between(brief_us // 4, brief_us * 3), None, stands, HERE, hit_by(name)),
        Fault("power-loss", rng.between(500, brief_us), None, votes, HERE),
        Fault("isolate", rng.between(brief_us * 2, brief_us * 10), None, wins, HERE),
    ]


def forgetful_winner(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """The quorum's leader pauses just long enough to cause an election.

    One candidate's requests are delayed. The other wins, loses power, and returns while those requests are in flight.
    """
    timeout_us = timing.fetch_timeout_us
    heard_us = rng.between(timeout_us // 20, timeout_us // 5)
    down_us = heard_us + timeout_us * rng.between(80, 98) // 100
    wins = Trigger("raft.became-leader", 1, at_us)
    return [
        Fault(
            "slow",
            timeout_us * 3,
            at_us,
            None,
            {"role": "standby-controller"},
            others="controllers",
            direction="out",
            latency_us=heard_us,
        ),
        Fault("pause", down_us, at_us, None, ACTIVE),
        Fault("power-loss", rng.between(200, heard_us // 2), None, wins, HERE),
    ]


def _failed(rng: RandomSource, at_us: int, target: Target, duration_us: int) -> Fault:
    """Return a fault that takes the target out: a kill, power loss, isolation, pause or shutdown."""
    kind = rng.weighted((("kill", 3), ("power-loss", 3), ("isolate", 2), ("pause", 1), ("shutdown", 1)))
    return Fault(kind, duration_us, at_us, None, target)
