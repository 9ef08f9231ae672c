"""Translates the client library's exceptions into Kafka's error names.

`fencepost.model.client.classification` then decides between `ok`, `fail` and `info`, as for simulated clients.
"""

import struct
from collections.abc import Iterable

from kafka.errors import (
    BrokerResponseError,
    KafkaConnectionError,
    KafkaError,
    KafkaTimeoutError,
    NodeNotReadyError,
    UnknownBrokerIdError,
)

from fencepost.model.protocol import errors

#: The libraries' error names that differ from Kafka's.
KAFKA_NAMES = {
    "NOT_LEADER_FOR_PARTITION": errors.NOT_LEADER_OR_FOLLOWER,
    "UNKNOWN": errors.UNKNOWN_SERVER_ERROR,
    "INVALID_TOPIC": errors.INVALID_TOPIC_EXCEPTION,
    "INVALID_REPLICATION_ASSIGNMENT": errors.INVALID_REPLICA_ASSIGNMENT,
    "MESSAGE_SIZE_TOO_LARGE": "MESSAGE_TOO_LARGE",
    "NETWORK_EXCEPTION": errors.DISCONNECTED,
}
#: The exceptions of the library when a cluster does not answer as expected.
FAILURES = (KafkaError, OSError, RuntimeError, ValueError, struct.error)


class RequestFailed(Exception):
    """A request failed, or its outcome is indeterminate.

    error: Kafka's name of the error.
    in_doubt: an earlier attempt may have taken effect.
    never_sent: no attempt was made.
    """

    def __init__(self, error: str, *, in_doubt: bool = False, never_sent: bool = False) -> None:
        super().__init__(error)
        self.error = error
        self.in_doubt = in_doubt
        self.never_sent = never_sent


def name_of(failure: BaseException | type[BaseException]) -> str:
    """Return Kafka's name of the error. Errors on the client's side get the names that simulated clients use."""
    kind = failure if isinstance(failure, type) else type(failure)
    if issubclass(kind, BrokerResponseError):
        name = str(getattr(kind, "message", ""))
        return KAFKA_NAMES.get(name, name)
    if issubclass(kind, KafkaTimeoutError | TimeoutError):
        return errors.TIMED_OUT
    if issubclass(kind, KafkaConnectionError | NodeNotReadyError | UnknownBrokerIdError | OSError):
        return errors.DISCONNECTED
    return "MALFORMED_RESPONSE" if kind is struct.error else kind.__name__


def raise_first_error(answers: Iterable[type[BaseException] | None]) -> None:
    """Raise `RequestFailed` for the first of the results that is an error."""
    for answer in answers:
        if answer is not None and getattr(answer, "errno", 0) != 0:
            raise RequestFailed(name_of(answer))
