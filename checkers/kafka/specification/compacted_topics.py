"""Checks that compaction keeps the last value of each record key, as a reader of the whole partition sees it.

*LastValueOfKeyRead.* Example: `a=p0-1` and then a tombstone of `a` are acknowledged. The final read has the value and
lacks the tombstone, so the deleted key has returned (KAFKA-21410).

*LastValueOfKeyRead.* A key is not checked if retention has deleted its last record, or if a compaction or a new leader
overlaps the read. An indeterminate record that reached the log may replace the last acknowledged one. Hand-written keys
that meet no final read or no compaction make the run UNKNOWN. A seed's keys do not.

*TombstoneRetained.* The time counts from when the tombstone was sent, with the lowest delete.retention.ms that the
topic has had.
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.observations import is_read_committed
from fencepost.checkers.core.rule import INTACT_RECORDS, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource
from fencepost.checkers.kafka.specification.settings import settings_of
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.checkers.state.client_calls import ClientCall
from fencepost.checkers.state.group_losses import loss_at
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import INVOKE, Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of
from fencepost.histories.record_keys import is_tombstone, record_key
from fencepost.histories.text.durations import seconds

LAST_VALUE = Rule(
    "LastValueOfKeyRead",
    "A read of a whole partition ends with the last committed value of each key, or without a deleted key.",
    "manual",
    assumes=INTACT_RECORDS,
    layer=Layer.CLIENTS,
    refutes=(ClaimKind.ACKNOWLEDGED_RECORDS,),
)
TOMBSTONE = Rule(
    "TombstoneRetained",
    "The last tombstone of a key can be read for delete.retention.ms.",
    "manual",
    assumes=INTACT_RECORDS,
    layer=Layer.CLIENTS,
    refutes=(ClaimKind.ACKNOWLEDGED_RECORDS,),
)

_RETENTION_SETTINGS = ("delete.retention.ms", "log.cleaner.delete.retention.ms")
_DEFAULT_RETENTION_MS = 86_400_000


class _Version(NamedTuple):
    """A record of one key in the committed log, which is not known to be aborted.

    promise: the event that acknowledged the record with acks=all, or committed its transaction; None if there is none.
    """

    offset: int
    record: str
    sent: Event
    promise: Event | None


class CompactedTopics(BaseChecker):
    """Compares each final read with the acknowledged records. The replicas' logs only give their order."""

    name = "compacted-topics"
    claim = ClaimKind.ACKNOWLEDGED_RECORDS
    rules = (LAST_VALUE, TOMBSTONE)
    targets = (HistorySource.SIMULATION, HistorySource.REAL_KAFKA)
    consumes = frozenset({ev.FinalRead.F})

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return header.has_record_keys

    def feed(self, event: Event) -> None:
        """Do nothing: the reads are checked at the end."""

    def finish(self) -> Result:
        checked: set[str] = set()
        for read in self.state.calls.of(ev.FinalRead):
            key = read.asked.key
            if read.is_ok and self.state.lives.of(topic_of(key))[-1].has(read.asked):
                checked.update(key for versions in self._versions(key) if self._check(read, versions))
        if self.header.asked_operations:  # a seed's keys are no promise that compaction is tested
            self._require_tested(checked)
        return super().finish()

    def _require_tested(self, checked: set[str]) -> None:
        """Leave the claim open if the written keys met no read, or no compaction, in these partitions."""
        if not checked:
            self.gap("no final-read covers an acknowledged record with a key, so the keys were not tested")
        writes = self.state.calls.of(ev.Produce)
        deletions = [write for write in writes if any(map(is_tombstone, write.asked.records))]
        if checked and deletions and not any(write.is_ok and write.asked.key in checked for write in deletions):
            self.gap("no final-read covers an acknowledged tombstone, so no deletion was tested")
        for key in sorted(checked):
            if self._is_compacted(key) and not self.state.timeline.all(ev.LogCompacted, key=key):
                advice = "lower segment.ms and log.cleaner.backoff.ms, or write a key more often"
                self.gap(f"no replica of {key} removed a record, so compaction was not tested; {advice}", about=[key])

    def _writes(self, partition: str) -> Iterator[tuple[str, Event, Event | None]]:
        """Yield each record that may be committed, with its invocation and its promise."""
        for produce in self.state.calls.of(ev.Produce):
            if produce.asked.key == partition and not produce.has_failed:
                promise = produce.answer if produce.is_ok and produce.asked.acks == ev.ACKS_ALL else None
                yield from ((record, produce.asked, promise) for record in produce.asked.records)
        for txn in self.state.calls.of(ev.Txn):
            if txn.answer.type != INVOKE and not txn.has_failed:
                commit = txn.answer if txn.is_ok else None
                yield from ((record, txn.asked, commit) for key, record, _ in txn.answer.sends if key == partition)

    def _versions(self, partition: str) -> list[list[_Version]]:
        """Return the versions of each key, the oldest first."""
        writes = {record: (sent, promise) for record, sent, promise in self._writes(partition)}
        ledger = self.state.ledger.named.get(partition)
        if ledger is None:
            return []
        by_key: dict[str, list[_Version]] = defaultdict(list)
        for entry in ledger.committed:
            if (key := record_key(entry.record)) is not None and entry.record in writes:
                by_key[key].append(_Version(entry.offset, entry.record, *writes[entry.record]))
        return list(by_key.values())

    def _check(self, read: ClientCall[ev.FinalRead], versions: Sequence[_Version]) -> bool:
        """Check one key. Return whether the read covers its last acknowledged version."""
        promised = [version for version in versions if version.promise is not None and version.promise < read.asked]
        answer = read.answer
        end = answer.stable_offset or max((offset + 1 for offset, _ in answer.records), default=0)
        if not promised or not (answer.log_start_offset or 0) <= (last := promised[-1]).offset < end:
            return False
        returned = {(offset, record) for offset, record in answer.records}
        kept = [version for version in versions if (version.offset, version.record) in returned]
        if kept and kept[-1].offset >= last.offset:
            self.compared(LAST_VALUE)
            self.compared(TOMBSTONE, int(is_tombstone(last.record)))
        elif self._has_changed_during(read):
            self.skip(LAST_VALUE, NOT_OBSERVED)
            return False
        else:
            self._check_missing(read, last, [version for version in versions if version.offset >= last.offset], kept)
        return True

    def _check_missing(
        self, read: ClientCall[ev.FinalRead], last: _Version, missing: Sequence[_Version], kept: Sequence[_Version]
    ) -> None:
        """Check a read that lacks a key's last acknowledged version and all later ones.

        Only a tombstone that is older than delete.retention.ms explains that.
        """
        tombstones = [version for version in missing if is_tombstone(version.record)]
        # At read_uncommitted, the record of an indeterminate transaction may be an aborted one.
        visible = [version for version in kept if version.promise is not None or is_read_committed(read.asked)]
        self.compared(LAST_VALUE)
        if visible and not is_tombstone(visible[-1].record):
            self._report(LAST_VALUE, read, last, f"and ends that key with {visible[-1].record}")
        elif not tombstones or not self._is_compacted(read.asked.key):
            self._report(LAST_VALUE, read, last, "and has no later record of that key")
        else:
            self.compared(TOMBSTONE)
            retention_us = self._retention_us(read.asked.key)
            age_us = read.answer.time_us - min(version.sent.time_us for version in tombstones)
            if age_us + self.state.disturbances.clock_error_us < retention_us:
                why = f"although its tombstone is {seconds(age_us)} old, and must stay for {seconds(retention_us)}"
                self._report(TOMBSTONE, read, last, why)

    def _report(self, rule: Rule, read: ClientCall[ev.FinalRead], last: _Version, why: str) -> None:
        assert last.promise is not None
        key = read.asked.key
        if self.is_new(rule, key, last.record):
            message = (
                f"At {seconds(last.promise.time_us)} {last.record} was acknowledged, and got offset {last.offset} of "
                f"{key}. The final read of {seconds(read.answer.time_us)} lacks it, {why}."
            )
            cause = loss_at(self.state, key, last.offset)
            self.report(rule, message, read.answer, (last.sent.index, last.promise.index), key=key, cause=cause)

    def _has_changed_during(self, read: ClientCall[ev.FinalRead]) -> bool:
        changes = self.state.timeline.all(ev.LogCompacted, ev.LeaderStart, key=read.asked.key)
        return any(read.asked < change < read.answer for change in changes)

    def _settings(self, partition: str) -> list[tuple[str, str]]:
        return list(settings_of(self.header, self.state.calls, topic_of(partition)))

    def _is_compacted(self, partition: str) -> bool:
        return any(name.endswith("cleanup.policy") and "compact" in value for name, value in self._settings(partition))

    def _retention_us(self, partition: str) -> int:
        texts = (value for name, value in self._settings(partition) if name in _RETENTION_SETTINGS)
        return (
            min(
                (int(text) if text.isdecimal() else _DEFAULT_RETENTION_MS for text in texts),
                default=_DEFAULT_RETENTION_MS,
            )
            * 1_000
        )
