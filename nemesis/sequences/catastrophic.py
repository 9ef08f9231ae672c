"""Faults that the protocol does not promise to survive (`--faults beyond`).

Committed metadata survives only while a majority of the quorum keeps its disks. An acknowledged record survives only
while one in-sync replica keeps its log. These sequences destroy exactly that; other generated schedules skip such
faults. The checkers then apply only the rules that must still hold.
"""

from collections.abc import Sequence
from dataclasses import replace

from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.sequences.kraft import FaultSequence, Target, follower_of, leader_of

#: The name of these faults in `--faults`.
CATASTROPHIC = "beyond"
#: More followers than the default topics have. The surplus faults find no running node and are skipped.
_MOST_FOLLOWERS = 3
_DAY_US = 86_400_000_000


def _at_once(rng: RandomSource, timing: FaultTiming, kind: str, targets: Sequence[Target], at_us: int) -> list[Fault]:
    """Return faults that hit all targets at the same moment and end at different times."""
    session_us = timing.session_timeout_us
    return [Fault(kind, rng.between(session_us // 10, session_us * 2), at_us, None, target) for target in targets]


def lost_quorum(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """Two or three servers of the quorum lose their disks."""
    server: Target = {"role": timing.quorum.removesuffix("s")}
    return _at_once(rng, timing, "wiped-disk", [server] * rng.choice((2, 3)), at_us)


def quorum_power_loss(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """All servers of the quorum lose power."""
    return _at_once(rng, timing, "power-loss", [{"role": timing.quorum.removesuffix("s")}] * 3, at_us)


def lost_replicas(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """All replicas of a partition lose power or their disks."""
    replicas = [leader_of(partition), *[follower_of(partition)] * _MOST_FOLLOWERS]
    return _at_once(rng, timing, rng.choice(("power-loss", "power-loss", "wiped-disk")), replicas, at_us)


def damaged_log(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A partition's log or the quorum's log is corrupted, even if it is the last copy."""
    target = rng.choice((leader_of(partition), {"role": timing.quorum.removesuffix("s")}))
    return _at_once(rng, timing, "corrupted-record", [target] * rng.choice((1, 2)), at_us)


def wrong_date(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """Some wall clocks jump by days."""
    days_us = rng.choice((1, -1)) * rng.between(1, 400) * _DAY_US
    targets = [{"role": rng.choice((timing.quorum.removesuffix("s"), "broker"))} for _ in range(rng.between(1, 3))]
    return [Fault("clock-jump", 0, at_us, None, target, offset_us=days_us) for target in targets]


CATASTROPHIC_KINDS = ("wiped-disk", "power-loss", "corrupted-record", "clock-jump")
CATASTROPHIC_SEQUENCES: tuple[FaultSequence, ...] = (
    lost_quorum,
    quorum_power_loss,
    lost_replicas,
    lost_replicas,
    damaged_log,
    wrong_date,
)


def generate_catastrophic(rng: RandomSource, timing: FaultTiming) -> list[Fault]:
    """Return the faults of one or two of these sequences."""
    faults: list[Fault] = []
    for _ in range(rng.between(1, 2)):
        at_us = rng.between(timing.begin_us, timing.end_us - 1)
        faults += rng.choice(CATASTROPHIC_SEQUENCES)(rng, timing, rng.choice(timing.partitions), at_us)
    return [replace(fault, beyond=True) for fault in faults]
