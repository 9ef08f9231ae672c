"""Chooses the notes that are shown beside a verdict, such as what a valid run did not test.

Each checker may write notes, and most are only for the stored results. The terminal, JUnit reports and pytest's
warnings all take their selection from here. A loss by design is lost data that Kafka does not promise to keep, as after
an unclean election. It is reported, but is no violation.
"""

from collections.abc import Iterable

from fencepost.checkers.core.verdict import Verdict
from fencepost.checkers.kafka.black_box.exits import Exits
from fencepost.checkers.kafka.procedures.outcome import ProcedureOutcome
from fencepost.checkers.kafka.run.gaps import CatastrophicFaults
from fencepost.checkers.kafka.run.requested_faults import RequestedFaults
from fencepost.checkers.kafka.run.served_clients import ServedClients
from fencepost.checkers.kafka.specification.failures import Failures
from fencepost.checkers.kafka.transactions.exactly_once import ExactlyOnce
from fencepost.harness.results.runs.report import RunReport

#: The checkers whose notes say what a valid run did not test.
_OF_VALID_RUNS = (ServedClients.name, ExactlyOnce.name, RequestedFaults.name)


def checker_notes(verdict: Verdict, checkers: Iterable[tuple[str, Iterable[str]]]) -> list[str]:
    """Return the notes that are shown with the verdict.

    checkers: the name and the notes of each.
    """
    # With any verdict: the notes on faults beyond what Kafka promises to survive, on steps, and on exits and stalls.
    shown = (
        CatastrophicFaults.name,
        ProcedureOutcome.name,
        Exits.name,
        Failures.name,
        *(_OF_VALID_RUNS if verdict == "valid" else ()),
    )
    return [note for name, notes in checkers if name in shown for note in notes]


def notes_of(report: RunReport) -> list[str]:
    """Return the notes to show beside the verdict of a run."""
    return checker_notes(report.verdict, ((each.checker, each.notes) for each in report.checkers))
