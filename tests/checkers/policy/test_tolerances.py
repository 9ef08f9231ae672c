"""A tolerance is as narrow as its reason: an unrelated bug beside a tolerated loss, or after it, is still caught."""

from functools import partial

import pytest
from tolerances.tolerance_pairs import PAIRS
from tolerances.tolerance_scenarios import SCENARIOS, gains
from tolerances.tolerance_sites import lines_run_by, sites
from written.partition_history import KEY
from written.tolerated_history import AFTER, BESIDE, OFFSETS, SECOND, Cluster, checked

from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.replication.logs import WEAK, Replication
from fencepost.checkers.policy import causes
from fencepost.checkers.policy.policy import Policy
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.suite.settlement import conclude
from fencepost.histories.event import OK
from fencepost.histories.header import Header

each_scenario = pytest.mark.parametrize("case", SCENARIOS, ids=lambda case: case.build.__name__)


def violated(results: list[Result]) -> set[str]:
    return {violation.rule for result in results for violation in result.violations}


def test_every_reason_has_a_scenario():
    defined = {value for value in vars(causes).values() if isinstance(value, causes.Reason)}
    assert (
        defined - set(causes.WAIVERS)
        == set(causes.REASONS)
        == {case.reason for case in (*SCENARIOS, *PAIRS)} - set(causes.WAIVERS)
    )


@each_scenario
def test_the_loss_alone_is_tolerated_and_counted(case):
    results = case.build(None)
    assert violated(results) == set()
    listed = [excuse.reason for result in results for excuse in result.excused]
    skipped = [reason for result in results for _, reason in result.unchecked]
    assert case.reason.name in listed + skipped
    left_out = conclude({}, [], results).evidence.left_out
    assert left_out.get("expected losses", 0) == len(listed)
    assert all(any(what.endswith(f"({reason})") for what in left_out) for reason in skipped)


@each_scenario
@pytest.mark.parametrize("where", [BESIDE, AFTER])
def test_an_unrelated_bug_is_caught(case, where):
    assert getattr(case, where) in violated(case.build(where))


@pytest.mark.parametrize("pair", PAIRS, ids=lambda pair: pair.build.__name__)
def test_a_mistake_just_outside_a_tolerance_is_caught(pair):
    tolerated = pair.build(False)
    assert violated(tolerated) == set()
    assert any(pair.reason.name in claim.waived + claim.losses for result in tolerated for claim in result.claims)
    assert pair.rule in violated(pair.build(True))


def test_each_tolerance_of_an_invariant_has_its_pair():
    """Add a function to `tolerance_pairs` whose tolerated history reaches the line that this test names."""
    reached = {
        (file, line, reason.name)
        for case in (*SCENARIOS, *PAIRS)
        for file, line in lines_run_by(partial(case.build, None if case in SCENARIOS else False))
        for reason in (case.reason, *getattr(case, "also", ()))
    }
    assert sorted(set(sites()) - reached) == []


@pytest.mark.parametrize(("excuses", "verdict"), [(True, "valid"), (False, "unknown")])
def test_a_check_is_skipped_only_for_a_reason_that_the_policy_tolerates(excuses, verdict):
    header = Header(excuses=excuses)
    checker = Replication(header, SharedState(header, Policy(header)))
    for _ in range(2):
        checker.skip(WEAK, causes.UNSEEN_BOUNCE)
    result = checker.finish()
    assert (result.verdict, result.unchecked) == (verdict, {("WeakIsr", "unseen-bounce"): 2})


@pytest.mark.parametrize("lost", [f"billing/{KEY}=1(a g1 at 0)", f"billing#current#a=e1 after e0 STABLE [{KEY}]"])
def test_a_lost_commit_excuses_only_a_repetition_and_a_lost_assignment_only_a_second_owner(lost):
    history = Cluster(reports_rebalances=True, recovery_us={"clients": SECOND})
    history.lose(OFFSETS, lost, is_requested=True)
    for consumer in "ab":
        gains(history, consumer, "billing")
        polled = {"group": "billing", "consumer": consumer, "records": {KEY: [[0, "r"]]}}
        history.add(OK, "poll", process=1, value=polled)
        gains(history, consumer, "billing", "orders-1")
        value = {"consumer": consumer, "member": consumer, "how": "revoked", "partitions": [KEY], "committed": True}
        history.observe("consumer-rebalanced", 1001, "billing", value, generation=1)
    results = checked(history.header, history.events, "delivery", "ownership")
    assert violated(results) == {"NoDoubleClientAssignment" if "/" in lost else "CleanHandOver"}
