"""A violation names KAFKA-17754 only if a delayed request of protocol version 1 explains it."""

import pytest
from written.checked_history import broken_rules
from written.producer_history import HOME, ProducerHistory

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.kafka.transaction_flaw import known_flaw
from fencepost.checkers.kafka.transactions.timeouts import TransactionTimeouts
from fencepost.checkers.policy.policy import Policy
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.transaction_losses import FindingBasis
from fencepost.harness.judging.questions import known_flaws
from fencepost.harness.judging.run import run
from fencepost.harness.spec.schedules.bug_reproductions import bug_reproduction


@pytest.mark.parametrize(
    ("bug_id", "is_named"), [("KAFKA-17754", True), ("KAFKA-6119", False), ("TXN-PARTIAL-LOAD", False)]
)
def test_only_a_delayed_request_is_the_known_flaw(bug_id, is_named):
    results = run(bug_reproduction(bug_id).run).results
    messages = [violation.message for result in results for violation in result.violations]
    assert {"KAFKA-17754" in message for message in messages} == {is_named}
    assert {"which repairs that flaw" in message for message in messages} == {is_named}


def test_the_flaw_is_not_named_if_the_run_also_fails_with_it_repaired(monkeypatch):
    monkeypatch.setattr(known_flaws, "with_epoch_per_transaction", list)
    results = run(bug_reproduction("KAFKA-17754").run).results
    assert {"KAFKA-17754" in violation.message for result in results for violation in result.violations} == {False}


def test_the_flaw_explains_nothing_that_begins_after_the_delayed_request():
    result = run(bug_reproduction("KAFKA-17754").run)
    state = SharedState(result.header, Policy(result.header))
    for event in result.events:
        for _, take in state.updates(event):
            take(event)
    subject = FindingBasis((), dict.fromkeys(state.transaction_logs.states, NEVER))
    (late,) = known_flaw(state, subject, is_real=False).events
    assert known_flaw(state, subject._replace(shown_by=late), is_real=False) is None
    assert known_flaw(state, subject._replace(since=len(result.events)), is_real=False) is None


def test_a_deposed_coordinator_is_no_reason_for_a_failed_verification():
    history = ProducerHistory()
    history.observe("txn-coordinator-loaded", 2, HOME, {}, coordinator_epoch=2)
    history.begin()
    history.fails("TRANSACTION_ABORTABLE")
    assert broken_rules(history.header, history.events, TransactionTimeouts) == ["NoSpuriousFatalError"]


@pytest.mark.parametrize(
    ("asked", "is_slow", "is_over", "is_spurious"),
    [
        (1, False, False, False),
        (None, True, False, False),
        (None, False, False, True),
        (2, False, False, True),
        (1, True, True, True),
    ],
)
def test_an_abort_that_was_not_written_may_fence_the_producer(asked, is_slow, is_over, is_spurious):
    """asked: the broker that gets a rival's request. is_over: that was in an earlier, completed transaction."""
    history = ProducerHistory()
    history.idle()
    history.writes_state("Ongoing", "add")
    if asked is not None:
        history.observe("txn-request", asked, "app", {"api": "init", "producer": [-1, -1], "request": 1})
    if is_slow:
        history.idle()
    if is_over:
        history.writes_state("CompleteCommit", "markers")
    history.begin()
    history.fails("PRODUCER_FENCED", fatal=True)
    assert broken_rules(history.header, history.events, TransactionTimeouts) == ["NoSpuriousFatalError"] * is_spurious
