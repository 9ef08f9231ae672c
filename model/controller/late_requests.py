"""Drops broker requests that arrive after newer ones, at a controller of either mode. Kafka has no such checks.

The partition epoch fences the first copy of an AlterPartition only if its retry succeeded. If the retry is refused, the
epoch stays the same and the leader stops waiting for the replica. Kafka then accepts the late first copy, and adds a
replica to the ISR that lacks committed records (see docs/explanation/flaws-found-in-kafka.md).
"""

from fencepost.model.kernel.connection import Reply
from fencepost.model.metadata.image import BrokerRegistration
from fencepost.model.protocol.controller import AlterPartitionRequest


class LateRequests:
    """Remembers the partition epoch of the last AlterPartition of each partition."""

    def __init__(self) -> None:
        self._last: dict[tuple[str, int], int] = {}
        self._claims = 0

    def note_claim(self) -> None:
        """Count an activation. Between two activations, another controller may have refused any request."""
        self._claims += 1

    def is_overtaken(self, request: AlterPartitionRequest, reply: Reply) -> bool:
        """Return whether the leader has abandoned the request and its retry may have arrived first."""
        partition = (request.topic_id, request.partition)
        if reply.is_abandoned:
            return self._claims > 1 or self._last.get(partition) == request.partition_epoch
        self._last[partition] = request.partition_epoch
        return False

    def is_from_before_shutdown(self, registration: BrokerRegistration | None, reply: Reply) -> bool:
        """Return whether the broker abandoned this heartbeat and then shut down. Kafka would unfence the broker."""
        has_shut_down = registration is not None and registration.fenced and registration.in_controlled_shutdown
        return has_shut_down and reply.is_abandoned
