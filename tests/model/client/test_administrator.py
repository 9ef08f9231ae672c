"""Admin operations, final reads, the client's metadata cache, and pausing and killing a client."""

from typing import Any

import pytest
from model_parts.record_batches import batches_of
from model_parts.scripted_brokers import REFUSED, ScriptedClient

from fencepost.model.client.metadata import UNKNOWN, Metadata
from fencepost.model.configuration.modelled import ClientConfig
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AdminRequest, AdminResponse
from fencepost.model.protocol.data import (
    DescribeRequest,
    DescribeResponse,
    FetchRequest,
    FetchResponse,
    ListOffsetsRequest,
    ListOffsetsResponse,
    MetadataResponse,
    PartitionMetadata,
    ProduceRequest,
)
from fencepost.model.protocol.records import Record

SECOND = 1_000_000
CREATE = {"f": "create-topic", "key": "new", "partitions": 2, "replication_factor": 3, "configs": {}}
PRODUCE = {"f": "produce", "topic": "orders", "partition": 0, "count": 1, "acks": -1, "idempotent": False}
FINAL_READ = {"f": "final-read", "topic": "orders", "partition": 0}


def outcomes(setup: ScriptedClient, end_us: int = 2 * SECOND) -> list[tuple[str, str | None]]:
    return [(event.type, event.error) for event in setup.run_until(end_us) if event.type != "invoke"]


# --- administration ---------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("operation", "arguments"),
    [
        (CREATE, {"name": "new", "partitions": 2, "replication_factor": 3, "configs": {}}),
        ({"f": "delete-topic", "key": "new"}, {"name": "new"}),
        (
            {"f": "alter-config", "key": "orders", "name": "retention.ms", "value": "5"},
            {"resource_type": "topic", "resource_name": "orders", "key": "retention.ms", "value": "5"},
        ),
        (
            {
                "f": "create-acl",
                "key": "topic:clicks",
                "principal": "User:client1",
                "operation": "READ",
                "permission": "DENY",
            },
            {
                "resource_type": "topic",
                "resource_name": "clicks",
                "principal": "User:client1",
                "operation": "READ",
                "permission": "DENY",
            },
        ),
        (
            {"f": "elect-leader", "key": "orders-1", "election_type": "preferred"},
            {"topic": "orders", "partition": 1, "election_type": "preferred"},
        ),
        (
            {"f": "reassign", "key": "orders-0", "replicas": [2, 1]},
            {"topic": "orders", "partition": 0, "replicas": [2, 1]},
        ),
    ],
)
def test_an_operation_is_converted_to_its_request(operation: dict[str, Any], arguments: dict[str, Any]) -> None:
    setup = ScriptedClient([operation])
    assert outcomes(setup) == [("ok", None)]
    assert [(r.operation, r.arguments) for r in setup.broker.of(AdminRequest)] == [(operation["f"], arguments)]


@pytest.mark.parametrize(
    ("answer", "expected"),
    [
        (AdminResponse(errors.NOT_CONTROLLER), ("info", errors.NOT_CONTROLLER)),
        (AdminResponse(errors.REQUEST_TIMED_OUT), ("info", errors.REQUEST_TIMED_OUT)),
        (REFUSED, ("info", errors.DISCONNECTED)),
        (AdminResponse(errors.TOPIC_ALREADY_EXISTS), ("info", errors.TOPIC_ALREADY_EXISTS)),
        (AdminResponse(errors.INVALID_CONFIG), ("fail", errors.INVALID_CONFIG)),
    ],
)
def test_a_write_is_sent_once(answer: Any, expected: tuple[str, str]) -> None:
    setup = ScriptedClient([CREATE])
    setup.broker.answers[AdminRequest] = [answer]
    assert outcomes(setup) == [expected]
    assert len(setup.broker.of(AdminRequest)) == 1


def test_a_write_with_retry_goes_on_until_it_is_certain() -> None:
    setup = ScriptedClient([{**CREATE, "retry": True}])
    setup.broker.answers[AdminRequest] = [
        AdminResponse(errors.INVALID_REPLICATION_FACTOR),
        AdminResponse(errors.NOT_CONTROLLER),
        REFUSED,
    ]
    assert outcomes(setup) == [("ok", None)]
    again = ScriptedClient([{**CREATE, "retry": True}])
    again.broker.answers[AdminRequest] = [REFUSED, AdminResponse(errors.TOPIC_ALREADY_EXISTS)]
    assert outcomes(again) == [("info", errors.TOPIC_ALREADY_EXISTS)], "perhaps by its own first attempt"


@pytest.mark.parametrize(("until_us", "expected"), [(SECOND, ["info"]), (SECOND + 1, ["info", "ok"])])
def test_an_abandoned_write_is_invoked_again_until_its_deadline(until_us: int, expected: list[str]) -> None:
    setup = ScriptedClient(
        [{**CREATE, "repeat_until_us": until_us}], config=ClientConfig(default_api_timeout_us=SECOND)
    )
    setup.broker.answers[AdminRequest] = [None]
    assert [type_ for type_, _ in outcomes(setup)] == expected


def test_a_metadata_read_is_recorded_with_its_offset() -> None:
    setup = ScriptedClient([{"f": "describe-topics"}, {"f": "describe-config", "key": "orders"}])
    topics, config = [event for event in setup.run_until(SECOND) if event.type == "ok"]
    assert topics.value == {"topics": {"orders": "orders@1", "clicks": "clicks@1"}, "node": 1, "offset": 10}
    assert config.value == {"entries": {"retention.ms": "5"}, "node": 1, "offset": 10}


def test_a_read_without_an_answer_has_failed_and_keeps_the_process() -> None:
    setup = ScriptedClient([{"f": "describe-config", "key": "orders"}, {"f": "describe-config", "key": "orders"}])
    setup.broker.answers[DescribeRequest] = [REFUSED, DescribeResponse(errors.TOPIC_AUTHORIZATION_FAILED)]
    assert outcomes(setup) == [("fail", errors.DISCONNECTED), ("fail", errors.TOPIC_AUTHORIZATION_FAILED)]
    assert setup.client.process == 2


# --- final reads ------------------------------------------------------------------------------------------------------


def test_a_final_read_reads_from_the_log_start_to_the_end() -> None:
    setup = ScriptedClient([FINAL_READ])
    setup.broker.logs[("orders", 0)] = tuple(Record(offset, 3, None, f"p1-{offset}") for offset in range(4, 8))
    setup.broker.answers[FetchRequest] = [FetchResponse(None, 8, 4, batches_of(setup.broker.logs[("orders", 0)][:3]))]
    ok = setup.run_until(SECOND)[-1]
    assert (ok.type, ok.key) == ("ok", "orders-0")
    assert ok.value == {
        "records": [[4, "p1-4"], [5, "p1-5"], [6, "p1-6"], [7, "p1-7"]],
        "log_start_offset": 4,
        "topic_id": "orders@1",
    }
    assert [request.principal for request in setup.broker.of(FetchRequest)] == ["User:admin"] * 2


def test_a_final_read_starts_over_after_a_failure_at_any_step() -> None:
    setup = ScriptedClient([FINAL_READ])
    setup.broker.answers[ListOffsetsRequest] = [
        ListOffsetsResponse(None, 0),
        ListOffsetsResponse(errors.OFFSET_NOT_AVAILABLE),
        REFUSED,
    ]
    setup.broker.answers[FetchRequest] = [FetchResponse(errors.NOT_LEADER_OR_FOLLOWER), FetchResponse(None)]
    ok = setup.run_until(5 * SECOND)[-1]
    assert ok.value["records"] == [[0, "p1-0"], [1, "p1-1"]]
    assert ok.time_us > sum(map(setup.client.config.backoff_us, range(5))), "the backoff grows with each failure"


def test_a_final_read_of_a_missing_partition_fails_soon() -> None:
    setup = ScriptedClient([{**FINAL_READ, "topic": "gone"}, {**FINAL_READ, "partition": 7}])
    assert outcomes(setup, 10 * SECOND) == [("fail", errors.UNKNOWN_TOPIC_OR_PARTITION)] * 2


# --- the cluster as the client knows it -------------------------------------------------------------------------------


def metadata_response(topic_id: str, leader: int, epoch: int) -> MetadataResponse:
    return MetadataResponse(None, (1, 2), 101, {"orders": (topic_id, (PartitionMetadata(leader, epoch, ()),))}, 10)


def test_a_leader_of_an_older_epoch_is_ignored() -> None:
    metadata = Metadata(10 * SECOND)
    metadata.update(metadata_response("orders@1", 1, 4), 0)
    metadata.update(metadata_response("orders@1", 2, 3), 0)
    assert metadata.leader_of("orders", 0, 0) == (1, 4)
    metadata.update(metadata_response("orders@1", 2, 5), 0)
    assert metadata.leader_of("orders", 0, 0) == (2, 5)


@pytest.mark.parametrize(("brokers", "partitions"), [((), 1), ((1,), None)])
def test_only_a_response_with_brokers_can_remove_a_topic(brokers: tuple[int, ...], partitions: int | None) -> None:
    metadata = Metadata(10 * SECOND)
    metadata.update(metadata_response("orders@1", 1, 4), 0)
    metadata.update(MetadataResponse(None, brokers, -1, {}, 0), 0)
    assert metadata.partitions_of("orders") == partitions


def test_a_topic_of_another_id_is_another_topic() -> None:
    metadata = Metadata(10 * SECOND)
    metadata.update(metadata_response("orders@1", 1, 4), 0)
    metadata.update(metadata_response("orders@2", 2, 0), 0)
    assert (metadata.leader_of("orders", 0, 0), metadata.topic_id("orders")) == ((2, 0), "orders@2")


def test_an_invalidated_leader_is_not_replaced_by_an_older_epoch_and_metadata_expires() -> None:
    metadata = Metadata(10 * SECOND)
    metadata.update(metadata_response("orders@1", 1, 4), 0)
    metadata.forget_leader("orders", 0)
    metadata.update(metadata_response("orders@1", 2, 3), 0)
    assert metadata.leader_of("orders", 0, 0) == UNKNOWN
    metadata.update(metadata_response("orders@1", 1, 4), 0)
    assert metadata.leader_of("orders", 0, 10 * SECOND) == (1, 4)
    assert metadata.leader_of("orders", 0, 10 * SECOND + 1) == UNKNOWN
    assert metadata.leader_of("orders", 1, 0) == UNKNOWN
    assert metadata.partitions_of("clicks") is None


# --- pause and kill ---------------------------------------------------------------------------------------------------


def test_operations_are_invoked_at_their_times_one_after_the_other() -> None:
    setup = ScriptedClient(
        [{**PRODUCE, "at_us": SECOND}, {**PRODUCE, "at_us": SECOND}, {**PRODUCE, "at_us": 3 * SECOND}]
    )
    events = setup.run_until(4 * SECOND)
    assert [event.type for event in events] == ["invoke", "ok"] * 3, "a process has one open operation"
    assert events[0].time_us == SECOND
    assert events[2].time_us == events[1].time_us
    assert events[4].time_us == 3 * SECOND


def test_a_paused_client_goes_on_where_it_was() -> None:
    setup = ScriptedClient([{**PRODUCE, "at_us": SECOND}])
    setup.client.pause()
    assert setup.run_until(5 * SECOND) == []
    setup.client.resume()
    assert [event.time_us >= 5 * SECOND for event in setup.run_until(6 * SECOND)] == [True, True]


def test_a_killed_client_leaves_its_write_in_doubt_and_starts_as_another_process() -> None:
    setup = ScriptedClient([PRODUCE, {**PRODUCE, "at_us": 2 * SECOND}])
    setup.broker.answers[ProduceRequest] = [None]
    setup.run_until(SECOND)
    setup.client.kill()
    assert not setup.client.idle
    setup.client.start()
    events = setup.run_until(3 * SECOND)
    assert [(event.type, event.process) for event in events] == [("invoke", 2), ("info", 2), ("invoke", 8), ("ok", 8)]
    assert setup.client.idle


@pytest.mark.parametrize("is_known", [False, True])
def test_the_epoch_of_a_committed_offset_rules_out_earlier_leaders(is_known: bool) -> None:
    def described(leader: int, epoch: int) -> MetadataResponse:
        return MetadataResponse(None, (1, 2), 101, {"orders": ("id", (PartitionMetadata(leader, epoch, ()),))}, 10)

    metadata = Metadata(1_000_000)
    if is_known:
        metadata.update(described(1, 0), 0)
    metadata.note_epoch("orders", 0, 1)
    metadata.update(described(1, 0), 0)
    assert metadata.leader_of("orders", 0, 0) == UNKNOWN
    metadata.update(described(2, 1), 0)
    assert metadata.leader_of("orders", 0, 0) == (2, 1)
