"""Finds a campaign's summary, and writes its page beside it. The page's links to the runs' reports are relative."""

import os
from collections.abc import Mapping
from functools import partial
from pathlib import Path
from urllib.parse import quote

from fencepost.harness.results.report.campaign.sections import campaign_page
from fencepost.harness.results.report.campaign.seed_grid import ReportLink
from fencepost.harness.results.report.campaign.summary import (
    MALFORMED_SUMMARY,
    SUMMARIES,
    CampaignSummary,
    read_summary,
)
from fencepost.harness.results.report.writing import write_page
from fencepost.harness.results.runs.store import stored_runs
from fencepost.histories.errors import InputError
from fencepost.histories.store import REPLAY, REPORT


def write_campaign_page(summary: CampaignSummary) -> Path:
    """Write the page of a campaign that has just ended, and return its file. Raises the errors of `write_page`."""
    store = summary.path.parent
    return write_page(summary.path.with_suffix(".html"), campaign_page(summary, partial(_report_link, store, store)))


def rewrite_campaign_page(path: Path, output: Path | None = None) -> Path:
    """Write the page of a stored summary, by default beside it, and return its file. Raises InputError, StoreError."""
    output = output or path.with_suffix(".html")
    runs = {run.name: run for run in stored_runs(path.parent)}
    return write_page(output, stored_campaign_page(path, runs, partial(_report_link, path.parent, output.parent)))


def stored_campaign_page(path: Path, runs: Mapping[str, Path], link: ReportLink, home: str | None = None) -> str:
    """Return the HTML for a stored summary. Raises InputError if the file is something else."""
    try:
        return campaign_page(read_summary(path, runs), link, home)
    except MALFORMED_SUMMARY:
        raise InputError(
            f"{path}: this is not the summary of a campaign; give a file {SUMMARIES} of the store, or a run's "
            "directory. For a history, use `fencepost check --model NAME --report FILE`"
        ) from None


def summary_named_by(path: Path) -> Path | None:
    """Return the summary that the user means by a JSON file, a campaign's page or its name. None for anything else."""
    summary = Path(str(path).removesuffix(".html").removesuffix(".json") + ".json")
    return summary if summary.is_file() and not path.is_dir() else None


def latest_summary(store: Path) -> Path | None:
    """Return the summary of the latest campaign, unless a run was stored after it."""
    summaries = [path for path in store.glob(SUMMARIES) if path.is_file()]
    last_run = [run / REPLAY for run in stored_runs(store)[:1]]
    latest = max([*summaries, *last_run], key=lambda path: path.stat().st_mtime_ns, default=None)
    return latest if latest in summaries else None


def _report_link(store: Path, page_directory: Path, run: str | None) -> str | None:
    if run is None or not os.path.isfile(store / run / REPORT):
        return None
    return quote(os.path.relpath(store / run / REPORT, page_directory))
