"""Checks a client library's producer: each send that succeeded is in the log, at its offset, once and in order.

The driver writes the topic `PRODUCED`. It prints each call of `send` (`DriverSend`) and its result (`DriverSendResult`,
whose `message` is the error, if any). `reports` has these lines, and also what the cluster saw (`reports.wire`): the
Produce requests and the final logs.

The general checks for lost, duplicate and reordered records compare a partition's `Send` objects with its log. Usually
a `Send` is one Produce request. Here each call becomes one, and each record of the log is matched with its call by its
`Identity`, the hashes of its key and value. So the checks do not see the library's retries. Example: one call leads to
two requests, and both are appended. That is one `Send` with two copies in the log, and so a duplicate.

A `Damage` is a finding, with its message and the events that show it.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.client_library import rules
from fencepost.checkers.kafka.client_library.facts import PRODUCED, partitions_of
from fencepost.checkers.kafka.client_library.reports import Identity, LibraryComparison, Reports
from fencepost.checkers.kafka.guarantees.damage import NO_BLAME, Damage
from fencepost.checkers.kafka.guarantees.duplicates import find_duplicates
from fencepost.checkers.kafka.guarantees.losses import find_losses
from fencepost.checkers.kafka.guarantees.order import find_reordered
from fencepost.checkers.kafka.guarantees.traffic import AppendedRecords, Log, Partition, Send
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.plurals import count
from fencepost.histories.vocabulary import DriverSend, DriverSendResult


def as_the_caller_sees(reports: Reports, key: str, sends: dict[Identity, Send]) -> Partition:
    """Return a partition as the library's caller sees it: one `Send` for each call of `send`, without the retries."""
    as_the_cluster_sees = reports.partition(key)
    log = as_the_cluster_sees.log
    if log is None and sends and not as_the_cluster_sees.sends:
        # No request has reached the partition, so no log is recorded. It is empty, and each successful send is lost.
        first_call = next(iter(sends.values())).sent
        log = Log(batches=(), event=first_call, source="The log", is_whole=True)
    if log is None:
        return Partition(key, sends=list(sends.values()))
    batches = []
    for stored, identity in reports.committed(key):
        send = sends.get(identity)
        batches.append(AppendedRecords(stored.offset, ["of another send"] if send is None else send.records, send))
    log = replace(log, batches=batches)
    # Losses are looked for in `finals`, the logs that must have every record whose send has succeeded.
    return Partition(key, sends=list(sends.values()), log=log, finals=[log])


def compare_producer(reports: Reports) -> LibraryComparison:
    """Check that each successful send is in the log, at its offset, once and in order."""
    result = LibraryComparison()
    logs = [(partition, partition.log) for partition in _partitions(reports) if partition.log is not None]
    findings: list[tuple[Rule, Damage | None]] = []
    for partition, log in logs:
        losses = find_losses(partition)
        result.gaps += [f"{partition.key}: {why}" for why in losses.unchecked]
        checked_sends = losses.compared
        for rule in (rules.LOST_SEND, rules.DUPLICATE_SEND, rules.SEND_ORDER):
            result.compared[rule] += len(checked_sends)
        result.compared[rules.SEND_OFFSET] += len([send for send in checked_sends if send.offset is not None])
        findings.append((rules.LOST_SEND, _lost(partition, [record.send for record in losses.lost])))
        findings.append((rules.SEND_OFFSET, _misplaced(partition, log)))
        findings.append((rules.SEND_ORDER, find_reordered(partition, log, reports.wire)))
        if without_call := [batch for batch in log.batches if batch.send is None]:
            result.gaps.append(f"{partition.key} has {count(len(without_call), 'record')} of no producer_send")
    duplicates = find_duplicates(logs, reports.wire, counts_restarts=False)
    findings += [(rules.DUPLICATE_SEND, damage) for damage in duplicates.damage]
    result.findings = [(rule, _with_requests(reports, damage)) for rule, damage in findings if damage is not None]
    return result


def _partitions(reports: Reports) -> Iterator[Partition]:
    """Yield each partition of the topic, with one `Send` for each call that the driver has printed."""
    sends: list[dict[Identity, Send]] = [{} for _ in partitions_of(PRODUCED)]
    for call in reports.sends.values():
        begin, end = call.begin, call.end
        assert isinstance(begin, DriverSend)
        send = Send(sent=begin, records=(begin.record,), number=begin.index, is_idempotent=True)
        if isinstance(end, DriverSendResult):
            send.answer = end
            if end.message is None:
                send.promise = end  # From this event on, the record must stay in the log.
                send.offset = end.offset
                # The sends of one channel must keep their order. Only successful ones get a channel, because the send
                # of a killed process may still be on its way when the next process writes.
                send.channel = begin.instance
        sends[begin.partition][begin.id, begin.content] = send
    for key, partition_sends in zip(partitions_of(PRODUCED), sends, strict=True):
        yield as_the_caller_sees(reports, key, partition_sends)


def _lost(partition: Partition, lost: Sequence[Send]) -> Damage | None:
    """Describe the sends that succeeded and are not in the log, if there are any."""
    if not lost:
        return None
    first = lost[0]
    log = partition.log
    assert first.promise is not None
    assert log is not None
    other = None if first.offset is None else log.batch_at(first.offset)
    where = "" if first.offset is None else f" with offset {first.offset}"
    instead = "" if other is None else f", where the log has record {other.records[0]}"
    return Damage(
        f"{partition.key} lacks {count(len(lost), 'record')} whose send had succeeded. The first is "
        f"{first.records[0]}, which succeeded at {seconds(first.promise.time_us)}{where}{instead}",
        NO_BLAME,
        first.promise,
        (*first.events, *(other.send.events if other and other.send else ())),
        partition.key,
    )


def _misplaced(partition: Partition, log: Log) -> Damage | None:
    """Describe the sends whose record is in the log, but not at the reported offset, if there are any.

    A producer without idempotence may have written several copies, and may report any of them.
    """
    wrong = [
        (batch.offset, send)
        for batch in log.batches
        if (send := batch.send) is not None
        and send.offset is not None
        and log.record_at(send.offset) != send.records[0]
    ]
    if not wrong:
        return None
    offset, send = wrong[0]
    assert send.promise is not None
    return Damage(
        f"{count(len(wrong), 'send')} to {partition.key} succeeded with a wrong offset. The first is that of "
        f"{send.records[0]}, which reported offset {send.offset}, but the record is at offset {offset}",
        NO_BLAME,
        send.promise,
        send.events,
        partition.key,
    )


def _with_requests(reports: Reports, damage: Damage) -> Damage:
    """Add the Produce requests of the calls involved to the finding's evidence. `others` has indexes of events."""
    involved = {damage.event.index, *damage.others}
    begins = [call.begin for call in reports.sends.values() if call.begin.index in involved]
    requests = [
        index
        for begin in begins
        if isinstance(begin, DriverSend)
        for index in reports.attempts(partitions_of(PRODUCED)[begin.partition], (begin.id, begin.content))
    ]
    return damage._replace(others=[*damage.others, *requests])
