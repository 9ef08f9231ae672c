"""Measures what whole Kafka costs, beside another installation of Fencepost.

    python -m benchmarks.whole_kafka [--seeds N] [--seed FIRST] [--release VERSION] [--other FENCEPOST] [--store DIR]

The first verdict and the replay are those of the schedule of KAFKA-20734. One default campaign with one job follows,
as a gate with `--accept known`.
The CPU time covers all processes: their start, the checkers, the reports, and the runs that are repeated in a fresh
JVM. The two installations run at the same time, so that both meet the same load of the machine.

It needs Linux, JDK 25 and Maven. `benchmarks.kafka_mistakes` counts the planted mistakes that seeds find.
"""

import argparse
import ctypes
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from concurrent.futures import ProcessPoolExecutor
from contextlib import suppress
from itertools import repeat
from pathlib import Path
from typing import NamedTuple

_PR_SET_CHILD_SUBREAPER = 36
_OWN = (sys.executable, "-m", "fencepost")
_FLAW = "KAFKA-20734"


class Costs(NamedTuple):
    """What one installation has achieved. Times are CPU time. whole_run_s: with the experiments and the report."""

    first_verdict_s: float
    whole_run_s: float
    replay_s: float
    seed_s: float
    faults_per_minute: float
    flaws: int


class Measured(NamedTuple):
    """A command's output, and its CPU time until the first line of that and until its end."""

    output: str
    first_line_s: float
    whole_s: float


def _cpu_of_tree_s(process: Path) -> float:
    """Return the CPU time of a process in /proc and of its descendants, living or ended."""
    ticks = process.joinpath("stat").read_text().rpartition(")")[2].split()[11:15]
    children = [child for file in process.glob("task/*/children") for child in file.read_text().split()]
    own_s = sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")
    return own_s + sum(_cpu_of_tree_s(process.with_name(child)) for child in children)


def _measured(*words: str) -> Measured:
    """Run a command, and wait for every process that it has started. Exits if it prints nothing."""
    before_s = sum(os.times()[2:4])
    with subprocess.Popen(words, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        if not (first_line := process.stdout.readline()):
            sys.exit(f"{' '.join(words)} has failed")
        first_line_s = _cpu_of_tree_s(Path(f"/proc/{process.pid}"))
        output = first_line + process.stdout.read()
    with suppress(ChildProcessError):
        while True:
            os.wait()
    return Measured(output, first_line_s, sum(os.times()[2:4]) - before_s)


def _costs(fencepost: Sequence[str], store: Path, options: argparse.Namespace) -> Costs:
    ctypes.CDLL(None).prctl(_PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)  # a process that outlives its parent counts too
    engine = ("--real-kafka", "--kafka-version", options.release)
    for name in ("first", "schedule"):  # the first fills the caches, so that no figure pays for that
        run = _measured(*fencepost, "run", *engine, "--schedule", _FLAW, "--store", str(store / name))
    (stored,) = {file.parent.resolve() for file in store.glob("schedule/*/spec.json")}
    replay = _measured(*fencepost, "replay", str(stored))
    limits: tuple[str, ...] = ("--seed", str(options.seed), "--runs", str(options.seeds), "--jobs", "1", "--no-shrink")
    limits += ("--accept", "known")
    campaign = _measured(*fencepost, "campaign", *engine, *limits, "--store", str(store / "campaign"), "--json")
    store.joinpath("campaign.json").write_text(campaign.output, encoding="utf-8")
    result = json.loads(campaign.output)
    faults_per_minute = 60 * sum(result["coverage"]["faults"].values()) / campaign.whole_s
    flaws = {flaw["id"] for group in result.get("flaws", ()) for flaw in group["flaws"]}
    seed_s = campaign.whole_s / result["done"]
    return Costs(run.first_line_s, run.whole_s, replay.whole_s, seed_s, faults_per_minute, len(flaws))


def main(arguments: Sequence[str] | None = None) -> None:
    """Print a line for each installation, and the ratios of their figures."""
    parser = argparse.ArgumentParser(description="Measure the cost of whole Kafka in virtual time.")
    parser.add_argument("--seeds", type=int, default=30, help="of each campaign")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--release", default="4.4.0")
    parser.add_argument("--other", metavar="FENCEPOST", help="the command of another installation")
    parser.add_argument("--store", metavar="DIR", help="keeps the failures")
    options = parser.parse_args(arguments)
    installations = {**({"other": (options.other,)} if options.other else {}), "this": _OWN}
    with (
        tempfile.TemporaryDirectory(prefix="fencepost-benchmark-") as folder,
        ProcessPoolExecutor(len(installations), max_tasks_per_child=1) as pool,
    ):
        stores = [Path(tempfile.mkdtemp(prefix=name, dir=options.store or folder)) for name in installations]
        rows = list(pool.map(_costs, installations.values(), stores, repeat(options)))
    print(f"{'':<6}", *(f"{name:>18}" for name in Costs._fields))
    for name, row in zip(installations, rows, strict=True):
        print(f"{name:<6}", *(f"{figure:18.1f}" for figure in row))
    if options.other:
        print("ratio ", *(f"{own / other:18.2f}" if other else f"{'':18}" for other, own in zip(*rows, strict=True)))


if __name__ == "__main__":
    main()
