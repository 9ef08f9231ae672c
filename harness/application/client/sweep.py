"""A library as the subject of a campaign: first the cases of its sweep, and then seeds with random faults.

The sweep gives each request of the library each of its errors, one case at a time.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.application.client.cases import cases_of
from fencepost.harness.application.results.verdict import ApplicationResult
from fencepost.harness.application.running.campaign import ApplicationSubject, run_in_worker
from fencepost.harness.application.running.plan import Plan, Run
from fencepost.harness.application.sweep.cases import Case
from fencepost.harness.application.sweep.cells import Cell, State
from fencepost.harness.application.sweep.grid import Grid
from fencepost.harness.results.terminal.layout import Rank
from fencepost.harness.results.terminal.screen import Screen
from fencepost.harness.search import subject as subjects
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import Campaign
from fencepost.harness.search.subject import About, Keeping, Round
from fencepost.histories.errors import InputError
from fencepost.histories.plurals import count
from fencepost.histories.suggestions import did_you_mean


@dataclass(kw_only=True)
class SweepingSubject(ApplicationSubject):
    """Runs the cases, and then generated faults."""

    cases: Sequence[Case]

    @property
    def about(self) -> About:
        # The time limit begins after the sweep.
        return super().about._replace(overtime_s=self.plan.longest_s * (1 + len(self.cases)))

    def identity(self) -> str:
        return " ".join([super().identity(), *(case.name for case in self.cases)])

    def untested(self, runs: int) -> str | None:
        return f"{len(self.cases) - runs} of the sweep's cases were not run" if runs < len(self.cases) else None

    def rounds(self, campaign: Campaign) -> Iterator[Round]:
        cases = [
            subjects.Case(case.name, partial(_run_case, self.plan, case, self.delay_s(campaign.config, place)))
            for place, case in enumerate(self.cases)
        ]
        yield Round.of("sweep", cases, is_limited=False)
        yield from super().rounds(campaign)

    def repetition_of(self, outcome: SeedOutcome) -> Run:
        return next((case.run for case in self.cases if case.name == outcome.case), None) or super().repetition_of(
            outcome
        )


def _run_case(plan: Plan, case: Case, delay_s: float, keeping: Keeping) -> SeedOutcome:
    outcome = run_in_worker(plan, case.run, keeping, delay_s=delay_s)
    # If the only gap is that the request never came, say so. The campaign tolerates NOT_TRIGGERED.
    if outcome.gaps and all(gap.kind.reported == GapKind.FAULT_MISSED for gap in outcome.gaps):
        kind = GapKind.FAULT_MISSED if case.is_required else GapKind.NOT_TRIGGERED
        outcome.gaps = [Gap(kind, f"no {case.row.title} came that could get {case.column}")]
    return outcome


def with_sweep(patterns: Sequence[str], subject: ApplicationSubject, watched: ApplicationResult) -> SweepingSubject:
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
    return SweepingSubject(subject.plan, subject.reference, cases=chosen)


def grid_of(campaign: Campaign) -> Grid:
    """Return the cases of a campaign with their outcomes; none if it had no sweep."""
    subject = campaign.config.subject
    if not isinstance(subject, SweepingSubject):
        return Grid()
    return Grid([Cell(case, campaign.named.get(case.name)) for case in subject.cases])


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
