"""The final read of a partition, from its log start offset to the end offset that its leader reports."""

import time
from typing import Any

from kafka.errors import UnsupportedCodecError

from fencepost.harness.real.kafka.clients.consumer import parse_partition, text_of
from fencepost.harness.real.kafka.connection.connector import Connector
from fencepost.harness.real.kafka.connection.failures import FAILURES, RequestFailed, name_of
from fencepost.model.protocol import errors

_POLL_MS = 500


def read_all(connector: Connector, operation: dict[str, Any]) -> dict[str, Any]:
    """Run the operation `final-read`: {topic, partition}. Raises `RequestFailed` if the end is not reached in time."""
    topic_partition = parse_partition(f"{operation['topic']}-{operation['partition']}")
    until_s = time.monotonic() + connector.clients.default_api_timeout_us / 1_000_000
    try:
        reader = connector.reader()
        try:
            if topic_partition.partition not in (reader.partitions_for_topic(topic_partition.topic) or ()):
                raise RequestFailed(errors.UNKNOWN_TOPIC_OR_PARTITION)
            reader.assign([topic_partition])
            start = reader.beginning_offsets([topic_partition])[topic_partition]
            end = reader.end_offsets([topic_partition])[topic_partition]
            reader.seek(topic_partition, start)
            records: list[list[Any]] = []
            while (reader.position(topic_partition, _POLL_MS) or start) < end:
                if time.monotonic() > until_s:
                    raise RequestFailed(errors.TIMED_OUT)
                records += [
                    [record.offset, text_of(record)] for found in reader.poll(_POLL_MS).values() for record in found
                ]
            return {"records": records, "log_start_offset": start}
        finally:
            reader.close(autocommit=False)
    except UnsupportedCodecError:
        raise
    except FAILURES as failure:
        raise RequestFailed(name_of(failure)) from None
