"""Check a stored history again. Nothing is simulated: the checkers see only the file.

This is `fencepost check RUN_DIR`. A file with events missing could pass every checker. So each sign of damage becomes a
gap.
"""

from collections.abc import Sequence
from pathlib import Path
from typing import Any, NamedTuple

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.suite.settlement import conclude
from fencepost.harness.results.runs.cluster_under_test import ClusterUnderTest, ServersUnderTest
from fencepost.harness.results.runs.loading import damage_of, stored_report
from fencepost.harness.results.runs.replay import stored_execution
from fencepost.harness.results.runs.report import RunReport
from fencepost.harness.results.runs.report_json import report_to_data
from fencepost.harness.results.runs.result import check_events, with_settled_flaws
from fencepost.harness.results.runs.run_report import verdict_report
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.spec.plugins.plugin import Plugin, other_code, plugins_in
from fencepost.histories.header import Header
from fencepost.histories.history import read_history
from fencepost.histories.store import RESULTS, history_file


class Rechecked(NamedTuple):
    """The report on a stored history, with the notes about its file.

    cluster: the header of the stored run; None for a history alone, a damaged one, or that of a program.
    """

    report: RunReport
    history: Path
    notes: Sequence[str]
    cluster: ClusterUnderTest | ServersUnderTest | None = None

    def to_data(self) -> dict[str, Any]:
        """Return the output of `check --json`."""
        judged = {"judged": self.cluster.to_data()} if self.cluster else {}
        return {**report_to_data(self.report), **judged, "history": str(self.history), "notes": list(self.notes)}


def recheck(
    path: Path, excuses: bool | None = None, watch: ProgressListener = NO_PROGRESS, plugins: Sequence[Plugin] = ()
) -> Rechecked:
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
    results = with_settled_flaws(header, results)
    stored = stored_report(path) if (path / RESULTS).is_file() else None
    gaps = damage_of(history, stored)
    cluster = stored.run.cluster if stored and stored.run and stored.application is None and not gaps else None
    for edit in other_code(plugins_in(header), [plugin for plugin in plugins if plugin.changes]):
        advice = "`fencepost replay` with the same option runs its changes"
        gaps.append(Gap(GapKind.NOT_CHECKED, f"{edit}, and `check` simulates nothing; {advice}"))
    conclusion = conclude(header, history.events, results, gaps)
    start = (lambda: stored_execution(path, stored_report(path), plugins)) if path.is_dir() else None
    report = verdict_report(conclusion, history.digest, header, history.events, results, start=start)
    return Rechecked(report, path, history.notes, cluster)
