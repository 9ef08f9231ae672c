"""Prints the report of an application's run.

It serves the terminal and pytest's messages. A gap is a reason why the verdict is UNKNOWN, and a claim is something
that the run was to show.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from itertools import groupby

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.gaps import GapKind
from fencepost.checkers.kafka.application.checker import Application
from fencepost.checkers.kafka.application.rules import ORDER
from fencepost.checkers.suite.settlement import OWN_CHECKERS
from fencepost.harness.results.analysis.coverage import checked_words
from fencepost.harness.results.runs.application_facts import ApplicationFacts
from fencepost.harness.results.runs.header_rows import header_rows
from fencepost.harness.results.runs.report import RunReport
from fencepost.harness.results.terminal import output
from fencepost.harness.results.terminal.screen import Screen, Shown
from fencepost.harness.results.terminal.violations import add_details
from fencepost.harness.results.violations.explanation import Explanation
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.harness.runtime.text.details import Detail, DetailKind
from fencepost.harness.tools.applications.results.durations import add_durations, confirmation_lines
from fencepost.harness.tools.applications.results.outcome_rows import add_outcomes
from fencepost.harness.tools.applications.results.records import NO_KEY
from fencepost.histories.text import flags
from fencepost.histories.text.plurals import count

#: How many of the lines that the application printed last are shown again.
_OUTPUT_LINES = 5
#: How many of the places where a stalled application waits are shown. JSON has all.
_WAIT_LINES = 4


def shown_violations(report: RunReport) -> list[ReportedViolation]:
    """Return the violations for printing. One that the application has caused omits the brokers' events."""
    return [_as_shown(violation) for violation in report.violations]


def _as_shown(violation: ReportedViolation) -> ReportedViolation:
    if violation.checker != Application.name:
        return violation
    message = violation.message
    # The checkers know only the hash of the key that is out of order.
    if violation.rule == ORDER.name and violation.keys and not violation.keys[0].startswith(NO_KEY):
        message = f"Key {violation.keys[0]}: {message}"
    return replace(violation, message=message, explanation=Explanation(), because=None)


def details(report: RunReport) -> list[Detail]:
    """Return the lines below a verdict: what happened to a record, the affected keys, stacks and the last output."""
    violations, about = report.violations, report.application_facts
    shown = [Detail(DetailKind.CONFIRMED, line) for line in confirmation_lines(about)]
    stories = [(violation.story, violation.logged or ()) for violation in violations if violation.story]
    story, logged = stories[0] if stories else ((), ())
    shown += [Detail(DetailKind.STORY, f"{number}. {line.words}") for number, line in enumerate(story, 1)]
    shown += [Detail(DetailKind.LOGGED, line) for line in logged]
    with_keys = [violation for violation in violations if violation.keys]
    for violation in with_keys[: output.MAX_SHOWN]:
        prefix = f"{violation.rule}: " if len(violations) > 1 else ""
        shown.append(Detail(DetailKind.KEYS, prefix + ", ".join(violation.keys or ())))
    for violation in violations:
        shown += [Detail(DetailKind.VERIFY, line) for line in violation.output or ()]
    shown += [Detail(DetailKind.STACK, line) for line in about.waits[:_WAIT_LINES]]
    if violations or about.failures:
        shown += [Detail(DetailKind.OUTPUT, line) for line in _last_output(about.output) if line not in logged]
    return shown


def _last_output(lines: Sequence[str]) -> list[str]:
    printed = [line for line in lines if line.strip(" ^~")]  # Python underlines the lines of a traceback
    distinct = [line for line, _ in groupby(printed)]  # a client that retries logs one line again and again
    return distinct[-_OUTPUT_LINES:]


def totals_words(runs: Iterable[ApplicationFacts]) -> str:
    """Return a phrase that counts the records, commits and transactions of all runs."""
    totals = Counter[str]()
    for run in runs:
        totals.update(
            records=run.acknowledged,
            fetched_records=run.fetched,
            offset_commits=run.commits,
            transactions_committed=run.transactions_committed,
            transactions_aborted=run.transactions_aborted,
        )
    return checked_words(totals)


def _main_gaps(report: RunReport) -> list[str]:
    """Return the reasons for UNKNOWN, without those that only follow from another."""
    about = report.application_facts
    if about.unsupported:
        return [about.unsupported]
    if why := about.not_connected:
        consequences = (GapKind.NOT_CHECKED, GapKind.FAULT_MISSED)
        return [*(gap.message for gap in report.gaps if gap.kind.reported not in consequences), why]
    # A command that has failed usually explains the rest, so it comes first.
    failed = {gap.message for gap in report.gaps if gap.kind.reported == GapKind.COMMAND_FAILED}
    gaps = sorted(report.reasons, key=lambda gap: gap not in failed)
    if not about.missed_scenarios:
        return gaps
    # A scenario's own gap says more than those of its single faults.
    single = [claim for claim in report.claims or () if claim.kind == ClaimKind.FAULT and claim.subject]
    repeated = [gap.message for claim in single for gap in claim.gaps]
    return [gap for gap in gaps if gap not in repeated]


def add_result(screen: Screen, report: RunReport, in_gaps: Collection[str] = ()) -> None:
    """Add the verdict, its cause and what was checked to the screen.

    in_gaps: the notes that a gap says too.
    """
    about, verdict = report.application_facts, report.verdict
    shown = replace(
        report,
        violations=report.violations if screen.verbose else shown_violations(report),
        reasons=_main_gaps(report),
        checkers=[checker for checker in report.checkers if checker.checker not in OWN_CHECKERS],
    )
    output.add_verdict(screen, shown)
    add_details(screen, details(report))
    already_shown = () if about.unsupported else in_gaps  # that reason is shown in place of the gaps
    output.add_caveats(screen, verdict, "note", [note for note in about.notes if note not in already_shown])
    with screen.verbose_if(verdict == "invalid" or bool(about.not_connected)):
        add_not_checked(screen, [about])
    if not about.not_connected:
        add_outcomes(screen, [about])
    _add_checked(screen, about, has_failed=verdict == "invalid")
    add_release(screen, [about])
    add_settings(screen, report)
    restarts = f"; {count(about.restarts, 'restart')} of the application" if about.restarts else ""
    screen.listed("faults", [(", ".join(about.faults) or "none were injected") + restarts])
    add_durations(screen, [about])


def _add_checked(screen: Screen, about: ApplicationFacts, has_failed: bool) -> None:
    totals = totals_words([about])
    if batches := about.unacknowledged_batches:
        totals += f"; {count(batches, 'batch')} without acknowledgement"
    screen.listed("checked", [totals], Shown.VERBOSE if has_failed else Shown.ALWAYS)
    subjects = ["; ".join(about.checked)] if about.checked else []
    screen.listed("checked", subjects, Shown.VERBOSE if has_failed else Shown.ALWAYS)


def add_release(screen: Screen, runs: Sequence[ApplicationFacts]) -> None:
    """Add the runs' Kafka release and their sample input to the screen. Older results may lack both."""
    first = runs[0] if runs else ApplicationFacts()
    if samples := first.samples:
        screen.listed("feed", ["; ".join(f"{name}: {reading}" for name, reading in samples.items())])
    if first.real_kafka:
        screen.listed("real", [f"Kafka {first.real_kafka}"])
    elif first.kafka_version:
        fixes = f", with {first.missing_fixes} fixes that it lacks" if first.missing_fixes else ""
        screen.listed("cluster", [f"Kafka {first.kafka_version}, simulated and repaired{fixes}"])


def add_settings(screen: Screen, report: RunReport) -> None:
    """Add the user's settings of the cluster, and those that permit a loss."""
    for label, lines, is_background in header_rows(report.run.cluster if report.run else None):
        if label in ("config", "risk") and not is_background:
            screen.listed(label, lines)


def never_checked(runs: Sequence[ApplicationFacts]) -> list[str]:
    """Return what none of the runs has checked."""
    of_first = runs[0].not_checked if runs else []
    return [phrase for phrase in of_first if all(phrase in run.not_checked for run in runs)]


def add_not_checked(screen: Screen, runs: Sequence[ApplicationFacts]) -> None:
    """Add a row with what none of the runs has checked."""
    never = never_checked(runs)
    screen.listed("not checked", ["; ".join(never)] if never else [])


def add_stored(screen: Screen, report: RunReport) -> None:
    """Add the commands that open a stored run to the screen, and say if it holds the application's records."""
    if report.run_directory is not None:
        holds = [f"with the application's records; {flags.NO_RECORDS} leaves them out"]
        screen.listed("stored", holds if report.application_facts.has_records else [])
        output.add_commands(screen, report.replay or "", report.run_directory, bool(report.violations))
