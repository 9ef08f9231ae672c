"""Faults beyond what the protocol promises to survive, for `--faults beyond`.

What the quorum has committed lasts as long as a majority keeps its disks, and what a partition's leader has
acknowledged as long as one in-sync replica keeps its log. Here just that is taken away, at one moment, by kinds of
faults that all other schedules skip where it could happen. What must hold even so is said by
`fencepost.checkers.policy`.
"""

from collections.abc import Sequence
from dataclasses import replace

from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.sequences.kraft import FaultSequence, Target, follower_of, leader_of

#: The name by which schedules of these faults are asked for.
BEYOND = "beyond"
#: More than the default topics have; who is struck when nobody is left is skipped.
_MOST_FOLLOWERS = 3
_DAY_US = 86_400_000_000


def _at_once(
    draws: RandomSource, rhythm: FaultTiming, kind: str, targets: Sequence[Target], at_us: int
) -> list[Fault]:
    """They are struck at the same moment, and come back one after the other."""
    session_us = rhythm.session_timeout_us
    return [Fault(kind, draws.between(session_us // 10, session_us * 2), at_us, None, target) for target in targets]


def lost_quorum(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """Two servers of the quorum, or all three, lose their disks: the room burns down."""
    server: Target = {"role": rhythm.quorum.removesuffix("s")}
    return _at_once(draws, rhythm, "wiped-disk", [server] * draws.choice((2, 3)), at_us)


def dark_quorum(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """All servers of the quorum lose power, and what they had not synced."""
    return _at_once(draws, rhythm, "power-loss", [{"role": rhythm.quorum.removesuffix("s")}] * 3, at_us)


def lost_replicas(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """All replicas of a partition lose power, or their disks: a rack that all of them stand in."""
    everybody = [leader_of(partition), *[follower_of(partition)] * _MOST_FOLLOWERS]
    return _at_once(draws, rhythm, draws.choice(("power-loss", "power-loss", "wiped-disk")), everybody, at_us)


def damaged_log(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A log loses everything from some record on, the last copy of it or not: a partition's, or the quorum's own."""
    target = draws.choice((leader_of(partition), {"role": rhythm.quorum.removesuffix("s")}))
    return _at_once(draws, rhythm, "corrupted-record", [target] * draws.choice((1, 2)), at_us)


def wrong_date(draws: RandomSource, rhythm: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """The wall clocks of some hosts jump by days, forward or back."""
    days_us = draws.choice((1, -1)) * draws.between(1, 400) * _DAY_US
    targets = [{"role": draws.choice((rhythm.quorum.removesuffix("s"), "broker"))} for _ in range(draws.between(1, 3))]
    return [Fault("clock-jump", 0, at_us, None, target, offset_us=days_us) for target in targets]


BEYOND_KINDS = ("wiped-disk", "power-loss", "corrupted-record", "clock-jump")
BEYOND_SEQUENCES: tuple[FaultSequence, ...] = (
    lost_quorum, dark_quorum, lost_replicas, lost_replicas, damaged_log, wrong_date)


def generate_beyond(draws: RandomSource, rhythm: FaultTiming) -> list[Fault]:
    """One or two of these stories in each seed."""
    faults: list[Fault] = []
    for _ in range(draws.between(1, 2)):
        at_us = draws.between(rhythm.begin_us, rhythm.end_us - 1)
        faults += draws.choice(BEYOND_SEQUENCES)(draws, rhythm, draws.choice(rhythm.partitions), at_us)
    return [replace(fault, beyond=True) for fault in faults]
