"""Rules about the moment in which the quorum takes the metadata over from ZooKeeper.

*MetadataArrivesWhole.* What ZooKeeper held when the quorum claimed /controller is what the quorum begins with: topics
with their ids, partitions with leaders, ISRs and epochs, settings, ACLs, quotas, SCRAM credentials, and producer ids
that nobody was given. Example: the last block handed out begins at 3000; the quorum goes on with 3000 instead of 4000,
and two producers get the same id (KAFKA-15552). Topics that somebody wanted deleted need not come over.

*OneSideDecides.* Before it has taken over, the quorum decides nothing but who is registered with it. Example: a topic
is created in the quorum's log while ZooKeeper's controller still creates others.
"""

from typing import Any

from fencepost.checkers.core.rule import (
    MIGRATION,
    Rule,
)
from fencepost.checkers.kafka.checker import View
from fencepost.checkers.kafka.migration.tables import Entry, MetadataTables, said_by, takes_over, words
from fencepost.checkers.kafka.migration.views import MigrationChecker
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import INVOKE, OBSERVE, Event

WHOLE = Rule(
    "MetadataArrivesWhole",
    "The quorum starts with all metadata that ZooKeeper had when the quorum claimed `/controller`.",
    "KIP-866", modes=(MIGRATION,))
ONE_SIDE = Rule(
    "OneSideDecides", "Before it takes over from ZooKeeper, the quorum commits nothing but registrations.",
    "KIP-866", modes=(MIGRATION,))



class HandOver(MigrationChecker):
    """Compares the two sides once, when the quorum has taken over."""

    name = "migration-hand-over"
    rules = (WHOLE, ONE_SIDE)
    views = (View.WHOLE,)
    needs = frozenset({"metadata-applied", "migration-claimed"})
    consumes = needs | {"delete-topic"}

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._ensemble = frozenset(header["zookeepers"])
        self._zookeeper = MetadataTables()
        #: entry -> the offset of the last record about it
        self._offsets: dict[Entry, int] = {}
        #: what there was at the last claim, and its event
        self._claimed: dict[Entry, Any] = {}
        self._claim: Event | None = None
        self._known_end = 0
        self._has_taken_over = False
        self._unwanted: dict[str, None] = {}

    def feed(self, event: Event) -> None:
        if event.f == "delete-topic" and event.type == INVOKE:
            self._unwanted[event.key or ""] = None
        if event.type != OBSERVE or self._has_taken_over:
            return
        if event.f == "migration-claimed":
            self._claim = event
            self._claimed = {
                entry: value for entry, value in self._zookeeper.entries.items()
                if self._offsets.get(entry, 0) < event.value["next_offset"]}
        elif event.node in self._ensemble:
            for offset, kind, fields in event.value["records"]:
                self._offsets.update(dict.fromkeys(self._zookeeper.apply(kind, fields), offset))
        elif event.value["role"] == "controller":
            self._on_quorum(event)

    def _on_quorum(self, event: Event) -> None:
        records = [record for record in event.value["records"] if record[0] >= self._known_end]
        self._known_end = max(self._known_end, event.value["end_offset"])
        taken = {entry: value for _, kind, fields in records for entry, value in said_by(kind, fields)}
        if any(takes_over(kind, fields) for _, kind, fields in records):
            self._has_taken_over = True
            self._compare(taken, event)
        elif taken:
            self.report(
                ONE_SIDE, f"the quorum has decided {words(next(iter(taken)))} at {seconds(event.time_us)}, although it "
                "has yet to take the metadata over from ZooKeeper", event)

    def _compare(self, taken: dict[Entry, Any], event: Event) -> None:
        claim = () if self._claim is None else (self._claim.index,)
        for entry, value in self._claimed.items():
            if taken.get(entry) != value and not self._is_unwanted(entry):
                self.report(
                    WHOLE, f"the quorum took the metadata over at {seconds(event.time_us)}, with {taken.get(entry)} "
                    f"for {words(entry)}. ZooKeeper held {value} when it claimed /controller", event, claim)

    def _is_unwanted(self, entry: Entry) -> bool:
        """Whether the entry belongs to a topic that somebody wants to be rid of."""
        name = {"topic": entry[1:2], "config": entry[2:3]}.get(entry[0], ())
        if entry[0] in ("replicas", "state"):
            name = (self._zookeeper.topics.get(entry[1], ""),)
        return any(each in self._unwanted for each in name)
