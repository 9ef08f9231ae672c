"""Measures the whole sweep of a confluent-kafka pipeline with default timeouts, with `--skip-waits`.

    python -m benchmarks.sweep [--jobs 2]

The pipeline is `examples/at_least_once`. The CPU time includes the application's processes.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Sequence
from pathlib import Path

_EXAMPLE = Path(__file__).parents[1] / "examples" / "at_least_once"


def main(arguments: Sequence[str] | None = None) -> None:
    """Print one line."""
    parser = argparse.ArgumentParser(description="Measure the sweep of one pipeline.")
    parser.add_argument("--jobs", type=int, default=2, help="the number of runs at once")
    jobs, before = parser.parse_args(arguments).jobs, os.times()
    with tempfile.TemporaryDirectory() as store:
        options = ["--sweep", "--skip-waits", "--json", "--config", ".", "--jobs", str(jobs), "--store", store]
        words = [sys.executable, "-m", "fencepost", "exec", *options, "--", sys.executable, "careful.py"]
        result = json.loads(subprocess.run(words, cwd=_EXAMPLE, stdout=subprocess.PIPE, check=False).stdout)
    *cpu_s, elapsed_s = (now - then for now, then in zip(os.times(), before, strict=True))
    states = Counter(case["state"] for case in result.get("cases", ()))
    cases = ", ".join(f"{number} {state}" for state, number in states.most_common())
    print(f"sweep: {result['verdict'].upper()} ({cases}) in {elapsed_s:.0f} s and {sum(cpu_s):.0f} CPU-s, {jobs} jobs")


if __name__ == "__main__":
    main()
