"""The history of a migration as the rules of either mode know theirs.

Two sides keep the metadata, each with offsets and epochs of its own: ZooKeeper with its controllers, and the quorum.

- `on_quorum` and `on_ensemble` let the rules of one side see that side only. On ZooKeeper's, the quorum's controller
  that has claimed /controller is one of its controllers.
- `MergedMetadataLog` (in `line`) is for the rules about what one side hands on to the other: partitions, and
what clients saw.
"""

from collections.abc import Callable
from typing import Any

from fencepost.checkers.core.rule import MIGRATION
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.histories.event import OBSERVE, Event

#: Every zxid is at least this.
_FIRST_ZXID = 2**32

#: An event as a side sees it; None: not at all.
Sight = Callable[[Event], Event | None]

#: What a controller, or who stands in for one, says of itself.
_BY_CONTROLLERS = ("controller-claimed", "controller-renounced", "metadata-write", "alter-partition")
#: Only controllers of ZooKeeper mode do these.
_BY_ZOOKEEPER = ("control-request", "broker-list", "controlled-shutdown", "controller-ready", "broker-registered")
#: What the quorum's controller does in ZooKeeper -> what a controller there would have done.
IN_ZOOKEEPER = {"migration-claimed": "controller-claimed", "migration-written": "metadata-write"}


class MigrationChecker(BaseChecker):
    """The base of the checkers that only a migration has, whichever view of it they get."""

    @classmethod
    def is_wanted(cls, header: dict[str, Any]) -> bool:
        return header.get("mode") == MIGRATION or "is_migration" in header


def of_mode(header: dict[str, Any], mode: str, absent: str) -> dict[str, Any]:
    """The header as of a run in that mode, which has no observations that begin so."""
    offered = header.get("observations")
    kept = None if offered is None else [name for name in offered if not name.startswith(absent)]
    return {**header, "mode": mode, "is_migration": True, "observations": kept}


def _is_by_zookeeper(decision: Event) -> bool:
    """Whether a broker decided by ACLs that it had read there: a zxid begins with its epoch."""
    return bool(decision.value["metadata_offset"] >= _FIRST_ZXID)


def on_quorum(header: dict[str, Any]) -> Sight:
    """What the quorum, its controllers and the brokers in KRaft mode do."""
    controllers, ensemble = frozenset(header["controllers"]), frozenset(header["zookeepers"])

    def sight(event: Event) -> Event | None:
        if event.f == "authorised":
            return None if _is_by_zookeeper(event) else event
        if event.type != OBSERVE or event.f not in (*_BY_CONTROLLERS, *_BY_ZOOKEEPER, "metadata-applied"):
            return event
        if event.f == "metadata-applied":
            return None if event.node in ensemble else event
        return event if event.node in controllers and event.f in _BY_CONTROLLERS else None

    return sight


def on_ensemble(header: dict[str, Any]) -> Sight:
    """What ZooKeeper and whoever controls its brokers do."""
    controllers, ensemble = frozenset(header["controllers"]), frozenset(header["zookeepers"])

    def sight(event: Event) -> Event | None:
        if event.f == "authorised":
            return event if _is_by_zookeeper(event) else None
        if event.f in IN_ZOOKEEPER:
            return event._replace(f=IN_ZOOKEEPER[event.f], value={"records": (), **event.value})
        if event.type == OBSERVE and event.f == "metadata-applied":
            return event if event.node in ensemble else None
        by_quorum = event.f in _BY_CONTROLLERS and event.node in controllers
        return None if event.type == OBSERVE and by_quorum else event

    return sight
