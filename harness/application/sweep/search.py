"""Runs the cases of a sweep in parallel, the likeliest first, and keeps a journal for `--resume`.

A *sweep* fails each request of an application in each way, one short run for each *case*. The `planner` makes the cases
in two rounds. The first has the requests of a run without faults. The second has those that the application sent only
because of a fault in the first, such as a search for a new coordinator. The results go into the `Grid`.
"""

import math
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.application.running.plan import Plan
from fencepost.harness.application.sweep.cases import UNDER, Case
from fencepost.harness.application.sweep.cells import Cell, State, Task, run_case
from fencepost.harness.application.sweep.grid import Grid
from fencepost.harness.application.sweep.planner import Planner
from fencepost.harness.runtime.pool import Pool, WorkersLostError
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.search import journal as journals
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import TIME_IS_UP
from fencepost.histories.errors import InputError
from fencepost.histories.suggestions import did_you_mean

_FOUND = "a failure was found"


@dataclass(frozen=True, slots=True, kw_only=True)
class SweepOptions:
    """How a sweep is run.

    identity: differs if the results may differ.
    patterns: those of `--case`; none for all cases.
    time_limit_s: no case begins after this much real time.
    keeps_all: runs that pass are stored too.
    """

    identity: str
    jobs: int = 1
    patterns: Sequence[str] = ()
    time_limit_s: float = math.inf
    until_failure: bool = False
    resume: bool = False
    keeps_all: bool = False


class Sweep:
    """One sweep, from its run without faults on."""

    def __init__(self, plan: Plan, planner: Planner, options: SweepOptions, watch: ProgressListener) -> None:
        self._plan, self._planner, self._options, self._watch = plan, planner, options, watch
        self._grid = Grid(limits=planner.limits() + (["the other cases (--case)"] if options.patterns else []))
        key = {"subject": options.identity, "cases": list(options.patterns)}
        self._journal = journals.Journal(plan.deployment.store, "sweep", key)
        self._earlier = self._read_journals() if options.resume else {}
        if not options.resume:  # their results must not count when this sweep is resumed
            for path in self._journal.earlier():
                journals.delete(path)
        self._began_s = time.monotonic()

    def run(self) -> Grid:
        """Run both rounds. Ctrl-C ends them with the results so far. Raises InputError."""
        grid, first = self._grid, list(self._planner.first_round())
        try:
            self._run_round("sweep", self._chosen(first, self._causes_for_patterns(first)))
            if grid.stopped is None:
                second = list(self._planner.second_round(grid.cells))
                self._require_matches([*first, *second])
                self._run_round("sweep of the rarer requests", self._chosen(second))
        except KeyboardInterrupt:
            grid.stopped = "interrupted"
        except WorkersLostError as error:
            grid.stopped = str(error)
        grid.elapsed_s = time.monotonic() - self._began_s
        is_over = grid.stopped in (None, _FOUND)
        grid.can_resume = not is_over and bool(grid.outcomes) and self._journal.error is None
        if is_over:
            for path in (*self._journal.earlier(), self._journal.path):
                journals.delete(path)
        return grid

    def _read_journals(self) -> dict[str, SeedOutcome]:
        outcomes = (one for path in self._journal.earlier() for one in journals.read_journal(path))
        return {
            one.extra["case"]: one for one in outcomes if one.run_directory is None or Path(one.run_directory).is_dir()
        }

    def _chosen(self, cases: Sequence[Case], causes: Sequence[Case] = ()) -> list[Case]:
        if not (patterns := self._options.patterns):
            return list(cases)
        chosen = [one for one in cases if one in causes or any(map(one.matches, patterns))]
        return [replace(one, is_required=True) if one.name in patterns and one not in causes else one for one in chosen]

    def _causes_for_patterns(self, first: Sequence[Case]) -> list[Case]:
        """Return the cases of the first round that those of the second need, if the user has chosen any."""
        causes = []
        for pattern in self._options.patterns:
            if not any(case.matches(pattern) for case in first):
                causes += [one for one in first if pattern.endswith(UNDER + one.cell)] or self._planner.restarts
        return causes

    def _require_matches(self, cases: Sequence[Case]) -> None:
        for pattern in self._options.patterns:
            if not any(case.matches(pattern) for case in cases) and not self._grid.having(State.FAILED):
                journals.delete(self._journal.path)
                names = dict.fromkeys(name for case in cases for name in (case.cell, case.row.title, case.column))
                hint = did_you_mean(pattern, names, listed_by="fencepost exec --sweep --verbose")
                raise InputError(f"--case {pattern!r:.120}: the application has no such case; {hint}")

    def _run_round(self, title: str, cases: Sequence[Case]) -> None:
        grid, cells = self._grid, {case.name: Cell(case, self._earlier.get(case.name)) for case in cases}
        grid.cells += cells.values()
        due = sorted((one.case for one in cells.values() if one.outcome is None), key=lambda case: case.likelihood)
        done = resumed = len(cells) - len(due)
        grid.resumed += resumed
        self._watch.begin(title, "cases", len(cells))
        pool = Pool(self._options.jobs, run_case)
        try:
            for result in pool.run(self._tasks(due)):
                if result.error is not None:
                    raise result.error
                cell = cells[result.item.case.name]
                died = Gap(GapKind.WORKER_DIED, f"its worker process died ({result.death})")
                outcome = cell.outcome = result.value or SeedOutcome(cell.case.run.seed, "unknown", gaps=[died])
                if cell.state is not State.UNKNOWN:
                    self._journal.append(replace(outcome, extra=outcome.extra | {"case": cell.case.name}))
                done += 1
                self._watch.at(done, f"{len(grid.having(State.FAILED))} failed", resumed)
                if self._options.until_failure and cell.state is State.FAILED:
                    grid.stopped = _FOUND
                    return
        finally:
            pool.end()

    def _tasks(self, cases: Sequence[Case]) -> Iterator[Task]:
        for case in cases:
            has_advanced = len(self._grid.outcomes) > self._grid.resumed
            if has_advanced and time.monotonic() > self._began_s + self._options.time_limit_s:
                self._grid.stopped = TIME_IS_UP
                return
            yield Task(self._plan, case, self._options.keeps_all)
