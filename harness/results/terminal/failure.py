"""Prints one failing run in the summary of a campaign, which is a series of runs with different seeds.

It shows the violated rule, the steps that led to the violation, and the commands that replay and debug the run. If the
run was shrunk, which means repeated with ever fewer faults, the smallest one that still fails is shown. A `Screen`
collects the rows, and later prints those that fit.
"""

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

from fencepost.harness.results.terminal.output import add_commands
from fencepost.harness.results.terminal.screen import Screen
from fencepost.harness.results.terminal.violations import add_details, add_explanation, add_flaws, add_message
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.harness.runtime.text.details import Detail


class FailureSummary(NamedTuple):
    """What is shown of a failing run.

    details: for a user's application, the keys of the affected records, its stacks and its last output.
    replay: the command that repeats the run, or None.
    run_directory: where the run is stored, or None.
    add_rows: adds the rows that say how the run was shrunk.
    faults: the number of faults that shrinking has left, or None.
    shrunk, schedule: for the campaign's page, how far the run was shrunk, and a line for each remaining fault.
    """

    violation: ReportedViolation
    details: Sequence[Detail]
    replay: str | None
    run_directory: str | Path | None
    add_rows: Callable[[Screen], None] = lambda screen: None
    faults: int | None = None
    shrunk: str = ""
    schedule: Sequence[str] = ()

    def add_to(self, screen: Screen) -> None:
        """Add the violation, its explanation and the commands to the screen."""
        add_message(screen, self.violation)
        add_explanation(screen, self.violation)
        add_flaws(screen, [self.violation])
        add_details(screen, self.details)
        self.add_rows(screen)
        if self.replay is not None:
            add_commands(screen, self.replay, self.run_directory, has_failed=True)
