"""Handles DeleteRecords (ReplicaManager.deleteRecords, DelayedDeleteRecords, KIP-107).

The leader raises its log start offset, and followers learn it from their next fetch response. The leader responds when
every replica on a live broker has reported that offset in a fetch.
"""

from fencepost.model.broker.partition import Partition
from fencepost.model.broker.partition_core import LEADER
from fencepost.model.broker.replica_manager import ReplicaManager
from fencepost.model.kernel.connection import Reply
from fencepost.model.kernel.node import Node
from fencepost.model.protocol import errors
from fencepost.model.protocol.data import LATEST, DeleteRecordsRequest, DeleteRecordsResponse

_CHECK_US = 10_000


def delete_records(node: Node, manager: ReplicaManager, request: DeleteRecordsRequest, reply: Reply) -> None:
    """Delete a partition's records below an offset, which must not be above the high watermark."""
    partition = manager.partitions.get(f"{request.topic}-{request.partition}")
    if partition is None or partition.role != LEADER:
        reply.send(DeleteRecordsResponse(manager.missing_error(request.topic, request.partition)))
        return
    offset = partition.high_watermark if request.offset == LATEST else request.offset
    if not manager.log_settings.of(request.topic).deletes:
        reply.send(DeleteRecordsResponse(errors.POLICY_VIOLATION))
    elif not 0 <= offset <= partition.high_watermark:
        reply.send(DeleteRecordsResponse(errors.OFFSET_OUT_OF_RANGE))
    else:
        partition.delete_before(offset, "request")
        manager.follower_fetches.wake(partition)
        _answer_when_replicated(node, manager, partition, offset, node.now_us + request.timeout_us, reply)


def _answer_when_replicated(
    node: Node, manager: ReplicaManager, partition: Partition, offset: int, deadline_us: int, reply: Reply
) -> None:
    brokers = manager.image.brokers
    low_watermark = min(
        [
            partition.log.start_offset,
            *(
                follower.start_offset
                for replica, follower in partition.followers.items()
                if replica in brokers and not brokers[replica].fenced
            ),
        ]
    )
    if partition.role != LEADER:
        reply.send(DeleteRecordsResponse(errors.NOT_LEADER_OR_FOLLOWER))
    elif low_watermark >= offset:
        reply.send(DeleteRecordsResponse(None, low_watermark))
    elif node.now_us >= deadline_us:
        reply.send(DeleteRecordsResponse(errors.REQUEST_TIMED_OUT, low_watermark))
    else:
        node.schedule(_CHECK_US, _answer_when_replicated, node, manager, partition, offset, deadline_us, reply)
