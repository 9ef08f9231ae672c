"""The verdict on the cases of `exec`, and which run without faults they can build on."""

from types import SimpleNamespace

import pytest

from fencepost.checkers.core.claims import Claim, ClaimKind
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.tools.applications.deployment.scenarios import Schedule
from fencepost.harness.tools.applications.running.exec_result import CaseResult, ExecResult
from fencepost.harness.tools.applications.running.series import Reference, can_build_on

PASSED = CaseResult("passed", SeedOutcome(1, "valid", claims=[Claim(ClaimKind.PIPELINE, confirmed=1)]))


@pytest.mark.parametrize(
    ("result", "verdict"),
    [
        (ExecResult([PASSED]), "valid"),
        (ExecResult([PASSED, CaseResult("rebalance", None, not_applicable="it has no group")]), "valid"),
        (ExecResult([PASSED, CaseResult("left", None)]), "unknown"),
        (ExecResult([PASSED], stopped="interrupted"), "unknown"),
        (ExecResult([CaseResult("rebalance", None, not_applicable="it has no group")]), "unknown"),
        (ExecResult([CaseResult("failed", SeedOutcome(1, "invalid")), CaseResult("left", None)]), "invalid"),
    ],
)
def test_exec_is_valid_only_if_every_applicable_case_has_passed(result: ExecResult, verdict: str) -> None:
    assert result.conclusion().verdict == verdict


@pytest.mark.parametrize(
    ("kind", "needs_baseline", "is_interrupted", "needs_work", "expected"),
    [
        (GapKind.LATE_CLUSTER, False, False, True, True),
        (GapKind.LATE_CLUSTER, True, False, True, False),
        (GapKind.LATE_CLUSTER, False, True, True, False),
        (GapKind.NOT_CHECKED, False, False, True, False),
        (GapKind.NOT_CHECKED, False, False, False, True),
        (GapKind.NOT_CHECKED, True, False, False, False),
        (GapKind.COMMAND_FAILED, False, False, False, False),
        (GapKind.UNFINISHED, False, False, False, False),
    ],
)
def test_cases_follow_an_unknown_reference_run_only_if_they_do_not_depend_on_what_it_lacks(
    kind: GapKind, needs_baseline: bool, is_interrupted: bool, needs_work: bool, expected: bool
) -> None:
    run = SimpleNamespace(gaps=[Gap(kind, "why")])
    result = SimpleNamespace(verdict="unknown", run=run, is_interrupted=is_interrupted)
    watched, plan = (
        SimpleNamespace(result=result, reference=Reference()),
        SimpleNamespace(needs_baseline=needs_baseline),
    )
    assert can_build_on(plan, watched, [Schedule("lost-ack", ["lost-ack"])], needs_work) is expected
