"""Finds the triggers of the flaws of share groups that whole Kafka shows."""

from collections.abc import Iterator

from fencepost.harness.checked_run.triggers.history import History, finds
from fencepost.harness.kafka_code.part import Act
from fencepost.histories import vocabulary as ev
from fencepost.histories.group_partitions import SHARE_TOPIC
from fencepost.histories.partition_names import topic_of

_LIMIT = "log.retention.bytes"


@finds("SHARE-STATE-RETENTION")
def _states_beyond_retention(history: History) -> Iterator[Act]:
    for start in (one for one in history.all(ev.LogStart) if topic_of(one.key) == SHARE_TOPIC):
        changes = (one for one in history.earlier(start.index, ev.AlterBrokerConfig) if one.name == _LIMIT)
        limits = [history.header.properties.get(_LIMIT), *(change.value_ for change in changes)]
        # Retention by size leaves at least its limit. Otherwise the coordinator has pruned its log.
        if any(str(limit).isdecimal() and int(str(limit)) <= start.file_bytes for limit in limits):
            stored = dict.fromkeys(one.key for one in history.all(ev.ShareFetched) if one.state_log == start.key)
            yield from (Act(start.time_us, "SHARE-STATE-RETENTION", key, through=start.key) for key in stored)
