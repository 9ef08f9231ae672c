"""Reading a whole partition, from its log's start to its end as the leader names it: what closes a run."""

import time
from typing import Any

from kafka.errors import UnsupportedCodecError

from fencepost.harness.real.kafka.answers import FAILURES, Refused, name_of
from fencepost.harness.real.kafka.connector import Connector
from fencepost.harness.real.kafka.consuming import place_of, text_of
from fencepost.model.protocol import errors

_POLL_MS = 500


def read_all(connector: Connector, operation: dict[str, Any]) -> dict[str, Any]:
    """Operation `final-read`: {topic, partition}. Raises `Refused` where the end is not reached in time."""
    place = place_of(f"{operation['topic']}-{operation['partition']}")
    until_s = time.monotonic() + connector.clients.default_api_timeout_us / 1_000_000
    try:
        reader = connector.reader()
        try:
            if place.partition not in (reader.partitions_for_topic(place.topic) or ()):
                raise Refused(errors.UNKNOWN_TOPIC_OR_PARTITION)
            reader.assign([place])
            start, end = reader.beginning_offsets([place])[place], reader.end_offsets([place])[place]
            reader.seek(place, start)
            records: list[list[Any]] = []
            while (reader.position(place, _POLL_MS) or start) < end:
                if time.monotonic() > until_s:
                    raise Refused(errors.TIMED_OUT)
                records += [
                    [record.offset, text_of(record)] for found in reader.poll(_POLL_MS).values() for record in found]
            return {"records": records, "log_start_offset": start}
        finally:
            reader.close(autocommit=False)
    except UnsupportedCodecError:
        raise
    except FAILURES as failure:
        raise Refused(name_of(failure)) from None
