"""Brokers' requests that arrive after later ones, at a controller of either mode.

The partition epoch fences the first copy of an AlterPartition only if its repetition succeeded. After a refusal the
epoch is still the same, and the leader has stopped waiting for the replica. Kafka then takes the first copy, and with
it a replica into the ISR that lacks committed records (see docs/explanation/flaws-found-in-kafka.md).
"""

from fencepost.model.kernel.connection import Reply
from fencepost.model.metadata.image import BrokerRegistration
from fencepost.model.protocol.controller import AlterPartitionRequest


class LateRequests:
    """Remembers from which partition epoch each partition's last proposal came."""

    def __init__(self) -> None:
        self._last: dict[tuple[str, int], int] = {}
        self._claims = 0

    def note_claim(self) -> None:
        """The controller takes office. If it has held that before, another one may have refused anything meanwhile."""
        self._claims += 1

    def is_overtaken(self, request: AlterPartitionRequest, reply: Reply) -> bool:
        """The leader has given the request up, and its repetition may have come first: Kafka does not look."""
        partition = (request.topic_id, request.partition)
        if reply.is_abandoned:
            return self._claims > 1 or self._last.get(partition) == request.partition_epoch
        self._last[partition] = request.partition_epoch
        return False

    def is_from_before_shutdown(self, registration: BrokerRegistration | None, reply: Reply) -> bool:
        """The broker has given the heartbeat up, and has shut down since: Kafka unfences it, and lets it lead."""
        has_shut_down = registration is not None and registration.fenced and registration.in_controlled_shutdown
        return has_shut_down and reply.is_abandoned
