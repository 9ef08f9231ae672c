"""Measures whole runs: the cluster, its clients, the faults, the history and the checkers.

    python -m benchmarks.simulation [--first SEED] [--seeds 24]

The unit is one event of a bare simulation loop, timed in this process before and after each run. So the figure is a
ratio, which depends much less on the machine than CPU time does. Other load on the machine still raises it.
"""

import argparse
import random
import resource
import statistics
import time
from collections.abc import Callable, Sequence
from heapq import heappop, heappush

from fencepost.harness.judging.run import run
from fencepost.harness.spec.run_spec import RunSpec

_PENDING_EVENTS = 1_000


def bare_events_per_cpu_s(events: int = 100_000) -> float:
    """Return the speed of a heap of callbacks, each of which schedules the next. It uses no code of Fencepost."""
    heap: list[tuple[float, int, Callable[[float], None]]] = []
    delay, number = random.Random(1).random, 0

    def step(now: float) -> None:
        nonlocal number
        number += 1
        heappush(heap, (now + delay(), number, step))

    for _ in range(_PENDING_EVENTS):
        step(0.0)
    began = time.process_time()
    for _ in range(events):
        now, _, callback = heappop(heap)
        callback(now)
    return events / (time.process_time() - began)


def cost_of(spec: RunSpec) -> tuple[float, float]:
    """Return the cost of a run with its checkers, in CPU-seconds and in bare events.

    Raises AssertionError if the run is not valid.
    """
    speed = bare_events_per_cpu_s()
    began = time.process_time()
    verdict = run(spec).verdict
    cpu_s = time.process_time() - began
    assert verdict == "valid", f"seed {spec.seed} is {verdict}"
    return cpu_s, cpu_s * (speed + bare_events_per_cpu_s()) / 2


def main(arguments: Sequence[str] | None = None) -> None:
    """Print the cost of default seeds in each mode, and of long runs with Kafka's own timeouts."""
    parser = argparse.ArgumentParser(description="Measure the cost of a run in events of a bare simulation loop.")
    parser.add_argument("--first", type=int, default=0, help="the first seed")
    parser.add_argument("--seeds", type=int, default=24, help="the number of seeds in each mode")
    options = parser.parse_args(arguments)
    if options.seeds < 1:
        parser.error("--seeds must be at least 1")
    seeds = range(options.first, options.first + options.seeds)
    run(RunSpec(seed=0, duration_us=1_000_000))
    # Kafka's defaults keep only one replica. A power loss could lose its records, and the run would not be valid.
    copies = {"default.replication.factor": "3", "min.insync.replicas": "2"}
    for name, specs in (
        ("default seed, kraft", [RunSpec(seed=seed) for seed in seeds]),
        ("default seed, zk", [RunSpec(seed=seed, mode="zk") for seed in seeds]),
        (
            "kafka-defaults, 120 s",
            [
                RunSpec(seed=seed, profile="kafka-defaults", duration_us=120_000_000, properties=copies)
                for seed in seeds[:2]
            ],
        ),
    ):
        cpu_s, events = zip(*map(cost_of, specs), strict=True)
        print(
            f"{name:<22} {statistics.median(events) / 1e6:5.2f} million bare events "
            f"(median of {len(specs)}, mean {statistics.mean(events) / 1e6:.2f}), {statistics.mean(cpu_s):.2f} CPU-s"
        )
    peak_mib = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024
    print(f"peak memory            {peak_mib:5.0f} MiB")


if __name__ == "__main__":
    main()
