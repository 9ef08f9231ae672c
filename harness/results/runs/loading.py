"""Loads a stored run. Every command that shows the verdict of a stored run gets it here.

The word in `results.json` is not trusted by itself. The verdict is decided again from the stored claims, and a history
that was truncated, edited or taken from another run leaves one of them open.
"""

from collections.abc import Mapping
from pathlib import Path
from typing import Any, NamedTuple

from fencepost.checkers.core.claims import INVARIANTS, Claim, ClaimKind
from fencepost.checkers.core.conclusion import Conclusion
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.verdict import INVALID, UNKNOWN, VALID, Verdict, verdict_word
from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.checkers.suite.conclusion import conclude
from fencepost.harness.results.violations.reported import MALFORMED_VIOLATION, report_from_data, violations_of
from fencepost.histories.errors import InputError
from fencepost.histories.history import History, read_history
from fencepost.histories.store import HISTORY, RESULTS, read_json, run_file
from fencepost.histories.text.plurals import count


class LoadedRun(NamedTuple):
    """A stored run.

    results: as in `results.json`, but with the verdict that the run's files support, and the reasons for UNKNOWN.
    history: its notes also say why that verdict is not the stored one.
    """

    results: dict[str, Any]
    history: History

    @property
    def verdict(self) -> Verdict:
        return verdict_word(self.results["verdict"])


def load_run(run_directory: Path) -> LoadedRun:
    """Read the results and the history of a stored run. Raises InputError or HistoryError."""
    results, history = stored_results(run_directory), read_history(run_file(run_directory, HISTORY))
    if results.get("verdict") != VALID:
        if history.finished and not history.is_edited:
            history.notes += _mismatch(history, results)
        return LoadedRun({**results, "verdict": INVALID if results.get("verdict") == INVALID else UNKNOWN}, history)
    gaps, claims = damage_of(history, results), _stored_claims(results)
    if claims is None or (history.header.steps and not set(INVARIANTS) <= {claim.kind for claim in claims}):
        # The release that stored this run made no claims, or did not check the invariants in a procedure.
        checked = run_checkers(history.header, history.events)
        conclusion = conclude(history.header, history.events, checked, gaps)
        results = {**results, "violations": violations_of(checked)}
    else:
        conclusion = Conclusion.of([*claims, Claim(ClaimKind.COMPLETE_RUN, confirmed=1, gaps=gaps)])
    if conclusion.verdict == VALID:
        return LoadedRun(results, history)
    reasons = [gap.message for gap in conclusion.gaps] or ["the run breaks a rule"]
    history.notes += [f"{RESULTS} calls this run valid, but {reason}" for reason in reasons]
    return LoadedRun({**results, **conclusion.to_json(), "verdict": conclusion.verdict}, history)


def _stored_claims(results: Mapping[str, Any]) -> list[Claim] | None:
    """Return the claims of stored results, or None if they are missing or malformed."""
    try:
        return [Claim.from_json(claim) for claim in results["claims"]]
    except (LookupError, TypeError, ValueError, AttributeError):
        return None


def damage_of(history: History, results: Mapping[str, Any]) -> list[Gap]:
    """Return the signs that a history is not the complete history of the run with these results, which may be empty."""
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
    if (is_recorded or results) and not signs and history.is_edited:
        signs.append("the history was changed after the run: it does not match the digests in its end line")
    return [Gap(GapKind.DAMAGED, sign) for sign in signs or _mismatch(history, results)]


def _mismatch(history: History, results: Mapping[str, Any]) -> list[str]:
    if results.get("digest", history.digest) == history.digest:
        return []
    return [f"the history is not that of this run: {RESULTS} has another digest"]


def stored_results(run_directory: Path) -> dict[str, Any]:
    """Read the results of a stored run. Raises InputError if they are malformed."""
    path = run_file(run_directory, RESULTS)
    results = read_json(path)
    if not isinstance(results, dict):
        raise InputError(f"{path}: a run's results are a JSON object, not {type(results).__name__}")
    stopped_at, violations = results.get("stopped_at"), results.get("violations", [])
    if stopped_at is not None and not _is_count(stopped_at):
        raise InputError(f"{path}: stopped_at is {stopped_at!r:.60}; it must be a whole number from 0, or null")
    if not isinstance(violations, list):
        raise InputError(f"{path}: violations is {violations!r:.60}; it must be a list")
    for number, violation in enumerate(violations):
        if not (
            isinstance(violation, dict)
            and isinstance(violation.get("rule"), str)
            and isinstance(violation.get("message"), str)
            and _is_count(violation.get("time_us"))
        ):
            raise InputError(f"{path}: violation {number} must be an object with a rule, a message and a time_us")
        events = violation.get("events") or []
        if not (isinstance(events, list) and all(map(_is_count, events))):
            raise InputError(
                f"{path}: the events of violation {number} are {events!r:.60}; they must be a list of whole numbers"
            )
    try:
        return report_from_data(results)
    except MALFORMED_VIOLATION:
        raise InputError(
            f"{path}: a violation's explanation is malformed; `fencepost check` checks the run's history file again"
        ) from None


def _is_count(value: Any) -> bool:
    return isinstance(value, int) and not isinstance(value, bool) and value >= 0
