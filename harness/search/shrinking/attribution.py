"""Finds which known flaws of Kafka cause the failure of a run with `--as-released`.

The run is repeated with fewer flaws switched on, to find the smallest set with which the same rule still breaks. Only
flaws whose code has made a difference in the run are considered.

In a large run, an unrelated flaw can seem necessary just because it shifts the timing. So the run is shrunk first.
Shrinking is skipped if one flaw that is known to break this rule is enough to break it in the original run.

The effort is limited by a number of runs and not by time, so every machine gives the same answer.
"""

import math
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from functools import cached_property

from fencepost.checkers.core.verdict import VALID
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.results.runs.run import drive, run
from fencepost.harness.results.violations.order import lowest_first, rules
from fencepost.harness.results.violations.reported import violations_of
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.search.shrinking.passes import shrink
from fencepost.harness.search.shrinking.shrinker import CandidateRunner, begin
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.simulation.spec import RunSpec
from fencepost.histories.errors import FencepostError
from fencepost.model.bugs.catalogue import all_entries

#: After each of these numbers of runs, the shrinking ends if a single known cause is found.
_SHRINKING_RUNS = (15, 40, 100)
#: More flaws than this are no explanation.
_MOST_FLAWS = 3
#: Of one run, at most so many rules are traced.
_MOST_RULES = 3
#: A flaw less shifts all latencies, so a shrunk run is tried with so many seeds.
_SEEDS = 4
#: The flaw that checkers recognise, and that the repaired model has too (see `known_flaws`).
_LATE_END_TXN = "KAFKA-17754"


def name_flaws(result: RunResult, rule: str | None = None, watch: ProgressListener = NO_PROGRESS) -> None:
    """Find the flaws behind the violations of a run with `--as-released`, and put them into `result.flaws_by_rule`.

    `rule` is examined first; by default, the broken rule of the lowest layer, such as consensus. Another broken rule is
    examined only if the flaws found so far do not explain it. `report` and `store_run` include the result.
    """
    if result.spec.flaws is None or result.verdict == VALID or result.flaws_by_rule:
        return
    broken = _broken_rules(result)
    unexplained = sorted(broken, key=lambda other: other != rule)
    recognised = {violation.rule for checker in result.results for violation in checker.violations if violation.flaw}
    named: dict[str, None] = {}
    whole = _Reruns(result.spec, result.end_us)
    while unexplained and len(result.flaws_by_rule) < _MOST_RULES:
        traced = unexplained.pop(0)
        watch.begin(f"finding the flaw behind {traced}")
        flaws = (_LATE_END_TXN,) if traced in recognised else whole.known_cause(traced)
        if not flaws and result.spec.procedure is not None:
            # No flaw lists the rules of procedures, and shrinking hardly shortens their runs.
            flaws = whole.single_cause(traced)
        flaws = flaws or _flaws_behind(whole, traced)
        result.flaws_by_rule[traced] = flaws
        if not flaws:
            return
        named |= dict.fromkeys(flaws)
        unexplained = [other for other in unexplained if not any(_is_known_for(flaw, other) for flaw in flaws)]
        unexplained = [other for other in unexplained if not whole.breaks(other, list(named))]


def _broken_rules(result: RunResult) -> list[str]:
    return rules(lowest_first(violations_of(result.results)))


def _is_known_for(flaw: str, rule: str) -> bool:
    bug = all_entries()[flaw]
    return rule in bug.rules + bug.also


def _flaws_behind(reruns: "_Reruns", rule: str) -> tuple[str, ...]:
    """Return the fewest flaws that make the shrunk run break the rule; none if it needs none, or too many."""
    if reruns.breaks(rule, []):
        return ()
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

    def __init__(self, spec: RunSpec, end_us: int) -> None:
        self.spec, self._end_us = spec, end_us
        self._broken: dict[tuple[frozenset[str], int], list[str]] = {}

    @cached_property
    def _acted(self) -> list[str]:
        acts = Counter[type]()
        drive(Execution(self.spec, acts=acts), self._end_us + 1)
        patches = {flaw: all_entries()[flaw].patches for flaw in self.spec.flaws or ()}
        # A flaw that includes the patch of another is named only if that one is not enough.
        flaws = sorted(patches, key=lambda flaw: len(patches[flaw]))
        return [flaw for flaw in flaws if any(acts[patch] for patch in patches[flaw])]

    def breaks(self, rule: str, flaws: Sequence[str], seeds: int = 1) -> bool:
        """Return whether the rule breaks with only these flaws, in any of so many seeds."""
        for seed in range(self.spec.seed, self.spec.seed + seeds):
            if (key := (frozenset(flaws), seed)) not in self._broken:
                spec = replace(self.spec, seed=seed, flaws=tuple(flaws), doubted_flaws=())
                self._broken[key] = _broken_rules(run(spec, is_one_of_many=True))
            if rule in self._broken[key]:
                return True
        return False

    def known_cause(self, rule: str, seeds: int = 1) -> tuple[str, ...]:
        """Return a flaw that is known to break the rule, and here does so alone."""
        suspects = [flaw for flaw in self._acted if _is_known_for(flaw, rule)]
        cause = next((flaw for flaw in suspects if self.breaks(rule, [flaw], seeds)), None)
        return () if cause is None or self.breaks(rule, [], seeds) else (cause,)

    def single_cause(self, rule: str) -> tuple[str, ...]:
        """Halve the flaws until one is left that breaks the rule. Return none if some seed breaks it without any."""
        if self.breaks(rule, [], _SEEDS):
            return ()
        suspects = self._acted
        while len(suspects) > 1:
            first, second = suspects[: len(suspects) // 2], suspects[len(suspects) // 2 :]
            suspects = first if self.breaks(rule, first) else second
        return tuple(suspects) if self.breaks(rule, suspects) else ()

    def fewest(self, rule: str, seeds: int = 1) -> tuple[str, ...]:
        """Leave out one flaw after the other while the rule still breaks, and return the rest."""
        needed = self._acted if self.breaks(rule, self._acted) else list(self.spec.flaws or ())
        for flaw in reversed(needed):
            others = [other for other in needed if other != flaw]
            if self.breaks(rule, others, seeds):
                needed = others
        return tuple(needed)
