"""Measures a campaign on Dask: its throughput beside the local pool, and how many results the client can take.

    python -m benchmarks.dask_campaign [SEEDS [RESULTS]]

Throughput is measured from the first result on, with a worker on each core. For the second figure a trivial task
returns a real run's outcome. The scheduler and the workers are other processes, so the client's CPU time is its own.
The exit code is 1 if the ratio is below 0.85, or if the client cannot serve 500 cores.
"""

import sys
import tempfile
import time
from dataclasses import replace
from functools import cache
from pathlib import Path

from distributed import SubprocessCluster

from fencepost.harness.runs.fingerprint import code_version
from fencepost.harness.runtime.dask_cluster import LOCAL, DaskCluster
from fencepost.harness.runtime.pool import MakePool, Pool
from fencepost.harness.search.campaign import Item, available_cpus, run_campaign, run_seed
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import Campaign, CampaignConfig
from fencepost.harness.simulation.spec import RunSpec

TARGET_RATIO, TARGET_CORES = 0.85, 500
_SPEC = RunSpec(seed=0, draws_cluster=True)


@cache
def _real_outcome(is_guided: bool) -> SeedOutcome:
    return run_seed((CampaignConfig(_SPEC, 0, 1, 1, Path(), guided=is_guided, is_remote=True), 0, ()))


def trivial_seed(item: Item) -> SeedOutcome:
    """Return an outcome of the real size at no cost. A guided one has a few states that are new."""
    config, seed, _ = item
    outcome = _real_outcome(config.guided)
    return replace(outcome, seed=seed, states=(*outcome.states, f"state {seed // 4}") if config.guided else ())


def measure(config: CampaignConfig, make_pool: MakePool) -> tuple[Campaign, float, float]:
    """Return the campaign, and its results per second and per CPU-second of this process, after the first."""
    clocks: list[tuple[float, float]] = []

    def note(_: Campaign) -> None:
        clocks[1:] = [(time.monotonic(), time.process_time())]

    campaign = run_campaign(config, note, make_pool=make_pool)
    assert campaign.done == config.seeds, campaign.stopped
    wall_s, cpu_s = (last - first for first, last in zip(*clocks, strict=True))
    return campaign, (campaign.done - 1) / wall_s, (campaign.done - 1) / cpu_s


def main(seeds: int = 120, results: int = 10_000) -> bool:
    """Print the figures, and return whether they meet the targets."""
    from benchmarks.dask_campaign import trivial_seed  # workers cannot import `__main__`

    with tempfile.TemporaryDirectory() as store:
        config = CampaignConfig(_SPEC, 0, seeds, available_cpus(), Path(store))
        local, local_rate, _ = measure(config, Pool)
        with DaskCluster.connect(LOCAL, config.jobs, code_version, print) as cluster:
            remote, dask_rate, _ = measure(config, cluster.pool)
        assert remote.digest == local.digest
        run_s = local.cpu_seconds / seeds
        print(f"{seeds} seeds on {config.jobs} cores: local pool {local_rate:.2f}/s, Dask {dask_rate:.2f}/s, ratio "
              f"{dask_rate / local_rate:.2f} (target {TARGET_RATIO}); a run takes {run_s:.2f} CPU-seconds", flush=True)
        cores = []
        with SubprocessCluster(
            host="127.0.0.1", dashboard_address="127.0.0.1:0", n_workers=1, threads_per_worker=1
        ) as processes, DaskCluster.connect(processes.scheduler_address, 1, code_version, print) as cluster:
            cluster.count_workers = lambda: None  # type: ignore[method-assign]
            cluster.threads = TARGET_CORES  # as many outstanding tasks as on such a cluster
            for name, is_guided in (("plain", False), ("guided", True)):
                trivial = replace(config, seeds=results, guided=is_guided)
                _, rate, client_rate = measure(trivial, lambda jobs, _: cluster.pool(jobs, trivial_seed))
                cores.append(client_rate * run_s)
                print(f"{results} trivial tasks, {name}: the client takes {client_rate:,.0f} results a CPU-second, "
                      f"enough for {cores[-1]:,.0f} cores; with scheduler and worker on this machine {rate:,.0f}/s")
    return dask_rate / local_rate >= TARGET_RATIO and cores[0] >= TARGET_CORES


if __name__ == "__main__":
    sys.exit(not main(*map(int, sys.argv[1:])))
