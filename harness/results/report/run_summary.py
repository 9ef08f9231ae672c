"""What a run's report says beside its violations: what the terminal prints below the verdict."""

from typing import Any

from fencepost.checkers.core.claims import INVARIANTS
from fencepost.harness.results.report.guarantee_cards import guarantee_cards, untried_lines
from fencepost.harness.results.runs.report import RunReport
from fencepost.harness.results.terminal import guarantees
from fencepost.harness.results.terminal.notes import notes_of
from fencepost.harness.results.terminal.summary import summary_of
from fencepost.harness.results.terminal.unknown_reasons import causes_and_consequences


def run_summary(report: RunReport) -> dict[str, Any]:
    """Return the data that `summary.js` shows."""
    claims, summary = report.claims or (), summary_of(report)
    is_cut_short = guarantees.is_incomplete(claims)
    cards = guarantee_cards(claims, is_cut_short) if claims else {"program": [], "others": []}
    if not any(claim.kind in INVARIANTS for claim in claims):
        cards["invariants"] = []
    causes, consequences = causes_and_consequences(report)
    skipped = [f"skipped: {skip.words()}" for skip in report.run.skipped] if report.run else []
    notes = [*skipped, *notes_of(report), *report.baseline.much_worse.values()]
    return {
        **cards,
        "size": summary.size + summary.losses if claims and report.verdict == "valid" else "",
        "unknown": causes,
        "consequences": consequences,
        "by_design": summary.by_design(verbose=True),
        "untried": [*([] if is_cut_short else untried_lines(claims)), *notes],
    }
