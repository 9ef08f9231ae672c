"""Rules about the deletion of committed offsets.

The checker notes a `_Deletion` for each tombstone, each acknowledged request, and each dropped replica of a deleted
topic. A fetch is wrong if a deletion that it must reflect covers every commit of the offset that it returns. In a
tombstone's event, `key` is the group, `of` is the offset's partition (None for the group itself), and `partition` is
that of __consumer_offsets.

*DeletedOffsetStaysDeleted.* A fetch does not return a commit from before the deletion of the offset, its group or its
topic, or from before its expiry. Example: `delete-group` is acknowledged, and the next coordinator loads the offsets
again because it ignores tombstones.

*DeletedOffsetStaysDeleted.* A coordinator that deleted an offset must not return it to a fetch with requireStable,
until it loads again. After the tombstone is committed, that also holds for the stable fetches of later coordinators. It
holds for its own other fetches if it committed the tombstone itself; a deposed coordinator does not learn what its
successor commits. Kafka deletes a topic's offsets on a best-effort basis. So that is required only of a coordinator
that accepted the commit, later dropped a replica of the deleted topic, and could write; and not of a ZooKeeper-mode
broker that has joined a migration. The last two cases are counted as not checked.

*DeletionRequested.* A coordinator writes a tombstone only if a client asked to delete that offset, its group or its
topic, and was not refused.
An unanswered attempt explains one later tombstone of each offset. The deletion of a topic explains only the
tombstones of offsets that were committed before the news reached this coordinator. `CommittedOffsetReadable` finds
offsets that vanish without a tombstone.
"""

from dataclasses import dataclass
from itertools import chain
from types import MappingProxyType
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.details import Details
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import INTACT_RECORDS, KRAFT, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.kafka.offsets.commits import entry_at
from fencepost.checkers.kafka.registers.refusals import is_definite_refusal
from fencepost.checkers.kafka.registers.rules import REQUESTED
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.late_effects import LateEffects, Unanswered
from fencepost.checkers.state.partition_ledger import PartitionLedger
from fencepost.checkers.state.replica_logs import LogEntry
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import COMPLETIONS, FAIL, INVOKE, OK, Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.durations import seconds
from fencepost.histories.vocabulary import KAFKA

STAYS_DELETED = Rule(
    "DeletedOffsetStaysDeleted",
    "A fetch returns no offset that was deleted or has expired.",
    "KIP-496",
    assumes=INTACT_RECORDS,
    layer=Layer.COORDINATORS,
)

OffsetOperation = ev.OffsetFetch | ev.DeleteOffsets | ev.DeleteGroup


class _Place(NamedTuple):
    """The group and the partition of a committed offset."""

    group: str
    partition: str


class _Tombstone(NamedTuple):
    """The record in __consumer_offsets that deletes an offset."""

    log: PartitionLedger
    entry: LogEntry


@dataclass(slots=True)
class _Deletion:
    """A deletion, shown by `event`, of the commits that were accepted before the event with the index `since`.

    epoch: the coordinator epoch in which the offsets were deleted.
    topic_id: set if the offsets go with their topic. The deletion then counts only once the metadata has removed the
        topic with this id.
    """

    since: int
    event: Event
    epoch: int
    tombstone: _Tombstone | None = None
    topic_id: str | None = None

    def covers(self, commit: ev.OffsetsAccepted) -> bool:
        return commit.index < self.since and commit.coordinator_epoch <= self.epoch

    @property
    def is_committed(self) -> bool:
        return self.tombstone is not None and self.tombstone.log.is_committed(self.tombstone.entry)

    @property
    def is_committed_by_its_coordinator(self) -> bool:
        return self.tombstone is not None and self.tombstone.entry in self.tombstone.log.committed_before(
            self.epoch + 1
        )


class _Open(NamedTuple):
    """An operation that has not completed yet.

    committed: the deletions of its group's offsets that were already committed when it began.
    """

    invocation: OffsetOperation
    committed: list[_Deletion]


class OffsetDeletions(BaseChecker):
    """Checks that committed offsets are deleted only on request, and then stay deleted.

    A group without deletions costs constant time per event.
    """

    name = "offset-deletions"
    claim = ClaimKind.COMMITTED_OFFSETS
    rules = (STAYS_DELETED, REQUESTED)
    tapped_rules = (REQUESTED,)
    due = MappingProxyType({REQUESTED: ev.Tombstone})
    needs = frozenset({"offset-commit-accepted", "offset-deleted", "coordinator-loaded"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._commits: dict[_Place, list[ev.OffsetsAccepted]] = {}
        #: group -> partition -> its deletions
        self._deletions: dict[str, dict[str, list[_Deletion]]] = {}
        #: group -> the invocations of its open deletions
        self._requests: dict[str, list[OffsetOperation]] = {}
        #: group -> those that have ended, each with its number of unanswered attempts
        self._unanswered: dict[str, list[tuple[OffsetOperation, int]]] = {}
        #: Each tombstone that only open requests explain, with the processes of those that have not failed.
        self._unconfirmed: list[tuple[ev.OffsetDeleted, set[int]]] = []
        #: The index of an open attempt at a coordinator -> a tombstone that its handler has written.
        self._written: dict[int, ev.OffsetDeleted] = {}
        self._late_tombstones = LateEffects()
        #: (partition of __consumer_offsets, coordinator epoch) -> the index of its last load
        self._loads: dict[tuple[str, int], int] = {}
        #: (coordinator, place) -> the index of the last tombstone that its log refused
        self._refusals: dict[tuple[int | None, _Place], int] = {}
        self._open: dict[int, _Open] = {}

    def is_due(self, event: Event) -> bool:
        return event.error is None

    @handles()
    def _on_accepted(self, event: ev.OffsetsAccepted) -> None:
        for partition in event.record_offsets or ():
            self._commits.setdefault(_Place(event.key, partition), []).append(event)

    @handles()
    def _on_loaded(self, event: ev.CoordinatorLoaded) -> None:
        self._loads[event.key, event.coordinator_epoch] = event.index

    # --- deletions ------------------------------------------------------------------------------------------------

    def _add(self, place: _Place, deletion: _Deletion) -> None:
        self._deletions.setdefault(place.group, {}).setdefault(place.partition, []).append(deletion)

    @handles()
    def _on_tombstone(self, event: ev.Tombstone) -> None:
        group, partition = event.key, event.of
        if event.error is not None:
            self._refusals[event.node, _Place(group, partition or "")] = event.index
            return
        self.compared(REQUESTED)
        if isinstance(event, ev.OffsetDeleted) and not self._is_requested(event):
            what = "group" if partition is None else f"offset of {partition} of group"
            self.report(
                REQUESTED,
                f"At {seconds(event.time_us)} coordinator {event.node} deleted the {what} {group}, but no "
                "client had asked for that",
                event,
            )
        log = self.state.ledger.named.get(event.partition)
        entry = entry_at(log, event.node, event.record_offset)
        if partition is not None:
            tombstone = None if log is None or entry is None else _Tombstone(log, entry)
            self._add(_Place(group, partition), _Deletion(event.index, event, event.coordinator_epoch, tombstone))

    def _is_requested(self, event: ev.OffsetDeleted) -> bool:
        if event.why == "topic":
            return self._may_follow_deletion(event)
        request = self.state.exchanges.handled_at(ev.GroupRequest, event)
        if request is not None and request.is_deletion:
            self._written[request.index] = event
        if processes := {
            request.process for request in self._requests.get(event.key, ()) if deletes(request, event.of)
        }:
            self._unconfirmed.append((event, processes))
            return True
        return self._is_late_effect(event)

    @handles(*COMPLETIONS)
    def _check_refusal(self, answer: ev.DeleteOffsets | ev.DeleteGroup) -> None:
        """Report the tombstones of a request that has failed, unless another one can have asked for them."""
        for tombstone, processes in [pending for pending in self._unconfirmed if answer.process in pending[1]]:
            processes.remove(answer.process)
            if answer.type != FAIL:
                processes.clear()
            elif not processes and self.header.is_witnessed and not self._is_late_effect(tombstone):
                message = (
                    f"At {seconds(answer.time_us)} the {answer.f} of group {answer.key} failed with {answer.error}, "
                    f"but coordinator {tombstone.node} had written its tombstone"
                )
                self.report(REQUESTED, message, answer, (tombstone.index,))
        self._unconfirmed = [pending for pending in self._unconfirmed if pending[1]]

    @handles()
    def _check_response(self, response: ev.GroupResponse) -> None:
        """Report the tombstone of a refused attempt, even if the refusal never reaches its client."""
        request = self.state.exchanges.answered
        tombstone = self._written.pop(request.index, None)
        if tombstone is not None and is_definite_refusal(response):
            message = (
                f"At {seconds(response.time_us)} coordinator {response.node} refused the {request.api} of group "
                f"{response.key} with {response.error}, but had written its tombstone"
            )
            self.report(REQUESTED, message, response, (tombstone.index,))

    def _is_late_effect(self, event: ev.OffsetDeleted) -> bool:
        ended = self._unanswered.get(event.key, ())
        unanswered = [Unanswered(invocation.index, left) for invocation, left in ended if deletes(invocation, event.of)]
        return self._late_tombstones.explain(unanswered, event.of, event.time_us) is not None

    def _may_follow_deletion(self, event: ev.OffsetDeleted) -> bool:
        """Whether the coordinator can have learnt of a deletion of the topic since the offset was committed.

        Offsets are stored by name. In ZooKeeper mode a deletion is announced by name too, and can arrive at any time.
        """
        partition, timeline = event.of or "", self.state.timeline
        if not self.state.requests.deletions(topic_of(partition)):
            return False
        commits = self._commits.get(_Place(event.key, partition))
        if self.header.offers(ev.DeletionReceived.F):
            news = timeline.last(event.index, ev.DeletionReceived, node=event.node, key=topic_of(partition))
            if news is None or (commits and _precedes(news, commits[-1])):
                return False
        if self.header.mode != KRAFT or not commits:
            return True
        # A deletion counts from the first metadata that the coordinator had not applied at the last commit.
        applied = timeline.earlier(commits[-1].index, ev.MetadataApplied, node=event.node)
        known_end = next(
            (commit.end_offset for commit in applied if commit.role == "broker" and _precedes(commit, commits[-1])), 0
        )
        unknown = (event.index for event in timeline.all(ev.MetadataApplied) if event.end_offset > known_end)
        return self.state.may_be_deleted(topic_of(partition), next(unknown, event.index))

    @handles()
    def _on_replica_stopped(self, event: ev.ReplicaStopped) -> None:
        """Expect a topic's offsets to be deleted when their coordinator deletes a replica of that topic.

        A broker that drops a replica of a deleted topic must also delete the offsets that it accepted for it.
        """
        topic, topic_id = topic_of(event.key), event.topic_id
        created = self.state.metadata.created.get(topic_id, event.index)
        requests = self.state.ledger.requests.deletions(topic)
        asked = [request.invoked for request in requests if request.invoked > created]
        if not asked or not event.deleted:
            return
        for place, commits in self._commits.items():
            last = commits[-1]
            if topic_of(place.partition) != topic or last.node != event.node or not created < last.index < asked[0]:
                continue
            if self.state.may_be_migrating(event.node):
                self.skip(STAYS_DELETED, NOT_OBSERVED)
            else:
                self._add(place, _Deletion(last.index + 1, event, last.coordinator_epoch, topic_id=topic_id))

    # --- clients --------------------------------------------------------------------------------------------------

    @handles()
    def _on_operation(self, event: OffsetOperation) -> None:
        if event.type == INVOKE:
            self._on_invocation(event)
        elif (begun := self._open.pop(event.process, None)) is not None:
            if not isinstance(event, ev.OffsetFetch):
                self._on_deletion_ended(begun.invocation, event)
            elif event.type == OK and event.key in self._deletions and event.coordinator_epoch >= 0:
                for partition, offset in event.offsets_in(KAFKA).items():
                    self._check_fetch(_Place(event.key, partition), offset, begun, event)

    def _on_invocation(self, event: OffsetOperation) -> None:
        deletions = chain.from_iterable(self._deletions.get(event.key, {}).values())
        self._open[event.process] = _Open(event, [deletion for deletion in deletions if deletion.is_committed])
        if not isinstance(event, ev.OffsetFetch):
            self._requests.setdefault(event.key, []).append(event)

    def _on_deletion_ended(self, invocation: OffsetOperation, event: OffsetOperation) -> None:
        group = event.key
        self._requests[group].remove(invocation)
        self._unanswered.setdefault(group, []).append((invocation, event.open_attempts))
        if event.type == OK:
            for place in self._commits:
                if place.group == group and deletes(invocation, place.partition):
                    self._add(place, _Deletion(invocation.index, event, event.coordinator_epoch))

    def _check_fetch(self, place: _Place, offset: int, begun: _Open, event: ev.OffsetFetch) -> None:
        self.compared(STAYS_DELETED)
        commits = [
            commit
            for commit in self._commits.get(place, ())
            if commit.offsets[place.partition] == offset and commit.coordinator_epoch <= event.coordinator_epoch
        ]
        if not commits:
            return
        for deletion in self._deletions[place.group].get(place.partition, ()):
            if all(map(deletion.covers, commits)) and self._is_visible(deletion, commits[-1].partition, begun, event):
                refusal = self._refusals.get((deletion.event.node, place), -1) if deletion.topic_id else -1
                kept = exemptions.refused_tombstone(place.group, refusal) if refusal >= deletion.since else ()
                if self.is_exempt(STAYS_DELETED, kept, event):
                    continue
                self.report(
                    STAYS_DELETED,
                    f"At {seconds(event.time_us)} the coordinator of epoch {event.coordinator_epoch} returned "
                    f"offset {offset} of {place.partition} for group {place.group}. It was committed at "
                    f"{seconds(commits[-1].time_us)} and deleted by {seconds(deletion.event.time_us)} "
                    f"({deletion.event.f})",
                    event,
                    (commits[-1].index, deletion.event.index),
                    details=Details(keys=(place.partition,)),
                )
                return

    def _is_visible(self, deletion: _Deletion, home: str, begun: _Open, fetch: ev.OffsetFetch) -> bool:
        """Return whether the fetch must reflect the deletion.

        home: the group's partition of __consumer_offsets.
        """
        if deletion.event.index > begun.invocation.index or fetch.coordinator_epoch < deletion.epoch:
            return False
        if deletion.topic_id is not None:
            removal = self.state.metadata.removed.get(deletion.topic_id)
            if removal is None or removal.event > begun.invocation.index:
                return False
        is_stable = isinstance(begun.invocation, ev.OffsetFetch) and begun.invocation.require_stable
        is_committed = deletion in begun.committed and deletion.is_committed
        if fetch.coordinator_epoch > deletion.epoch:
            return is_stable and is_committed
        is_known = is_stable or (is_committed and deletion.is_committed_by_its_coordinator)
        return self._loads.get((home, deletion.epoch), -1) < deletion.since and is_known


def _precedes(event: Event, commit: ev.OffsetsAccepted) -> bool:
    """Return whether the event came before the coordinator validated the commit."""
    return event.index < commit.index and (commit.batched_us is None or event.time_us < commit.batched_us)


def deletes(invocation: OffsetOperation, partition: str | None) -> bool:
    """Return whether a request deletes the offset of the partition; for None, the group itself."""
    return isinstance(invocation, ev.DeleteGroup) or partition in invocation.partitions
