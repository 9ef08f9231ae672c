"""Notes: sentences that qualify a verdict without changing it.

The public `notes` are lists of strings. A note whose figures differ from run to run is a `Note`: a string that also
has its kind and subject. So "poll never succeeded in 3 attempts" and "... in 5 attempts" are known to say the same.
"""

from collections.abc import Iterable
from enum import StrEnum
from typing import Self


class NoteKind(StrEnum):
    """The kind of a note, such as a skipped fault or a stall."""

    #: A rule was broken in a way that `--allow` accepts.
    ALLOWED = "allowed"
    #: The faults destroyed something that Kafka's guarantees assume.
    BEYOND_PROMISES = "beyond-promises"
    #: A real server exited because of a fault.
    EXPECTED_EXIT = "expected-exit"
    #: Data was lost as Kafka documents it.
    EXPECTED_LOSS = "expected-loss"
    #: A fault that was asked for was not injected.
    FAULT_SKIPPED = "fault-skipped"
    #: The heal ended a fault before its duration was over.
    FAULT_CUT_SHORT = "fault-cut-short"
    #: A fault lasted its whole duration, because its `until` never came.
    UNTIL_NOT_REACHED = "until-not-reached"
    #: The feed began before its consumers were ready.
    EARLY_FEED = "early-feed"
    #: Requests of a feed did not succeed.
    FAILED_REQUESTS = "failed-requests"
    #: An operation never succeeded.
    NEVER_SUCCEEDED = "never-succeeded"
    #: A real cluster did not serve although there was no fault.
    STALL = "stall"
    #: A node repeated a request without a backoff.
    STORM = "storm"
    #: Records without an acknowledgement are not in their topic.
    UNACKNOWLEDGED = "unacknowledged"
    #: Retention deleted records that no consumer had fetched.
    EXPIRED = "expired"
    #: An instance exited with an error at a record that is too large.
    HALTED = "halted"
    #: Outputs have lost their key, and with it their order.
    KEYLESS = "keyless"
    #: The application's own retry came after records with other keys.
    OVERTAKEN = "overtaken"
    #: A write has failed in a topic in which each record has its own key.
    UNIQUE_KEYS = "unique-keys"
    #: A producer was never polled, so its queue only grew.
    GROWING_QUEUE = "growing-queue"
    #: Input is missing or repeated in a place that the verdict does not depend on.
    OPTIONAL_EFFECT = "optional-effect"
    #: A dependency's refusal ended before the service had given up.
    STILL_RETRYING = "still-retrying"
    #: A group began at the end of a topic that already had records.
    BEGAN_AT_END = "began-at-end"
    #: A group had records left when the application ended.
    WORK_LEFT = "work-left"
    #: A procedure split the cluster for a while, or left nodes stopped.
    PROCEDURE = "procedure"


class Note(str):
    """A note that keeps its kind.

    subject: what it is about, such as a topic, a group or a rule; empty for the whole run.
    """

    kind: NoteKind
    subject: str

    @classmethod
    def of(cls, kind: NoteKind, subject: str, text: str) -> Self:
        """Return a note that prints as this text."""
        note = cls(text)
        note.kind, note.subject = kind, subject
        return note


def shared_notes(first: Iterable[str], second: Iterable[str]) -> list[str]:
    """Return the notes of one run that another has too, though perhaps with other figures."""
    others = set(map(_meaning, second))
    return [note for note in first if _meaning(note) in others]


def _meaning(note: str) -> object:
    return (note.kind, note.subject) if isinstance(note, Note) else note


def note_to_data(note: str) -> str | list[str]:
    """Return a note as JSON data that keeps its kind."""
    return [note.kind, note.subject, note] if isinstance(note, Note) else note


def note_from_data(data: str | list[str]) -> str:
    """The inverse of `note_to_data`. Raises ValueError for other data."""
    if isinstance(data, str):
        return data
    kind, subject, text = data
    return Note.of(NoteKind(kind), subject, text)
