"""The partition's side of transactions in a running cluster. The test plays the transaction coordinator."""

from typing import Any

import pytest
from model_parts.live_cluster import MS, SECOND, LiveCluster

from fencepost.histories.group_partitions import TRANSACTIONS_TOPIC
from fencepost.model.client.fetched_records import visible_records
from fencepost.model.kernel.connection import Reply
from fencepost.model.protocol import errors
from fencepost.model.protocol.data import LATEST, MAX_TIMESTAMP, FetchRequest, ListOffsetsRequest, ProduceRequest
from fencepost.model.protocol.records import Payload
from fencepost.model.protocol.transaction import (
    AddPartitionsToTxnRequest,
    AddPartitionsToTxnResponse,
    TxnMarker,
    WriteTxnMarkersRequest,
)

ORDERS = ("orders", 0)


class Transactions(LiveCluster):
    """answers: the coordinator's next errors; then it confirms. With `holds` it keeps its replies in `held`."""

    def __init__(self, **properties: str) -> None:
        super().__init__(**properties)
        self.create_topic()
        self.create_topic(TRANSACTIONS_TOPIC)
        self.asked: list[AddPartitionsToTxnRequest] = []
        self.answers: list[str] = []
        self.holds = False
        self.held: list[Reply] = []
        for broker in (1, 2, 3):
            self.cluster.nodes[broker].handlers[AddPartitionsToTxnRequest] = self._on_request

    def _on_request(self, request: AddPartitionsToTxnRequest, reply: Reply) -> None:
        self.asked.append(request)
        if self.holds:
            self.held.append(reply)
        else:
            reply.send(AddPartitionsToTxnResponse(self.answers.pop(0) if self.answers else None))

    def begin(self, request: Any) -> list[Any]:
        """Send a request to the leader, and return the list that its response will go to."""
        responses: list[Any] = []
        self.hand.request(self.leader(), "waiting", request, 5 * SECOND, responses.append)
        self.run(20 * MS)
        return responses

    def send(self, value: str, sequence: int, epoch: int = 0, version: int = 1) -> Any:
        return self.ask(self.leader(), sent(value, sequence, epoch, version)).error

    def end(self, commit: bool, epoch: int = 0, version: int = 1, coordinator_epoch: int = 0) -> Any:
        request = WriteTxnMarkersRequest((TxnMarker(7, epoch, commit, coordinator_epoch, (ORDERS,), version),))
        return self.ask(self.leader(), request).results[0][ORDERS]

    def read(self, read_committed: bool = True) -> list[object]:
        response = self.ask(self.leader(), fetch(0, read_committed))
        return [record.value for record in visible_records(response, 0, read_committed).records]


def sent(value: str, sequence: int, epoch: int = 0, version: int = 1) -> ProduceRequest:
    return ProduceRequest(*ORDERS, (value,), -1, SECOND, "User:admin", 7, epoch, sequence, None, "id", version)


def fetch(max_wait_us: int, read_committed: bool = True) -> FetchRequest:
    return FetchRequest(*ORDERS, None, -1, -1, -1, 0, -1, 0, max_wait_us, 1 << 20, read_committed=read_committed)


@pytest.fixture
def live() -> Transactions:
    return Transactions()


def test_read_committed_waits_for_the_marker_and_drops_what_is_aborted(live: Transactions) -> None:
    assert [live.send("a", 0), live.send("b", 1), live.produce("plain").error] == [None] * 3
    assert [request.verify_only for request in live.asked] == [True], "only the first batch is verified"
    assert (live.read(), live.read(read_committed=False)) == ([], ["a", "b", "plain"])
    assert live.ask(live.leader(), ListOffsetsRequest(*ORDERS, LATEST, read_committed=True)).offset == 0
    waiting = live.begin(fetch(4 * SECOND))
    assert waiting == []
    assert live.end(commit=False) is None
    live.run(20 * MS)
    assert (waiting[0].last_stable_offset, waiting[0].aborted) == (4, ((7, 0),))
    assert [live.send("c", 2), live.end(commit=True)] == [None, None]
    live.run(200 * MS)
    live.cluster.kill(live.leader())
    live.run(2 * SECOND)
    assert (live.read(), live.read(read_committed=False)) == (["plain", "c"], ["a", "b", "plain", "c"])


def test_what_the_producer_gets_for_each_error_of_the_coordinator(live: Transactions) -> None:
    for answer, error in (
        (errors.PRODUCER_FENCED, errors.INVALID_PRODUCER_EPOCH),
        (errors.NOT_COORDINATOR, errors.NOT_ENOUGH_REPLICAS),
        (errors.TRANSACTION_ABORTABLE, errors.TRANSACTION_ABORTABLE),
        (errors.CONCURRENT_TRANSACTIONS, errors.NOT_ENOUGH_REPLICAS),
    ):
        live.answers = [answer]
        assert live.send("a", 0) == error
    assert live.send("b", 1) == errors.OUT_OF_ORDER_SEQUENCE_NUMBER, "it must not overtake the first batch"
    assert live.values(live.leader()) == []


def test_a_second_batch_waits_for_the_verification_of_the_first(live: Transactions) -> None:
    live.holds = True
    first, second = live.begin(sent("a", 0)), live.begin(sent("b", 1))
    live.held[0].send(AddPartitionsToTxnResponse(None))
    live.run(50 * MS)
    assert (first[0].base_offset, second[0].base_offset, len(live.asked)) == (0, 1, 1)


def test_in_version_2_the_leader_retries_while_the_last_transaction_ends(live: Transactions) -> None:
    live.answers = [errors.CONCURRENT_TRANSACTIONS] * 99
    assert live.send("a", 0, version=2) == errors.CONCURRENT_TRANSACTIONS
    live.answers = [errors.CONCURRENT_TRANSACTIONS]
    assert live.send("a", 0, version=2) is None
    assert not any(request.verify_only for request in live.asked)


@pytest.mark.parametrize(
    ("version", "marker_epoch", "error"),
    [(1, 1, errors.INVALID_TXN_STATE), (2, 1, None), (2, 2, errors.INVALID_PRODUCER_EPOCH)],
)
def test_a_marker_between_verification_and_append(
    live: Transactions, version: int, marker_epoch: int, error: str | None
) -> None:
    live.holds = True
    responses = live.begin(sent("a", 0, 1, version))
    assert live.end(False, marker_epoch, version) is None
    live.held[0].send(AddPartitionsToTxnResponse(None))
    live.run(50 * MS)
    assert responses[0].error == error


def test_markers_are_fenced_by_both_epochs(live: Transactions) -> None:
    assert [live.send("a", 0, 0, 2), live.end(True, 1, 2, 5)] == [None, None]
    assert live.end(True, 1, 2, 5) is None, "a repeated marker finds nothing open"
    assert live.end(True, 1, 2, 4) == errors.TRANSACTION_COORDINATOR_FENCED
    assert live.end(True, 0, 1, 5) == live.send("late", 1, 0, 2) == errors.INVALID_PRODUCER_EPOCH
    assert live.send("b", 1, 1, 2) == errors.OUT_OF_ORDER_SEQUENCE_NUMBER
    assert live.send("b", 0, 1, 2) is None
    assert live.end(True, 1, 2, 5) == errors.INVALID_PRODUCER_EPOCH, "a late copy must not end the next transaction"
    assert live.produce("plain", producer_id=7, producer_epoch=1, base_sequence=1).error == errors.INVALID_TXN_STATE


def test_each_partition_of_a_marker_has_its_own_result(live: Transactions) -> None:
    request = WriteTxnMarkersRequest((TxnMarker(7, 0, True, 0, (ORDERS, ("gone", 0))),))
    follower = next(broker for broker in (1, 2, 3) if broker != live.leader())
    for broker, error in ((live.leader(), None), (follower, errors.NOT_LEADER_OR_FOLLOWER)):
        assert live.ask(broker, request).results == ({ORDERS: error, ("gone", 0): errors.UNKNOWN_TOPIC_OR_PARTITION},)


def test_a_producer_expires_only_after_its_marker() -> None:
    live = Transactions(producer_id_expiration_ms="500", producer_id_expiration_check_interval_ms="50")
    live.send("a", 0)
    live.run(SECOND)
    assert live.end(False, 1) is None
    live.run(300 * MS)
    assert live.events("producers-expired") == []
    live.run(300 * MS)
    assert [live.replica(broker).log.producers.entries for broker in (1, 2, 3)] == [{}] * 3


def test_a_payload_is_replicated_unread_and_found_by_its_time(live: Transactions) -> None:
    payloads = [Payload(f"w{n}", bytes(1000), 1_000_000, time_us) for n, time_us in enumerate((20, 50, 30))]
    assert [live.produce(payload=payload).base_offset for payload in payloads] == [0, 1_000_000, 2_000_000]
    assert [each.payload for each in live.ask(live.leader(), fetch(0)).batches] == payloads
    assert [event.value["count"] for event in live.events("log-append")] == [1_000_000] * 9
    found = [live.ask(live.leader(), ListOffsetsRequest(*ORDERS, time)).offset for time in (0, 21, 51, MAX_TIMESTAMP)]
    assert found == [0, 1_000_000, -1, 1_000_000]
