"""Measures what explanations cost, and how often they show the wrong decision.

    python -m benchmarks.explanations [ID ...]
    python -m benchmarks.explanations --mutants 30 --seed N [--sample FILE] [--screens]

The first form measures the CPU time that explaining adds to the schedules of the known bugs; by default all of them.
The second explains mechanical mutants of the servers (see `mutants.explained`). Take a seed that nobody has used.
"""

import argparse
import json
import sys
import time
from pathlib import Path
from statistics import median

from benchmarks.mutants.explained import Caught, caught_mutants, explained
from benchmarks.mutants.patching import LoadedCode, model_modules
from benchmarks.mutants.reach import SERVERS
from fencepost.harness.judging.explanation import explain
from fencepost.harness.judging.run import run
from fencepost.harness.spec.reading import spec_from_data
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction
from fencepost.model.bugs.catalogue import all_bugs

#: Explaining should never take longer.
_LIMIT_SECONDS = 5


def main(arguments: list[str] | None = None) -> None:
    """Run the benchmark."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("bug_ids", nargs="*", metavar="ID")
    parser.add_argument("--mutants", type=int, metavar="N", help="explain this many mutants that a rule catches")
    parser.add_argument("--seed", type=int, default=0, metavar="N", help="chooses the mutants and their runs")
    parser.add_argument("--sample", type=Path, metavar="FILE", help="read the shrunk runs, or write them if it is new")
    parser.add_argument("--screens", action="store_true", help="print each mutant with its first screen")
    options = parser.parse_args(arguments)
    if options.mutants is None:
        _print_cost(options.bug_ids)
    elif options.mutants < 1 or options.bug_ids:
        parser.error("--mutants: give a number from 1, and no bug")
    else:
        _print_mutants(options)


def _print_mutants(options: argparse.Namespace) -> None:
    code = LoadedCode(model_modules(SERVERS))
    sample, hits = _sample(code, options.seed, options.mutants, options.sample), 0
    for caught in sample:
        found = explained(code, caught)
        hits += found.step is not None
        outcome = "missed" if found.step is None else f"step {found.step}"
        print(f"{outcome:<7} {caught.mutant.name} in {caught.mutant.function}", flush=True)
        if options.screens:
            print(caught.mutant.diff, found.screen, sep="\n", flush=True)
    print(f"The first screen shows the decision of {hits} of {len(sample)} mutants")


def _sample(code: LoadedCode, seed: int, wanted: int, file: Path | None) -> list[Caught]:
    """A stored sample compares two versions of the explanations on the same model."""
    if file is not None and file.exists():
        mutants, stored = {one.name: one for one in code.mutants()}, json.loads(file.read_text(encoding="utf-8"))
        if not stored.keys() <= mutants.keys():
            raise SystemExit(f"{file}: the model has changed since this sample was drawn; name a new file")
        return [Caught(mutants[name], spec_from_data(spec, name)) for name, spec in stored.items()][:wanted]
    sample = list(caught_mutants(code, seed, wanted, lambda line: print(line, file=sys.stderr, flush=True)))
    if file is not None:
        file.write_text(json.dumps({one.mutant.name: one.spec.to_data() for one in sample}), encoding="utf-8")
    return sample


def _print_cost(bug_ids: list[str]) -> None:
    """Print the median and the slowest. Exit with an error if one exceeds the limit."""
    measured = []
    for bug_id in bug_ids or all_bugs():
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
