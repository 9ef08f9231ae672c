"""Lists what default seeds never reach in the servers: guards, timers, settings, and pairs of work and an arrival.

A campaign cannot find a mistake there. `unreachable.toml` has what no default seed can reach, with reasons.
"""

import time
import tomllib
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import count
from pathlib import Path
from typing import Any, NamedTuple

from benchmarks.mutants.mutations import GUARD, Mutant
from benchmarks.mutants.pairs import Pair, missing_pairs
from benchmarks.mutants.patching import LoadedCode
from benchmarks.mutants.processes import run_forked
from benchmarks.mutants.settings import Setting, modelled_settings, varied_settings
from benchmarks.mutants.timers import TimerSite, TimerTracer, report_timers, timers_in
from fencepost.checkers.core.series import OF_GENERATED_FAULTS, is_by_chance
from fencepost.harness.engines.model.checked_execution import CheckedExecution
from fencepost.harness.judging.run import judge
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.results.violations.reported import violations_of
from fencepost.harness.runtime.gc_tuning import infrequent_gc
from fencepost.harness.spec.run_spec import RunSpec

_PACKAGES = ("raft", "controller", "metadata", "broker", "zookeeper", "zk_controller", "zk_broker", "migration")
SERVERS = tuple(f"model/{package}/" for package in _PACKAGES)
#: The table of `unreachable.toml` for settings. The others are named after files.
SETTINGS = "settings"
#: How the modes share the CPU time.
_SHARES = {"kraft": 2, "zk": 2, "migration": 1}


def label(guard: Mutant) -> str:
    """Return "function: condition", which names a guard within its file wherever its lines move."""
    return f"{guard.function}: {guard.before.partition(chr(10))[0].removeprefix('if ').removesuffix(':')}"


def listed_reasons() -> dict[tuple[str, str], str]:
    """Return why no campaign can reach a guard, a timer or a setting, by its table and its label."""
    files = tomllib.loads(Path(__file__).with_name("unreachable.toml").read_text(encoding="utf-8"))
    return {(file, name): reason for file, reasons in files.items() for name, reason in reasons.items()}


class SeedReach(NamedTuple):
    """What one seed has reached. failure: why it was not valid, or None."""

    name: str
    cpu_s: float
    failure: str | None
    reached: set[Mutant | TimerSite | Setting]
    pairs: frozenset[Pair]


class _Item(NamedTuple):
    """A guard, a timer or a setting. seeds: how many reached it. listed: why none can, or None."""

    words: str
    seeds: int
    listed: str | None


@dataclass(slots=True)
class Reach:
    """What the campaigns have reached.

    entered: for each guard, timer and setting, the number of seeds that reached it.
    seeds: their number by mode.
    failures: why a seed was not valid, by its name.
    """

    guards: Sequence[Mutant]
    timers: Sequence[TimerSite]
    reasons: Mapping[tuple[str, str], str]
    entered: Counter[Mutant | TimerSite | Setting] = field(default_factory=Counter)
    pairs: set[Pair] = field(default_factory=set)
    seeds: Counter[str] = field(default_factory=Counter)
    cpu_s: float = 0.0
    failures: dict[str, str] = field(default_factory=dict)

    def add(self, mode: str, seed: SeedReach) -> None:
        """Count a seed."""
        self.entered.update(seed.reached)
        self.pairs |= seed.pairs
        self.seeds[mode] += 1
        self.cpu_s += seed.cpu_s
        if seed.failure is not None:
            self.failures[seed.name] = seed.failure

    def _items(self) -> dict[str, list[_Item]]:
        entered, reason = self.entered, self.reasons.get
        return {
            "guards": [
                _Item(f"{guard.file}:{guard.line} {label(guard)}", entered[guard], reason((guard.file, label(guard))))
                for guard in self.guards
            ],
            "timers": [
                _Item(f"{site.file}:{site.lines[0]} {site.label}", entered[site], reason((site.file, site.label)))
                for site in self.timers
            ],
            SETTINGS: [
                _Item(f"setting: {setting}", entered[setting], reason((SETTINGS, str(setting))))
                for setting in modelled_settings()
            ],
        }

    def to_data(self) -> dict[str, Any]:
        """Return the output of `--json`."""
        items = {noun: [item._asdict() for item in items] for noun, items in self._items().items()}
        for guard, data in zip(self.guards, items["guards"], strict=True):
            data.update(mutant=guard.name, guard=label(guard))
        pairs = {"reached": sorted(map(str, self.pairs)), "missing": list(map(str, missing_pairs(self.pairs)))}
        totals = {"seeds": self.seeds, "cpu_seconds": round(self.cpu_s), "not_valid": self.failures}
        return {**totals, **items, "pairs": pairs}

    def lines(self) -> Iterator[str]:
        """Yield what was not reached, and then the totals. Only `to_data` names the missing pairs."""
        groups = self._items()
        for item in (item for items in groups.values() for item in items):
            if not item.seeds:
                yield item.words if item.listed is None else f"{item.words}\n    listed: {item.listed}"
            elif item.listed is not None:
                yield f"{item.words}\n    was reached, so remove it from unreachable.toml"
        met = Counter(pair.work for pair in self.pairs if pair.work.task)
        missed = Counter(pair.work for pair in missing_pairs(self.pairs))
        yield from (f"{work} met {met[work]} of {met[work] + missed[work]} arrivals" for work in missed)
        yield from (f"not valid: {name}: {why}" for name, why in self.failures.items())
        yield f"{self.seeds.total()} seeds in {self.cpu_s:.0f} CPU-seconds reached"
        folders = {
            f"guards in {path}": [item for item in groups["guards"] if item.words.startswith(path)] for path in SERVERS
        }
        for noun, items in (folders | groups).items():
            if items:
                listed = sum(item.listed is not None for item in items)
                yield f"{_share(sum(item.seeds > 0 for item in items), len(items))} {noun}; {listed} listed"
        yield f"{_share(met.total(), met.total() + missed.total())} pairs of work in progress and an arrival"


def _share(reached: int, total: int) -> str:
    return f"{reached:5} of {total:4} ({reached / max(1, total):6.1%})"


def _failure(result: RunResult) -> str | None:
    if violations := violations_of(result.results):
        return violations[0].rule
    return None if result or is_by_chance(result.gaps, OF_GENERATED_FAULTS) else result.evidence.reasons[0]


def measure(code: LoadedCode, first: int, limit_s: float, jobs: int, progress: Callable[[str], None]) -> Reach:
    """Run default seeds of each mode, for `limit_s` of CPU time in all. Raises RuntimeError if a process dies."""
    mutants = list(code.mutants())
    timers = [site for file in sorted({mutant.file for mutant in mutants}) for site in timers_in(file)]
    reach = Reach([mutant for mutant in mutants if mutant.operator == GUARD], timers, listed_reasons())

    def campaign(mode: str) -> Iterator[SeedReach]:
        entered: set[int] = set()
        code.add_probes(reach.guards, entered.add)
        report_timers(timers, lambda: tracer)
        left_s = limit_s * _SHARES[mode] / sum(_SHARES.values())
        for seed in count(first):
            began_s = time.process_time()
            tracer = TimerTracer()
            entered.clear()
            with infrequent_gc():
                spec_run = CheckedExecution(RunSpec(seed, mode, draws_cluster=True), is_search=True)
                execution = spec_run.execution
                execution.cluster.simulation.scheduler.tracer = tracer
                result = judge(spec_run)
            reached = {reach.guards[index] for index in entered} | tracer.fired
            reached |= varied_settings(result.spec, result.events)
            used_s = time.process_time() - began_s
            yield SeedReach(result.spec.name, used_s, _failure(result), reached, tracer.pairs)
            left_s -= used_s
            progress(f"{result.spec.name}: {result.verdict} ({max(0, left_s):.0f} CPU-seconds left for {mode})")
            if left_s <= 0:
                return

    tasks = [lambda mode=mode: campaign(mode) for mode in _SHARES]
    for mode, finished in zip(_SHARES, run_forked(tasks, jobs), strict=True):
        if finished.exit_code:
            raise RuntimeError(f"the campaign in {mode} mode ended its process with exit code {finished.exit_code}")
        for seed in finished.values:
            reach.add(mode, seed)
    return reach
