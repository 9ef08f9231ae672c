"""The checkers report what their specification finds. `tests/bugs/test_reproductions.py` checks that for every bug."""

import inspect
import os
from dataclasses import replace
from pathlib import Path

import pytest
from oracles.stated_invariants import unreported_counterexamples
from suite.documents import DOCS

from fencepost import RunSpec, run
from fencepost.checkers.core.claims import INVARIANTS, Claim, ClaimKind, ClaimOutcome, Count, Status
from fencepost.checkers.invariants import STATEMENTS, main
from fencepost.harness.search.soak import read_ledger
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction

BUGS = {
    "single-controller": "KAFKA-1096",
    "epoch-fencing": "ZOMBIE-CTRL",
    "acknowledged-records": "KIP-966",
    "committed-offsets": "KAFKA-19163",
    "metadata-consistency": "KAFKA-13114",
}


@pytest.mark.parametrize("name", INVARIANTS)
def test_each_statement_fires_only_with_its_bug(name: str) -> None:
    reproduction = bug_reproduction(BUGS[name])
    broken, sound = run(reproduction.run), run(reproduction.run_without_bug)
    assert [any(STATEMENTS[name](one.header, one.events)) for one in (broken, sound)] == [True, False]
    assert unreported_counterexamples(broken) == []
    with_blind_checkers = replace(broken, results=sound.results, claims=sound.claims)
    assert any(line.startswith(name) for line in unreported_counterexamples(with_blind_checkers))
    assert inspect.getdoc(STATEMENTS[name]) in (DOCS / "results" / "invariants.md").read_text(encoding="utf-8")


def soak_specs() -> list[RunSpec]:
    """Return the seeds that `make soak-seeds` has just run, or else one of each mode."""
    if "FENCEPOST_SOAK_LOG" not in os.environ:
        return [
            RunSpec(100_000, mode, duration_us=5_000_000, draws_cluster=True) for mode in ("kraft", "zk", "migration")
        ]
    batches = read_ledger(Path(os.environ["FENCEPOST_SOAK_LOG"])).batches
    return [
        RunSpec(seed, batch.mode, duration_us=batch.duration_us, draws_cluster=True, workload_kind=batch.workload)
        for batch in batches
        if batch.commit == batches[-1].commit
        for seed in range(batch.first, batch.first + batch.seeds)
    ]


@pytest.mark.slow
@pytest.mark.parametrize("spec", soak_specs(), ids=lambda spec: spec.name)
def test_each_counterexample_in_a_soaks_seed_is_reported(spec: RunSpec) -> None:
    assert unreported_counterexamples(run(spec, is_one_of_many=True)) == []


@pytest.mark.parametrize(
    ("bug", "kind", "rule"),
    [
        ("KAFKA-19163", ClaimKind.COMMITTED_OFFSETS, "StableOffsetFetch"),
        ("KAFKA-12619", ClaimKind.METADATA_CONSISTENCY, "ConsistentCommittedData"),
        ("KAFKA-9144", ClaimKind.EPOCH_FENCING, "ProducerFencing"),
    ],
)
def test_a_rule_of_another_claim_refutes_its_invariant(bug: str, kind: ClaimKind, rule: str) -> None:
    claims = {claim.kind: Claim.from_json(claim.to_json()) for claim in run(bug_reproduction(bug).run).claims}
    assert (claims[kind].status, claims[kind].outcome, claims[kind].refuted) == (
        Status.VIOLATED,
        ClaimOutcome.VIOLATED,
        0,
    )
    assert rule in claims[kind].refuted_by
    assert claims[ClaimKind.SINGLE_CONTROLLER].status == Status.HELD


@pytest.mark.parametrize(("bugs", "fate"), [(("KAFKA-19163",), Count.LOST), ((), Count.READ_BACK)])
def test_the_offsets_of_a_transaction_are_counted_and_read_back(bugs: tuple[str, ...], fate: Count) -> None:
    spec = bug_reproduction("KAFKA-19163").run
    *earlier, fetch = spec.workload
    result = run(replace(spec, bugs=bugs, workload=[*earlier, {**fetch, "f": "final-offsets"}]))
    (claim,) = [claim for claim in result.claims if claim.kind == ClaimKind.COMMITTED_OFFSETS]
    assert (claim.counts[Count.ACKNOWLEDGED], claim.counts[fate]) == (1, 1)


def test_the_statements_refuse_what_is_no_history(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert (main([]), main([str(tmp_path)]), capsys.readouterr().err.count("\n")) == (254, 254, 2)
