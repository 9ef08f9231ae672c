"""Runs a campaign seed by seed in this process, so that a benchmark can stop it at a CPU time."""

import tempfile
from collections.abc import Iterator
from itertools import count
from pathlib import Path

from fencepost.harness.cli.options import DEFAULT_BRANCHES
from fencepost.harness.search.branching.rarity import Rarity, default_plain_seeds
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import UNLIMITED, CampaignConfig
from fencepost.harness.search.seed import simulate_seed
from fencepost.harness.search.simulated_seeds import SimulatedSeeds
from fencepost.harness.simulation.spec import RunSpec


def outcomes(spec: RunSpec, branches: int | None = None, sought: tuple[str, ...] = ()) -> Iterator[SeedOutcome]:
    """Yield the outcome of each seed from that of the spec on, without end. No run is kept.

    branches: as `--branches`; None as `--guide coverage`, which branches only unusual seeds.
    sought: a run stops at a violation of one of these rules; empty means any rule.
    """
    rarity = Rarity(spec.seed, default_plain_seeds(None) if branches is None else 0)
    branches = DEFAULT_BRANCHES if branches is None else branches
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
            outcome = simulate_seed(config, seed, rarity.guidance(seed), branches)
            rarity.add(outcome.states)
            yield outcome
