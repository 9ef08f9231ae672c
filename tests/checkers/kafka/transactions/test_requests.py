"""A coordinator is compared with the requests that it got. Each test changes one event of a correct run."""

import pytest
from small_runs.transactional_run import transactional_run
from written.checked_history import broken_rules, result_of, with_change
from written.producer_history import HOME, ProducerHistory

from fencepost.checkers.kafka.offsets.commit_requests import CommitRequests
from fencepost.checkers.kafka.transactions.requests import TransactionRequests
from fencepost.histories.group_partitions import group_partition

FOLLOWS, TRUE = "TxnStateFollowsRequests", "TxnResponseIsTrue"
BUSY = "CONCURRENT_TRANSACTIONS"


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


@pytest.mark.parametrize(
    ("state", "is_settled", "is_alone", "responses", "is_false"),
    [
        ("Ongoing", True, True, 3, True),
        ("Ongoing", True, False, 3, False),
        ("Ongoing", True, True, 2, False),
        ("Ongoing", False, True, 3, False),
        ("PrepareAbort", True, True, 3, False),
    ],
)
def test_a_coordinator_is_busy_only_while_a_change_is_in_progress(state, is_settled, is_alone, responses, is_false):
    history = ProducerHistory(properties={"offsets.topic.num.partitions": "1"}, observations=["txn-request"])
    history.writes_state(state, "add")
    if is_settled:
        history.observe("txn-coordinator-loaded", 1, HOME, {}, coordinator_epoch=2)
    if not is_alone:
        history.observe("txn-request", 1, "app", {"api": "add", "producer": [7, 0], "request": 99})
    for number in range(responses):
        history.observe("txn-request", 1, "app", {"api": "commit", "producer": [6, 0], "request": number})
        history.add("observe", "txn-response", node=1, key="app", value={"request": number}, error=BUSY)
    assert (TRUE in broken_rules(history.header, history.events, TransactionRequests)) == is_false


@pytest.mark.parametrize(("is_committed", "has_resigned"), [(True, False), (True, True), (False, False)])
def test_a_coordinator_answers_from_memory_between_its_logs_deletion_and_its_resignation(is_committed, has_resigned):
    history = ProducerHistory(properties={"offsets.topic.num.partitions": "1"}, observations=["txn-request"])
    history.writes_state("Ongoing", "add", partitions=("orders-0",))
    if is_committed:
        history.commits_states()
    history.observe("replica-stopped", 1, HOME, {"topic_id": "state", "deleted": True}, leader_epoch=0)
    if has_resigned:
        history.observe("txn-coordinator-unloaded", 1, HOME, {}, coordinator_epoch=1)
    request = {"api": "add", "producer": [7, 0], "partitions": ["orders-0"], "request": 1}
    history.observe("txn-request", 1, "app", request)
    history.observe("txn-response", 1, "app", {"request": 1})
    is_true = TRUE not in broken_rules(history.header, history.events, TransactionRequests)
    assert is_true == (is_committed and not has_resigned)


def test_a_deposed_coordinator_does_not_know_the_state_of_its_successor():
    history = ProducerHistory(properties={"offsets.topic.num.partitions": "1"}, observations=["txn-request"])
    history.observe("txn-coordinator-loaded", 2, HOME, {}, coordinator_epoch=0)
    history.writes_state("Ongoing", "add", partitions=("orders-0",))
    history.commits_states()
    history.observe("replica-stopped", 2, HOME, {"topic_id": "state", "deleted": True}, leader_epoch=0)
    request = {"api": "add", "producer": [7, 0], "partitions": ["orders-0"], "request": 1}
    history.observe("txn-request", 2, "app", request)
    history.observe("txn-response", 2, "app", {"request": 1})
    assert TRUE in broken_rules(history.header, history.events, TransactionRequests)


@pytest.mark.parametrize(
    ("last", "is_loaded", "described", "is_true"),
    [
        ("PrepareCommit", True, ("PrepareCommit", ["orders-0"], 0), True),
        ("PrepareCommit", True, ("PrepareCommit", [], 0), True),
        ("PrepareCommit", True, ("PrepareCommit", ["other-0"], 0), False),
        ("PrepareCommit", True, ("PrepareCommit", ["orders-0"], 1), False),
        ("PrepareCommit", True, ("PrepareAbort", ["orders-0"], 0), False),
        ("PrepareCommit", True, ("Ongoing", ["orders-0"], 0), False),
        ("PrepareCommit", False, ("Ongoing", ["orders-0"], 0), True),
        ("Ongoing", True, ("Ongoing", [], 0), False),
        ("Ongoing", True, ("Empty", [], -1), False),
        ("Ongoing", False, ("Empty", [], -1), True),
    ],
)
def test_a_coordinator_describes_its_last_state_unless_that_append_may_have_failed(last, is_loaded, described, is_true):
    history = ProducerHistory(properties={"offsets.topic.num.partitions": "1"}, observations=["txn-request"])
    history.writes_state("Ongoing", "add", partitions=("orders-0",))
    history.writes_state(last, "end", partitions=("orders-0",))
    if is_loaded:
        history.observe("txn-coordinator-loaded", 1, HOME, {}, coordinator_epoch=2)
    state, partitions, epoch = described
    value = {"state": state, "partitions": partitions}
    history.observe("txn-described", 1, "app", value, coordinator_epoch=2, producer_id=7, producer_epoch=epoch)
    assert (TRUE not in broken_rules(history.header, history.events, TransactionRequests)) == is_true


@pytest.mark.parametrize("is_home", [True, False])
def test_a_groups_partition_is_added_while_zookeeper_has_only_a_part_of_the_topic(is_home):
    properties = {"offsets.topic.num.partitions": "3"}
    observations = ["txn-request", "log-append", "metadata-applied"]
    history = ProducerHistory(properties=properties, observations=observations, zookeepers=[201], target="kafka")
    state = {"topic_id": "offsets", "partition": 0, "leader": 1, "isr": [1], "replicas": [1]}
    history.commit(
        ("TopicRecord", {"name": "__consumer_offsets", "topic_id": "offsets"}),
        ("PartitionRecord", state | {"leader_epoch": 0, "partition_epoch": 0}),
    )
    home = group_partition("billing", 3, history.header.coordinator_hash)
    assert home != 0
    history.observe("txn-request", 1, "app", {"api": "add", "producer": [7, 0], "group": "billing", "request": 1})
    history.writes_state("Ongoing", "add", partitions=(f"__consumer_offsets-{home if is_home else 0}",))
    violations = result_of(history.header, history.events, TransactionRequests).violations
    assert any(history.events[-1].index in one.events for one in violations) != is_home


@pytest.mark.parametrize(
    ("release", "version", "raised_by", "is_true"),
    [("4.0.1", 1, 1, True), ("4.0.1", 2, 1, False), ("4.0.0", 2, 1, True), ("4.0.0", 2, 2, False)],
)
def test_a_failed_abort_leaves_a_raised_epoch_only_in_version_1_and_in_one_release(
    release, version, raised_by, is_true
):
    properties = {"offsets.topic.num.partitions": "1"}
    history = ProducerHistory(properties=properties, observations=["txn-request"], release=release)
    history.writes_state("Ongoing", "add", partitions=("orders-0",), transaction_version=version)
    value = {"state": "Ongoing", "partitions": ["orders-0"]}
    history.observe("txn-described", 1, "app", value, coordinator_epoch=1, producer_id=7, producer_epoch=raised_by)
    assert (TRUE not in broken_rules(history.header, history.events, TransactionRequests)) == is_true
