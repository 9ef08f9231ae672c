"""Sequences in which leadership moves while the old and the new leader cannot exchange their writes.

A failover takes a session timeout and removes the old leader from the ISR. An election that an operator requests is
immediate and keeps the old leader in the ISR, so most of these sequences use one.
"""

from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.sequences.kraft import HERE, follower_of, hit_by, leader_of


def alternating_leaders(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A broker restarts, catches up, and is cut off from the other brokers. Leadership moves to it and away again.

    Each side then has records that the other has never seen, in alternating epochs.
    """
    name = f"preferred {at_us}"
    turn_us = timing.replica_lag_us // 3
    cut_us = at_us + timing.session_timeout_us * 2
    leads_us = cut_us + rng.between(turn_us // 2, turn_us)
    goes_us = leads_us + rng.between(turn_us, turn_us * 2)
    return [
        Fault("shutdown", rng.between(500, turn_us // 8), at_us, None, leader_of(partition), name=name),
        Fault("cut-roles", goes_us - cut_us + turn_us, cut_us, None, hit_by(name), others="brokers"),
        *_preferred_elections(timing, leads_us),
        Fault("shutdown", rng.between(500, turn_us), goes_us, None, hit_by(name)),
    ]


def brief_leadership(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A broker gets leadership back, then loses the controllers and does not learn that leadership has moved on.

    Another broker receives each change late.
    """
    session_us, name = timing.session_timeout_us, f"preferred {at_us}"
    leads_us = at_us + session_us * 3 // 2
    latency_us = rng.between(timing.fetch_timeout_us // 4, timing.fetch_timeout_us * 9 // 10)
    goes_us = leads_us + timing.fetch_timeout_us // 2 + rng.below(latency_us * 2)
    return [
        Fault("shutdown", rng.between(500, session_us // 8), at_us, None, leader_of(partition), name=name),
        Fault(
            "slow",
            session_us * 3,
            leads_us - latency_us,
            None,
            {**follower_of(partition), "but": name},
            others=timing.quorum,
            direction="in",
            latency_us=latency_us,
        ),
        *_preferred_elections(timing, leads_us),
        Fault("shutdown", session_us * 3, goes_us, None, hit_by(name)),
        Fault("cut-roles", session_us * 2, goes_us + rng.between(400, 3_000), None, hit_by(name), others=timing.quorum),
    ]


def deposed_by_election(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A leader is cut off from its followers and keeps appending. The operator elects other leaders.

    The old leader returns while it is still in the ISR.
    """
    turn_us = rng.between(timing.replica_lag_us // 6, timing.replica_lag_us // 3)
    return [
        Fault("cut-roles", turn_us * 2, at_us, None, leader_of(partition), others="brokers"),
        *(Fault("reassign-partition", 0, at_us, None, {}, partition=partition) for partition in timing.partitions),
        *_preferred_elections(timing, at_us + turn_us),
    ]


def isolated_commit(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A coordinator is cut off from all servers as it appends an offset commit.

    Some clients find the new coordinator. The old one returns while the committing client still waits.
    """
    session_us = timing.session_timeout_us
    cut_us = session_us * 2 + rng.between(0, session_us * 3 // 4)
    taken, replaced = (Trigger("coordinator.commit-appended", 1, at_us, delay_us) for delay_us in (0, session_us))
    return [
        Fault("cut-roles", cut_us, None, taken, HERE, others=timing.quorum),
        Fault("cut-roles", session_us * 4 // 3, None, taken, HERE, others="brokers"),
        *(Fault("reset", 0, None, replaced, {"role": "client"}, others="brokers") for _ in range(2)),
    ]


def _preferred_elections(timing: FaultTiming, at_us: int) -> list[Fault]:
    return [
        Fault("elect-leader", 0, at_us, None, {}, partition=partition, election="preferred")
        for partition in timing.partitions
    ]
