"""Collects what the parts of a running application have to report, in the order in which it happens."""

from collections.abc import Iterable

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.tools.applications.processes.output_tail import LINES


class Diagnostics:
    """The log of one run's problems. The order matters, because the first problem usually causes the others.

    gaps: why the run cannot be VALID, apart from what its history shows.
    notes: what the verdict should mention without depending on it.
    failures: how the user's commands have failed, a line each. Each is a gap too.
    output: the last lines that the application or its setup has printed.
    environment_gap: why a lack of progress or a failed `--verify` need not be the application's fault, or None.
    """

    def __init__(self) -> None:
        # The thread of the control port adds gaps too, so the lists are only changed in place.
        self.gaps: list[Gap] = []
        self.notes: list[str] = []
        self.failures: list[str] = []
        self.output: list[str] = []
        self.environment_gap: str | None = None

    def add_gaps(self, *gaps: Gap) -> None:
        self.gaps.extend(gaps)

    def withdraw_gap(self, gap: Gap) -> None:
        self.gaps.remove(gap)

    def add_notes(self, *notes: str) -> None:
        self.notes.extend(notes)

    def add_failures(self, failures: Iterable[str], kind: GapKind = GapKind.COMMAND_FAILED) -> None:
        for failure in map(format, failures):  # a failure may name options
            self.failures.append(failure)
            self.gaps.append(Gap(kind, failure))

    def add_output(self, lines: Iterable[str]) -> None:
        self.output.extend(lines)
        del self.output[:-LINES]

    def blame_environment(self, why: str | None) -> None:
        """Replace `environment_gap`, unless `why` is None."""
        self.environment_gap = why or self.environment_gap
