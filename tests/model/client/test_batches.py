"""Several batches of an idempotent producer in flight: sequence numbers, retries and the recorded result."""

from typing import Any

from model_parts.scripted_brokers import REFUSED, ScriptedClient

from fencepost.model.client.batches import ACKNOWLEDGED, IN_FLIGHT, WAITING, ProducerBatches
from fencepost.model.protocol import errors
from fencepost.model.protocol.data import MetadataRequest, ProduceRequest, ProduceResponse

SECOND = 1_000_000
LOST = ProduceResponse(errors.OUT_OF_ORDER_SEQUENCE_NUMBER)


def produce(at_us: int = 0, **fields: Any) -> dict[str, Any]:
    return {
        "at_us": at_us,
        "f": "produce",
        "topic": "orders",
        "partition": 0,
        "count": 2,
        "acks": -1,
        "idempotent": True,
        "batches": 3,
        **fields,
    }


def sent(setup: ScriptedClient) -> list[tuple[int, int, tuple[object, ...]]]:
    return [(r.producer_epoch, r.base_sequence, r.values) for r in setup.broker.of(ProduceRequest)]


def test_batches_are_sent_together_and_the_completion_has_each_offset() -> None:
    setup = ScriptedClient([produce(), produce(SECOND, batches=1)])
    setup.broker.answers[ProduceRequest] = [
        ProduceResponse(None, 7, 3),
        ProduceResponse(None, 9, 3),
        ProduceResponse(None, 20, 4),
    ]
    invoke, ok, *_ = setup.run_until(3 * SECOND)
    assert sent(setup) == [
        (0, 0, ("p2-0", "p2-1")),
        (0, 2, ("p2-2", "p2-3")),
        (0, 4, ("p2-4", "p2-5")),
        (0, 6, ("p2-6", "p2-7")),
    ]
    assert invoke.value["records"] == [f"p2-{number}" for number in range(6)]
    assert (ok.type, ok.value["base_offset"], ok.value["offsets"], ok.value["leader_epochs"]) == (
        "ok",
        7,
        [7, 8, 9, 10, 20, 21],
        [3, 3, 3, 3, 4, 4],
    )


def test_a_batch_is_sent_with_new_metadata_before_the_previous_one_is_answered() -> None:
    setup = ScriptedClient([produce(count=1, linger_us=100_000)])
    setup.broker.answers[ProduceRequest] = [None]
    setup.run_until(SECOND)
    assert [values for _, _, values in sent(setup)] == [("p2-0",), ("p2-1",), ("p2-2",)]
    assert len(setup.broker.of(MetadataRequest)) == 3


def test_failed_batches_are_resent_one_by_one_with_their_old_sequences() -> None:
    setup = ScriptedClient([produce(count=1)])
    setup.broker.answers[ProduceRequest] = [ProduceResponse(errors.NOT_ENOUGH_REPLICAS), LOST, LOST]
    assert [event.type for event in setup.run_until(SECOND)] == ["invoke", "ok"]
    assert sent(setup) == [(0, number, (f"p2-{number}",)) for number in (0, 1, 2, 0, 1, 2)]


def test_a_connection_that_breaks_fails_all_that_was_in_flight() -> None:
    setup = ScriptedClient([produce(count=1)])
    setup.broker.answers[ProduceRequest] = [None, None, REFUSED]
    assert [event.type for event in setup.run_until(SECOND)] == ["invoke", "ok"]
    assert [sequence for _, sequence, _ in sent(setup)] == [0, 1, 2, 0, 1, 2]


def test_a_leader_that_has_lost_what_was_acknowledged_gets_the_rest_in_the_next_epoch() -> None:
    setup = ScriptedClient([produce(count=1, batches=1), produce(SECOND, count=1)])
    setup.run_until(SECOND // 2)
    setup.broker.answers[ProduceRequest] = [LOST] * 4
    assert [event.type for event in setup.run_until(3 * SECOND)] == ["invoke", "ok"] * 2
    assert [(epoch, sequence) for epoch, sequence, _ in sent(setup)] == [
        (0, 0),
        (0, 1),
        (0, 2),
        (0, 3),
        (0, 1),
        (1, 0),
        (1, 1),
        (1, 2),
    ]


def test_a_leader_that_took_a_later_batch_first_refuses_the_earlier_one_until_the_time_is_over() -> None:
    """KAFKA-14359: the leader had no state for the producer, so it accepted any sequence."""
    setup = ScriptedClient([produce(count=1, batches=2)])
    setup.broker.answers[ProduceRequest] = [
        ProduceResponse(errors.NOT_ENOUGH_REPLICAS),
        ProduceResponse(None, 7, 3),
        *[LOST] * 20_000,
    ]
    completion = setup.run_until(setup.client.config.delivery_timeout_us)[-1]
    assert (completion.type, completion.error) == ("info", errors.TIMED_OUT)
    assert {sequence for _, sequence, _ in sent(setup)[2:]} == {0}


def test_a_denied_produce_fails_when_all_batches_are_answered() -> None:
    setup = ScriptedClient([produce()])
    setup.broker.answers[ProduceRequest] = [ProduceResponse(errors.TOPIC_AUTHORIZATION_FAILED)] * 3
    assert [(event.type, event.error) for event in setup.run_until(SECOND)] == [
        ("invoke", None),
        ("fail", errors.TOPIC_AUTHORIZATION_FAILED),
    ]
    assert len(sent(setup)) == 3


def test_a_partly_acknowledged_produce_is_indeterminate() -> None:
    setup = ScriptedClient([produce(batches=2)])
    setup.broker.answers[ProduceRequest] = [
        ProduceResponse(None, 7, 3),
        ProduceResponse(errors.TOPIC_AUTHORIZATION_FAILED),
    ]
    assert [event.type for event in setup.run_until(SECOND)] == ["invoke", "info"]


def test_a_producer_that_is_not_idempotent_sends_one_batch() -> None:
    setup = ScriptedClient([produce(idempotent=False)])
    assert setup.run_until(SECOND)[-1].value == {
        "records": ["p2-0", "p2-1"],
        "acks": -1,
        "idempotent": False,
        "base_offset": 7,
    }


def test_no_new_batch_is_sent_during_a_retry_or_beyond_the_limit() -> None:
    batches = ProducerBatches(["a", "b", "c"], 3, 0)
    batches.due = 3
    first, second, third = batches.all
    first.state, first.sent = IN_FLIGHT, 1
    assert batches.next_to_send(1) is None
    assert batches.next_to_send(2) is second
    second.sent = 1
    assert batches.next_to_send(5) is None, "the first is not acknowledged"
    first.state = ACKNOWLEDGED
    assert batches.next_to_send(5) is second
    second.state = ACKNOWLEDGED
    assert (third.state, batches.next_to_send(5)) == (WAITING, third)
