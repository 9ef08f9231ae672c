"""Several batches of an idempotent producer in flight together: sequences, what goes again and when, what is told."""

from typing import Any

from scripted_brokers import REFUSED, Scene

from fencepost.model.client.batches import ACKNOWLEDGED, IN_FLIGHT, WAITING, ProducerBatches
from fencepost.model.protocol import errors
from fencepost.model.protocol.data import MetadataRequest, ProduceRequest, ProduceResponse

SECOND = 1_000_000
LOST = ProduceResponse(errors.OUT_OF_ORDER_SEQUENCE_NUMBER)


def produce(at_us: int = 0, **fields: Any) -> dict[str, Any]:
    return {"at_us": at_us, "f": "produce", "topic": "orders", "partition": 0, "count": 2, "acks": -1,
            "idempotent": True, "batches": 3, **fields}


def sent(scene: Scene) -> list[tuple[int, int, tuple[object, ...]]]:
    return [(r.producer_epoch, r.base_sequence, r.values) for r in scene.broker.of(ProduceRequest)]


def test_batches_leave_together_and_the_answer_tells_where_each_record_lies() -> None:
    scene = Scene([produce(), produce(SECOND, batches=1)])
    scene.broker.answers[ProduceRequest] = [
        ProduceResponse(None, 7, 3), ProduceResponse(None, 9, 3), ProduceResponse(None, 20, 4)]
    invoke, ok, *_ = scene.run_until(3 * SECOND)
    assert sent(scene) == [
        (0, 0, ("p2-0", "p2-1")), (0, 2, ("p2-2", "p2-3")), (0, 4, ("p2-4", "p2-5")), (0, 6, ("p2-6", "p2-7"))]
    assert invoke.value["records"] == [f"p2-{number}" for number in range(6)]
    assert (ok.type, ok.value["base_offset"], ok.value["offsets"], ok.value["leader_epochs"]) == (
        "ok", 7, [7, 8, 9, 10, 20, 21], [3, 3, 3, 3, 4, 4])


def test_a_batch_leaves_without_an_answer_to_the_one_before_and_with_new_metadata() -> None:
    scene = Scene([produce(count=1, linger_us=100_000)])
    scene.broker.answers[ProduceRequest] = [None]
    scene.run_until(SECOND)
    assert [values for _, _, values in sent(scene)] == [("p2-0",), ("p2-1",), ("p2-2",)]
    assert len(scene.broker.of(MetadataRequest)) == 3


def test_what_fails_goes_again_in_order_and_one_by_one_under_its_old_sequence() -> None:
    scene = Scene([produce(count=1)])
    scene.broker.answers[ProduceRequest] = [ProduceResponse(errors.NOT_ENOUGH_REPLICAS), LOST, LOST]
    assert [event.type for event in scene.run_until(SECOND)] == ["invoke", "ok"]
    assert sent(scene) == [(0, number, (f"p2-{number}",)) for number in (0, 1, 2, 0, 1, 2)]


def test_a_connection_that_breaks_fails_all_that_was_in_flight() -> None:
    scene = Scene([produce(count=1)])
    scene.broker.answers[ProduceRequest] = [None, None, REFUSED]
    assert [event.type for event in scene.run_until(SECOND)] == ["invoke", "ok"]
    assert [sequence for _, sequence, _ in sent(scene)] == [0, 1, 2, 0, 1, 2]


def test_a_leader_that_has_lost_what_was_acknowledged_gets_the_rest_in_the_next_epoch() -> None:
    scene = Scene([produce(count=1, batches=1), produce(SECOND, count=1)])
    scene.run_until(SECOND // 2)
    scene.broker.answers[ProduceRequest] = [LOST] * 4
    assert [event.type for event in scene.run_until(3 * SECOND)] == ["invoke", "ok"] * 2
    assert [(epoch, sequence) for epoch, sequence, _ in sent(scene)] == [
        (0, 0), (0, 1), (0, 2), (0, 3), (0, 1), (1, 0), (1, 1), (1, 2)]


def test_a_leader_that_took_a_later_batch_first_refuses_the_earlier_one_until_the_time_is_over() -> None:
    """KAFKA-14359: it knew nothing of the producer, so it took any sequence."""
    scene = Scene([produce(count=1, batches=2)])
    scene.broker.answers[ProduceRequest] = [
        ProduceResponse(errors.NOT_ENOUGH_REPLICAS), ProduceResponse(None, 7, 3), *[LOST] * 20_000]
    completion = scene.run_until(scene.client.config.delivery_timeout_us)[-1]
    assert (completion.type, completion.error) == ("info", errors.TIMED_OUT)
    assert {sequence for _, sequence, _ in sent(scene)[2:]} == {0}


def test_who_may_not_write_fails_once_everything_is_answered() -> None:
    scene = Scene([produce()])
    scene.broker.answers[ProduceRequest] = [ProduceResponse(errors.TOPIC_AUTHORIZATION_FAILED)] * 3
    assert [(event.type, event.error) for event in scene.run_until(SECOND)] == [
        ("invoke", None), ("fail", errors.TOPIC_AUTHORIZATION_FAILED)]
    assert len(sent(scene)) == 3


def test_nobody_knows_of_a_produce_of_which_only_a_part_was_acknowledged() -> None:
    scene = Scene([produce(batches=2)])
    scene.broker.answers[ProduceRequest] = [
        ProduceResponse(None, 7, 3), ProduceResponse(errors.TOPIC_AUTHORIZATION_FAILED)]
    assert [event.type for event in scene.run_until(SECOND)] == ["invoke", "info"]


def test_a_producer_that_is_not_idempotent_sends_one_batch() -> None:
    scene = Scene([produce(idempotent=False)])
    assert scene.run_until(SECOND)[-1].value == {
        "records": ["p2-0", "p2-1"], "acks": -1, "idempotent": False, "base_offset": 7}


def test_nothing_new_leaves_while_a_batch_waits_to_go_again_nor_beyond_the_limit() -> None:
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
