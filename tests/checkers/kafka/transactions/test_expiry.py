"""What the expiry of producers and of ids may do to a producer, and what it may not."""

import pytest
from checked_history import broken_rules
from partition_history import PartitionHistory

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
