"""Measures whole runs: the cluster, its clients, the faults, the history and the checkers.

All figures are CPU time of this process, because wall-clock times vary on a shared machine.
"""

import resource
import time
from dataclasses import dataclass

from fencepost.harness.runs.run import RunResult, run
from fencepost.harness.simulation.spec import RunSpec


@dataclass(frozen=True, slots=True)
class Cost:
    """The total CPU time of some runs."""

    runs: int
    cpu_s: float

    @property
    def cpu_s_per_run(self) -> float:
        return self.cpu_s / self.runs


def cost_of(specs: list[RunSpec]) -> Cost:
    """Run the specs one after the other, with their checkers. Raises AssertionError if a run is not valid."""
    began = time.process_time()
    results: list[RunResult] = [run(spec) for spec in specs]
    cpu_s = time.process_time() - began
    for result in results:
        assert result.verdict == "valid", f"seed {result.spec.seed} is {result.verdict}"
    return Cost(len(results), cpu_s)


def main(bare_events_per_cpu_s: float, seeds: int = 10) -> None:
    """Print the costs. They are also given in kernel events, which makes them comparable between machines."""
    run(RunSpec(seed=0, duration_us=1_000_000))
    # Kafka's defaults keep only one replica. A power loss could lose its records, and the run would not be valid.
    copies = {"default.replication.factor": "3", "min.insync.replicas": "2"}
    for name, specs in (
        ("default seed, kraft", [RunSpec(seed=seed) for seed in range(seeds)]),
        ("default seed, zk", [RunSpec(seed=seed, mode="zk") for seed in range(seeds)]),
        ("kafka-defaults, 120 s", [
            RunSpec(seed=seed, profile="kafka-defaults", duration_us=120_000_000, properties=copies)
            for seed in range(2)]),
    ):
        cost = cost_of(specs)
        millions = cost.cpu_s_per_run * bare_events_per_cpu_s / 1e6
        print(f"{name:<26} {millions:12.2f} million events of the bare kernel   "
              f"{cost.cpu_s_per_run:.2f} CPU-seconds (mean of {cost.runs})")
    peak_mib = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024
    print(f"peak memory                {peak_mib:12.0f} MiB")
