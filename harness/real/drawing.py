"""Schedules for real servers, drawn from the seed: faults at times only, for nobody sees what point a server passes."""

from collections.abc import Sequence
from dataclasses import replace

from fencepost.harness.real.cluster import RealCluster
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.fields import FaultError
from fencepost.nemesis.generators.core_faults import sorted_by_time
from fencepost.nemesis.generators.selection import ExtraFaultGenerator, selected_kinds
from fencepost.nemesis.sequences.beyond import BEYOND

#: One episode of faults begins in each such time.
_EPISODE_US = 6_000_000


def kinds_for(cluster: RealCluster, selection: str, mode: str) -> tuple[str, ...]:
    """Those of the selected kinds that the cluster can have; all of them where they were named one by one.

    No release withstands late requests (`hold`), so that they are for those who ask for them.

    Raises FaultError for a kind that is not known, and for `beyond`.
    """
    if BEYOND in selection.split(","):
        raise FaultError(f"{BEYOND} is for the simulation only")
    selected = selected_kinds(selection, mode)
    if selection not in ("all", "core"):
        return selected
    server = (*cluster.brokers, *cluster.zookeepers)[0]
    return tuple(
        kind for kind in selected if cluster.cannot(kind, server) is None and not has_trait(kind, Trait.HOLDS_MESSAGES)
        and not (has_trait(kind, Trait.WIPES_DISK) and cluster.last_copy_on(server, None)))


def draw_schedule(seed: int, rhythm: FaultTiming, kinds: Sequence[str]) -> list[Fault]:
    """Episodes of these kinds from the rhythm's beginning to its end, each fault with the number of its own stream."""
    draws = Stream(seed, "schedule")
    drawing = ExtraFaultGenerator(draws, rhythm.normalized(), kinds)
    for begin_us in range(rhythm.begin_us, rhythm.end_us, _EPISODE_US):
        drawing.episode(draws.between(begin_us, min(begin_us + _EPISODE_US, rhythm.end_us) - 1))
    return sorted_by_time([replace(_timed(fault), draws=place) for place, fault in enumerate(drawing.faults)
                     if fault.begin_us < rhythm.end_us])


def _timed(fault: Fault) -> Fault:
    """The fault at the time from which it would have waited for its point."""
    if fault.at_point is None:
        return fault
    target = {"role": "active-controller"} if fault.target.get("role") == "here" else fault.target
    return replace(fault, at_us=fault.at_point.from_us, at_point=None, target=target)
