"""Runs default seeds that are selected so that every two opt-in features meet in many of them.

    python -m benchmarks.feature_pairs [--each N] [--first SEED] [--jobs N] [--store PATH] [MODE ...]

Two rare features meet in fewer than one seed in 150. This looks at the specs of many seeds, without running them, and
prefers those that have the most pairs. It names each seed that is not valid, and then exits with 1.
"""

import argparse
import heapq
import random
import sys
from collections import Counter
from collections.abc import Mapping
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from itertools import combinations
from pathlib import Path

from fencepost.harness.search.results import CampaignConfig
from fencepost.harness.search.seed import simulate_seed
from fencepost.harness.search.simulated_seeds import SimulatedSeeds
from fencepost.harness.spec.features import Feature, features_of, kinds_of_features
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.modes import MODES, Mode

Pair = frozenset[Feature]

#: Enough for more than a hundred seeds with the rarest pair.
_CANDIDATES = 30_000


def pairs_of(mode: Mode, seed: int) -> set[Pair]:
    """Return the pairs of features that have an effect in a default seed."""
    features = set(features_of(mode, seed))
    if Feature.TRANSACTIONS in features:
        features.discard(Feature.OFFSETS_IN_ZOOKEEPER)  # the old consumer has no transactions
    if Feature.FRAGILE_SETTINGS in features:  # it allows no opt-in faults
        features -= {one for one in features if kinds_of_features(mode, [one])} - {Feature.TIERED_STORAGE}
    return set(map(frozenset, combinations(features, 2)))


def select(candidates: Mapping[int, set[Pair]], each: int) -> list[int]:
    """Return few seeds, among which each pair occurs `each` times, or as often as among the candidates."""
    counts, selected = Counter[Pair](), []
    queue = sorted((-len(pairs), seed) for seed, pairs in candidates.items())
    while queue:
        known, seed = heapq.heappop(queue)
        needed = sum(counts[pair] < each for pair in candidates[seed])
        # A seed can only become less useful. So one that is as useful as when it was queued is the best.
        if needed and needed == -known:
            selected.append(seed)
            counts.update(candidates[seed])
        elif needed:
            heapq.heappush(queue, (-needed, seed))
    return sorted(selected)


def _run(mode: Mode, options: argparse.Namespace) -> bool:
    """Print the seeds that fail and the totals. Return whether all were valid, and each pair had its seeds."""
    candidates = {seed: pairs_of(mode, seed) for seed in range(options.first, options.first + _CANDIDATES)}
    seeds, valid = select(candidates, options.each), 0
    counts = Counter(pair for seed in seeds for pair in candidates[seed])
    print(f"{mode}: {len(seeds)} seeds for {len(counts)} pairs, at least {min(counts.values())} for each", flush=True)
    config = CampaignConfig(SimulatedSeeds(RunSpec(0, mode, draws_cluster=True)), options.first, 0, 1, options.store)
    with ProcessPoolExecutor(options.jobs) as pool:
        for outcome in pool.map(partial(simulate_seed, config), seeds):
            valid += outcome.verdict == "valid"
            if outcome.verdict != "valid":
                why = outcome.violations[0].rule if outcome.violations else outcome.reason
                print(f"  {outcome.name} is {outcome.verdict}: {why} ({outcome.run_directory})", flush=True)
    print(f"{mode}: {valid} of {len(seeds)} are valid", flush=True)
    return valid == len(seeds) and min(counts.values()) >= options.each


def main() -> int:
    """Run each mode, and return the exit code."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("modes", nargs="*", metavar="MODE", help="default: all")
    parser.add_argument("--each", type=int, default=20, help="the number of seeds for each pair (default: 20)")
    parser.add_argument("--first", type=int, default=random.randrange(10**6, 10**9), help="default: a random seed")
    parser.add_argument("--jobs", type=int, default=1)
    parser.add_argument("--store", type=Path, default=Path("store"), help="for the failing runs (default: store)")
    options = parser.parse_args()
    if min(options.each, options.jobs) <= 0 or not set(options.modes) <= set(MODES):
        parser.error(f"--each and --jobs must be above 0, and the modes are {', '.join(MODES)}")
    results = [_run(mode, options) for mode in options.modes or MODES]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
