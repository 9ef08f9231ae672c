"""Searches for failures near one simulated run, by trying branches: copies of the run that get further faults.

A copy shares the run's beginning, so it costs much less than a new seed. Its faults aim at a handover, such as a change
of leader, and it stops soon after them. The run that is copied is the `Trunk`. A `RunTrace` records what a run or a
branch did: its handovers, the protocol states that it reached, and which fencing checks refused a request.

Each round has three steps:

1. Try two thirds of its branches on the seed's own run.
2. Make the branch with the rarest states the new trunk, and try the last third on that.
3. Run that trunk to its end, with more faults until the heal is near, the checks of recovery and the final reads.

A branch that fails only raises a `Suspicion`. Its spec, which is the run's input as its `BranchPlan` changes it, is
then run from the start like any other, and that gives the verdict. A branch that ends while a server has unfinished
work is also run from the start, and its faults are healed at the time at which the branch ended. Only the checks of
recovery can tell whether that work is stuck.
"""

from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field, replace
from fractions import Fraction

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.series import OF_GENERATED_FAULTS, is_by_chance
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.runtime.forking import ForkError
from fencepost.harness.search.branching.counts import BranchCounts
from fencepost.harness.search.branching.handovers import HandoverKind
from fencepost.harness.search.branching.plan import BranchPlan
from fencepost.harness.search.branching.planner import Planner
from fencepost.harness.search.branching.rarity import state_ids
from fencepost.harness.search.branching.trace import RunTrace
from fencepost.harness.search.branching.trunk import Suspicion, Trunk
from fencepost.harness.simulation.spec.early_heal import healed_at
from fencepost.harness.simulation.spec.spec import RunSpec
from fencepost.model.kernel.randomness import Stream

#: Of each so many branches, one runs to the end.
_ROUND = 48
#: The refusal of a fencing check that seldom refuses is worth this many rare states.
_REFUSAL_WORTH = 10
#: A branch can also take the quorum away before the first write. Its seed has tested the workload.
_BY_CHANCE = (*OF_GENERATED_FAULTS, GapKind.IDLE_WORKLOAD)


@dataclass(slots=True)
class Explored:
    """What the branches of a seed have shown.

    refusals: how often each fencing check refused something during their faults.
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
class _Branch:
    """A short branch that has passed.

    rare: the id of a protocol state -> its score (see `worths`). It has the states that the branch reached, except
        those that the campaign has often seen or that the seed's own run reached.
    """

    plan: BranchPlan
    trace: RunTrace
    rare: dict[int, int]


class Explorer:
    """Tries the branches of one run. The same arguments always give the same branches.

    spec: the complete spec of the run.
    trace: that of the whole run.
    common: the states that the campaign has often seen.
    run: performs and checks the spec of a suspicious branch.
    """

    def __init__(
        self, spec: RunSpec, trace: RunTrace, common: frozenset[int], run: Callable[[RunSpec], RunResult]
    ) -> None:
        self._spec, self._common, self._run = spec, common, run
        self._rng = Stream(spec.seed, "branches")
        self._planner = Planner(spec, trace, self._rng, common)
        self._own = worths(trace).keys() - common
        self._explored = Explored(states=Counter(self._own))

    def explore(self, branches: int) -> Explored:
        """Try up to this many branches."""
        if self._spec.mode == "migration" and not self._planner.can_aim_at(HandoverKind.MIGRATION_TAKEOVER):
            self._branch_calm_run()
        try:
            for left in range(branches, 0, -_ROUND):
                if not self._is_over:
                    self._round(min(left, _ROUND))
        except ForkError as error:
            self._explored.gap = Gap(GapKind.WORKER_DIED, f"a branch has no result: {error}")
        return self._explored

    @property
    def _is_over(self) -> bool:
        return self._explored.failure is not None or self._explored.gap is not None

    def _branch_calm_run(self) -> None:
        """From now on, take branches from a version of the run that has none of its original faults.

        Those faults often delay a migration until after the heal, when no branch can attack it any more.
        """
        calm = replace(self._spec, faults=[])
        trace = Trunk(calm).trace()
        if isinstance(trace, Suspicion):
            self._confirm(calm, trace)
        else:
            self._spec, self._planner = calm, Planner(calm, trace, self._rng, self._common)

    def _round(self, branches: int) -> None:
        later = branches // 3
        counts = self._explored.counts
        passed = self._try_all(Trunk(self._spec), self._planner.plans(branches - later))
        if not later or self._is_over:
            return
        rarest = max(passed, key=self._rarity, default=None)
        if rarest is None or not rarest.rare:
            # No branch has reached anything new, so the last third also starts from the seed's own run.
            self._try_all(Trunk(self._spec), self._planner.plans(later))
            return
        trunk = Trunk(rarest.plan.applied_to(self._spec))
        before = counts.tried
        self._try_all(trunk, Planner(trunk.spec, rarest.trace, self._rng, self._common | self._own).plans(later))
        counts.nested += counts.tried - before
        if not self._is_over:
            if not rarest.trace.outstanding:  # otherwise it is counted already
                counts.finished += 1
            if (suspicion := self._finish(trunk, rarest.trace.to_us)) is not None:
                self._confirm(trunk.spec, suspicion)

    def _finish(self, trunk: Trunk, settled_us: int) -> Suspicion | None:
        """Run a chosen branch to its end. Return None if it is valid.

        The time up to the heal must be simulated anyway, so it is filled with further faults.
        """
        while plan := self._planner.next_plan(trunk.spec, max(settled_us, trunk.now_us)):
            followed = trunk.follow(plan)
            if isinstance(followed, Suspicion):
                return followed
            self._explored.refusals.update(followed.refusals)
        return trunk.finish()

    def _try_all(self, trunk: Trunk, plans: Sequence[BranchPlan]) -> list[_Branch]:
        """Try each planned branch, and return those that have passed."""
        explored, passed = self._explored, []
        for plan in plans:
            if self._is_over:
                break
            explored.counts.handovers[plan.kind.value] += 1
            tried = trunk.try_branch(plan)
            if isinstance(tried, Suspicion):
                explored.counts.finished += 1
                self._confirm(plan.applied_to(trunk.spec), tried)
                continue
            reached = worths(tried)
            rare = {state: reached[state] for state in reached.keys() - self._common - self._own}
            explored.states.update(rare.keys())
            explored.refusals.update(tried.refusals)
            passed.append(_Branch(plan, tried, rare))
            if tried.outstanding:
                explored.counts.finished += 1
                self._confirm(healed_at(plan.applied_to(trunk.spec), tried.to_us + 1))
        return passed

    def _confirm(self, spec: RunSpec, suspicion: Suspicion | None = None) -> None:
        """Run the whole spec of a branch that looked wrong, to see whether it fails.

        The full run may pass, because later events can explain what looked wrong. That counts only if the run's history
        begins with that of the branch. Otherwise the suspicion is untested, and a gap is recorded.
        """
        result = self._run(spec)
        # A run that tested nothing by chance, for example because no fault was injected, is not a failure.
        is_set_aside = result.verdict == "unknown" and is_by_chance(result.gaps, _BY_CHANCE)
        if not result and not is_set_aside:  # only a valid result is true
            self._explored.failure = result
            self._explored.counts.failed += 1
        elif suspicion is not None and not suspicion.is_repeated_by(result.events):
            self._explored.gap = Gap(GapKind.NOT_CHECKED, "a branch did not pass, and its replay took another course")

    def _rarity(self, branch: _Branch) -> Fraction:
        """Score a branch by the rare protocol states that it reached. Branches that share a state share its score."""
        reached = self._explored.states
        return sum((Fraction(worth, reached[state]) for state, worth in branch.rare.items()), Fraction())


def worths(trace: RunTrace) -> dict[int, int]:
    """Return a score for each protocol state that a run has reached, by the state's id.

    A fencing check that has refused a request counts as a state.
    """
    return dict.fromkeys(trace.states, 1) | dict.fromkeys(state_ids(trace.refusals), _REFUSAL_WORTH)
