"""Measure how many seeds of the default campaign it takes to find each known bug, and how far it shrinks.

This is `fencepost bugs hunt`, a test of Fencepost itself. A known bug of Kafka is switched on in the simulated cluster,
and a campaign runs one seed after another until one of the rules that must catch the bug is broken. That failure is
then shrunk to few faults and operations.

The campaign is the one that users run, except that branches, the copies of a run with one more fault, are tried only on
request. It does not know which bug is on, but adds the settings, workload and opt-in kinds of fault that the bug needs.
With several first seeds there is one search for each, and the median counts (of two, the shorter).
"""

import math
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from statistics import median
from typing import Any

from fencepost.harness.judging.shrinking.shrinker import Shrinker, Shrunk
from fencepost.harness.runtime.pool import MakePool, Pool
from fencepost.harness.search.campaign import CampaignListener, run_campaign
from fencepost.harness.search.results import Campaign, CampaignConfig
from fencepost.harness.search.shrinking import shrink_failures
from fencepost.harness.search.simulated_seeds import SimulatedSeeds
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.modes import Mode
from fencepost.model.bugs.registry import KnownBug
from fencepost.nemesis.generators.selection import ALL

#: More seeds than any time limit allows.
_MAX_SEEDS = 1_000_000


@dataclass(frozen=True, slots=True)
class BugSearchResult:
    """The result of the search for one bug.

    rule, shrunk: None if no rule that must catch the bug was broken in time.
    runs: the number of seeds up to the one that found the bug.
    cpu_seconds: the workers' time for these runs.
    interrupted: Ctrl-C ended the search or the shrinking.
    unstored: which files could not be stored and why.
    searches: the runs needed from each first seed, or None if not found. All other fields describe the median search.
    run_directory: of the shrunk failure, or else of the one that was found, if it is stored.
    """

    bug: KnownBug
    mode: Mode
    runs: int
    cpu_seconds: float
    rule: str | None
    shrunk: Shrunk | None
    interrupted: bool = False
    unstored: tuple[str, ...] = ()
    searches: tuple[int | None, ...] = ()
    run_directory: str | None = None

    def to_data(self) -> dict[str, Any]:
        """Return the object that `--json` prints."""
        return {
            "bug": self.bug.bug_id,
            "mode": self.mode,
            "found": self.rule is not None,
            "rule": self.rule,
            "runs": self.runs,
            "cpu_seconds": round(self.cpu_seconds, 3),
            "interrupted": self.interrupted,
            "unstored": list(self.unstored),
            "searches": list(self.searches),
            "run_directory": self.run_directory,
            "needs": list(self.bug.needs),
            "shrunk": None if self.shrunk is None else self.shrunk.to_data(),
        }


def hunt(
    bugs: Sequence[KnownBug],
    jobs: int,
    store: Path,
    budget_seconds: float,
    searching: Callable[[KnownBug], CampaignListener],
    shrinking: Callable[[Shrinker], None],
    *,
    branches: int = 0,
    mode: Mode = "kraft",
    first_seeds: Sequence[int] = (0,),
    most_runs: int | None = None,
    shrinks: bool = True,
    workload_kind: str = "",
    kafka_version: str | None = None,
    make_pool: MakePool = Pool,
) -> Iterator[BugSearchResult]:
    """Search for each bug in turn, and yield its result. Ctrl-C ends all searches.

    budget_seconds: the wall-clock limit of each search.
    searching, shrinking: progress callbacks.
    branches: how many each seed tries.
    mode: the mode for bugs that exist in every mode.
    most_runs: the maximum number of runs of each search.
    workload_kind: instead of the one that the bug needs.
    kafka_version: the release that the cluster behaves as, apart from the bug.
    """
    for bug in bugs:
        spec = RunSpec(
            seed=0,
            mode=mode if bug.mode == "any" else bug.mode,
            bugs=(bug.bug_id,),
            draws_cluster=True,  # each seed chooses its own cluster
            draw_from=",".join((ALL, *bug.faults)),  # as --faults
            workload_kind=workload_kind or bug.workload,
        ).with_release(kafka_version)
        searches: list[Campaign] = []
        config = CampaignConfig(
            SimulatedSeeds(spec, branches),
            0,
            most_runs or _MAX_SEEDS,
            jobs,
            store,
            until_failure=True,
            sought=bug.rules,
        )
        config = replace(config, search_only=True, time_limit_s=budget_seconds)
        for first in first_seeds:
            searches.append(run_campaign(replace(config, first=first), searching(bug), make_pool=make_pool))
            if searches[-1].interrupted:
                break
        ranked = sorted(searches, key=lambda search: _runs_to_find(search) or math.inf)
        campaign = searches[-1] if searches[-1].interrupted else ranked[(len(ranked) - 1) // 2]
        left_seconds = max(1.0, budget_seconds - (campaign.ended - campaign.started))
        results = _result_of(bug, campaign, left_seconds, shrinking if shrinks else None)
        # `stopped` is "interrupted" after Ctrl-C. Any other text is that of an error, which the user must see.
        errors = [search.stopped for search in searches if search.interrupted and search.stopped != "interrupted"]
        unstored = dict.fromkeys(
            (*results.unstored, *filter(None, errors), *(line for search in searches for line in search.unstored))
        )
        yield replace(results, unstored=tuple(unstored), searches=tuple(map(_runs_to_find, searches)))
        if results.interrupted:
            return


def _runs_to_find(campaign: Campaign) -> int | None:
    found = campaign.found()
    return found[0].seed - campaign.config.first + 1 if found else None


def _result_of(
    bug: KnownBug, campaign: Campaign, left_seconds: float, shrinking: Callable[[Shrinker], None] | None
) -> BugSearchResult:
    """Return the result of one search. Its failure is shrunk first, unless the callback `shrinking` is None."""
    mode = campaign.config.spec.mode
    runs = _runs_to_find(campaign)
    cpu_seconds = campaign.cpu_seconds
    if runs is None:
        return BugSearchResult(
            bug=bug,
            mode=mode,
            runs=campaign.done,
            cpu_seconds=cpu_seconds,
            rule=None,
            shrunk=None,
            interrupted=campaign.interrupted,
            unstored=tuple(campaign.unstored),
        )
    rule = campaign.sought_rules(campaign.found()[0])[0]
    shrunk, interrupted = None, campaign.interrupted
    if shrinking is not None and not interrupted:
        shrunk = shrink_failures(campaign, left_seconds, shrinking, campaign.config.jobs).get(rule)
        interrupted = shrunk is None or shrunk.interrupted
    unstored = [*campaign.unstored, *([shrunk.unstored] if shrunk is not None and shrunk.unstored else [])]
    stored = (shrunk and shrunk.result.run_directory) or campaign.found()[0].run_directory
    directory = None if stored is None else str(stored)
    return BugSearchResult(
        bug=bug,
        mode=mode,
        runs=runs,
        cpu_seconds=cpu_seconds,
        rule=rule,
        shrunk=shrunk,
        interrupted=interrupted,
        unstored=tuple(unstored),
        run_directory=directory,
    )


def medians(results: Sequence[BugSearchResult]) -> dict[str, float | None] | None:
    """Return the medians of runs, CPU time and shrunk size over the bugs that were found; None if none was found."""
    found = [result for result in results if result.rule is not None]
    sizes = [result.shrunk.after for result in found if result.shrunk is not None]
    figures: dict[str, list[float]] = {
        "runs": [result.runs for result in found],
        "cpu_seconds": [round(result.cpu_seconds, 3) for result in found],
        "faults": [size.faults for size in sizes],
        "operations": [size.operations for size in sizes],
    }
    return {name: median(values) if values else None for name, values in figures.items()} if found else None
