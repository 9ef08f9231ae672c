"""Runs a campaign seed by seed in this process, so that a benchmark can stop it at a CPU time."""

import tempfile
import time
from collections.abc import Iterator
from dataclasses import replace
from itertools import count
from pathlib import Path

from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import UNLIMITED, CampaignConfig
from fencepost.harness.search.seed import simulate_seed
from fencepost.harness.search.simulated_seeds import SimulatedSeeds
from fencepost.harness.search.sweep.subject import FailoverSweep
from fencepost.harness.spec.run_spec import RunSpec


def outcomes(spec: RunSpec, branches: int = 0, sought: tuple[str, ...] = ()) -> Iterator[SeedOutcome]:
    """Yield the outcome of each seed from that of the spec on, without end. No run is kept.

    branches: as `--branches`.
    sought: a run stops at a violation of one of these rules; empty means any rule.
    """
    with tempfile.TemporaryDirectory() as store:
        config = CampaignConfig(
            SimulatedSeeds(spec, branches=branches),
            spec.seed,
            UNLIMITED,
            1,
            Path(store),
            sought=sought,
            search_only=True,
        )
        for seed in count(spec.seed):
            yield simulate_seed(config, seed, branches)


def sweep_outcomes(spec: RunSpec, sought: tuple[str, ...] = ()) -> Iterator[SeedOutcome]:
    """Yield the outcome of each case of `campaign --sweep`, from the spec's seed on, without end.

    The first outcome of a sweep includes the CPU time of its tracing.
    """
    with tempfile.TemporaryDirectory() as store:
        for seed in count(spec.seed):
            began_s = time.process_time()
            sweep = FailoverSweep(replace(spec, seed=seed))
            tracing_s = time.process_time() - began_s
            config = CampaignConfig(sweep, seed, 0, 1, Path(store), sought=sought, search_only=True)
            for case in sweep.runnable(config):
                outcome = case.perform(config.store_policy)
                outcome.cpu_seconds, tracing_s = outcome.cpu_seconds + tracing_s, 0
                yield outcome
