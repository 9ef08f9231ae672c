"""The transactional producer's states and classes of error, against a live cluster."""

from collections.abc import Callable
from typing import Any

import pytest
from model_parts.live_cluster import MS, SECOND
from model_parts.transactional_cluster import GROUP, ID, ORDERS, TransactionalCluster

from fencepost.model.client.transactions.failures import ABORTABLE, FATAL, TIMEOUT, TransactionError
from fencepost.model.protocol import errors


class Application:
    """Makes a producer's calls, and waits for each."""

    def __init__(self, live: TransactionalCluster, timeout_us: int = 60 * SECOND) -> None:
        self.live = live
        self.producer = live.cluster.clients[0].transactional_producer(ID, timeout_us)
        self.sent: list[str | None] = []
        assert self.call(self.producer.init_transactions) is None

    def call(self, method: Callable[..., None], *args: Any) -> TransactionError | None:
        results: list[TransactionError | None] = []
        method(*args, results.append)
        while not results:
            self.live.run(5 * MS)
        return results[0]

    def begin_and_send(self, *values: str, **options: bool) -> None:
        assert self.producer.begin() is None
        for value in values:
            self.producer.send(*ORDERS, (value,), lambda error, offset: self.sent.append(error), **options)


@pytest.mark.parametrize(("version", "epochs"), [(1, [0, 0]), (2, [1, 2])])
def test_transactions_commit_and_abort(version: int, epochs: list[int]) -> None:
    live = TransactionalCluster(version)
    application = Application(live)
    producer = application.producer
    application.begin_and_send("a", "b")
    assert application.call(producer.send_offsets, GROUP, ((ORDERS, 1, -1),), -1, "", None) is None
    assert application.call(producer.commit) is None
    application.begin_and_send("c")
    live.run(100 * MS)
    assert application.call(producer.abort) is None
    live.run(100 * MS)
    assert (application.sent, producer.commit_sent) == ([None] * 3, False)
    assert live.markers() == list(zip((True, False), epochs, strict=True))
    assert [value for value in live.values(live.leader()) if isinstance(value, str)] == ["a", "b", "c"]


def test_an_empty_transaction_sends_nothing_and_calls_keep_their_order() -> None:
    live = TransactionalCluster()
    application = Application(live)
    with pytest.raises(RuntimeError, match="in the state READY"):
        application.call(application.producer.commit)
    application.begin_and_send()
    assert application.call(application.producer.commit) is None
    assert live.written() == ["Empty"]


def test_a_send_that_fails_in_the_client_fails_the_commit() -> None:
    application = Application(TransactionalCluster())
    application.begin_and_send("a", too_large=True)
    assert application.call(application.producer.commit) == TransactionError("RECORD_TOO_LARGE", ABORTABLE)
    assert application.call(application.producer.abort) is None
    assert application.producer.begin() is None


def test_a_fenced_producer_fails_for_good() -> None:
    live = TransactionalCluster()
    zombie = Application(live)
    zombie.begin_and_send("a")
    live.run(100 * MS)
    Application(live)
    fenced = TransactionError(errors.PRODUCER_FENCED, FATAL)
    assert zombie.call(zombie.producer.commit) == zombie.call(zombie.producer.abort) == fenced
    assert zombie.producer.begin() == fenced


def test_a_commit_goes_on_after_its_timeout() -> None:
    live = TransactionalCluster(max_block_ms="300")
    application = Application(live)
    application.begin_and_send("a")
    live.run(100 * MS)
    live.cluster.nodes[live.coordinator()].kill()
    assert application.call(application.producer.commit) == TransactionError(errors.TIMED_OUT, TIMEOUT)
    live.run(2 * SECOND)
    assert application.call(application.producer.commit) is None
    assert set(live.markers()) == {(True, 1)}


def test_version_1_takes_the_next_epoch_after_an_expired_batch() -> None:
    live = TransactionalCluster(1, delivery_timeout_ms="3000")
    application = Application(live)
    application.begin_and_send("a")
    live.run(100 * MS)
    live.isolate(live.cluster.client_ids[0], *live.cluster.brokers)
    application.producer.send(*ORDERS, ("b",), lambda error, offset: application.sent.append(error))
    assert application.call(application.producer.commit) == TransactionError(errors.TIMED_OUT, ABORTABLE)
    live.cluster.network.heal()
    assert application.call(application.producer.abort) is None
    assert application.producer.producer_epoch == 1
