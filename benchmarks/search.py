"""Measures how many published bugs a campaign finds in a CPU-minute, with and without branches.

    python -m benchmarks.search [--property | --sweep] [--sample N] [--seconds S] [--first SEED] [--jobs N] [ID ...]

Each search has the bug's mode, settings and workload, and the default faults. It ends when one of the bug's rules is
broken, or after S CPU-seconds. Both searches for a bug begin at the same seed, which is new unless --first gives it.

With --property, it compares a campaign with the README's property test, without `kinds`, on the known bugs that break
one of the four invariants. The test has as many examples as fit into the time.

With --sweep, it compares seeds with `campaign --sweep` on those bugs. The last column is a search that gives half of
the time to each, in turns.
"""

import argparse
import math
import random
from collections.abc import Sequence
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from statistics import median
from typing import NamedTuple

from benchmarks.campaigns import outcomes, sweep_outcomes
from benchmarks.property_tests import property_search
from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.suite.registry import CHECKERS
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.bugs.catalogue import all_bugs

_PUBLISHED = ("KAFKA-", "KIP-", "ZOOKEEPER-")
_INVARIANTS = (
    ClaimKind.SINGLE_CONTROLLER,
    ClaimKind.EPOCH_FENCING,
    ClaimKind.COMMITTED_OFFSETS,
    ClaimKind.METADATA_CONSISTENCY,
)

_BRANCHES = 16


class Search(NamedTuple):
    """The CPU time up to the first find, or up to the limit."""

    cpu_seconds: float
    is_found: bool

    def __str__(self) -> str:
        return f"{'' if self.is_found else '> '}{self.cpu_seconds:.1f}"


def search(bug_id: str, first: int, branches: int, most_seconds: float, sweeps: bool = False) -> Search:
    """Run the seeds of a campaign in this process."""
    bug, used_s = all_bugs()[bug_id], 0.0
    mode = "kraft" if bug.mode == "any" else bug.mode
    spec = RunSpec(first, mode, bugs=(bug_id,), draws_cluster=True, workload_kind=bug.workload)
    for outcome in sweep_outcomes(spec, bug.rules) if sweeps else outcomes(spec, branches, bug.rules):
        used_s += outcome.cpu_seconds
        is_found = any(violation.rule in bug.rules for violation in outcome.violations)
        if is_found or used_s >= most_seconds:
            break
    # A seed with branches can end long after the limit.
    return Search(used_s, is_found and used_s <= most_seconds)


def _in_turns(one: Search, other: Search, most_seconds: float) -> Search:
    """Return the search that gives each of these half of its time."""
    found_s = min((2 * half.cpu_seconds for half in (one, other) if half.is_found), default=math.inf)
    return Search(min(found_s, most_seconds), found_s <= most_seconds)


def _both(options: argparse.Namespace, bug_id: str) -> list[Search]:
    if options.sweep:
        seeds = search(bug_id, options.first, options.branches or 0, options.seconds)
        swept = search(bug_id, options.first, 0, options.seconds, sweeps=True)
        return [seeds, swept, _in_turns(seeds, swept, options.seconds)]
    if options.property:
        tested = Search(*property_search(all_bugs()[bug_id], options.first, options.seconds))
        return [search(bug_id, options.first, options.branches or 0, options.seconds), tested]
    return [search(bug_id, options.first, branches, options.seconds) for branches in (0, options.branches or _BRANCHES)]


def _columns(options: argparse.Namespace) -> list[str]:
    if options.sweep:
        return ["seeds", "sweep", "half each"]
    return ["campaign", "property"] if options.property else ["plain", "branches"]


def _candidates(options: argparse.Namespace) -> list[str]:
    if not options.sweep and not options.property:
        return [bug_id for bug_id in all_bugs() if bug_id.startswith(_PUBLISHED)]
    rules = {
        rule.name
        for checker in CHECKERS
        for rule in checker.rules
        if checker.other_claims.get(rule, checker.claim) in _INVARIANTS
    }
    return [bug_id for bug_id, bug in all_bugs().items() if rules.intersection(bug.rules)]


def _row(name: str, cells: Sequence[object]) -> None:
    print(f"{name:<36}" + "".join(f"{cell!s:>12}" for cell in cells), flush=True)


def _finds_per_minute(searches: Sequence[Search]) -> str:
    return f"{60 * len([one for one in searches if one.is_found]) / sum(one.cpu_seconds for one in searches):.2f}"


def _median(searches: Sequence[Search]) -> Search:
    is_known = median(one.cpu_seconds if one.is_found else math.inf for one in searches) < math.inf
    return Search(median(one.cpu_seconds for one in searches), is_known)


def main() -> None:
    """Print a row for each bug, and then the totals."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("bug_ids", nargs="*", metavar="ID", help="default: all published bugs")
    parser.add_argument("--sample", type=int, help="search only for so many of the bugs, chosen by the first seed")
    parser.add_argument("--seconds", type=float, default=120, help="the CPU time of one search (default: 120)")
    parser.add_argument("--first", type=int, default=random.randrange(10**6, 10**9), help="default: a random seed")
    parser.add_argument("--branches", type=int, help=f"for each seed (default: {_BRANCHES} in the column of branches)")
    parser.add_argument("--property", action="store_true", help="compare a campaign with a property test")
    parser.add_argument("--sweep", action="store_true", help="compare seeds with the sweep")
    parser.add_argument("--jobs", type=int, default=1)
    options = parser.parse_args()
    bug_ids = options.bug_ids or _candidates(options)
    sample = len(bug_ids) if options.sample is None else min(options.sample, len(bug_ids))
    if unknown := [bug_id for bug_id in bug_ids if bug_id not in all_bugs()]:
        parser.error(f"there is no bug {unknown[0]}; `fencepost bugs` lists them")
    if min(sample, options.seconds, options.jobs, 1 if options.branches is None else options.branches) <= 0:
        parser.error("--sample, --seconds, --branches and --jobs must be above 0")
    bug_ids, rows = sorted(random.Random(options.first).sample(bug_ids, sample)), []
    _row(f"CPU-seconds from seed {options.first}", _columns(options))
    with ProcessPoolExecutor(options.jobs) as pool:
        for bug_id, searches in zip(bug_ids, pool.map(partial(_both, options), bug_ids), strict=True):
            _row(bug_id, searches)
            rows.append(searches)
    # To rank by one column would pick its bad luck, and flatter the other.
    hardest = sorted(rows, key=lambda row: math.prod(one.cpu_seconds for one in row))[2 * len(rows) // 3 :]
    _row("found", [sum(result.is_found for result in column) for column in zip(*rows, strict=True)])
    _row("found by each search", [sum(all(result.is_found for result in row) for row in rows)])
    _row("median of the hardest third", list(map(_median, zip(*hardest, strict=True))))
    _row("mistakes found in a CPU-minute", list(map(_finds_per_minute, zip(*rows, strict=True))))


if __name__ == "__main__":
    main()
