"""Turns a campaign's summary into the data of its page, a function for each section."""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import Any
from urllib.parse import urlencode

from fencepost.checkers.core.claims import Checks, Claim
from fencepost.checkers.policy.causes import REASONS, reason_words
from fencepost.checkers.suite.registry import RULES, find_rule
from fencepost.harness.results.analysis.fault_roles import ROLES
from fencepost.harness.results.analysis.flaw_lines import change_lines, flaw_lines, java_lines
from fencepost.harness.results.analysis.sentences import plain_message
from fencepost.harness.results.report.campaign.baseline import baseline_section
from fencepost.harness.results.report.campaign.fencing_checks import describe_check
from fencepost.harness.results.report.campaign.seed_grid import ReportLink, seed_grid
from fencepost.harness.results.report.campaign.summary import CampaignSummary, FailureGroup, Overview
from fencepost.harness.results.report.guarantee_cards import guarantee_cards, untried_lines
from fencepost.harness.results.report.page import page
from fencepost.harness.results.terminal import guarantees, totals
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.histories.text.plurals import count

#: So many seeds are listed for each cause. The grid has the others.
_MOST_SEEDS = 24


def campaign_page(summary: CampaignSummary, link: ReportLink, home: str | None = None) -> str:
    """Return the HTML of a campaign's page.

    home: the address of the list of all runs, if a server shows the page.
    """
    overview, claims = summary.overview, summary.claims
    data = {
        "name": summary.path.stem,
        "home": home,
        "verdict": summary.verdict,
        "headline": overview.headline.removesuffix("."),
        "setup": list(map(str, overview.setup)),
        "notes": list(map(str, overview.notes)),
        "grid": seed_grid(summary.seeds, summary.runs, link),
        "failures": [_failure(group, overview, link) for group in overview.failures],
        "baseline": baseline_section(overview.baseline),
        "sweep": overview.sweep and overview.sweep.for_page(link),
        "unknown": list(map(str, overview.unknown)) or [gap.message for claim in claims for gap in claim.gaps],
        **guarantee_cards(claims),
        "faults": _fault_table(overview.faults),
        "failovers": _failovers(overview),
        "losses": _losses(claims),
        "untried": _untried(overview, claims),
        "rules": [_rule(rule, checks, overview) for rule, checks in _violated_first(claims)],
    }
    scripts = ("words.js", "violation.js", "campaign_charts.js", "campaign_baseline.js", "campaign.js")
    styles = ("claims.css", "campaign.css", "campaign_baseline.css")
    return page(f"{summary.path.stem} - Fencepost", data, "store.html", scripts, styles=styles)


def _statement(rule: str, overview: Overview, checker: str | None = None) -> str:
    """Return the sentence that states what a rule guarantees.

    Some names belong to two rules, one for partitions and one for Raft. If `checker` does not say which is meant, both
    sentences are returned.
    """
    known = find_rule(rule, checker)
    statements = [known.statement] if known else [other.statement for other in RULES if other.name == rule]
    return overview.statements.get(rule, " ".join(statements)).replace("`", "")


def _failure(group: FailureGroup, overview: Overview, link: ReportLink) -> dict[str, Any]:
    # A run may break several rules, and its report opens on the lowest.
    rule = {} if group.violation is None else {"rule": group.violation.rule}
    exact = {} if group.violation is None else {**rule, "at": group.violation.time_us}
    return {
        "title": group.title,
        "total": int(group.total),
        "seeds": [{"name": seed.name, "report": _opening(link(seed.run), rule)} for seed in group.seeds[:_MOST_SEEDS]],
        "report": _opening(link(group.run), exact),
        "replay": group.replay,
        "shrunk": group.shrunk,
        "faults": list(map(str, group.faults)),
        "violation": group.violation and _violation(group.violation, overview),
    }


def _opening(report: str | None, wanted: Mapping[str, object]) -> str | None:
    """Return the address of one violation in a report, as `report.js` reads it."""
    return f"{report}#{urlencode(wanted)}" if report and wanted else report


def _violation(violation: ReportedViolation, overview: Overview) -> dict[str, Any]:
    explanation = violation.explanation
    return {
        "rule": violation.rule,
        "means": _statement(violation.rule, overview, violation.checker),
        "message": plain_message(violation.message),
        "causes": [*flaw_lines([violation]), *change_lines([violation]), *java_lines([violation])],
        "steps": [step.to_data() for step in violation.shown_steps],
        "log_lines": [quote._asdict() for quote in explanation.log_lines],
        "frequent_lines": [line._asdict() for line in explanation.frequent_lines],
        "keys": violation.keys or [],
        "sources": violation.source_lines,
        "before": explanation.before._asdict() if explanation.before and not violation.story else None,
        "difference": explanation.difference and explanation.difference.to_data(),
    }


def _fault_table(faults: Mapping[str, Mapping[str, int]]) -> dict[str, Any]:
    """Return the roles that were hit, and a row of counts for each kind of fault, the most frequent first."""
    hit = dict.fromkeys(role for by_role in faults.values() for role in by_role)
    roles = [role for role in dict.fromkeys([*ROLES, *hit]) if role in hit]
    by_kind = Counter({kind: sum(by_role.values()) for kind, by_role in sorted(faults.items())})
    rows = [
        {"kind": kind, "total": total, "counts": [faults[kind].get(role, 0) for role in roles]}
        for kind, total in by_kind.most_common()
    ]
    return {"roles": roles, "rows": rows, "summary": "".join(totals.fault_lines(by_kind))}


def _failovers(overview: Overview) -> dict[str, Any]:
    """Return the times without an active controller by kind of fault, the longest median first."""
    scale = overview.times_divided_by
    rows = [
        {
            "kind": kind,
            "count": int(times["count"]),
            "median_us": int(times["median_us"] * scale),
            "worst_us": int(times["worst_us"] * scale),
        }
        for kind, times in sorted(overview.failovers.items(), key=lambda entry: -entry[1]["median_us"])
    ]
    return {"rows": rows, "is_scaled": scale > 1}


def _losses(claims: Sequence[Claim]) -> dict[str, Any] | None:
    """Return what was lost by design, by reason, and the findings that did not count. None without any claims."""
    if not claims:
        return None
    descriptions = {reason.name: reason.description.replace("`", "") for reason in REASONS}
    rows = [
        {"amount": ", ".join(amounts), "reason": reason_words(reason), "description": descriptions.get(reason, "")}
        for reason, amounts in totals.losses_by_reason(claims).items()
    ]
    findings = sum((checks.tolerated for claim in claims for checks in claim.rules.values()), Counter[str]())
    lines = [f"{count(number, 'finding')}, because {reason_words(reason)}" for reason, number in findings.most_common()]
    return {"rows": rows, "findings": lines}


def _untried(overview: Overview, claims: Sequence[Claim]) -> dict[str, Any]:
    """Return the guarantees that nothing has tested, and the lists of what never came up."""
    lines = untried_lines(claims, overview.not_checked)
    untested = overview.untested or {}
    lists = {
        "Kinds of fault that were never injected": list(untested.get("faults", ())),
        "Operations that never ran": list(untested.get("operations", ())),
        "Fencing checks that never had to refuse": list(map(describe_check, untested.get("fencing_checks", ()))),
        "Rules that had nothing to check": [
            f"{rule}: {_statement(rule, overview)}" for rule in untested.get("rules", ())
        ],
    }
    if overview.untested is None:
        lines.append("any kind of fault that is not listed above")
    return {"lines": lines, "lists": {title: names for title, names in lists.items() if names}}


def _violated_first(claims: Sequence[Claim]) -> list[tuple[str, Checks]]:
    return sorted(guarantees.by_skipped_share(claims), key=lambda entry: not entry[1].violated)


def _rule(rule: str, checks: Checks, overview: Overview) -> dict[str, Any]:
    reasons = ", ".join(f"{number:,} because {reason_words(reason)}" for reason, number in checks.skipped.most_common())
    return {
        "rule": rule,
        "statement": _statement(rule, overview),
        "checked": checks.compared,
        "violated": checks.violated,
        "skipped": f"{guarantees.share_words(checks)} skipped: {reasons}" if checks.skipped else "",
    }
