"""The output of `soak`: its campaign, and the totals of its log."""

from collections.abc import Sequence
from dataclasses import asdict
from functools import partial

from fencepost.harness.cli.commands.campaign.output import print_campaign, replay_of
from fencepost.harness.cli.commands.common.flaw_output import flaw_rows
from fencepost.harness.results.runs.cluster_under_test import cluster_under_test
from fencepost.harness.results.runs.header_rows import header_lines
from fencepost.harness.results.terminal import output
from fencepost.harness.runtime.text.printer import Printer
from fencepost.harness.search.results import Campaign
from fencepost.harness.search.soak import SeedRange, Total


def print_soak(campaign: Campaign, unlogged: SeedRange | None, totals: Sequence[Total], as_json: bool) -> None:
    """Print the campaign unless all is well, then the totals of the log.

    unlogged: the seeds that the log lacks.
    """
    config, page = campaign.config, Printer()
    cluster = cluster_under_test(config.spec)
    logged = campaign.done - (0 if unlogged is None else unlogged.seeds)
    if as_json:
        ended = {"done": logged, "interrupted": unlogged and asdict(unlogged), "unstored": campaign.unstored}
        tested = {
            "model": cluster.model and asdict(cluster.model),
            "judged": cluster.to_data(),
            "flaws": flaw_rows(campaign, partial(replay_of, campaign)),
        }
        ledger = [total.to_data() for total in totals]
        output.print_json({"mode": config.spec.mode, "first": config.first, **ended, **tested, "ledger": ledger})
        return
    if campaign.done and (unlogged is not None or campaign.verdict != "valid"):
        print_campaign(campaign)
    elif config.spec.release is not None:
        for line in header_lines(cluster):
            page.line(line, hang=2)
    for total in totals:
        page.line(total.words(), hang=7)
    if logged < config.seeds:
        why = "ended early" if campaign.unstored else "interrupted"
        page.line(f"{why}: {logged} of {config.seeds} seeds are in the log; the next soak continues from there")
