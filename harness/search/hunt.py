"""Hunting known bugs: how many seeds of the default campaign it takes to find each, and how small the failure becomes.

The campaign is the one that everybody runs: it does not look at which bug is on, but for kinds of fault that strike
only where they are named. It goes on, seed after seed, until a rule breaks that must catch the bug; then that failure
is shrunk. From several first seeds there are as many searches, and the median one counts (of two, the shorter).
"""

import math
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from statistics import median
from typing import Any

from fencepost.harness.search.campaign import Campaign, CampaignConfig, Progress, run_campaign
from fencepost.harness.search.shrinking import shrink_failures
from fencepost.harness.search.shrinking.shrinker import Shrinker, Shrunk
from fencepost.harness.simulation.spec import RunSpec
from fencepost.model.bugs.registry import KnownBug
from fencepost.nemesis.generators.selection import ALL

#: More seeds than any budget has time for.
_MAX_SEEDS = 1_000_000


@dataclass(frozen=True, slots=True)
class Hunted:
    """What became of one bug. rule, shrunk: None if no rule that must catch it broke in time.

    runs: the seeds that were run, up to the one that found it. cpu_seconds: of the workers, for these runs.
    interrupted: Ctrl-C ended the search for it, or the shrinking of what was found.
    unstored: what could not be stored and why, a line each.
    searches: the runs from each first seed, None where it was not found; all else is of the median search.
    """

    bug: KnownBug
    mode: str
    runs: int
    cpu_seconds: float
    rule: str | None
    shrunk: Shrunk | None
    interrupted: bool = False
    unstored: tuple[str, ...] = ()
    searches: tuple[int | None, ...] = ()

    def to_data(self) -> dict[str, Any]:
        """As plain data, for `--json`."""
        return {
            "bug": self.bug.bug_id, "mode": self.mode, "found": self.rule is not None, "rule": self.rule,
            "runs": self.runs, "cpu_seconds": round(self.cpu_seconds, 3), "interrupted": self.interrupted,
            "unstored": list(self.unstored), "searches": list(self.searches),
            "shrunk": None if self.shrunk is None else self.shrunk.to_data()}


def hunt(
    bugs: Sequence[KnownBug], jobs: int, store: Path, budget_seconds: float, searching: Callable[[KnownBug], Progress],
    shrinking: Callable[[Shrinker], None], *, guided: bool = False, mode: str = "kraft",
    first_seeds: Sequence[int] = (0,), most_runs: int | None = None, shrinks: bool = True,
) -> Iterator[Hunted]:
    """Hunt one bug after the other; gives what became of each as soon as it is known. Ctrl-C ends all of it.

    budget_seconds: wall-clock time for each search. searching, shrinking: told of every run. guided: as of campaigns.
    mode: in which the bugs of any mode are hunted. most_runs: of each search.
    """
    for bug in bugs:
        spec = RunSpec(seed=0, mode=mode if bug.mode == "any" else bug.mode, bugs=(bug.bug_id,),
                       draws_cluster=True, draw_from=",".join((ALL, *bug.faults)))
        searches: list[Campaign] = []
        for first in first_seeds:
            config = CampaignConfig(
                spec, first, most_runs or _MAX_SEEDS, jobs, store, True, sought=bug.rules, guided=guided,
                search_only=True)
            searches.append(run_campaign(config, searching(bug), deadline=time.monotonic() + budget_seconds))
            if searches[-1].interrupted:
                break
        ranked = sorted(searches, key=lambda search: _runs_to_find(search) or math.inf)
        campaign = searches[-1] if searches[-1].interrupted else ranked[(len(ranked) - 1) // 2]
        left_seconds = max(1.0, budget_seconds - (campaign.ended - campaign.started))
        hunted = _hunted(bug, campaign, left_seconds, shrinking if shrinks else None)
        unstored = dict.fromkeys((*hunted.unstored, *(line for search in searches for line in search.unstored)))
        yield replace(hunted, unstored=tuple(unstored), searches=tuple(map(_runs_to_find, searches)))
        if hunted.interrupted:
            return


def _runs_to_find(campaign: Campaign) -> int | None:
    found = campaign.found()
    return found[0].seed - campaign.config.first + 1 if found else None


def _hunted(
    bug: KnownBug, campaign: Campaign, left_seconds: float, shrinking: Callable[[Shrinker], None] | None
) -> Hunted:
    mode = campaign.config.spec.mode
    runs = _runs_to_find(campaign)
    cpu_seconds = sum(outcome.cpu_seconds for outcome in campaign.outcomes.values())
    if runs is None:
        return Hunted(bug, mode, len(campaign.outcomes), cpu_seconds, None, None, campaign.interrupted,
                      tuple(campaign.unstored))
    rule = campaign.sought_rules(campaign.found()[0])[0]
    shrunk, interrupted = None, campaign.interrupted
    if shrinking is not None and not interrupted:
        shrunk = shrink_failures(campaign, left_seconds, shrinking, campaign.config.jobs).get(rule)
        interrupted = shrunk is None or shrunk.interrupted
    unstored = [*campaign.unstored, *([shrunk.unstored] if shrunk is not None and shrunk.unstored else [])]
    return Hunted(bug, mode, runs, cpu_seconds, rule, shrunk, interrupted, tuple(unstored))


def medians(hunted: Sequence[Hunted]) -> dict[str, float | None] | None:
    """Over the bugs that were found: runs and CPU time, and the size of what was shrunk; None without any."""
    found = [one for one in hunted if one.rule is not None]
    sizes = [one.shrunk.after for one in found if one.shrunk is not None]
    figures: dict[str, list[float]] = {
        "runs": [one.runs for one in found], "cpu_seconds": [round(one.cpu_seconds, 3) for one in found],
        "faults": [size.faults for size in sizes], "operations": [size.operations for size in sizes]}
    return {name: median(values) if values else None for name, values in figures.items()} if found else None
