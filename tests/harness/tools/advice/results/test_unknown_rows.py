"""A row of `advise` passes only if each of its runs has compared something, and has settled all its claims."""

from collections.abc import Callable
from dataclasses import replace

import pytest
from advising.advice_clusters import cluster

from fencepost.checkers.core.claims import Claim, ClaimKind
from fencepost.checkers.core.conclusion import Conclusion
from fencepost.checkers.core.decision import Evidence
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.kafka.guarantees.checker import ClientGuarantees
from fencepost.harness.judging.run import run
from fencepost.harness.results.runs.result import RunResult
from fencepost.harness.tools.advice.cluster.layout import layout_of
from fencepost.harness.tools.advice.cluster.subjects import AdviceSubject
from fencepost.harness.tools.advice.failures import random_runs
from fencepost.harness.tools.advice.failures.copies import Copies
from fencepost.harness.tools.advice.failures.random_runs import check_run, random_spec
from fencepost.harness.tools.advice.failures.scenario_run import ScenarioTask, simulate
from fencepost.harness.tools.advice.failures.scenarios import scenarios
from fencepost.harness.tools.advice.failures.scripted_run import ScriptedRun
from fencepost.harness.tools.advice.results.outcome import NOTHING_ACKNOWLEDGED, FailureOutcome, worse_of
from fencepost.harness.tools.advice.results.table import RowResult, verdict_of

SUBJECT = AdviceSubject(replace(cluster(), duration_us=3_000_000, draw_from="kill"))
SPEC = random_spec(SUBJECT, 1)


@pytest.fixture(scope="module")
def clean() -> RunResult:
    return run(SPEC)


def outcome_of(result: RunResult) -> FailureOutcome:
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(random_runs, "run", lambda _: result)
        return check_run(SPEC)


def with_claims(result: RunResult, claims: list[Claim]) -> RunResult:
    conclusion = Conclusion.of(claims)
    return replace(result, verdict=conclusion.verdict, claims=conclusion.claims, gaps=conclusion.gaps)


def verdicts(*outcomes: FailureOutcome) -> set[str]:
    """Those of the row and of a gate on it."""
    row = RowResult(outcomes)
    return {row.verdict, verdict_of({"row": row}, ["row"])}


def test_a_clean_random_run_passes(clean: RunResult) -> None:
    assert verdicts(outcome_of(clean)) == {"valid"}


def _raises(_: ClientGuarantees) -> Result:
    raise RuntimeError("broken checker")


@pytest.mark.parametrize(
    ("finish", "reason"),
    [(_raises, "broken checker"), (lambda checker: Result(checker.name), "the counts do not balance")],
)
def test_one_run_with_a_broken_checker_makes_the_row_unknown(
    clean: RunResult, monkeypatch: pytest.MonkeyPatch, finish: Callable[[ClientGuarantees], Result], reason: str
) -> None:
    monkeypatch.setattr(ClientGuarantees, "finish", finish)
    outcomes = (outcome_of(clean), check_run(SPEC), outcome_of(clean))
    assert verdicts(*outcomes) == {"unknown"}
    assert reason in RowResult(outcomes).evidence.gaps[0]


def test_a_tolerated_violation_hides_no_open_claim(clean: RunResult) -> None:
    """An invalid run tells only its first gap here, which alone would set it aside."""
    claims = [
        Claim(ClaimKind.ACKNOWLEDGED_RECORDS, refuted=1),
        Claim(ClaimKind.FAULT, gaps=[Gap(GapKind.NOT_TRIGGERED, "not triggered")]),
        Claim(ClaimKind.COMMITTED_OFFSETS, gaps=[Gap(GapKind.UNSETTLED, "nothing was compared")]),
    ]
    assert verdicts(outcome_of(clean), outcome_of(with_claims(clean, claims))) == {"unknown"}


def test_a_random_run_without_an_acknowledged_record_is_unknown(clean: RunResult) -> None:
    others = [claim for claim in clean.claims if claim.kind != ClaimKind.ACKNOWLEDGED_RECORDS]
    outcome = outcome_of(with_claims(clean, others))
    assert verdicts(outcome) == {"unknown"}
    assert RowResult((outcome,)).evidence.gaps == [NOTHING_ACKNOWLEDGED]


def test_a_scenario_without_an_acknowledged_record_is_unknown(monkeypatch: pytest.MonkeyPatch) -> None:
    """Its committed offset is still there, which must not be enough."""
    layout, read_back = layout_of(SUBJECT), ScriptedRun._read_back
    task = ScenarioTask(SUBJECT.spec, layout, scenarios(layout)["broker"][0])
    assert verdicts(simulate(task)) == {"valid"}

    def without_records(scripted: ScriptedRun, has_empty_leader: bool, writes_us: int, groups_us: int) -> object:
        monkeypatch.setattr(Copies, "acknowledged", [])
        return read_back(scripted, has_empty_leader, writes_us, groups_us)

    monkeypatch.setattr(ScriptedRun, "_read_back", without_records)
    row = RowResult((simulate(task),))
    assert (row.verdict, row.writable, row.evidence.gaps) == ("unknown", "unknown", [NOTHING_ACKNOWLEDGED])


def test_no_scenario_stands_in_for_one_that_compared_nothing() -> None:
    compared, idle = FailureOutcome(Evidence({"acknowledged records": 1})), FailureOutcome(Evidence())
    assert verdicts(compared, compared) == {"valid"}
    assert verdicts(compared, idle) == {"unknown"}
    assert verdicts(worse_of(compared, idle)) == {"unknown"}
