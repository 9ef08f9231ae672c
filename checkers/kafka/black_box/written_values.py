"""The writes and reads of a real cluster's offsets, topics and settings, and what a read may return.

A value is *outdated* once every write of it was overwritten: another acknowledged write began after its
acknowledgement. An indeterminate write may take effect at any time, or never.
"""

import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from decimal import Decimal
from enum import Enum
from typing import Any, NamedTuple

from fencepost.histories.event import Event
from fencepost.histories.partition_names import topic_of

#: What Kafka answers for a partition without a committed offset.
NO_OFFSET = -1
#: How clients spell the id of a topic that has none, as before KIP-516.
_NO_IDS = (None, "", "None", "A" * 22, "00000000-0000-0000-0000-000000000000")
_NUMBER = re.compile(r"[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d{1,3})?")


class Special(Enum):
    """The values of topics and settings that are no id and no text."""

    ABSENT = "absent"
    #: A topic whose id is not known. It matches every id.
    PRESENT = "present"
    DEFAULT = "its default"

    def __str__(self) -> str:
        return self.value


@dataclass(frozen=True, slots=True)
class OffsetPlace:
    """A group's committed offset of a partition."""

    group: str
    partition: str

    @property
    def topic(self) -> str:
        return topic_of(self.partition)

    def __str__(self) -> str:
        return f"the offset of {self.partition} in group {self.group}"


@dataclass(frozen=True, slots=True)
class TopicPlace:
    """Whether a topic exists, and with which id."""

    topic: str

    def __str__(self) -> str:
        return f"topic {self.topic}"


@dataclass(frozen=True, slots=True)
class SettingPlace:
    """One setting of a topic."""

    topic: str
    name: str

    def __str__(self) -> str:
        return f"{self.name} of topic {self.topic}"


Place = OffsetPlace | TopicPlace | SettingPlace


class Write(NamedTuple):
    """The value that an operation wrote to a place.

    answer: None if the write is indeterminate.
    is_first: every other write of the place came later, whenever this one took effect.
    """

    value: Any
    invocation: Event
    answer: Event | None
    is_first: bool = False


class Read(NamedTuple):
    """One value that a client has read, between the events `began` and `ended`.

    is_stable: it must reflect every write that was acknowledged before it began.
    is_start: a consumer began there. Markers may lie before its first record, so any lower offset fits.
    is_omitted: the response has left the place out. The value is that of a place which nobody has written.
    polled_end: for a start, the highest position that any consumer has had in that partition.
    """

    place: Place
    value: Any
    began: Event
    ended: Event
    is_stable: bool = False
    is_start: bool = False
    is_omitted: bool = False
    polled_end: int | None = None


def topic_value(topic_id: str | None) -> str | Special:
    """Return the value of a topic that exists: its id, if it has one."""
    return Special.PRESENT if topic_id in _NO_IDS else str(topic_id)


def offsets_of(group: str | None, offsets: Mapping[str, int]) -> dict[Place, Any]:
    """Return a group's offsets by their places."""
    return {OffsetPlace(group or "", partition): offset for partition, offset in offsets.items()}


def normalised(setting: object) -> str:
    """Return a setting's text in one of the spellings that Kafka takes for the same value."""
    text = str(setting).replace(" ", "").lower()
    # A broker prints a number as Java does: 0.0001 becomes 1.0E-4.
    return f"{Decimal(text).normalize():f}" if _NUMBER.fullmatch(text) else text


def overwriting(writes: Sequence[Write], matches: Callable[[Any], bool], is_initial: bool) -> Write | None:
    """Return the acknowledged write from whose acknowledgement on no matching value can be read, or None.

    is_initial: the place had such a value before any write.
    """
    acknowledged = [write for write in writes if write.answer is not None]
    ends = [_earliest(acknowledged)] if is_initial or not any(matches(write.value) for write in writes) else []
    for write in writes:
        if not matches(write.value):
            continue
        if write.is_first:
            ends.append(_earliest(other for other in acknowledged if not other.is_first))
        elif write.answer is None:
            return None
        else:
            ends.append(_earliest(other for other in acknowledged if other.invocation.index > write.answer.index))
    known = [end for end in ends if end is not None]
    return max(known, key=_answered) if len(known) == len(ends) else None


def _earliest(acknowledged: Iterable[Write]) -> Write | None:
    return min(acknowledged, key=_answered, default=None)


def _answered(write: Write) -> int:
    assert write.answer is not None
    return write.answer.index
