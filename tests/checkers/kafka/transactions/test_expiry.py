"""What the expiry of producers and of ids may do to a producer, and what it may not."""

import pytest
from checked_history import broken_rules
from partition_history import PartitionHistory

from fencepost.checkers.kafka.transactions.requests import TransactionRequests
from fencepost.checkers.kafka.transactions.timeouts import TransactionTimeouts

REQUEST = {"producer": "p", "timeout_us": 1_000_000, "sends": []}
SPURIOUS = ["NoSpuriousFatalError"]


@pytest.mark.parametrize(("expiration_us", "rules"), [(1, []), (60_000_000, SPURIOUS)])
def test_a_transaction_may_have_to_abort_if_the_partition_can_have_forgotten_its_verification(expiration_us, rules):
    history = PartitionHistory(transactions=True, timing={"producer_id_expiration_us": expiration_us})
    history.observe("txn-coordinator-loaded", 1, "__transaction_state", {}, coordinator_epoch=1)
    history.asks("init-transactions", "app", REQUEST, "ok", REQUEST)
    history.add("invoke", "txn", process=0, key="app", value=REQUEST)
    history.add("fail", "txn", process=0, key="app", value=REQUEST, error="INVALID_TXN_STATE", transaction_version=2)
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
