"""Recognises the rollback of a migration: the moment at which ZooKeeper's metadata becomes authoritative again."""

from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header

RollbackEvent = ev.MigrationReleased | ev.MigrationStep | ev.StepBegan
ROLLBACK_EVENTS = (ev.MigrationReleased, ev.MigrationStep, ev.StepBegan)


def is_rollback(event: Event, header: Header) -> bool:
    """Return whether this event deletes the quorum's /controller. Older histories show only the operator's intent."""
    if isinstance(event, ev.MigrationStep):
        is_intent = event.step == "delete-znodes"
    elif isinstance(event, ev.StepBegan):
        is_intent = event.action == "delete-znode /controller" and bool(header.controllers)
    else:
        return isinstance(event, ev.MigrationReleased)
    return is_intent and ev.MigrationReleased.F not in (header.observations or ())
