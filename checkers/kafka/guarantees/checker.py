"""Checks Kafka's guarantees to clients: no acknowledged record is lost, written twice or reordered.

The same code serves simulated clients, real clusters and users' applications. A *reader* turns the events of one kind
of run into partitions, each with its sends (attempts to write), its reads and its final logs. At the end of the
history, other modules compare these, and return each finding as a `Damage`. `Guarantees` reports the findings, and
counts what was compared.

`ClientGuarantees` is for Fencepost's own clients, and checks their reads too. It also accounts for each acknowledged
record: that was read back, was lost, or could not be read for a named reason. Any other record is a gap.
"""

from collections.abc import Iterable, Sequence
from typing import ClassVar

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.gaps import GapKind
from fencepost.checkers.core.routing import Handler
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka import record_rules as rules
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource
from fencepost.checkers.kafka.final_reads import why_offline
from fencepost.checkers.kafka.guarantees import reads
from fencepost.checkers.kafka.guarantees.balance import account_for_records
from fencepost.checkers.kafka.guarantees.damage import Damage
from fencepost.checkers.kafka.guarantees.duplicates import find_duplicates
from fencepost.checkers.kafka.guarantees.losses import NOT_READ, Losses, Missing, explain_losses, find_losses
from fencepost.checkers.kafka.guarantees.order import find_reordered
from fencepost.checkers.kafka.guarantees.real import RealReader
from fencepost.checkers.kafka.guarantees.simulation import SimulationReader
from fencepost.checkers.kafka.guarantees.traffic import Log, Partition, PolledRecords, Reader, Send
from fencepost.checkers.policy.causes import ALLOWED, DELETED_TOPIC, LOST_WITH_LOG
from fencepost.checkers.state import exemptions
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.text import flags
from fencepost.histories.text.plurals import count
from fencepost.histories.vocabulary import ACKS_ALL


class Guarantees(BaseChecker):
    """Checks that no acknowledged record is lost, written twice or reordered.

    Checks at the end of the history. A subclass chooses the reader, and the names of the three rules.
    """

    lost_rule: ClassVar[Rule] = rules.ACKED
    duplicate_rule: ClassVar[Rule] = rules.DUPLICATE
    order_rule: ClassVar[Rule] = rules.ORDER

    def __init__(self, header: Header, state: SharedState, reader: Reader) -> None:
        super().__init__(header, state)
        self.reader = reader
        self.consumes = reader.consumes
        #: The records whose loss is reported, each with the name of the reason if the loss is expected.
        self.lost: dict[str, str | None] = {}

    def handler_for(self, event: Event) -> Handler | None:
        return self.reader.handler_for(event)

    def check_writes(self, partitions: Sequence[Partition]) -> dict[Partition, Losses]:
        """Report lost, duplicate and reordered records. Return what was compared, and what could not be."""
        losses = {partition: find_losses(partition) for partition in partitions}
        # A retry may go to another partition, so duplicates are looked for in all logs of a topic together. The key is
        # (topic, topic id, whether these are the partitions' main logs and not further reads at read_committed).
        topics: dict[tuple[object, ...], list[tuple[Partition, Log]]] = {}
        for partition in partitions:
            self._report_losses(partition, losses[partition])
            for log in _committed_logs(partition):
                self.compared(self.order_rule, self._own_records(batch.send for batch in log.batches))
                self.check_order(partition, log)
                topics.setdefault((partition.topic, partition.topic_id, log is partition.log), []).append(
                    (partition, log)
                )
        for logs in topics.values():
            topic = logs[0][0].topic
            self.compared(
                self.duplicate_rule, self._own_records(batch.send for _, log in logs for batch in log.batches)
            )
            duplicates = find_duplicates(logs, self.reader, self.counts_restarts(topic))
            for damage in duplicates.damage:
                self.found(self.duplicate_rule, damage)
            if duplicates.ambiguous:
                self.cannot_tell_duplicates(topic, duplicates.ambiguous)
        return losses

    def check_order(self, partition: Partition, log: Log) -> None:
        """Report the records that are behind one which their producer sent later."""
        self.found(self.order_rule, find_reordered(partition, log, self.reader))

    def _report_losses(self, partition: Partition, losses: Losses) -> None:
        checks = self.checks_of(self.lost_rule)
        violations = checks.violated
        tolerated = checks.tolerated.copy()
        self.compared(self.lost_rule, self._own_records(losses.compared))
        for damage in explain_losses(partition, losses.lost, self.reader):
            self.found(self.lost_rule, damage)
        # A loss that the policy has not seen is one that `--allow` accepts.
        reason = None if checks.violated > violations else next(iter(checks.tolerated - tolerated), ALLOWED.name)
        self.lost |= {missing.send.records[missing.place]: reason for missing in losses.lost}

    def _own_records(self, sends: Iterable[Send | None]) -> int:
        return sum(len(send.records) for send in sends if send is not None and self.is_own(send))

    def is_own(self, send: Send) -> bool:
        """Whether the send comes from the clients under test."""
        return True

    def counts_restarts(self, topic: str) -> bool:
        """Whether it is a duplicate if an instance writes a record to this topic again after its restart."""
        return True

    def cannot_tell_duplicates(self, topic: str, records: int) -> None:
        self.gap(
            f"{topic} repeats some records on purpose, so {count(records, 'copy')} after a restart "
            "or an indeterminate write may be meant or not; give each record an id, or use "
            f"{flags.allow('duplicates', topic)}"
        )

    def _decisive(self, damage: Damage) -> Event | None:
        """Return the last event of the finding's own partition, if an unrelated event revealed the finding; else None.

        This is needed because a broker's log is read only at the end of the run.
        """
        if damage.event.key == damage.key or self.header.application is not None:
            return None
        own = self.state.timeline.earlier(damage.event.index, ev.KeyedObservation, ev.KeyedOperation, key=damage.key)
        is_read = isinstance(damage.event, ev.Poll | ev.Txn)
        return None if is_read else next((event for event in own if event.index in damage.others), None)

    def found(self, rule: Rule, damage: Damage | None) -> None:
        """Report a finding, unless another log has shown the same."""
        message = "" if damage is None else f"{damage.what}. {damage.blame}"
        if damage is not None and self.is_new(message):
            self.report(
                rule,
                message,
                damage.event,
                damage.others,
                damage.node,
                damage.key,
                cause=damage.cause,
                records=damage.records,
                decisive=self._decisive(damage),
                details=damage.details,
                offsets=damage.offsets,
            )


def _committed_logs(partition: Partition) -> list[Log]:
    """Return the partition's log and its final reads at read_committed.

    Only a read at read_committed shows which records of transactions count.
    """
    if partition.log is None:
        return []
    return list(dict.fromkeys([partition.log, *(log for log in partition.finals if log.is_read_committed)]))


class ClientGuarantees(Guarantees):
    """Checks the guarantees for Fencepost's own clients, whose polls show the records that they got."""

    name = "client-guarantees"
    claim = ClaimKind.ACKNOWLEDGED_RECORDS
    rules = (
        rules.ACKED,
        rules.DUPLICATE,
        rules.ORDER,
        rules.REFUSED,
        rules.LINEARIZABLE,
        rules.POLL_SKIP,
        rules.POLL_ORDER,
    )
    targets = (HistorySource.SIMULATION, HistorySource.REAL_KAFKA)

    def __init__(self, header: Header, state: SharedState) -> None:
        self._is_real = header.is_real_kafka
        self._operations = (RealReader if self._is_real else SimulationReader)(header, state)
        super().__init__(header, state, self._operations)
        if not self._is_real:
            self.needs = frozenset({"log-append", "leader-start", "high-watermark", "metadata-applied"})

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return header.application is None

    def finish(self) -> Result:
        if not self.is_applicable:
            return super().finish()
        losses = self.check_writes(self.reader.finish())
        for partition, found in losses.items():
            # The simulation's reader leaves the reads of lost records out, so a weak write's loss hides no other.
            has_loss = any(self._is_real or missing.send.acks == ACKS_ALL for missing in found.lost)
            self._check_reads(partition, found.lost if has_loss else ())
        for _ in range(self._operations.lost_reads):
            self.skip(rules.LINEARIZABLE, LOST_WITH_LOG)
        self._note_unchecked(losses)
        unexplained = account_for_records(self._operations, self.lost, self.claim_of(rules.ACKED))
        if not self.has_gaps:  # An earlier gap says more about the same records.
            for key, records in unexplained.items():
                self._note_unexplained(key, records)
        return super().finish()

    def _note_unexplained(self, key: str, records: Sequence[str]) -> None:
        """Record a gap for acknowledged records that a final read lacks without a reason.

        Damage can explain the gap only if a new leader has lacked each of the records, or the log's start has passed
        it. Other rules report both.
        """
        start = max((read.log_start_offset or 0 for _, read in self._operations.finals if read.key == key), default=0)
        places = (self.state.ledger.written(key, record) for record in records)
        is_traced = all(any(log.loss_of(entry) or entry.offset < start for log, entry in written) for written in places)
        lacks = f"the final read of {key} lacks {count(len(records), 'acknowledged record')}, and nothing explains that"
        self.gap(lacks, GapKind.UNSETTLED, about=[key] if is_traced else ())

    def _check_reads(self, partition: Partition, lost: Sequence[Missing]) -> None:
        self.compared(rules.REFUSED, len(partition.reads))
        for damage in reads.find_refused(partition):
            self.found(rules.REFUSED, damage)
        lost_records = [missing.send.records[missing.place] for missing in lost]
        lacked = self._lacked_records(partition, lost_records)
        # A loss by design gives its reason to each contradiction that it causes, so no record needs to be left out.
        is_by_design = all(self.reader.why_replaced(partition, record).reason for record in lost_records)
        unchecked = [rules.POLL_SKIP, rules.POLL_ORDER, *([] if is_by_design else [rules.LINEARIZABLE])]
        is_untraced = lacked is None and self.is_exempt_in_advance(
            unchecked, exemptions.untraced_loss(partition.key, lost[0].send.sent), lost[0].log.event, partition.key
        )
        left_out = lacked or frozenset()
        if is_by_design or not is_untraced:
            self.compared(rules.LINEARIZABLE, len({record for read in partition.reads for record in read.records}))
            contradiction = reads.find_contradiction(partition, self.reader, () if is_by_design else left_out)
            if not (lost and contradiction and contradiction.cause.reason):  # NoAckedRecordLost has counted that loss
                self.found(rules.LINEARIZABLE, contradiction)
        if not is_untraced:
            # A poll that returned a lost record has read a log that no longer exists, so it is left out of the
            # comparison.
            self._check_polls(partition.key, [read for read in partition.reads if left_out.isdisjoint(read.records)])

    def _check_polls(self, key: str, polls: Sequence[PolledRecords]) -> None:
        self.compared(rules.POLL_SKIP, len(polls))
        self.compared(rules.POLL_ORDER, len(polls))
        for rule, damage in reads.find_poll_anomalies(key, polls):
            self.found(rule, damage)

    def _lacked_records(self, partition: Partition, lost: Sequence[str]) -> frozenset[str] | None:
        """Return the records that a loss may have taken. None if the history does not show how each was lost."""
        if not lost:
            return frozenset()
        records = {record for send in partition.sends for record in send.records}
        records |= {record for read in partition.reads for record in read.records}
        lacked = frozenset(record for record in records if self._may_be_lacked(partition.key, record))
        is_traced = all(self.state.ledger.written(partition.key, record) and record in lacked for record in lost)
        return lacked if is_traced else None

    def _may_be_lacked(self, key: str, record: str) -> bool:
        """Whether a new leader's log has lacked the record, or the history does not show where it was written."""
        places = self.state.ledger.written(key, record)
        starts = ((start, entry) for log, entry in places for start in log.starts)
        return not places or any(start.follows(entry) and not start.holds(entry) for start, entry in starts)

    def _note_unchecked(self, losses: dict[Partition, Losses]) -> None:
        unchecked: dict[tuple[str, bool], list[tuple[str, int]]] = {}
        for partition, found in losses.items():
            for why, number in found.unchecked.items():
                if why == NOT_READ and self._is_offline(partition):
                    continue  # `account_for_records` counts these records, with the reason.
                unchecked.setdefault((why, partition.is_deleted), []).append((partition.key, number))
        for (why, is_deleted), numbers in unchecked.items():
            words = f"{why}: {', '.join(f'{number:,} of {key}' for key, number in numbers)}"
            if is_deleted:
                self.skip(rules.ACKED, DELETED_TOPIC)
                self.notes.append(f"before their topic was deleted, {words}")
            else:
                self.gap(words, about=[key for key, _ in numbers])
        self.notes += self.reader.notes
        for gap in self.reader.gaps:
            self.gap(gap, about=self.reader.gap_keys.get(gap, ()))
        has_sent = any(not send.is_transactional for partition in losses for send in partition.sends)
        is_tested = any(
            found.compared or self._has_expired(partition) or (found.unchecked and self._is_offline(partition))
            for partition, found in losses.items()
        )
        if self._is_real and has_sent and not self.has_gaps and not is_tested:
            self.gap(
                "no record was acknowledged before a final read, so no loss could have been seen",
                about=[partition.key for partition in losses],
            )

    def _has_expired(self, partition: Partition) -> bool:
        """Whether records were deleted from its start, which OnlyExpiredPrefixDeleted has checked."""
        return self.header.is_tapped and any(log.deleted for log in partition.finals)

    def _is_offline(self, partition: Partition) -> bool:
        """Whether a fault keeps clients from reading it, and the replicas' logs show what has become of its records."""
        return not partition.is_deleted and why_offline(self.header, self.state, partition.key) is not None
