"""Requests to a group coordinator, in a form that means the same to the model and to a real coordinator.

Members are named by letters. A step uses the member's latest id (`OWN`), another member's id, or an unknown one.
Generations are relative to the latest that any member received: 0 is that one, and `NONE` is Kafka's -1. A request may
wait for others, so requests are numbered, and a step returns the answers to all requests that it completes.
"""

from typing import NamedTuple

from steps.controller import NONE

OWN, NO_ID, STRANGER = "own", "", "stranger"


class Join(NamedTuple):
    """JoinGroup; `identity` NO_ID asks for a new id."""

    member: str
    identity: str = NO_ID
    instance: str | None = None
    topics: tuple[str, ...] = ("orders",)


class Sync(NamedTuple):
    """SyncGroup that assigns one partition to every known member."""

    member: str
    identity: str = OWN
    generation: int = 0
    instance: str | None = None


class Beat(NamedTuple):
    """Heartbeat."""

    member: str
    identity: str = OWN
    generation: int = 0
    instance: str | None = None


class Leave(NamedTuple):
    """LeaveGroup."""

    member: str
    identity: str = OWN
    instance: str | None = None


class Commit(NamedTuple):
    """OffsetCommit of partition 0."""

    member: str
    identity: str = OWN
    generation: int = 0
    instance: str | None = None
    offset: int = 5
    topic: str = "orders"


class FetchOffset(NamedTuple):
    """OffsetFetch of partition 0."""

    stable: bool = True


GroupStep = Join | Sync | Beat | Leave | Commit | FetchOffset


class GroupAnswer(NamedTuple):
    """The answer to request `number`. error: Kafka's name, or None. facts: its other fields, with labels for ids."""

    number: int
    error: str | None
    facts: tuple[tuple[str, object], ...] = ()


class Membership:
    """One side's member ids by letter, and its generation. The second id of "a" has the label "a2"."""

    def __init__(self) -> None:
        self.generation = 0
        self._ids: dict[str, str] = {}
        self._labels: dict[str, str] = {}

    def identity(self, member: str, identity: str) -> str:
        """Return the member id that a step means."""
        if identity in (NO_ID, STRANGER):
            return identity
        return self._ids.get(member if identity == OWN else identity, STRANGER)

    def generation_of(self, relative: int) -> int:
        """Return the absolute generation."""
        return -1 if relative == NONE else self.generation + relative

    def assignment(self) -> dict[str, int]:
        """Return a partition for each id that was ever handed out."""
        return {member_id: place for place, member_id in enumerate(self._labels)}

    def joined(
        self,
        member: str,
        generation: int,
        member_id: str,
        leader: str,
        members: dict[str, tuple[str, ...]],
    ) -> tuple[tuple[str, object], ...]:
        """Remember a JoinGroup response, and return its facts with labels for ids."""
        self.generation = max(generation, self.generation)
        if member_id not in self._labels:
            count = sum(label.startswith(member) for label in self._labels.values())
            self._labels[member_id] = f"{member}{count + 1}"
        self._ids[member] = member_id
        everybody = sorted((self._labels.get(one, "new"), topics) for one, topics in members.items())
        return (
            ("generation", generation),
            ("member", self._labels[member_id]),
            ("leader", self._labels.get(leader, "new")),
            ("members", tuple(everybody)),
        )
