"""Epochs, fencing, and the partitions of a transaction."""

import pytest
from model_parts.live_cluster import SECOND
from model_parts.transactional_cluster import ID, ORDERS, TransactionalCluster

from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AdminRequest
from fencepost.model.protocol.data import InitProducerIdRequest, ProduceRequest
from fencepost.model.protocol.group import FindCoordinatorRequest
from fencepost.model.protocol.transaction import AddPartitionsToTxnRequest, EndTxnRequest


def init(name: str = ID, timeout_us: int = SECOND, held: tuple[int, int] = (-1, -1)) -> InitProducerIdRequest:
    return InitProducerIdRequest("User:admin", name, timeout_us, *held)


def test_bad_requests_are_refused() -> None:
    live = TransactionalCluster()
    found = live.ask(1, FindCoordinatorRequest(ID, for_transactions=True))
    assert found.coordinator_id == live.coordinator()
    requests = (init(""), init(held=(5, -1)), init(timeout_us=0), init(timeout_us=91 * SECOND))
    assert [live.ask(found.coordinator_id, request).error for request in requests] == [
        errors.INVALID_REQUEST,
        errors.INVALID_REQUEST,
        *[errors.INVALID_TRANSACTION_TIMEOUT] * 2,
    ]
    assert live.ask(found.coordinator_id % 3 + 1, init()).error == errors.NOT_COORDINATOR
    assert live.add((7, 0)).error == errors.INVALID_PRODUCER_ID_MAPPING


@pytest.mark.parametrize("version", [1, 2])
def test_a_successor_aborts_the_open_transaction_and_fences_its_producer(version: int) -> None:
    live = TransactionalCluster(version)
    old = live.init()
    live.write(old)
    assert live.ask(live.coordinator(), init()).error == errors.CONCURRENT_TRANSACTIONS
    assert live.init() == (old[0], 2)
    assert live.markers() == [(False, 1)]
    assert live.end(old, True).error == live.add(old).error == errors.PRODUCER_FENCED


def test_a_retry_for_the_next_epoch_gets_the_same_one_even_after_a_failover() -> None:
    live = TransactionalCluster(1)
    first = live.init()
    second = live.init(first)
    live.fail_over()
    assert live.init(first) == second == (first[0], 1)
    live.init()
    assert live.ask(live.coordinator(), init(held=second)).error == errors.PRODUCER_FENCED


def test_the_last_epoch_is_followed_by_a_new_producer_id() -> None:
    live = TransactionalCluster(1, fencepost_producer_epoch_max="3")
    last = [live.init() for _ in range(3)][-1]
    rotated = live.init(last)
    assert (last[1], rotated[1]) == (2, 0)
    assert rotated[0] != last[0]
    assert live.init(last) == live.init(last) == rotated


def test_in_kafka_only_one_retry_survives_a_new_producer_id() -> None:
    live = TransactionalCluster(1, ("TXN-SECOND-RETRY",), fencepost_producer_epoch_max="3")
    last = [live.init() for _ in range(3)][-1]
    assert live.init(last) == live.init(last)
    assert live.ask(live.coordinator(), init(held=last)).error == errors.PRODUCER_FENCED


def test_partitions_are_added_all_or_none_and_verified() -> None:
    live = TransactionalCluster(1)
    producer = live.init()
    assert live.add(producer, ORDERS, ("orders", 9), ("__consumer_offsets", 0)).refused == {
        ORDERS: errors.OPERATION_NOT_ATTEMPTED,
        ("orders", 9): errors.UNKNOWN_TOPIC_OR_PARTITION,
        ("__consumer_offsets", 0): errors.TOPIC_AUTHORIZATION_FAILED,
    }
    assert live.add(producer).error is live.add(producer).error is None
    verified = live.ask_patiently(AddPartitionsToTxnRequest(ID, *producer, (ORDERS, ("orders", 1)), True, True))
    assert verified.refused == {("orders", 1): errors.TRANSACTION_ABORTABLE}
    assert live.written() == ["Empty", "Ongoing"]


def test_every_request_needs_the_right_to_its_transactional_id() -> None:
    live = TransactionalCluster()
    acl = {
        "principal": "User:x",
        "operation": "ALL",
        "permission": "DENY",
        "resource_type": "transactional-id",
        "resource_name": ID,
    }
    assert live.ask(1, AdminRequest("create-acl", acl)).error is None
    live.run(SECOND // 5)
    requests = (
        FindCoordinatorRequest(ID, "User:x", True),
        InitProducerIdRequest("User:x", ID, SECOND),
        AddPartitionsToTxnRequest(ID, 0, 0, (ORDERS,), principal="User:x"),
        EndTxnRequest(ID, 0, 0, True, 2, "User:x"),
        ProduceRequest(*ORDERS, ("a",), -1, SECOND, "User:x", 0, 0, 0, transactional_id=ID),
    )
    assert {live.ask(1, request).error for request in requests} == {errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED}
