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

FaultSequence = Callable[[RandomSource, FaultTiming, str, int], list[Fault]]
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


def successive_leaders(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A follower briefly falls behind. Then one leader after another fails, faster than the replicas catch up."""
    faults = []
    if rng.chance(2, 3):
        duration_us = rng.between(timing.fetch_timeout_us // 4, timing.session_timeout_us)
        faults.append(_unreachable(rng, at_us, follower_of(partition), duration_us))
        at_us += rng.between(0, duration_us)
    for _ in range(rng.between(2, 3)):
        duration_us = rng.between(timing.session_timeout_us, timing.replica_lag_us * 2)
        faults.append(_failed(rng, at_us, leader_of(partition), duration_us))
        at_us += timing.session_timeout_us + rng.between(0, timing.session_timeout_us)
    return faults


def moved_leadership(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """The leader shuts down or loses the controllers. Soon afterwards both it and the new leader are down."""
    gap_us = rng.between(timing.fetch_timeout_us // 50, timing.fetch_timeout_us)
    long_us = rng.between(timing.session_timeout_us * 2, timing.replica_lag_us * 2)
    if rng.chance(1, 2):
        first = Fault("shutdown", long_us, at_us, None, leader_of(partition))
        return [first, *_at_point(rng, "broker.became-leader", at_us, HERE, long_us, gap_us)]
    name = f"first leader {at_us}"
    first = Fault("cut-roles", long_us, at_us, None, leader_of(partition), others=timing.quorum, name=name)
    dies_us = at_us + timing.session_timeout_us + rng.between(0, timing.session_timeout_us // 2)
    return [
        first,
        Fault("kill", long_us, dies_us, None, hit_by(name)),
        *_at_point(rng, "broker.became-leader", at_us, HERE, long_us, gap_us),
    ]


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


def slow_learner(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A leader restarts, gets leadership back, begins to shut down, and does not receive the result.

    Another broker receives each change late, and acts on each for a while.
    """
    name = f"leader {at_us}"
    session_us = timing.session_timeout_us
    latency_us = rng.between(timing.fetch_timeout_us // 4, timing.fetch_timeout_us * 2 // 3)
    restart_us = rng.between(500, timing.fetch_timeout_us // 4)
    back_us = at_us + restart_us
    # Metadata takes one latency to arrive, and another until the broker knows that it is committed.
    goes_us = latency_us + rng.between(0, latency_us // 4)
    goes, unheard = (
        Trigger("broker.became-leader", 1, back_us + session_us * 2, delay_us, name)
        for delay_us in (goes_us, goes_us + rng.between(400, 4_000))
    )
    slow: Target = {"role": "follower", "partition": partition, "but": name}
    return [
        Fault("shutdown", restart_us, at_us, None, leader_of(partition), name=name),
        Fault(
            "slow",
            timing.replica_lag_us * 3,
            back_us + session_us // 2,
            None,
            slow,
            others=timing.quorum,
            direction="in",
            latency_us=latency_us,
        ),
        Fault("shutdown", session_us * 3, None, goes, hit_by(name)),
        Fault("cut-roles", session_us * 2, None, unheard, hit_by(name), others=timing.quorum),
        *([_failed(rng, back_us + session_us * 4, leader_of(partition), session_us)] if rng.chance(1, 3) else []),
    ]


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


def unsynced(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A controller loses power between a write and its fsync, and the quorum loses its leader at the same moment."""
    point = rng.choice(
        (
            "raft.appended",
            "raft.appended",
            "raft.leader-appended",
            "raft.vote-granted",
            "raft.became-leader",
            "raft.became-candidate",
            "raft.high-watermark",
            "controller.appended",
        )
    )
    trigger = Trigger(point, rng.between(1, 12), at_us)
    restart_us = rng.between(500, timing.fetch_timeout_us)
    faults = [Fault(rng.choice(("power-loss", "power-loss", "kill")), restart_us, None, trigger, HERE)]
    if rng.chance(3, 4):
        duration_us = rng.between(timing.fetch_timeout_us, timing.fetch_timeout_us * 5)
        faults.append(_unreachable(rng, None, ACTIVE, duration_us, trigger))
    return faults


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


def thin_majority(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """One voter is unavailable, so every commit depends on the leader and one follower.

    At a commit, that follower loses power and the leader is isolated. The other two must have every committed entry.
    """
    name = f"away {at_us}"
    down_us = rng.between(timing.fetch_timeout_us // 4, timing.fetch_timeout_us)
    committed = Trigger("raft.high-watermark", rng.between(1, 4), at_us + down_us // 8)
    cut_us = rng.between(timing.fetch_timeout_us * 2, timing.fetch_timeout_us * 8)
    other = {"role": "standby-controller", "but": name}
    return [
        Fault(rng.choice(("pause", "isolate")), down_us, at_us, None, {"role": "standby-controller"}, name=name),
        Fault("power-loss", rng.between(500, timing.fetch_timeout_us), None, committed, other),
        Fault("isolate", cut_us, None, committed, HERE),
    ]


def three_leaders(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """Figure 8 of the Raft paper.

    A leader is isolated with unreplicated entries. Its successor is isolated as it wins. The first leader wins again
    and is isolated as it commits. Then the second leader returns.
    """
    timeout_us = timing.fetch_timeout_us
    first_us = rng.between(timeout_us * 2, timeout_us * 4)
    second_us = rng.between(first_us, first_us + timeout_us * 6)
    wins = Trigger("raft.became-leader", 1, at_us)
    commits = Trigger("raft.high-watermark", 1, at_us + timeout_us // 2)
    return [
        Fault("isolate", first_us, at_us, None, ACTIVE),
        Fault("isolate", second_us, None, wins, HERE),
        Fault("isolate", rng.between(timeout_us * 4, timeout_us * 10), None, commits, HERE),
    ]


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


def deaf_leader(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A leader receives nothing but can still send."""
    target = rng.choice((ACTIVE, ACTIVE, leader_of(partition)))
    duration_us = rng.between(timing.fetch_timeout_us * 2, timing.fetch_timeout_us * 8)
    return [Fault("one-way", duration_us, at_us, None, target, direction="in")]


def late_request(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A broker is killed and restarts before its session expires.

    While it tries to register, it is cut off from the controllers and killed again. Its registration may arrive when
    its next incarnation is unreachable.
    """
    name = f"asked {at_us}"
    session_us = timing.session_timeout_us
    restart_us = rng.between(500, session_us // 4)
    cut_us = at_us + restart_us + rng.between(session_us // 20, session_us // 2)
    silent_us = rng.between(session_us * 2, session_us * 5)
    return [
        Fault("kill", restart_us, at_us, None, follower_of(partition), name=name),
        Fault("cut-roles", silent_us, cut_us, None, hit_by(name), others=timing.quorum),
        Fault("kill", restart_us, cut_us + rng.between(session_us // 2, session_us), None, hit_by(name)),
        Fault(
            rng.choice(("pause", "pause", "isolate")),
            rng.between(session_us * 2, session_us * 4),
            cut_us + silent_us + rng.between(session_us // 2, session_us * 3 // 2),
            None,
            hit_by(name),
        ),
    ]


def last_replica_standing(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """The followers become unavailable one after another until only the leader is in the ISR. Then it fails."""
    faults = []
    for _ in range(2):
        duration_us = rng.between(timing.replica_lag_us, timing.replica_lag_us * 2)
        faults.append(_unreachable(rng, at_us, follower_of(partition), duration_us))
        at_us += rng.between(0, timing.session_timeout_us)
    at_us += rng.between(timing.session_timeout_us, timing.replica_lag_us)
    faults.append(_failed(rng, at_us, leader_of(partition), timing.session_timeout_us))
    return faults


def zombie_consumer(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A consumer pauses past its session timeout and resumes with its old assignment. Its coordinator may move."""
    session_us = timing.client_session_us
    faults = [Fault("pause", rng.between(session_us // 2, session_us * 2), at_us, None, {"role": "client"})]
    if rng.chance(1, 3):
        faults.append(_failed(rng, at_us + rng.between(0, session_us), leader_of(partition), session_us))
    return faults


def _failed(rng: RandomSource, at_us: int, target: Target, duration_us: int) -> Fault:
    """Return a fault that takes the target out: a kill, power loss, isolation, pause or shutdown."""
    kind = rng.weighted((("kill", 3), ("power-loss", 3), ("isolate", 2), ("pause", 1), ("shutdown", 1)))
    return Fault(kind, duration_us, at_us, None, target)


def _unreachable(
    rng: RandomSource, at_us: int | None, target: Target, duration_us: int, trigger: Trigger | None = None
) -> Fault:
    """Return a fault that makes the target unreachable without stopping its process."""
    kind = rng.weighted((("isolate", 3), ("cut-roles", 2), ("pause", 2)))
    return Fault(kind, duration_us, at_us, trigger, target, others="brokers" if kind == "cut-roles" else None)


def _at_point(
    rng: RandomSource, point: str, from_us: int, target: Target, duration_us: int, gap_us: int
) -> list[Fault]:
    """Return a kill or power loss at the first or second occurrence of `point` after `from_us + gap_us`."""
    kind = rng.choice(("kill", "power-loss"))
    return [Fault(kind, duration_us, None, Trigger(point, rng.between(1, 2), from_us + gap_us), target)]
