"""Reads that need librdkafka: a partition at read_committed, stable offsets, and the members of a KIP-848 group."""

import time
from contextlib import closing
from typing import Any

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, TopicPartition
from confluent_kafka.admin import AdminClient

from fencepost.harness.engines.servers.connection.connector import Connector
from fencepost.harness.engines.servers.connection.consumer_settings import READ_UNCOMMITTED
from fencepost.harness.engines.servers.connection.failures import RequestFailed
from fencepost.harness.tools.real_time.kafka.clients.consumer import name
from fencepost.harness.tools.real_time.kafka.clients.librdkafka.library import common_settings, error_name
from fencepost.harness.tools.real_time.kafka.clients.values import record_in
from fencepost.histories.workload import Op
from fencepost.model.client.operation import READ_COMMITTED
from fencepost.model.protocol import errors

_POLL_S = 0.2
#: Only its coordinator is looked up. The prefix is the one on which users grant rights.
_UNUSED_GROUP = "fencepost-reader"
#: Twice Kafka's default of transaction.abort.timed.out.transaction.cleanup.interval.ms.
_CLEANUP_S = 20.0


def read(connector: Connector, operation: Op) -> dict[str, Any]:
    """Run `final-read`, `fetch-offsets`, `final-offsets` or `describe-group`. Raises `RequestFailed`."""
    run = {"final-read": _read_committed, "describe-group": _describe_group}.get(operation.f, _stable_offsets)
    try:
        return run(connector, operation, connector.clients.default_api_timeout_us / 1_000_000)
    except KafkaException as failure:
        raise RequestFailed(error_name(failure)) from None


def _reader(connector: Connector, group: str, isolation_level: str) -> Any:
    """Return a consumer that never joins or commits. The library demands a group anyway."""
    return closing(
        Consumer(
            {
                **common_settings(connector),
                "group.id": group,
                "isolation.level": isolation_level,
                "fetch.wait.max.ms": 100,
                "enable.auto.commit": False,
                "enable.partition.eof": True,
                "auto.offset.reset": "error",
            }
        )
    )


def offset_range(connector: Connector, topic: str, index: int, isolation_level: str) -> tuple[int, int]:
    """Return a partition's log start offset, and its high watermark or last stable offset. Raises `RequestFailed`."""
    try:
        with _reader(connector, _UNUSED_GROUP, isolation_level) as reader:
            found = reader.get_watermark_offsets(
                TopicPartition(topic, index), connector.clients.request_timeout_us / 1_000_000
            )
    except KafkaException as failure:
        raise RequestFailed(error_name(failure)) from None
    if found is None:
        raise RequestFailed(errors.TIMED_OUT)
    return found[0], found[1]


def _read_committed(connector: Connector, operation: Op, timeout_s: float) -> dict[str, Any]:
    """Read up to the high watermark. If a transaction is open below it, wait until its timeout has passed."""
    place = operation.topic, operation.partition
    start, end = offset_range(connector, *place, READ_UNCOMMITTED)
    records: list[list[Any]] = []
    stable = start
    until_s = time.monotonic() + timeout_s + connector.producers.transaction_timeout_us / 1_000_000 + _CLEANUP_S
    with _reader(connector, _UNUSED_GROUP, READ_COMMITTED) as reader:
        reader.assign([TopicPartition(*place, OFFSET_BEGINNING)])
        while stable < end and time.monotonic() < until_s:
            if (message := reader.poll(_POLL_S)) is None:
                continue
            if message.error() is None:
                records.append([message.offset(), record_in(message.value())])
                stable = message.offset() + 1
            elif message.error().code() == KafkaError._PARTITION_EOF:
                stable = message.offset()
            else:
                raise RequestFailed(error_name(message.error()))
    # Only the leader's answer distinguishes a hanging transaction from a slow read.
    if stable < end and offset_range(connector, *place, READ_COMMITTED)[1] != stable:
        raise RequestFailed(errors.TIMED_OUT)
    return {"records": records, "log_start_offset": start, "end_offset": end, "stable_offset": stable}


def _stable_offsets(connector: Connector, operation: Op, timeout_s: float) -> dict[str, Any]:
    """Fetch a group's offsets. At read_committed, the library waits for those of open transactions (KIP-447)."""
    with _reader(connector, operation.group, READ_COMMITTED) as reader:
        answers = reader.committed([TopicPartition(*place) for place in operation.partitions], timeout_s)
    for answer in answers:
        if answer.error is not None:
            raise RequestFailed(error_name(answer.error))
    return {"offsets": {name(answer): max(answer.offset, -1) for answer in answers}}


def _describe_group(connector: Connector, operation: Op, _timeout_s: float) -> dict[str, Any]:
    client = AdminClient(common_settings(connector))
    (answer,) = client.describe_consumer_groups(
        [operation.group], request_timeout=connector.clients.request_timeout_us / 1_000_000
    ).values()
    members = answer.result().members
    return {
        "members": {member.member_id: sorted(map(name, member.assignment.topic_partitions)) for member in members},
        "static": sorted(member.member_id for member in members if member.group_instance_id),
    }
