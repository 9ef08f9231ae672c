"""The messages that a history implies, for arrows in the timeline and in other viewers.

A history records no messages, so they are inferred from pairs of events. Examples: a controller's request and its
acceptance, a vote and the election that it decided, an ISR proposal and its response, and a record in the leader's log
and in a follower's.

Both ends of a message derive the same name for it, such as ("record", "orders-0", 7). An event that receives a name
is linked to the latest event that sent it. An election is the exception: it is linked to all its votes.
"""

from collections.abc import Sequence
from typing import Any

from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event

type _Names = list[tuple[Any, ...]]


def inferred_messages(events: Sequence[Event]) -> list[tuple[int, int]]:
    """Return the messages as (position of the sender's event, position of the receiver's event)."""
    senders: dict[tuple[Any, ...], int] = {}
    votes: dict[tuple[Any, ...], list[int]] = {}
    messages = []
    for position, event in enumerate(events):
        received, sent = _ends(event)
        sent_at = [senders[name] for name in received if name in senders]
        if isinstance(event, ev.RaftVoteGranted):
            votes.setdefault((event.candidate, event.leader_epoch), []).append(position)
        elif isinstance(event, ev.RaftState) and event.state == "leader":
            sent_at = votes.get((event.node, event.leader_epoch), [])
        messages += [
            (sender, position) for sender in sent_at if events[sender].node != event.node or event.node is None
        ]
        senders.update(dict.fromkeys(sent, position))
    return messages


def _ends(event: Event) -> tuple[_Names, _Names]:
    """Return the names of the messages that an event has received, and of those that it sends."""
    node, key = event.node, event.key
    match event:
        case ev.RaftState():
            return [], [("candidacy", node, event.leader_epoch)]
        case ev.RaftVoteGranted():
            return [("candidacy", event.candidate, event.leader_epoch)], []
        case ev.ControlRequest():
            return [], [("request", node, event.to, event.request, event.controller_epoch)]
        case ev.CheckedRequest(controller_epoch=int()):
            return [("request", event.from_, node, event.request, event.controller_epoch)], []
        case ev.MetadataWrite():
            return [], [("metadata", event.end_offset)]
        case ev.MetadataApplied():
            return [("metadata", event.end_offset)], []
        case ev.IsrProposed():
            return [], [("proposal", node, key, event.leader_epoch, event.partition_epoch)]
        case ev.AlterPartition():
            proposal = "proposal", event.broker, key, event.leader_epoch, event.partition_epoch
            return [proposal], [("answer", event.broker, key)]
        case ev.IsrChanged(why="answer"):
            return [("answer", node, key)], []
        case ev.LogAppend():
            record = "record", key, event.base_offset
            return ([("produce", *event.records_[:1])], [record]) if event.role == "leader" else ([record], [])
        case ev.ProduceAnswered():
            return [], [("acknowledgement", key, *event.records_[:1])]
        case ev.Produce() if event.type == INVOKE:
            return [], [("produce", *event.records[:1])]
        case ev.Produce() if event.type == OK:
            return [("acknowledgement", key, *event.records[:1])], []
    return [], []
