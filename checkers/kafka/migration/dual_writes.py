"""Checks that ZooKeeper follows the quorum's committed metadata during dual writes.

In a migration, the KRaft controller copies each committed change to ZooKeeper, so that a rollback stays possible. The
checker replays both sides into tables. An *entry* is a key of such a table, such as ("topic", name), ("state", topic
id, partition) or ("config", "topic", name, setting). Each value that the quorum gives an entry is a *version*.
ZooKeeper may skip versions, but must never go back.

Examples of violations:

- WrittenBehind: the quorum makes broker 2 the leader of orders-0 at offset 90, and broker 3 at offset 95. A deposed
  controller writes broker 2 to ZooKeeper after its successor has written broker 3.
- WrittenUpToOffset: controller 101 commits a setting and dies before it writes it to ZooKeeper. Controller 102
  continues with later records and advances the offset in /migration. A rollback would lose the setting.
- RolledBackWhole: the controllers stop before the last ISR change is written, and a replica that lacks records is
  elected.

*WrittenBehind.* The absence of an entry is a value too, so ZooKeeper loses only what the quorum has removed.

*WrittenBehind.* A topic that a ZooKeeper-mode broker creates during the handover is exempt. The quorum never has it,
and it is removed without an acknowledgement.

*DualWriteBoundedTime.* Example: a write fails, and the controller drops that change and all later ones. It never
advances the offset in /migration, so ZooKeeper is never wrong about what it has.
"""

from collections.abc import Iterable, Iterator
from itertools import takewhile
from types import MappingProxyType
from typing import Any, NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, MIGRATION, Layer, Rule
from fencepost.checkers.kafka.checker import View
from fencepost.checkers.kafka.deadlines import Clock, Deadline, DeadlineChecker
from fencepost.checkers.kafka.migration.progress import DUAL_WRITE, dual_write_limit_us
from fencepost.checkers.kafka.migration.succession import is_abandonment
from fencepost.checkers.kafka.migration.tables import Entry, MetadataTables, takes_over
from fencepost.checkers.kafka.migration.views import MigrationChecker
from fencepost.checkers.state.fault_windows import Needs
from fencepost.checkers.state.rollbacks import RollbackEvent, is_rollback
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.znode_writes import sender_of
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

BEHIND = Rule(
    "WrittenBehind",
    "During dual writes, ZooKeeper gets only values that the quorum has committed, and never an older value after a "
    "newer one.",
    "KIP-866",
    modes=(MIGRATION,),
    layer=Layer.METADATA,
)
UP_TO = Rule(
    "WrittenUpToOffset",
    "ZooKeeper has all metadata up to the offset stored in the znode `/migration`.",
    "KAFKA-15010",
    modes=(MIGRATION,),
    kind=MECHANISM,
    layer=Layer.METADATA,
)
WHOLE = Rule(
    "RolledBackWhole",
    "At a rollback, ZooKeeper has all metadata that the quorum has committed.",
    "KIP-866",
    modes=(MIGRATION,),
    layer=Layer.METADATA,
)


class _Version(NamedTuple):
    """The value that the quorum's record at this offset gave an entry; None if it removed the entry."""

    offset: int
    value: Any


class DualWrites(MigrationChecker, DeadlineChecker):
    """Checks that ZooKeeper follows the quorum's committed metadata during dual writes.

    Keeps every version of each entry in the quorum, and the version that ZooKeeper has reached.
    """

    name = "migration-dual-writes"
    claim = ClaimKind.METADATA_CONSISTENCY
    rules = (BEHIND, UP_TO, WHOLE, DUAL_WRITE)
    tapped_rules = (BEHIND, UP_TO, WHOLE)
    other_claims = MappingProxyType({DUAL_WRITE: ClaimKind.RECOVERY})
    due = MappingProxyType({UP_TO: ev.MigrationWritten})
    views = (View.WHOLE,)
    needs = frozenset({"metadata-applied", "migration-written"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._ensemble = frozenset(header.zookeepers)
        self._zookeeper, self._quorum = MetadataTables(), MetadataTables()
        #: entry -> its versions in the quorum; entry -> index of the version that ZooKeeper has
        self._versions: dict[Entry, list[_Version]] = {}
        self._places: dict[Entry, int] = {}
        #: The entries whose latest version has not been seen in ZooKeeper.
        self._unwritten: dict[Entry, None] = {}
        #: entry -> the position of its last change in the order of ZooKeeper's transactions
        self._changed_at: dict[Entry, int] = {}
        self._known_end = 0
        self._has_taken_over = False
        #: The controller that makes dual writes, and the entries that it owes ZooKeeper, the oldest first, each with
        #: the event since which it does.
        self._writer: int | None = None
        self._owed: dict[Entry, Event] = {}
        self._lag = Deadline(
            DUAL_WRITE,
            dual_write_limit_us(header),
            "Controller {node} should have written a committed change to ZooKeeper",
            "ZooKeeper has lacked it",
            self._lag_needs,
        )

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        if event.node in self._ensemble:
            self._take_unapplied(event)
            for position, kind, fields in event.records:
                for entry in self._zookeeper.apply(kind, fields):
                    self._changed_at[entry] = position
                    if self._has_taken_over:
                        self._check_write(entry, event)
                    if self._owed.pop(entry, None) is not None:
                        self._note_owed(entry, event)
        elif event.role == "controller":
            self._on_quorum(event.records, event.end_offset, event)
        self._time_oldest_owed()

    def _on_quorum(self, records: Iterable[tuple[int, str, Any]], end_offset: int, event: Event) -> None:
        for offset, kind, fields in records:
            if offset < self._known_end:
                continue
            for entry in self._quorum.apply(kind, fields):
                self._versions.setdefault(entry, []).append(_Version(offset, self._quorum.entries.get(entry)))
                if self._has_taken_over:
                    self._unwritten[entry] = None
                    self._note_owed(entry, event)
            if takes_over(kind, fields):
                if not self._has_taken_over:
                    self._places = {
                        entry: len(versions) - 1
                        for entry, versions in self._versions.items()
                        if self._zookeeper.entries.get(entry) == versions[-1].value
                    }
                self._has_taken_over = True
        self._known_end = max(self._known_end, end_offset)

    def _take_unapplied(self, event: Event) -> None:
        """Take in the records that the dual-writing controller has committed as leader, but has not applied yet.

        A busy controller applies them later than its migration driver does.
        """
        timeline, writer = self.state.timeline, self._writer
        mark = None if writer is None else timeline.last(event.index, ev.RaftHighWatermark, node=writer)
        if mark is None:
            return
        earlier = timeline.earlier(mark.index, ev.MetadataWrite, node=writer)
        for write in reversed(list(takewhile(lambda applied: applied.end_offset > self._known_end, earlier))):
            if write.controller_epoch == mark.leader_epoch and write.end_offset <= mark.high_watermark:
                numbered = enumerate(write.records, write.base_offset)
                records = [(offset, kind, fields) for offset, (kind, fields) in numbered]
                self._on_quorum(records, write.end_offset, event)

    @handles()
    def _on_driver(self, event: ev.MigrationState | ev.NodeStopped) -> None:
        """Track which controller is in DUAL_WRITE.

        In any other state, the driver has the time limit of a new controller.
        """
        state = event.state if isinstance(event, ev.MigrationState) else "INACTIVE"
        if state != "INACTIVE" or event.node == self._writer:
            self._writer = event.node if state == "DUAL_WRITE" else None
            self._owed.clear()
            self._time_oldest_owed()

    def _note_owed(self, entry: Entry, event: Event) -> None:
        if self._writer is not None and self._zookeeper.entries.get(entry) != self._quorum.entries.get(entry):
            self._owed.setdefault(entry, event)
        else:
            self._owed.pop(entry, None)

    def _time_oldest_owed(self) -> None:
        """Run one clock, from the oldest change that ZooKeeper still lacks."""
        oldest = next(iter(self._owed.values()), None)
        if oldest not in self.clocks.values():
            self.clocks.clear()
        if oldest is not None and self._writer is not None:
            self.start(self._lag, oldest, self._writer)

    def _lag_needs(self, clock: Clock) -> Iterator[Needs]:
        if self._lag.within_us:
            yield Needs((clock.node,), (self.header.controllers, self.header.zookeepers))

    @handles()
    def _on_abandoned(self, event: ev.MetadataLogAbandoned | ev.StepBegan) -> None:
        if is_abandonment(event, self.header) and not self._has_taken_over:
            self._quorum, self._known_end = MetadataTables(), 0
            self._versions.clear()
            self._places.clear()

    @handles()
    def _check_rollback(self, event: RollbackEvent) -> None:
        """Compare both sides at a rollback, when ZooKeeper's metadata becomes authoritative again."""
        if not is_rollback(event, self.header) or not self._has_taken_over:
            return
        self.compared(WHOLE)
        # `WrittenBehind` has checked each entry that only ZooKeeper has ever had.
        for entry in self._versions:
            is_now, was = self._zookeeper.entries.get(entry), self._quorum.entries.get(entry)
            if is_now != was and (entry in self._unwritten or was is not None):
                self.report(
                    WHOLE,
                    f"The operator rolled back at {seconds(event.time_us)}. In ZooKeeper, "
                    f"{self._quorum.describe(entry)} is {is_now}, but the quorum had committed {was} at offset "
                    f"{self._versions[entry][-1].offset}.",
                    event,
                    against=self._commit_of(self._versions[entry][-1].offset),
                    details=self._about(entry),
                )
        self._has_taken_over = False
        self._unwritten.clear()

    def _check_write(self, entry: Entry, event: Event) -> None:
        """Check an entry that has changed in ZooKeeper."""
        value, versions = self._zookeeper.entries.get(entry), self._versions.get(entry, [])
        reached = self._places.get(entry, 0)
        place = next((place for place in range(reached, len(versions)) if versions[place].value == value), None)
        self.compared(BEHIND)
        if place is not None:
            self._places[entry] = place
            if place == len(versions) - 1:
                self._unwritten.pop(entry, None)
        elif value is None and entry in self._places and versions[reached].value is not None:
            self.report(
                BEHIND,
                f"At {seconds(event.time_us)} {self._quorum.describe(entry)} was removed from ZooKeeper, although "
                f"the quorum has had it since offset {versions[reached].offset}.",
                event,
                against=self._commit_of(versions[reached].offset),
                details=self._about(entry),
            )
        elif value is not None and (self._is_known(entry) or self._is_by_quorum(entry)):
            was = next((offset for offset, known in versions if known == value), None)
            why = "The quorum has never committed that value"
            if was is not None:
                had = versions[reached].offset
                why = f"That value is from offset {was}, but ZooKeeper already had the value of offset {had}"
            self.report(
                BEHIND,
                f"At {seconds(event.time_us)} ZooKeeper got {value} for {self._quorum.describe(entry)}. {why}.",
                event,
                against=self._commit_of(versions[reached].offset) if versions else None,
                details=self._about(entry),
            )

    def _about(self, entry: Entry) -> Details:
        return Details(keys=(self._quorum.owner_of(entry),))

    def _commit_of(self, offset: int) -> Event | None:
        """Return the first event that shows the quorum's record at this offset."""
        applied = (event for event in self.state.timeline.all(ev.MetadataApplied) if event.node not in self._ensemble)
        return next((commit for commit in applied if any(record[0] == offset for record in commit.records)), None)

    def _is_by_quorum(self, entry: Entry) -> bool:
        """Whether a KRaft controller has made the last change of an entry in ZooKeeper."""
        return sender_of(self.state.timeline, self._changed_at[entry]) in self.header.controllers

    def _is_known(self, entry: Entry) -> bool:
        """Return False for an entry of a topic that the quorum does not know."""
        match entry:
            case ("replicas" | "state", topic_id, _):
                return topic_id in self._quorum.topics
            case ("topic", _):
                return self._zookeeper.entries.get(entry) in self._quorum.topics
            case ("config", "topic", name, _):
                return ("topic", name) in self._quorum.entries
        return True

    @handles()
    def _check_offset(self, event: ev.MigrationWritten) -> None:
        """Check that ZooKeeper has reached each version up to the offset that the controller wrote to /migration."""
        written = event.offset
        self.compared(UP_TO)
        for entry in list(self._unwritten):
            if self._changed_at.get(entry, -1) >= event.end_offset:
                continue  # The controller got its response late. The later write is compared with its own offset.
            versions, place = self._versions[entry], self._places.get(entry, -1)
            due = [offset for offset, _ in versions[place + 1 :] if offset <= written]
            if due and self._zookeeper.entries.get(entry) != versions[place + len(due)].value:
                del self._unwritten[entry]
                self.report(
                    UP_TO,
                    f"At {seconds(event.time_us)} controller {event.node} recorded that ZooKeeper has the "
                    f"metadata up to offset {written}. But {self._quorum.describe(entry)} is "
                    f"{self._zookeeper.entries.get(entry)} there, and the quorum set it to "
                    f"{versions[place + len(due)].value} at offset {due[-1]}.",
                    event,
                    against=self._commit_of(due[-1]),
                    details=Details(keys=self._about(entry).keys, metadata_offsets=(written, due[-1])),
                )
