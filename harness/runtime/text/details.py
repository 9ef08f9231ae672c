"""The lines that are shown below an application's failure."""

from enum import StrEnum
from typing import NamedTuple


class DetailKind(StrEnum):
    """What a line shows. The value is its label."""

    #: What happened to the first record that a violation is about.
    STORY = "story"
    #: The error that the application logged nearest to that.
    LOGGED = "logged"
    #: The keys of the records that a violation is about.
    KEYS = "keys"
    #: What `--verify` printed.
    VERIFY = "verify"
    #: Where a stalled application waits.
    STACK = "stack"
    #: What the application printed last.
    OUTPUT = "output"
    #: That a failure with skipped waits has returned in real time.
    CONFIRMED = "confirmed"


class Detail(NamedTuple):
    """One line below a failure. It prints as "label: line"."""

    kind: DetailKind
    line: str

    def __str__(self) -> str:
        return f"{self.kind}: {self.line}"
