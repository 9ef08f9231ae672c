"""First copies of an AlterPartition that arrive after their repetition, at a controller of either mode.

The partition epoch fences such a copy only if the repetition succeeded. If that was refused (INELIGIBLE_REPLICA), the
epoch is still the same, and the leader has stopped waiting for the replica. Kafka then takes the first copy, and with
it a replica into the ISR that lacks committed records (see docs/explanation/flaws-found-in-kafka.md).
"""

from fencepost.model.kernel.connection import Reply
from fencepost.model.protocol.controller import AlterPartitionRequest


class LateProposals:
    """Remembers from which partition epoch each partition's last proposal came."""

    def __init__(self) -> None:
        self._last: dict[tuple[str, int], int] = {}

    def is_overtaken(self, request: AlterPartitionRequest, reply: Reply) -> bool:
        """The leader has given the request up, and another one from the same state came first: Kafka does not look."""
        partition = (request.topic_id, request.partition)
        if reply.is_given_up:
            return self._last.get(partition) == request.partition_epoch
        self._last[partition] = request.partition_epoch
        return False
