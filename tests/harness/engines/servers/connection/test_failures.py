"""The names of the client library's errors."""

from kafka import errors as library
from kio.schema.errors import ErrorCode

from fencepost.harness.engines.servers.connection.failures import name_of


def test_errors_have_kafkas_names() -> None:
    named = {
        library.NotLeaderForPartitionError: "NOT_LEADER_OR_FOLLOWER",
        library.NotEnoughReplicasError: "NOT_ENOUGH_REPLICAS",
        library.KafkaTimeoutError: "TIMED_OUT",
        library.KafkaConnectionError: "DISCONNECTED",
        library.TopicAlreadyExistsError: "TOPIC_ALREADY_EXISTS",
    }
    assert {kind: name_of(kind()) for kind in named} == named


def test_each_error_of_a_broker_has_its_name_in_kafka() -> None:
    known = [code for code in ErrorCode if code.value and code.value in library.kafka_errors]
    renamed = [code.name for code in known if name_of(library.for_code(code.value)) != code.name.upper()]
    assert renamed == ["network_exception"]
