"""`fencepost exec --sweep`: the run without faults, the sweep, and its output.

The `SweepPlanner` of `application.sweep` makes the cases, and its `Grid` holds their results.

The grid is printed, and written as an HTML page. Lines go to a `Screen`, which leaves out those of a low `Rank` if they
do not fit.
"""

from collections.abc import Iterator, Sequence
from contextlib import nullcontext
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from fencepost.checkers.core.conclusion import Conclusion
from fencepost.checkers.core.verdict import Verdict
from fencepost.harness.application.processes.footprint import watching_footprint
from fencepost.harness.application.results import summary
from fencepost.harness.application.results.durations import add_durations
from fencepost.harness.application.results.outcome_rows import add_outcomes
from fencepost.harness.application.running.plan import ApplicationPlan
from fencepost.harness.application.running.series import run_without_faults
from fencepost.harness.application.sweep import words
from fencepost.harness.application.sweep.cells import Cell, State
from fencepost.harness.application.sweep.grid import CommonCause, Grid
from fencepost.harness.application.sweep.page import write_page
from fencepost.harness.application.sweep.planner import SweepPlanner, watching_script
from fencepost.harness.application.sweep.search import Sweep
from fencepost.harness.cli.commands.application import campaign as application_campaign
from fencepost.harness.cli.commands.application import output as application_output
from fencepost.harness.cli.commands.application.jobs import measured_jobs
from fencepost.harness.cli.commands.application.options import ApplicationOptions
from fencepost.harness.cli.commands.campaign.command import run_cases
from fencepost.harness.cli.commands.common.ending import Results, conclude
from fencepost.harness.cli.commands.common.retest import Retest, narrowed_command
from fencepost.harness.cli.options import refuse
from fencepost.harness.results.terminal import guarantees, junit, output
from fencepost.harness.results.terminal.screen import Screen, Shown
from fencepost.harness.results.terminal.violations import add_details
from fencepost.harness.runtime.text.plain import remark
from fencepost.harness.search.results import Campaign
from fencepost.histories.errors import FencepostError
from fencepost.histories.text.durations import clock
from fencepost.histories.text.plurals import count

#: The rows of the grid that fit on a screen: alone, beside one cause, and beside several.
_ROWS_ALONE, _ROWS_BESIDE_ONE, _ROWS_BESIDE_SEVERAL = 9, 6, 4
#: The options that the command for one case leaves out.
_OF_WHOLE_SWEEP = ("--sweep", "--quick", "--case", "--time-limit")


def run_and_print(plan: ApplicationPlan, options: ApplicationOptions) -> int:
    """Run the sweep, print its verdict, write its page and --junit, and return the exit code. Raises InputError."""
    refuse(["schedule", "runs", "first", "faults", "dask", "budget"], "a sweep chooses its own runs; leave it out")
    seed = options.seed
    measures_jobs = not (options.jobs or plan.is_exact)
    options = replace(options, jobs=application_campaign.wanted_jobs(plan, options))
    application_campaign.check_options(plan, [], options)
    # If the first run changes files in the working directory, parallel runs would share them.
    files, showing = application_campaign.changed_at(), partial(application_campaign.progress_of_run, options, True)
    with watching_footprint() if measures_jobs else nullcontext() as footprint:
        watched = run_without_faults(plan, seed, showing, script=watching_script(plan.deployment))
    if not application_campaign.can_go_on(plan, watched, []):
        # The run without faults has not passed, or did nothing that a fault could hit.
        return application_output.conclude(plan, [application_campaign.never_valid(plan, watched)], options)
    planner = SweepPlanner(plan, watched.reference, watched.result, seed, plan.never)
    sweep = Sweep(plan, watched.reference, planner=planner, seed=seed, patterns=options.cases, is_quick=options.quick)
    if not sweep.patterns:
        remark(*(hint.words for hint in planner.hints))
    if measures_jobs:
        jobs, limit = measured_jobs(plan, watched.result.record, footprint)
    else:
        jobs, limit = application_campaign.possible_jobs(plan, options, files), None
    done = run_cases(sweep, replace(options, jobs=jobs), room=limit)
    grid = sweep.grid(done)
    # The repetition of one case leaves the page of the whole sweep alone.
    name = "sweep-cases" if sweep.patterns else "quick" if sweep.is_quick else "sweep"
    page = _stored_page(grid, plan.deployment.store / f"{name}.html")
    conclusion = grid.conclusion()
    data, add_rows = partial(_data, done, grid, conclusion, page), partial(_add_rows, done, grid, conclusion, page)
    return conclude(
        Results(
            plan.name,
            conclusion,
            data,
            add_rows,
            partial(_junit_cases, grid, conclusion),
            done,
            retests=partial(_retests, grid),
        ),
        options,
    )


def _stored_page(grid: Grid, path: Path) -> Path | None:
    try:
        write_page(grid, path)
    except FencepostError as error:
        output.warn_unstored([str(error)])
        return None
    return path


def _repeat_line(cell: Cell) -> str:
    """Return the user's command, for this case only."""
    flags = []
    # --quick removes dead members, hurries the input in real time, and skips waits unasked.
    about = cell.outcome.extra if cell.outcome is not None else {}
    if cell.case.run.removes_dead_members and (about.get("restarts") or not about.get("skip_waits")):
        flags.append("--quick")
    elif about.get("skip_waits"):
        flags.append("--skip-waits")
    return narrowed_command(["--case", cell.case.name], _OF_WHOLE_SWEEP, flags)


def _retests(grid: Grid) -> list[Retest]:
    return [Retest(_repeat_line(cell), [cell.run_directory]) for cells in grid.causes().values() for cell in cells]


def _add_rows(done: Campaign, grid: Grid, conclusion: Conclusion, page: Path | None, screen: Screen) -> None:
    verdict, causes = conclusion.verdict, grid.causes()
    totals = (
        f": {count(len(grid.cells), 'case')}: {grid.totals_words()}{guarantees.unchecked_words(conclusion.claims)}."
    )
    several = f" The failures have {len(causes)} causes." if len(causes) > 1 else ""
    screen.heading((verdict.upper(), output.COLOURS[verdict]), totals, several)
    most_rows = None if screen.verbose else _rows_that_fit(len(causes), verdict)
    screen.block(words.grid_lines(grid.rows(), most_rows))
    for position, (cause, cells) in enumerate(causes.items()):
        _add_cause(screen, cause, cells, position)
    _add_open_cases(screen, grid, conclusion)
    about = [outcome.extra for outcome in grid.outcomes if outcome.extra]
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
    screen.listed("cases", [f"{cell.case.name}: {cell.state.words}" for cell in grid.cells], Shown.VERBOSE)
    if page is not None:
        screen.path("page", page)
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
    unknown = next((cell for cell in grid.cells if cell.state is State.UNKNOWN), None)
    if decides_verdict and unknown is not None and unknown.outcome is not None:
        add_details(screen, unknown.outcome.details)
        screen.command("repeat", _repeat_line(unknown))
    screen.listed("note", [f"{cell.case.name}: {cell.reason}" for cell in grid.having(State.NOTED)])
    for state in (State.ACCEPTED, State.NOT_REACHED):
        by_reason: dict[str | None, list[str]] = {}
        for cell in grid.having(state):
            by_reason.setdefault(cell.reason, []).append(cell.case.cell)
        for reason, names in by_reason.items():
            screen.listed(state.words, [f"{count(len(names), 'case') if names[1:] else names[0]}: {reason}"])


def _data(done: Campaign, grid: Grid, conclusion: Conclusion, page: Path | None) -> dict[str, Any]:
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
            "outcomes": cell.outcome.extra.get("outcomes", []) if cell.outcome else [],
            "run_directory": cell.run_directory,
            "elapsed_s": round(cell.outcome.wall_seconds, 3) if cell.outcome else None,
            "skip_waits": cell.outcome.extra.get("skip_waits") if cell.outcome else None,
        }
        for cell in grid.cells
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
        "page": page and str(page),
    }
    return {"verdict": conclusion.verdict, **conclusion.to_json(), "cases": cases, "causes": causes, **ending}


def _junit_cases(grid: Grid, conclusion: Conclusion) -> Iterator[junit.JunitCase]:
    for cell in grid.cells:
        name, outcome = cell.case.name, cell.outcome
        if outcome is None or cell.state in (State.NOT_REACHED, State.ACCEPTED, State.NOTED):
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
