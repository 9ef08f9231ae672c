"""Checks the partitions of a real cluster, using only what clients wrote and read.

Examples of violations:

- NoAckedRecordLost: "p1-7" is acknowledged at offset 57 of orders-0, and the final read shows "p2-9" there.
- PartitionLogLinearizable: "p1-7" is acknowledged at offset 9. The write of "p2-4" begins later, and the final read has
  it at offset 8.
- int-poll-skip, int-nonmonotonic-poll: one poll skips a known record, or returns offsets out of order.
- duplicate: a record is at two offsets. Producers that are not idempotent send each record only once.
- RefusedRecordAbsent: "p1-7" fails with NOT_ENOUGH_REPLICAS, but the final read has it.

A missing record is lost if the final read goes past its offset, or shows a record that was sent after its
acknowledgement. Otherwise the verdict is UNKNOWN: a new leader's high watermark may lag, and retention or DeleteRecords
may have removed the start of the log. It is also UNKNOWN if a partition has gaps, or records that this run did not
send.

Records sent with acks=1 count only if the user configured the producers that way. A finding names the setting that
permits the loss, if there is one. Losses after an unclean election that an administrator requested are expected.

Topics that a client asked to delete are not checked. The order of a partition that has lost records is not checked.
Markers leave gaps in a partition that transactions write to; the rules of transactions check its order.
"""

from itertools import pairwise
from typing import Any

from fencepost.checkers.anomalies.logs import analyse
from fencepost.checkers.core.findings import Result
from fencepost.checkers.core.observations import ACKS_ALL, Epochs, Txn, records_read
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.black_box.settings import setting_that_permits_loss
from fencepost.checkers.kafka.checker import BaseChecker, Target
from fencepost.checkers.kafka.clients.log_operations import (
    Produce,
    acknowledged_offset,
    append_of,
    explain_failure,
    is_checked_elsewhere,
    poll_call,
    polls_in,
)
from fencepost.checkers.kafka.clients.logs import ANOMALIES, DUPLICATE, LINEARIZABLE
from fencepost.checkers.kafka.replication.committed_records import ACKED
from fencepost.checkers.linearizability.check import linearizable
from fencepost.checkers.linearizability.models import Log
from fencepost.checkers.linearizability.operation import Operation
from fencepost.checkers.policy import causes
from fencepost.checkers.policy.causes import Cause
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import FAIL, INVOKE, OK, Event

REFUSED = Rule(
    "RefusedRecordAbsent", "No consumer reads a record whose write definitely failed.",
    "Adya's G1a")

_ACKS = {"all": (-1,), "-1": (-1,), "1": (-1, 1), "0": (-1, 0)}
_LOG = Log()


class _Partition:
    """The operations on one partition. final: the last successful final read."""

    __slots__ = ("final", "produces", "reads", "transactional")

    def __init__(self) -> None:
        self.produces: dict[str, Produce] = {}
        #: (invocation, completion, [[offset, record], ...])
        self.reads: list[tuple[Event, Event, list[Any]]] = []
        self.final: tuple[Event, Event] | None = None
        #: The records that transactions sent.
        self.transactional: set[str] = set()


class ReadLogs(BaseChecker):
    """Collects writes and reads, and compares them at the end of the history."""

    name = "read-logs"
    rules = (ACKED, LINEARIZABLE, *ANOMALIES.values(), REFUSED)
    targets = (Target.REAL_KAFKA,)
    consumes = frozenset({"produce", "poll", "final-read", "txn", "delete-topic", "elect-leader", "leader-seen"})

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._durable_acks = _ACKS[(header.get("producer_properties") or {}).get("acks", "all")]
        self._open: dict[int, Event] = {}
        self._partitions: dict[str, _Partition] = {}
        #: The topics that may have been deleted; partition -> the request for an unclean election
        self._deleted: dict[str, None] = {}
        self._unclean: dict[str, Event] = {}
        #: partition -> the brokers' reports of its leader, one for each epoch
        self._leaders: dict[str, list[Event]] = {}
        self._last: Event | None = None
        #: How many acknowledged records were looked for in a final read.
        self._checked = 0
        #: reason why records could not be checked -> partition -> the number of these records
        self._unchecked: dict[str, dict[str, int]] = {}

    def feed(self, event: Event) -> None:
        self._last = event
        if event.f == "leader-seen":
            self._leaders.setdefault(event.key or "", []).append(event)
        elif event.process is None:
            return
        elif event.type == INVOKE:
            self._open[event.process] = event
            if event.f == "produce":
                self._partition(event.key).produces[event.value["records"][0]] = Produce(event)
        else:
            invocation = self._open.pop(event.process, None)
            if invocation is not None:
                self._complete(invocation, event)

    def _partition(self, key: str | None) -> _Partition:
        return self._partitions.setdefault(key or "", _Partition())

    def _complete(self, invocation: Event, event: Event) -> None:
        if event.f == "produce":
            self._partition(event.key).produces[invocation.value["records"][0]].completion = event
        elif event.f == "txn":
            for key, record, _ in Txn(event).sends:
                self._partition(key).transactional.add(record)
            for poll in polls_in(invocation, event):
                self._complete(*poll)
        elif event.f == "delete-topic" and event.type != FAIL:
            self._deleted[event.key or ""] = None
        elif event.f == "elect-leader" and event.type != FAIL and invocation.value.get("election_type") == "unclean":
            self._unclean[event.key or ""] = event
        elif event.type == OK and event.f in ("poll", "final-read"):
            for key, records in records_read(event).items():
                if event.f == "final-read":
                    self._partition(key).final = (invocation, event)
                self._partition(key).reads.append((invocation, event, list(records)))

    def finish(self) -> Result:
        """Check every partition. Acknowledged records that cannot be checked make the verdict UNKNOWN."""
        for invocation in self._open.values():
            if invocation.f == "delete-topic":
                self._deleted[invocation.key or ""] = None
        for key, partition in sorted(self._partitions.items()):
            if key.rpartition("-")[0] in self._deleted:
                continue
            required = {record: produce for record, produce in partition.produces.items() if self._is_required(produce)}
            self._check_origins(key, partition)
            if partition.final is None:
                self._cannot_check("acknowledged records were not read back in the end", key, len(required))
            elif not self._check_losses(key, required, *partition.final):
                self._check_log(key, partition, *partition.final)
        for why, counts in self._unchecked.items():
            self.gap(f"{why}: {', '.join(f'{number:,} of {key}' for key, number in counts.items())}")
        if not (self._checked or self.gaps) and any(partition.produces for partition in self._partitions.values()):
            self.gap("no record was acknowledged before a final read, so no loss could have been seen")
        return super().finish()

    def _cannot_check(self, why: str, key: str, records: int) -> None:
        if records:
            self._unchecked.setdefault(why, {})[key] = records

    def _check_origins(self, key: str, partition: _Partition) -> None:
        """Check that each record that was read was sent by this run, and was not refused."""
        first_read: dict[str, tuple[int, Event]] = {}
        for _, completion, records in partition.reads:
            for offset, record in records:
                first_read.setdefault(record, (offset, completion))
        foreign = 0
        for record, (offset, read) in first_read.items():
            produce = partition.produces.get(record)
            if produce is None:
                foreign += record not in partition.transactional
            elif (answer := produce.completion) is not None and answer.type == FAIL:
                self.report(
                    REFUSED, f"Record {record} was refused with {answer.error} at {seconds(answer.time_us)}, but at "
                    f"{seconds(read.time_us)} it was read at offset {offset} of {key}. It must not be in the log.",
                    read, (produce.invocation.index, answer.index), key=key)
        self._cannot_check("records were read that no client of this run sent there", key, foreign)

    # --- losses -----------------------------------------------------------------------------------------------------

    def _is_required(self, produce: Produce) -> bool:
        answer = produce.completion
        return answer is not None and answer.type == OK and produce.invocation.value["acks"] in self._durable_acks

    def _check_losses(self, key: str, required: dict[str, Produce], reading: Event, final: Event) -> bool:
        """Report the acknowledged records that the final read proves to be lost. Return whether there are any."""
        shown = dict(final.value["records"])
        present, end = set(shown.values()), max(shown, default=-1)
        begun = [produce.invocation.index for record, produce in self._partitions[key].produces.items()
                 if record in present]
        newest = max(begun, default=-1)
        gone, before, behind = [], 0, 0
        for record, produce in required.items():
            answer = produce.completion
            assert answer is not None
            offset = _offset(produce, record)
            if record not in present and answer.index > reading.index:
                continue
            self._checked += 1
            if record in present:
                continue
            if (offset or 0) < final.value["log_start_offset"]:
                before += 1
            elif (offset is not None and offset <= end) or answer.index < newest:
                gone.append((record, offset, answer))
            else:
                behind += 1
        self._cannot_check(
            "acknowledged records are missing below the log start offset (lost, or removed by retention or "
            "DeleteRecords)", key, before)
        if not gone:
            self._cannot_check("acknowledged records are missing beyond the end of the final read", key, behind)
        if gone:
            self._report(key, gone, shown, final)
        return bool(gone)

    def _report(
        self, key: str, gone: list[tuple[str, int | None, Event]], shown: dict[int, str], final: Event
    ) -> None:
        record, offset, answer = gone[0]
        acks = answer.value["acks"]
        more = f". {len(gone)} records of {key} are lost in all" if len(gone) > 1 else ""
        there = f"has {shown[offset]} at that offset" if offset in shown else "has no record at that offset"
        before, after = self._leaders_around(key, answer)
        since = "" if after is None else (
            f". Broker {after.node} became the leader in epoch {Epochs(after).leader_epoch}, first seen at "
            f"{seconds(after.time_us)}")
        words = (
            f"Record {record}, acknowledged with acks={'all' if acks < 0 else acks} at offset {offset} of {key} at "
            f"{seconds(answer.time_us)}, is lost. The final read {there}{more}{since}.")
        others = [event.index for event in (answer, before, after) if event is not None]
        self.report(ACKED, words, final, others, None if after is None else after.node, key,
                    cause=self._cause(key, acks))

    def _cause(self, key: str, acks: int) -> Cause:
        asked = self._unclean.get(key)
        if asked is not None:
            return Cause(causes.UNCLEAN_ELECTION, events=(asked.index,))
        return Cause(setting=setting_that_permits_loss(self.header, acks))

    def _leaders_around(self, key: str, answer: Event) -> tuple[Event | None, Event | None]:
        """Return the reports of the leader at the time of an acknowledgement, and of the next leader."""
        known = self._leaders.get(key, [])
        before = [event for event in known if event.index < answer.index]
        epoch = max((Epochs(event).leader_epoch for event in before), default=-1)
        after = [event for event in known if Epochs(event).leader_epoch > epoch]
        return (before[-1] if before else None), (after[0] if after else None)

    # --- order ------------------------------------------------------------------------------------------------------

    def _check_log(self, key: str, partition: _Partition, reading: Event, final: Event) -> None:
        """Check that one append-only log explains all operations from the log start offset on."""
        assert self._last is not None
        if partition.transactional:
            self._check_offsets(key, partition)
            self._check_polls(key, partition)
            return
        records, start = final.value["records"], final.value["log_start_offset"]
        offsets = [start - 1, *(offset for offset, _ in records)]
        jumps = sum(after != before + 1 for before, after in pairwise(offsets))
        self._cannot_check("records of a final read do not follow the offset before them", key, jumps)
        polled = {offset for _, completion, read in partition.reads if completion.index < reading.index
                  for offset, _ in read if offset > max(offsets)}
        self._cannot_check("records that were read before are missing beyond the end of the final read", key,
                           len(polled))
        if not jumps and all(record in partition.produces for _, record in records):
            self._check_order(key, partition, records, start, self._last)
        self._check_polls(key, partition)

    def _check_offsets(self, key: str, partition: _Partition) -> None:
        """Check that all reads agree on the record at each offset, and with the acknowledgements of plain records."""
        known: dict[int | None, tuple[str, Event]] = {
            _offset(produce, record): (record, produce.acknowledged)
            for record, produce in partition.produces.items() if produce.acknowledged is not None}
        for _, completion, records in partition.reads:
            for offset, record in records:
                other, shown = known.setdefault(offset, (record, completion))
                if other != record:
                    self._report_two_records(key, offset, (other, shown), (record, completion))
                    return

    def _report_two_records(self, key: str, offset: int, *seen: tuple[str, Event]) -> None:
        words = ", but ".join(f"{record} at {seconds(event.time_us)}" for record, event in seen)
        self.report(LINEARIZABLE, f"At offset {offset} of {key}, clients saw {words}", seen[-1][1],
                    (seen[0][1].index,), key=key, cause=self._cause(key, ACKS_ALL))

    def _check_order(self, key: str, partition: _Partition, records: list[Any], start: int, end: Event) -> None:
        # The model's log begins at offset 0, so placeholders stand for the records below the log start offset.
        shown: dict[Operation, list[int]] = {
            Operation(-2, -1, "append", f"(removed record {offset})", offset, None): []
            for offset in range(min(start, len(partition.produces)))}
        if len(shown) < start:
            self._cannot_check("more records lie below the log start offset than were sent", key, start)
            return
        stored = {(offset, record) for offset, record in records}
        for offset, record in records:
            produce = partition.produces[record]
            answer = produce.completion
            if answer is not None and (answer.type != OK or _offset(produce, record) is None):
                answer = None
            acked = offset if answer is None else acknowledged_offset(answer, record)
            events = [event.index for event in (produce.invocation, answer) if event is not None]
            until = produce.acknowledged if acked == offset else None
            shown[append_of(produce, record, offset, until or end)] = events
            if answer is not None and acked != offset and (acked, record) not in stored:
                self.report(
                    LINEARIZABLE, f"Record {record} was acknowledged at offset {acked} of {key} at "
                    f"{seconds(answer.time_us)}, but the final read has it at offset {offset}.", end, events, key=key)
        for invocation, completion, read in partition.reads:
            for offset, record in read if completion.f == "poll" else ():
                if start <= offset < start + len(records):
                    shown[Operation(invocation.time_us, completion.time_us, "read", offset, record,
                                    completion.process)] = [invocation.index, completion.index]
        operations = list(shown)
        analysis = linearizable(operations, _LOG)
        self._cannot_check("the order of records could not be decided", key, len(records) if analysis.undecided else 0)
        for _, counterexample in analysis.counterexamples:
            words, members = explain_failure(key, counterexample, operations, end.time_us)
            self.report(LINEARIZABLE, words, end, [
                index for member in members for index in shown.get(member, ())], key=key)

    def _check_polls(self, key: str, partition: _Partition) -> None:
        completions = {invocation.index: completion for invocation, completion, _ in partition.reads}
        calls = [poll_call(invocation, completion, {key: records}) for invocation, completion, records
                 in partition.reads if records]
        for anomaly in analyse(calls, final_polls=False).anomalies:
            rule = ANOMALIES.get(anomaly.kind)
            if rule is None or anomaly.allowed is not None:
                continue
            if is_checked_elsewhere(rule.name, completions[anomaly.operations[0]], self.header):
                continue
            if rule != DUPLICATE or str(anomaly.data.get("value")) in partition.produces:
                shown = [completions[index] for index in anomaly.operations]
                self.report(rule, anomaly.message, shown[-1], [event.index for event in shown], key=key)


def _offset(produce: Produce, record: str) -> int | None:
    """Return the offset at which the record was acknowledged, or None with acks=0."""
    answer = produce.completion
    assert answer is not None
    return None if answer.value.get("base_offset") is None else acknowledged_offset(answer, record)
