"""Finds which known flaws of Kafka cause the failure of a run with `--as-released`.

The run is repeated with fewer flaws switched on, to find the smallest set with which the same rule still breaks. Only
flaws whose code has made a difference in the run are considered.

In a large run, an unrelated flaw can seem necessary just because it shifts the timing. So the run is shrunk first.
Shrinking is skipped if one flaw that is known to break this rule is enough to break it in the original run.

A campaign reuses what earlier runs have shown about a rule, if the same flaws have acted and no verdict depends on it.

The effort is limited by a number of runs and not by time, so every machine gives the same answer.
"""

import math
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from functools import cached_property
from itertools import chain
from typing import NamedTuple

from fencepost.checkers.core.verdict import VALID
from fencepost.harness.checked_run.questions.controller_flaws import is_known_for
from fencepost.harness.checked_run.run import run_alone
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.results.violations.order import rules, worst_first
from fencepost.harness.results.violations.reported import violations_of
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.search.broken_rules import Attribution
from fencepost.harness.search.shrinking.passes import shrink
from fencepost.harness.search.shrinking.shrinker import CandidateRunner, begin
from fencepost.harness.simulation.execution.crash import drive
from fencepost.harness.simulation.execution.execution import Execution
from fencepost.harness.simulation.plugins.plugin import change_names
from fencepost.harness.simulation.spec.spec import RunSpec
from fencepost.histories.errors import FencepostError
from fencepost.model.bugs.catalogue import all_entries

#: After each of these numbers of runs, the shrinking ends if a single known cause is found.
_SHRINKING_RUNS = (15, 40, 100)
#: More flaws than this are no explanation.
_MOST_FLAWS = 3
#: One run is shrunk for at most so many of its rules.
_MOST_SHRINKINGS = 3
#: A flaw less shifts all latencies, so a shrunk run is tried with so many seeds.
_SEEDS = 4
#: The flaw that checkers recognise, and that the repaired model has too (see `known_flaws`).
_LATE_END_TXN = "KAFKA-17754"


class Hints(NamedTuple):
    """What a campaign knows about a run without repeating it.

    acts: how often each patch has acted in it.
    earlier: rules with the flaws that broke them in earlier runs. None if a verdict depends on the answer.
    """

    acts: Counter[type] | None = None
    earlier: Sequence[Attribution] | None = None


NO_HINTS = Hints()


def name_flaws(
    result: RunResult, rule: str | None = None, watch: ProgressListener = NO_PROGRESS, hints: Hints = NO_HINTS
) -> None:
    """Find the flaws behind the violations of a run with `--as-released`, and put them into `result.flaws_by_rule`.

    `rule` is examined first, and then the other broken rules, the worst first. A rule is left out if it would need more
    shrinking than a run gets. `report` and `store_run` include the result.
    """
    if result.verdict == VALID or result.flaws_by_rule:
        return
    recognised = {violation.rule for checker in result.results for violation in checker.violations if violation.flaw}
    if result.spec.flaws is None:
        unexplained = [broken for (broken, _), flaws in result.controller_flaws.items() if flaws == ()]
        result.flaws_by_rule = {broken: (_LATE_END_TXN,) if broken in recognised else () for broken in unexplained}
        result.flaws_by_rule |= _of_controller(result)
        return
    whole, shrinkings = _Reruns(result.spec, result.end_us, hints.acts), 0
    # With a bug or a change of the user's, the same rule may well have another cause than in an earlier run.
    may_reuse = hints.earlier is not None and not result.spec.bugs and not change_names(result.spec.plugins)
    may_reuse = may_reuse and not result.spec.has_patch
    of_controller = _of_controller(result)
    broken = set(worst := [other for other in _broken_rules(result) if other not in of_controller])
    for traced in sorted(worst, key=lambda other: other != rule):
        watch.begin(f"finding the flaw behind {traced}")
        named = list(dict.fromkeys(result.flaws_by_rule.values()))
        flaws: tuple[str, ...] = (_LATE_END_TXN,) if traced in recognised else ()
        if may_reuse:
            flaws = flaws or _reused(traced, named, hints.earlier or (), whole.acted)
        flaws = flaws or whole.same_cause(traced, named) or whole.known_cause(traced)
        if not flaws and not whole.breaks(traced, []):
            if shrinkings == _MOST_SHRINKINGS:
                continue
            shrinkings += 1
            # No flaw lists the rules of procedures, and shrinking hardly shortens their runs.
            flaws = () if result.spec.procedure is None else whole.single_cause(traced)
            flaws = flaws or _flaws_behind(whole, traced)
        result.flaws_by_rule[traced] = flaws
    # A reused flaw is only likely. If another rule has needed a run of the repaired model, that run knows better.
    result.flaws_by_rule |= {other: () for other in whole.known_without_flaws if other in broken - recognised}
    result.flaws_by_rule |= of_controller


def _reused(
    rule: str, named: Sequence[tuple[str, ...]], earlier: Sequence[Attribution], acted: Sequence[str]
) -> tuple[str, ...]:
    """Return flaws that acted in this run and broke the rule in an earlier one, preferring those already `named`."""
    found = [flaws for other, flaws in earlier if other == rule and set(flaws) <= set(acted)]
    here = [flaws for flaws in named if flaws in found or any(is_known_for(flaw, rule) for flaw in flaws)]
    return next(iter(here + found), ())


def _broken_rules(result: RunResult) -> list[str]:
    return rules(worst_first(violations_of(result.results)))


def _of_controller(result: RunResult) -> dict[str, tuple[str, ...]]:
    """Return the rules all of whose violations come from known flaws in Kafka's own code, with those flaws."""
    by_rule: dict[str, list[tuple[str, ...]]] = {}
    for (rule, _), flaws in result.controller_flaws.items():
        by_rule.setdefault(rule, []).append(flaws or ())
    return {rule: tuple(sorted({*chain(*causes)})) for rule, causes in by_rule.items() if all(causes)}


def _flaws_behind(reruns: "_Reruns", rule: str) -> tuple[str, ...]:
    """Return the fewest flaws that make the shrunk run break the rule; none if it needs none, or too many."""
    # Each flaw less makes the later attempts fewer, and the failure less sensitive to timing.
    spec = replace(reruns.spec, flaws=reruns.fewest(rule))
    with CandidateRunner() as runner:
        try:
            shrinker = begin(spec, rule, math.inf, lambda _: None, runner)
        except FencepostError:  # the model crashes before the rule is checked
            return ()
        for most_runs in _SHRINKING_RUNS:
            shrinker.most_runs = most_runs
            shrink(shrinker)
            if shrinker.spec != reruns.spec:
                reruns = _Reruns(shrinker.spec, shrinker.best.end_us)
            if flaws := reruns.known_cause(rule, _SEEDS):
                return flaws
    if reruns.breaks(rule, [], _SEEDS):
        return ()
    flaws = reruns.fewest(rule, _SEEDS)
    return flaws if len(flaws) <= _MOST_FLAWS else ()


class _Reruns:
    """Repeats a failing run with some of the flaws that act in it until `end_us`."""

    def __init__(self, spec: RunSpec, end_us: int, acts: Counter[type] | None = None) -> None:
        self.spec, self._end_us, self._acts = spec, end_us, acts
        self._broken: dict[tuple[frozenset[str], int], list[str]] = {}

    @cached_property
    def acted(self) -> list[str]:
        """The flaws whose code has made a difference in the run."""
        if (acts := self._acts) is None:
            acts = Counter[type]()
            drive(Execution(self.spec, acts=acts), self._end_us + 1)
        patches = {flaw: all_entries()[flaw].patches for flaw in self.spec.flaws or ()}
        # A flaw that includes the patch of another is named only if that one is not enough.
        flaws = sorted(patches, key=lambda flaw: len(patches[flaw]))
        return [flaw for flaw in flaws if any(acts[patch] for patch in patches[flaw])]

    @property
    def known_without_flaws(self) -> list[str]:
        """The rules that the run breaks without any flaw, if that was tried."""
        return self._broken.get((frozenset(), self.spec.seed), [])

    def breaks(self, rule: str, flaws: Sequence[str], seeds: int = 1) -> bool:
        """Return whether the rule breaks with only these flaws, in any of so many seeds."""
        for seed in range(self.spec.seed, self.spec.seed + seeds):
            if (key := (frozenset(flaws), seed)) not in self._broken:
                spec = replace(self.spec, seed=seed, flaws=tuple(flaws), doubted_flaws=())
                self._broken[key] = _broken_rules(run_alone(spec))
            if rule in self._broken[key]:
                return True
        return False

    def same_cause(self, rule: str, named: Sequence[tuple[str, ...]]) -> tuple[str, ...]:
        """Return those of the flaws behind the run's other rules that break this one too."""
        cause = next((flaws for flaws in named if flaws and self.breaks(rule, flaws)), ())
        return () if not cause or self.breaks(rule, []) else cause

    def known_cause(self, rule: str, seeds: int = 1) -> tuple[str, ...]:
        """Return a flaw that is known to break the rule, and here does so alone."""
        suspects = [flaw for flaw in self.acted if is_known_for(flaw, rule)]
        cause = next((flaw for flaw in suspects if self.breaks(rule, [flaw], seeds)), None)
        return () if cause is None or self.breaks(rule, [], seeds) else (cause,)

    def single_cause(self, rule: str) -> tuple[str, ...]:
        """Halve the flaws until one is left that breaks the rule. Return none if some seed breaks it without any."""
        if self.breaks(rule, [], _SEEDS):
            return ()
        suspects = self.acted
        while len(suspects) > 1:
            first, second = suspects[: len(suspects) // 2], suspects[len(suspects) // 2 :]
            suspects = first if self.breaks(rule, first) else second
        return tuple(suspects) if self.breaks(rule, suspects) else ()

    def fewest(self, rule: str, seeds: int = 1) -> tuple[str, ...]:
        """Leave out one flaw after the other while the rule still breaks, and return the rest."""
        needed = self.acted if self.breaks(rule, self.acted) else list(self.spec.flaws or ())
        for flaw in reversed(needed):
            others = [other for other in needed if other != flaw]
            if self.breaks(rule, others, seeds):
                needed = others
        return tuple(needed)
