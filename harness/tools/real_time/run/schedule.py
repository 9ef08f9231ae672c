"""Random schedules for real servers. Faults are injected at fixed times, because real servers have no failpoints.

A failpoint is a place in the model's code for which a fault can wait. An episode is a few faults that belong together,
and `Swarm` is the simulation's generator of episodes.
"""

from collections.abc import Sequence
from dataclasses import replace

from fencepost.harness.engines.servers.cluster import RealCluster
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.modes import Mode
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault, sorted_by_time
from fencepost.nemesis.core.fields import FaultError
from fencepost.nemesis.generators.registry import TIMED
from fencepost.nemesis.generators.selection import GENERAL, episodes_of_missing, selected_kinds, split_excluded
from fencepost.nemesis.generators.swarm import Swarm
from fencepost.nemesis.schedule.reading import without_dangling
from fencepost.nemesis.sequences.catastrophic import CATASTROPHIC

#: Without rests, one episode of faults begins in each interval of this length.
_EPISODE_US = 6_000_000
#: Up to this many kinds, each occurs in every schedule. More would leave the servers no time to recover.
_FEW_KINDS = 4


def kinds_for(cluster: RealCluster, selection: str, mode: Mode) -> tuple[str, ...]:
    """Return the kinds of fault to generate for `selection`, the value of --faults.

    Kinds that are named one by one are all returned. The sets `all` and `core` lose the kinds that this cluster cannot
    inject, and those that might wipe the last copy of committed data. They also lose `hold`, which delivers requests
    late, because no release of Kafka withstands that.

    Raises FaultError for an unknown kind, and for the sets `beyond` and `general`.
    """
    for name in (CATASTROPHIC, GENERAL):
        if name in selection.split(","):
            raise FaultError(f"{name} is for the simulation only")
    selected = selected_kinds(selection, mode)
    if split_excluded(selection)[0] not in ("all", "core"):
        return selected
    server = (*cluster.brokers, *cluster.zookeepers)[0]  # any one stands for all
    return tuple(
        kind
        for kind in selected
        if cluster.cannot(kind, server) is None
        and not has_trait(kind, Trait.HOLDS_MESSAGES)
        and not (has_trait(kind, Trait.WIPES_DISK) and cluster.last_copy_on(server, None))
    )


def random_schedule(seed: int, timing: FaultTiming, kinds: Sequence[str], rest_us: int | None = None) -> list[Fault]:
    """Return episodes of these kinds for the whole fault period. Each fault has its own random stream.

    rest_us: the least time between two episodes, in which the servers recover. With None they may overlap.
    """
    rng = Stream(seed, "schedule")
    swarm = Swarm.of_all(rng, timing, (TIMED,), kinds)
    longest_us = 2 * swarm.timing.replica_lag_us  # of one fault: enough for a follower to leave the ISR
    faults: list[Fault] = []
    # Each episode starts at a random time within `spread_us` from `begin_us`, which then moves on.
    begin_us = timing.begin_us
    spread_us = _EPISODE_US if rest_us is None else rest_us // 2
    while begin_us < timing.end_us:
        episode = swarm.episode(rng.between(begin_us, min(begin_us + spread_us, timing.end_us) - 1))[0]
        faults += episode
        if rest_us is None or not episode:
            begin_us += spread_us
        else:
            begin_us = (
                max(begin_us, *(planned.begin_us + min(planned.duration_us, longest_us) for planned in episode))
                + rest_us
            )
    if len(kinds) <= _FEW_KINDS:
        faults += episodes_of_missing(rng, timing, kinds, faults)
    # Drop the faults that begin too late, and the references to them. `draws` is the number of a fault's random stream.
    return sorted_by_time(
        [
            replace(fault, duration_us=min(fault.duration_us, longest_us), draws=index)
            for index, fault in enumerate(without_dangling(fault for fault in faults if fault.begin_us < timing.end_us))
        ]
    )
