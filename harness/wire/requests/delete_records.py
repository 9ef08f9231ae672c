"""DeleteRecords (21)."""

from typing import Any

from fencepost.harness.wire.broker.call import PRINCIPAL, Call, Refusal
from fencepost.harness.wire.requests.partitions import INTERNAL_TOPICS, Named, by_topic, lookup_error
from fencepost.model.protocol import errors
from fencepost.model.protocol.data import DeleteRecordsRequest


def handle(call: Call) -> None:
    """Raise the log start offset of each partition."""
    requests: dict[Named, DeleteRecordsRequest | Refusal] = {}
    for topic in call.request.topics:
        for one in topic.partitions:
            partition = Named(topic.name, one.partition_index)
            requests[partition] = lookup_error(call, partition, "DELETE") or (
                Refusal(errors.INVALID_TOPIC_EXCEPTION)
                if topic.name in INTERNAL_TOPICS
                else DeleteRecordsRequest(*partition.key, one.offset, call.request.timeout * 1000, PRINCIPAL)
            )
    call.ask_all(requests, _respond)


def _respond(call: Call, responses: dict[Named, Any]) -> None:
    call.respond(
        topics=by_topic(
            responses,
            "partitions",
            lambda _, response: {"error_code": response.error, "low_watermark": getattr(response, "low_watermark", -1)},
        )
    )
