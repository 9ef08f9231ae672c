"""One failure as the terminal tells it: in its smallest form, with the commands that show more."""

from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from fencepost.harness.terminal.output import add_commands
from fencepost.harness.terminal.screen import Screen
from fencepost.harness.terminal.violations import add_details, add_explanation, add_message
from fencepost.harness.text.details import Detail


class Failure(NamedTuple):
    """A failing run, as a campaign's result tells it.

    details: the lines below it, if it is an application's.
    replay: its command, or None.
    add_rows: adds how the run was shrunk.
    faults: how many it was shrunk to, or None.
    """

    violation: Mapping[str, Any]
    details: Sequence[Detail]
    replay: str | None
    run_directory: str | Path | None
    add_rows: Callable[[Screen], None] = lambda screen: None
    faults: int | None = None

    def add_to(self, screen: Screen) -> None:
        """Add all of it."""
        add_message(screen, self.violation)
        add_explanation(screen, self.violation)
        add_details(screen, self.details)
        self.add_rows(screen)
        if self.replay is not None:
            add_commands(screen, self.replay, self.run_directory, has_failed=True)
