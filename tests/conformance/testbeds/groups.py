"""A scenario's requests to a group coordinator, in one form for both sides."""

from typing import NamedTuple

#: No member's session expires during a scenario.
SESSION_S = 600


class Join(NamedTuple):
    """JoinGroup; a new member's id is ""."""

    member: str
    topics: tuple[str, ...]


class Sync(NamedTuple):
    """SyncGroup by the group leader, which assigns everything to itself."""

    member: str
    generation: int


class Heartbeat(NamedTuple):
    """Heartbeat."""

    member: str
    generation: int


class Commit(NamedTuple):
    """OffsetCommit for partition 0 of the topic "consumed"."""

    member: str
    generation: int
    offset: int


GroupRequest = Join | Sync | Heartbeat | Commit


class GroupAnswer(NamedTuple):
    """error: Kafka's name, "ok", or "no answer". generation, member: from a JoinGroup response."""

    error: str
    generation: int = -1
    member: str = ""
