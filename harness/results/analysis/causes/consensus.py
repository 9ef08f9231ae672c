"""Finds the message of Raft or Zab on which a node acted.

These nodes sync a file before they act, and read other messages meanwhile. So the message is recognised by its content.

The explanation of a violation uses this to add "it acted on Vote from controller 2" to an event such as a granted
vote. The `Trace` of a replay has all messages. A message's `read_step` is the simulation step in which its receiver
read it, and `read_event` the number of history events before that. The search goes back through what the node has
read since it started. If no content fits, it takes a message that was read in the event's own step.
"""

from bisect import bisect_right
from collections import defaultdict
from typing import Any

from fencepost.harness.results.analysis.causes.messages import is_consensus
from fencepost.harness.results.analysis.causes.trace import Message, Trace
from fencepost.harness.results.analysis.history_index import HistoryIndex
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.model.protocol import raft
from fencepost.model.zookeeper import zab

#: What a node does as a member of the quorum or the ensemble.
Action = ev.RaftEvent | ev.ZkState | ev.ZkAppend | ev.ZkTruncate | ev.ZkSnapshot | ev.ZkApply | ev.ZkFatal | ev.Promise
#: The number of a node's latest messages that are searched.
_SEARCHED = 50


class ConsensusMessages:
    """The messages of Raft and Zab, in the order in which each node has read them."""

    def __init__(self, history_index: HistoryIndex, trace: Trace) -> None:
        self._history_index, self._trace = history_index, trace
        self._read: dict[int, list[Message]] = defaultdict(list)
        for message in sorted(filter(is_consensus, trace.messages), key=lambda message: message.read_step):
            if message.read_us is not None:
                self._read[message.destination].append(message)

    def behind(self, event: Action) -> Message | None:
        """Return the message that made a node record this event; None if it acted by itself, or if that is unclear."""
        read, step = self._read[event.node], self._trace.step_of(event.index)
        end = bisect_right(read, event.index, key=lambda message: message.read_event)
        start = self._history_index.last(event.index, ev.NodeStarted, node=event.node)
        for message in reversed(read[max(0, end - _SEARCHED) : end]):
            if start is not None and message.read_event <= start.index:
                break
            if _explains_in_raft(message.content, event) or _explains_in_zab(message.content, event):
                return message
        return read[end - 1] if end and read[end - 1].read_step == step else None


def _explains_in_raft(content: Any, event: Event) -> bool:
    match event, content:
        case ev.RaftVoteGranted() as vote, raft.VoteRequest(pre_vote=False):
            return bool(content.candidate_id == vote.candidate)
        case ev.RaftState(state="leader"), raft.VoteResponse(vote_granted=True):
            return True
        case ev.RaftState(state="unattached") as state, raft.VoteRequest():
            return bool(content.candidate_epoch == state.leader_epoch and state.voted in (None, content.candidate_id))
        case ev.RaftState(state="follower") as state, _ if hasattr(content, "leader_id"):
            return (content.leader_id, content.leader_epoch) == (state.leader, state.leader_epoch)
        case ev.RaftTruncate(), raft.RaftFetchResponse():
            return content.diverging is not None or content.snapshot_id is not None
        case ev.RaftAppend() as append, raft.RaftFetchResponse(batches=[*_, last]):
            return (last.base_offset, last.epoch) == tuple(append.entries[-1][:2])
        case ev.RaftHighWatermark(state="leader") as moved, raft.RaftFetchRequest():
            return bool(content.fetch_offset >= moved.high_watermark)
        case ev.RaftHighWatermark(state="follower") as moved, raft.RaftFetchResponse():
            return (content.high_watermark or 0) >= moved.high_watermark
    return False


def _explains_in_zab(content: Any, event: Event) -> bool:
    """Whether a message of ZooKeeper's protocol leads to this event. A `Promise` acknowledges an epoch or a zxid."""
    match event, content:
        case (ev.Promise(what="accepted epoch"), zab.LeaderInfo()) | (ev.ZkState(state="leading"), zab.Ack()):
            return True
        case ev.Promise(what="current epoch") | ev.ZkState(state="following"), zab.NewLeader():
            return True
        case ev.Promise(what="zxid") as promise, zab.NewLeader():
            return bool(promise.promised < content.zxid)
        case ev.Promise(what="zxid") as promise, zab.Proposal():
            return bool(promise.promised == content.transaction.zxid)
        case ev.ZkTruncate() | ev.ZkSnapshot(source="received"), zab.SyncBegin():
            return True
        case ev.ZkApply() as applied, zab.Commit() | zab.Ack():
            return bool(content.zxid == applied.zxid)
    return False
