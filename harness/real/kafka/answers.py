"""What the answers of a real cluster are called, so that `fencepost.model.client.classification` can tell what they
mean: the one place that decides between `ok`, `fail` and `info`, for simulated clients and for these.
"""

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

#: What the library calls otherwise than Kafka does.
_KAFKAS_NAMES = {
    "NOT_LEADER_FOR_PARTITION": errors.NOT_LEADER_OR_FOLLOWER, "UNKNOWN": errors.UNKNOWN_SERVER_ERROR,
    "INVALID_TOPIC": errors.INVALID_TOPIC_EXCEPTION, "NETWORK_EXCEPTION": errors.DISCONNECTED,
}
#: What the library raises where a cluster does not answer, or not as expected.
FAILURES = (KafkaError, OSError, RuntimeError, ValueError)


class Refused(Exception):
    """A request that came to nothing, or of which nobody knows.

    error: by Kafka's name. in_doubt: whether an attempt before the last may have done it.
    never_sent: no attempt was made.
    """

    def __init__(self, error: str, *, in_doubt: bool = False, never_sent: bool = False) -> None:
        super().__init__(error)
        self.error = error
        self.in_doubt = in_doubt
        self.never_sent = never_sent


def name_of(failure: BaseException | type[BaseException]) -> str:
    """An error by the name that Kafka gives it; of what no broker said, what the simulated clients call it."""
    kind = failure if isinstance(failure, type) else type(failure)
    if issubclass(kind, BrokerResponseError):
        name = str(getattr(kind, "message", ""))
        return _KAFKAS_NAMES.get(name, name)
    if issubclass(kind, KafkaTimeoutError | TimeoutError):
        return errors.TIMED_OUT
    if issubclass(kind, KafkaConnectionError | NodeNotReadyError | UnknownBrokerIdError | OSError):
        return errors.DISCONNECTED
    return kind.__name__


def demand(answers: Iterable[type[BaseException] | None]) -> None:
    """Raise `Refused` for the first of several answers that is an error."""
    for answer in answers:
        if answer is not None and getattr(answer, "errno", 0) != 0:
            raise Refused(name_of(answer))
