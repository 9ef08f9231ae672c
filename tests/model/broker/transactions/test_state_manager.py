"""Failovers of the coordinator, failed appends, and markers that must be sent again."""

from model_parts.live_cluster import MS, SECOND, LiveCluster
from model_parts.transactional_cluster import ID, ORDERS, TransactionalCluster

from fencepost.model.protocol import errors
from fencepost.model.protocol.group import FindCoordinatorRequest
from fencepost.model.protocol.transaction import AddPartitionsToTxnRequest, EndTxnRequest
from fencepost.nemesis.core.targets import TargetBindings, candidates


def test_a_fault_can_target_the_coordinator_of_an_id() -> None:
    target = {"role": "transaction-coordinator", "transactional_id": ID}
    assert candidates(target, LiveCluster().cluster, TargetBindings()) == []
    live = TransactionalCluster(transaction_state_log_num_partitions="5")
    found = live.ask(1, FindCoordinatorRequest(ID, for_transactions=True))
    assert candidates(target, live.cluster, TargetBindings()) == [found.coordinator_id]


def test_an_ongoing_transaction_survives_a_failover() -> None:
    live = TransactionalCluster()
    producer, first = live.init(), live.coordinator()
    live.write(producer)
    live.fail_over()
    assert live.coordinator() != first
    assert live.end(producer, True).error is None
    assert live.markers() == [(True, 1)]


def test_the_next_coordinator_sends_the_markers_of_a_decided_transaction() -> None:
    live = TransactionalCluster()
    producer = live.init()
    live.write(producer)
    live.hand.request(live.coordinator(), "hand", EndTxnRequest(ID, *producer, True, 2), SECOND, live.hand.on_answer)
    while live.state()["state"] != "PrepareCommit":
        live.run(MS // 20)
    live.fail_over()
    assert live.state()["state"] == "CompleteCommit"
    assert set(live.markers()) == {(True, 1)}


def test_a_failed_append_leaves_the_old_state_and_the_id_usable() -> None:
    live = TransactionalCluster(transaction_abort_timed_out_transaction_cleanup_interval_ms="60000")
    producer, coordinator = live.init(timeout_us=SECOND), live.coordinator()
    live.write(producer)
    live.isolate(coordinator, *live.cluster.brokers)
    assert live.ask(coordinator, EndTxnRequest(ID, *producer, True, 2)).error == errors.COORDINATOR_NOT_AVAILABLE
    assert (live.state()["state"], live.state()["pending"]) == ("Ongoing", None)


def test_a_deposed_coordinator_fences_no_producer() -> None:
    live = TransactionalCluster()
    deposed = live.coordinator()
    live.init()
    live.isolate(deposed)
    live.run(2 * SECOND)
    (successor,) = set(live.cluster.leaders_of("__transaction_state-0")) - {deposed}
    live.leader = lambda partition="": successor  # type: ignore[method-assign]
    request = EndTxnRequest(ID, *live.init(), False, 2)
    assert live.ask(deposed, request).error == errors.COORDINATOR_NOT_AVAILABLE


def test_a_deposed_coordinator_fails_no_verification() -> None:
    live = TransactionalCluster(version=1)
    deposed, producer = live.coordinator(), live.init()
    verification = AddPartitionsToTxnRequest(ID, *producer, (ORDERS,), verify_only=True)
    assert live.ask(deposed, verification).error == errors.TRANSACTION_ABORTABLE
    live.isolate(deposed)
    live.run(2 * SECOND)
    assert live.ask(deposed, verification).error == errors.COORDINATOR_NOT_AVAILABLE
