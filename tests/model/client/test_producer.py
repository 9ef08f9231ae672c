"""The producer: its requests, its retries, and the completions that it records."""

from typing import Any

import pytest
from model_parts.scripted_brokers import REFUSED, ScriptedClient

from fencepost.model.protocol import errors
from fencepost.model.protocol.data import (
    InitProducerIdRequest,
    InitProducerIdResponse,
    MetadataRequest,
    MetadataResponse,
    ProduceRequest,
    ProduceResponse,
)

SECOND = 1_000_000


def produce(at_us: int = 0, **fields: Any) -> dict[str, Any]:
    return {
        "at_us": at_us,
        "f": "produce",
        "topic": "orders",
        "partition": 0,
        "count": 1,
        "acks": -1,
        "idempotent": False,
        **fields,
    }


def refused(*names: str) -> list[ProduceResponse]:
    return [ProduceResponse(name) for name in names]


def test_an_acknowledged_produce_names_its_offset_and_epoch() -> None:
    setup = ScriptedClient([produce(count=2)])
    invoke, ok = setup.run_until(SECOND)
    assert (invoke.type, ok.type, ok.key, ok.process) == ("invoke", "ok", "orders-0", 2)
    assert invoke.value == {"records": ["p2-0", "p2-1"], "acks": -1, "idempotent": False}
    assert ok.value["records"] == list(setup.broker.of(ProduceRequest)[0].values)
    assert (ok.value["base_offset"], ok.epochs) == (7, {"leader_epoch": 3})
    assert setup.client.idle


def test_an_indeterminate_plain_produce_is_not_resent() -> None:
    setup = ScriptedClient([produce(), produce(SECOND)])
    setup.broker.answers[ProduceRequest] = refused(errors.NOT_LEADER_OR_FOLLOWER)
    events = setup.run_until(3 * SECOND)
    assert [event.type for event in events] == ["invoke", "info", "invoke", "ok"]
    assert [event.process for event in events] == [2, 2, 8, 8], "an info retires the process"
    assert [request.values for request in setup.broker.of(ProduceRequest)] == [("p2-0",), ("p8-1",)]
    assert len(setup.broker.of(MetadataRequest)) == 2, "it asked again who leads"
    assert setup.client.idle


def test_a_connection_that_breaks_leaves_a_produce_in_doubt() -> None:
    setup = ScriptedClient([produce()])
    setup.broker.answers[ProduceRequest] = [REFUSED]
    assert [(event.type, event.error) for event in setup.run_until(SECOND)] == [
        ("invoke", None),
        ("info", errors.DISCONNECTED),
    ]


def test_an_idempotent_produce_resends_the_same_sequence_until_it_has_a_result() -> None:
    setup = ScriptedClient([produce(idempotent=True), produce(SECOND, idempotent=True)])
    setup.broker.answers[ProduceRequest] = refused(errors.NOT_LEADER_OR_FOLLOWER, errors.NOT_ENOUGH_REPLICAS)
    events = setup.run_until(3 * SECOND)
    assert [event.type for event in events] == ["invoke", "ok", "invoke", "ok"]
    requests = setup.broker.of(ProduceRequest)
    assert [(r.producer_id, r.base_sequence) for r in requests] == [(1001, 0)] * 3 + [(1001, 1)]
    assert [r.values for r in requests] == [("p2-0",)] * 3 + [("p2-1",)]


def test_each_partition_has_its_own_sequence_and_a_new_topic_of_the_name_goes_on_with_it() -> None:
    """Metadata may be old: a sequence that followed the topic id could go back for a topic that stays."""
    setup = ScriptedClient(
        [
            produce(idempotent=True, count=2),
            produce(idempotent=True, partition=1),
            produce(idempotent=True),
            produce(2 * SECOND, idempotent=True),
        ]
    )
    setup.run_until(SECOND)
    setup.broker.leaders["orders"] = ("orders@2", [(1, 0), (1, 0)])
    setup.client.metadata.forget_leader("orders", 0)
    setup.run_until(3 * SECOND)
    assert [(r.partition, r.base_sequence) for r in setup.broker.of(ProduceRequest)] == [(0, 0), (1, 0), (0, 2), (0, 3)]


def test_a_refusal_after_an_open_attempt_leaves_it_open_and_ends_the_producers_epoch() -> None:
    setup = ScriptedClient([produce(idempotent=True), produce(SECOND, idempotent=True)])
    setup.broker.answers[ProduceRequest] = refused(errors.NOT_LEADER_OR_FOLLOWER, errors.INVALID_PRODUCER_EPOCH)
    events = setup.run_until(3 * SECOND)
    assert [(event.type, event.error) for event in events[:2]] == [
        ("invoke", None),
        ("info", errors.INVALID_PRODUCER_EPOCH),
    ]
    last = setup.broker.of(ProduceRequest)[-1]
    assert (last.producer_id, last.producer_epoch, last.base_sequence) == (1001, 1, 0)


@pytest.mark.parametrize("error", [errors.OUT_OF_ORDER_SEQUENCE_NUMBER, errors.UNKNOWN_PRODUCER_ID])
def test_a_leader_that_has_lost_earlier_batches_gets_this_one_in_the_next_epoch(error: str) -> None:
    setup = ScriptedClient([produce(idempotent=True), produce(SECOND, idempotent=True)])
    setup.run_until(SECOND // 2)
    setup.broker.answers[ProduceRequest] = refused(error)
    assert [event.type for event in setup.run_until(3 * SECOND)] == ["invoke", "ok"] * 2
    assert [(r.producer_id, r.producer_epoch, r.base_sequence) for r in setup.broker.of(ProduceRequest)] == [
        (1001, 0, 0),
        (1001, 0, 1),
        (1001, 1, 0),
    ]


def test_a_sequence_that_is_lost_after_an_open_attempt_is_not_tried_again() -> None:
    setup = ScriptedClient([produce(idempotent=True, count=2)])
    setup.broker.answers[ProduceRequest] = refused(errors.NOT_LEADER_OR_FOLLOWER, errors.OUT_OF_ORDER_SEQUENCE_NUMBER)
    assert [(event.type, event.error) for event in setup.run_until(3 * SECOND)] == [
        ("invoke", None),
        ("info", errors.OUT_OF_ORDER_SEQUENCE_NUMBER),
    ]


def test_after_the_last_epoch_comes_another_producer_id() -> None:
    setup = ScriptedClient([produce(idempotent=True), produce(SECOND, idempotent=True)])
    setup.run_until(SECOND // 2)
    for _ in range(0x8000):
        setup.client.producer.bump_epoch()
    setup.run_until(3 * SECOND)
    assert [(r.producer_id, r.producer_epoch) for r in setup.broker.of(ProduceRequest)] == [(1001, 0), (1002, 0)]


def test_a_producer_without_write_permission_fails_at_once() -> None:
    setup = ScriptedClient([produce(idempotent=True)])
    setup.broker.answers[InitProducerIdRequest] = [InitProducerIdResponse(errors.CLUSTER_AUTHORIZATION_FAILED)]
    assert [(event.type, event.error) for event in setup.run_until(SECOND)] == [
        ("invoke", None),
        ("fail", errors.CLUSTER_AUTHORIZATION_FAILED),
    ]


def test_a_producer_leaves_an_unregistered_broker_that_has_no_producer_ids() -> None:
    setup = ScriptedClient([produce(idempotent=True)], brokers=2)
    unregistered, listed = setup.brokers
    listed.answers[InitProducerIdRequest] = [REFUSED]  # so the producer has a connection only to the other
    unregistered.answers[InitProducerIdRequest] = [InitProducerIdResponse(errors.COORDINATOR_LOAD_IN_PROGRESS)] * 9_000
    unregistered.answers[MetadataRequest] = [MetadataResponse(None, (listed.node_id,), 101, {}, 10)] * 2
    completion = setup.run_until(setup.client.config.delivery_timeout_us)[-1]
    assert (completion.type, listed.producer_ids, unregistered.producer_ids) == ("ok", 1, 0)


def test_a_definite_refusal_fails_and_keeps_the_process() -> None:
    setup = ScriptedClient([produce()])
    setup.broker.answers[ProduceRequest] = refused(errors.TOPIC_AUTHORIZATION_FAILED)
    assert [(event.type, event.process) for event in setup.run_until(SECOND)] == [("invoke", 2), ("fail", 2)]


def test_acks_zero_is_ok_without_an_answer() -> None:
    setup = ScriptedClient([produce(acks=0)])
    events = setup.run_until(SECOND)
    assert [event.type for event in events] == ["invoke", "ok"]
    assert events[1].value["base_offset"] is None
    assert setup.broker.of(ProduceRequest)[0].acks == 0


def test_a_produce_completes_within_the_delivery_timeout() -> None:
    setup = ScriptedClient([produce(idempotent=True)])
    setup.broker.answers[ProduceRequest] = [None] * 50
    limit_us = setup.client.config.delivery_timeout_us
    assert [event.type for event in setup.run_until(limit_us - 1)] == ["invoke"]
    assert [(event.type, event.error) for event in setup.run_until(limit_us)] == [
        ("invoke", None),
        ("info", errors.TIMED_OUT),
    ]


def test_replicas_that_never_come_back_fail_a_produce_at_the_end_of_its_time() -> None:
    setup = ScriptedClient([produce(idempotent=True)])
    setup.broker.answers[ProduceRequest] = refused(errors.NOT_ENOUGH_REPLICAS) * 20_000
    completion = setup.run_until(setup.client.config.delivery_timeout_us)[-1]
    assert (completion.type, completion.error) == ("fail", errors.NOT_ENOUGH_REPLICAS)


def test_a_produce_that_was_never_sent_has_failed() -> None:
    setup = ScriptedClient([produce(topic="nowhere"), produce(idempotent=True)])
    setup.broker.answers[InitProducerIdRequest] = [InitProducerIdResponse(errors.COORDINATOR_LOAD_IN_PROGRESS)] * 20_000
    events = setup.run_until(setup.client.config.delivery_timeout_us + 5 * SECOND)
    assert [(event.type, event.error) for event in events] == [
        ("invoke", None),
        ("fail", errors.UNKNOWN_TOPIC_OR_PARTITION),
        ("invoke", None),
        ("fail", errors.NEVER_SENT),
    ]
    assert events[1].time_us < 5 * SECOND, "brokers that do not know the topic are believed after a while"
    assert setup.broker.of(ProduceRequest) == []


def test_a_late_answer_to_a_completed_operation_changes_nothing() -> None:
    setup = ScriptedClient([produce(), produce(40 * SECOND, partition=1)])
    setup.broker.answers[ProduceRequest] = [None]
    events = setup.run_until(60 * SECOND)
    assert [(event.type, event.process) for event in events] == [("invoke", 2), ("info", 2), ("invoke", 8), ("ok", 8)]
