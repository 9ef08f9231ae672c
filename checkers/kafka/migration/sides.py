"""The history of a migration as the rules of either mode know theirs.

Two sides keep the metadata, each with offsets and epochs of its own: ZooKeeper with its controllers, and the quorum.

- `on_quorum` and `on_ensemble` let the rules of one side see that side only. On ZooKeeper's, the quorum's controller
  that has claimed /controller is one of its controllers.
- `MergedMetadataLog` (in `line`) is for the rules about what one side hands on to the other: partitions, and
what clients saw.
"""

from collections.abc import Callable, Iterable
from typing import Any

from fencepost.checkers.core.findings import Checker, Result, Violation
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
#: What comes to a checker under another name, or not at all.
_RENAMED = IN_ZOOKEEPER.keys() | {"migration-step"}


class OnSide:
    """A checker that sees one side."""

    def __init__(self, checker: Checker, sight: Sight, side: str = "") -> None:
        self._checker = checker
        self._sight = sight
        self.name = f"{checker.name}{side}"
        self.consumes = None if checker.consumes is None else checker.consumes | _RENAMED
        self.needs = checker.needs

    @property
    def violations(self) -> list[Violation]:
        """See `Checker`."""
        return self._checker.violations

    def feed(self, event: Event) -> None:
        """See `Checker`."""
        seen = self._sight(event)
        if seen is not None and (self._checker.consumes is None or seen.f in self._checker.consumes):
            self._checker.feed(seen)

    def finish(self) -> Result:
        """See `Checker`."""
        result = self._checker.finish()
        result.checker = self.name
        return result


def on_side(checkers: Iterable[Checker], sight: Sight, side: str = "") -> list[Checker]:
    """These checkers, which see one side."""
    return [OnSide(checker, sight, side) for checker in checkers]


def of_mode(header: dict[str, Any], mode: str, absent: str) -> dict[str, Any]:
    """The header as of a run in that mode, which has no observations that begin so."""
    offered = header.get("observations")
    kept = None if offered is None else [name for name in offered if not name.startswith(absent)]
    return {**header, "mode": mode, "observations": kept}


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


def once_migrated(quorum: Sight) -> Sight:
    """The same, without an end where the operator has not come to one, or has gone back: the brokers are then on
    ZooKeeper."""

    def sight(event: Event) -> Event | None:
        operator = event.value.get("operator", {}) if event.f == "quiet-end" else {}
        return quorum(event) if operator.get("next") is None and not operator.get("rolls_back") else None

    return sight


def once_rolled_back(ensemble: Sight) -> Sight:
    """The same, with an end only where the operator has gone back to ZooKeeper."""

    def sight(event: Event) -> Event | None:
        operator = event.value.get("operator", {}) if event.f == "quiet-end" else {"next": None, "rolls_back": True}
        return ensemble(event) if operator.get("rolls_back") and operator["next"] is None else None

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
