"""Notices when a procedure abandons a quorum, so that a second migration begins with a new metadata log."""

from collections.abc import Iterator

from fencepost.checkers.state.roles import PROCESS_EVENTS
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAULT, Event
from fencepost.histories.header import Header

_OF_METADATA = (ev.RaftEvent, ev.MetadataApplied, ev.MigrationStep, ev.MigrationReleased)


def is_abandonment(event: Event, header: Header) -> bool:
    """Return whether the quorum's log ends with this event. Release 0.5.0 recorded only the step that deletes it."""
    if isinstance(event, ev.StepBegan) and not header.offers(ev.NodeConfigured.F):
        nodes = event.action.partition(" ")[2]
        return event.verb in ("format", "wipe", "remove") and nodes in (
            "controllers",
            ", ".join(map(str, header.controllers)),
        )
    return isinstance(event, ev.MetadataLogAbandoned)


class QuorumSuccession:
    """Keeps the events of a migration that still matter to the checkers of a later quorum."""

    def __init__(self, header: Header) -> None:
        self._header = header
        self._events: list[Event] = []

    def is_abandoned_by(self, event: Event) -> bool:
        """Take the next event, and return whether it ends the quorum's log."""
        self._events.append(event)
        return is_abandonment(event, self._header)

    def events_without_quorum(self) -> Iterator[Event]:
        """Yield the events before the last, without what the former quorum has decided."""
        for event in self._events[:-1]:
            is_of_host = event.type == FAULT or isinstance(event, (*PROCESS_EVENTS, ev.NodeConfigured))
            # A recorded heartbeat stands for all equal ones to that node, also in a later quorum.
            is_heartbeat = isinstance(event, ev.ControllerRequest) and event.api == "heartbeat"
            is_of_quorum = isinstance(event, _OF_METADATA) or event.node in self._header.controllers
            if is_of_host or is_heartbeat or not is_of_quorum:
                yield event
