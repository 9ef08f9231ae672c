"""The classes of error of a transactional producer, as in the Java client of Kafka 4.1 (TransactionManager).

A retriable error never reaches the application. After an abortable one it must abort the transaction. After a fatal one
it must close the producer. In 3.9, INVALID_PRODUCER_ID_MAPPING was abortable; here it is always fatal.
"""

from typing import NamedTuple

from fencepost.model.protocol import errors

#: TIMEOUT: the call did not end within max.block.ms. It goes on, and the application may repeat it or close.
ABORTABLE, FATAL, TIMEOUT = "abortable", "fatal", "timeout"

#: The errors of a send that the client itself raises: the record exceeds max.request.size, or its transaction was
#: aborted before it was sent.
RECORD_TOO_LARGE, TRANSACTION_ABORTED = "RECORD_TOO_LARGE", "TRANSACTION_ABORTED"

#: Retriable errors after which the client looks up the leader or the coordinator again.
MOVED = (
    errors.DISCONNECTED,
    errors.NOT_COORDINATOR,
    errors.COORDINATOR_NOT_AVAILABLE,
    errors.NOT_LEADER_OR_FOLLOWER,
    errors.LEADER_NOT_AVAILABLE,
    errors.UNKNOWN_TOPIC_OR_PARTITION,
    errors.KAFKA_STORAGE_ERROR,
    errors.REQUEST_TIMED_OUT,
)
RETRIABLE = (
    *MOVED,
    errors.COORDINATOR_LOAD_IN_PROGRESS,
    errors.CONCURRENT_TRANSACTIONS,
    errors.NOT_ENOUGH_REPLICAS,
    errors.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
    errors.CORRUPT_MESSAGE,
)

_FATAL_FOR_A_BATCH = (
    errors.PRODUCER_FENCED,
    errors.INVALID_PRODUCER_ID_MAPPING,
    errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
    errors.CLUSTER_AUTHORIZATION_FAILED,
    errors.UNSUPPORTED_VERSION,
)
_ABORTABLE_FROM_A_COORDINATOR = (
    errors.TRANSACTION_ABORTABLE,
    errors.UNKNOWN_PRODUCER_ID,
    errors.TOPIC_AUTHORIZATION_FAILED,
    errors.GROUP_AUTHORIZATION_FAILED,
    errors.ILLEGAL_GENERATION,
    errors.UNKNOWN_MEMBER_ID,
    errors.FENCED_INSTANCE_ID,
)


class TransactionError(NamedTuple):
    """Why a call has failed. kind: ABORTABLE, FATAL or TIMEOUT."""

    error: str
    kind: str


def batch_failure(error: str) -> TransactionError:
    """Return the failure for a batch that is given up. INVALID_PRODUCER_EPOCH is abortable here (KAFKA-10687)."""
    return TransactionError(error, FATAL if error in _FATAL_FOR_A_BATCH else ABORTABLE)


def coordinator_failure(error: str) -> TransactionError:
    """Return the failure for an error of either coordinator that is not retriable. Unknown errors are fatal."""
    return TransactionError(error, ABORTABLE if error in _ABORTABLE_FROM_A_COORDINATOR else FATAL)
