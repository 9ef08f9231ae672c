"""Reads a stored run and writes its report, `report.html`, into its directory.

If a failure was shrunk, the page in each directory opens on its own run, and shows the other on demand.

A picture is the JSON data that the page draws for one run.
"""

import contextlib
import shlex
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

from fencepost.checkers.core.verdict import INVALID
from fencepost.harness.java.kafka_code.choice import kafka_code_in
from fencepost.harness.results.analysis.history_index import TRAFFIC, HistoryIndex
from fencepost.harness.results.analysis.sentences import event_sentence
from fencepost.harness.results.report.page import packed, page
from fencepost.harness.results.report.picture import explained_violations, picture
from fencepost.harness.results.report.run_linearization import SEARCHED_RULES, run_linearization_page
from fencepost.harness.results.report.run_summary import run_summary
from fencepost.harness.results.runs.cluster_under_test import ClusterUnderTest, ServersUnderTest
from fencepost.harness.results.runs.header_rows import header_lines
from fencepost.harness.results.runs.loading import load_run
from fencepost.harness.results.runs.on_real_brokers import real_command
from fencepost.harness.results.runs.output_lines import read_lines
from fencepost.harness.results.runs.replay import stored_execution
from fencepost.harness.results.runs.report import RunReport
from fencepost.harness.results.runs.server_logs import stored_lines
from fencepost.harness.results.runs.state_difference import add_state_differences
from fencepost.harness.results.violations.explanation import LogLine
from fencepost.harness.results.violations.order import explained_first, lowest_first
from fencepost.harness.runtime.output_files import OutputKind, check_output, output_file, require_directory
from fencepost.harness.runtime.text.words import joined
from fencepost.harness.spec.plugins.plugin import changed_words, plugin_options, plugins_in
from fencepost.histories.errors import FencepostError, HistoryError, InputError
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.history import read_history
from fencepost.histories.store import REPORT, REPORT_SIGNATURE, history_file
from fencepost.histories.text.durations import duration, seconds
from fencepost.histories.text.plurals import count

if TYPE_CHECKING:
    from fencepost.harness.results.runs.result import RunResult

#: The suffix of a shrunk run's directory.
SHRUNK = "-shrunk"
#: The limit for the packed histories of one page, so that the page stays below 3 MB.
MAX_BYTES = 2_600_000
#: A link names a run by so many digits of its digest.
_DIGEST_DIGITS = 12
_REPORT = OutputKind("a report", REPORT_SIGNATURE)


@dataclass(frozen=True, slots=True)
class CheckedRun:
    """A run with the result of its check.

    notes: warnings about the history.
    """

    directory: Path
    report: RunReport
    header: Header
    events: Sequence[Event]
    notes: Sequence[str] = ()


def stored_run(run_directory: Path) -> CheckedRun:
    """Read a run with its stored results. Raises InputError or HistoryError."""
    if run_directory.name in ("", ".."):
        run_directory = run_directory.resolve()  # the directory's name is needed to find the original or shrunk run
    report, history = load_run(run_directory)
    # An earlier release stored only the digests of states that differ.
    add_state_differences(report.violations, history.events, lambda: stored_execution(run_directory, report))
    return CheckedRun(run_directory, report, history.header, history.events, history.notes)


def read_with_report(history: Path, report: RunReport) -> CheckedRun:
    """Read a history file or a run directory, and attach the given report. Raises HistoryError."""
    read = read_history(history_file(history))
    return CheckedRun(history, report, read.header, read.events, read.notes)


def write_report(run: CheckedRun, output: Path | None = None) -> Path:
    """Write a run's report, by default into its directory. Return the file.

    Raises HistoryError if the history is malformed, and the errors of `write_page`.
    """
    return write_page(output or run.directory / REPORT, report_page(run))


def check_report(path: Path, option: str = "") -> None:
    """Raise InputError if a report must not replace what is at the path, or StoreError if its directory is missing."""
    require_directory(path, "the report")
    check_output(path, _REPORT, option)


def write_page(path: Path, text: str) -> Path:
    """Write a page atomically. Return the file. Raises the errors of `check_report`, or StoreError if writing fails."""
    check_report(path)
    with output_file(path, _REPORT) as file:
        file.write(text)
    return path


def report_failure(result: RunResult, report: RunReport) -> str | None:
    """Write the report of a stored run that is invalid. Return an error message if that fails, else None."""
    if result.run_directory is None or result.verdict != INVALID:
        return None
    try:
        write_report(CheckedRun(result.run_directory, report, result.header, result.events))
    except FencepostError as error:
        return str(error)
    return None


def report_page(run: CheckedRun, home: str | None = None) -> str:
    """Return the page for a run. It includes the shrunk or original run if that is in the same store.

    home: the address of the list of all runs, if a server shows the page.
    """
    other = _counterpart(run)
    shrunk, original = (run, other) if run.directory.name.endswith(SHRUNK) else (other, run)
    pictures, drawings = [], []
    room = MAX_BYTES
    for name, version in (("Shrunk run", shrunk), ("Original run", original)):
        if version is not None:
            drawings.append(_linearization(version))
            room -= len(drawings[-1])
            text, left_out = _fitting(version, room)
            room -= len(text)
            pictures.append(
                {
                    "name": name,
                    "run": (version.report.digest or "")[:_DIGEST_DIGITS],
                    "packed": text,
                    "facts": _facts(version, original),
                    "settings": header_lines(_cluster(version), verbose=True),
                    "commands": _commands(version),
                    "notes": [*_notes(version), *left_out],
                    "summary": run_summary(version.report),
                }
            )
    rules = dict.fromkeys(violation.rule for violation in explained_first(run.report.violations))
    title = f"{joined(rules)} in {run.directory.name}" if rules else run.directory.name
    changed = changed_words(plugins_in(run.header), kafka_code_in(run.header))
    data = {"title": title, "changed": changed, "verdict": str(run.report.verdict), "pictures": pictures}
    own = 0 if run is shrunk else len(pictures) - 1
    return page(f"{title}{changed} - Fencepost", {**data, "own": own, "home": home}, frames=drawings)


def _linearization(run: CheckedRun) -> str:
    """Return the page that draws the run's keys that are not linearizable; "" if it has none."""
    if not any(violation.rule in SEARCHED_RULES for violation in run.report.violations):
        return ""
    return run_linearization_page(run.header, run.events) or ""


def _counterpart(run: CheckedRun) -> CheckedRun | None:
    """Return the original of a shrunk run or the shrunk version of an original; None if it cannot be read."""
    directory = run.directory
    name = directory.name.removesuffix(SHRUNK) if directory.name.endswith(SHRUNK) else directory.name + SHRUNK
    if not directory.with_name(name).is_dir():
        return None
    with contextlib.suppress(InputError, HistoryError):
        other = stored_run(directory.with_name(name))
        shrunk, original = (run, other) if run.directory.name.endswith(SHRUNK) else (other, run)
        if shrunk.report.shrunk_from == original.report.digest:
            return other
    return None


def _fitting(run: CheckedRun, room: int) -> tuple[str, list[str]]:
    """Return the compressed timeline of as many events as fit into `room` bytes, and a note if some did not."""
    with malformed_events_reported(run):
        violations = explained_violations(run.header, run.events, run.report.violations)
    lines = read_lines(run.directory)
    log_lines, notes = _fitting_log_lines(run, room // 3)
    for events in _shorter_and_shorter(run):
        with malformed_events_reported(run):
            journal = {"log_lines": log_lines, "sentences": _sentences(run, events)} if log_lines else {}
        text = packed({**run_picture(run, events, violations), "output": lines, **journal})
        if len(text) <= room:
            break
    missing = len(run.events) - len(events)
    left_out = f"The history is long, so {count(missing, 'event')} of {len(run.events):,} are left out here"
    return text, notes + ([f"{left_out}: routine events, and those farthest from the violation."] if missing else [])


def _fitting_log_lines(run: CheckedRun, room: int) -> tuple[list[LogLine], list[str]]:
    """Return the log lines nearest to the first violation's steps that fit into `room` bytes, and a note on others."""
    lines = kept = stored_lines(run.directory, run.header, run.report.digest)
    steps = [step for violation in explained_first(run.report.violations)[:1] for step in violation.explanation.steps]
    times_us = [step.time_us for step in steps] or [0]
    while kept and (size := len(packed(kept))) > room:
        nearest = sorted(kept, key=lambda line: min(abs(line.time_us - time_us) for time_us in times_us))
        kept = sorted(nearest[: len(kept) * room * 9 // (size * 10)], key=lambda line: line.time_us)
    left_out = f"{count(len(lines) - len(kept), 'log line')} of {len(lines):,} are left out here"
    return kept, [f"{left_out}; `fencepost debug` searches all."] if len(kept) < len(lines) else []


def _sentences(run: CheckedRun, events: Sequence[Event]) -> list[str]:
    history_index = HistoryIndex(run.header, run.events)
    return [event_sentence(event, history_index) for event in events]


def _shorter_and_shorter(run: CheckedRun) -> Iterator[Sequence[Event]]:
    """Yield all events; then those that are not routine; then ever fewer around the first violation."""
    yield run.events
    violations = lowest_first(run.report.violations)
    evidence = {index for violation in violations for index in violation.events}
    evidence.update(index for violation in violations for step in violation.explanation.steps for index in step.events)
    events = [event for event in run.events if event.f not in TRAFFIC or event.index in evidence]
    yield events
    broken_us = violations[0].time_us if violations else 0
    while len(events) > 1:
        nearest = sorted(events, key=lambda event: abs(event.time_us - broken_us))[: len(events) * 2 // 3]
        events = sorted(nearest, key=lambda event: event.index)
        yield events


def run_picture(
    run: CheckedRun, events: Sequence[Event] | None = None, violations: Sequence[dict[str, Any]] = ()
) -> dict[str, Any]:
    """Return the timeline's data for a run or some of its events. Raises HistoryError for a malformed event."""
    with malformed_events_reported(run):
        return picture(run.header, run.events if events is None else events, violations)


@contextlib.contextmanager
def malformed_events_reported(run: CheckedRun) -> Iterator[None]:
    """Convert the errors that a malformed event causes inside the block into a HistoryError."""
    try:
        yield
    except (AssertionError, AttributeError, IndexError, KeyError, TypeError, ValueError) as error:
        raise HistoryError(
            f"{run.directory}: the history cannot be drawn, because an event does not match "
            f"docs/reference/history-format.md ({type(error).__name__}: {error})"
        ) from None


def _cluster(run: CheckedRun) -> ClusterUnderTest | ServersUnderTest | None:
    return run.report.run.cluster if run.report.run else None


def _facts(run: CheckedRun, original: CheckedRun | None) -> str:
    """Return the line that summarises the run.

    original: the run that it was shrunk from, or itself.
    """
    end_us = run.events[-1].time_us if run.events else 0
    seed, before = ("?" if version.report.seed is None else version.report.seed for version in (run, original or run))
    now, then = _cluster(run), _cluster(original or run)
    has_other_release = now is not None and then is not None and now.release != then.release
    return " · ".join(
        [
            f"{run.header.mode or 'history'}, seed {seed}"
            + (f" (shrinking changed it from {before})" if before != seed else ""),
            *header_lines(now),
            *([f"shrinking changed the release from {then.release}"] if then and has_other_release else []),
            f"{duration(end_us)}, {count(len(run.events), 'event')}",
        ]
    )


def _commands(run: CheckedRun) -> list[tuple[str, str]]:
    """Return the commands that the reader can copy, each with the words of its button."""
    verb = "replay" if run.header.has_virtual_clock else "check"
    options = plugin_options(plugins_in(run.header), kafka_code_in(run.header))
    commands = [(f"Copy {verb} command", f"fencepost {verb} {shlex.quote(_shown(run.directory))}{options}")]
    if run.report.violations and (real := real_command(run.directory, _shown(run.directory))):
        commands.append(("Copy command for whole Kafka", real))
    return commands


def _shown(directory: Path) -> str:
    """Return the path relative to the working directory if possible, because the page may be shared."""
    here = Path.cwd()
    return str(directory.relative_to(here) if directory.is_relative_to(here) else directory)


def _notes(run: CheckedRun) -> list[str]:
    crash = run.report.crash
    cut = ["Shrinking ran out of time, so `fencepost shrink` may make this run smaller."]
    return [
        *run.notes,
        *(cut if run.report.is_partly_shrunk else []),
        *([f"The model crashed at {seconds(crash.time_us)}: {crash.error}"] if crash else []),
    ]
