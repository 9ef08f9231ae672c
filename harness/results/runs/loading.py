"""Loads a stored run. Every command that shows the verdict of a stored run gets it here.

The word in `results.json` is not trusted by itself. The verdict is decided again from the stored claims, and a history
that was truncated, edited or taken from another run leaves one of them open.
"""

from pathlib import Path
from typing import NamedTuple

from fencepost.checkers.core.claims import INVARIANTS, Claim, ClaimKind
from fencepost.checkers.core.conclusion import Conclusion
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.verdict import VALID, Verdict
from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.checkers.suite.settlement import conclude
from fencepost.harness.results.runs.report import RunReport
from fencepost.harness.results.runs.report_json import report_from_data
from fencepost.harness.results.violations.reported import violations_of
from fencepost.histories.history import History, read_history
from fencepost.histories.store import HISTORY, RESULTS, read_json, run_file
from fencepost.histories.text.plurals import count


class LoadedRun(NamedTuple):
    """A stored run.

    report: as in `results.json`, but with the verdict that the run's files support, and the reasons for UNKNOWN.
    history: its notes also say why that verdict is not the stored one.
    """

    report: RunReport
    history: History

    @property
    def verdict(self) -> Verdict:
        return self.report.verdict


def load_run(run_directory: Path) -> LoadedRun:
    """Read the report and the history of a stored run. Raises InputError or HistoryError."""
    report, history = stored_report(run_directory), read_history(run_file(run_directory, HISTORY))
    if report.verdict != VALID:
        if history.finished and not history.is_edited:
            history.notes += _mismatch(history, report)
        return LoadedRun(report, history)
    gaps, claims = damage_of(history, report), report.claims
    if claims is None or (history.header.steps and not set(INVARIANTS) <= {claim.kind for claim in claims}):
        # The release that stored this run made no claims, or did not check the invariants in a procedure.
        checked = run_checkers(history.header, history.events)
        conclusion, report.violations = conclude(history.header, history.events, checked, gaps), violations_of(checked)
    else:
        conclusion = Conclusion.of([*claims, Claim(ClaimKind.COMPLETE_RUN, confirmed=1, gaps=gaps)])
    if conclusion.verdict == VALID:
        return LoadedRun(report, history)
    reasons = [gap.message for gap in conclusion.gaps] or ["the run breaks a rule"]
    history.notes += [f"{RESULTS} calls this run valid, but {reason}" for reason in reasons]
    return LoadedRun(report.with_conclusion(conclusion), history)


def damage_of(history: History, report: RunReport | None) -> list[Gap]:
    """Return the signs that a history is not the complete history of the run with this report, if it has one."""
    events, signs = history.events, []
    # Fencepost's own histories name the profile of a simulation or the target of a real run. Only they must end with
    # the event "quiet-end", and have consecutive indexes.
    is_recorded = history.header.profile is not None or history.header.target is not None
    if not history.finished:
        signs.append("the history is unfinished: it has no end line")
    elif is_recorded and all(event.f != "quiet-end" for event in reversed(events)):
        signs.append("the run ended before its final reads: it was stopped, or it crashed")
    missing = events[-1].index + 1 - len(events) if is_recorded and events else 0
    if missing > 0:
        signs.append(f"the history lacks {count(missing, 'event')}: their indexes are skipped")
    if (is_recorded or report is not None) and not signs and history.is_edited:
        signs.append("the history was changed after the run: it does not match the digests in its end line")
    return [Gap(GapKind.DAMAGED, sign) for sign in signs or _mismatch(history, report)]


def _mismatch(history: History, report: RunReport | None) -> list[str]:
    if report is None or report.digest in (None, history.digest):
        return []
    return [f"the history is not that of this run: {RESULTS} has another digest"]


def stored_report(run_directory: Path) -> RunReport:
    """Read the report of a stored run, with the verdict that it states. Raises InputError if it is malformed."""
    path = run_file(run_directory, RESULTS)
    return report_from_data(read_json(path), str(path))
