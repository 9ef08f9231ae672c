"""Collects what a finished campaign's page shows, stores that in its summary, and writes the page."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from fencepost.checkers.core.plugin_claims import plugin_lines
from fencepost.checkers.core.rule import GUARANTEE
from fencepost.harness.cli.commands.campaign import output as campaign_output
from fencepost.harness.cli.commands.campaign.broken_rules import accept_lines, cause_words
from fencepost.harness.results.analysis.outages.measurement import CONTROLLER
from fencepost.harness.results.report.campaign.files import write_campaign_page
from fencepost.harness.results.report.campaign.summary import (
    CampaignSummary,
    FailureGroup,
    Overview,
    SeedResult,
    run_name,
)
from fencepost.harness.results.runs.header_rows import header_lines
from fencepost.harness.results.terminal.failure import FailureSummary
from fencepost.harness.results.violations.order import is_guarantee
from fencepost.harness.runtime.text.words import joined
from fencepost.harness.search.broken_rules import Breach
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import Campaign
from fencepost.harness.search.summary import store_campaign
from fencepost.harness.search.sweep.subject import grid_of
from fencepost.harness.search.untested import untested
from fencepost.histories.errors import FencepostError
from fencepost.histories.text.durations import clock


def store_page(
    campaign: Campaign,
    smallest: Mapping[str, FailureSummary],
    notes: Sequence[str] = (),
    setup: Sequence[str] = (),
    not_checked: Sequence[str] = (),
) -> None:
    """Write the page, and set `campaign.page`. If that fails, `campaign.unwritten` says why.

    smallest: the shrunk failure of each rule.
    notes, setup, not_checked: what the command adds to these fields of the `Overview`.
    """
    if campaign.summary is None:
        return
    overview = Overview(
        headline=campaign_output.headline(campaign, smallest),
        setup=list(setup),
        notes=[*notes, *_notes(campaign)],
        failures=(_as_released if campaign.config.is_as_released else _by_rule)(campaign, smallest),
        unknown=[line for line, _ in campaign_output.unknown_reasons(campaign)],
        faults=campaign.coverage.fault_roles,
        failovers=campaign.downtime.to_data().get(CONTROLLER, {}).get("by_fault", {}),
        not_checked=list(not_checked),
    )
    if campaign.config.is_simulation:
        _add_simulation(overview, campaign)
    else:
        overview.setup.append(f"{campaign.runs_words()} in {clock(campaign.ended - campaign.started)}")
    conclusion = campaign.conclusion()
    seeds = (_seed(campaign, outcome) for outcome in campaign.all_outcomes(with_claims=False))
    try:
        campaign.summary = store_campaign(campaign, overview)
        summary = CampaignSummary(
            campaign.summary, conclusion.verdict, conclusion.claims, campaign.done, seeds, overview
        )
        campaign.page = write_campaign_page(summary)
    except FencepostError as error:
        campaign.unwritten.append(str(error))


def _notes(campaign: Campaign) -> list[str]:
    notes = [f"in every run: {note}" for note in campaign.common_notes]
    if campaign.stopped is not None:
        notes.append(f"ended early: {campaign.stopped} after {campaign.runs_words()}")
    if campaign.resume_warning is not None:
        notes.append(campaign.resume_warning)
    return notes + accept_lines(campaign)


def _add_simulation(overview: Overview, campaign: Campaign) -> None:
    spec = campaign.config.spec
    cluster = campaign.cluster
    overview.setup.append(campaign_output.runs_words(campaign))
    overview.setup += [line[:1].upper() + line[1:] for line in header_lines(cluster)]
    overview.setup += [f"{label.capitalize()}: {' '.join(lines)}" for label, lines in campaign.patch.rows()]
    if spec.plugins:
        files = joined(plugin.file for plugin in spec.plugins)
        overview.setup.append("; ".join([f"Plugin: {files}", *plugin_lines(campaign.conclusion().claims)]))
    downtime = campaign.downtime.summary().lines(verbose=True, times=cluster.times_divided_by)
    overview.setup += [f"Longest outages: {'; '.join(downtime[1:])}"] if downtime else []
    overview.baseline = campaign.comparison
    overview.notes += cluster.surprises
    overview.times_divided_by = cluster.times_divided_by
    overview.sweep = grid_of(campaign)
    overview.untested = untested(campaign)._asdict()
    overview.statements = {rule.name: rule.statement for rule in spec.user_rules}


def _by_rule(campaign: Campaign, smallest: Mapping[str, FailureSummary]) -> list[FailureGroup]:
    """Group the failures by their likeliest cause. A guarantee that broke as a consequence gets a group of its own."""
    causes = campaign_output.broken_rules(campaign, smallest)
    breaches = {breach.violation.rule: breach for breach in campaign.broken.worst_first()}
    # A card counts each run that breaks its rule, also those that have broken another one first.
    groups = [
        _of_breach(campaign, breaches[cause.rule], cause.rule, cause.failure)
        if cause.rule in breaches and breaches[cause.rule].runs > cause.total
        else _group(campaign, cause.rule, cause.total, cause.outcomes, cause.failure)
        for cause in causes
    ]
    if campaign.config.is_simulation:
        groups += [
            _of_breach(campaign, breach, breach.violation.rule)
            for breach in campaign.broken.worst_first()
            if breach.kind is GUARANTEE and breach.violation.rule not in [cause.rule for cause in causes]
        ]
    return sorted(groups, key=lambda group: group.violation is not None and not is_guarantee(group.violation))


def _as_released(campaign: Campaign, smallest: Mapping[str, FailureSummary]) -> list[FailureGroup]:
    """Return a group for each broken rule and its flaws, the new ones first."""
    groups, shrunk_from = [], campaign.failures_to_tell()
    for breach in (breach for group in campaign.broken.by_cause().values() for breach in group):
        rule = breach.violation.rule
        shrunk = smallest.get(rule) if shrunk_from.get(rule) is breach.outcome else None
        groups.append(
            _of_breach(
                campaign,
                breach,
                f"{rule} ({'guarantee' if breach.kind is GUARANTEE else 'internal rule'}; {cause_words(breach)})",
                shrunk,
            )
        )
    return groups


def _of_breach(campaign: Campaign, breach: Breach, title: str, shrunk: FailureSummary | None = None) -> FailureGroup:
    failure = shrunk or campaign_output.failure_of(campaign, breach.outcome)._replace(violation=breach.violation)
    outcomes = [campaign.outcomes[seed] for seed in breach.seeds if seed in campaign.outcomes]
    return _group(campaign, title, breach.runs, outcomes or [breach.outcome], failure)


def _group(
    campaign: Campaign, title: str, total: int, outcomes: Sequence[SeedOutcome], failure: FailureSummary
) -> FailureGroup:
    return FailureGroup(
        title=title,
        total=total,
        seeds=[_seed(campaign, outcome) for outcome in outcomes],
        # The page is made to be sent, so it has neither what the program printed nor the typed command line.
        violation=replace(failure.violation, logged=None, output=None, requests=None),
        replay=None if failure.run_directory is None else failure.replay,
        run=run_name(failure.run_directory),
        shrunk=failure.shrunk,
        faults=failure.schedule,
    )


def _seed(campaign: Campaign, outcome: SeedOutcome) -> SeedResult:
    return SeedResult(
        outcome.name, outcome.verdict, run_name(outcome.run_directory), campaign.config.sets_aside(outcome)
    )
