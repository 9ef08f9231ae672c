"""Measures what a seed of a campaign costs on the model, on whole Kafka in virtual time, and on servers in real time.

    python -m benchmarks.whole_kafka [--seeds N] [--real-seeds N] [--seed FIRST] [--release VERSION]

Each variant is one campaign with one job, 60 s of faults for each seed, and its default load. The CPU time covers all
its processes: their start, the recovery, the checkers, and the passes that are repeated. It needs Linux, JDK 25 and
Maven, and the extra `real`.
"""

import argparse
import ctypes
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Sequence
from contextlib import suppress

from fencepost.harness.engines.kafka.jvms import with_programs
from fencepost.harness.java.distributions import kafka_class_path

_PR_SET_CHILD_SUBREAPER = 36


def _campaign(arguments: Sequence[str], seeds: int) -> tuple[float, float, str]:
    """Return the CPU time and the wall-clock time of one seed in seconds, and the campaign's verdict."""
    cpu_s, wall_s = sum(os.times()[2:4]), time.monotonic()
    store = tempfile.mkdtemp(prefix="fencepost-benchmark-")
    common = ["--runs", str(seeds), "--jobs", "1", "--duration", "60s", "--no-shrink", "--json", "--store", store]
    done = subprocess.run([sys.executable, "-m", "fencepost", *arguments, *common], capture_output=True, text=True)
    with suppress(ChildProcessError):
        while True:
            os.wait()
    verdict = json.loads(done.stdout)["verdict"] if done.stdout else done.stderr.strip()
    if done.returncode == 0:
        shutil.rmtree(store)
    else:  # a run in real time cannot be repeated
        verdict += f", stored in {store}"
    return (sum(os.times()[2:4]) - cpu_s) / seeds, (time.monotonic() - wall_s) / seeds, verdict


def main(arguments: Sequence[str] | None = None) -> None:
    """Print a line for each variant."""
    parser = argparse.ArgumentParser(description="Measure the cost of whole Kafka in virtual time.")
    parser.add_argument("--seeds", type=int, default=10)
    parser.add_argument("--real-seeds", type=int, default=2)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--release", default="4.2.0")
    options = parser.parse_args(arguments)
    with_programs(kafka_class_path(version=options.release))  # so that no variant pays for a download or a compilation
    ctypes.CDLL(None).prctl(_PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)  # a process that outlives its parent counts too
    seed, real = ("--seed", str(options.seed)), ("real", "kafka", "--kafka-version", options.release)
    variants = {
        "real time": _campaign([*real, *seed], options.real_seeds),
        "virtual time": _campaign([*real, *seed, "--virtual-time"], options.seeds),
        "model": _campaign(["campaign", "--kafka-version", options.release, *seed], options.seeds),
    }
    print(f"{'For each seed':<14}{'CPU':>9}{'Wall':>9}{'Ratio':>7}  Verdict")
    for name, (cpu_s, wall_s, verdict) in variants.items():
        print(f"{name:<14}{cpu_s:7.1f} s{wall_s:7.1f} s{cpu_s / variants['real time'][0]:7.2f}  {verdict}")


if __name__ == "__main__":
    main()
