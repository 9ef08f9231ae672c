"""Chooses and tries the branches of one seed.

The seed's own run shows where its handovers are. It is repeated, and stopped before a few of them: the *sites*. At each
site, the first branches add faults to the run itself. The later ones add faults to the branch that has reached the most
rare states, and the last one runs the rarest to the end.

A branch only raises a suspicion. The verdict is that of its spec, which is then run from the start like any other.
"""

from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.series import OF_GENERATED_FAULTS, is_by_chance
from fencepost.harness.runs.run import RunResult
from fencepost.harness.runtime.forking import ForkError
from fencepost.harness.search.branching.counts import BranchCounts
from fencepost.harness.search.branching.handovers import PROTOCOLS, Handover, HandoverKind
from fencepost.harness.search.branching.rarity import state_ids
from fencepost.harness.search.branching.trace import Trace
from fencepost.harness.search.branching.trunk import Suspicion, Trunk
from fencepost.harness.simulation.generation import fault_timing_of
from fencepost.harness.simulation.spec import RunSpec, config_of
from fencepost.harness.simulation.timing import phases
from fencepost.histories.recorder import digest
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.fault_timing import log_uniform
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.generators.continuations import Scene, continuation, provocation
from fencepost.nemesis.generators.generator import Context
from fencepost.nemesis.generators.selection import further_kinds, only_kinds
from fencepost.nemesis.generators.swarm import by_effect
from fencepost.nemesis.schedule.reading import renamed

_BRANCHES_PER_SITE = 8
#: A site is at least this long before its handover: the time of a few messages and fsyncs.
_LEAST_LEAD_US = 30_000
#: The refusal of a fencing check that seldom refuses is worth this many rare states.
_REFUSAL_WORTH = 10
#: How often faults are generated for a branch, until some are of the kinds that `--faults` allows.
_ATTEMPTS = 8
#: By mode, the handovers that a branch causes if the run has none of that kind.
_PROVOKED = {
    "kraft": (HandoverKind.QUORUM_LEADER, HandoverKind.CONTROLLER, HandoverKind.PARTITION_LEADER),
    "zk": (HandoverKind.ZOOKEEPER_LEADER, HandoverKind.CONTROLLER, HandoverKind.PARTITION_LEADER),
    "migration": (HandoverKind.CONTROLLER,),
}


@dataclass(slots=True)
class Explored:
    """What the branches of a seed have shown.

    refusals: how often each fencing check refused something in the short ones.
    states: for each state that was not common, how many of the run and its branches reached it.
    failure: the run of the first branch that is not valid. No branch is tried after it.
    gap: why a branch has no result.
    """

    counts: BranchCounts = field(default_factory=BranchCounts)
    refusals: Counter[str] = field(default_factory=Counter)
    states: Counter[int] = field(default_factory=Counter)
    failure: RunResult | None = None
    gap: Gap | None = None


@dataclass(frozen=True, slots=True)
class _Site:
    """Where the run is copied.

    from_us: the earliest time of a further fault.
    branches: how many begin here.
    is_provoked: the handover is not in the run, and the first branch must cause it.
    """

    from_us: int
    handover: Handover
    branches: int
    is_provoked: bool


@dataclass(slots=True)
class _Branch:
    """A branch that has passed, or the run itself.

    faults: those that it adds to the run.
    rare: the worth of each state that it reached, and that is not common.
    children: how often it was branched.
    """

    faults: list[Fault]
    trace: Trace
    rare: dict[int, int]
    children: int = 0


class Explorer:
    """The search around one run. It depends only on its arguments.

    spec: the complete spec of the run.
    trace: that of the whole run.
    common: the states that the campaign has often seen.
    run: performs and checks the spec of a suspicious branch.
    """

    def __init__(
        self, spec: RunSpec, trace: Trace, common: frozenset[int], run: Callable[[RunSpec], RunResult]
    ) -> None:
        self._spec, self._common, self._run = spec, common, run
        config = config_of(spec)
        times = phases(spec.mode, spec.duration_us, config, spec.shape)
        self._timing = fault_timing_of(spec, config, times).normalized()
        self._rng = Stream(spec.seed, "branches")
        self._explored = Explored()
        self._root = self._branch([], trace)
        self._trunk = Trunk(spec)

    def explore(self, branches: int) -> Explored:
        """Try up to this many branches."""
        sites = [self._site(min(left, _BRANCHES_PER_SITE)) for left in range(branches, 0, -_BRANCHES_PER_SITE)]
        try:
            for site in sorted(sites, key=lambda site: site.from_us):
                if not self._is_over:
                    self._explore_site(site)
        except ForkError as error:
            self._explored.gap = Gap(GapKind.WORKER_DIED, f"a branch has no result: {error}")
        return self._explored

    @property
    def _is_over(self) -> bool:
        return self._explored.failure is not None or self._explored.gap is not None

    def _site(self, branches: int) -> _Site:
        """Choose a kind of handover first, so that the frequent kinds do not crowd out the others."""
        rng, timing = self._rng, self._timing
        by_kind: dict[HandoverKind, list[Handover]] = {kind: [] for kind in _PROVOKED[self._spec.mode]}
        # Later faults would be ended by the heal before they have had their effect.
        latest_us = (timing.begin_us + 6 * timing.end_us) // 7
        for handover in self._root.trace.handovers:
            if timing.begin_us < handover.time_us <= latest_us:
                by_kind.setdefault(handover.kind, []).append(handover)
        kind = rng.weighted([(kind, PROTOCOLS[kind].weight) for kind in by_kind])
        if not by_kind[kind]:
            at_us = rng.between(timing.begin_us, latest_us)
            return _Site(at_us, Handover(kind, at_us, (), rng.choice(timing.partitions)), branches, is_provoked=True)
        handover = rng.choice(by_kind[kind])
        # The predecessor sent its last messages about one timeout earlier.
        lead_us = self._context(handover, 0).timeout_us * 3 // 2 if rng.chance(1, 3) else _LEAST_LEAD_US
        return _Site(max(timing.begin_us, handover.time_us - lead_us), handover, branches, is_provoked=False)

    def _explore_site(self, site: _Site) -> None:
        self._trunk.advance(site.from_us - 1)
        base, rare = self._root, list[_Branch]()
        for number in range(site.branches):
            if self._is_over:
                return
            if rare and number == site.branches - 1:
                self._try(site, max(rare, key=self._rarity).faults, None)
                return
            is_nested = bool(rare) and number >= site.branches // 2
            parent = max(rare, key=lambda one: self._rarity(one) / (1 + one.children)) if is_nested else base
            branch = self._extend(site, parent)
            if branch is None:
                continue
            if is_nested:
                self._explored.counts.nested += 1
            if self._rarity(branch):
                rare.append(branch)
            if site.is_provoked and base is self._root and _handovers_like(site, branch):
                base = branch

    def _extend(self, site: _Site, parent: _Branch) -> _Branch | None:
        """Try the parent with further faults. Return that branch if it has passed."""
        parent.children += 1
        for _ in range(_ATTEMPTS):
            handover = site.handover
            if parent is not self._root:
                handover = self._rng.choice(_handovers_like(site, parent) or [handover])
            context = self._context(handover, site.from_us)
            if site.is_provoked and parent is self._root:
                further = provocation(context)
            else:
                further = _inside(context, handover, parent.trace)
            further = only_kinds(further, further_kinds(context.timing, self._spec.draw_from))
            if further and all(fault.begin_us >= site.from_us for fault in further):
                return self._try(site, self._appended(parent.faults, further), max(context.timeout_us // 2, 400_000))
        return None

    def _context(self, handover: Handover, from_us: int) -> Context:
        protocol = PROTOCOLS[handover.kind]
        timing = protocol.timing(self._timing)
        partition = handover.key if handover.key in timing.partitions else self._rng.choice(timing.partitions)
        # A group of coordinators finds its own partition among those of the timing.
        group = protocol.group(replace(timing, partitions=(partition, *timing.partitions)), partition)
        return Context(self._rng, timing, group, by_effect(further_kinds(timing, self._spec.draw_from)), from_us)

    def _appended(self, faults: list[Fault], further: Sequence[Fault]) -> list[Fault]:
        """Give the further faults names and random streams that no other fault of the run has."""
        first = len(self._spec.faults or ()) + len(faults)
        named = renamed(further, f"b{first}")
        return [*faults, *(replace(fault, draws=place) for place, fault in enumerate(named, first))]

    def _try(self, site: _Site, faults: list[Fault], settle_us: int | None) -> _Branch | None:
        tried, counts = self._trunk.try_branch(faults, settle_us), self._explored.counts
        counts.handovers[site.handover.kind.value] += 1
        if settle_us is None or tried.suspicion is not None:
            counts.finished += 1
        if tried.suspicion is not None:
            self._confirm(faults, tried.suspicion)
        if tried.trace is None:
            return None
        self._explored.refusals.update(tried.trace.refusals)
        return self._branch(faults, tried.trace)

    def _confirm(self, faults: Sequence[Fault], suspicion: Suspicion) -> None:
        """Run the branch's spec. Later events may clear the suspicion, but only in the same history."""
        schedule = [*(self._spec.faults or ()), *(fault.to_data() for fault in faults)]
        result = self._run(replace(self._spec, faults=schedule))
        is_set_aside = result.verdict == "unknown" and is_by_chance(result.gaps, OF_GENERATED_FAULTS)
        if not result and not is_set_aside:
            self._explored.failure = result
            self._explored.counts.failed += 1
        elif digest(result.events[: suspicion.events]) != suspicion.digest:
            self._explored.gap = Gap(GapKind.NOT_CHECKED, "a branch did not pass, and its replay took another course")

    def _branch(self, faults: list[Fault], trace: Trace) -> _Branch:
        """Count the states of a branch that has passed."""
        worths = dict.fromkeys(trace.states, 1) | dict.fromkeys(state_ids(trace.refusals), _REFUSAL_WORTH)
        rare = {state: worth for state, worth in worths.items() if state not in self._common}
        self._explored.states.update(rare.keys())
        return _Branch(faults, trace, rare)

    def _rarity(self, branch: _Branch) -> int:
        """Return the worth of the branch's rare states. It halves with each other branch that reached the state."""
        reached, known = self._explored.states, self._root.rare
        return sum(16 * worth >> reached[state] for state, worth in branch.rare.items() if state not in known)


def _handovers_like(site: _Site, branch: _Branch) -> list[Handover]:
    return [handover for handover in branch.trace.handovers if handover.kind == site.handover.kind]


def _inside(context: Context, handover: Handover, trace: Trace) -> list[Fault]:
    """Return faults that begin in the time around a handover; none if nothing happened then."""
    from_us = max(context.at_us, handover.time_us - context.timeout_us * 3 // 2)
    moments = trace.between(from_us, handover.time_us + log_uniform(context.rng, _LEAST_LEAD_US, context.timeout_us))
    if not moments:
        return []
    scene = Scene(handover.time_us, handover.nodes or (moments[0].node,), moments)
    return continuation(replace(context, at_us=from_us), scene)
