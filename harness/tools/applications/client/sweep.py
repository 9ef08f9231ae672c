"""The campaign of a client library: first the cases of its sweep, and then seeds with random faults.

The sweep fails each request of the library in each way. The likeliest cases come first, and the roles take turns.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.kafka.client_library.rules import DriverRole, Usage
from fencepost.harness.results.terminal.screen import Screen, Shown
from fencepost.harness.search import cases as subjects
from fencepost.harness.search.cases import Round, StorePolicy, SystemInfo
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import Campaign
from fencepost.harness.tools.applications.client.cases import cases_of
from fencepost.harness.tools.applications.client.loads import Load
from fencepost.harness.tools.applications.client.perform import ClientPlan
from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.tools.applications.running.campaign import ApplicationSubject, run_in_worker
from fencepost.harness.tools.applications.running.exec_result import CaseState
from fencepost.harness.tools.applications.running.plan import ApplicationPlan, RunCase
from fencepost.harness.tools.applications.sweep.cases import SweepCase
from fencepost.harness.tools.applications.sweep.cells import Cell
from fencepost.harness.tools.applications.sweep.grid import Grid
from fencepost.harness.tools.applications.sweep.order import in_turns
from fencepost.harness.tools.applications.sweep.search import require_matches
from fencepost.histories.text.plurals import count

#: The sweep gets this part of a time limit, and random runs the rest.
_SHARE = 0.75


@dataclass(kw_only=True)
class SweepingSubject(ApplicationSubject):
    """A client library under test: it gets the cases of its sweep, and then generated faults.

    is_limited: the sweep's cases count against the time limit. Otherwise the limit's clock starts after the sweep.
    is_demanded: the campaign cannot be VALID unless every case of the sweep has run.
    """

    cases: Sequence[SweepCase]
    is_limited: bool = False
    is_demanded: bool = True
    #: The campaign's own outcomes of the cases, by name.
    _done: dict[str, SeedOutcome] = field(default_factory=dict, init=False)

    @property
    def about(self) -> SystemInfo:
        unlimited = 1 if self.is_limited else len(self.cases)
        return super().about._replace(overtime_s=self.plan.longest_s * (1 + unlimited))

    def identity(self) -> str:
        return " ".join([super().identity(), *(case.name for case in self.cases)])

    def untested(self, runs: int) -> str | None:
        left = len(self.cases) - len(self._done)
        return f"{left} of the sweep's cases were not run" if left and self.is_demanded else None

    def rounds(self, campaign: Campaign) -> Iterator[Round]:
        cases = [
            subjects.Case(case.name, partial(_run_case, self.plan, case, self.delay_s(campaign.config, position)))
            for position, case in enumerate(in_turns(self.cases))
        ]
        self._done = campaign.named
        yield Round("sweep", cases, len(cases), self.is_limited, _SHARE if self.is_limited else 1)
        yield from super().rounds(campaign)

    def repetition_of(self, outcome: SeedOutcome) -> RunCase:
        return next((case.run for case in self.cases if case.name == outcome.case), None) or super().repetition_of(
            outcome
        )


def _run_case(plan: ApplicationPlan, case: SweepCase, delay_s: float, store_policy: StorePolicy) -> SeedOutcome:
    outcome = run_in_worker(plan, case.run, store_policy, delay_s=delay_s)
    # If the only gap is that the request never came, say so. The campaign tolerates NOT_TRIGGERED.
    if outcome.gaps and all(gap.kind.reported == GapKind.FAULT_MISSED for gap in outcome.gaps):
        kind = GapKind.FAULT_MISSED if case.is_required else GapKind.NOT_TRIGGERED
        outcome.gaps = [Gap(kind, f"the library did not take the step for this: {case.what}")]
    return outcome


def with_sweep(
    patterns: Sequence[str],
    subject: ApplicationSubject,
    watched: ApplicationResult,
    *,
    is_limited: bool,
    is_demanded: bool,
) -> SweepingSubject:
    """Add to a library's campaign the sweep's cases that `--case` selects, or all. Raises InputError."""
    assert isinstance(subject.plan, ClientPlan)
    cases = cases_of(watched, subject.plan.library)
    require_matches(patterns, cases, "library", "client")
    # A whole name means one case, although its parts may be in others too.
    parts = set(patterns) - {case.name for case in cases}
    chosen = [
        replace(case, is_required=True) if case.name in patterns else case
        for case in cases
        if not patterns or case.name in patterns or any(map(case.matches, parts))
    ]
    return SweepingSubject(
        subject.plan, subject.reference, cases=chosen, is_limited=is_limited, is_demanded=is_demanded
    )


def grid_of(campaign: Campaign) -> Grid:
    """Return the cases of a campaign with their outcomes; none if it had no sweep."""
    subject = campaign.config.subject
    if not isinstance(subject, SweepingSubject):
        return Grid()
    assert isinstance(subject.plan, ClientPlan)
    lacks_counts = DriverRole.PRODUCER in subject.plan.roles and Usage.RECORD_COUNTS not in subject.plan.library.calls
    limits = [f"{Load.MANY_RECORDS} (the driver does not list {Usage.RECORD_COUNTS})"] if lacks_counts else []
    return Grid([Cell(case, campaign.named.get(case.name)) for case in subject.cases], None, limits)


def cases_data(grid: Grid) -> list[dict[str, Any]]:
    """Return the field `cases` of `--json`."""
    return [
        {"name": cell.case.name, "state": cell.state, "reason": cell.reason, "run_directory": cell.run_directory}
        for cell in grid.cases
    ]


def add_sweep(screen: Screen, grid: Grid) -> None:
    """Print the totals of a library's sweep, and for each broken rule the option that repeats its first case."""
    if not grid.cases:
        screen.listed("sweep", ["none; --sweep fails each request in each way"])
        return
    screen.listed("sweep", [f"{count(len(grid.cases), 'case')}: {grid.totals_words()}"])
    screen.listed("sweep", [f"not applicable: {limit}" for limit in grid.limits])
    if left := Counter(cell.case.row.service for cell in grid.having(CaseState.NOT_RUN)):
        shares = ", ".join(f"{number} {role}" for role, number in left.items())
        screen.listed("not run", [f"the least likely cases ({shares}); --case '*' runs all"])
    failed: dict[str | None, list[str]] = {}
    for cell in grid.having(CaseState.FAILED):
        assert cell.outcome is not None
        failed.setdefault(cell.outcome.first_rule, []).append(cell.case.name)
    lines = [f"{rule} in {len(names)}: --case {names[0]}" for rule, names in failed.items()]
    screen.listed("sweep", lines)
    if missed := dict.fromkeys(cell.case.row.title for cell in grid.having(CaseState.NOT_REACHED)):
        screen.listed("sweep", [f"not reached: {', '.join(missed)}"])
    screen.listed("cases", [f"{cell.case.name}: {cell.state.words}" for cell in grid.cases], Shown.VERBOSE)
