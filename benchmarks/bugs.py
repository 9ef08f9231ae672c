"""Measures the runs and CPU time that it takes to find known bugs, and optionally compares with another version.

    python -m benchmarks.bugs [--beside PYTHON] [--jobs N] ID ...

PYTHON is an interpreter that has a checkout of the other version installed. For each bug, the two versions run one
after the other (see `bug_search`), so that changes in the machine's speed affect both. Prints a Markdown table, row by
row.
"""

import argparse
import json
import math
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor, as_completed
from pathlib import Path
from statistics import median
from typing import Any

from fencepost.model.bugs.catalogue import all_bugs

_MOST_RUNS = 300
#: The other version's search stops after this time, and counts as if it had found the bug.
_MOST_CPU_SECONDS_BESIDE = 25


def _search(python: str, bug_id: str, most_cpu_seconds: float) -> Any:
    # Each version runs the script of its own checkout, because that uses private names.
    package = subprocess.check_output([python, "-c", "import fencepost; print(fencepost.__file__)"], text=True)
    script = Path(package.strip()).parents[2] / "benchmarks" / "bug_search.py"
    return json.loads(subprocess.check_output([python, script, bug_id, str(_MOST_RUNS), str(most_cpu_seconds)]))


def _cells(search: dict[str, Any] | None) -> str:
    if search is None:
        return "|"
    more = "" if search["rule"] else "> "
    return f"{more}{search['runs']} | {more}{search['cpu_seconds']:.1f}"


def main() -> None:
    """Search for the bugs that the command line names."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("bug_ids", nargs="+", metavar="ID", choices=all_bugs())
    parser.add_argument("--beside", metavar="PYTHON")
    parser.add_argument("--jobs", type=int, default=1)
    options = parser.parse_args()

    def both(bug_id: str) -> tuple[str, Any, Any]:
        ours = _search(sys.executable, bug_id, math.inf)
        return bug_id, ours, options.beside and _search(options.beside, bug_id, _MOST_CPU_SECONDS_BESIDE)

    print("| bug | mode | rule | runs | CPU s | other runs | other CPU s |\n| --- | --- | --- |" + " ---: |" * 4)
    pairs = []
    with ThreadPoolExecutor(options.jobs) as threads:
        for search in as_completed([threads.submit(both, bug_id) for bug_id in options.bug_ids]):
            bug_id, ours, theirs = search.result()
            rule = ours["rule"] or "not found"
            print(f"| {bug_id} | {ours['mode']} | {rule} | {_cells(ours)} | {_cells(theirs)} |", flush=True)
            if theirs:
                pairs.append((ours["cpu_seconds"] if ours["rule"] else math.inf, theirs["cpu_seconds"]))
    if pairs:
        here, beside = map(median, zip(*pairs, strict=True))
        print(f"\nMedian of {len(pairs)} common bugs: {here:.1f} s against {beside:.1f} s, ratio {here / beside:.2f}.")


if __name__ == "__main__":
    main()
