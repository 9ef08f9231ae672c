"""The names of the client library's errors."""

from kafka import errors as library

from fencepost.harness.real.kafka.connection.failures import name_of


def test_errors_have_kafkas_names() -> None:
    named = {
        library.NotLeaderForPartitionError: "NOT_LEADER_OR_FOLLOWER",
        library.NotEnoughReplicasError: "NOT_ENOUGH_REPLICAS",
        library.KafkaTimeoutError: "TIMED_OUT",
        library.KafkaConnectionError: "DISCONNECTED",
        library.TopicAlreadyExistsError: "TOPIC_ALREADY_EXISTS",
    }
    assert {kind: name_of(kind()) for kind in named} == named
