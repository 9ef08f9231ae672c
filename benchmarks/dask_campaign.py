"""Measures a campaign on Dask: its throughput beside the local pool, and how many results the client can take.

    python -m benchmarks.dask_campaign [SEEDS [RESULTS]]

Throughput is measured from the first result on, with a worker on each core. For the second figure a trivial task
returns a real run's outcome. The scheduler and the workers are other processes, so the client's CPU time is its own.
It includes the journal and the summary.
The exit code is 1 if the ratio is below 0.85, or if the client cannot serve 500 cores.
"""

import json
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import replace
from functools import cache
from pathlib import Path

from fencepost.harness.results.runs.fingerprint import code_version
from fencepost.harness.runtime.dask_cluster import LOCAL, DaskCluster
from fencepost.harness.runtime.pool import MakePool, Pool, available_cpus
from fencepost.harness.search.campaign import run_campaign
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import Campaign, CampaignConfig
from fencepost.harness.search.seed import simulate_seed
from fencepost.harness.search.simulated_seeds import SimulatedSeeds, for_parent
from fencepost.harness.search.worker import Task
from fencepost.harness.spec.run_spec import RunSpec

TARGET_RATIO, TARGET_CORES = 0.85, 500
_SPEC = RunSpec(seed=0, draws_cluster=True)


@cache
def _real_outcome() -> SeedOutcome:
    return simulate_seed(CampaignConfig(SimulatedSeeds(_SPEC), 0, 1, 1, Path(), is_remote=True), 0)


def trivial_seed(item: Task) -> SeedOutcome:
    """Return an outcome of the real size at no cost."""
    return for_parent(item.case.perform.config, replace(_real_outcome(), seed=item.number))


def measure(config: CampaignConfig, make_pool: MakePool) -> tuple[Campaign, float]:
    """Return the campaign, and its results per second after the first."""
    clocks: list[float] = []

    def note(_: Campaign) -> None:
        clocks[1:] = [time.monotonic()]

    campaign = run_campaign(config, note, make_pool=make_pool)
    assert campaign.done == config.seeds, campaign.stopped
    return campaign, (campaign.done - 1) / (clocks[-1] - clocks[0] or 1)


@contextmanager
def _separate_cluster(directory: Path) -> Iterator[str]:
    """Start a silent scheduler and one worker on loopback, and yield the address."""
    announced = directory / "scheduler.json"
    with ExitStack() as stack:
        for role, options in (("worker", ["--nthreads", "1", "--no-nanny"]), ("scheduler", ["--port", "0"])):
            process = stack.enter_context(
                subprocess.Popen(
                    [
                        sys.executable,
                        "-m",
                        f"distributed.cli.dask_{role}",
                        "--host",
                        "127.0.0.1",
                        "--no-dashboard",
                        "--dashboard-address",
                        "127.0.0.1:0",
                        "--scheduler-file",
                        str(announced),
                        *options,
                    ],
                    stderr=subprocess.DEVNULL,
                )
            )
            stack.callback(process.kill)
        address = None
        while address is None:
            assert process.poll() is None, "the scheduler has ended"
            time.sleep(0.1)
            with suppress(OSError, ValueError):
                address = json.loads(announced.read_text())["address"]
        yield address


def main(seeds: int = 120, results: int = 10_000) -> bool:
    """Print the figures, and return whether they meet the targets."""
    from benchmarks.dask_campaign import trivial_seed  # workers cannot import `__main__`

    with tempfile.TemporaryDirectory() as store:
        config = CampaignConfig(SimulatedSeeds(_SPEC), 0, seeds, available_cpus(), Path(store))
        local, local_rate = measure(config, Pool)
        with DaskCluster.connect(LOCAL, config.jobs, code_version, print) as cluster:
            remote, dask_rate = measure(config, cluster.pool)
        assert remote.digest == local.digest
        run_s = local.cpu_seconds / seeds
        print(
            f"{seeds} seeds on {config.jobs} cores: local pool {local_rate:.2f}/s, Dask {dask_rate:.2f}/s, ratio "
            f"{dask_rate / local_rate:.2f} (target {TARGET_RATIO}); a run takes {run_s:.2f} CPU-seconds",
            flush=True,
        )
        with (
            _separate_cluster(Path(store)) as address,
            DaskCluster.connect(address, 1, code_version, lambda _: None) as cluster,
        ):
            cluster.count_workers = lambda: None  # type: ignore[method-assign]
            cluster.threads = TARGET_CORES  # as many outstanding tasks as on such a cluster
            for number in (50, results):  # the first makes the real outcome, and Dask's pool measures its tasks
                started_s = time.process_time()
                measure(replace(config, seeds=number), lambda jobs, _: cluster.pool(jobs, trivial_seed))
            client_rate = results / (time.process_time() - started_s)
            cores = client_rate * run_s
            print(
                f"{results} trivial tasks: the client takes {client_rate:,.0f} results a CPU-second, "
                f"enough for {cores:,.0f} cores",
                flush=True,
            )
    return dask_rate / local_rate >= TARGET_RATIO and cores >= TARGET_CORES


if __name__ == "__main__":
    sys.exit(not main(*map(int, sys.argv[1:])))
