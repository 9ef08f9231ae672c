"""What the expiry of producers and of ids may do to a producer, and what it may not."""

import pytest
from written.checked_history import broken_rules
from written.partition_history import KEY, PartitionHistory
from written.producer_history import EXPIRATION_US, ProducerHistory

from fencepost.checkers.kafka.replication.producer_expiry import ProducerExpiry
from fencepost.checkers.kafka.transactions.markers import Markers
from fencepost.checkers.kafka.transactions.requests import TransactionRequests
from fencepost.checkers.kafka.transactions.timeouts import TransactionTimeouts

REQUEST = {"producer": "p", "timeout_us": 1_000_000, "sends": []}
SPURIOUS = ["NoSpuriousFatalError"]


@pytest.mark.parametrize(
    ("change", "ending", "rules"),
    [
        ({}, {}, []),
        ({"key": "__consumer_offsets-0"}, {"fatal": True, "offsets": {KEY: 1}}, []),
        ({"key": "__consumer_offsets-0"}, {"fatal": True}, SPURIOUS),
        ({}, {"fatal": True, "offsets": {KEY: 1}}, SPURIOUS),
        ({"key": "audit-0"}, {}, SPURIOUS),
        ({"producer": 8}, {}, SPURIOUS),
        (None, {}, SPURIOUS),
    ],
)
def test_a_transaction_may_fail_only_if_its_own_verification_has_expired(change, ending, rules):
    history = ProducerHistory()
    history.begin()
    history.idle()
    if change is not None:
        history.forgets_verification(**change)
    history.fails("INVALID_TXN_STATE", **ending)
    assert broken_rules(history.header, history.events, TransactionTimeouts) == rules


@pytest.mark.parametrize(
    ("steps", "rules"),
    [
        ("batch marker idle forgets marker", []),
        ("batch marker idle marker", SPURIOUS),
        ("batch marker idle forgets", SPURIOUS),
        ("batch marker forgets marker", SPURIOUS),
        ("batch marker idle follower_forgets marker", SPURIOUS),
        ("batch marker idle forgets batch marker", SPURIOUS),
    ],
)
def test_a_sequence_may_be_refused_only_if_a_marker_has_followed_the_expiry_of_its_producer(steps, rules):
    history = ProducerHistory()
    for step in steps.split():
        getattr(history, step)()
    history.begin()
    history.fails("OUT_OF_ORDER_SEQUENCE_NUMBER")
    assert broken_rules(history.header, history.events, TransactionTimeouts) == rules


@pytest.mark.parametrize(
    ("start", "leader", "version", "rules"),
    [(3, 2, 2, []), (2, 2, 2, SPURIOUS), (3, 3, 2, SPURIOUS), (3, 2, 1, SPURIOUS)],
)
def test_a_sequence_may_be_refused_by_a_leader_that_has_skipped_the_deleted_batch(start, leader, version, rules):
    history = ProducerHistory()
    history.begin()
    history.idle()
    history.starts_over(2, 1, start)
    history.leads(leader, 1, (1, 2, 3))
    history.fails("OUT_OF_ORDER_SEQUENCE_NUMBER", version, sends=[[KEY, "w", 2], [KEY, "x", None]])
    assert broken_rules(history.header, history.events, TransactionTimeouts) == rules


@pytest.mark.parametrize(
    ("error", "has_committed", "rules"),
    [
        ("PRODUCER_FENCED", False, []),
        ("PRODUCER_FENCED", True, SPURIOUS),
        ("OUT_OF_ORDER_SEQUENCE_NUMBER", False, SPURIOUS),
    ],
)
def test_a_timeout_explains_a_fencing_only_until_the_producer_commits_again(error, has_committed, rules):
    history = ProducerHistory()
    history.writes_state("Ongoing", "add")
    history.idle()
    history.writes_state("PrepareAbort", "timeout")
    if has_committed:
        history.begin()
        history.add("ok", "txn", process=0, key="app", value={"producer": "p", "sends": [[KEY, "a", 0]]})
    history.begin()
    history.fails(error)
    assert broken_rules(history.header, history.events, TransactionTimeouts) == rules


@pytest.mark.parametrize(
    ("steps", "is_violation"),
    [("idle forgets", False), ("idle", True), ("forgets idle", True), ("idle follower_forgets", True)],
)
def test_an_old_epoch_may_be_accepted_only_after_the_producer_has_expired(steps, is_violation):
    history = ProducerHistory()
    history.marker(epoch=1)
    for step in steps.split():
        getattr(history, step)()
    history.batch()
    assert ("ProducerFencing" in broken_rules(history.header, history.events, Markers)) == is_violation


@pytest.mark.parametrize(("error", "rules"), [("OUT_OF_ORDER_SEQUENCE_NUMBER", []), ("PRODUCER_FENCED", SPURIOUS)])
def test_a_deleted_topic_explains_no_fencing(error, rules):
    history = ProducerHistory()
    history.add("invoke", "delete-topic", process=9, key="orders", value={})
    history.begin()
    history.fails(error)
    assert broken_rules(history.header, history.events, TransactionTimeouts) == rules


@pytest.mark.parametrize(("expiration_us", "rules"), [(10_000, []), (60_000, SPURIOUS)])
def test_an_id_whose_first_append_failed_is_as_old_as_its_request(expiration_us, rules):
    history = PartitionHistory(transactions=True, timing={"transactional_id_expiration_us": expiration_us})
    history.add("invoke", "init-transactions", process=0, key="app", value=REQUEST)
    for _ in range(20):  # each event takes a millisecond
        history.observe("txn-coordinator-loaded", 1, "__transaction_state-0", {}, coordinator_epoch=1)
    for offset, (state, why) in enumerate((("Empty", "init"), ("Dead", "expired"))):
        place = {"partition": "__transaction_state-0", "record_offset": offset}
        written = {"state": state, "why": why, "partitions": [], "timeout_us": 1_000_000, **place}
        batch = {"topic_id": "state", "base_offset": offset, "records": [f"app={state}"], "role": "leader"}
        history.observe("log-append", 1, "__transaction_state-0", batch, leader_epoch=1)
        history.observe("txn-state-written", 1, "app", written, producer_id=1, producer_epoch=0, coordinator_epoch=1)
    assert broken_rules(history.header, history.events, TransactionTimeouts) == rules


@pytest.mark.parametrize(("epoch", "rules"), [(-1, []), (0, ["TxnStateFollowsRequests"])])
def test_an_id_that_the_log_lacks_expires_only_without_an_epoch(epoch, rules):
    history = PartitionHistory(
        transactions=True, properties={"offsets.topic.num.partitions": "1"}, observations=["txn-request"]
    )
    place = {"partition": "__transaction_state-0", "record_offset": 0}
    written = {"state": "Dead", "why": "expired", "partitions": [], "timeout_us": 1_000_000, **place}
    batch = {"topic_id": "state", "base_offset": 0, "records": ["app=Dead"], "role": "leader"}
    history.observe("log-append", 1, "__transaction_state-0", batch, leader_epoch=1)
    history.observe("txn-state-written", 1, "app", written, producer_id=1, producer_epoch=epoch, coordinator_epoch=1)
    assert broken_rules(history.header, history.events, TransactionRequests) == rules


@pytest.mark.parametrize("change", [{}, {"key": "audit-0"}, {"producer": 8}])
def test_a_batch_may_be_overtaken_only_if_its_own_verification_has_expired(change):
    history = ProducerHistory()
    history.leads(1, 0, (1, 2, 3))
    history.begin()
    history.idle()
    history.forgets_verification(**change)
    history.batch()
    history.reaches(1, 0, 1, (1, 2, 3))
    history.fails("OUT_OF_ORDER_SEQUENCE_NUMBER", sends=[[KEY, "x", None], [KEY, "r0", 0]])
    rules = broken_rules(history.header, history.events, Markers, TransactionTimeouts)
    assert rules == [*(["ProducerOrder", *SPURIOUS] if change else []), "NoHangingTransaction"], "no marker follows"


@pytest.mark.parametrize(
    ("former_leader", "verifications", "redirected", "is_wrong"),
    [(2, 1, "r0", False), (2, 1, "another record", True), (2, 2, "r0", True), (1, 1, "r0", True)],
)
def test_a_first_batch_that_went_to_a_former_leader_may_be_overtaken(
    former_leader, verifications, redirected, is_wrong
):
    history = ProducerHistory()
    history.leads(former_leader, 0, (1, 2, 3))
    history.leads(1, 0, (1, 2, 3))
    history.begin()
    history.observe("batch-redirected", 1001, KEY, {"record": redirected})
    for number in range(verifications):
        request = {"request": number, "api": "verify", "producer": [7, 0], "partitions": [KEY]}
        history.add("observe", "txn-request", node=1, key="app", value=request)
    history.batch()
    history.reaches(1, 0, 1, (1, 2, 3))
    history.fails("OUT_OF_ORDER_SEQUENCE_NUMBER", sends=[[KEY, "x", None], [KEY, "r0", 0]])
    rules = broken_rules(history.header, history.events, Markers, TransactionTimeouts)
    assert rules == [*["ProducerOrder", *SPURIOUS] * is_wrong, "NoHangingTransaction"], "no marker follows"


def test_a_verification_is_as_old_as_the_history_shows_whatever_its_broker_says():
    history = ProducerHistory()
    history.idle()
    history.begin()
    history.forgets_verification(age_us=10 * EXPIRATION_US)
    history.fails("INVALID_TXN_STATE")
    assert broken_rules(history.header, history.events, TransactionTimeouts) == SPURIOUS


@pytest.mark.parametrize(("is_idle", "rules"), [(True, []), (False, ["ProducerKeptUntilExpiry"])])
def test_a_replica_forgets_only_an_idle_producer(is_idle, rules):
    history = ProducerHistory()
    history.batch()
    if is_idle:
        history.idle()
    history.forgets()
    assert broken_rules(history.header, history.events, ProducerExpiry) == rules
