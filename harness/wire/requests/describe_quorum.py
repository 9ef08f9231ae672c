"""Answers a real client's DescribeQuorum (55) from the simulated KRaft quorum.

`@api` registers the handler, and a `Call` is one request at a simulated broker. `call.ask` has that broker forward the
question to the quorum's leader, and passes the answer to `_respond`. A request for anything but `__cluster_metadata-0`
is refused. The simulated leader keeps no offsets of observers and no times of fetches, so none are shown.
"""

from fencepost.harness.wire.broker.api import api
from fencepost.harness.wire.broker.call import Call
from fencepost.harness.wire.broker.partitions import METADATA_TOPIC, Named, by_topic
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AdminResponse

_METADATA_PARTITION = Named(METADATA_TOPIC, 0)
#: What this response calls a topic's name, its partitions and a partition's number. `by_topic` nests results so.
_FIELDS = ("topic_name", "partitions", "partition_index")


@api(55, "DescribeQuorum", versions=(0, 2), records=[], needs_kraft=True)
def handle(call: Call) -> None:
    """Respond with the state of the quorum's leader, once the broker has reached it."""
    asked = [
        Named(topic.topic_name, partition.partition_index)
        for topic in call.request.topics
        for partition in topic.partitions
    ]
    if asked == [_METADATA_PARTITION]:
        call.ask(call.admin_request("describe-quorum"), _respond)
    else:
        call.respond(topics=by_topic(dict.fromkeys(asked, errors.UNKNOWN_TOPIC_OR_PARTITION), fields=_FIELDS))


def _respond(call: Call, response: AdminResponse) -> None:
    if response.error is not None:
        call.respond(error_code=response.error)
        return
    quorum = response.result
    voters = [{"replica_id": voter, "log_end_offset": offset} for voter, offset in quorum["end_offsets"].items()]
    partition = {
        "leader_id": quorum["leader_id"],
        "leader_epoch": quorum["leader_epoch"],
        "current_voters": voters,
        "high_watermark": -1 if quorum["high_watermark"] is None else quorum["high_watermark"],
    }
    call.respond(topics=[{"topic_name": METADATA_TOPIC, "partitions": [partition]}])
