"""The number of partitions that a topic gets if no client names one."""

from fencepost.checkers.state.timeline import Timeline
from fencepost.histories import vocabulary as ev


def configured_counts(timeline: Timeline, setting: str) -> list[int]:
    """Return the values that servers have had for a static setting such as `num.partitions`.

    The list is empty if they are not known. Only a simulation records the configuration of every server.
    """
    header = timeline.header
    if header.target is not None or setting not in header.properties:
        return []
    files = [header.properties, *(event.properties for event in timeline.all(ev.NodeConfigured))]
    return [int(properties[setting]) for properties in files if setting in properties]
