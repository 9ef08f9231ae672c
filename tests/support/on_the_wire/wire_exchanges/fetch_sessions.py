"""Fetch sessions. Each exchange closes its sessions, because they all share the broker's few slots."""

from collections.abc import Mapping, Sequence
from typing import Any

from on_the_wire.wire_exchanges.peer import Peer
from on_the_wire.wire_exchanges.records import Topic, produce
from on_the_wire.wire_messages import UNKNOWN_UUID, batch


def listing(topic: Topic, offsets: Mapping[int, int], forgotten: Sequence[int] = (), **part: Any) -> dict[str, Any]:
    """Return the fields of a fetch that lists these partitions with their offsets."""
    names = {"topic": topic[0], "topic_id": topic[1]}
    partitions = [
        {"partition": number, "fetch_offset": offset, "partition_max_bytes": 1 << 20, **part}
        for number, offset in offsets.items()
    ]
    return {
        "max_wait": 0,
        "topics": [{**names, "partitions": partitions}] if partitions else [],
        "forgotten_topics_data": [{**names, "partitions": tuple(forgotten)}] if forgotten else [],
    }


class Consumer:
    """Counts the epochs of one session. Its first fetch is a full one."""

    def __init__(self, peer: Peer, topic: Topic, version: int) -> None:
        self._peer, self._topic, self._version = peer, topic, version
        self.id = self.epoch = 0

    def fetch(self, offsets: Mapping[int, int], forgotten: Sequence[int] = (), part: Any = (), **more: Any) -> None:
        fields = listing(self._topic, offsets, forgotten, **dict(part))
        fields |= {"session_id": self.id, "session_epoch": self.epoch, **more}
        response = self._peer.ask("fetch", fields.pop("version", self._version), only=self._shown, **fields)
        if not response["error_code"] and response["session_id"]:
            self.id, self.epoch = response["session_id"], fields["session_epoch"] + 1

    def close(self) -> None:
        self.fetch({}, session_epoch=-1)

    def _shown(self, response: dict[str, Any]) -> dict[str, Any]:
        session = {0: "none", self.id or None: "same"}.get(response["session_id"], "new")
        return {**response, "session": session}


def incremental_fetches(peer: Peer) -> None:
    for version in (7, 12, 17):
        topic = peer.topic(str(version), partitions=3)
        produce(peer, topic, batch(2))
        consumer = Consumer(peer, topic, version)
        consumer.fetch({0: 0, 1: 0})
        consumer.fetch({})  # the same records again
        consumer.fetch({0: 2})
        produce(peer, topic, batch(), index=1)
        consumer.fetch({})
        consumer.fetch({1: 1, 2: 0})
        produce(peer, topic, batch(), index=1)
        consumer.fetch({}, forgotten=[1, 9])
        consumer.fetch({1: 2})
        peer.silently(
            "delete_records", 2, topics=[{"name": topic[0], "partitions": [{"partition_index": 0, "offset": 1}]}]
        )
        consumer.fetch({}, max_wait=100, min_bytes=1)
        consumer.fetch({2: 0}, forgotten=[0, 1, 2])
        consumer.fetch({0: 1})


def partitions_take_turns_in_a_session(peer: Peer) -> None:
    topic = peer.topic(partitions=3)
    for index in range(3):
        produce(peer, topic, batch(), index=index)
    consumer = Consumer(peer, topic, 12)
    for offsets in ({0: 0, 1: 0, 2: 0}, {}, {}, {}, {}):
        consumer.fetch(offsets, max_bytes=1)
    consumer.close()


def errors_of_sessions(peer: Peer) -> None:
    topic = peer.topic()
    for version, other in ((12, 13), (13, 12)):
        consumer = Consumer(peer, topic, version)
        consumer.fetch({0: 0})
        for wrong in ({"session_epoch": 2}, {"session_epoch": -2}, {"session_id": 0}, {"version": other}):
            consumer.fetch({}, **wrong)
        consumer.fetch({})
        consumer.fetch({}, session_epoch=1)
        replaced = consumer.id
        consumer.fetch({0: 0}, session_epoch=0)
        consumer.fetch({}, session_id=replaced, session_epoch=2)
        consumer.fetch({0: 0}, session_epoch=-1)
        consumer.fetch({})
    empty = Consumer(peer, topic, 12)
    empty.fetch({})
    empty.fetch({})


def errors_of_partitions_in_a_session(peer: Peer) -> None:
    topic = peer.topic()
    produce(peer, topic, batch(2))
    consumer = Consumer(peer, topic, 13)
    consumer.fetch({0: 2})
    for offset, part in ((3, {}), (2, {"current_leader_epoch": 1}), (9, {"last_fetched_epoch": 0})):
        consumer.fetch({0: offset}, part=part)
        consumer.fetch({})
        consumer.fetch({0: 2})
        consumer.fetch({})
    consumer.fetch({5: 0})
    consumer.fetch({}, forgotten=[5])
    peer.silently("delete_topics", 6, topics=[{"name": topic[0]}])
    peer.until(lambda response: not response["topics"][0]["partitions"], "metadata", 12, **_only(topic))
    consumer.fetch({})
    peer.topic()
    consumer.fetch({})
    consumer.close()
    stranger = Consumer(peer, ("", UNKNOWN_UUID), 13)
    stranger.fetch({0: 0})
    stranger.fetch({})
    stranger.close()


def _only(topic: Topic) -> dict[str, Any]:
    return {"topics": [{"name": topic[0]}], "allow_auto_topic_creation": False}


def slots_for_sessions(peer: Peer) -> None:
    """23 slots are two for each of eight shards."""
    topic = peer.topic()
    consumers = [Consumer(peer, topic, 12) for _ in range(18)]
    for consumer in consumers:
        consumer.fetch({0: 0})
    for consumer in consumers:
        peer.silently("fetch", 12, session_id=consumer.id, session_epoch=-1, max_wait=0)


EXCHANGES = (
    incremental_fetches,
    partitions_take_turns_in_a_session,
    errors_of_sessions,
    errors_of_partitions_in_a_session,
    slots_for_sessions,
)
