"""`fencepost report`: write the page of a stored run."""

import shlex
from pathlib import Path
from typing import TYPE_CHECKING

import click

from fencepost.harness.cli import options as shared
from fencepost.harness.cli.options import (
    Option,
    chosen_run,
)
from fencepost.harness.cli.values import PATH
from fencepost.harness.options.given import (
    Options,
    reads,
)
from fencepost.harness.runtime.text.plain import remark, say
from fencepost.histories.errors import EXIT_VALID

if TYPE_CHECKING:
    pass


class ReportOptions(Options):
    run_dir: Path | None = None
    store: Path
    output: Path | None = None


@click.command(short_help="Write the HTML report of a run, or the page of a campaign.")
@shared.RUN_DIR
@shared.STORE_OF_RUN
@Option("--output -o", PATH, "Where to write the page.", "report.html in RUN_DIR")
@reads(ReportOptions)
def report(options: ReportOptions) -> int:
    """Write one HTML file that shows a stored run or a campaign (default: the latest).

    \b
    fencepost report store/kraft-7
    fencepost report store/campaign-kraft-0-to-119.json
    fencepost report -o failure.html

    It shows the rule, the violation, what led to it, and a timeline of nodes, partitions, clients and faults. The file
    needs no network, so you can share it. Pass a campaign's JSON summary to write its report.
    """
    from fencepost.harness.results.report.campaign.files import latest_summary, rewrite_campaign_page, summary_named_by
    from fencepost.harness.results.report.writing import check_report, stored_run, write_report
    from fencepost.harness.results.runs.store import stored_runs
    from fencepost.harness.results.terminal.progress import ProgressDisplay

    if options.output is not None:
        check_report(options.output, "--output")
    summary = latest_summary(options.store) if options.run_dir is None else summary_named_by(options.run_dir)
    shows_run = summary is None or (options.run_dir is None and bool(stored_runs(options.store)))
    if shows_run:
        run_dir = chosen_run(options.run_dir, options.store)
        with ProgressDisplay() as watch:
            watch.begin(f"writing the report of {run_dir}")
            path = write_report(stored := stored_run(run_dir), options.output)
        remark(*stored.notes)
        say(f"report   {shlex.quote(str(path))}")
    # --output names one file, and the run has the first claim to it.
    if summary is not None and not (shows_run and options.output):
        say(f"page     {shlex.quote(str(rewrite_campaign_page(summary, options.output)))}")
    return EXIT_VALID
