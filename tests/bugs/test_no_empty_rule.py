"""No rule of the four invariants is empty: in each mode in which it counts, a mistake in the model breaks it."""

from collections.abc import Iterator
from contextlib import ExitStack
from dataclasses import replace
from unittest.mock import patch

import pytest
from mistakes.model_mistakes import MISTAKES, Mistake

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.kafka.checker import HistorySource
from fencepost.checkers.suite.registry import CHECKERS
from fencepost.harness.engines.model.checked_execution import CheckedExecution
from fencepost.harness.judging.run import judge, run
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction
from fencepost.model.bugs.catalogue import all_entries

INVARIANTS = (
    ClaimKind.SINGLE_CONTROLLER,
    ClaimKind.EPOCH_FENCING,
    ClaimKind.COMMITTED_OFFSETS,
    ClaimKind.METADATA_CONSISTENCY,
)
CHECKED = {
    (rule.name, mode)
    for checker in CHECKERS
    for rule in checker.rules
    if HistorySource.SIMULATION in checker.targets and checker.other_claims.get(rule, checker.claim) in INVARIANTS
    for mode in rule.modes
}
CASES = [
    (mistake, mode, rules)
    for mistake in MISTAKES
    for mode in mistake.modes
    if (rules := [rule for rule in mistake.rules if (rule, mode) in CHECKED])
]
MOST_SEEDS = 40


def runs_for(mistake: Mistake, mode: str) -> Iterator[RunSpec]:
    if mistake.bugs:
        spec = bug_reproduction(mistake.bugs[0]).run
        yield spec if spec.mode == mode else replace(spec, mode=mode, shape=RunSpec(0, mode).shape)
    for seed in range(MOST_SEEDS):
        yield RunSpec(seed, mode, bugs=mistake.bugs, draws_cluster=not mistake.fields, **mistake.fields)


def test_each_rule_has_a_mistake_in_each_of_its_modes():
    assert {(rule, mode) for _, mode, rules in CASES for rule in rules} == CHECKED


def test_each_edit_changes_the_model():
    for edit in (edit for mistake in MISTAKES for edit in mistake.edits):
        correct = edit.function.__code__
        with edit.applied():
            wrong = edit.function.__code__
        assert (wrong.co_code, wrong.co_consts, wrong.co_names) != (
            correct.co_code,
            correct.co_consts,
            correct.co_names,
        )
        assert edit.function.__code__ is correct


@pytest.mark.parametrize("mode", ["kraft", "zk", "migration"])
def test_a_rule_counts_nothing_outside_its_modes(mode):
    claims = [claim for claim in run(RunSpec(1, mode, duration_us=10_000_000)).claims if claim.kind in INVARIANTS]
    counted = {(rule, mode) for claim in claims for rule, count in claim.rules.items() if count.compared}
    assert counted
    assert counted <= CHECKED


def test_an_expired_session_of_the_quorum_is_no_rollback():
    (mistake,) = (mistake for mistake, _, rules in CASES if rules == ["SingleControllerInMigration"])
    with mistake.edits[0].applied():
        result = judge(CheckedExecution(next(runs_for(mistake, "migration")), mistake.rules, is_search=True))
    assert "migration-released" not in {event.f for event in result.events}
    assert "SingleControllerInMigration" in {one.rule for checked in result.results for one in checked.violations}


@pytest.mark.soak
@pytest.mark.parametrize(("mistake", "mode", "rules"), CASES, ids=[f"{rules[0]}-{mode}" for _, mode, rules in CASES])
def test_the_mistake_breaks_its_rules(mistake, mode, rules):
    unbroken = set(rules)
    in_any_mode = {bug_id: replace(all_entries()[bug_id], mode="any") for bug_id in mistake.bugs}
    with ExitStack() as stack:
        stack.enter_context(patch.dict(all_entries(), in_any_mode))
        for edit in mistake.edits:
            stack.enter_context(edit.applied())
        for spec in runs_for(mistake, mode):
            result = judge(CheckedExecution(spec, unbroken, is_search=True)) if len(unbroken) == 1 else run(spec)
            unbroken -= {violation.rule for checked in result.results for violation in checked.violations}
            if not unbroken:
                return
    pytest.fail(f"no run broke {sorted(unbroken)}")
