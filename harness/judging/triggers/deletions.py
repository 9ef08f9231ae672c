"""Finds the trigger of the flaw with which a topic's deletion holds up a group coordinator's metadata."""

from collections.abc import Iterator

from fencepost.checkers.suite.damage import DamageKind
from fencepost.harness.judging.triggers.history import HANDLING_US, History, Sign, finds, time_of
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.partition_names import topic_of

_FLAW = "DELETION-BLOCKS-METADATA"
#: Kafka's default of offsets.commit.timeout.ms.
_COMMIT_TIMEOUT_MS = 5_000


@finds(_FLAW)
def _waits_for_tombstones(history: History) -> Iterator[Sign]:
    for removal in history.records("RemoveTopicRecord"):
        for broker, end_us in _blocked_brokers(history, removal.event).items():
            # The broker applies the delayed metadata a little after its wait has ended.
            until_us = end_us + HANDLING_US
            for update, before, after in history.changes():
                if not removal.event.time_us <= update.event.time_us <= end_us:
                    continue
                if broker == after.leader:
                    yield Sign(update.event, _FLAW, update.name, DamageKind.PARTITION, until_us)
                elif broker in after.replicas and (before.leader, before.replicas) != (after.leader, after.replicas):
                    yield Sign(update.event, _FLAW, update.name, DamageKind.PARTITION, until_us, broker)


def _blocked_brokers(history: History, removal: Event) -> dict[int, int]:
    """Return the coordinators whose log was uncommitted for long after a deletion, each with the end of its wait."""
    timeout_us = 1_000 * int(history.header.properties.get("offsets.commit.timeout.ms", _COMMIT_TIMEOUT_MS))
    appends = (append for append in history.all(ev.LogAppend) if append.time_us <= removal.time_us + HANDLING_US)
    last = {(append.node, append.key): append for append in appends if topic_of(append.key) == OFFSETS_TOPIC}
    blocked: dict[int, int] = {}
    for (broker, key), append in last.items():
        if append.role != "leader":
            continue
        marks = history.later(append.index, ev.HighWatermark, node=broker, key=key)
        commit = next((mark for mark in marks if mark.high_watermark > append.base_offset), None)
        resignation = history.following(append, ev.FollowerStart, key=key)
        ends = commit, resignation, history.following(append, ev.NodeStopped)
        end_us = min(removal.time_us + timeout_us, *map(time_of, ends))
        if end_us > removal.time_us + HANDLING_US:
            blocked[broker] = max(end_us, blocked.get(broker, 0))
    return blocked
