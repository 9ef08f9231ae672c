"""Check a stored history again. Nothing is simulated: the checkers see only the file.

This is `fencepost check RUN_DIR`. A file with events missing could pass every checker. So each sign of damage becomes a
gap.
"""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.suite.conclusion import conclude
from fencepost.harness.results.runs.replay import stored_execution, stored_results
from fencepost.harness.results.runs.result import check_events
from fencepost.harness.results.runs.run_report import verdict_report
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.simulation.plugins.plugin import Plugin, other_code, plugins_in
from fencepost.histories.header import Header
from fencepost.histories.history import History, read_history
from fencepost.histories.store import RESULTS, history_file
from fencepost.histories.text.plurals import count


def recheck(
    path: Path, excuses: bool | None = None, watch: ProgressListener = NO_PROGRESS, plugins: Sequence[Plugin] = ()
) -> dict[str, Any]:
    """Return the report on a history file, or on the history in a run directory.

    excuses: whether losses by design are tolerated; None keeps the setting in the history's header.
    plugins: their rules are checked. Their changes must be those of the run, because nothing is simulated.
    Raises InputError if the history cannot be read. An unfinished or edited history is never `valid`.
    """
    watch.begin(f"reading {path}")
    history = read_history(history_file(path))
    header = history.header if excuses is None else history.header.updated(Header(excuses=excuses))
    if header.is_one_of_many:  # its campaign could rely on other runs to test a plugin
        header = header.updated(Header(is_one_of_many=False))
    results = check_events(header, history.events, watch, [rule for plugin in plugins for rule in plugin.rules])
    gaps = [Gap(GapKind.DAMAGED, gap) for gap in _gaps(history) or _mismatch(path, history)]
    for edit in other_code(plugins_in(header), [plugin for plugin in plugins if plugin.changes]):
        advice = "`fencepost replay` with the same option runs its changes"
        gaps.append(Gap(GapKind.NOT_CHECKED, f"{edit}, and `check` simulates nothing; {advice}"))
    conclusion = conclude(header, history.events, results, gaps)
    start = (lambda: stored_execution(path, stored_results(path), plugins)) if path.is_dir() else None
    report = verdict_report(conclusion, history.digest, header, history.events, results, start=start)
    return {
        **report,
        "mode": header.mode or None,
        "seed": header.seed,
        "history": str(path),
        "notes": history.notes,
    }


def _gaps(history: History) -> list[str]:
    """Return the signs that the file is not the complete history of a run."""
    events, gaps = history.events, []
    # Fencepost's own histories name the profile of a simulation or the target of a real run. Only they must end with
    # the event "quiet-end", and have consecutive indexes.
    is_recorded = history.header.profile is not None or history.header.target is not None
    if not history.finished:
        gaps.append("the history is unfinished: it has no end line")
    elif is_recorded and all(event.f != "quiet-end" for event in reversed(events)):
        gaps.append("the run ended before its final reads: it was stopped, or it crashed")
    missing = events[-1].index + 1 - len(events) if is_recorded and events else 0
    if missing > 0:
        gaps.append(f"the history lacks {count(missing, 'event')}: their indexes are skipped")
    if is_recorded and not gaps and history.is_edited:
        gaps.append("the history was changed after the run: it does not match the digests in its end line")
    return gaps


def _mismatch(path: Path, history: History) -> list[str]:
    """Return a gap if `path` is a run directory whose results are about another history."""
    if not (path / RESULTS).is_file() or stored_results(path).get("digest", history.digest) == history.digest:
        return []
    return [f"the history is not that of this run: {RESULTS} has another digest"]
