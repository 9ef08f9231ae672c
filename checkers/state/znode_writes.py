"""Finds who sent a transaction of ZooKeeper, and what its sender has learnt since.

A transaction is named by a metadata offset, of which each zxid has `RECORDS_PER_TRANSACTION`.
"""

from itertools import takewhile

from fencepost.checkers.state.event_index import NOW, EventIndex
from fencepost.checkers.state.timeline import Timeline
from fencepost.histories import vocabulary as ev
from fencepost.histories.zxids import RECORDS_PER_TRANSACTION

DELETIONS_ZNODE = "/admin/delete_topics"
_TOPICS_ZNODE = "/brokers/topics"
_WRITES = ("Create", "SetData", "Delete", "Multi")


def _session_of(events: EventIndex, offset: int) -> int | None:
    """Return the session that sent the transaction, or None if no server has reported that."""
    wanted = offset // RECORDS_PER_TRANSACTION
    entries = (entry for append in events.earlier(NOW, ev.ZkAppend) for entry in append.entries)
    return next((session for zxid, _, _, session, _ in entries if zxid == wanted), None)


def sender_of(events: EventIndex, offset: int) -> int | None:
    """Return the node that sent the transaction, or None if the history does not show it."""
    session = _session_of(events, offset)
    return next((answer.node for answer in events.earlier(NOW, ev.ZkAnswered) if answer.session == session), None)


def is_answered(events: EventIndex, offset: int) -> bool:
    """Whether the sender has got the response to its write. Otherwise it may send the write again."""
    zxid = offset // RECORDS_PER_TRANSACTION
    return any(answer.zxid == zxid and answer.operation in _WRITES for answer in events.earlier(NOW, ev.ZkAnswered))


def read_offsets(events: EventIndex, path: str, start: int, end: int, node: int | None = None) -> list[int]:
    """For each read of a znode between two events, return the last offset that the answering server had applied."""
    answers = takewhile(lambda answer: answer.index < end, events.later(start, ev.ZkAnswered))
    reads = (
        response
        for response in answers
        if response.operation == "GetData" and response.path == path and node in (None, response.node)
    )
    return [(read.zxid + 1) * RECORDS_PER_TRANSACTION - 1 for read in reads]


def is_cleaned_up(timeline: Timeline, topic_id: str) -> bool:
    """Whether the controller that has removed a topic is known to have finished cleaning up after it.

    In ZooKeeper mode, it deletes the topic's settings and its znode in /admin/delete_topics in further writes. These go
    by name, so they could hit a new topic. They are done once the controller lists /admin/delete_topics again.
    """
    removal = _removal_by_controller(timeline, topic_id)
    if not timeline.header.zookeepers or (removal is not None and removal.node in timeline.quorum):
        return True
    if removal is None:
        return False
    for event in timeline.later(
        removal.index, ev.ZkAnswered, ev.ControllerRenounced, ev.NodeStopped, node=removal.node
    ):
        if not isinstance(event, ev.ZkAnswered):
            return False
        if event.path == DELETIONS_ZNODE and event.error is None:
            return True
    return False


def may_keep_mark(timeline: Timeline, topic: str, topic_id: str, lifetime: range) -> bool:
    """Whether the request that has removed a topic can still remove the next one of that name.

    The controller may have failed before it deleted the mark in /admin/delete_topics. Or the broker has missed the
    response to the mark's creation, and creates it again.
    lifetime: the indexes of the events from the topic's creation to its removal.
    """
    if not is_cleaned_up(timeline, topic_id):
        return True
    removal = _removal_by_controller(timeline, topic_id)
    if removal is None or removal.node in timeline.quorum:
        return False
    mark = f"{DELETIONS_ZNODE}/{topic}"
    answers = timeline.later(lifetime.start, ev.ZkAnswered)
    return not any(answer.path == mark and answer.error is None and answer.index in lifetime for answer in answers)


def _removal_by_controller(events: EventIndex, topic_id: str) -> ev.MetadataWrite | None:
    for write in events.earlier(NOW, ev.MetadataWrite):
        if any(kind == "RemoveTopicRecord" and fields["topic_id"] == topic_id for kind, fields in write.records):
            return write
    return None


def has_failed_on_topic(events: EventIndex, operation: str, topic: str, period: range) -> bool:
    """Whether an `Exists` has found a topic's znode absent, or a `Create` has found it present, among these events."""
    answers = takewhile(lambda answer: answer.index < period.stop, events.later(period.start, ev.ZkAnswered))
    return any(
        response.error and (response.operation, response.path) == (operation, f"{_TOPICS_ZNODE}/{topic}")
        for response in answers
    )


def has_unanswered_topic_write(events: EventIndex, topic: str, period: range) -> bool:
    """Whether a write to a topic's znode was committed among these events, and its sender has missed the response."""
    commits = takewhile(lambda commit: commit.index < period.stop, events.later(period.start, ev.ZkCommitted))
    zxids = (commit.zxid for commit in commits if f"{_TOPICS_ZNODE}/{topic}" in commit.znodes)
    return any(not is_answered(events, zxid * RECORDS_PER_TRANSACTION) for zxid in zxids)
