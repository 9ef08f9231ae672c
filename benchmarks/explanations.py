"""Measures the CPU time that explaining adds to a minimal failure: the replay, the experiments and the steps.

    python -m benchmarks.explanations [ID ...]

The failures are the schedules of the known bugs; by default all of them.
"""

import argparse
import time
from statistics import median

from fencepost.harness.results.runs.explanation import explain
from fencepost.harness.results.runs.run import run
from fencepost.harness.simulation.schedules.bug_reproductions import bug_reproduction
from fencepost.model.bugs.catalogue import all_bugs

#: Explaining should never take longer.
_LIMIT_SECONDS = 5


def main(arguments: list[str] | None = None) -> None:
    """Print the median and the slowest. Exit with an error if one exceeds the limit."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("bug_ids", nargs="*", metavar="ID")
    measured = []
    for bug_id in parser.parse_args(arguments).bug_ids or all_bugs():
        started = time.process_time()
        result = run(bug_reproduction(bug_id).run)
        ran = time.process_time()
        explain(result)
        measured.append((time.process_time() - ran, ran - started, bug_id))
    print(
        f"Explaining {len(measured)} minimal failures: median {median(one[0] for one in measured):.2f} CPU-seconds, "
        f"{median(one[0] / one[1] for one in measured):.1f} times the run itself"
    )
    for seconds, run_seconds, bug_id in sorted(measured, reverse=True)[:3]:
        print(f"  {bug_id}: {seconds:.2f} s (the run: {run_seconds:.2f} s)")
    if max(measured)[0] > _LIMIT_SECONDS:
        raise SystemExit(f"explaining took more than {_LIMIT_SECONDS} CPU-seconds")


if __name__ == "__main__":
    main()
