"""Measures `exec --quick` for three services with default timeouts, and the whole sweep of a pipeline.

    python -m benchmarks.sweep [sink] [pipeline] [outbox] [sweep] [--jobs N] [--beside CHECKOUT]

The services are in `benchmarks/services`; they need PostgreSQL and Go. Each also runs in its careless version, until
that shows a failure. `sweep` is that of `examples/at_least_once`. The CPU time includes the application's processes and
its database. With `--beside`, another checkout with built extensions goes first, and the times are given as ratios too.
"""

import argparse
import contextlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

_ROOT = Path(__file__).parents[1]
_EXAMPLE = _ROOT / "examples" / "at_least_once"
_SERVICES = ("sink", "pipeline", "outbox")


class Measured(NamedTuple):
    """The texts of `--case` that choose the cases of a command again, and its times."""

    patterns: list[str]
    wall_s: float
    cpu_s: float


@contextlib.contextmanager
def started(
    source: Path, options: Sequence[str], checkout: Path = _ROOT, is_careless: bool = False
) -> Iterator[subprocess.Popen[str]]:
    """Start `fencepost exec` of a checkout in a built copy of a folder."""
    variables = os.environ | ({"CARELESS": "1"} if is_careless else {})
    variables["PYTHONPATH"] = str(checkout.resolve() / "src")
    variables["PATH"] = os.pathsep.join([str(Path(sys.executable).parent), os.environ["PATH"]])
    with tempfile.TemporaryDirectory() as folder:
        shutil.copytree(source, folder, dirs_exist_ok=True)
        if (source / "go.mod").exists():
            subprocess.run(["go", "build", "."], cwd=folder, check=True)
        words = [sys.executable, "-m", "fencepost", "exec", *options]
        stderr = subprocess.STDOUT if is_careless else None
        with subprocess.Popen(
            words, cwd=folder, env=variables, stdout=subprocess.PIPE, stderr=stderr, text=True
        ) as run:
            yield run


def measure(title: str, source: Path, options: Sequence[str], checkout: Path = _ROOT) -> Measured:
    """Run the command to its end, and print its times and what its cases have waited for."""
    with started(source, [*options, "--json"], checkout) as run:
        before = os.times()
        printed, _ = run.communicate()
        *cpu_s, wall_s = (now - then for now, then in zip(os.times(), before, strict=True))
    if not printed:
        sys.exit(f"{title}: the command gave no result")
    result = json.loads(printed)
    cases = result.get("cases", [])
    states = ", ".join(f"{number} {state}" for state, number in Counter(case["state"] for case in cases).most_common())
    print(f"{title}: {result['verdict'].upper()} ({states}) in {wall_s:.0f} s and {sum(cpu_s):.0f} CPU-s", flush=True)
    for reason, seconds in waiting_s(cases).most_common():
        print(f"  {seconds:4.0f} s of all cases together: {reason}")
    for case in sorted(cases, key=lambda case: -(case["elapsed_s"] or 0))[:3]:
        print(f"  {case['elapsed_s'] or 0:4.0f} s of {case['name']}")
    # Which rare requests a sweep provokes varies a little, so the cases of requests go by their columns.
    names = {case["column"] if case["row"][0].isupper() else f"{case['name']}*" for case in cases}
    return Measured(sorted(names), wall_s, sum(cpu_s))


def waiting_s(cases: Sequence[dict]) -> Counter[str]:
    """Return the time that the cases could not skip, by its reason. Older versions do not report that."""
    seconds = Counter[str]()
    for case in cases:
        if skipped := case.get("skip_waits"):
            seconds[skipped["reason"] or "short waits for servers and commands"] += skipped["real_rate_us"] / 1e6
        elif "skip_waits" in case:
            seconds["input, rebalances and sessions in real time"] += case["elapsed_s"] or 0
    return seconds


def time_careless(source: Path, options: Sequence[str]) -> None:
    """Print when the careless version shows its first failure."""
    with started(source, options, is_careless=True) as run:
        began_s = time.monotonic()
        shown = next((line for line in run.stdout if " has failed." in line), "no failure")
        print(f"  careless, after {time.monotonic() - began_s:.0f} s: {shown.partition('. ')[0].strip()}", flush=True)
        run.terminate()
        run.communicate()


def main(arguments: Sequence[str] | None = None) -> None:
    """Print a few lines for each command."""
    parser = argparse.ArgumentParser(description="Measure --quick and --sweep.")
    parser.add_argument("names", nargs="*", default=[*_SERVICES, "sweep"], help="some of %(default)s")
    parser.add_argument("--jobs", type=int, help="the number of runs at once; by default the command chooses")
    parser.add_argument("--beside", type=Path, metavar="CHECKOUT", help="another version to compare with")
    given = parser.parse_args(arguments)
    if given.beside is not None and not (given.beside / "src" / "fencepost").is_dir():
        parser.error(f"--beside {given.beside}: it is no checkout of Fencepost")
    if unknown := set(given.names) - {*_SERVICES, "sweep"}:
        parser.error(f"{min(unknown)}: there is no such service; choose among {', '.join(_SERVICES)} and sweep")
    for name in given.names:
        is_sweep = name == "sweep"
        source = _EXAMPLE if is_sweep else _ROOT / "benchmarks" / "services" / name
        options = ["--sweep", "--skip-waits"] if is_sweep else ["--quick"]
        options += [f"--jobs={given.jobs}"] if given.jobs else []
        other = given.beside and measure(f"{name}, other version", source, options, given.beside)
        same_cases = [f"--case={pattern}" for pattern in other.patterns] if other and is_sweep else []
        own = measure(name, source, [*options, *same_cases])
        if other:
            print(
                f"  {own.wall_s / other.wall_s:.2f} of the other's time, and {own.cpu_s / other.cpu_s:.2f} of its CPU"
            )
        if not is_sweep:
            time_careless(source, options)


if __name__ == "__main__":
    main()
