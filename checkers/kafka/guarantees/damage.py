"""Findings about lost, duplicate and reordered records, and who is at fault for each.

The checks of the clients' guarantees return a `Damage` for each lost, repeated or skipped piece of work. The checker
that called them decides whether it is a violation. A send is one batch that a producer wrote.
"""

from collections.abc import Sequence
from enum import Enum
from typing import NamedTuple

from fencepost.checkers.core.details import NO_DETAILS, Details
from fencepost.checkers.core.findings import Offsets
from fencepost.checkers.kafka.guarantees.traffic import Send, Stored
from fencepost.checkers.policy.causes import NO_CAUSE, Cause
from fencepost.histories.event import Event

#: A finding names this many of its records.
NAMED_RECORDS = 5


class Party(Enum):
    """A party that can be at fault for a finding, such as the client library or the cluster."""

    APPLICATION = "The application"
    LIBRARY = "The client library"
    APPLICATION_OR_LIBRARY = "The application or its client library"
    SETTING = "A setting"
    SETTING_OR_APPLICATION = "A setting or the application"
    CLUSTER = "The cluster"
    PROTOCOL = "Kafka's protocol"

    def blamed(self, evidence: str = "", advice: str = "") -> Blame:
        """Blame this party. Give `advice` only if the evidence shows that it helps."""
        return Blame(self, evidence, advice)


class Blame(NamedTuple):
    """Who is at fault for a finding, why, and what to do. `str` gives the sentences for the user.

    party: None if the finding names nobody. The evidence is a whole sentence then.
    lead: a sentence with details of the finding, which is printed first.
    """

    party: Party | None
    evidence: str = ""
    advice: str = ""
    lead: str = ""

    @property
    def statement(self) -> str:
        """The sentence with the party and the evidence, without the advice."""
        if self.party is None:
            return self.evidence
        return f"{self.party.value} is at fault" + (f": {self.evidence}" if self.evidence else "")

    def __str__(self) -> str:
        return ". ".join(filter(None, (self.lead, self.statement, self.advice)))


NO_BLAME = Blame(None)


class Damage(NamedTuple):
    """One finding about records, such as a loss, a duplicate or a wrong order.

    what: what went wrong with how many records.
    event: the one that shows it.
    others: the indexes of earlier events that are involved.
    records: the first records of an application that it concerns, as `reference` names them.
    stalled: the partitions in which a stalled group has records left.
    details: what else `what` names, as data.
    first: the record whose story shows it, if that is not the first of `records`.
    offsets: those of the lost records, if all are known.
    """

    what: str
    blame: Blame
    event: Event
    others: Sequence[int] = ()
    key: str | None = None
    node: int | None = None
    cause: Cause = NO_CAUSE
    records: Sequence[str] = ()
    stalled: Sequence[str] = ()
    details: Details = NO_DETAILS
    first: Stored | None = None
    offsets: Offsets | None = None


def unless_flaw(blame: Blame, cause: Cause, send: Send) -> Blame:
    """Return `blame`, or blame Kafka's protocol if the cause is a known flaw that hit an application's send.

    For the sends of Fencepost's own clients the flaw is only a suspicion, so `blame` stays.
    """
    return Party.PROTOCOL.blamed() if cause.is_flaw and send.name is not None else blame


def reference(send: Send, place: int) -> str:
    """Name a record of an application by its batch, as the cluster's own observations do."""
    return f"{send.name}#{place}"


def references(records: Sequence[tuple[Send, int]]) -> list[str]:
    """Name the first of these records, each given as its send and its place in it."""
    return [reference(send, place) for send, place in records[:NAMED_RECORDS] if send.name is not None]


def described(send: Send, place: int) -> str:
    """Name a record in a message. The history does not have the content of an application's record."""
    return "the record" if send.name is not None else f"record {send.records[place]}"
