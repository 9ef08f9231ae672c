"""Measures the median of five searches for one known bug.

    python benchmarks/bug_search.py ID MOST_RUNS MOST_CPU_SECONDS

Prints one JSON object, or `null` if the installed version does not have the bug. The runs are those of `fencepost bugs
hunt`, and each search has its own process. The searches advance in lockstep, so the third one to find the bug is the
median, and the two slowest do not have to finish.
"""

import json
import multiprocessing
import sys
import tempfile
from concurrent.futures import ProcessPoolExecutor
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from typing import Any

from fencepost.harness.search.results import CampaignConfig
from fencepost.harness.search.seed import simulate_seed
from fencepost.harness.search.simulated_seeds import SimulatedSeeds
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.bugs.catalogue import all_bugs
from fencepost.model.bugs.registry import KnownBug

FIRST_SEEDS = (0, 10_000, 20_000, 30_000, 40_000)


def median_search(bug: KnownBug, most_runs: int, most_cpu_seconds: float) -> dict[str, Any]:
    """Return the median search's mode, rule, runs and cpu_seconds. At a limit, rule is None and both are minima."""
    with ExitStack() as stack:
        order = _order(bug, Path(stack.enter_context(tempfile.TemporaryDirectory())))
        context = multiprocessing.get_context("spawn")
        workers = {first: stack.enter_context(ProcessPoolExecutor(1, context)) for first in FIRST_SEEDS}
        searching_seconds = dict.fromkeys(FIRST_SEEDS, 0.0)
        runs = 0
        while runs < most_runs and min(searching_seconds.values()) < most_cpu_seconds:
            runs += 1
            for first in list(searching_seconds):
                outcome = workers[first].submit(simulate_seed, order, first + runs - 1).result()
                searching_seconds[first] += outcome.cpu_seconds
                if rules := [violation.rule for violation in outcome.violations if violation.rule in bug.rules]:
                    cpu_seconds = searching_seconds.pop(first)
                    if len(searching_seconds) == len(FIRST_SEEDS) // 2:
                        return {"mode": order.spec.mode, "rule": rules[0], "runs": runs, "cpu_seconds": cpu_seconds}
        return {"mode": order.spec.mode, "rule": None, "runs": runs, "cpu_seconds": min(searching_seconds.values())}


def _order(bug: KnownBug, store: Path) -> CampaignConfig:
    spec = RunSpec(seed=0, mode="kraft" if bug.mode == "any" else bug.mode, bugs=(bug.bug_id,))
    spec = replace(spec, draws_cluster=True, draw_from=",".join(("all", *bug.faults)))
    return CampaignConfig(SimulatedSeeds(spec), 0, 1, 1, store, sought=bug.rules, search_only=True)


if __name__ == "__main__":
    sought = all_bugs().get(sys.argv[1])
    print(json.dumps(sought and median_search(sought, int(sys.argv[2]), float(sys.argv[3]))))
