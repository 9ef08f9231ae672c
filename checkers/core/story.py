"""The story of a record: what happened, step by step, to the first record that an application's failure affects."""

from enum import StrEnum
from typing import NamedTuple


class Act(StrEnum):
    """The kind of a step in a record's story, such as a fetch, a write or a commit."""

    FETCH = "fetch"
    CALL = "call"
    WRITE = "write"
    COMMIT = "commit"
    ASSIGNMENT = "assignment"
    FAULT = "fault"
    #: An exit, a deletion by retention, or that nothing more happened.
    OTHER = "other"


class StoryStep(NamedTuple):
    """One step in a record's story, or several similar steps in a row.

    first, last: the indexes of its first and last event.
    instance: the application instance that took the step, if any did.
    topic: the topic that was written to, if the step is a write.
    """

    first: int
    last: int
    act: Act
    words: str
    instance: int | None = None
    topic: str = ""
    has_failed: bool = False
