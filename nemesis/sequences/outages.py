"""A sequence for tiered storage, in which a replica that has just returned must take over its partition.

Of all replicas, it knows least about the remote segments, and its local segments differ most from them. The *outage* is
the time in which the leader and another follower are down.
"""

from collections.abc import Collection, Sequence
from dataclasses import replace

from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault, sorted_by_time
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.schedule.reading import without_dangling


def with_outage(faults: Sequence[Fault], rng: RandomSource, timing: FaultTiming, named: Collection[str]) -> list[Fault]:
    """Return the schedule, for most seeds with an outage of the first partition in place of its early faults.

    One follower falls behind, and returns. The other replicas stop when it has caught up. Or they stop before that, and
    an operator elects it uncleanly.

    named: the kinds that the run must inject. The last timed fault of each stays.
    """
    partition = timing.partitions[0]
    session_us = timing.session_timeout_us
    begin_us = rng.between(timing.begin_us, max(timing.begin_us, (timing.begin_us + timing.end_us) // 3))
    behind_us = rng.between(2 * session_us, 4 * session_us)
    is_unclean = rng.chance(2, 5)
    outage_us = begin_us + behind_us + (0 if is_unclean else rng.between(session_us // 2, session_us))
    end_us = outage_us + 2 * session_us
    if rng.chance(1, 3) or end_us >= timing.end_us:
        return list(faults)
    follower = {"role": "follower", "partition": partition}
    outage = [
        Fault("kill", behind_us, begin_us, target=follower, name="behind"),
        Fault("kill", 2 * session_us, outage_us, target={**follower, "but": "behind"}),
        Fault("kill", 2 * session_us, outage_us + 1, target={"role": "leader", "partition": partition}),
    ]
    if is_unclean:
        # The operator tries several times, because a request may go to a broker that is down.
        times_us = [outage_us + session_us * tenths // 10 for tenths in range(12, 20)]
        outage += [Fault("elect-leader", 0, at_us, partition=partition, election="unclean") for at_us in times_us]
    else:
        # Copying stops within the records that the follower gets at once, so the two leaders' segments overlap.
        stop_us = begin_us + behind_us * 3 // 4
        outage.append(Fault("lose-store-answers", outage_us - stop_us, stop_us))
    later = faults_after(faults, end_us, named)
    return sorted_by_time([replace(fault, draws=position) for position, fault in enumerate([*outage, *later])])


def faults_after(faults: Sequence[Fault], at_us: int, named: Collection[str]) -> list[Fault]:
    """Return the faults after this time, the catastrophic ones, and the last timed one of each named kind."""
    needed = {fault.kind: fault for fault in faults if fault.kind in named and fault.at_point is None}.values()
    return without_dangling(fault for fault in faults if fault.begin_us > at_us or fault in needed or fault.beyond)
