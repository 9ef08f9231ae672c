"""Views that make the history of a migration look like that of a single mode.

ZooKeeper and the quorum each keep metadata, with their own offsets and epochs. `quorum_view` and `zookeeper_view` show
one side only. In the ZooKeeper view, a KRaft controller that has claimed /controller appears as a ZooKeeper-mode
controller. `merged_log` is the view for the rules that span the handover, such as those about partitions and clients.
"""

from collections.abc import Callable

from fencepost.checkers.core.rule import MIGRATION
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OBSERVE, Event
from fencepost.histories.header import Header
from fencepost.histories.modes import HistoryMode

#: Every zxid is at least this.
_FIRST_ZXID = 2**32

#: Returns an event as it appears in a view, or None if the view hides it.
type EventView = Callable[[Event], Event | None]

#: The observations that controllers of both modes make.
_BY_CONTROLLERS = ("controller-claimed", "controller-renounced", "metadata-write", "alter-partition")
#: The observations that exist only in ZooKeeper mode.
_BY_ZOOKEEPER = ("control-request", "broker-list", "controlled-shutdown", "controller-ready", "broker-registered")
#: An action of the KRaft controller in ZooKeeper -> the equivalent observation of a ZooKeeper-mode controller.
IN_ZOOKEEPER = {"migration-claimed": "controller-claimed", "migration-written": "metadata-write"}


class MigrationChecker(BaseChecker):
    """The base class of the checkers that run only in a migration, in any view."""

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return header.mode == MIGRATION or header.is_migration


def header_for_mode(header: Header, mode: HistoryMode, absent: str) -> Header:
    """Return the header of a run in `mode`, without the observations whose names begin with `absent`."""
    offered = header.observations
    kept = None if offered is None else [name for name in offered if not name.startswith(absent)]
    return header.updated(Header(mode=mode, is_migration=True, observations=kept))


def _is_by_zookeeper(decision: ev.Authorised) -> bool:
    """Return whether a broker used ACLs from ZooKeeper. Their offset is a zxid, or 0 after a deletion."""
    return not 0 < decision.metadata_offset < _FIRST_ZXID


def quorum_view(header: Header) -> EventView:
    """Return the view of the quorum, its controllers and the KRaft brokers."""
    controllers, ensemble = frozenset(header.controllers), frozenset(header.zookeepers)

    def view(event: Event) -> Event | None:
        if isinstance(event, ev.Authorised):
            return None if _is_by_zookeeper(event) else event
        if event.type != OBSERVE or event.f not in (*_BY_CONTROLLERS, *_BY_ZOOKEEPER, "metadata-applied"):
            return event
        if event.f == "metadata-applied":
            return None if event.node in ensemble else event
        return event if event.node in controllers and event.f in _BY_CONTROLLERS else None

    return view


def zookeeper_view(header: Header) -> EventView:
    """Return the view of ZooKeeper and the controllers that use it."""
    controllers, ensemble = frozenset(header.controllers), frozenset(header.zookeepers)

    def view(event: Event) -> Event | None:
        if isinstance(event, ev.Authorised):
            return event if _is_by_zookeeper(event) else None
        if event.f in IN_ZOOKEEPER:
            return event._replace(f=IN_ZOOKEEPER[event.f], value={"records": (), **event.value})
        if event.type == OBSERVE and event.f == "metadata-applied":
            return event if event.node in ensemble else None
        by_quorum = event.f in _BY_CONTROLLERS and event.node in controllers
        return None if event.type == OBSERVE and by_quorum else event

    return view
