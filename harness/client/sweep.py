"""A campaign against a library whose first seeds are the cases of its sweep, and what has become of those.

A *campaign* performs one run for each seed, and its *subject* says what that run is. A *sweep* gives each request of
the library each of its errors, one *case* at a time. Here the first seeds stand for the cases, so that the sweep gets
the campaign's workers, journal and report. The later seeds have random faults as usual.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.application.results.verdict import ApplicationResult
from fencepost.harness.application.running.campaign import ApplicationSubject
from fencepost.harness.application.running.plan import Run
from fencepost.harness.application.sweep.cases import Case
from fencepost.harness.application.sweep.cells import Cell, State
from fencepost.harness.application.sweep.grid import Grid
from fencepost.harness.client.cases import cases_of
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import Campaign, CampaignConfig
from fencepost.harness.terminal.layout import Rank
from fencepost.harness.terminal.screen import Screen
from fencepost.histories.errors import InputError
from fencepost.histories.plurals import count
from fencepost.histories.suggestions import did_you_mean


@dataclass(frozen=True, slots=True, kw_only=True)
class SweepingSubject(ApplicationSubject):
    """Runs the cases, and then generated faults.

    first: the seed that stands for the first case.
    """

    cases: Sequence[Case]
    first: int

    @property
    def leading_seeds(self) -> int:
        return len(self.cases)

    def identity(self) -> str:
        return " ".join([ApplicationSubject.identity(self), *(case.name for case in self.cases)])

    def untested(self, runs: int) -> str | None:
        return f"{len(self.cases) - runs} of the sweep's cases were not run" if runs < len(self.cases) else None

    def run_of(self, seed: int) -> Run:
        case = self._case_of(seed)
        return ApplicationSubject.run_of(self, seed) if case is None else case.run

    def run_seed(self, config: CampaignConfig, seed: int) -> SeedOutcome:
        # A case runs with a seed of its own, but the campaign knows it by this one.
        outcome = replace(ApplicationSubject.run_seed(self, config, seed), seed=seed)
        case = self._case_of(seed)
        # Gaps are the reasons for UNKNOWN. If the only one is that the request never came, say so. NOT_TRIGGERED marks
        # a miss by chance, which the campaign can tolerate.
        if case is not None and outcome.gaps and all(gap.kind.reported == GapKind.FAULT_MISSED for gap in outcome.gaps):
            kind = GapKind.FAULT_MISSED if case.is_required else GapKind.NOT_TRIGGERED
            outcome.gaps = [Gap(kind, f"no {case.row.title} came that could get {case.column}")]
        return outcome

    def _case_of(self, seed: int) -> Case | None:
        return self.cases[seed - self.first] if seed - self.first < len(self.cases) else None


def with_sweep(
    patterns: Sequence[str], subject: ApplicationSubject, watched: ApplicationResult, first: int
) -> SweepingSubject:
    """Return the subject with the cases that these texts of `--case` name, or with all. Raises InputError."""
    cases = cases_of(watched)
    for pattern in patterns:
        if not any(case.matches(pattern) for case in cases):
            names = dict.fromkeys(name for case in cases for name in (case.name, case.row.title, case.column))
            hint = did_you_mean(pattern, names, listed_by="fencepost client --sweep --verbose")
            raise InputError(f"--case {pattern!r:.120}: the library has no such case; {hint}")
    chosen = [
        replace(case, is_required=True) if case.name in patterns else case
        for case in cases
        if not patterns or any(map(case.matches, patterns))
    ]
    return SweepingSubject(subject.plan, subject.reference, cases=chosen, first=first)


def grid_of(campaign: Campaign) -> Grid:
    """Return the cases of a campaign with their outcomes; none if it had no sweep."""
    subject, outcomes = campaign.config.subject, campaign.all_outcomes()
    if not isinstance(subject, SweepingSubject):
        return Grid()
    return Grid([Cell(case, next(outcomes, None)) for case in subject.cases])


def cases_data(grid: Grid) -> list[dict[str, Any]]:
    """Return the field `cases` of `--json`."""
    return [
        {"name": cell.case.name, "state": cell.state, "reason": cell.reason, "run_directory": cell.run_directory}
        for cell in grid.cells
    ]


def add_sweep(screen: Screen, grid: Grid) -> None:
    """Add the totals, and for each broken rule the option that repeats its first case."""
    if not grid.cells:
        screen.listed("sweep", ["none; --sweep tries each request with each error"], Rank.HINT)
        return
    screen.listed("sweep", [f"{count(len(grid.cells), 'case')}: {grid.totals_words()}"])
    failed: dict[str | None, list[str]] = {}
    for cell in grid.having(State.FAILED):
        assert cell.outcome is not None
        failed.setdefault(cell.outcome.first_rule, []).append(cell.case.name)
    lines = [f"{rule} in {len(names)}: --case {names[0]}" for rule, names in failed.items()]
    screen.listed("sweep", lines, Rank.SMALLEST_SCHEDULE)
    if missed := dict.fromkeys(cell.case.row.title for cell in grid.having(State.NOT_REACHED)):
        screen.listed("sweep", [f"not reached: {', '.join(missed)}"], Rank.NOTE)
    screen.listed("cases", [f"{cell.case.name}: {cell.state.words}" for cell in grid.cells], Rank.VERBOSE)
