"""The messages that a history implies, for arrows in the timeline and in other viewers.

A history records no messages, so they are inferred from pairs of events. Examples: a controller's request and its
acceptance, a vote and the election that it decided, an ISR proposal and its response, and a record in the leader's log
and in a follower's.
"""

from collections.abc import Sequence
from typing import Any

from fencepost.histories.event import FAULT, INVOKE, OK, Event

_Names = list[tuple[Any, ...]]


def inferred_messages(events: Sequence[Event]) -> list[tuple[int, int]]:
    """Return the messages as (position of the sender's event, position of the receiver's event)."""
    senders: dict[tuple[Any, ...], int] = {}
    votes: dict[tuple[Any, ...], list[int]] = {}
    messages = []
    for position, event in enumerate(events):
        if event.type == FAULT:
            continue
        received, sent = _ends(event)
        found = [senders[name] for name in received if name in senders]
        epoch = (event.epochs or {}).get("leader_epoch")
        if event.f == "raft-vote-granted":
            votes.setdefault((event.value["candidate"], epoch), []).append(position)
        elif event.f == "raft-state" and event.value["state"] == "leader":
            found = votes.get((event.node, epoch), [])
        messages += [(sender, position) for sender in found if events[sender].node != event.node or event.node is None]
        senders.update(dict.fromkeys(sent, position))
    return messages


def _ends(event: Event) -> tuple[_Names, _Names]:
    """Return the names of the messages that an event has received, and of those that it sends."""
    f, node, key, value, epochs = event.f, event.node, event.key, event.value, event.epochs or {}
    if f == "raft-state":
        return [], [("candidacy", node, epochs.get("leader_epoch"))]
    if f == "raft-vote-granted":
        return [("candidacy", value["candidate"], epochs["leader_epoch"])], []
    if f == "control-request":
        return [], [("request", node, value["to"], value["request"], epochs["controller_epoch"])]
    if f in ("request-accepted", "request-fenced"):
        return [("request", value.get("from"), node, value.get("request"), epochs.get("controller_epoch"))], []
    if f == "metadata-write":
        return [], [("metadata", value["end_offset"])]
    if f == "metadata-applied":
        return [("metadata", value["end_offset"])], []
    proposal = key, epochs.get("leader_epoch"), epochs.get("partition_epoch")
    if f == "isr-proposed":
        return [], [("proposal", node, *proposal)]
    if f == "alter-partition":
        return [("proposal", value["broker"], *proposal)], [("answer", value["broker"], key)]
    if f == "isr-changed" and value["why"] == "answer":
        return [("answer", node, key)], []
    if f == "log-append":
        record = "record", key, value["base_offset"]
        return ([("produce", *value["records"][:1])], [record]) if value["role"] == "leader" else ([record], [])
    if f == "produce-answered":
        return [], [("acknowledgement", key, *value["records"][:1])]
    if f == "produce" and event.type == INVOKE:
        return [], [("produce", *value["records"][:1])]
    return [("acknowledgement", key, *value["records"][:1])] if f == "produce" and event.type == OK else [], []
