"""The size and the settings that a topic gets if no client names them."""

from fencepost.checkers.state.internal_topics import INTERNAL_TOPICS
from fencepost.checkers.state.timeline import Timeline
from fencepost.histories import vocabulary as ev
from fencepost.histories.group_partitions import OFFSETS_TOPIC, SHARE_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.tiered_storage import REMOTE_METADATA_TOPIC

_KEEPS_ALL = {"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1"}
_FIXED_SETTINGS = {
    OFFSETS_TOPIC: {"cleanup.policy": "compact"},
    TRANSACTIONS_TOPIC: {"cleanup.policy": "compact", "unclean.leader.election.enable": "false"},
    SHARE_TOPIC: _KEEPS_ALL,
    REMOTE_METADATA_TOPIC: _KEEPS_ALL,
}


def configured_counts(timeline: Timeline, setting: str) -> list[int]:
    """Return the values that servers have had for a static setting such as `num.partitions`.

    The list is empty if they are not known. Only a simulation records the configuration of every server.
    """
    header = timeline.header
    if header.target is not None or setting not in header.properties:
        return []
    files = [header.properties, *(event.properties for event in timeline.all(ev.NodeConfigured))]
    return [int(properties[setting]) for properties in files if setting in properties]


def replication_factors(timeline: Timeline, topic: str) -> list[int]:
    """Return the replication factors that are configured for a new topic; none if they are not known."""
    if not timeline.header.is_witnessed:
        return []
    if pinned := timeline.header.assignments.get(topic):
        return list(map(len, pinned))
    factors = configured_counts(timeline, f"{INTERNAL_TOPICS.get(topic, 'default')}.replication.factor")
    return factors + configured_counts(timeline, "default.replication.factor") if -1 in factors else factors


def is_internal_setting(timeline: Timeline, topic: str, name: str, value: str) -> bool:
    """Whether brokers create an internal topic with this setting."""
    if name == "min.insync.replicas" and topic != OFFSETS_TOPIC:
        minimums = configured_counts(timeline, f"{INTERNAL_TOPICS[topic]}.min.isr")
        return not minimums or value in map(str, minimums)
    return _FIXED_SETTINGS[topic].get(name) == value
