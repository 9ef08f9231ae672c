"""Finds the triggers of the flaws of share groups that whole Kafka shows."""

from collections.abc import Iterator

from fencepost.harness.checked_run.triggers.history import HANDLING_US, History, finds
from fencepost.harness.kafka_code.part import Act
from fencepost.histories import vocabulary as ev
from fencepost.histories.group_partitions import SHARE_TOPIC
from fencepost.histories.partition_names import topic_of

_LIMIT = "log.retention.bytes"


@finds("SHARE-STATE-RETENTION")
def _states_beyond_retention(history: History) -> Iterator[Act]:
    for start in (one for one in history.all(ev.LogStart) if topic_of(one.key) == SHARE_TOPIC):
        limits = (_limit_of(history, start.node, start.time_us - lag_us) for lag_us in (0, HANDLING_US))
        # Retention by size leaves at least its limit. Otherwise the coordinator has pruned its log.
        if any(limit.isdecimal() and int(limit) <= start.file_bytes for limit in limits):
            stored = dict.fromkeys(one.key for one in history.all(ev.ShareFetched) if one.state_log == start.key)
            yield from (Act(start.time_us, "SHARE-STATE-RETENTION", key, through=start.key) for key in stored)


def _limit_of(history: History, broker: int, time_us: int) -> str:
    """Return a broker's log.retention.bytes by the metadata that was committed at a time."""
    values = {
        one.fields["resource_name"]: one.fields["value"]
        for one in history.records("ConfigRecord")
        if one.event.time_us <= time_us and (one.fields["resource_type"], one.fields["name"]) == ("broker", _LIMIT)
    }
    return str(values.get(str(broker)) or values.get("") or history.header.properties.get(_LIMIT))
