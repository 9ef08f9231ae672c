"""A coordinator is compared with the requests that it got. Each test changes one event of a correct run."""

import pytest
from checked_history import broken_rules, with_change
from transactional_run import transactional_run

from fencepost.checkers.kafka.offsets.commit_requests import CommitRequests
from fencepost.checkers.kafka.transactions.requests import TransactionRequests

FOLLOWS, TRUE = "TxnStateFollowsRequests", "TxnResponseIsTrue"


def broken(events) -> set[str]:
    return {*broken_rules(transactional_run().header, events, TransactionRequests, CommitRequests)}


def test_a_correct_run_is_checked_and_valid():
    verdicts = {result.checker: result.verdict for result in transactional_run().results}
    assert verdicts["transaction-requests"] == verdicts["commit-requests"] == "valid"


@pytest.mark.parametrize(
    ("f", "having", "change", "rule"),
    [
        ("txn-request", {"api": "commit"}, {"api": "abort"}, FOLLOWS),
        ("txn-request", {"api": "commit"}, {"api": "verify"}, FOLLOWS),
        ("txn-request", {"api": "commit"}, {"producer": [7, 0]}, TRUE),
        ("txn-request", {"api": "add"}, {"producer": [7, 0]}, FOLLOWS),
        ("txn-request", {"api": "add"}, {"partitions": ["other-0"]}, TRUE),
        ("txn-state-written", {"why": "init"}, {"timeout_us": 1}, FOLLOWS),
        ("txn-state-written", {"state": "PrepareCommit"}, {"partitions": []}, FOLLOWS),
        ("txn-state-written", {"state": "CompleteCommit"}, {"timeout_us": 1}, FOLLOWS),
        ("txn-state-written", {"why": "timeout"}, {"state": "PrepareCommit"}, FOLLOWS),
        ("txn-state-written", {"state": "Ongoing"}, {"partitions": []}, "WrittenOnlyIfAdded"),
        ("txn-response", {"error": None}, {"producer": [7, 0]}, TRUE),
        ("txn-response", {"error": None}, {"error": "PRODUCER_FENCED"}, TRUE),
        ("group-request", {"api": "txn-commit"}, {"generation": 99}, "CommitAppendedAsSent"),
    ],
)
def test_a_difference_breaks_a_rule(f, having, change, rule):
    assert rule in broken(with_change(transactional_run().events, f, having, change))
