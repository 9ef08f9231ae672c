"""Reads the history of a real cluster, which has only what clients wrote and read.

The verdict is UNKNOWN if a partition has gaps, or records that this run did not send. Markers leave gaps in a partition
that transactions write to. Each life of a re-created topic is checked with the operations that lie within it.
An unclean election that an administrator requested may lose the records that are sent before all replicas are in sync.

The base class collects each partition's `sends` (one for each record) and `reads`, and the `finals`: the reads of whole
partitions at the end. `finish` builds from them what the checks of lost, duplicate and reordered records compare. A
send with a `promise` must be in the final read. Those checks call the `why_` methods for the cause of a finding.
`self.gaps` are the reasons for UNKNOWN.
"""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from itertools import pairwise

from fencepost.checkers.core.claims import Count
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.guarantees.operations import Absence, OperationReader, final_log
from fencepost.checkers.kafka.guarantees.traffic import Log, Partition, PolledRecords, Send
from fencepost.checkers.kafka.log_starts import LogStarts, has_expired, is_in_lasting_log, was_lost
from fencepost.checkers.policy.causes import DELETED_TOPIC, NO_CAUSE, Cause
from fencepost.checkers.state.failovers import setting_behind_loss
from fencepost.checkers.state.group_losses import loss_at
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.topic_lives import Life
from fencepost.checkers.state.unclean_elections import unclean_elections
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.plurals import count
from fencepost.histories.vocabulary import ACKS_ALL

#: The invocation and the `ok` of some final reads.
type _Finals = list[tuple[Event, ev.FinalRead]]


class RealReader(OperationReader):
    """Collects the sends and reads in the history of a real cluster.

    The brokers' reports of their leaders only explain a loss.
    """

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: The sends to topics that have not been deleted since.
        self._lasting: set[Send] = set()
        #: The sends that DeleteRecords or retention has removed.
        self._deleted: set[Send] = set()
        self._leaders: dict[str, list[ev.LeaderStart | ev.LeaderSeen]] = {}

    @handles()
    def _on_leader(self, event: ev.LeaderSeen) -> None:
        self._leaders.setdefault(event.key, []).append(event)

    def finish(self) -> list[Partition]:
        keys = {*self.sends, *self.reads, *(read.key for _, read in self.finals)}
        return [self._partition(key, life) for key in sorted(keys) for life in self.state.lives.of(topic_of(key))]

    def _partition(self, key: str, life: Life) -> Partition:
        leaders = [leader for leader in self._leaders.get(key, ()) if life.asked < leader.index < life.end]
        partition = Partition(key, topic_id=life.begin, leaders=leaders, is_deleted=life.is_deleted)
        sends = [send for send in self.sends.get(key, ()) if send.sent.index < life.end]
        reads = [read for read in self.reads.get(key, ()) if life.has(read.asked) and life.has(read.answer)]
        finals = [
            (asked, read) for asked, read in self.finals if read.key == key and life.has(asked) and life.has(read)
        ]
        if not life.is_first:
            sends, reads, finals = self._without_predecessors(partition, life, sends, reads, finals)
        partition.sends, partition.reads = [_within(send, life) for send in sends], self._split(key, reads)
        for send in partition.sends:
            if send.is_acknowledged and send.acks in self.promised_acks and not send.is_transactional:
                send.promise = send.answer
        by_record = {send.records[0]: send for send in partition.sends}
        logs = [final_log(asked, read, by_record) for asked, read in finals]
        for log, (_, read) in zip(logs, finals, strict=True):
            log.is_whole = not life.is_deleted and self._leader_ends_by(key, read.stable_offset or log.end_offset)
        # Of each isolation level, only the last read counts.
        last = {log.is_read_committed: log for log in logs}
        partition.finals = [log for log in logs if log in last.values()]
        partition.log = logs[-1] if logs else None
        for log in partition.finals:
            self._explain_start(partition, life, log)
        self.note_compacted(partition)
        if not partition.is_deleted:
            self._lasting.update(partition.sends)
            self._check_completeness(partition)
        return partition

    def _split(self, key: str, reads: list[PolledRecords]) -> list[PolledRecords]:
        """Split the reads where the replicas' logs, if the history has them, show a compaction."""
        offsets, parts = {offset for read in reads for offset in read.offsets}, list[PolledRecords]()
        for read in reads:
            # A deleted topic of the same name has other records.
            written = self.state.ledger.written(key, read.records[0])
            name = next((ledger.name for ledger, entry in written if entry.offset == read.offsets[0]), "")
            skipped = offsets.intersection(range(read.offsets[0], read.offsets[-1]))
            parts += self.around_compacted(name, read, {(name, offset) for offset in skipped})
        return parts

    def _leader_ends_by(self, key: str, end_offset: int) -> bool:
        """Whether the replicas' logs, if the history has them, show that the last leader has no further record."""
        return any(
            ledger.newest is not None and ledger.replica(ledger.newest.node).end <= end_offset
            for ledger in self.state.ledger.partitions.values()
            if ledger.key == key and ledger.topic_id not in self.state.metadata.removed
        )

    def _without_predecessors(
        self, partition: Partition, life: Life, sends: list[Send], reads: list[PolledRecords], finals: _Finals
    ) -> tuple[list[Send], list[PolledRecords], _Finals]:
        """Leave out the sends and reads of a re-created topic that can have reached one of its predecessors."""
        predecessor = [
            earlier_life for earlier_life in self.state.lives.of(partition.topic) if earlier_life.end < life.begin
        ][-1]
        gone = {send.records[0] for send in sends if _within(send, Life(end=predecessor.end)).is_acknowledged}
        stale = [read for _, read in finals if any(record in gone for _, record in read.records)]
        if not partition.is_deleted:
            returned = {record for read in stale for _, record in read.records} & gone
            self._gap(len(returned), f"of a deleted topic in the final read of {partition.key}")
        finals = [(asked, read) for asked, read in finals if read not in stale]
        kept = {record for _, read in finals for _, record in read.records}
        doubtful = _maybe_in_predecessor(sends, predecessor, life)
        is_placed = partial(is_in_lasting_log, self.state, partition.key)
        doubtful = {send for send in doubtful if not is_placed(send.records[0], _offset_of(send))}
        if finals and not partition.is_deleted:
            missing = [send for send in doubtful if send.records[0] not in kept and send.acks in self.promised_acks]
            self._gap(
                len(missing), f"missing from {partition.key}, which its deleted predecessor may have acknowledged"
            )
        own = [send for send in sends if send.records[0] in kept or (life.has(send.sent) and send not in doubtful)]
        others = {send.records[0] for send in sends} - {send.records[0] for send in own if life.has(send.sent)}
        final_answers = {read.index for _, read in finals}
        return (
            own,
            [read for read in reads if read.answer.index in final_answers or others.isdisjoint(read.records)],
            finals,
        )

    def _explain_start(self, partition: Partition, life: Life, log: Log) -> None:
        offsets = ((send, _offset_of(send)) for send in partition.sends)
        below = {send: offset for send, offset in offsets if offset is not None and offset < log.start_offset}
        if not below:
            return
        starts = LogStarts(self.header, self.state, partition.key, life)
        explained = [send for send in below if starts.may_have_removed(send.sent, below[send], log.event)]
        log.cut_off = frozenset(below).difference(explained)
        log.deleted = frozenset(
            send
            for send in explained
            if send.is_acknowledged and send.answer and starts.was_deleted(send.answer, below[send], log.start_offset)
        ).union(send for send in explained if has_expired(self.state, partition.key, send.records[0]))
        unknown = (send for send in explained if send not in log.deleted)
        log.lost_below = frozenset(send for send in unknown if was_lost(self.state, partition.key, send.records[0]))
        self._deleted |= log.deleted

    def _check_completeness(self, partition: Partition) -> None:
        self._gap(len(self.unsent(partition.key)), f"read from {partition.key} that no client of this run sent there")
        log = partition.log
        if log is None or any(send.is_transactional for send in partition.sends):
            return
        offsets = [log.start_offset - 1, *(batch.offset for batch in log.batches)]
        compacted = self._compacted_offsets(partition)
        self._gap(
            sum(
                after <= before or not compacted.issuperset(range(before + 1, after))
                for before, after in pairwise(offsets)
            ),
            f"in the final read of {partition.key} with a gap in the offsets before them",
            partition.key,
        )
        beyond = {
            offset
            for read in partition.reads
            if read.answer.index < log.began
            for offset in read.offsets
            if offset >= log.end_offset
            and offset not in compacted
            and loss_at(self.state, partition.key, offset) is NO_CAUSE
        }
        self._gap(
            len(beyond),
            f"read from {partition.key} before, and missing beyond the end of its final read",
            partition.key,
        )

    def _compacted_offsets(self, partition: Partition) -> set[int]:
        ledger, key = self.state.ledger, partition.key
        compacted = (send.records[0] for send in partition.sends if ledger.is_compacted(key, send.records[0]))
        return {entry.offset for record in compacted for _, entry in ledger.written(key, record)}

    def _gap(self, records: int, words: str, key: str | None = None) -> None:
        if records:
            self.gaps.append(f"{count(records, 'record')} {words}")
            self.gap_keys |= {} if key is None else {self.gaps[-1]: (key,)}

    def why_absent(self, key: str, send: Send, read: Event | None) -> Absence | None:
        if send not in self._lasting:
            return Absence(Count.NOT_READ, DELETED_TOPIC)
        if send in self._deleted:
            return Absence(Count.EXPIRED)
        return super().why_absent(key, send, read)

    def why_lost(self, partition: Partition, send: Send) -> tuple[Cause, Event | None]:
        assert send.promise is not None
        cause, start = self._in_logs(partition, send.records)
        if cause is None and self.header.is_tapped and partition.log is not None and send in partition.log.cut_off:
            cause = NO_CAUSE  # A broker has deleted the record, so no setting of its replication is at fault.
        # Polls show only the next leader, which may still have had the record.
        before = [leader for leader in partition.leaders if leader.index < send.promise.index]
        epoch = max((start.leader_epoch for start in before), default=-1)
        successor = next((leader for leader in partition.leaders if leader.leader_epoch > epoch), None)
        return cause or self._cause(partition, send.sent, send.acks), start or successor

    def why_replaced(self, partition: Partition, *records: str) -> Cause:
        sent = (send.sent for send in partition.sends if any(record in records for record in send.records))
        return self._in_logs(partition, records)[0] or self._cause(partition, min(sent, default=None), ACKS_ALL)

    def _in_logs(self, partition: Partition, records: Sequence[str]) -> tuple[Cause | None, Event | None]:
        """Return why the replicas' logs, if they are known, have lost one of these records, and at which leader."""
        for record in records:
            for ledger, entry in self.state.ledger.written(partition.key, record):
                if (fork := ledger.fork_at(entry.offset)) is not None:
                    return fork.consequence(), None
                if (loss := ledger.loss_of(entry)) is not None and any(map(entry.is_like, loss.entries)):
                    return loss.cause, loss.start.event
        return None, None

    def _cause(self, partition: Partition, sent: Event | None, acks: int) -> Cause:
        """Explain the loss of a record.

        sent: the event that sent it, if that is known.
        """
        # The logs show exactly which records an election took.
        for election in unclean_elections(self.state.timeline, partition.key):
            if not self.header.is_tapped and (sent is None or sent.index < election.end):
                return election.cause
        sent_us = 0 if sent is None else sent.time_us
        return Cause(
            setting=setting_behind_loss(self.header, self.state.timeline, partition.key, acks=acks, sent_us=sent_us)
        )


def _offset_of(send: Send) -> int | None:
    if isinstance(send.answer, ev.Txn):
        return next(offset for _, record, offset in send.answer.sends if record == send.records[0])
    return send.offset


def _within(send: Send, life: Life) -> Send:
    """Return the send as a life sees it. One that overlaps its creation or its deletion is indeterminate."""
    if life.has(send.sent) and (send.answer is None or life.has(send.answer)):
        return send
    return replace(send, answer=None, promise=None, offset=None, channel=None)


def _maybe_in_predecessor(sends: list[Send], predecessor: Life, life: Life) -> set[Send]:
    """Return the sends of a re-created topic that a broker with old metadata may have appended to the deleted one.

    Their offsets continue the old log. A producer that has written to the new log does not go back.
    """
    old = [_within(send, predecessor) for send in sends if predecessor.has(send.sent)]
    least = max((send.offset for send in old if send.offset is not None and send.acks == ACKS_ALL), default=-1)
    most = sum(predecessor.asked < send.sent.index < life.begin for send in sends)
    has_markers = any(send.is_transactional for send in sends)
    doubtful: set[Send] = set()
    arrived: set[int | None] = set()
    for send in sends:
        if not life.begin < send.sent.index < life.known_from or send.sent.process in arrived:
            continue
        if send.offset is not None and least < send.offset and (send.offset <= most or has_markers):
            doubtful.add(send)
        elif send.offset is not None:
            arrived.add(send.sent.process)
            continue
        most += 1
    return doubtful
