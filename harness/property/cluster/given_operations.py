"""Validates the operations that a test passes to a cluster. An unknown field is a mistake in the test."""

from collections.abc import Sequence
from difflib import get_close_matches
from typing import Any

from fencepost.histories.errors import InputError
from fencepost.model.client.groups.settings import SETTING_FIELDS

#: Every field that an operation of a workload can have.
_FIELDS = frozenset({
    "acks", "assignments", "at_us", "batches", "busy_us", "client", "configs", "count", "directory", "election_type",
    "f", "group", "idempotent", "instance", "key", "linger_us", "name", "offsets", "operation", "partition",
    "partitions", "pause_us", "permission", "principal", "quiet", "repeat_until_us", "replicas", "replication_factor",
    "require_stable", "restart", "retention_us", "retries", "retry", "second_consumer", "topic", "topics", "value",
    "attempts", "end", "isolation_level", "output", "steps", "timeout_us", *SETTING_FIELDS,
})


def check_fields(workload: Sequence[dict[str, Any]], where: str) -> None:
    """Raise InputError, in one line, for a field that would be ignored."""
    for index, operation in enumerate(workload):
        for name in operation:
            if name not in _FIELDS:
                close = get_close_matches(str(name), _FIELDS, 1)
                advice = f"did you mean {close[0]}?" if close else "remove it"
                raise InputError(f"{where}: operation {index}: unknown field {name!r:.60}; {advice}")
