"""Gives the cases of a sweep to the campaign's loop, which runs them in workers.

The `SweepPlanner` makes its cases in two rounds. The first has the requests of a run without faults. The second has
those that the application sent only because of a fault in the first, such as a search for a new coordinator.
"""

import math
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import partial

from fencepost.harness.search.cases import AnnouncedFailure, Case, Round, SystemInfo
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import Campaign
from fencepost.harness.tools.applications.running.campaign import ApplicationSubject
from fencepost.harness.tools.applications.sweep import quick
from fencepost.harness.tools.applications.sweep.cases import UNDER, Phase, SweepCase
from fencepost.harness.tools.applications.sweep.cells import Cell, run_case
from fencepost.harness.tools.applications.sweep.grid import Grid, cause_of
from fencepost.harness.tools.applications.sweep.order import in_turns
from fencepost.harness.tools.applications.sweep.planner import SweepPlanner
from fencepost.histories.errors import InputError
from fencepost.histories.text.suggestions import did_you_mean


@dataclass(kw_only=True)
class Sweep(ApplicationSubject):
    """An application under `exec --sweep`: it yields the cases to run, in two rounds.

    patterns: those of `--case`; none for all cases.
    is_quick: it has only the likely and cheap cases: those of the first round, and of dead letters. With patterns it
        only shortens their runs.
    """

    planner: SweepPlanner
    seed: int
    patterns: Sequence[str] = ()
    is_quick: bool = False
    #: Those of the rounds so far, by name, in the order of the grid.
    _cases: dict[str, SweepCase] = field(default_factory=dict, init=False)
    _cut_off_s: float = field(default=math.inf, init=False)

    @property
    def about(self) -> SystemInfo:
        return super().about._replace(name="sweep", draw_from=None, has_summary=False, cuts_runs_off=True)

    def identity(self) -> str:
        return " ".join([super().identity(), str(self.seed), str(self.is_quick), *self.patterns])

    def rounds(self, campaign: Campaign) -> Iterator[Round]:
        self._cut_off_s = time.monotonic() + (campaign.config.time_limit_s or math.inf)
        first = list(self.planner.first_round())
        if self.is_quick and not self.patterns:
            yield from self._quick_rounds(campaign, first)
            return
        yield self._round("sweep", self._chosen(first, self._causes_for_patterns(first)))
        second = list(self.planner.second_round(self.grid(campaign).cases))
        if not campaign.count("invalid"):
            require_matches(self.patterns, [*first, *second], "application", "exec")
        yield self._round("sweep of the rarer requests", self._chosen(second))

    def _quick_rounds(self, campaign: Campaign, first: Sequence[SweepCase]) -> Iterator[Round]:
        cases = quick.within_budget([*first, *self.planner.loading_cases()], self.planner.hints)
        yield self._round("quick", quick.with_short_waits(cases, self.plan))
        second = [case for case in self.planner.second_round(self.grid(campaign).cases) if not case.is_always_quick]
        if letters := quick.within_budget(second, (), quick.DEAD_LETTER_BUDGET):
            yield self._round("dead letters", [quick.shortened(case, self.plan) for case in letters])

    def finding_of(self, failure: SeedOutcome) -> AnnouncedFailure:
        cell = Cell(self._cases[failure.name], failure)
        return AnnouncedFailure(cause_of(cell), f"{failure.name} has failed. When {cell.what}: {cell.reason}")

    def grid(self, campaign: Campaign) -> Grid:
        """Return the cases so far with their outcomes."""
        cells = [Cell(case, campaign.named.get(name)) for name, case in self._cases.items()]
        limits = self.planner.limits() + (["the other cases (--case)"] if self.patterns else [])
        left = [case for case in self.planner.first_round() if case.name not in self._cases] if self.is_quick else []
        # What was not run after a failure is no reason for UNKNOWN.
        stopped = None if campaign.config.until_failure and campaign.found() else campaign.stopped
        if self.patterns:
            return Grid(cells, stopped, limits, campaign=campaign)
        return Grid(cells, stopped, limits, left, self.planner.untried(cells), self.planner.doubts(), campaign=campaign)

    def _round(self, title: str, cases: Sequence[SweepCase]) -> Round:
        new = {case.name: case for case in cases if case.name not in self._cases}
        self._cases |= new
        ordered = quick.hinted_first(in_turns(new.values()), self.planner.hints)
        plan = replace(self.plan, cut_off_s=self._cut_off_s)
        return Round.of(title, [Case(case.name, partial(run_case, plan, case)) for case in ordered])

    def _chosen(self, cases: Sequence[SweepCase], causes: Sequence[SweepCase] = ()) -> list[SweepCase]:
        if not (patterns := self.patterns):
            return list(cases)
        chosen = [case for case in cases if case in causes or any(map(case.matches, patterns))]
        if self.is_quick:
            chosen = [quick.shortened(case, self.plan) for case in chosen]
        return [
            replace(case, is_required=True) if case.name in patterns and case not in causes else case for case in chosen
        ]

    def _causes_for_patterns(self, first: Sequence[SweepCase]) -> list[SweepCase]:
        """Return the cases that must run first, because their faults provoke the requests that `--case` selects."""
        causes = []
        for pattern in self.patterns:
            if any(case.matches(pattern) for case in first) or pattern.endswith(UNDER + Phase.START):
                continue
            named = [case for case in first if pattern.endswith(UNDER + case.cell)]
            causes += named or self.planner.restarts
            if not named and "Produce:" in pattern:
                causes += [case for case in first if case.column == "unparsable"]
        return causes


def require_matches(patterns: Sequence[str], cases: Sequence[SweepCase], tested: str, command: str) -> None:
    """Raise InputError if a text of `--case` names none of these cases."""
    for pattern in patterns:
        if not any(case.matches(pattern) for case in cases):
            names = dict.fromkeys(name for case in cases for name in (case.cell, case.row.title, case.column))
            hint = did_you_mean(pattern, names, listed_by=f"fencepost {command} --sweep --verbose")
            raise InputError(f"--case {pattern!r:.120}: the {tested} has no such case; {hint}")
