"""EndTxn in both protocols, timeouts, expiry, and the end of a producer id's epochs."""

import pytest
from model_parts.live_cluster import SECOND
from model_parts.transactional_cluster import TransactionalCluster

from fencepost.model.protocol import errors


def test_version_1_keeps_the_epoch_so_a_late_end_hits_the_next_transaction() -> None:
    live = TransactionalCluster(1)
    producer = live.init()
    assert live.end(producer, False).error == errors.INVALID_TXN_STATE
    live.write(producer)
    assert [live.end(producer, commit).error for commit in (False, False, True)] == [
        None,
        None,
        errors.INVALID_TXN_STATE,
    ]
    live.write(producer, "b", 1)
    assert live.end(producer, False).error is None
    assert live.markers() == [(False, 0), (False, 0)]


def test_version_2_raises_the_epoch_and_recognises_retries() -> None:
    live = TransactionalCluster()
    first = live.init()
    live.write(first)
    ended = live.end(first, True)
    second = (ended.producer_id, ended.producer_epoch)
    assert second == (first[0], 1)
    assert live.end(first, True) == ended
    assert live.end(first, False).error == live.end(second, True).error == errors.INVALID_TXN_STATE
    live.write(second, "b")
    assert live.end(first, True).error == errors.PRODUCER_FENCED
    assert live.markers() == [(True, 1)]
    assert live.written() == ["Empty", "Ongoing", "PrepareCommit", "CompleteCommit", "Ongoing"]


def test_version_2_can_abort_an_empty_transaction() -> None:
    live = TransactionalCluster()
    assert live.end(live.init(), False).producer_epoch == 1
    assert live.written() == ["Empty", "PrepareAbort", "CompleteAbort"]


@pytest.mark.parametrize(("version", "abort_error"), [(1, errors.PRODUCER_FENCED), (2, None)])
def test_a_timeout_aborts_in_the_next_epoch(version: int, abort_error: str | None) -> None:
    live = TransactionalCluster(version)
    producer = live.init(timeout_us=SECOND)
    live.write(producer)
    live.run(SECOND * 9 // 10)
    assert live.markers() == []
    live.run(SECOND)
    assert live.markers() == [(False, 1)]
    assert live.end(producer, False).error == abort_error


@pytest.mark.parametrize("times_out", [False, True])
def test_a_decision_in_the_last_epoch_gives_a_new_producer_id(times_out: bool) -> None:
    live = TransactionalCluster(fencepost_producer_epoch_max="3")
    last = [live.init(timeout_us=SECOND) for _ in range(3)][-1]
    live.write(last)
    live.run(2 * SECOND * times_out)
    ended = live.end(last, False)
    assert ended.producer_id not in (-1, last[0])
    assert (ended.producer_epoch, live.markers()) == (0, [(False, 3)])
    assert live.end(last, False) == ended


def test_an_idle_id_expires_and_an_open_one_does_not() -> None:
    live = TransactionalCluster(
        transactional_id_expiration_ms="500", transaction_remove_expired_transaction_cleanup_interval_ms="100"
    )
    producer = live.init()
    live.write(producer)
    live.run(SECOND)
    assert live.end(producer, True).error is None
    live.run(SECOND)
    assert live.add((producer[0], 1)).error == errors.INVALID_PRODUCER_ID_MAPPING
    assert live.init()[0] != producer[0]
