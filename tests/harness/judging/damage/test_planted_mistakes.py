"""The guard of all flaws: no planted mistake in the repaired model gets a flaw's name, unless it is that flaw."""

import random
from collections.abc import Iterator
from functools import partial

import pytest

from benchmarks.mutants.mutations import Mutant
from benchmarks.mutants.patching import LoadedCode, model_modules
from benchmarks.mutants.processes import limit_cpu, run_forked
from benchmarks.mutants.reach import SERVERS
from benchmarks.mutants.search import Outcome, baselines, try_mutants
from fencepost.harness.engines.model.checked_execution import CheckedExecution
from fencepost.harness.judging.damage.account import account_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction
from fencepost.model.bugs.catalogue import all_bugs, all_entries

FLAWS = [name for name, bug in all_entries().items() if bug.trigger]
#: CI runs these. Most of them break a rule in the same way as another flaw does.
SAMPLE = ("KAFKA-15605", "KAFKA-17506", "LATE-HEARTBEAT", "MIG-FENCE", "MISSED-VOTERS", "VOTER-WITHOUT-DIRECTORY")
MUTANTS_PER_SEED = 60
#: A mutant can loop for ever after its first violation. Such a run has no end, and so gets no name.
MUTANT_CPU_S = 60


def named_in(spec: RunSpec) -> frozenset[str]:
    """Return the flaws of any release that are recognised in a run which must fail."""
    result = CheckedExecution(spec).concluded()
    assert any(checker.violations for checker in result.results)
    flaws = [flaw for flaw in FLAWS if all_entries()[flaw].occurs_in(spec.mode)]
    return account_of(flaws, result.results, result.header, result.events).flaws


@pytest.mark.parametrize(
    "bug", [pytest.param(bug, marks=pytest.mark.slow if bug in SAMPLE else pytest.mark.soak) for bug in all_bugs()]
)
def test_a_known_bug_gets_no_name_of_another_flaw(bug: str) -> None:
    entries, spec = all_entries(), bug_reproduction(bug).run
    patches = {patch for planted in (*spec.bugs, *(spec.flaws or ())) for patch in entries[planted].patches}
    own = {flaw for flaw in FLAWS if flaw == bug or not patches.isdisjoint(entries[flaw].patches)}
    assert named_in(spec) - own == set()


def _named_with(code: LoadedCode, mutant: Mutant, spec: RunSpec) -> Iterator[frozenset[str]]:
    code.apply(mutant)
    limit_cpu(MUTANT_CPU_S)
    yield named_in(spec)


@pytest.mark.soak
@pytest.mark.parametrize(("mode", "seed"), [(mode, seed) for mode in ("kraft", "zk", "migration") for seed in range(3)])
def test_a_mutant_gets_no_name_of_a_flaw(mode: str, seed: int) -> None:
    code, spec = LoadedCode(model_modules(SERVERS)), RunSpec(seed, mode, draws_cluster=True)
    mutants = random.Random(f"{mode} {seed}").sample(code.mutants(), MUTANTS_PER_SEED)
    tried = try_mutants(code, mutants, list(baselines(code, mutants, [spec], 1, lambda _: None)), 1, 1)
    caught = [result.mutant for result in tried if result.outcome is Outcome.CAUGHT]
    finished = run_forked([partial(_named_with, code, mutant, spec) for mutant in caught], 1)
    named = {mutant.name: run.values for mutant, run in zip(caught, finished, strict=True) if not run.timed_out}
    assert len(named) > len(caught) / 2
    assert {name: flaws for name, flaws in named.items() if flaws != [frozenset()]} == {}
