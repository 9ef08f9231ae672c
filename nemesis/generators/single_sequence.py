"""Schedules that repeat one fault sequence and have no other faults.

A sequence with a narrow time window needs a healthy cluster at its start, and nothing that repairs its damage
afterwards. Among other faults it rarely gets either, because a restart or an election repairs most things. The
sequences take turns, so any hundred consecutive seeds include all of them.
"""

from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.sequences import handovers, interrupted_changes, kraft, stale_senders, stale_state, zookeeper
from fencepost.nemesis.sequences.kraft import FaultSequence

#: (sequence, number of turns), by `FaultTiming.quorum`. A sequence with a narrower window gets more turns.
SINGLE_SEQUENCES: dict[str, tuple[tuple[FaultSequence, int], ...]] = {
    "controllers": (
        (handovers.alternating_leaders, 2), (handovers.brief_leadership, 3), (handovers.deposed_by_election, 1),
        (handovers.isolated_commit, 3), (interrupted_changes.paused_controller, 3),
        (interrupted_changes.change_while_leaderless, 1), (stale_state.emptied_follower, 3),
        (stale_senders.late_fencing, 1), (stale_senders.replaced_process, 1), (kraft.forgetful_winner, 1),
        (stale_senders.overtaken_proposal, 1), (stale_state.missed_change, 1), (kraft.three_leaders, 1),
        (stale_state.long_absence, 2)),
    "zookeepers": (
        (handovers.alternating_leaders, 1), (handovers.deposed_by_election, 1),
        (interrupted_changes.changed_reassignment, 5),
        (interrupted_changes.unanswered_change, 2), (interrupted_changes.repeated_deletion, 2),
        (stale_senders.lost_response, 3), (zookeeper.delayed_deletion, 1), (zookeeper.half_synchronised, 1),
        (handovers.slow_follower_disk, 1)),
}


def generate_single_sequence(rng: RandomSource, timing: FaultTiming, turn: int) -> list[Fault]:
    """Return the sequence of this turn, repeated with new random times until the heal."""
    turns = [sequence for sequence, weight in SINGLE_SEQUENCES[timing.quorum] for _ in range(weight)]
    sequence = turns[turn % len(turns)]
    faults: list[Fault] = []
    at_us = rng.between(timing.begin_us, (timing.begin_us * 7 + timing.end_us) // 8)
    while at_us < timing.end_us:
        faults += sequence(rng, timing, rng.choice(timing.partitions), at_us)
        over_us = max(fault.begin_us + fault.duration_us for fault in faults)
        at_us = over_us + rng.between(timing.session_timeout_us // 2, timing.session_timeout_us * 3 // 2)
    return faults
