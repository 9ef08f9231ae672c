"""Stories of an office that changes hands while its holders cannot tell each other what they have written.

A fail-over takes a session's time, and leaves the former leader out of the ISR. An operator's election takes no time
and leaves it in, so that most of these stories have one.
"""

from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.sequences.kraft import HERE, follower_of, leader_of, struck


def troubled_birth(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """The first controllers of a new cluster lose their quorum as they take office, one after the other."""
    timeout_us = rhythm.fetch_timeout_us
    return [
        Fault("cut-roles", draws.between(timeout_us * 2, timeout_us * 3), None,
              Trigger("controller.claimed", count + 1, 0), HERE, others=rhythm.quorum)
        for count in range(draws.between(1, 3))]


def there_and_back(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A broker restarts, and is cut off from the others once it is in sync. Its partitions are handed back to it, and
    fall to its heirs again: each side has written what the other has never seen, in epochs that alternate."""
    name = f"preferred {at_us}"
    turn_us = rhythm.replica_lag_us // 3
    cut_us = at_us + rhythm.session_timeout_us * 2
    leads_us = cut_us + draws.between(turn_us // 2, turn_us)
    goes_us = leads_us + draws.between(turn_us, turn_us * 2)
    return [
        Fault("shutdown", draws.between(500, turn_us // 8), at_us, None, leader_of(partition), name=name),
        Fault("cut-roles", goes_us - cut_us + turn_us, cut_us, None, struck(name), others="brokers"),
        *_preferred_elections(rhythm, leads_us),
        Fault("shutdown", draws.between(500, turn_us), goes_us, None, struck(name)),
    ]


def brief_reign(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """Operators hand partitions to a broker that then loses the controllers, and believes that it leads when they have
    gone back. Another broker hears late of each change."""
    session_us, name = rhythm.session_timeout_us, f"preferred {at_us}"
    leads_us = at_us + session_us * 3 // 2
    latency_us = draws.between(rhythm.fetch_timeout_us // 4, rhythm.fetch_timeout_us * 9 // 10)
    goes_us = leads_us + rhythm.fetch_timeout_us // 2 + draws.below(latency_us * 2)
    return [
        Fault("shutdown", draws.between(500, session_us // 8), at_us, None, leader_of(partition), name=name),
        Fault("slow", session_us * 3, leads_us - latency_us, None, {**follower_of(partition), "but": name},
              others=rhythm.quorum, direction="in", latency_us=latency_us),
        *_preferred_elections(rhythm, leads_us),
        Fault("shutdown", session_us * 3, goes_us, None, struck(name)),
        Fault("cut-roles", session_us * 2, goes_us + draws.between(400, 3_000), None, struck(name),
              others=rhythm.quorum),
    ]


def deposed_by_order(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A leader is cut off from its followers and writes on. Operators let others lead, and it is back while it still
    counts as in sync."""
    turn_us = draws.between(rhythm.replica_lag_us // 6, rhythm.replica_lag_us // 3)
    return [
        Fault("cut-roles", turn_us * 2, at_us, None, leader_of(partition), others="brokers"),
        *(Fault("reassign-partition", 0, at_us, None, {}, partition=each) for each in rhythm.partitions),
        *_preferred_elections(rhythm, at_us + turn_us)]


def lonely_commit(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A coordinator is cut off from all servers as it takes a commit. Some clients find its successor, and it is back
    while the one that has committed still waits."""
    session_us = rhythm.session_timeout_us
    cut_us = session_us * 2 + draws.between(0, session_us * 3 // 4)
    taken, replaced = (Trigger("coordinator.commit-appended", 1, at_us, delay_us) for delay_us in (0, session_us))
    return [
        Fault("cut-roles", cut_us, None, taken, HERE, others=rhythm.quorum),
        Fault("cut-roles", session_us * 4 // 3, None, taken, HERE, others="brokers"),
        *(Fault("reset", 0, None, replaced, {"role": "client"}, others="brokers") for _ in range(2))]


def slow_witness(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """One follower of the ensemble is down, and the other one has a slow disk. As something is committed it loses
    power, the leader dies, and the two followers go on by themselves."""
    session_us, away, slow = rhythm.session_timeout_us, f"away {at_us}", f"slow {at_us}"
    committed = Trigger("zookeeper.committed", draws.between(1, 3), at_us + session_us // 8)
    return [
        Fault("kill", session_us, at_us, None, {"role": "zookeeper-follower"}, name=away),
        Fault("slow-fsync", session_us, at_us, None, {"role": "zookeeper-follower", "but": away}, name=slow,
              delay_us=draws.between(session_us // 100, session_us // 10)),
        Fault("reassign-partition", 0, committed.from_us, None, {}, partition=partition),
        Fault("power-loss", session_us // 4, None, committed, struck(slow)),
        Fault("kill", session_us * 2, None, committed, HERE),
    ]


def _preferred_elections(rhythm: FaultTiming, at_us: int) -> list[Fault]:
    return [Fault("elect-leader", 0, at_us, None, {}, partition=partition, election="preferred")
            for partition in rhythm.partitions]
