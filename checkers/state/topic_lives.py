"""Tells apart the topics that have had one name on a real cluster, where writes and reads name no topic id.

A *life* begins with the history, or with a creation that follows a deletion. It ends with the next deletion request.
Operations between that request and the creation belong to no life.

Two things blur these limits. An unanswered deletion can take effect after the next creation, so a later life counts
only if something shows that it has lasted. And a broker with old metadata serves the deleted topic for a while.
"""

from typing import NamedTuple

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.state.event_index import EventIndex
from fencepost.checkers.state.metadata_view import MetadataView
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of


class Request(NamedTuple):
    """An administrator's request that did not fail. `answer` is None while it is open."""

    asked: Event
    answer: ev.KafkaOperation | None

    @property
    def is_acknowledged(self) -> bool:
        return self.answer is not None and self.answer.type == OK

    @property
    def last_effect(self) -> int:
        """The index of the event after which the request can no longer take effect."""
        return NEVER if self.answer is None or self.answer.may_act_later else self.answer.index

    @property
    def topic_id(self) -> str | None:
        """The id that the response names."""
        return self.answer.topic_id if isinstance(self.answer, ev.CreateTopic | ev.DeleteTopic) else None


class Life(NamedTuple):
    """One topic of a name. All moments are indexes of events.

    begin, end: the completion of its creation, and the invocation of its deletion.
    asked: the invocation of its creation.
    known_from: when every broker had reported it, so that none served its predecessor any more.
    """

    begin: int = -1
    end: int = NEVER
    asked: int = -1
    known_from: int = -1

    @property
    def is_deleted(self) -> bool:
        return self.end != NEVER

    @property
    def is_first(self) -> bool:
        return self.begin < 0

    def has(self, event: Event) -> bool:
        return self.begin < event.index < self.end


def requests_in(events: EventIndex, kind: type[ev.KafkaOperation], key: str | None = None) -> list[Request]:
    """Return the requests of a kind that did not fail, in the order of their invocations."""
    requests: list[Request] = []
    positions: dict[int | None, int] = {}
    for event in events.all(kind, key=key):
        if event.type == INVOKE:
            positions[event.process] = len(requests)
            requests.append(Request(event, None))
        elif (position := positions.pop(event.process, None)) is not None:
            requests[position] = requests[position]._replace(answer=event)
    return [request for request in requests if request.answer is None or request.answer.type != FAIL]


class TopicLives:
    """The lives of each topic name. Ask only when the history has ended."""

    def __init__(self, header: Header, events: EventIndex, metadata: MetadataView) -> None:
        self._brokers = header.brokers
        self._events = events
        self._metadata = metadata
        self._lives: dict[str, list[Life]] = {}

    def of(self, topic: str) -> list[Life]:
        """Return the lives that can be checked, the oldest first. There is always a first one."""
        if topic not in self._lives:
            self._lives[topic] = self._find(topic)
        return self._lives[topic]

    def lasting(self, topic: str) -> Life | None:
        """Return the life that the final reads must show, or None if the topic may be deleted."""
        last = self.of(topic)[-1]
        return None if last.is_deleted else last

    def _find(self, topic: str) -> list[Life]:
        deletions = [
            deletion
            for deletion in requests_in(self._events, ev.DeleteTopic, topic)
            if not self._is_void(topic, deletion)
        ]
        if not deletions:
            return [Life()]
        lives = [Life(end=deletions[0].asked.index)]
        # Of several creations after one deletion, an acknowledged one is the best witness.
        creations = requests_in(self._events, ev.CreateTopic, topic)
        for position, deletion in enumerate(deletions):
            earlier, following = deletions[: position + 1], next(iter(deletions[position + 1 :]), None)
            end = NEVER if following is None else following.asked.index
            between = [
                creation
                for creation in creations
                if creation.answer and deletion.asked.index < creation.answer.index < end
            ]
            creation = min(between, key=lambda request: not request.is_acknowledged, default=None)
            if creation is None or creation.answer is None:
                continue
            topic_id = creation.topic_id or self._id_after(topic, deletion, end)
            if self._has_lasted(topic, topic_id, creation, earlier, following):
                known_from = self._known_from(topic, topic_id)
                lives.append(Life(creation.answer.index, end, creation.asked.index, known_from))
        return lives

    def _is_void(self, topic: str, deletion: Request) -> bool:
        """Whether an indeterminate deletion has had no effect: the topic that it found is there at the end."""
        ids = self._metadata.ids_of(topic)
        if deletion.is_acknowledged or not ids or ids[-1] in self._metadata.removed:
            return False
        is_same = len(ids) == 1 or self._metadata.created[ids[-1]] < deletion.asked.index
        reads = self._events.later(deletion.asked.index, ev.FinalRead)
        return is_same and any(read.type == OK and topic_of(read.key) == topic for read in reads)

    def _id_after(self, topic: str, deletion: Request, end: int) -> str | None:
        """Return the id of the only topic whose creation was seen between a deletion and `end`."""
        ids = [
            topic_id
            for topic_id in self._metadata.ids_of(topic)
            if deletion.asked.index < self._metadata.created[topic_id] < end
        ]
        return ids[0] if len(ids) == 1 else None

    def _has_lasted(
        self, topic: str, topic_id: str | None, creation: Request, earlier: list[Request], following: Request | None
    ) -> bool:
        """Whether the creation has made a topic that none of the earlier deletions has removed."""
        metadata = self._metadata
        if topic_id is not None and following is not None and following.topic_id == topic_id:
            return True
        if topic_id in metadata.created and topic_id not in metadata.removed:
            return True
        if not creation.is_acknowledged:
            return False
        # A broker can repeat a request unseen, and a new ZooKeeper-mode controller can finish a deletion twice.
        removals = sum(known_id in metadata.removed for known_id in metadata.ids_of(topic))
        if following is None and (topic_id in metadata.removed or removals > len(earlier)):
            return False
        if all(deletion.last_effect < creation.asked.index for deletion in earlier):
            return True
        listings = [listing for listing in self._events.all(ev.DescribeTopics) if listing.type == OK]
        is_listed = bool(listings) and topic_id is not None and listings[-1].topics.get(topic) == topic_id
        return following is None and is_listed

    def _known_from(self, topic: str, topic_id: str | None) -> int:
        first_reports: dict[int | None, int] = {}
        for seen in self._events.all(ev.LeaderSeen):
            if topic_id is not None and seen.topic_id == topic_id and topic_of(seen.key) == topic:
                first_reports.setdefault(seen.told_by, seen.index)
        return max((first_reports.get(broker, NEVER) for broker in self._brokers), default=NEVER)
