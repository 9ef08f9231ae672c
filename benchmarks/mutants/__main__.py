"""Makes mechanical mutants of the model, and lists those that change a history and that the campaign does not catch.

    python -m benchmarks.mutants [--seed N] [--minutes N] [--jobs N] [--json]
    python -m benchmarks.mutants --seed N --mutant model/raft/leader.py:120:8:drop --runs 50
    python -m benchmarks.mutants --reach [--seed N] [--minutes N]

The seed shuffles the mutants, and is the first seed of the campaign. The same seed gives the same results in the same
order; the time limit decides how many. Progress goes to standard error. It needs `fork`, so it does not run on Windows.
"""

import argparse
import json
import random
import sys
import textwrap
from collections import Counter
from collections.abc import Sequence
from contextlib import closing, suppress
from dataclasses import asdict
from typing import Any

from benchmarks.mutants.mutations import GUARD, Mutant
from benchmarks.mutants.patching import LoadedCode, model_modules
from benchmarks.mutants.processes import cpu_used_s
from benchmarks.mutants.reach import SERVERS, measure
from benchmarks.mutants.search import MutantResult, Outcome, baselines, try_mutants
from fencepost.harness.spec.run_spec import RunSpec

_MEANINGS = {
    Outcome.CAUGHT: "a rule was violated",
    Outcome.UNKNOWN: "the model crashed or hung, or the verdict was UNKNOWN for another reason",
    Outcome.SURVIVED: "a history changed, and all runs were valid",
    Outcome.UNCHANGED: "no history changed",
    Outcome.UNREACHED: "no run executed the code, or had equal values at the boundary",
}
_MUTANTS_MINUTES, _REACH_MINUTES = 30, 10
_SEEDS_PER_MIGRATION = 3
_MAX_DETAIL_CHARACTERS = 200


def main(arguments: Sequence[str] | None = None) -> None:
    """Run the benchmark."""
    parser = _parser()
    options = parser.parse_args(arguments)
    options.minutes = options.minutes or (_REACH_MINUTES if options.reach else _MUTANTS_MINUTES)
    (_print_reach if options.reach else _print_mutants)(options, parser)


def _print_reach(options: argparse.Namespace, parser: argparse.ArgumentParser) -> None:
    code = LoadedCode(model_modules(tuple(options.only or SERVERS)))
    if options.mutant:
        parser.error("--reach: it runs no mutant; leave out --mutant")
    if not any(one.operator == GUARD for one in code.mutants()):
        parser.error("--only: these paths have no guards; give a path such as model/raft")
    with suppress(KeyboardInterrupt):
        reach = measure(code, options.seed, 60 * options.minutes, options.jobs, _progress)
        print(json.dumps(reach.to_data(), indent=1) if options.json else "\n".join(reach.lines()))


def _print_mutants(options: argparse.Namespace, parser: argparse.ArgumentParser) -> None:
    """Ctrl-C prints the results so far."""
    start_s = cpu_used_s()
    code = LoadedCode(model_modules(tuple(options.only or [""])))
    population = code.mutants()
    mutants = _chosen(population, options, parser)
    specs = [
        RunSpec(seed, mode, draws_cluster=True)
        for mode, seeds in (
            ("kraft", options.seeds),
            ("zk", options.seeds),
            ("migration", options.seeds // _SEEDS_PER_MIGRATION),
        )
        for seed in range(options.seed, options.seed + seeds)
    ]
    recorded, results = [], []
    with suppress(KeyboardInterrupt):
        recorded = list(
            baselines(
                code,
                mutants,
                specs,
                options.jobs,
                lambda index: _progress(f"{index + 1}/{len(specs)} {specs[index].name} without a mutant"),
            )
        )
        with closing(try_mutants(code, mutants, recorded, options.runs, options.jobs)) as tried:
            for result in tried:
                results.append(result)
                _progress(
                    f"{len(results)}/{len(mutants)} {result.mutant.name}: {result.outcome}, runs: {result.runs} "
                    f"({cpu_used_s() - start_s:.0f} of {60 * options.minutes} CPU-seconds used)"
                )
                if cpu_used_s() - start_s >= 60 * options.minutes:
                    break
    counts = Counter(result.outcome for result in results)
    report = {
        "seed": options.seed,
        "seeds": options.seeds,
        "max_runs": options.runs,
        "population": len(population),
        "cpu_seconds": round(cpu_used_s() - start_s),
        "counts": {outcome: counts[outcome] for outcome in Outcome},
        "unusable_runs": {one.spec.name: one.problem for one in recorded if one.problem is not None},
        "mutants": list(map(_result_data, results)),
    }
    print(json.dumps(report, indent=1) if options.json else _text(report, lists_all=bool(options.mutant)))


def _parser() -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser("python -m benchmarks.mutants", description=__doc__.partition("\n")[0])
    for name, default, low, text in (
        ("--seed", 0, 0, "chooses the mutants, and is the campaign's first seed"),
        (
            "--minutes",
            f"{_MUTANTS_MINUTES}, or {_REACH_MINUTES} with --reach",
            1,
            "stop after this much CPU time of all processes",
        ),
        ("--count", 1000, 1, "stop after this many mutants"),
        ("--seeds", 24, 1, "seeds in KRaft and in ZooKeeper mode; a third as many migrations"),
        ("--runs", 8, 1, "the maximum number of runs for one mutant"),
        ("--jobs", 1, 1, "number of processes"),
    ):

        def whole_number(given: str, low: int = low) -> int:
            if not given.isdecimal() or int(given) < low:
                raise argparse.ArgumentTypeError(f"{given} is not a whole number from {low}")
            return int(given)

        parser.add_argument(name, type=whole_number, default=default, metavar="N", help=f"{text} (default: {default})")
    parser.set_defaults(minutes=None)
    parser.add_argument(
        "--reach", action="store_true", help="list the guards, timers and settings that no seed reaches"
    )
    parser.add_argument("--only", action="append", metavar="PATH", help="mutate only these files, such as model/raft")
    parser.add_argument("--mutant", action="append", metavar="NAME", help="repeat this mutant of an earlier output")
    parser.add_argument("--json", action="store_true", help="print one JSON object with every mutant")
    return parser


def _chosen(population: list[Mutant], options: argparse.Namespace, parser: argparse.ArgumentParser) -> list[Mutant]:
    if not population:
        parser.error("--only: these paths have no mutants; give a path such as model/raft")
    if not options.mutant:
        return random.Random(options.seed).sample(population, len(population))[: options.count]
    by_name = {mutant.name: mutant for mutant in population}
    for name in options.mutant:
        if name not in by_name:
            parser.error(f"--mutant {name}: there is no such mutant; a name is valid only until its file changes")
    return [by_name[name] for name in options.mutant]


def _progress(line: str) -> None:
    print(line, file=sys.stderr, flush=True)


def _result_data(result: MutantResult) -> dict[str, Any]:
    mutant = result.mutant
    return {
        **asdict(result),
        "mutant": mutant.name,
        "file": mutant.file,
        "line": mutant.line,
        "function": mutant.function,
        "operator": mutant.operator,
        "diff": mutant.diff,
    }


def _text(report: dict[str, Any], lists_all: bool) -> str:
    lines = []
    for one in sorted(report["mutants"], key=lambda one: (one["file"], one["line"])):
        if lists_all or one["outcome"] is Outcome.SURVIVED:
            lines.append(
                f"{one['mutant']} in {one['function']}: {one['outcome']}, {one['runs']} of "
                f"{one['reaching']} reaching seeds run"
            )
            lines.append(textwrap.indent(one["diff"], "    "))
            lines.append(f"    {one['run']}: {one['detail'][:_MAX_DETAIL_CHARACTERS]}\n" if one["run"] else "")
    lines += [f"left out: {name} is not valid without a mutant: {why}" for name, why in report["unusable_runs"].items()]
    lines.append(f"{len(report['mutants'])} of {report['population']} mutants in {report['cpu_seconds']} CPU-seconds")
    lines += [f"{count:5}  {outcome:<10} {_MEANINGS[outcome]}" for outcome, count in report["counts"].items()]
    lines.append(
        f"repeat one: python -m benchmarks.mutants --seed {report['seed']} --seeds {report['seeds']} "
        f"--runs {report['max_runs']} --mutant NAME"
    )
    return "\n".join(lines)


if __name__ == "__main__":
    main()
