"""Runs one case of a campaign in a worker process. A crash, a death or a hang there makes the case `unknown`."""

import traceback
from pathlib import Path
from typing import NamedTuple

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.runtime.pool import TaskResult
from fencepost.harness.search.cases import Case, StorePolicy
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.overdue import overdue_outcome
from fencepost.histories.errors import FencepostError


class Task(NamedTuple):
    """What a worker gets: a case, and its number in the campaign. The number of a seed is the seed itself."""

    case: Case
    number: int
    store_policy: StorePolicy


def run_case(task: Task) -> SeedOutcome:
    """Perform a case in the worker. Raises FencepostError; any other exception becomes an `unknown` outcome."""
    try:
        outcome = task.case.perform(task.store_policy)
    except FencepostError:
        raise
    except Exception as error:
        where = traceback.extract_tb(error.__traceback__)[-1]
        crash = f"{type(error).__name__}: {error} in {Path(where.filename).name} line {where.lineno}"
        outcome = SeedOutcome(task.number, "unknown", gaps=[Gap(GapKind.CRASH, f"fencepost crashed: {crash}")])
    outcome.seed = task.number
    outcome.case = task.case.name
    return outcome


def outcome_of_task(result: TaskResult, store: Path) -> SeedOutcome:
    """In the parent process, return the outcome of a task, also if its worker has died or missed its deadline."""
    case, number, _ = result.item
    if (overdue := result.overdue) is not None:
        return overdue_outcome(number, case.name, overdue.limit_s, {"stacks-and-logs.txt": overdue.text}, store)
    if result.death is not None:
        gap = Gap(GapKind.WORKER_DIED, f"its worker process died ({result.death})")
        return SeedOutcome(number, "unknown", gaps=[gap], case=case.name)
    assert isinstance(result.value, SeedOutcome)
    return result.value
