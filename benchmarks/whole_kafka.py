"""Measures what the search costs on whole Kafka, against the model in the same run.

    python -m benchmarks.whole_kafka [--minutes N] [--seed FIRST] [--release VERSION] [--other FENCEPOST] [--store DIR]

Whole Kafka gets one default campaign with one job. The model gets a tenth of the time, both repaired and as released.
A campaign's first failure is then shrunk, for at most as long. The first verdict and the replay are those of the
schedule of KAFKA-20734. `--other` is the `fencepost` command of another installation, whose whole Kafka is measured
too. The CPU time covers all processes: their start, the checkers, and the runs that are repeated in a fresh JVM. It
needs Linux, JDK 25 and Maven. `benchmarks.kafka_mistakes` counts the planted mistakes that seeds find.
"""

import argparse
import ctypes
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

_PR_SET_CHILD_SUBREAPER = 36
_OWN = (sys.executable, "-m", "fencepost")
_FLAW = "KAFKA-20734"


class Costs(NamedTuple):
    """What one engine has achieved. Times are CPU time. Without a failure, the last two are 0."""

    seeds: int
    cpu_minutes: float
    faults_per_minute: float
    flaws: int
    first_verdict_s: float
    replay_s: float
    shrink_s: float
    faults_left: int


def _measured(*words: str) -> tuple[dict[str, Any], float]:
    """Return a command's JSON and its CPU time in seconds. Exits if it prints none."""
    before_s = sum(os.times()[2:4])
    done = subprocess.run([*words, "--json"], capture_output=True, text=True)
    with suppress(ChildProcessError):
        while True:
            os.wait()
    if not done.stdout:
        sys.exit(f"{' '.join(words)}: {done.stderr.strip()}")
    return json.loads(done.stdout), sum(os.times()[2:4]) - before_s


def _costs(
    fencepost: Sequence[str], search: Sequence[str], run: Sequence[str], search_s: int, options: argparse.Namespace
) -> Costs:
    """search, run: the words of this engine's campaign, and of its single run."""
    with tempfile.TemporaryDirectory(prefix="fencepost-benchmark-") as folder:
        common = ("--kafka-version", options.release, "--store", tempfile.mkdtemp(dir=options.store or folder))
        limits = ("--seed", str(options.seed), "--time-limit", f"{search_s}s", "--jobs", "1", "--no-shrink")
        verdict, first_s = _measured(*fencepost, *run, *common, "--schedule", _FLAW)
        _, replay_s = _measured(*fencepost, "replay", verdict["run_directory"])
        campaign, used_s = _measured(*fencepost, *search, *common, *limits)
        shrink_s, faults_left = 0.0, 0
        if failure := next((one["run_directory"] for one in campaign["violations"] if one["run_directory"]), None):
            shrunk, shrink_s = _measured(*fencepost, "shrink", failure, "--jobs", "1", "--budget", f"{search_s}s")
            spec = json.loads(Path(shrunk["run_directory"], "spec.json").read_text())
            faults_left = len(spec.get("schedule", spec.get("faults")))  # the second is the name in 0.9.0
    faults = sum(campaign["coverage"]["faults"].values())
    flaws = {flaw["id"] for group in campaign.get("flaws", ()) for flaw in group["flaws"]}
    minutes = used_s / 60
    return Costs(campaign["done"], minutes, faults / minutes, len(flaws), first_s, replay_s, shrink_s, faults_left)


def main(arguments: Sequence[str] | None = None) -> None:
    """Print a line for each engine, with each figure's ratio to the model's."""
    parser = argparse.ArgumentParser(description="Measure the cost of whole Kafka in virtual time.")
    parser.add_argument("--minutes", type=int, default=20, help="of each campaign")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--release", default="4.4.0")
    parser.add_argument("--other", metavar="FENCEPOST")
    parser.add_argument("--store", metavar="DIR", help="keeps the failures")
    options = parser.parse_args(arguments)
    ctypes.CDLL(None).prctl(_PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)  # a process that outlives its parent counts too
    whole = ("real", "kafka", "--virtual-time")
    installations = {"whole Kafka": _OWN, **({"other": (options.other,)} if options.other else {})}
    for fencepost in installations.values():  # so that no figure pays for a download or a compilation
        with tempfile.TemporaryDirectory(prefix="fencepost-benchmark-") as folder:
            _measured(*fencepost, *whole, "--kafka-version", options.release, "--schedule", _FLAW, "--store", folder)
    model = _costs(_OWN, ("campaign",), ("run",), 6 * options.minutes, options)
    print(f"{'':<12}", *(f"{name:>20}" for name in Costs._fields))
    _print("model", model, model)
    released = _costs(_OWN, ("campaign", "--as-released"), ("run", "--as-released"), 6 * options.minutes, options)
    _print("as released", released, model)
    for name, words in installations.items():
        _print(name, _costs(words, whole, whole, 60 * options.minutes, options), model)


def _print(name: str, costs: Costs, model: Costs) -> None:
    pairs = zip(costs, model, strict=True)
    cells = (f"{own:.1f} ({own / usual:.2f}x)" if usual else f"{own:.1f}" for own, usual in pairs)
    print(f"{name:<12}", *(f"{cell:>20}" for cell in cells), flush=True)


if __name__ == "__main__":
    main()
