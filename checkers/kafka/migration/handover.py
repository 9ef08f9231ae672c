"""Checks the handover: the moment at which the quorum takes over the metadata from ZooKeeper.

Examples of violations:

- MetadataArrivesWhole: the last block of producer ids begins at 3000. The quorum continues with 3000 instead of 4000,
  so two producers get the same id (KAFKA-15552).
- OneSideDecides: the quorum creates a topic while the ZooKeeper-mode controller is still active.

Both sides' records are turned into *entries*, such as ("topic", name) with the topic's id as its value. The checker
keeps ZooKeeper's entries as they were when the quorum claimed /controller, and compares them with the batch in which
the quorum takes over.

*MetadataArrivesWhole.* The comparison covers topics and their ids, partitions (leader, leader epoch, ISR, replicas),
settings, ACLs, quotas, SCRAM credentials and the next producer id. A topic is exempt if a request to delete it
did not fail, and may have named it while it had this id. Settings without a topic need not arrive. Brokers write
settings, ACLs, quotas and credentials themselves, so the copy may have what one has written after the last claim.
"""

from types import MappingProxyType
from typing import Any

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, MIGRATION, Layer, Rule
from fencepost.checkers.kafka.checker import View
from fencepost.checkers.kafka.migration.succession import is_abandonment
from fencepost.checkers.kafka.migration.tables import Entry, MetadataTables, entries_of, takes_over
from fencepost.checkers.kafka.migration.views import MigrationChecker
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

WHOLE = Rule(
    "MetadataArrivesWhole",
    "The quorum starts with all metadata that ZooKeeper had when the quorum claimed `/controller`, and no other.",
    "KIP-866",
    modes=(MIGRATION,),
    layer=Layer.METADATA,
)
ONE_SIDE = Rule(
    "OneSideDecides",
    "Before it takes over from ZooKeeper, the quorum commits nothing but registrations.",
    "KIP-866",
    modes=(MIGRATION,),
    kind=MECHANISM,
    layer=Layer.METADATA,
)

_OF_BROKERS = ("config", "acl", "quota", "credential")


class Handover(MigrationChecker):
    """Compares the quorum's metadata with ZooKeeper's, once, when the quorum has taken over."""

    name = "migration-hand-over"
    claim = ClaimKind.METADATA_CONSISTENCY
    rules = (WHOLE, ONE_SIDE)
    tapped_rules = rules
    due = MappingProxyType({ONE_SIDE: ev.MigrationClaimed})
    views = (View.WHOLE,)
    needs = frozenset({"metadata-applied", "migration-claimed"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._ensemble = frozenset(header.zookeepers)
        self._zookeeper = MetadataTables()
        #: entry -> the offset of the last record about it
        self._offsets: dict[Entry, int] = {}
        #: ZooKeeper's entries at the quorum's last claim of /controller, and the event of that claim.
        self._claimed: dict[Entry, Any] = {}
        #: The values that entries have got in ZooKeeper after a claim. The copy may have seen any of them.
        self._since_claim: dict[Entry, list[Any]] = {}
        #: Those that brokers have written since the last claim, each with its entry.
        self._late: list[tuple[Entry, Any]] = []
        self._claim: Event | None = None
        self._known_end = 0
        self._has_taken_over = False
        #: topic name -> the id of the last such topic in ZooKeeper, and the index of the event that created it
        self._created: dict[str, tuple[str, int]] = {}
        self._created_at_claim = self._created

    @handles()
    def _on_claimed(self, event: ev.MigrationClaimed) -> None:
        entries = self._zookeeper.entries.items()
        self._claim, self._late = event, []
        self._created_at_claim = dict(self._created)
        self._claimed = {entry: value for entry, value in entries if self._offsets.get(entry, 0) < event.next_offset}
        for entry, value in entries:
            if entry not in self._claimed:
                self._since_claim.setdefault(entry, []).append(value)

    @handles()
    def _on_abandoned(self, event: ev.MetadataLogAbandoned | ev.StepBegan) -> None:
        if is_abandonment(event, self.header):
            self._known_end, self._has_taken_over = 0, False

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        if self._has_taken_over and not self.header.steps:
            return  # Only a procedure can migrate twice.
        if event.node in self._ensemble:
            for offset, kind, fields in event.records:
                self._offsets.update(dict.fromkeys(self._zookeeper.apply(kind, fields), offset))
                if self._claim is not None:
                    for entry, value in entries_of(kind, fields):
                        self._since_claim.setdefault(entry, []).append(value)
                        if entry[0] in _OF_BROKERS:
                            self._late.append((entry, value))
                if kind == "TopicRecord" and self._created.get(fields["name"], ("",))[0] != fields["topic_id"]:
                    self._created[fields["name"]] = fields["topic_id"], event.index
        elif event.role == "controller" and not self._has_taken_over:
            self._on_quorum(event)

    def _on_quorum(self, event: ev.MetadataApplied) -> None:
        records = [record for record in event.records if record[0] >= self._known_end]
        self._known_end = max(self._known_end, event.end_offset)
        taken = {entry: value for _, kind, fields in records for entry, value in entries_of(kind, fields)}
        if any(takes_over(kind, fields) for _, kind, fields in records):
            self._has_taken_over = True
            self._compare(taken, event)
            return
        if records:
            self.compared(ONE_SIDE)
        if taken:
            self.report(
                ONE_SIDE,
                f"At {seconds(event.time_us)} the quorum committed {self._zookeeper.describe(next(iter(taken)))}, "
                "although it had not yet taken over the metadata from ZooKeeper.",
                event,
            )

    def _compare(self, taken: dict[Entry, Any], event: Event) -> None:
        claim = () if self._claim is None else (self._claim.index,)
        for entry, value in self._claimed.items():
            if entry[:2] == ("config", "topic") and ("topic", entry[2]) not in self._claimed and entry not in taken:
                continue  # An unfinished creation has left these settings without a topic.
            self.compared(WHOLE)
            is_copied = taken.get(entry) == value or (entry, taken.get(entry)) in self._late
            if not is_copied and not self._may_be_deleted(entry, event):
                self.report(
                    WHOLE,
                    f"The quorum took over the metadata at {seconds(event.time_us)}, with {taken.get(entry)} "
                    f"for {self._zookeeper.describe(entry)}. ZooKeeper had {value} when the quorum claimed "
                    "/controller.",
                    event,
                    claim,
                )
        for entry, value in taken.items():
            if entry not in self._claimed and not self._is_new_partition(entry):
                self.compared(WHOLE)
                if value not in self._since_claim.get(entry, [None]):
                    self.report(
                        WHOLE,
                        f"The quorum took over the metadata at {seconds(event.time_us)}, with {value} for "
                        f"{self._zookeeper.describe(entry)}, which ZooKeeper did not have.",
                        event,
                        claim,
                    )

    def _is_new_partition(self, entry: Entry) -> bool:
        """Whether it is a partition of one of ZooKeeper's topics. The history shows it only once it has a state."""
        return entry[0] in ("replicas", "state") and entry[1] in self._zookeeper.topics

    def _may_be_deleted(self, entry: Entry, event: Event) -> bool:
        """Return whether the entry belongs to a topic that a client has asked to delete."""
        match entry:
            case ("topic", name) | ("config", "topic", name, _):
                topic = name
            case ("replicas" | "state", topic_id, _):
                topic = self._zookeeper.topics.get(topic_id, "")
            case _:
                return False
        id_at_claim, created = self._created_at_claim.get(topic, ("", 0))
        return self.is_exempt(
            WHOLE, exemptions.deleted_topic(self.state, f"{topic}-0/{id_at_claim}", created), event, topic
        )
