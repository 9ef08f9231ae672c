"""Rules about dual writes: what ZooKeeper holds follows what the quorum has committed.

*WrittenBehind.* Each change in ZooKeeper brings something to what the quorum has committed it to be, and never back to
what it was before. Example: the quorum made broker 2 the leader of orders-0 at offset 90, and broker 3 at offset 95. A
controller that has been replaced writes broker 2 after its successor has written broker 3.

*WrittenUpToOffset.* Whoever says that ZooKeeper holds the metadata up to an offset has written all of it. Example:
controller 101 commits a setting and dies before it has written that; 102 goes on with what comes next, and says so in
/migration (KAFKA-15010). After a way back to ZooKeeper the setting is gone.

*RolledBackWhole.* When the operator goes back to ZooKeeper, it holds all that the quorum has committed. Example: the
controllers end before the last change of an ISR is written, and a replica that lacks records is elected.

Topics that a broker on ZooKeeper creates just as the quorum takes over are none of its own: they go, unanswered.
"""

from typing import Any

from fencepost.checkers.core.rule import (
    MIGRATION,
    Rule,
)
from fencepost.checkers.kafka.checker import View
from fencepost.checkers.kafka.migration.tables import Entry, MetadataTables, takes_over, words
from fencepost.checkers.kafka.migration.views import MigrationChecker
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import Event

BEHIND = Rule(
    "WrittenBehind",
    "During dual writes, ZooKeeper gets only values that the quorum has committed, and never an older value after a "
    "newer one.",
    "KIP-866", modes=(MIGRATION,))
UP_TO = Rule(
    "WrittenUpToOffset", "ZooKeeper has all metadata up to the offset that `/migration` names.",
    "KAFKA-15010", modes=(MIGRATION,))
WHOLE = Rule(
    "RolledBackWhole", "At a rollback, ZooKeeper has all metadata that the quorum has committed.",
    "KIP-866", modes=(MIGRATION,))



class DualWrites(MigrationChecker):
    """Keeps what each entry was in the quorum, and how far ZooKeeper has followed."""

    name = "migration-dual-writes"
    rules = (BEHIND, UP_TO, WHOLE)
    views = (View.WHOLE,)
    needs = frozenset({"metadata-applied", "migration-written"})
    consumes = needs | {"migration-step"}

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._ensemble = frozenset(header["zookeepers"])
        self._zookeeper, self._quorum = MetadataTables(), MetadataTables()
        #: entry -> what it was in the quorum: [(offset, value), ...]; entry -> the place there that ZooKeeper has
        self._versions: dict[Entry, list[tuple[int, Any]]] = {}
        self._places: dict[Entry, int] = {}
        #: entries that have changed since ZooKeeper was seen to have them as they are
        self._open: dict[Entry, None] = {}
        self._known_end = 0
        self._has_taken_over = False

    def feed(self, event: Event) -> None:
        if event.f == "migration-step":
            if event.value["step"] == "delete-znodes":
                self._return(event)
        elif event.f == "migration-written":
            self._check_offset(event)
        elif event.node in self._ensemble:
            for _, kind, fields in event.value["records"]:
                for entry in self._zookeeper.apply(kind, fields):
                    if self._has_taken_over:
                        self._follow(entry, event)
        elif event.value["role"] == "controller":
            self._take(event)

    def _take(self, event: Event) -> None:
        for offset, kind, fields in event.value["records"]:
            if offset < self._known_end:
                continue
            for entry in self._quorum.apply(kind, fields):
                self._versions.setdefault(entry, []).append((offset, self._quorum.entries.get(entry)))
                if self._has_taken_over:
                    self._open[entry] = None
            if takes_over(kind, fields):
                self._has_taken_over = True
        self._known_end = max(self._known_end, event.value["end_offset"])

    def _return(self, event: Event) -> None:
        """The quorum is gone, and ZooKeeper goes on with what it has."""
        for entry in self._open if self._has_taken_over else ():
            is_now, was = self._zookeeper.entries.get(entry), self._quorum.entries.get(entry)
            if is_now != was:
                self.report(
                    WHOLE, f"the operator went back to ZooKeeper at {seconds(event.time_us)}, where {words(entry)} is "
                    f"{is_now}; the quorum had committed {was} at offset {self._versions[entry][-1][0]}", event)
        self._has_taken_over = False
        self._open.clear()

    def _follow(self, entry: Entry, event: Event) -> None:
        """An entry has changed in ZooKeeper."""
        value, versions = self._zookeeper.entries.get(entry), self._versions.get(entry, [])
        reached = self._places.get(entry, 0)
        place = next((place for place in range(reached, len(versions)) if versions[place][1] == value), None)
        if place is not None:
            self._places[entry] = place
            if place == len(versions) - 1:
                self._open.pop(entry, None)
        elif value is not None and self._is_known(entry):
            was = next((offset for offset, known in versions if known == value), None)
            why = "which the quorum has never committed" if was is None else (
                f"which it was at offset {was} of the quorum's log, after it had been what it became at offset "
                f"{versions[reached][0]}")
            self.report(
                BEHIND, f"ZooKeeper has had {value} for {words(entry)} since {seconds(event.time_us)}, {why}", event)

    def _is_known(self, entry: Entry) -> bool:
        """Whether the entry is about something that the quorum has or had."""
        if entry[0] in ("replicas", "state"):
            return entry[1] in self._quorum.topics
        if entry[0] == "topic":
            return self._zookeeper.entries.get(entry) in self._quorum.topics
        return entry[:2] != ("config", "topic") or ("topic", entry[2]) in self._quorum.entries

    def _check_offset(self, event: Event) -> None:
        written = event.value["offset"]
        for entry in list(self._open):
            versions, place = self._versions[entry], self._places.get(entry, -1)
            due = [offset for offset, _ in versions[place + 1:] if offset <= written]
            if due and self._zookeeper.entries.get(entry) != versions[place + len(due)][1]:
                del self._open[entry]
                self.report(
                    UP_TO, f"controller {event.node} said at {seconds(event.time_us)} that ZooKeeper holds the "
                    f"metadata up to offset {written}, but {words(entry)} is {self._zookeeper.entries.get(entry)} "
                    f"there; it has been {versions[place + len(due)][1]} since offset {due[-1]}", event)
