"""What can happen to an input topic in production, and seldom does in a test."""

from collections.abc import Iterable
from enum import StrEnum

from fencepost.histories.errors import InputError
from fencepost.histories.suggestions import did_you_mean


class Unusual(StrEnum):
    """A kind of unusual input. The values are those of `--never`."""

    UNPARSABLE = "unparsable"
    TOMBSTONE = "tombstone"
    REPEATED = "repeated"
    ABORTED = "aborted"
    NEW_PARTITION = "new-partition"


def read_never(texts: Iterable[str], topics: Iterable[str]) -> set[tuple[Unusual, str]]:
    """Return the kinds and topics that texts such as `tombstone:orders` rule out. Raises InputError.

    topics: those of the feeds. A text without a topic is about all of them.
    """
    kinds, fed, found = [kind.value for kind in Unusual], list(topics), set[tuple[Unusual, str]]()
    for text in (one.strip() for listed in texts for one in listed.split(",")):
        kind, _, topic = text.partition(":")
        if kind not in kinds:
            raise InputError(f"--never {text!r:.60}: there is no such input; {did_you_mean(kind, kinds)}")
        if topic and topic not in fed:
            hint = did_you_mean(topic, fed) if fed else "take it out"
            raise InputError(f"--never {text!r:.60}: no feed writes to that topic; {hint}")
        found |= {(Unusual(kind), one) for one in fed if topic in ("", one)}
    return found
