"""The cases of `fencepost exec --sweep`, and the writers of their result.

The `SweepPlanner` of `application.sweep` makes the cases, and its `Grid` holds their results.

The grid is printed, and written as an HTML page. Lines go to a `Screen`, which leaves out those of a low `Rank` if they
do not fit.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from fencepost.checkers.core.conclusion import Conclusion
from fencepost.checkers.core.verdict import Verdict
from fencepost.harness.cli.commands.application.campaign import check_options
from fencepost.harness.cli.commands.application.flow import CaseKind
from fencepost.harness.cli.commands.application.jobs import wanted_jobs
from fencepost.harness.cli.commands.application.options import ApplicationOptions
from fencepost.harness.cli.commands.campaign.command import run_cases
from fencepost.harness.cli.commands.common.ending import Writers
from fencepost.harness.cli.commands.common.retest import Retest, narrowed_command
from fencepost.harness.cli.options import refuse
from fencepost.harness.results.runs.application_facts import ApplicationFacts
from fencepost.harness.results.terminal import guarantees, junit, output
from fencepost.harness.results.terminal.screen import Screen, Shown
from fencepost.harness.results.terminal.violations import add_details
from fencepost.harness.runtime.concurrency_limit import ConcurrencyLimit
from fencepost.harness.runtime.text.plain import remark
from fencepost.harness.search.results import Campaign
from fencepost.harness.tools.applications.results import summary
from fencepost.harness.tools.applications.results.durations import add_durations
from fencepost.harness.tools.applications.results.outcome_rows import add_outcomes
from fencepost.harness.tools.applications.running.exec_result import CaseState
from fencepost.harness.tools.applications.running.plan import ApplicationPlan
from fencepost.harness.tools.applications.running.run_summary import RunSummary, facts_of
from fencepost.harness.tools.applications.running.series import Watched
from fencepost.harness.tools.applications.sweep import words
from fencepost.harness.tools.applications.sweep.cells import Cell
from fencepost.harness.tools.applications.sweep.grid import CommonCause, Grid
from fencepost.harness.tools.applications.sweep.page import write_page
from fencepost.harness.tools.applications.sweep.planner import SweepPlanner, watching_script
from fencepost.harness.tools.applications.sweep.search import Sweep
from fencepost.histories.errors import FencepostError
from fencepost.histories.text.durations import clock
from fencepost.histories.text.plurals import count

#: The rows of the grid that fit on a screen: alone, beside one cause, and beside several.
_ROWS_ALONE, _ROWS_BESIDE_ONE, _ROWS_BESIDE_SEVERAL = 9, 6, 4
#: The options that the command for one case leaves out.
_OF_WHOLE_SWEEP = ("--sweep", "--quick", "--case", "--time-limit")


class SweepKind(CaseKind[Sweep, Grid]):
    """The cases that follow from the requests of the reference run. Raises InputError for options that conflict."""

    def __init__(self, plan: ApplicationPlan, options: ApplicationOptions) -> None:
        refuse(["schedule", "runs", "first", "faults", "dask", "budget"], "a sweep chooses its own runs; leave it out")
        check_options(plan, [], options)
        super().__init__(
            plan,
            replace(options, jobs=wanted_jobs(plan, options)),
            [],
            options.seed,
            watching_script(plan.deployment),
            measures_jobs=not (options.jobs or plan.is_exact),
        )

    def subject(self, watched: Watched) -> Sweep:
        plan, options, reference = self.plan, self.options, watched.reference
        planner = SweepPlanner(plan, reference, watched.result, options.seed, plan.never)
        if not options.cases:
            remark(*(hint.words for hint in planner.hints))
        return Sweep(
            plan, reference, planner=planner, seed=options.seed, patterns=options.cases, is_quick=options.quick
        )

    def run(self, subject: Sweep, options: ApplicationOptions, room: ConcurrencyLimit | None) -> Grid:
        return subject.grid(run_cases(subject, options, room=room))

    def writers(self, result: Grid) -> Writers:
        done, conclusion = result.campaign, result.conclusion()
        assert done is not None
        # The repetition of one case leaves the page of the whole sweep alone.
        name = "sweep-cases" if self.options.cases else "quick" if self.options.quick else "sweep"
        return Writers(
            partial(_data, done, result, conclusion),
            partial(_add_rows, done, result, conclusion),
            partial(_junit_cases, result, conclusion),
            partial(_retests, result),
            partial(_store_page, done, result, self.plan.deployment.store / f"{name}.html"),
        )


def _store_page(done: Campaign, grid: Grid, path: Path) -> None:
    try:
        write_page(grid, path)
        done.page = path
    except FencepostError as error:
        done.unwritten.append(str(error))


def _facts(cell: Cell) -> ApplicationFacts:
    run = RunSummary.of(cell.outcome)
    return ApplicationFacts() if run is None else run.facts


def _repeat_line(cell: Cell) -> str:
    """Return the user's command, for this case only."""
    flags = []
    # --quick removes dead members, hurries the input in real time, and skips waits unasked.
    skips_waits = _facts(cell).skip_waits is not None
    if cell.case.run.removes_dead_members and (cell.observed.restarts or not skips_waits):
        flags.append("--quick")
    elif skips_waits:
        flags.append("--skip-waits")
    return narrowed_command(["--case", cell.case.name], _OF_WHOLE_SWEEP, flags)


def _retests(grid: Grid) -> list[Retest]:
    return [Retest(_repeat_line(cell), [cell.run_directory]) for cells in grid.causes().values() for cell in cells]


def _add_rows(done: Campaign, grid: Grid, conclusion: Conclusion, screen: Screen) -> None:
    verdict, causes = conclusion.verdict, grid.causes()
    totals = (
        f": {count(len(grid.cases), 'case')}: {grid.totals_words()}{guarantees.unchecked_words(conclusion.claims)}."
    )
    several = f" The failures have {len(causes)} causes." if len(causes) > 1 else ""
    screen.heading((verdict.upper(), output.COLOURS[verdict]), totals, several)
    most_rows = None if screen.verbose else _rows_that_fit(len(causes), verdict)
    screen.block(words.grid_lines(grid.rows(), most_rows))
    for position, (cause, cells) in enumerate(causes.items()):
        _add_cause(screen, cause, cells, position)
    _add_open_cases(screen, grid, conclusion)
    about = list(facts_of(grid.outcomes))
    add_outcomes(screen, about)
    screen.listed("note", grid.notes())
    with screen.verbose_if(verdict != "valid"):
        screen.listed("not tried", [*grid.untried_words(), *grid.left_words()])
        screen.listed("not checked", grid.limits)
        summary.add_not_checked(screen, about)
        output.add_tolerated(screen, verdict, (loss for outcome in grid.outcomes for loss in outcome.excused))
        resumed = f"; {count(done.resumed, 'case')} resumed" if done.resumed else ""
        took = clock(done.ended - done.started)
        screen.listed("checked", [f"{summary.totals_words(about)}, in {took}{resumed}"])
        summary.add_release(screen, about)
        add_durations(screen, about)
    screen.listed("cases", [f"{cell.case.name}: {cell.state.words}" for cell in grid.cases], Shown.VERBOSE)
    if done.page is not None:
        screen.path("details", done.page)
    if done.can_resume:
        screen.heading("Cases are left. To continue, repeat the command with --resume.")


def _rows_that_fit(causes: int, verdict: Verdict) -> int:
    if causes > 1:
        return _ROWS_BESIDE_SEVERAL
    return _ROWS_BESIDE_ONE if causes or verdict == "unknown" else _ROWS_ALONE


def _add_cause(screen: Screen, cause: CommonCause, cells: Sequence[Cell], position: int) -> None:
    """Add one cause of failed cases to the screen.

    Each cause gets its message, which names the change, or the line that rules its input out.
    """
    case, outcome = cells[0].case, cells[0].outcome
    assert outcome is not None
    screen.heading((str(cause), "bold"), f", in {count(len(cells), 'case')}")
    message = next(violation.message for violation in outcome.violations if violation.rule == cause.rule)
    screen.heading(f"  When {cells[0].what}: {message}")
    with screen.verbose_if(position > 0):
        add_details(screen, outcome.details)
    if case.never is not None:
        never = ",".join(dict.fromkeys(cell.case.never for cell in cells if cell.case.never))
        screen.listed("advice", [f"if that cannot happen, give --never {never}"])
    screen.command("repeat", _repeat_line(cells[0]))


def _add_open_cases(screen: Screen, grid: Grid, conclusion: Conclusion) -> None:
    """Add the cases that neither passed nor failed: unknown, set aside by --accept, or never triggered."""
    decides_verdict = conclusion.verdict == "unknown"
    screen.listed("unknown", [gap.message for gap in conclusion.gaps])
    unknown = next((cell for cell in grid.cases if cell.state is CaseState.UNKNOWN), None)
    if decides_verdict and unknown is not None and unknown.outcome is not None:
        add_details(screen, unknown.outcome.details)
        screen.command("repeat", _repeat_line(unknown))
    screen.listed("note", [f"{cell.case.name}: {cell.reason}" for cell in grid.having(CaseState.NOTED)])
    for state in (CaseState.ACCEPTED, CaseState.NOT_REACHED):
        by_reason: dict[str | None, list[str]] = {}
        for cell in grid.having(state):
            by_reason.setdefault(cell.reason, []).append(cell.case.cell)
        for reason, names in by_reason.items():
            screen.listed(state.words, [f"{count(len(names), 'case') if names[1:] else names[0]}: {reason}"])


def _data(done: Campaign, grid: Grid, conclusion: Conclusion) -> dict[str, Any]:
    cases = [
        {
            "name": cell.case.name,
            "service": cell.case.row.service,
            "row": cell.case.row.title,
            "column": cell.case.column,
            "fault": cell.what,
            "exited": cell.has_only_exited,
            "state": cell.state,
            "reason": cell.reason,
            "violations": cell.outcome.violations if cell.outcome else [],
            "outcomes": [outcome._asdict() for outcome in _facts(cell).outcomes],
            "run_directory": cell.run_directory,
            "elapsed_s": round(cell.outcome.wall_seconds, 3) if cell.outcome else None,
            "skip_waits": durations._asdict() if (durations := _facts(cell).skip_waits) else None,
        }
        for cell in grid.cases
    ]
    causes = [
        {
            "rule": cause.rule,
            "client_bug": cause.client_bug,
            "cases": [cell.case.name for cell in cells],
            "repeat": _repeat_line(cells[0]),
        }
        for cause, cells in grid.causes().items()
    ]
    ending = {
        "left_to_sweep": [case.name for case in grid.left],
        "not_tried": [step._asdict() for step in grid.untried],
        "stopped": done.stopped,
        "resumed": done.resumed,
        "not_checked": grid.limits,
        "page": done.page and str(done.page),
    }
    return {"verdict": conclusion.verdict, **conclusion.to_json(), "cases": cases, "causes": causes, **ending}


def _junit_cases(grid: Grid, conclusion: Conclusion) -> Iterator[junit.JunitCase]:
    for cell in grid.cases:
        name, outcome = cell.case.name, cell.outcome
        if outcome is None or cell.state in (CaseState.NOT_REACHED, CaseState.ACCEPTED, CaseState.NOTED):
            yield junit.JunitCase(
                name, junit.SKIPPED, f"{cell.state.words}: {cell.reason or grid.stopped or 'a failure was found'}"
            )
        else:
            details = (f"when {cell.what}", *map(str, outcome.details), f"repeat: {_repeat_line(cell)}")
            yield junit.JunitCase(
                name, outcome.verdict, cell.reason or "", details, outcome.wall_seconds, tuple(outcome.notes)
            )
    for left in grid.left_words():
        yield junit.JunitCase("the rest of the sweep", junit.SKIPPED, left)
    if conclusion.verdict == "unknown":  # skipped cases alone would let the job pass
        yield junit.JunitCase("sweep", "unknown", conclusion.gaps[0].message)
