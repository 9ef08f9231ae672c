"""A violation names KAFKA-17754 only if a delayed request of protocol version 1 explains it."""

import pytest
from checked_history import broken_rules
from partition_history import PartitionHistory

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.kafka.transactions.timeouts import TransactionTimeouts
from fencepost.checkers.kafka.transactions.version_1 import known_flaw
from fencepost.checkers.policy.policy import Policy
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.transaction_losses import Subject
from fencepost.harness.runs.run import run
from fencepost.harness.schedules.bug_reproductions import bug_reproduction


@pytest.mark.parametrize(("bug_id", "is_named"), [("KAFKA-17754", True), ("KAFKA-6119", False)])
def test_only_a_delayed_request_is_the_known_flaw(bug_id, is_named):
    results = run(bug_reproduction(bug_id).run).results
    messages = [violation.message for result in results for violation in result.violations]
    assert {"This is KAFKA-17754" in message for message in messages} == {is_named}


def test_the_flaw_explains_nothing_that_begins_after_the_delayed_request():
    result = run(bug_reproduction("KAFKA-17754").run)
    state = SharedState(result.header, Policy(result.header))
    for event in result.events:
        for _, take in state.updates(event):
            take(event)
    subject = Subject((), dict.fromkeys(state.transaction_logs.states, NEVER))
    (late,) = known_flaw(state, subject, is_real=False).events
    assert known_flaw(state, subject._replace(shown_by=late), is_real=False) is None
    assert known_flaw(state, subject._replace(since=len(result.events)), is_real=False) is None


@pytest.mark.parametrize(("is_unloaded", "rules"), [(False, []), (True, ["NoSpuriousFatalError"])])
def test_a_transaction_may_have_to_abort_while_a_deposed_coordinator_verifies(is_unloaded, rules):
    history, home = PartitionHistory(transactions=True), "__transaction_state"
    for node in (1, 2):
        history.observe("txn-coordinator-loaded", node, home, {}, coordinator_epoch=node)
    if is_unloaded:
        history.observe("txn-coordinator-unloaded", 1, home, {}, coordinator_epoch=2)
    request = {"producer": "p", "timeout_us": 1_000_000, "sends": []}
    history.asks("init-transactions", "app", request, "ok", request)
    history.add("invoke", "txn", process=0, key="app", value=request)
    history.add(
        "fail", "txn", process=0, key="app", value=request, error="TRANSACTION_ABORTABLE", transaction_version=1
    )
    assert broken_rules(history.header, history.events, TransactionTimeouts) == rules
