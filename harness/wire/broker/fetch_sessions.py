"""The fetch sessions of one broker process (KIP-227). Source: FetchManager, FetchSessionCacheShard, CachedPartition.

A session remembers what a consumer has asked of each partition. Its incremental fetches list only the changes, and
their responses only the partitions with news. The model's followers take no slots.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from fencepost.harness.wire.codec.reader import Message
from fencepost.model.kernel.randomness import Stream

NOT_FOUND, WRONG_EPOCH = "FETCH_SESSION_ID_NOT_FOUND", "INVALID_FETCH_SESSION_EPOCH"
#: The errors that a correct client can get for a whole incremental fetch. It then starts over with a full one.
SESSION_ERRORS = (NOT_FOUND, WRONG_EPOCH)
#: The session epochs of a full fetch: one that asks for a session, and one that does not.
OPENING, SESSIONLESS = 0, -1

_TOPIC_ID_VERSION = 13
_MAX_INT32 = (1 << 31) - 1
#: Kafka divides the slots among so many shards, and asks them in turn. With fewer slots, there are no sessions.
_SHARDS = 8
#: A session can be evicted if it has been idle for longer. One that is older can be evicted by a larger one.
_EVICTION_US = 120_000_000


class Place(NamedTuple):
    """A partition as a fetch names it: with the name of its topic, or with the id."""

    topic: str | None
    topic_id: bytes | None
    number: int


#: What a fetch asks of each partition, such as the offset and the leader epoch.
Wanted = dict[Place, Message]


def is_incremental(request: Message) -> bool:
    """Return whether a fetch lists only what has changed in its session."""
    return request.get("session_epoch", SESSIONLESS) not in (OPENING, SESSIONLESS)


def wanted_by(request: Message, earlier: Mapping[Place, Message] | None = None) -> Wanted:
    """Return all partitions that a fetch reads.

    earlier: those of its session, if it is incremental.
    """
    wanted = dict(earlier or {})
    for topic in request.topics:
        wanted |= {_place(topic, partition.partition): partition for partition in topic.partitions}
    if earlier is not None:
        for topic in request.forgotten_topics_data:
            for number in topic.partitions:
                wanted.pop(_place(topic, number), None)
    return wanted


def _place(topic: Message, number: int) -> Place:
    return Place(topic.get("topic"), topic.get("topic_id"), number)


@dataclass(slots=True, eq=False)
class FetchSession:
    """What a broker remembers about one consumer.

    epoch: that of its next request.
    reported: the high watermark and the log start offset in the last response for each partition.
    known_ids: the topic ids for which the broker has found a name. It keeps the name if the topic is deleted.
    """

    id: int
    has_topic_ids: bool
    created_us: int
    used_us: int
    wanted: Wanted
    epoch: int = 1
    reported: dict[Place, tuple[int, int]] = field(default_factory=dict)
    known_ids: set[bytes | None] = field(default_factory=set)

    def report(self, place: Place, high_watermark: int, log_start_offset: int) -> bool:
        """Note the bounds of a partition in a response. Return whether they are news to the client."""
        bounds = high_watermark, log_start_offset
        is_news, self.reported[place] = self.reported.get(place) != bounds, bounds
        return is_news

    def move_to_end(self, place: Place) -> None:
        """Read a partition last in the next fetch, so that its records do not crowd out those of the others."""
        self.wanted[place] = self.wanted.pop(place)


class FetchSessions:
    """The cache of sessions. It is in memory, so each process of a broker has its own.

    slots: max.incremental.fetch.session.cache.slots.
    ids: must differ from process to process, or a client could meet its old id in another's session.
    """

    def __init__(self, slots: int, ids: Stream) -> None:
        self._slots_per_shard = slots // _SHARDS
        self._ids = ids
        self._shards: list[dict[int, FetchSession]] = [{} for _ in range(_SHARDS)]
        self._attempts = 0

    def open(self, wanted: Wanted, version: int, now_us: int) -> FetchSession | None:
        """Return a new session for a full fetch, or None if there is no room."""
        shard = self._shards[self._attempts % _SHARDS]
        self._attempts += 1
        if len(shard) >= self._slots_per_shard:
            if (evicted := _evictable(list(shard.values()), len(wanted), now_us)) is None:
                return None
            del shard[evicted.id]
        while self.get(session_id := self._ids.between(1, _MAX_INT32)) is not None:
            pass
        shard[session_id] = FetchSession(session_id, version >= _TOPIC_ID_VERSION, now_us, now_us, wanted)
        return shard[session_id]

    def get(self, session_id: int) -> FetchSession | None:
        return next((shard[session_id] for shard in self._shards if session_id in shard), None)

    def close(self, session_id: int) -> None:
        """Forget a session, if it exists."""
        for shard in self._shards:
            shard.pop(session_id, None)

    def resume(self, request: Message, version: int, now_us: int) -> FetchSession | str | None:
        """Apply an incremental fetch. Return its session, an error, or None if it has forgotten the last partition."""
        session = self.get(request.session_id)
        if session is None:
            return NOT_FOUND
        if session.epoch != request.session_epoch:
            return WRONG_EPOCH
        if session.has_topic_ids != (version >= _TOPIC_ID_VERSION):
            return "FETCH_SESSION_TOPIC_ID_ERROR"
        session.wanted = wanted_by(request, session.wanted)
        if not session.wanted:
            self.close(session.id)
            return None
        session.reported = {place: bounds for place, bounds in session.reported.items() if place in session.wanted}
        session.epoch, session.used_us = next_epoch(session.epoch), now_us
        return session


def next_epoch(epoch: int) -> int:
    """Return the session epoch of the fetch after an incremental one."""
    return epoch % _MAX_INT32 + 1


def _evictable(sessions: list[FetchSession], partitions: int, now_us: int) -> FetchSession | None:
    """Return the session that must make room for a new one with this number of partitions, or None."""
    idlest = min(sessions, key=lambda session: session.used_us, default=None)
    if idlest is None or now_us - idlest.used_us > _EVICTION_US:
        return idlest
    smaller = [
        session
        for session in sessions
        if session.used_us - session.created_us > _EVICTION_US and len(session.wanted) < partitions
    ]
    return min(smaller, key=lambda cached: (len(cached.wanted), cached.id), default=None)
