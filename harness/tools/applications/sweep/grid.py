"""The result of a sweep: its cases by request, its failures by cause, and its verdict.

One mistake usually fails many cases. So failures are grouped by their *cause*: the service, the rule that was broken,
and the *area* that the fault hit, such as writes or commits. The sweep is VALID only if it ran to its end, reached its
required cases, and had few others that proved nothing.
"""

from collections import Counter
from dataclasses import dataclass, field
from typing import NamedTuple

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.notes import Note, NoteKind
from fencepost.checkers.kafka.application.rules import harm_rank
from fencepost.harness.tools.applications.running.exec_result import CaseState, ExecResult
from fencepost.harness.tools.applications.sweep.cases import REFUSED, Area, Row, SweepCase
from fencepost.harness.tools.applications.sweep.cells import Cell
from fencepost.harness.tools.applications.sweep.steps import ServiceStep
from fencepost.histories.text.plurals import count

_SHOWN_NOTES = (
    NoteKind.STILL_RETRYING,
    NoteKind.BEGAN_AT_END,
    NoteKind.HALTED,
    NoteKind.KEYLESS,
    NoteKind.OVERTAKEN,
    NoteKind.UNIQUE_KEYS,
    NoteKind.GROWING_QUEUE,
)


class CommonCause(NamedTuple):
    """The service, rule and kind of fault that several failed cases share, so that one bug probably explains them.

    area: None for a known bug of a client, whose id says all.
    """

    service: str
    rule: str
    area: Area | None
    client_bug: str | None = None

    def __str__(self) -> str:
        return f"{self.rule} after {self.area}" if self.area else f"{self.rule} by the known bug {self.client_bug}"


@dataclass
class Grid(ExecResult[Cell]):
    """All cases of a sweep with their outcomes.

    limits: what it leaves out, a phrase each.
    left: the cases of the first round that `--quick` leaves to the whole sweep.
    untried: the steps that its runs have shown, and that no case has failed.
    doubts: why it cannot be VALID even if all cases pass.
    """

    most_set_aside = 1 / 3

    limits: list[str] = field(default_factory=list)
    left: list[SweepCase] = field(default_factory=list)
    untried: list[ServiceStep] = field(default_factory=list)
    doubts: list[str] = field(default_factory=list)

    def having(self, state: CaseState) -> list[Cell]:
        """Return the cases with this result. Those that are likeliest to find a bug come first."""
        return sorted(super().having(state), key=lambda cell: cell.case.likelihood)

    def totals_words(self) -> str:
        """Return "2 failed, 1 not reached, 140 passed"."""
        totals = Counter(cell.state for cell in self.cases)
        return ", ".join(f"{totals[state]} {state.words}" for state in CaseState if totals[state])

    def notes(self) -> list[str]:
        """Return what qualifies the cases that have passed: an exit, endless retries, or output that has no order."""
        notes = [
            f"{cell.case.name}: {note}" if note.kind in (NoteKind.HALTED, NoteKind.STILL_RETRYING) else note
            for cell in self.having(CaseState.PASSED)
            if cell.outcome is not None
            for note in cell.outcome.notes
            if isinstance(note, Note) and note.kind in _SHOWN_NOTES
            # The other refusals are meant to end during the retries.
            if note.kind is not NoteKind.STILL_RETRYING or cell.case.column.startswith(REFUSED)
        ]
        return [note for note in dict.fromkeys(notes) if note not in self.doubts]

    def untried_words(self) -> list[str]:
        """Return a phrase that names the writes, commits and calls which no case has failed, if there are any."""
        return [f"a failure of {', '.join(map(str, self.untried))}"] if self.untried else []

    def left_words(self) -> list[str]:
        """Return the sentence that says what `--quick` has not tried; none for any other sweep."""
        if not self.left:
            return []
        slow = sum(case.is_slow for case in self.left)
        cases = f"{count(slow, 'long fault')}, {count(len(self.left) - slow, 'less likely case')}"
        return [f"--sweep adds {cases}, and the requests of a start or a recovery"]

    def rows(self) -> dict[Row, list[Cell]]:
        """Return the sweep's cases by row. Of each service, the rows of Kafka requests come first."""
        services, rows = [cell.case.row.service for cell in self.cases], dict[Row, list[Cell]]()
        for cell in self.cases:
            rows.setdefault(cell.case.row, []).append(cell)
        return {
            row: rows[row] for row in sorted(rows, key=lambda row: (services.index(row.service), not row.has_columns))
        }

    def causes(self) -> dict[CommonCause, list[Cell]]:
        """Return the failures by their cause: the most harmful first, and among equals the likeliest."""
        failed, causes = self.having(CaseState.FAILED), dict[CommonCause, list[Cell]]()
        direct = set(map(cause_of, failed))
        for cell in failed:
            cause = cause_of(cell)
            # An error that ends the process, or a fault of the brokers, often only leads to a mistake that is known.
            if cell.observed.restarts and cause.area not in (Area.BAD_RECORD, Area.INPUT):
                areas = [Area.RESTART]
            else:
                areas = [Area.WRITE, Area.COMMIT, Area.READ] if cause.area is Area.BROKERS else []
            known = (cause._replace(area=area) for area in areas)
            causes.setdefault(next((known_cause for known_cause in known if known_cause in direct), cause), []).append(
                cell
            )
        by_harm = sorted(causes, key=lambda cause: harm_rank(cause.rule))
        return {cause: sorted(causes[cause], key=lambda cell: cell.case.area != cause.area) for cause in by_harm}

    def _own_gaps(self) -> list[Gap]:
        missed = [cell for cell in self.having(CaseState.NOT_REACHED) if cell.case.is_required]
        gaps = [Gap(GapKind.FAULT_MISSED, f"{cell.name} was not reached: {cell.reason}") for cell in missed[:1]]
        return gaps + [Gap(GapKind.NOT_CHECKED, doubt) for doubt in self.doubts]


def cause_of(cell: Cell) -> CommonCause:
    """Return the cause of a failure. A known bug is the cause only if it explains all violations."""
    assert cell.outcome is not None
    violation = min(cell.outcome.violations, key=lambda violation: bool(violation.client_bug))
    bug = violation.client_bug
    return CommonCause(cell.case.row.service, violation.rule, None if bug else cell.case.area, bug)
