"""Measures what it costs to observe whole Kafka's messages and files, and to check them.

    python -m benchmarks.whole_kafka_evidence [--seeds N] [--mode kraft|zk] [--release VERSION]

Both variants perform the same runs in one JVM each: the default load, and 30 s with the faults below. The CPU time
covers Python and the JVM. It needs JDK 25 and Maven.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from fencepost.harness.engines.kafka.jvms import close_kept_jvm
from fencepost.harness.engines.kafka.run import KafkaRun
from fencepost.harness.results.runs.replay import stored_spec
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.vocabulary import FinalOffsets

#: None waits for a point, which only an observed run has.
_FAULTS = (
    "kill broker 1 at 5s for 3s",
    "isolate active-controller at 11s for 5s",
    "pause broker 2 at 18s for 5s",
    "shutdown broker 3 at 25s for 3s",
)


def _first_run(mode: str, release: str, store: Path) -> RunSpec:
    options = ["--virtual-time", "--json", "--mode", mode, "--kafka-version", release, "--duration", "30s"]
    command = [sys.executable, "-m", "fencepost", "real", "kafka", *options, "--store", str(store)]
    done = subprocess.run([*command, *(f"--fault={fault}" for fault in _FAULTS)], stdout=subprocess.PIPE, check=True)
    return stored_spec(Path(json.loads(done.stdout)["run_directory"]))


def _cpu_s(first: RunSpec, seeds: int, has_evidence: bool) -> float:
    """Return the CPU time of one seed."""
    before_s = sum(os.times()[:4])
    for seed in range(1, seeds + 1):
        spec = replace(first, seed=seed)
        result = KafkaRun(spec, spec, is_one_of_many=True, has_evidence=has_evidence).concluded()
        if not any(isinstance(event, FinalOffsets) for event in result.events):
            sys.exit(f"seed {seed} has ended early, so its cost cannot be compared")
    close_kept_jvm()
    return (sum(os.times()[:4]) - before_s) / seeds


def main(arguments: Sequence[str] | None = None) -> None:
    """Print both costs and their ratio."""
    parser = argparse.ArgumentParser(description="Measure the cost of whole Kafka's evidence.")
    parser.add_argument("--seeds", type=int, default=3)
    parser.add_argument("--mode", choices=("kraft", "zk"), default="kraft")
    parser.add_argument("--release", default="4.2.0")
    options = parser.parse_args(arguments)
    with tempfile.TemporaryDirectory(prefix="fencepost-benchmark-") as store:
        first = _first_run(options.mode, options.release, Path(store))
        without_s, with_s = (_cpu_s(first, options.seeds, observed) for observed in (False, True))
    print(f"CPU for each seed: {with_s:.1f} s with evidence, {without_s:.1f} s without, ratio {with_s / without_s:.2f}")


if __name__ == "__main__":
    main()
