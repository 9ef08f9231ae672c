"""Checks that the acknowledgements and the reads of a partition fit its log.

A partition has its final `log`, its `reads` (polls and final reads), and its `sends`. A send has the events `sent` and
`answer`, and as its `promise` the acknowledgement from which its records must stay. Each function returns findings
(`Damage`). `reader.why_replaced` gives their cause, whose `reason` is set if Kafka allows it, as after a requested
unclean election.

*PartitionLogLinearizable.* A record must be at the offset that its acks=all acknowledgement or a read gave. It must
come after every record that was acknowledged or read before it was sent. Example: "p1-7" is acknowledged at offset 9.
"p2-4" is sent afterwards and is acknowledged at offset 8. The offsets fix the only possible order, so no search is
needed.

*int-poll-skip.* Example: a poll returns offsets 3 and 5 of orders-0, but "p1-2" is at offset 4.

*int-poll-skip*, *int-nonmonotonic-poll.* Separate polls are not compared, because the group may rebalance between them.

*RefusedRecordAbsent.* Example: "p1-7" fails with NOT_ENOUGH_REPLICAS, but the final read has it.
"""

from collections.abc import Container, Iterator, Sequence
from itertools import pairwise
from typing import NamedTuple

from fencepost.checkers.anomalies.logs import analyse
from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.guarantees.damage import Damage, Party
from fencepost.checkers.kafka.guarantees.traffic import Partition, PolledRecords, Reader, Send
from fencepost.checkers.kafka.record_rules import POLL_ORDER, POLL_SKIP
from fencepost.histories.event import FAIL, OK, Event
from fencepost.histories.pairing import Call
from fencepost.histories.text.durations import seconds
from fencepost.histories.vocabulary import ACKS_ALL

_ANOMALIES = {rule.name: rule for rule in (POLL_SKIP, POLL_ORDER)}


class _Seen(NamedTuple):
    """An event that shows a record at an offset.

    how: "acknowledged" or "read".
    """

    offset: int
    record: str
    event: Event
    how: str

    def __str__(self) -> str:
        return f"{self.record!r} was {self.how} at offset {self.offset} at {seconds(self.event.time_us)}"


def find_contradiction(partition: Partition, reader: Reader, left_out: Container[str] = ()) -> Damage | None:
    """Return the first acknowledgement or read that no append-only log explains; one with a known reason last.

    left_out: the records that are not checked.
    """
    explained = None
    for damage in _contradictions(partition, reader, left_out):
        if damage.cause.reason is None:
            return damage
        explained = explained or damage
    return explained


def _contradictions(partition: Partition, reader: Reader, left_out: Container[str]) -> Iterator[Damage]:
    """Yield the records that were seen at a wrong offset, and then those whose order contradicts real time."""
    batches = () if partition.log is None else partition.log.batches
    stored = {batch.offset + position: record for batch in batches for position, record in enumerate(batch.records)}
    kept = set(stored.values())
    # A retry can leave a second copy of a record at an offset that the log leaves out.
    taken = {*stored, *(() if partition.log is None else partition.log.forked)}
    earliest = dict[int, _Seen]()
    for seen in (seen for seen in _sightings(partition, kept) if seen.record not in left_out):
        first = earliest.setdefault(seen.offset, seen)
        is_moved = seen.how == "acknowledged" and seen.offset not in taken and seen.record in kept
        if partition.log is not None and (is_moved or stored.get(seen.offset, seen.record) != seen.record):
            words = f"{seen}, but the log has {'it elsewhere' if is_moved else f'{stored[seen.offset]!r} there'}"
            yield _contradiction(partition, words, partition.log.event, seen.event)._replace(
                cause=reader.why_replaced(partition, seen.record)
            )
        elif first.record != seen.record:
            yield _contradiction(partition, f"{first}, but {seen}", seen.event, first.event)._replace(
                cause=reader.why_replaced(partition, first.record, seen.record)
            )
        if seen.event.time_us < first.event.time_us:
            earliest[seen.offset] = seen
    # Of the sends up to the current offset, the one that was sent last.
    late: Send | None = None
    late_offset = -1
    for offset, _, send in batches:
        is_checked = send is not None and send.records[0] not in left_out
        if send is not None and is_checked and (late is None or send.sent.time_us > late.sent.time_us):
            late, late_offset = send, offset
        if late is not None and offset in earliest and earliest[offset].event.time_us < late.sent.time_us:
            yield _contradiction(
                partition,
                f"{earliest[offset]}, but {late.records[0]!r} at offset {late_offset} was sent only at "
                f"{seconds(late.sent.time_us)}",
                late.answer or late.sent,
                late.sent,
                earliest[offset].event,
            )._replace(cause=reader.why_replaced(partition, earliest[offset].record))


def _sightings(partition: Partition, kept: set[str]) -> Iterator[_Seen]:
    """Yield what acknowledgements and reads say about each offset. `kept` has the records of the final log.

    A write with acks=1 may be lost, but if its only copy is in the log, it is where it was acknowledged.
    """
    for send in partition.sends:
        if send.acks == ACKS_ALL:
            event = send.promise
        elif send.has_hidden_retries:  # without idempotence, the copy in the log may be from another attempt
            event = None
        else:
            event = send.answer
        if send.offset is not None:
            for offset, record in enumerate(send.records, send.offset):
                if event is not None and (send.acks == ACKS_ALL or record in kept):
                    yield _Seen(offset, record, event, "acknowledged")
    known: set[tuple[int, str]] = set()
    for read in partition.reads:
        for pair in zip(read.offsets, read.records, strict=True):
            if pair not in known:
                known.add(pair)
                yield _Seen(*pair, read.answer, "read")


def _contradiction(partition: Partition, words: str, event: Event, *others: Event) -> Damage:
    return Damage(
        f"The operations on {partition.key} do not fit one append-only log: {words}",
        Party.CLUSTER.blamed(),
        event,
        [other.index for other in others],
        partition.key,
    )


def find_refused(partition: Partition) -> Iterator[Damage]:
    """Yield the records that were read although their write had definitely failed."""
    refused = {
        record: send
        for send in partition.sends
        for record in send.records
        if send.answer is not None and send.answer.type == FAIL and not send.is_transactional
    }
    if not refused:
        return
    for read in partition.reads:
        for offset, record in zip(read.offsets, read.records, strict=True):
            if (send := refused.pop(record, None)) is not None and send.answer is not None:
                yield Damage(
                    f"Record {record} was refused with {send.answer.error} at {seconds(send.answer.time_us)}, but at "
                    f"{seconds(read.answer.time_us)} it was read at offset {offset} of {partition.key}",
                    Party.CLUSTER.blamed(),
                    read.answer,
                    send.events,
                    partition.key,
                )


def find_poll_anomalies(key: str, polls: Sequence[PolledRecords]) -> Iterator[tuple[Rule, Damage]]:
    """Yield the polls of a partition that skip a record or go back, as Jepsen's analysis of Kafka finds them."""
    if all(after == before + 1 for read in polls for before, after in pairwise(read.offsets)):
        return
    calls = [_call(key, number, read) for number, read in enumerate(polls)]
    for anomaly in analyse(calls, final_polls=False).anomalies:
        rule = _ANOMALIES.get(anomaly.kind)
        reads = [polls[number] for number in anomaly.operations]
        if rule is not None and anomaly.allowed is None and not (rule is POLL_SKIP and reads[0].may_skip):
            yield (
                rule,
                Damage(
                    anomaly.message.removesuffix("."),
                    Party.CLUSTER.blamed(),
                    reads[-1].answer,
                    [read.answer.index for read in reads],
                    key,
                ),
            )


def _call(key: str, number: int, read: PolledRecords) -> Call:
    value = [["poll", {key: [list(pair) for pair in zip(read.offsets, read.records, strict=True)]}]]
    return Call(
        call=read.asked.time_us,
        ret=read.answer.time_us,
        type=OK,
        process=read.answer.process,
        f="poll",
        key=None,
        argument=value,
        result=value,
        error=None,
        extra_invoke={},
        extra_ok={},
        index=number,
        line=0,
        completion_index=number,
    )
