"""Lists the guards of the servers' code that default campaigns, with their branches, never enter.

A campaign cannot find a mistake in such a guard. `unreachable.toml` has those that no campaign can enter, with reasons.
"""

import mmap
import tomllib
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from statistics import fmean
from typing import Any

from benchmarks.campaigns import outcomes
from benchmarks.mutants.mutations import GUARD, Mutant
from benchmarks.mutants.patching import LoadedCode
from benchmarks.mutants.processes import run_forked
from fencepost.checkers.core.series import OF_GENERATED_FAULTS, is_by_chance
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.simulation.spec import RunSpec

_PACKAGES = ("raft", "controller", "metadata", "broker", "zookeeper", "zk_controller", "zk_broker", "migration")
SERVERS = tuple(f"model/{package}/" for package in _PACKAGES)
#: How the modes share the CPU time.
_SHARES = {"kraft": 2, "zk": 2, "migration": 1}


def label(guard: Mutant) -> str:
    """Return "function: condition", which names a guard within its file wherever its lines move."""
    return f"{guard.function}: {guard.before.partition(chr(10))[0].removeprefix('if ').removesuffix(':')}"


def listed_reasons() -> dict[tuple[str, str], str]:
    """Return why no campaign can enter a guard, by its file and its `label`."""
    files = tomllib.loads(Path(__file__).with_name("unreachable.toml").read_text(encoding="utf-8"))
    return {(file, name): reason for file, reasons in files.items() for name, reason in reasons.items()}


@dataclass(slots=True)
class Reach:
    """What the campaigns have entered.

    entered: for each guard, the number of seeds that entered it, in their own run or in a branch.
    seeds: their number by mode.
    unbranched_s: by mode, the CPU time of each seed without branches.
    failures: why a seed was not valid, by its name.
    """

    guards: Sequence[Mutant]
    reasons: Mapping[tuple[str, str], str]
    entered: Counter[Mutant] = field(default_factory=Counter)
    seeds: Counter[str] = field(default_factory=Counter)
    branches: int = 0
    cpu_s: float = 0.0
    unbranched_s: dict[str, list[float]] = field(default_factory=dict)
    failures: dict[str, str | None] = field(default_factory=dict)

    def add(self, mode: str, outcome: SeedOutcome, flags: bytes) -> None:
        """Count a seed. flags: for each guard, whether it was entered."""
        self.entered.update(guard for guard, flag in zip(self.guards, flags, strict=True) if flag)
        self.seeds[mode] += 1
        self.branches += outcome.branches.tried
        self.cpu_s += outcome.cpu_seconds
        if not outcome.branches.tried:
            self.unbranched_s.setdefault(mode, []).append(outcome.cpu_seconds)
        if outcome.violations or (outcome.gaps and not is_by_chance(outcome.gaps, OF_GENERATED_FAULTS)):
            self.failures[f"{mode}-{outcome.seed}"] = outcome.first_rule or outcome.reason

    @property
    def branch_share(self) -> float:
        """The branches' share of the CPU time, if the own run of a branched seed takes as long as the others."""
        own_s = sum(self.seeds[mode] * fmean(times_s) for mode, times_s in self.unbranched_s.items())
        return max(0.0, 1 - own_s / self.cpu_s)

    def reason_for(self, guard: Mutant) -> str | None:
        """Return why the guard is listed as unreachable, or None."""
        return self.reasons.get((guard.file, label(guard)))

    def to_data(self) -> dict[str, Any]:
        """Return the output of `--json`."""
        guards = [
            {"mutant": one.name, "guard": label(one), "seeds": self.entered[one], "listed": self.reason_for(one)}
            for one in self.guards
        ]
        totals = {"seeds": self.seeds, "branches": self.branches, "cpu_seconds": round(self.cpu_s)}
        return {**totals, "branch_share": round(self.branch_share, 2), "not_valid": self.failures, "guards": guards}

    def lines(self) -> Iterator[str]:
        """Yield the guards that were not entered, and then the totals."""
        for guard in self.guards:
            place, reason = f"{guard.file}:{guard.line} {label(guard)}", self.reason_for(guard)
            if not self.entered[guard]:
                yield place if reason is None else f"{place}\n    listed: {reason}"
            elif reason is not None:
                yield f"{place}\n    was entered, so remove it from unreachable.toml"
        yield from (f"not valid: {name}: {why}" for name, why in self.failures.items())
        yield f"branches took {self.branch_share:.0%} of the CPU time"
        yield f"{self.seeds.total()} seeds and {self.branches} branches in {self.cpu_s:.0f} CPU-seconds entered"
        groups = {f"in {path}": [one for one in self.guards if one.file.startswith(path)] for path in SERVERS}
        groups["in all"] = list(self.guards)
        groups["that are not listed"] = [one for one in self.guards if self.reason_for(one) is None]
        for words, guards in groups.items():
            if guards:
                entered = sum(one in self.entered for one in guards)
                yield f"{entered:5} of {len(guards):3} guards ({entered / len(guards):6.1%}) {words}"


def measure(code: LoadedCode, first: int, limit_s: float, jobs: int, progress: Callable[[str], None]) -> Reach:
    """Run a default campaign of each mode, for `limit_s` of CPU time in all. Raises RuntimeError if a process dies."""
    reach = Reach([one for one in code.mutants() if one.operator == GUARD], listed_reasons())

    def campaign(mode: str) -> Iterator[tuple[SeedOutcome, bytes]]:
        flags = mmap.mmap(-1, len(reach.guards))  # shared with the forked branches
        code.add_probes(reach.guards, lambda index: flags.__setitem__(index, 1))
        left_s = limit_s * _SHARES[mode] / sum(_SHARES.values())
        for outcome in outcomes(RunSpec(first, mode, draws_cluster=True)):
            yield outcome, flags[:]
            flags[:] = bytes(len(flags))
            left_s -= outcome.cpu_seconds
            progress(f"{mode}-{outcome.seed}: {outcome.verdict} ({max(0, left_s):.0f} CPU-seconds left for {mode})")
            if left_s <= 0:
                return

    tasks = [lambda mode=mode: campaign(mode) for mode in _SHARES]
    for mode, finished in zip(_SHARES, run_forked(tasks, jobs), strict=True):
        if finished.exit_code:
            raise RuntimeError(f"the campaign in {mode} mode ended its process with exit code {finished.exit_code}")
        for outcome, flags in finished.values:
            reach.add(mode, outcome, flags)
    return reach
