"""Draws the episodes of a schedule from a random subset of the `registry` (swarm testing).

If every schedule drew from everything, some faults would always mask others. The terms:

- An *episode* is a few faults that belong together, such as the crash of a leader and then of its successor.
- A *group* is what an episode aims at: the nodes that run one protocol, such as the quorum or a partition's replicas.
  It is not a consumer group (see `groups`).
- An *entry* is a named, weighted generator of episodes in the registry.
- A *sequence* is an entry with a scripted order of faults, which chooses its own kinds and targets.
- The *effect* of a kind of fault is its category, such as crash, silence or lag.
- A *swarm* is the entries, groups and kinds that may be drawn.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace

from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.generators import groups
from fencepost.nemesis.generators.generator import Context, length_us
from fencepost.nemesis.generators.groups import GroupOf
from fencepost.nemesis.generators.registry import (
    FIRST_START,
    GROUPS,
    KIND_WEIGHTS,
    MEMBER_GROUPS,
    MIGRATION_GROUPS,
    SHARING_GROUPS,
    TRANSACTION_GROUPS,
    GeneratorEntry,
)
from fencepost.nemesis.generators.steps import OTHER
from fencepost.nemesis.schedule.reading import references, without_dangling


def by_effect(kinds: Sequence[str]) -> dict[str, list[tuple[str, int]]]:
    """Return effect -> [(kind, weight)] for these kinds of fault."""
    table: dict[str, list[tuple[str, int]]] = {}
    for kind in kinds:
        effect = next((effect for effect, weights in KIND_WEIGHTS.items() if kind in weights), OTHER)
        table.setdefault(effect, []).append((kind, KIND_WEIGHTS.get(effect, {}).get(kind, 1)))
    return table


def server_groups(timing: FaultTiming) -> tuple[tuple[GroupOf, int], ...]:
    """Return the groups that every run of the mode has, with their weights."""
    return MIGRATION_GROUPS if timing.is_migration else GROUPS


def coordinator_groups(timing: FaultTiming) -> tuple[tuple[GroupOf, int], ...]:
    """Return the groups that the run's workload adds, with their weights."""
    return (
        TRANSACTION_GROUPS * timing.has_transactions
        + MEMBER_GROUPS * bool(timing.group_protocol)
        + SHARING_GROUPS * timing.has_share_groups
    )


def _subset[T](rng: RandomSource, weighted: Sequence[tuple[T, int]]) -> list[tuple[T, int]]:
    """Keep one item, chosen by weight, and each other item with the probability 1/2."""
    kept = rng.weighted([(item, item[1]) for item in weighted])
    return [item for item in weighted if item == kept or rng.chance(1, 2)]


@dataclass(frozen=True, slots=True)
class Swarm:
    """The entries, groups and kinds of fault from which episodes are drawn, each with its weight.

    kinds: by their effect.
    partition: the partition at which most episodes aim.
    """

    rng: RandomSource
    timing: FaultTiming
    entries: Sequence[tuple[GeneratorEntry, int]]
    groups: Sequence[tuple[GroupOf, int]]
    kinds: Mapping[str, Sequence[tuple[str, int]]]
    partition: str

    @classmethod
    def of_all(
        cls, rng: RandomSource, timing: FaultTiming, entries: Sequence[GeneratorEntry], kinds: Sequence[str]
    ) -> Swarm:
        """Return the swarm with all of the run's groups, all these kinds, and the entries that fit the mode."""
        return cls(
            rng,
            timing.normalized(),
            [(entry, entry.weight) for entry in entries if timing.side in entry.modes],
            (*server_groups(timing), *coordinator_groups(timing)),
            by_effect(kinds),
            rng.choice(timing.partitions),
        )

    def narrowed(self) -> Swarm:
        """Return a swarm with a random subset of the entries, groups and kinds. It usually has a single group."""
        rng = self.rng
        chosen = [(rng.weighted(self.groups), 1)] if rng.chance(4, 5) else _subset(rng, self.groups)
        is_quorum = chosen == [(groups.quorum, 1)]
        entries = [(entry, (is_quorum and entry.quorum_weight) or weight) for entry, weight in self.entries]
        return replace(
            self,
            entries=_subset(rng, entries),
            groups=chosen,
            kinds={effect: _subset(rng, weighted) for effect, weighted in self.kinds.items()},
        )

    def episode(self, at_us: int) -> tuple[list[Fault], int]:
        """Return an episode that starts at `at_us`, and the time by which the cluster has probably recovered."""
        rng = self.rng
        partition = self.partition if rng.chance(2, 3) else rng.choice(self.timing.partitions)
        group = rng.weighted(self.groups)(self.timing, partition)
        context = Context(rng, self.timing, group, self.kinds, at_us)
        faults = without_dangling(rng.weighted(self.entries).generate(context))
        end_us = at_us + length_us(context, faults) + rng.between(context.timeout_us // 4, context.timeout_us * 3 // 2)
        used = [None, *(name for fault in faults for _, name in references(fault))]
        return [fault if fault.name in used else replace(fault, name=None) for fault in faults], end_us

    def scattered(self, count: int) -> list[Fault]:
        """Return this many episodes for each default duration, at random times. They may overlap."""
        timing = self.timing
        return [
            fault
            for _ in range(timing.scaled(count))
            for fault in self.episode(self.rng.between(timing.begin_us, timing.end_us - 1))[0]
        ]

    def back_to_back(self, from_us: int = 0) -> list[Fault]:
        """Return episodes that follow each other until the heal. The first starts at `from_us` or later."""
        timing, faults = self.timing, list[Fault]()
        at_us = max(from_us, self.rng.between(timing.begin_us, (timing.begin_us * 7 + timing.end_us) // 8))
        while at_us < timing.end_us:
            episode, at_us = self.episode(at_us)
            faults += episode
        return faults

    def at_first_start(self) -> tuple[list[Fault], int]:
        """Return an episode during the first elections of the quorum, and its end.

        Its faults are short, so that the workload can soon create its topics.
        """
        faults, end_us = replace(self, entries=[(FIRST_START, 1)], groups=[(groups.quorum, 1)]).episode(0)
        longest_us = 4 * groups.quorum(self.timing, self.partition).timeouts_us[0]
        return [replace(fault, duration_us=min(fault.duration_us, longest_us)) for fault in faults], end_us

    def repeated(self, entry: GeneratorEntry) -> list[Fault]:
        """Return one sequence again and again, each time after the cluster has recovered from the last."""
        rng, timing, faults = self.rng, self.timing, list[Fault]()
        at_us = rng.between(timing.begin_us, (timing.begin_us * 7 + timing.end_us) // 8)
        while at_us < timing.end_us:
            faults += replace(self, entries=[(entry, 1)], partition=rng.choice(timing.partitions)).episode(at_us)[0]
            over_us = max(fault.begin_us + fault.duration_us for fault in faults)
            at_us = over_us + rng.between(timing.session_timeout_us // 2, timing.session_timeout_us * 3 // 2)
        return faults
