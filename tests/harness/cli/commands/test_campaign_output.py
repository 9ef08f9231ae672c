"""A campaign's headline, the failures that it announces while it runs, and a plugin's name on its page."""

from pathlib import Path

import pytest

from fencepost.harness.cli.commands.campaign.output import broken_rules, headline, progress_callback
from fencepost.harness.cli.commands.campaign.page import store_page
from fencepost.harness.results.terminal.failure import FailureSummary
from fencepost.harness.results.terminal.progress import ProgressDisplay
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import Campaign, CampaignConfig
from fencepost.harness.search.simulated_seeds import SimulatedSeeds
from fencepost.harness.search.summary import store_campaign
from fencepost.harness.spec.plugins.plugin import load_plugins
from fencepost.harness.spec.run_spec import RunSpec

FIRST = ReportedViolation("MetadataMatchesRecords", "", "an entry is wrong", 1)
SOUGHT = ReportedViolation("StateMachineDeterminism", "", "two images differ", 2)
RULE = """
from fencepost import user_rule

@user_rule
def mine(events, check):
    'Nothing happens.'
"""


def campaign_of(spec: RunSpec, store: Path) -> Campaign:
    outcomes = [SeedOutcome(0, "invalid", violations=[FIRST]), SeedOutcome(1, "invalid", violations=[FIRST, SOUGHT])]
    return Campaign(CampaignConfig(SimulatedSeeds(spec), 0, 2, 1, store, sought=(SOUGHT.rule,)), outcomes)


def test_the_headline_begins_with_the_rule_that_is_explained(tmp_path: Path) -> None:
    campaign, shrunk = campaign_of(RunSpec(0), tmp_path), {SOUGHT.rule: FailureSummary(SOUGHT, (), None, None)}
    assert f"({SOUGHT.rule} and {FIRST.rule})" in headline(campaign, shrunk)
    assert [(group.failure.violation, group.total) for group in broken_rules(campaign, shrunk)] == [
        (SOUGHT, 1),
        (FIRST, 1),
    ]


def test_an_announced_failure_is_wrapped(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.delenv("COLUMNS", raising=False)
    campaign = campaign_of(RunSpec(0), tmp_path)
    campaign.announcements.append("failed " * 70)
    progress_callback(ProgressDisplay(hidden=True), "sweep", campaign.config)(campaign)
    printed = capsys.readouterr().err
    assert printed.count("failed") == 70
    assert max(map(len, printed.splitlines())) <= 80


def test_the_page_names_the_plugin(tmp_path: Path) -> None:
    (plugin := tmp_path / "proposal.py").write_text(RULE)
    campaign = campaign_of(RunSpec(0).with_plugins(load_plugins([plugin], "plugins")), tmp_path)
    campaign.summary = store_campaign(campaign)
    store_page(campaign, {})
    assert f"Plugin: {plugin}" in campaign.page.read_text()
