"""The report of a stored run: read, drawn, written beside it as `report.html`.

Of a failure that was shrunk, the page shows the shrunk run first and the original on demand, in the directory of each.
"""

import contextlib
import os
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

from fencepost.checkers.core.findings import INVALID
from fencepost.harness.analysis.causes import Cause
from fencepost.harness.report.page import packed, page
from fencepost.harness.report.picture import picture
from fencepost.harness.report.rule_words import rule_words
from fencepost.harness.report.steps import steps_to_violations
from fencepost.harness.runs.replay import stored_results
from fencepost.harness.simulation.generated_cluster import GENERATED
from fencepost.harness.text.words import count, joined
from fencepost.histories.durations import duration, seconds
from fencepost.histories.errors import FencepostError, HistoryError, InputError, StoreError
from fencepost.histories.event import Event
from fencepost.histories.history import read_history
from fencepost.histories.store import HISTORY, REPORT, history_file, run_file

if TYPE_CHECKING:
    from fencepost.harness.runs.run import RunResult

#: Ends the name of a shrunk run's directory.
SHRUNK = "-shrunk"
#: A page is smaller than 3 MB: what a packed history may take, and an original beside a shrunk run.
MOST_BYTES = 2_600_000
#: Events that are left out first where a history is too long: nothing in the picture is drawn from them.
_DULL = frozenset((
    "authorised", "zk-answered", "zk-apply", "zk-append", "zk-watch", "raft-fetch", "raft-append",
    "raft-high-watermark"))


@dataclass(frozen=True, slots=True)
class CheckedRun:
    """A run and what was found in it. results: as `results.json` has them. notes: what is odd about the history.
    steps: for each violation what led to it step by step, if that is known."""

    directory: Path
    results: dict[str, Any]
    header: dict[str, Any]
    events: Sequence[Event]
    notes: Sequence[str] = ()
    steps: Sequence[Sequence[Cause]] = ()


def stored_run(run_directory: Path) -> CheckedRun:
    """A run as it is stored. Raises InputError or HistoryError, in one line."""
    if run_directory.name in ("", ".."):
        run_directory = run_directory.resolve()  # the name tells which run it was shrunk from
    results = stored_results(run_directory)
    history = read_history(run_file(run_directory, HISTORY))
    return CheckedRun(run_directory, results, history.header, history.events, history.notes)


def read_with_results(history: Path, results: dict[str, Any]) -> CheckedRun:
    """A history, or that of a run directory, with what was found in it now. Raises HistoryError."""
    read = read_history(history_file(history))
    return CheckedRun(history, results, read.header, read.events, read.notes)


def write_report(run: CheckedRun, output: Path | None = None) -> Path:
    """Write the report of a run; by default into its directory. Returns the file.

    Raises HistoryError where the history does not hold what one holds, StoreError where the page cannot be written.
    """
    return write_page(output or run.directory / REPORT, report_page(run))


def write_page(path: Path, text: str) -> Path:
    """Write a page, so that it is there once it is whole. Returns the file; raises StoreError."""
    unfinished = path.with_name(f".unfinished-{path.name}-{os.getpid()}")
    try:
        unfinished.write_text(text, encoding="utf-8")
        unfinished.replace(path)
    except OSError as error:
        raise StoreError(f"{path}: the report cannot be written: {error.strerror or error}") from None
    finally:
        with contextlib.suppress(OSError):
            unfinished.unlink(missing_ok=True)
    return path


def report_failure(result: "RunResult", results: dict[str, Any]) -> str | None:
    """Write the report of a run that was stored and broke a rule. Returns why there is none, in words, or None.

    results: as `report` gives them.
    """
    if result.run_directory is None or result.verdict != INVALID:
        return None
    try:
        write_report(CheckedRun(result.run_directory, results, result.header, result.events))
    except FencepostError as error:
        return str(error)
    return None


def report_page(run: CheckedRun) -> str:
    """The page about a run, and about what it was shrunk from or to, if that lies beside it."""
    other = _other(run)
    shrunk, original = (run, other) if run.directory.name.endswith(SHRUNK) else (other, run)
    pictures = []
    room = MOST_BYTES
    for name, one in (("Shrunk run", shrunk), ("Original run", original)):
        if one is not None:
            with_steps = replace(one, steps=steps_to_violations(one.directory, len(one.events)))
            text, left_out = _fitting(with_steps, room)
            room -= len(text)
            pictures.append({"name": name, "packed": text, "facts": _facts(one), "notes": [*_notes(one), *left_out]})
    verdict = run.results.get("verdict", "unknown")
    rules = dict.fromkeys(violation["rule"] for violation in run.results.get("violations", []))
    title = f"{joined(rules)} in {run.directory.name}" if rules else run.directory.name
    return page(f"{title} - Fencepost", {"title": title, "verdict": str(verdict), "pictures": pictures})


def _other(run: CheckedRun) -> CheckedRun | None:
    """The original of a shrunk run, or the shrunk run of an original; None where there is none to be read."""
    directory = run.directory
    name = directory.name.removesuffix(SHRUNK) if directory.name.endswith(SHRUNK) else directory.name + SHRUNK
    if not directory.with_name(name).is_dir():
        return None
    with contextlib.suppress(InputError, HistoryError):
        other = stored_run(directory.with_name(name))
        shrunk, original = (run, other) if run.directory.name.endswith(SHRUNK) else (other, run)
        if shrunk.results.get("shrunk_from") == original.results.get("digest"):
            return other
    return None


def _fitting(run: CheckedRun, room: int) -> tuple[str, list[str]]:
    """The packed picture of as many events as there is room for, and what was left out, in words."""
    for events in _shorter_and_shorter(run):
        text = packed(drawn(run, events))
        if len(text) <= room:
            break
    missing = len(run.events) - len(events)
    return text, [f"The history is long: {count(missing, 'event')} of {len(run.events):,} that lie farthest from the "
                   "violation or say least are left out here."] if missing else []


def _shorter_and_shorter(run: CheckedRun) -> Iterator[Sequence[Event]]:
    yield run.events
    violations = run.results.get("violations", [])
    evidence = {index for violation in violations for index in violation.get("events") or ()}
    events = [event for event in run.events if event.f not in _DULL or event.index in evidence]
    yield events
    broken_us = violations[0]["time_us"] if violations else 0
    while len(events) > 1:
        nearest = sorted(events, key=lambda event: abs(event.time_us - broken_us))[:len(events) * 2 // 3]
        events = sorted(nearest, key=lambda event: event.index)
        yield events


def drawn(run: CheckedRun, events: Sequence[Event] | None = None) -> dict[str, Any]:
    """The picture of a run, or of some of its events. Raises HistoryError where an event does not hold its facts."""
    with facts_expected(run):
        data = picture(run.header, run.events if events is None else events, run.results.get("violations", []))
    for violation, reported in zip(data["violations"], run.results.get("violations", []), strict=False):
        violation["means"] = rule_words(violation["rule"], reported.get("checker"), run.header.get("mode"))
    positions = {event.index: position for position, event in enumerate(data["events"])}
    for violation, steps in zip(data["violations"], run.steps, strict=False):
        violation["steps"] = [
            [positions.get(step.event), f"{seconds(step.time_us)}  {step.words}{step.gap}"] for step in steps]
    return data


@contextlib.contextmanager
def facts_expected(run: CheckedRun) -> Iterator[None]:
    """For code that takes facts out of events as the vocabulary has them. Raises HistoryError where one lacks them."""
    try:
        yield
    except (AssertionError, AttributeError, IndexError, KeyError, TypeError, ValueError) as error:
        raise HistoryError(
            f"{run.directory}: its history cannot be drawn, for an event is not as docs/reference/history-format.md "
            f"says ({type(error).__name__}: {error})") from None


def _facts(run: CheckedRun) -> str:
    """What the run was, in a line."""
    results, end_us = run.results, run.events[-1].time_us if run.events else 0
    bugs = results["bugs"] if isinstance(results.get("bugs"), list) else []
    return " · ".join([
        f"{run.header.get('mode', 'history')}, seed {results.get('seed', '?')}",
        *_cluster_words(results.get("judged")),
        *([f"with the known bug {joined(bugs)}"] if bugs else []),
        f"{duration(end_us)}, {count(len(run.events), 'event')}",
        f"fencepost {'check' if 'target' in run.header else 'replay'} {_shown(run.directory)}"])


def _cluster_words(judged: Any) -> list[str]:
    """The release, the nodes, and the settings that the seed drew; results of real clusters and old ones lack them."""
    if not isinstance(judged, dict) or not isinstance(judged.get("drawn"), list | tuple):
        return []
    settings = [str(words) for words in judged["drawn"] if "=" in str(words)]
    return [f"Kafka {judged.get('release')}, {judged.get('nodes')}",
            *([f"{GENERATED}: {', '.join(settings)}"] if settings else [])]


def _shown(directory: Path) -> str:
    """A directory as seen from here, if it lies below: the page may be sent to others."""
    here = Path.cwd()
    return str(directory.relative_to(here) if directory.is_relative_to(here) else directory)


def _notes(run: CheckedRun) -> list[str]:
    crash = run.results.get("crash")
    if isinstance(crash, dict) and isinstance(crash.get("time_us"), int):
        return [*run.notes, f"The model crashed at {seconds(crash['time_us'])}: {crash.get('error')}"]
    return list(run.notes)
