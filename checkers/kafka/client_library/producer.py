"""Compares the results of a producer's sends with the log.

Each call of `send` becomes a `Send`, and its result the promise. The checks of `guarantees` do the rest. They see none
of the library's retries, so whatever these have done to the log counts against the one call.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.client_library import rules
from fencepost.checkers.kafka.client_library.facts import PRODUCED, partitions_of
from fencepost.checkers.kafka.client_library.reports import Comparison, Identity, Reports
from fencepost.checkers.kafka.guarantees.damage import NO_BLAME, Damage
from fencepost.checkers.kafka.guarantees.duplicates import find_duplicates
from fencepost.checkers.kafka.guarantees.losses import find_losses
from fencepost.checkers.kafka.guarantees.order import find_reordered
from fencepost.checkers.kafka.guarantees.traffic import Batch, Log, Partition, Send
from fencepost.histories.durations import seconds
from fencepost.histories.plurals import count
from fencepost.histories.vocabulary import DriverSend, DriverSendResult


def as_the_caller_sees(reports: Reports, key: str, sends: dict[Identity, Send]) -> Partition:
    """Return a partition whose sends are the caller's, each with one record, and whose log has these records."""
    log = reports.partition(key).log
    if log is None:
        # Without a Produce request, no log is recorded.
        is_unwritten = not reports.partition(key).sends and sends
        log = Log((), next(iter(sends.values())).sent, "The log", is_whole=True) if is_unwritten else None
    if log is not None:
        batches = [
            Batch(stored.offset, ["of another send"] if send is None else send.records, send)
            for stored, identity in reports.committed(key)
            for send in [sends.get(identity)]
        ]
        log = replace(log, batches=batches)
    return Partition(key, sends=list(sends.values()), log=log, finals=[] if log is None else [log])


def compare_producer(reports: Reports) -> Comparison:
    """Check that each successful send is in the log, at its offset, once and in order."""
    result, partitions = Comparison(), list(_partitions(reports))
    logs = [(each, each.log) for each in partitions if each.log is not None]
    found: list[tuple[Rule, Damage | None]] = []
    for partition, log in logs:
        losses = find_losses(partition)
        result.gaps += [f"{partition.key}: {why}" for why in losses.unchecked]
        result.compared.update(dict.fromkeys((rules.LOST_SEND, rules.DUPLICATE_SEND), len(losses.compared)))
        result.compared[rules.SEND_ORDER] += len(losses.compared)
        result.compared[rules.SEND_OFFSET] += sum(send.offset is not None for send in losses.compared)
        found.append((rules.LOST_SEND, _lost(partition, [one.send for one in losses.lost])))
        found.append((rules.SEND_OFFSET, _misplaced(partition, log)))
        found.append((rules.SEND_ORDER, find_reordered(partition, log, reports.wire)))
        if strangers := sum(batch.send is None for batch in log.batches):
            result.gaps.append(f"{partition.key} has {count(strangers, 'record')} of no producer_send")
    found += [(rules.DUPLICATE_SEND, one) for one in find_duplicates(logs, reports.wire, False).damage]
    result.findings = [(rule, _with_requests(reports, damage)) for rule, damage in found if damage is not None]
    return result


def _partitions(reports: Reports) -> Iterator[Partition]:
    sends: list[dict[Identity, Send]] = [{} for _ in partitions_of(PRODUCED)]
    for call in reports.sends.values():
        begin, end = call.begin, call.end
        assert isinstance(begin, DriverSend)
        send = Send(begin, (begin.record,), begin.index, is_idempotent=True)
        if isinstance(end, DriverSendResult):
            send.answer = end
            if end.message is None:
                # A killed process may have a send on its way, but it has reported no success for that.
                send.promise, send.offset, send.channel = end, end.offset, begin.instance
        sends[begin.partition][begin.id, begin.content] = send
    for key, own in zip(partitions_of(PRODUCED), sends, strict=True):
        yield as_the_caller_sees(reports, key, own)


def _lost(partition: Partition, lost: Sequence[Send]) -> Damage | None:
    if not lost:
        return None
    first, log = lost[0], partition.log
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
    """A producer without idempotence may have written several copies, and may report any of them."""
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
    """Add the Produce requests of the sends that are involved."""
    involved = {damage.event.index, *damage.others}
    begins = [call.begin for call in reports.sends.values() if call.begin.index in involved]
    requests = [
        index
        for begin in begins
        if isinstance(begin, DriverSend)
        for index in reports.attempts(partitions_of(PRODUCED)[begin.partition], (begin.id, begin.content))
    ]
    return damage._replace(others=[*damage.others, *requests])
