"""Reads the history of simulated clients. The cluster's own observations only resolve what clients cannot know.

They say which of two topics with one name got a record, whether a leader acknowledged an indeterminate write, and what
the newest leader's log has. They also supply the cause of a loss. A loss by design is listed once, by
`LeaderCompleteness`, so its records are neither promised nor read here. Neither are the offsets of a `Fork`, at which
the replicas may differ.

A record that the user's producers send with acks=0 or acks=1 is promised once a leader has written it. So is one
of a hand-written produce (`asked_acks` in the header), whose loss is expected. Any other record with acks=1 is promised
only if it has vanished although no new leader and no disk fault took it.
"""

from collections.abc import Iterable
from copy import copy
from itertools import groupby

from fencepost.checkers.core.claims import Count
from fencepost.checkers.core.observations import NEVER, is_read_committed
from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.guarantees.operations import Absence, OperationReader, batches_of, final_log
from fencepost.checkers.kafka.guarantees.traffic import Log, Partition, PolledRecords, Send
from fencepost.checkers.policy.causes import (
    DELETED_TOPIC,
    LOST_WITH_LOG,
    NO_CAUSE,
    NOT_YET_DUE,
    UNSEEN_BOUNCE,
    WEAK_ACKS,
    Cause,
)
from fencepost.checkers.state.metadata_view import identity
from fencepost.checkers.state.partition_ledger import PartitionLedger
from fencepost.checkers.state.replica_logs import LogEntry
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.plurals import count
from fencepost.histories.vocabulary import ACKS_ALL


class SimulationReader(OperationReader):
    """Collects the sends and reads in a simulated history.

    Needs the shared ledger to be settled, which the checker of committed records does at its end.
    A partition's *ledger* has what its replicas wrote, committed and lost; its `starts` are the logs of its leaders
    when they took over. A topic that is created again has the same `key`, such as orders-0, but a ledger with another
    `name`. A send is *promised* if its records must be in the final log.
    """

    _last: Event

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: The entry of each promised record, as far as a log had it.
        self._entries: dict[Send, LogEntry] = {}
        #: the index of a final read's invocation -> the lowest high watermark that a running leader had then
        self._readable: dict[int, int] = {}

    @handles(INVOKE)
    def _on_final_read(self, event: ev.FinalRead) -> None:
        ledger = self.state.ledger.named.get(event.key)
        leaders = () if ledger is None else ledger.leaders.values()
        self._readable[event.index] = min((leader.high_watermark for leader in leaders if leader.running), default=0)

    @handles()
    def _on_any(
        self,
        event: ev.Produce
        | ev.Poll
        | ev.FinalRead
        | ev.Txn
        | ev.QuietEnd
        | ev.LeaderStart
        | ev.ProduceAnswered
        | ev.MetadataApplied,
    ) -> None:
        self._last = event

    def finish(self) -> list[Partition]:
        ledgers = self.state.ledger.partitions
        sends = self._sends_by_ledger()
        partitions = {name: self._partition(ledger, sends[name]) for name, ledger in ledgers.items()}
        for key, reads in self.reads.items():
            self._place_reads(key, reads, partitions)
            if unsent := self.unsent(key):
                self.gaps.append(f"{count(len(unsent), 'record')} read from {key} that no client sent there")
        self._note_unacknowledged(partitions.values())
        return list(partitions.values())

    def _sends_by_ledger(self) -> dict[str, dict[str, Send]]:
        """Return each ledger's sends, by their first record. A send that may belong to several is copied for each."""
        ledgers = self.state.ledger.partitions
        sends: dict[str, dict[str, Send]] = {name: {} for name in ledgers}
        for key, listed in self.sends.items():
            of_key = [ledger for ledger in ledgers.values() if ledger.key == key]
            for send in listed:
                record = send.records[0]
                written_to = dict.fromkeys(ledger for ledger, _ in self.state.ledger.written(key, record))
                possible = written_to or of_key
                for ledger in possible:
                    sends[ledger.name][record] = send if len(written_to) == 1 else copy(send)
        return sends

    def _note_unacknowledged(self, partitions: Iterable[Partition]) -> None:
        logs = [partition.log for partition in partitions if partition.log is not None]
        stored = [batch.send for log in logs for batch in log.batches if batch.send is not None]
        resolved = len([send for send in stored if not (send.is_acknowledged and send.acks == ACKS_ALL)])
        if resolved:
            self.notes.append(
                f"the cluster's log has {count(resolved, 'record')} without an acks=all acknowledgement "
                "(indeterminate, acks=0 or acks=1); such records count as appended"
            )

    # --- sends and logs -----------------------------------------------------------------------------------------------

    def _partition(self, ledger: PartitionLedger, sends: dict[str, Send]) -> Partition:
        partition = Partition(ledger.key, ledger.topic_id, list(sends.values()))
        self._promise(ledger, partition, sends)
        if sends:
            forked = frozenset(offset for fork in ledger.forks for offset in fork.offsets)
            pairs = ((entry.offset, entry.record) for entry in ledger.committed if entry.offset not in forked)
            partition.log = Log(batches_of(pairs, sends, False), self._last, forked=forked)
        partition.finals = [
            final_log(invocation, read, sends)
            for invocation, read in self.finals
            if read.key == ledger.key and identity(ledger.key, read.topic_id or "") == ledger.name
        ]
        self.note_compacted(partition)
        partition.finals.append(self._leaders_log(ledger, sends))
        return partition

    def _promise(self, ledger: PartitionLedger, partition: Partition, sends: dict[str, Send]) -> None:
        """Mark each record that a leader has acknowledged as one that must survive.

        This includes acknowledgements to a coordinator, or to a client that never got the response.
        """
        answered = {send: send.offset for send in partition.sends if send.is_acknowledged}
        for acknowledged in ledger.acknowledged.values():
            entry, send = acknowledged.entry, sends.get(acknowledged.record)
            loss = None if entry is None else ledger.loss_of(entry)
            if loss is not None and loss.excused:
                continue
            if send is None:
                is_hidden = entry is not None and entry in self.state.transaction_logs.appended
                send = Send(acknowledged.event, (acknowledged.record,), is_hidden=is_hidden)
                partition.sends.append(send)
            elif send.promise is not None and send.offset == answered.get(send):
                continue
            send.promise, send.offset = acknowledged.event, acknowledged.offset
            if entry is not None:
                self._entries[send] = entry
        if ledger.topic_id not in self.state.metadata.removed:
            for send in answered:
                if send.acks != ACKS_ALL and send.acks in (*self.promised_acks, *self.header.asked_acks):
                    self._promise_weakly(ledger, send)
                if send.acks == 1 and send.promise is None and self._has_vanished(ledger, send):
                    send.promise = send.answer

    def _has_vanished(self, ledger: PartitionLedger, send: Send) -> bool:
        """Whether a record is in no replica's log, and nothing explains that.

        Either no leader ever wrote it, or it is gone without a change of leader, a disk fault or a topic deletion that
        could have removed it.
        """
        if self.state.is_deletion_requested(ledger.name):
            return False
        written = self.state.ledger.written(ledger.key, send.records[0])
        return not any(place.holders(entry) or _may_be_dropped(place, entry) for place, entry in written)

    def _promise_weakly(self, ledger: PartitionLedger, send: Send) -> None:
        written = self.state.ledger.written(ledger.key, send.records[0])
        if written and all(place is ledger and _is_intact(ledger, entry) for place, entry in written):
            _, last_copy = written[-1]
            self._entries[send] = last_copy
            send.promise, send.offset = send.answer, last_copy.offset

    def _leaders_log(self, ledger: PartitionLedger, sends: dict[str, Send]) -> Log:
        """Return the log of the newest leader. If a fault or a deletion has taken it, return it as it was before.

        The caller requires the log to have every record that was acknowledged before the event `Log.began`. There are
        two special cases. A topic that was removed without a request gets an empty log, so all its records count as
        lost. A partition that never had a leader gets `began=0`, so nothing is required of it.
        """
        removal = self.state.metadata.removed.get(ledger.topic_id)
        end = NEVER
        if removal is not None:
            created = self.state.metadata.created.get(ledger.topic_id, 0)
            request = self.state.ledger.requests.deletion(ledger.topic, ledger.topic_id, created, removal)
            if request is None:
                return Log(
                    (),
                    self._last,
                    f"No client had requested the deletion of the topic, but it was removed at "
                    f"{seconds(removal.time_us)}, so the cluster",
                    is_whole=True,
                    is_internal=True,
                )
            end = request.invoked
        start = max(
            (start for start in reversed(ledger.starts) if start.event.index < end),
            key=lambda start: start.epoch,
            default=None,
        )
        if start is None:
            return Log((), self._last, began=0)
        replica = ledger.replica(start.node)
        is_intact = (
            removal is None and not replica.deleted and all(fault.event < start.event.index for fault in replica.faults)
        )
        pairs = ((entry.offset, entry.record) for entry in (replica.entries if is_intact else start.entries))
        return Log(
            batches_of(pairs, sends, False),
            self._last,
            f"The log of broker {start.node}, the newest leader,",
            began=NEVER if is_intact else start.event.index,
            is_whole=True,
            is_internal=True,
            broker=start.node,
        )

    def why_absent(self, key: str, send: Send, read: Event | None) -> Absence | None:
        """Return why a final read lacks an acknowledged record, or None. `read` is that read's invocation."""
        written = self.state.ledger.written(key, send.records[0])
        for ledger, entry in reversed(written):
            # A later deletion of the topic does not undo a loss.
            if (loss := ledger.loss_of(entry)) is not None and loss.excused and loss.cause.reason != DELETED_TOPIC:
                return Absence(Count.EXPECTED_LOSSES, loss.cause.reason or LOST_WITH_LOG)
            if ledger.topic_id in self.state.metadata.removed or (loss is not None and loss.excused):
                return Absence(Count.NOT_READ, DELETED_TOPIC)
            if ledger.fork_at(entry.offset) is not None:
                return Absence(Count.EXPECTED_LOSSES, UNSEEN_BOUNCE)
            if read is not None and ledger.is_committed(entry) and entry.offset >= self._end_of(read):
                return Absence(Count.NOT_READ, NOT_YET_DUE)
            if read is not None and entry.offset < self._start_of(read) and self._has_expired(ledger, entry):
                return Absence(Count.EXPIRED)
        absence = super().why_absent(key, send, read)
        is_lost = any(ledger.loss_of(entry) is not None for ledger, entry in written)
        return Absence(Count.LOST) if absence is None and is_lost else absence

    def is_known_kept(self, key: str, send: Send) -> bool:
        written = self.state.ledger.written(key, send.records[0])
        return any(ledger.is_committed(entry) and _is_intact(ledger, entry) for ledger, entry in written)

    def _has_expired(self, ledger: PartitionLedger, entry: LogEntry) -> bool:
        """Whether the entry was deleted from the start of the log, and not lost.

        OnlyExpiredPrefixDeleted checks the deletion itself.
        """
        return ledger.expiry_of(entry.offset) is not None and ledger.loss_of(entry) is None

    def _start_of(self, invocation: Event) -> int:
        return next(read.log_start_offset or 0 for asked, read in self.finals if asked is invocation)

    def _end_of(self, invocation: Event) -> int:
        """Return the offset up to which a final read must have got: a new leader's high watermark may lag."""
        stable = [read.stable_offset for asked, read in self.finals if asked is invocation and is_read_committed(asked)]
        return min([self._readable[invocation.index], *(offset for offset in stable if offset is not None)])

    def why_lost(self, partition: Partition, send: Send) -> tuple[Cause, Event | None]:
        """Return the cause of a send's loss, and the start of the leader that lacked it, as far as they are known."""
        ledger = self.state.ledger.partitions[identity(partition.key, str(partition.topic_id))]
        entry = self._entries.get(send)
        loss = None if entry is None else ledger.loss_of(entry)
        if loss is not None:
            return loss.cause, loss.start.event
        start = next(
            (start for start in ledger.starts if entry and start.follows(entry) and not start.holds(entry)), None
        )
        cause = NO_CAUSE
        written = self.state.ledger.written(ledger.key, send.records[0])
        if send.acks == 0 or (send.acks == 1 and any(_may_be_dropped(*place) for place in written)):
            cause = Cause(setting=f"acks={send.acks}") if send.acks in self.promised_acks else Cause(WEAK_ACKS)
        return cause, None if start is None else start.event

    # --- reads --------------------------------------------------------------------------------------------------------

    def _place_reads(self, key: str, reads: list[PolledRecords], partitions: dict[str, Partition]) -> None:
        """Add each read to the partition that it came from. A recreated topic has several with the same key.

        Records whose loss is already known are left out. The read is split in two there, because the hole would
        otherwise look as if the consumer had skipped them.
        """
        pairs = dict.fromkeys(pair for read in reads for pair in zip(read.offsets, read.records, strict=True))
        places = {pair: self._find(key, *pair) for pair in pairs}
        known = {(ledger.name, offset) for (offset, _), ledger in places.items() if ledger is not None}
        for read in reads:
            for ledger, part in groupby(zip(read.offsets, read.records, strict=True), places.get):
                if ledger is not None:
                    offsets, records = zip(*part, strict=True)
                    placed = read._replace(offsets=offsets, records=records)
                    partitions[ledger.name].reads.extend(self.around_compacted(ledger.name, placed, known))
        self.lost_reads += sum(ledger is None for ledger in places.values())

    def _find(self, key: str, offset: int, record: str) -> PartitionLedger | None:
        """Return the ledger of the partition that has had this record at this offset, or None.

        Prefer the partition in which the record is committed, then one in which no copy of it is lost.
        A retry may have written the record at this offset in several epochs, or in a recreated topic.
        """
        places: dict[PartitionLedger, list[LogEntry]] = {}
        for ledger, entry in self.state.ledger.written(key, record):
            if entry.offset == offset and not ledger.fork_at(offset):
                if ledger.is_committed(entry):
                    return ledger
                places.setdefault(ledger, []).append(entry)
        return next((ledger for ledger, entries in places.items() if all(map(ledger.is_required, entries))), None)


def _may_be_dropped(ledger: PartitionLedger, entry: LogEntry) -> bool:
    """Whether a later leader began without an unreplicated entry, or its own leader has lost it or its whole log."""
    logs = [ledger.replica(start.node) for start in ledger.starts if start.epoch == entry.epoch]
    is_taken = any(not log.hosted or any(fault.lost(entry) for fault in log.faults) for log in logs)
    return is_taken or ledger.is_abandoned(entry) or ledger.fork_at(entry.offset) is not None


def _is_intact(ledger: PartitionLedger, entry: LogEntry) -> bool:
    return ledger.is_required(entry) and ledger.fork_at(entry.offset) is None
