"""Finds the triggers of the flaws of share groups that whole Kafka shows."""

from collections.abc import Iterator

from fencepost.checkers.suite.damage import DamageKind
from fencepost.harness.judging.triggers.history import (
    HANDLING_US,
    History,
    Sign,
    finds,
)
from fencepost.histories import vocabulary as ev
from fencepost.histories.group_partitions import SHARE_TOPIC, share_partition_key
from fencepost.histories.partition_names import index_of, key_of, topic_id_of, topic_of

_LIMIT = "log.retention.bytes"


@finds("SHARE-STATE-RETENTION")
def _states_beyond_retention(history: History) -> Iterator[Sign]:
    for start in (raised for raised in history.all(ev.LogStart) if topic_of(raised.key) == SHARE_TOPIC):
        limits = (_limit_of(history, start.node, start.time_us - lag_us) for lag_us in (0, HANDLING_US))
        # Retention by size leaves at least its limit. Otherwise the coordinator has pruned its log.
        if any(limit.isdecimal() and int(limit) <= start.file_bytes for limit in limits):
            for group, key in dict.fromkeys(_with_state_in(history, start.key)):
                yield Sign(start, "SHARE-STATE-RETENTION", key)
                yield Sign(start, "SHARE-STATE-RETENTION", group, DamageKind.STORED_STATE, rules=())


def _with_state_in(history: History, state_log: str) -> Iterator[tuple[str, str]]:
    """Yield each share group and partition whose state is in this log.

    They are taken from the subscriptions, because a group that loses its state early never fetches the partition.
    """
    subscriptions = {(poll.key, topic) for poll in history.all(ev.SharePoll) for topic in poll.topics}
    for group, topic in sorted(subscriptions):
        for name in (update for update in history.metadata.updates if topic_of(update) == topic):
            owner = share_partition_key(group, topic_id_of(name), index_of(key_of(name)))
            if history.metadata.view.home(SHARE_TOPIC, owner) == state_log:
                yield group, key_of(name)


def _limit_of(history: History, broker: int, time_us: int) -> str:
    """Return a broker's log.retention.bytes by the metadata that was committed at a time."""
    values = {
        record.fields["resource_name"]: record.fields["value"]
        for record in history.records("ConfigRecord")
        if record.event.time_us <= time_us
        and (record.fields["resource_type"], record.fields["name"]) == ("broker", _LIMIT)
    }
    return str(values.get(str(broker)) or values.get("") or history.header.properties.get(_LIMIT))
