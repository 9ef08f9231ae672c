"""Checks every fetch of a committed offset, and where every poll begins.

Examples of violations:

- CommittedOffsetReadable: a commit of offset 7 of orders-0 is acknowledged, and no other commit follows. A former
  coordinator returns 5 long afterwards, or a new consumer begins there.
- CommittedOffsetLinearizable: a commit of offset 7 gets no answer. One fetch returns 7, and the next one 5.
- PollContinuesAtPosition: a consumer returns offset 3 of orders-0, and then offset 7. The log has a record at 5.

*CommittedOffsetReadable.* A transaction writes its offsets, unless it has asked to abort. A fetch without requireStable
reads a copy, and so does a consumer of librdkafka unless it is at `read_committed`. On a real cluster, a final fetch is
never stale, and the position after each poll is an indeterminate write of auto-commit. On whole Kafka, the requests of
auto-commit and of rebalance callbacks are known from the messages, with their responses. So is each further attempt
that a Java consumer makes within one commit, which is an indeterminate write from its arrival.

*CommittedOffsetReadable.* The verdict on a real cluster is UNKNOWN if a fetch omits a written offset. So it is if a
final fetch shows an offset that may have expired without a recorded tombstone, or may come from a commit whose offsets
were not recorded.

*PollContinuesAtPosition.* A consumer that does not report its rebalances may also begin at the group's offset. Only a
record that the final read has got counts as skipped, or without one an acknowledged record. In a topic that was
created again, a consumer's first poll is not checked.
"""

from collections.abc import Iterator, Mapping
from functools import cached_property
from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.gaps import GapKind
from fencepost.checkers.core.observations import NEVER, is_read_committed
from fencepost.checkers.core.rule import INTACT_RECORDS, Layer, Rule
from fencepost.checkers.kafka.final_reads import why_offline
from fencepost.checkers.kafka.offsets.balance import CommitBalance
from fencepost.checkers.kafka.offsets.committed_offsets import READABLE
from fencepost.checkers.kafka.registers.refusals import is_definite_refusal
from fencepost.checkers.kafka.specification.checker import ObjectChecker, Sighting, Write
from fencepost.checkers.kafka.specification.objects import NO_OFFSET, Offset, Resumed, Stored
from fencepost.checkers.kafka.specification.polls import Polls, Start
from fencepost.checkers.kafka.specification.settings import offsets_retention_us
from fencepost.checkers.kafka.transaction_causes import cause_for, subject_of
from fencepost.checkers.policy.causes import NO_CAUSE, NOT_OBSERVED, Cause, Reason
from fencepost.checkers.state.client_calls import ClientCall
from fencepost.checkers.state.group_losses import loss_at, loss_of_commit
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.spans import Span, merged
from fencepost.checkers.state.transactions import ClientTransaction
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.durations import seconds

CONTINUES = Rule(
    "PollContinuesAtPosition",
    "While a consumer keeps a partition, each poll continues after its last record, or where it has sought.",
    "manual",
    assumes=INTACT_RECORDS,
    layer=Layer.CLIENTS,
)
LINEARIZABLE = Rule(
    "CommittedOffsetLinearizable",
    "Once a fetch has returned a commit, no later fetch returns an earlier one.",
    "manual",
    assumes=INTACT_RECORDS,
    layer=Layer.CLIENTS,
)


class KeptOffsets(ObjectChecker):
    """Checks each group's offsets, and each consumer's positions."""

    name = "kept-offsets"
    claim = ClaimKind.COMMITTED_OFFSETS
    rules = (READABLE, LINEARIZABLE, CONTINUES)
    other_claims = MappingProxyType({CONTINUES: ClaimKind.ACKNOWLEDGED_RECORDS})
    due = MappingProxyType({READABLE: ev.OffsetFetch})
    consumes = frozenset(kind.F for kind in (ev.CommitOffsets, ev.FetchOffsets, ev.FinalOffsets, ev.Poll, ev.Txn))

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: In a simulation, `CommittedOffsets` accounts for the commits.
        self._balance = CommitBalance(header, state)
        self._has_auto_commit = header.is_real_kafka and header.has_implicit_commits
        self._commits_unseen = self._has_auto_commit and not (header.is_tapped and header.offers(ev.GroupRequest.F))
        #: By group, the index of the first commit whose offsets the history lacks.
        self._unrecorded: dict[str | None, int] = {}

    def is_due(self, event: Event) -> bool:
        return (
            isinstance(event, ev.OffsetFetch) and event.type == OK and bool(event.offsets) and not self._is_in_zookeeper
        )

    @property
    def _is_in_zookeeper(self) -> bool:
        return self.header.consumer_config.get("offsets.storage") == ev.ZOOKEEPER

    def collect(self) -> None:
        calls = self.state.calls
        for start in Polls(self.header, self.state).starts:
            self._take_start(start)
        if self._is_in_zookeeper:  # No coordinator has these offsets.
            self.reads = {subject: reads for subject, reads in self.reads.items() if subject.consumer}
            return
        for fetch in calls.of(ev.OffsetFetch):
            self._take_fetch(fetch)
        for commit in calls.of(ev.CommitOffsets, ev.Txn):
            self._take_commit(commit)  # type: ignore[arg-type]
        for deletion in calls.of(ev.DeleteOffsets, ev.DeleteGroup):
            asked = deletion.asked
            for subject in (read for read in self.reads if read.group == asked.key and read.consumer is None):
                if not isinstance(asked, ev.DeleteOffsets) or subject.key in asked.partitions:
                    self.add_write(subject, "set", Stored(NO_OFFSET), deletion, "it was deleted")
        if self._commits_unseen:
            for poll in calls.of(ev.Poll):
                self._take_automatic_commit(poll)
        elif self.header.is_tapped:
            self._take_commit_requests()
        for subject, reads in self.reads.items():
            # The search need not try an indeterminate write that no read can have seen.
            writes = self.writes[subject]
            writes[:] = [
                write for write in writes if write.is_certain or any(_may_show(read, write.argument) for read in reads)
            ]

    # --- writes -------------------------------------------------------------------------------------------------------

    def _take_commit(self, call: ClientCall[ev.CommitOffsets | ev.Txn]) -> None:
        asked, answer = call.asked, call.answer
        group = (answer.group if isinstance(answer, ev.Txn) else answer.key) or ""
        if call.has_failed:
            return
        if (offsets := _committed(call)) is None:
            self._unrecorded[group] = min(asked.index, self._unrecorded.get(group, NEVER))
        elif call.is_ok and isinstance(answer, ev.Txn):
            self._balance.transaction_committed(asked, answer)
        elif call.is_ok and isinstance(asked, ev.CommitOffsets) and isinstance(answer, ev.CommitOffsets):
            self._balance.acknowledged(asked, answer)
        for partition, offset in (offsets or {}).items():
            stored = Stored(offset, min(self._expiry(group, asked), self._deletion(topic_of(partition), asked)))
            self.add_write(Offset(group, partition), "set", stored, call, f"a commit of {offset} was acknowledged")

    def _take_automatic_commit(self, call: ClientCall[ev.Poll]) -> None:
        if call.is_ok:
            polled = [(key, records[-1][0] + 1) for key, records in call.answer.records.items() if records]
            for partition, offset in (*polled, *call.answer.advanced.items()):
                stored = Stored(offset, self._deletion(topic_of(partition), call.asked))
                write = Write("set", stored, call.asked, call.answer, is_certain=False)
                self.writes[Offset(call.answer.group or "", partition)].append(write)

    def _take_commit_requests(self) -> None:
        """Take the requests that no operation accounts for: automatic commits, and an operation's further attempts."""
        timeline, commits = self.state.timeline, self.state.calls.of(ev.CommitOffsets)
        responses = {response.request: response for response in timeline.all(ev.GroupResponse)}
        #: The invocations of which an attempt has arrived.
        arrived: set[int] = set()
        for request in (request for request in timeline.all(ev.GroupRequest) if request.api == "commit"):
            response = responses.get(request.request)
            if response is not None and is_definite_refusal(response):
                continue
            senders = [call for call in commits if _may_have_sent(call, request)]
            open_ones = {call.asked.index for call in senders if request.index < call.answer.index}
            if first_of := open_ones - arrived:
                arrived.add(min(first_of))
            elif self._has_auto_commit and request.member and not open_ones:
                self._take_commit_request(request, response, response is not None and response.error is None)
            elif any(call.is_ok for call in senders):
                self._take_commit_request(request, response, is_certain=False)

    def _take_commit_request(
        self, request: ev.GroupRequest, response: ev.GroupResponse | None, is_certain: bool
    ) -> None:
        for partition, offset in request.offsets.items():
            if response is None or partition not in (response.refused or ()):
                due = min(self._expiry(request.key, request), self._deletion(topic_of(partition), request))
                words = f"an automatic commit of {offset} was acknowledged"
                write = Write("set", Stored(offset, due), request, response or request, words, is_certain)
                self.writes[Offset(request.key, partition)].append(write)

    def _expiry(self, group: str, commit: Event) -> int:
        """Return the moment from which a commit may have expired (KIP-211)."""
        # The time counts from when a group became empty, if it has had members. Old requests name their own retention.
        since_us = min(commit.time_us, self._first_members_us.get(group, NEVER))
        retention_us = min(offsets_retention_us(self.header), self._own_retentions_us.get(group, NEVER))
        if self.header.shows_server_state and not self.header.offers(ev.GroupRequest.F):
            retention_us = 0  # Its clients may have named one, which this old history does not show.
        return self.moment(since_us + retention_us - self.state.disturbances.clock_error_us)

    @cached_property
    def _first_members_us(self) -> dict[str | None, int]:
        calls = self.state.calls.of(ev.Poll, ev.Txn, ev.Subscribe)
        events = sorted((call.asked for call in calls), key=lambda event: -event.index)
        return {
            operation.group if isinstance(operation, ev.Poll | ev.Txn) else operation.key: operation.time_us
            for operation in events
        }

    @cached_property
    def _own_retentions_us(self) -> dict[str, int]:
        requests = [
            (request.retention_us, request.key)
            for request in self.state.timeline.all(ev.GroupRequest)
            if request.retention_us
        ]
        return {group: retention_us for retention_us, group in sorted(requests, reverse=True)}

    def _deletion(self, topic: str, commit: Event) -> int:
        """Return the moment from which a topic's deletion may have taken an offset with it.

        A coordinator deletes offsets when it learns of the deletion, which can be after the next creation.
        """
        return next((asked for asked, until_us in self._deletions.get(topic, ()) if commit.time_us <= until_us), NEVER)

    @cached_property
    def _deletions(self) -> dict[str, list[tuple[int, int]]]:
        """By topic, the moment of each request to delete it, and the time by which all coordinators have obeyed."""
        disturbances, deletions = self.state.disturbances, dict[str, list[tuple[int, int]]]()
        for call in sorted(self.state.calls.of(ev.DeleteTopic), key=lambda call: call.asked.index):
            if not call.has_failed and self.state.lives.of(call.asked.key)[0].is_deleted:
                own = Span(call.asked.time_us, call.answer.time_us + self.state.limits.spread_us)
                span = next(span for span in merged([own, *disturbances.of_copies()]) if span.has(own.from_us))
                until_us = NEVER if call.may_act_later else span.until_us
                deletions.setdefault(call.asked.key, []).append((call.asked.index, until_us))
        return deletions

    # --- reads --------------------------------------------------------------------------------------------------------

    def _take_fetch(self, call: ClientCall[ev.OffsetFetch]) -> None:
        asked, answer = call.asked, call.answer
        if not call.is_ok:
            if self.header.is_real_kafka and answer.type != INVOKE:
                self.skip(READABLE, NOT_OBSERVED)
            return
        is_last = isinstance(answer, ev.FinalOffsets)
        is_stable = asked.require_stable or is_last
        is_final = is_last and self.header.is_real_kafka
        stale = () if is_final else self._disturbances(answer.key, asked, answer, is_stable)
        for partition in dict.fromkeys((*answer.offsets, *asked.partitions)):
            subject, offset = Offset(answer.key, partition), answer.offsets.get(partition, NO_OFFSET)
            argument = offset, answer.index if offset == NO_OFFSET else 0
            words = f"a fetch showed that {subject} is {offset}"
            read = Sighting(
                "fetch", argument, asked, answer, READABLE, words, stale, is_of_copy=not is_stable, is_final=is_final
            )
            if partition not in answer.offsets:
                read.doubt = f"at {seconds(answer.time_us)} a read left out {subject}, which a client had written"
            else:
                self._balance.compared(answer.key, partition, asked)
            self.compared(LINEARIZABLE)
            self.reads[subject].append(read)

    def _take_start(self, start: Start) -> None:
        subject, poll, position = start.subject, start.poll.answer, start.position
        words = f"a consumer of group {subject.group} began to read {subject.key} at offset {start.resumed.first}"
        if position is not None and position.record is None:
            words += f", although it had sought offset {position.offset}"
        elif position is not None:
            words += f", although its last record was at offset {position.offset - 1}"
        if subject.consumer is not None and position is not None:
            # Only a poll that does not continue needs the search.
            if start.resumed.lowest <= position.offset <= start.resumed.first:
                self.compared(CONTINUES)
            else:
                moved = "that seek ended" if position.record is None else "that record was returned"
                self.writes[subject].append(
                    Write("set", Stored(position.offset), position.began, position.ended, moved)
                )
                self.reads[subject].append(Sighting("poll", start.resumed, start.since, poll, CONTINUES, words))
        elif self._commits_unseen:
            self.skip(READABLE, NOT_OBSERVED)
        else:
            # Java's consumers always fetch stable offsets.
            is_stable = self.header.virtual_time or not self.header.is_real_kafka or is_read_committed(poll)
            stale = self._disturbances(subject.group, start.since, poll, is_stable)
            read = Sighting("poll", start.resumed, start.since, poll, READABLE, words, stale, is_of_copy=not is_stable)
            self.reads[subject].append(read)

    def _disturbances(self, group: str, began: Event, ended: Event, is_stable: bool) -> list[Span]:
        disturbances = self.state.disturbances
        spans = disturbances.of_coordinator(group, Span(began.time_us, ended.time_us))
        return spans if is_stable else merged([*spans, *disturbances.of_copies()])

    # --- findings -----------------------------------------------------------------------------------------------------

    def rule_of(self, read: Sighting, missed: Write | None) -> Rule:
        """A fetch that has the last acknowledged commit can contradict only another read."""
        is_current = read.f == "fetch" and _may_show(read, missed.argument if missed else Stored(NO_OFFSET))
        return LINEARIZABLE if is_current else read.rule

    def key_of(self, subject: Offset, read: Sighting) -> str:
        return subject.group if subject.consumer is None else subject.key

    def lacks_evidence(self, subject: Offset, read: Sighting) -> bool:
        offset = read.argument.first if isinstance(read.argument, Resumed) else read.argument[0]
        if self._commits_unseen and offset == 0:
            return True  # Auto-commit writes that after a reset.
        is_unrecorded = (
            read.rule is READABLE and offset >= 0 and self._unrecorded.get(subject.group, NEVER) < read.ended.index
        )
        if is_unrecorded and read.is_final:
            self.gap(f"{subject} is {offset} at the end, and may come from a commit whose offsets were not recorded")
        return is_unrecorded

    def cause_of(self, subject: Offset, read: Sighting, missed: Write | None) -> Cause:
        return next((cause for cause in self._losses(subject, read, missed) if cause is not NO_CAUSE), NO_CAUSE)

    def _lost_records(self, subject: Offset, read: Sighting, missed: Write | None) -> Iterator[Cause]:
        """Yield what the partition's log shows about the loss of the last consumed record."""
        if isinstance(read.argument, Resumed):
            for write in self.writes[subject]:
                if write.began < read.ended and (missed is None or write.ended >= missed.ended or not write.is_certain):
                    yield loss_at(self.state, subject.key, write.argument.offset - 1)
        if isinstance(read.argument, Resumed) and read.argument.lowest:
            yield loss_at(self.state, subject.key, read.argument.lowest - 1)

    def _losses(self, subject: Offset, read: Sighting, missed: Write | None) -> Iterator[Cause]:
        """Yield what the logs show about the loss of the last consumed record, of a commit, or of its transaction."""
        yield from self._lost_records(subject, read, missed)
        if subject.consumer is None and (writes := self.writes[subject]):
            since = (missed or writes[0]).began
            yield loss_of_commit(self.header, self.state, subject.group, since, subject.key)
        if subject.consumer is None and self.header.offers(ev.LogAppend.F):
            for transaction in self._torn(subject, read, missed):
                basis = subject_of(self.state, transaction)
                yield cause_for(self.header, self.state, basis._replace(shown_by=read.ended.index))

    def _torn(self, subject: Offset, read: Sighting, missed: Write | None) -> Iterator[ClientTransaction]:
        """Yield the committed transaction whose offset the read lacks, and each aborted one whose offset it shows."""
        if missed and isinstance(missed.ended, ev.Txn):
            yield ClientTransaction(missed.began, missed.ended)
        for call in self.state.calls.of(ev.Txn):
            did = call.answer
            # A later commit replaces the offset, whichever marker ends the transaction.
            is_latest = call.asked.index < read.ended.index and (missed is None or missed.began.index < did.index)
            offset = did.offsets.get(subject.key) if did.end == "abort" and did.group == subject.group else None
            if is_latest and offset is not None and _may_show(read, Stored(offset)):
                yield ClientTransaction(call.asked, did)

    def note_finding(self, subject: Offset, read: Sighting, missed: Write | None, reason: Reason | None) -> None:
        if missed and read.f == "fetch":
            self._balance.lost(missed.ended.index, reason)
        if subject.consumer is None and any(
            lost_record is not NO_CAUSE for lost_record in self._lost_records(subject, read, missed)
        ):
            return  # The consumer went back to where the logs diverge (KIP-320), which moves no group's offset.
        # The loss has left this offset, so later reads may show it too.
        offset = read.argument.first if isinstance(read.argument, Resumed) else read.argument[0]
        self.writes[subject].append(Write("set", Stored(offset), read.began, read.ended, is_certain=False))

    def conclude(self) -> None:
        if not self.header.is_real_kafka:
            return
        for subject, writes in self.writes.items():
            life = self.state.lives.lasting(topic_of(subject.key))
            kept = [write for write in writes if write.is_certain and life and write.began.index >= life.known_from]
            finals = [read for read in self.reads.get(subject, ()) if read.is_final and not read.doubt]
            is_asked = any(isinstance(write.began, ev.CommitOffsets | ev.Txn) for write in kept)
            if is_asked and subject.consumer is None and not finals and not self._is_offline(subject.group):
                self.gap(f"a write was not read back at the end: {subject}", about=[subject.group])
            elif kept and finals and self._may_have_expired(subject, kept[-1], finals[-1]):
                self.gap(f"{subject} is {NO_OFFSET} at the end, and may have expired")
        for group, sentence in self._balance.settle(self.claim_of(READABLE), self._may_be_deleted):
            self.gap(sentence, GapKind.UNSETTLED, [group])

    def _may_have_expired(self, subject: Offset, commit: Write, final: Sighting) -> bool:
        is_gone = final.argument[0] == NO_OFFSET != commit.argument.offset
        # OffsetKeptForRetention, OffsetInUseNeverExpires and DeletionRequested check each tombstone.
        tombstones = self.state.timeline.later(commit.began.index, ev.Tombstone, key=subject.group)
        is_shown = any(tombstone.of == subject.key and tombstone.index < final.ended.index for tombstone in tombstones)
        return is_gone and not is_shown and self._expiry(subject.group, commit.began) <= final.ended.index

    def _is_offline(self, group: str) -> bool:
        """Whether a fault keeps the group without a coordinator. The balance then counts its commits as not read."""
        home = self.state.metadata.home(OFFSETS_TOPIC, group)
        return why_offline(self.header, self.state, home) is not None

    def _may_be_deleted(self, partition: str, invoked: int) -> bool:
        life = self.state.lives.lasting(topic_of(partition))
        return life is None or invoked < life.known_from


def _committed(call: ClientCall[ev.CommitOffsets | ev.Txn]) -> Mapping[str, int] | None:
    """Return the offsets that an operation may have committed, or None if the history lacks them."""
    asked, answer = call.asked, call.answer
    if isinstance(answer, ev.Txn):
        return None if answer.type == INVOKE else {} if answer.end == "abort" else answer.offsets
    offsets = asked.offsets if answer.offsets is None else answer.offsets
    return offsets and {key: offset for key, offset in offsets.items() if key not in answer.refused}


def _may_have_sent(call: ClientCall[ev.CommitOffsets], request: ev.GroupRequest) -> bool:
    asked = call.asked
    return asked.index < request.index and (asked.key, asked.offsets) == (request.key, request.offsets)


def _may_show(read: Sighting, stored: Stored) -> bool:
    seen = read.argument
    if isinstance(seen, Resumed):
        return seen.lowest == 0 or seen.skips_at_reset or seen.lowest <= stored.offset <= seen.first
    return bool(seen[0] == stored.offset or (seen[0] == NO_OFFSET and stored.due <= seen[1]))
