"""`fencepost real kafka --runs`: the campaign, the repetition of its failures, and the output.

The target says which servers and clients a run has, and the *request* has its seed, duration and faults. A `RealJob`
joins the two for a child process, and the subject gives the campaign the job of each seed. Afterwards the first failure
of each rule is repeated, and *shrunk* to fewer faults.
"""

from collections import Counter
from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from typing import Any

from fencepost.harness.cli.commands.campaign import export as campaign_export
from fencepost.harness.cli.commands.campaign import output as campaign_output
from fencepost.harness.cli.commands.campaign import page as campaign_page
from fencepost.harness.cli.commands.campaign.command import campaign_config, run_with_progress
from fencepost.harness.cli.commands.common.ending import Writers, end_command
from fencepost.harness.cli.commands.common.reduced_output import with_reduced
from fencepost.harness.cli.commands.real.servers import RealKafkaOptions
from fencepost.harness.results.terminal.failure import FailureSummary
from fencepost.harness.results.terminal.progress import ProgressDisplay
from fencepost.harness.results.terminal.screen import Screen
from fencepost.harness.runtime.signals import interruptible
from fencepost.harness.search.results import Campaign
from fencepost.harness.search.shrinking.reducer import reduce_each
from fencepost.harness.tools.real_time.campaign.one_run import RealJob
from fencepost.harness.tools.real_time.campaign.shrinking import RealReducer, reducer_of
from fencepost.harness.tools.real_time.campaign.subject import RealSubject
from fencepost.harness.tools.real_time.run.lifecycle import RealTarget, RunRequest
from fencepost.histories.text.durations import clock


def run_and_print(
    make_target: partial[Any], request: RunRequest, options: RealKafkaOptions, starts_servers: bool
) -> int:
    """Run the campaign, print its verdict, write --junit, and return the exit code. Raises InputError."""
    target = make_target()
    # As one of many, a run need not inject every kind of fault that --faults names. The campaign as a whole must.
    job = RealJob(make_target, starts_servers, request._replace(is_one_of_many=True), options.store)
    class_paths = [path for name in ("class_path", "upgrade") if (path := make_target.keywords.get(name))]
    subject = RealSubject(job, repr(make_target.keywords), target.kinds_mode, class_paths)
    shared = replace(options, first=request.seed)
    config = campaign_config(subject, options.runs, shared)
    done, shrunk = run_with_progress(config, shared), dict[str, RealReducer]()

    def shrink() -> None:
        shrunk.update(_shrink(done, subject, options.budget / 1_000_000, options.shrinks))

    def store_page() -> None:
        campaign_page.store_page(done, _smallest(done, shrunk), setup=[f"Real servers: {target.name}, {target.nodes}"])

    def data() -> dict[str, Any]:
        return campaign_export.runs_data(done) | {
            "shrunk": {rule: smallest.result.to_data() for rule, smallest in shrunk.items()}
        }

    add_rows, junit_cases = partial(_add_rows, done, target, shrunk), partial(campaign_export.junit_cases, done, {})
    writers = Writers(data, add_rows, junit_cases, store_page=store_page)
    return end_command("real", done.conclusion(), writers, options, done, shrink)


def _shrink(campaign: Campaign, subject: RealSubject, budget_s: float, shrinks: bool) -> dict[str, RealReducer]:
    """Repeat the first failure of each rule, and shrink it."""
    with interruptible(), ProgressDisplay() as watch:
        firsts = (failed[0] for failed in campaign.failures_by_rule().values())
        reducers = (reducer_of(subject.job_of(first.seed), first, budget_s, watch) for first in firsts)
        return {reducer.result.rule: reducer for reducer in reduce_each(reducers, shrinks, campaign.unwritten)}


def _smallest(campaign: Campaign, shrunk: Mapping[str, RealReducer]) -> dict[str, FailureSummary]:
    failures = {}
    for rule, reducer in shrunk.items():
        outcome = campaign.failures_by_rule()[rule][0] if reducer.smallest is None else reducer.smallest.outcome
        failures[rule] = with_reduced(campaign_output.failure_of(campaign, outcome), reducer.result)
    return failures


def _add_rows(campaign: Campaign, target: RealTarget, shrunk: Mapping[str, RealReducer], screen: Screen) -> None:
    smallest = _smallest(campaign, shrunk)
    campaign_output.add_verdict(screen, campaign, smallest, [f"in every run: {note}" for note in campaign.common_notes])
    with screen.verbose_if(campaign.verdict == "invalid"):
        screen.listed("real", [f"{target.name}, {target.nodes}, {target.place}"])
        resumed = f" ({campaign.resumed} of them resumed)" if campaign.resumed else ""
        took = clock(campaign.ended - campaign.started)
        screen.listed("runs", [f"{campaign.runs_words()}{resumed} in {took}"])
        faults = ", ".join(f"{number} {kind}" for kind, number in Counter(campaign.coverage.faults).most_common())
        screen.listed("faults", [faults or "none were injected"])
    campaign_output.add_last_details(screen, campaign)
