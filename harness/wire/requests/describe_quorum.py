"""DescribeQuorum (55). The model's leader keeps no offsets of observers and no times of fetches, so none are shown."""

from fencepost.harness.wire.broker.api import api
from fencepost.harness.wire.broker.call import Call
from fencepost.harness.wire.broker.partitions import METADATA_TOPIC, Named, by_topic
from fencepost.model.cluster.kafka_node import KafkaNode
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AdminResponse

_METADATA_PARTITION = Named(METADATA_TOPIC, 0)
_FIELDS = ("topic_name", "partitions", "partition_index")


@api(55, "DescribeQuorum", versions=(0, 2), records=[], needs_kraft=True)
def handle(call: Call) -> None:
    """Respond with the state of the quorum's leader, once the broker has reached it."""
    asked = [Named(topic.topic_name, one.partition_index) for topic in call.request.topics for one in topic.partitions]
    if asked == [_METADATA_PARTITION]:
        call.ask(call.admin_request("describe-quorum"), _respond)
    else:
        call.respond(topics=by_topic(dict.fromkeys(asked, errors.UNKNOWN_TOPIC_OR_PARTITION), fields=_FIELDS))


def _respond(call: Call, response: AdminResponse) -> None:
    leader = call.node.network.nodes.get(call.broker.controller_id())
    raft = leader.raft if isinstance(leader, KafkaNode) else None
    if response.error is not None or raft is None or not raft.is_leader:
        call.respond(error_code=response.error or errors.NOT_LEADER_OR_FOLLOWER)
        return
    voters = [{"replica_id": voter, "log_end_offset": offset} for voter, offset in raft.voter_end_offsets.items()]
    partition = {
        "leader_id": raft.node_id,
        "leader_epoch": raft.epoch,
        "current_voters": voters,
        "high_watermark": -1 if raft.high_watermark is None else raft.high_watermark,
    }
    call.respond(topics=[{"topic_name": METADATA_TOPIC, "partitions": [partition]}])
