"""Generate the core schedule of a seed (`--faults core`).

A schedule has a few *episodes* between the warm-up and the heal. An episode hits the quorum, one partition or the
clients one to four times in quick succession, so that one fault meets the recovery from another. Some episodes start at
a failpoint, because the critical moments are too short to hit by chance: a vote just granted, a batch not yet synced,
an ISR change in flight.

An episode is either random or one of the hand-written sequences. This is swarm testing (Groce et al., ISSTA 2012): each
seed disables each kind and each sequence with probability 1/2, so that none always masks another. A third of the seeds
use no sequence, and a third use only sequences. The generator does not read which bug is enabled, but several sequences
were written to find known bugs.
"""

from collections.abc import Sequence
from typing import Any

from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.sequences.choices import Choices
from fencepost.nemesis.sequences.kraft import KRAFT_SEQUENCES
from fencepost.nemesis.sequences.zookeeper import ZK_SEQUENCES

#: The kinds of core schedules. Changing this list or its order changes the schedule of every seed.
CORE_KINDS = (
    "isolate", "one-way", "cut-roles", "link", "slow", "halves", "majorities-ring", "bridge",
    "pause", "kill", "power-loss", "shutdown",
)
#: The additional kinds in ZooKeeper mode.
CORE_ZOOKEEPER_KINDS = ("expire-session", "slow-controller", "delete-controller")



def core_kinds(mode: str) -> tuple[str, ...]:
    """Return the kinds of core schedules in this mode."""
    return (*CORE_KINDS, *CORE_ZOOKEEPER_KINDS) if mode == "zk" else CORE_KINDS


class CoreGenerator(Choices):
    """Generates the episodes of one core schedule."""

    def __init__(self, rng: RandomSource, timing: FaultTiming) -> None:
        super().__init__(rng, timing)
        kinds = core_kinds("zk" if self._zookeeper else "kraft")
        enabled = [kind for kind in kinds if rng.chance(1, 2)]
        self._kinds: Sequence[str] = enabled or [rng.choice(kinds)]
        self._points = rng.chance(1, 2)
        self._clients = rng.chance(1, 2)
        self._quorum_share = rng.choice((1, 3, 5))
        self._focus = rng.choice(timing.partitions)
        sequences = ZK_SEQUENCES if self._zookeeper else KRAFT_SEQUENCES
        chosen = [sequence for sequence in sequences if rng.chance(1, 2)]
        self._sequences = chosen or [rng.choice(sequences)]
        #: The number of episodes out of 6 that are hand-written sequences.
        self._sequence_share = rng.choice((0, 3, 6))
        self.faults: list[Fault] = []

    def episode(self, at_us: int) -> None:
        """Add one episode that starts at `at_us`, or at a failpoint after that time."""
        rng = self._rng
        if rng.below(6) < self._sequence_share:
            partition = self._focus if rng.chance(2, 3) else rng.choice(self._timing.partitions)
            self.faults += rng.choice(self._sequences)(rng, self._timing, partition, at_us)
            return
        if self._clients and rng.chance(1, 6):
            self._hit_client(at_us)
            return
        quorum = rng.below(6) < self._quorum_share
        partition = self._focus if rng.chance(2, 3) else rng.choice(self._timing.partitions)
        trigger = self._trigger(at_us, quorum) if self._points and rng.chance(1, 2) else None
        count = rng.weighted(((1, 3), (2, 4), (3, 3), (4, 1)))
        for number in range(count):
            if trigger is not None and number == 0:
                self._add(None, trigger, quorum, partition, here=rng.chance(2, 3), first=True)
            elif trigger is not None and rng.chance(2, 3):
                # Hit another node at the same moment.
                self._add(None, trigger, quorum, partition, here=False, first=False)
            else:
                at_us += self._gap_us()
                self._add(at_us, None, quorum, partition, here=False, first=number == 0)

    def _add(
        self, at_us: int | None, trigger: Trigger | None, quorum: bool, partition: str, here: bool, first: bool
    ) -> None:
        rng = self._rng
        kind = rng.choice(self._kinds)
        target: dict[str, Any] = {"role": "here"} if here else self._target(quorum, partition, first)
        other = others = direction = latency_us = None
        if kind == "link":
            other = self._target(quorum, partition, True)
        elif kind in ("cut-roles", "slow"):
            quorum_nodes = self._timing.quorum
            others = rng.choice((quorum_nodes, "brokers", "clients") if not quorum else (quorum_nodes, "brokers"))
        if kind == "slow":
            latency_us = rng.between(1_000, self._timing.session_timeout_us // 2)
        elif kind == "one-way":
            direction = rng.choice(("in", "out"))
        delay_us = rng.between(1, self._timing.session_timeout_us) if kind == "slow-controller" else None
        self.faults.append(Fault(
            kind, self._duration_us(kind), at_us, trigger, target, other, others, direction, delay_us=delay_us,
            latency_us=latency_us))

    def _hit_client(self, at_us: int) -> None:
        """Pause or isolate a client, usually for longer than its group's session timeout."""
        session_us = self._timing.client_session_us
        duration_us = self._rng.between(session_us // 2, session_us * 2)
        if self._rng.chance(3, 4):
            self.faults.append(Fault("pause", duration_us, at_us, None, {"role": "client"}))
        else:
            self.faults.append(Fault("isolate", duration_us, at_us, None, {"role": "client"}))


def generate_core_faults(rng: RandomSource, timing: FaultTiming) -> list[Fault]:
    """Return a core schedule. The result depends only on the arguments."""
    generator = CoreGenerator(rng, timing.normalized())
    for _ in range(rng.weighted(((1, 1), (2, 2), (4, 3), (7, 3), (11, 1)))):
        generator.episode(rng.between(timing.begin_us, timing.end_us))
    return sorted_by_time(generator.faults)


def sorted_by_time(faults: Sequence[Fault]) -> list[Fault]:
    """Return the faults sorted by the earliest time at which they can be injected."""
    return sorted(faults, key=lambda fault: fault.begin_us)
