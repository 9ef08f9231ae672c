"""Decides whether an event is about the object that a violation names."""

import re

from fencepost.checkers.core.findings import Violation
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAULT, Event

_NODE = re.compile(r"(?i)\b(?:node|broker|replica|controller|voter|leader|server|coordinator)s? (\d+)\b")
_NAME = re.compile(r"[\w.:@-]*\w")


def concerns(event: Event, violation: Violation) -> bool:
    """The object is the violation's key; else a node of its message; else the cluster, as its servers report it."""
    nodes = {*map(int, _NODE.findall(violation.message))}
    if isinstance(event, ev.LogAppend) and event.producer and event.key in violation.details.keys:
        return True  # a transaction's marker does not have its id
    if violation.key is not None:
        return violation.key in _keys(event) or not nodes.isdisjoint(_registered(event))
    if isinstance(event, ev.QuietEnd):
        return nodes <= {*map(int, event.nodes)}
    if nodes:
        return not nodes.isdisjoint({event.node, *_registered(event)})
    return event.type != FAULT and event.key is None


def _keys(event: Event) -> set[str | None]:
    """The final state has every partition, so it does not count as being about one."""
    if isinstance(event, ev.MetadataApplied):
        records = [fields for _, _, fields in event.records]
        topics = [(one.get("topic_id") or one.get("resource_name") or "").partition("@")[0] for one in records]
        return {*topics, *(f"{topic}-{one.get('partition')}" for topic, one in zip(topics, records, strict=True))}
    return set() if event.type == FAULT else {event.key, *_NAME.findall(str(event.value))}


def _registered(event: Event) -> set[int | None]:
    """Return the brokers whose registrations the event changes, or the voters that it commits."""
    if isinstance(event, ev.RaftVotersCommitted):
        return {voter for voter, *_ in event.voters}
    records = event.records if isinstance(event, ev.MetadataApplied) else ()
    return {fields.get("broker_id") for _, _, fields in records}
