"""The result of a search for causes."""

from typing import NamedTuple

from fencepost.histories.plurals import count


class Cause(NamedTuple):
    """One cause, described in a sentence.

    event: the index of the event that the sentence describes, if any.
    between: in a chain, the number of messages between this cause and its effect.
    """

    time_us: int
    words: str
    event: int | None = None
    between: int = 0

    @property
    def gap(self) -> str:
        """A suffix that counts the messages in between; empty if the effect followed directly."""
        return f" ({count(self.between, 'message')} in between)" if self.between > 1 else ""


def is_partition(key: str) -> bool:
    """Return whether an event's key names a topic-partition, such as "orders-0", and not a group."""
    return key.rpartition("-")[2].isdecimal()
