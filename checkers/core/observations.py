"""Typed readers for the common events of a history. `histories.vocabulary` defines what the fields mean.

`HighWatermark(event).high_watermark` reads `event.value["high_watermark"]`. A field with a default is optional. Reading
a required field that the event lacks raises AttributeError, so the verdict is UNKNOWN and not a guess.
"""

from collections.abc import Sequence
from typing import ClassVar

from fencepost.histories.event import Event

METADATA_LOG = "__cluster_metadata-0"
#: The `acks` of a produce request that waits for every in-sync replica.
ACKS_ALL = -1


class Reader:
    """Shows the value of an event as attributes. Do not assign to them: they are the event's own data."""

    #: The names (`f`) of the events that it reads.
    reads: ClassVar[tuple[str, ...]] = ()

    def __init__(self, event: Event) -> None:
        # Sharing the dict costs no copy, and attributes are then read as fast as keys.
        self.__dict__ = event.value or {}


class Injected(Reader):
    """A fault that the nemesis injected. fault: its index in the schedule."""

    nodes: Sequence[int]
    fault: int | None = None
    duration_us: int = 0
    asked: bool = False
    beyond: bool = False


class DiskLost(Reader):
    """A file lost its end, or all of its content."""

    reads = ("disk-lost",)
    from_offset: int
    wiped: bool = False
    damaged: bool = False
