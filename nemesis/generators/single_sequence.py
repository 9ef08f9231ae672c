"""Seeds that tell one story, again and again, and nothing else.

A story with a narrow window needs a cluster that is whole when it begins, and nobody who mends what it leaves. Among
other faults it seldom has either: a restart or an election sets most things right. The stories take turns, so that no
hundred seeds in a row lack one.
"""

from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.sequences import handovers as hand_overs
from fencepost.nemesis.sequences import interrupted_changes, stale_senders
from fencepost.nemesis.sequences import kraft as storylines
from fencepost.nemesis.sequences import stale_state as old_knowledge
from fencepost.nemesis.sequences import zookeeper as zk_storylines
from fencepost.nemesis.sequences.kraft import FaultSequence

#: By who keeps the metadata. The narrower a story's window is, the more turns it has.
SINGLE_SEQUENCES: dict[str, tuple[tuple[FaultSequence, int], ...]] = {
    "controllers": (
        (hand_overs.there_and_back, 2), (hand_overs.brief_reign, 3), (hand_overs.deposed_by_order, 1),
        (hand_overs.lonely_commit, 3), (interrupted_changes.sleeping_controller, 3),
        (interrupted_changes.change_in_the_dark, 1), (old_knowledge.emptied_follower, 3),
        (stale_senders.late_news, 1), (stale_senders.replaced_process, 1), (storylines.forgetful_winner, 1),
        (stale_senders.overtaken_proposal, 1), (old_knowledge.missed_change, 1), (storylines.three_leaders, 1),
        (old_knowledge.long_absence, 2)),
    "zookeepers": (
        (hand_overs.there_and_back, 1), (hand_overs.deposed_by_order, 1), (interrupted_changes.changed_mind, 5),
        (interrupted_changes.unheard_change, 2), (interrupted_changes.repeated_order, 2),
        (stale_senders.unheard_answer, 3), (zk_storylines.deletion_unheard, 1), (zk_storylines.half_synchronised, 1),
        (hand_overs.slow_witness, 1)),
}


def generate_single_sequence(draws: RandomSource, rhythm: FaultTiming, turn: int) -> list[Fault]:
    """The story whose turn it is, drawn anew each time that the last telling is over, up to the heal."""
    turns = [story for story, weight in SINGLE_SEQUENCES[rhythm.quorum] for _ in range(weight)]
    story = turns[turn % len(turns)]
    faults: list[Fault] = []
    at_us = draws.between(rhythm.begin_us, (rhythm.begin_us * 7 + rhythm.end_us) // 8)
    while at_us < rhythm.end_us:
        faults += story(draws, rhythm, draws.choice(rhythm.partitions), at_us)
        over_us = max(fault.begin_us + fault.duration_us for fault in faults)
        at_us = over_us + draws.between(rhythm.session_timeout_us // 2, rhythm.session_timeout_us * 3 // 2)
    return faults
