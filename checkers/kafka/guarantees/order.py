"""Finds the records that are in a log behind one that their producer sent later.

A `Stored` is a record in the log, with its send and its place in that. The check walks the log, and keeps the
latest-sent record of each producer. A record that was first sent before that one is late.

*ProducerOrder.* A producer may have several batches in flight. If one is refused or its leader dies, no later batch may
be written before it. Example: client 1 sends "p1-4", "p1-5" and "p1-6" to orders-0 in three batches. In the end "p1-6"
is at offset 9 and "p1-4" at offset 11.

Only sends of one channel have an order. A record's place is that of its first send and of its first copy. A process
that takes over from another, for example after an error has ended that, has an order of its own.

*NoReorderedWrite.* If the application itself sends a failed record again, only a record with the same key must not
overtake it. For another key, or none, that is a note, or a violation with `--strict`. A retry counts as the
application's if it has a new timestamp, or follows an error that no library retries. Even with `--strict`, records
with different keys have no order if they come from different input partitions, or from HTTP requests that overlap.
That needs `--expect each`, where an output's id names its input.
"""

from collections.abc import Hashable, Iterable, Iterator, Sequence
from itertools import chain
from typing import NamedTuple

from fencepost.checkers.kafka.guarantees import retries
from fencepost.checkers.kafka.guarantees.damage import Blame, Damage, Party, described, references
from fencepost.checkers.kafka.guarantees.traffic import Log, Partition, Reader, Send, Stored
from fencepost.checkers.policy.causes import NO_CAUSE
from fencepost.histories.text.plurals import count


class _Placed(NamedTuple):
    """Records in the log from `stored` on, and the send that first had them."""

    stored: Stored
    first: Send
    size: int


def find_reordered(partition: Partition, log: Log, reader: Reader, within_keys: bool = False) -> Damage | None:
    """Return the records of a log that are out of order.

    A send's `channel` is its producer, or its connection if the producer has no id. Its `number` counts all sends.
    within_keys: the application's own retry must keep only the order of its key.
    """
    latest: dict[Hashable, _Placed] = {}
    late: list[tuple[_Placed, _Placed]] = []
    in_order: list[_Placed] = []
    for placed in _placed(partition, log, reader):
        first, kept = placed.first, placed.stored.send
        # The retry of a producer without an id shows that two connections are the same producer's.
        channels = [first.channel] if first.is_idempotent else [first.channel, kept.channel]
        ahead = max(
            (latest[channel] for channel in channels if channel in latest),
            key=lambda group: group.first.number,
            default=None,
        )
        if ahead is None or first.number >= ahead.first.number or _is_in_sequence(ahead.first, first):
            latest.update(dict.fromkeys(channels, placed))
        elif (
            wrong := _wrongly_ahead(placed, chain([ahead], _sent_after(first, channels, in_order)), reader, within_keys)
        ) is not None:
            late.append((placed, wrong))
            continue
        in_order.append(placed)
    return _damage(partition, log, late, reader) if late else None


def _sent_after(first: Send, channels: Sequence[Hashable], records: Iterable[_Placed]) -> Iterator[_Placed]:
    for record in records:
        if record.first.number > first.number and (
            record.first.channel in channels or record.stored.send.channel in channels
        ):
            yield record


def _wrongly_ahead(placed: _Placed, overtaking: Iterable[_Placed], reader: Reader, within_keys: bool) -> _Placed | None:
    """Return the first of the `overtaking` records that had to come after `placed` in the log, or None."""
    is_new = _is_made_again(placed.first, placed.stored)
    for overtaker in overtaking:
        offset, send, place = overtaker.stored
        records = (Stored(offset + step, send, place + step) for step in range(overtaker.size))
        for record in records:
            is_exempt = within_keys and is_new and reader.have_same_key(record, placed.stored) is False
            if not is_exempt and not reader.may_overtake(record, placed.stored, is_new):
                return overtaker._replace(stored=record)
    return None


def _is_made_again(first: Send, stored: Stored) -> bool:
    """Whether the application has repeated a record. A library keeps the timestamp, and gives up at a final error."""
    error = first.answer.error if first.answer and first.name is not None else None
    # A library may split a batch that is too large.
    is_final = error == "TOPIC_AUTHORIZATION_FAILED" or (error == "MESSAGE_TOO_LARGE" and len(first.records) == 1)
    return first is not stored.send and (is_final or stored.send.stamps[stored.place] not in first.stamps)


def _is_in_sequence(one: Send, other: Send) -> bool:
    """Whether `one` has a lower sequence number than `other`, with the same producer id and epoch.

    The producer then had `one` first, even if its first attempt never reached the cluster.
    """
    first, second = one.sequenced, other.sequenced
    if first is None or second is None:
        return False
    return (first.producer_id, first.epoch) == (second.producer_id, second.epoch) and first.sequence < second.sequence


def _placed(partition: Partition, log: Log, reader: Reader) -> Iterator[_Placed]:
    """Yield the first copies of the records that have an order. A batch that was sent only once is yielded whole."""
    sends = [send for send in partition.sends if send.channel is not None]
    resent: dict[str, int] = {}
    # A producer sends records again only after a send whose fate it does not know.
    if any(send.indeterminate_from is not None for send in sends):
        resent = retries.repeated(chain.from_iterable(send.records for send in sends))
    # A record's intent has its first send, and how often it was meant. If more than once, its timestamp must tell.
    contents = retries.by_content(sends, resent, counts_restarts=False)
    stamped = retries.by_timestamp(sends, {record for record in resent if contents[record].meant > 1})
    seen: set[Hashable] = set()
    for offset, records, send in log.batches:
        if send is None or send.channel is None or send in seen:
            continue
        seen.add(send)
        if resent.keys().isdisjoint(records):
            yield _Placed(Stored(offset, send, 0), send, len(records))
            continue
        for position, record in enumerate(records):
            intent = stamped.get((record, send.stamps[position])) or contents.get(record)
            if intent is None:
                yield _Placed(Stored(offset + position, send, position), send, 1)
            elif intent.meant == 1 and intent not in seen:
                seen.add(intent)
                first = intent.first if reader.is_same_process(intent.first, send) else send
                yield _Placed(Stored(offset + position, send, position), first, 1)


def _damage(partition: Partition, log: Log, late: list[tuple[_Placed, _Placed]], reader: Reader) -> Damage:
    """Describe the pairs of records that are late and those that overtook them."""
    overtaken, overtaking = late[0]
    stored = overtaken.stored
    first = overtaken.first
    ahead = overtaking.stored
    # Two causes can explain it: a loss in the transaction's logs, or a leader that lacked the producer's state.
    cause = reader.why_misplaced(partition, first) if first.is_transactional else NO_CAUSE
    if cause == NO_CAUSE and all(
        reader.why_unaware(partition, overtaker.stored, other.stored).reason for overtaker, other in late
    ):
        cause = reader.why_unaware(partition, stored, ahead)
    return Damage(
        f"{partition.key} has {count(sum(placed.size for placed, _ in late), 'record')} out of order. The "
        f"{first.producer} sent {described(stored.send, stored.place)} at offset {stored.offset} before "
        f"{described(ahead.send, ahead.place)} at offset {ahead.offset}",
        _blame(first, stored, bool(reader.have_same_key(stored, ahead))),
        log.event,
        (*first.events, *ahead.send.events, *stored.send.events),
        partition.key,
        cause=cause,
        records=references([(placed.stored.send, placed.stored.place) for placed, _ in late]),
    )


def _blame(first: Send, stored: Stored, has_same_key: bool) -> Blame:
    if first is stored.send:
        return Party.CLUSTER.blamed()
    if _is_made_again(first, stored):
        which = " with the same key" if has_same_key else ""
        return Party.APPLICATION.blamed(
            f"it sent a failed record again after a later one{which} had succeeded",
            f"After a failure, hold back the later records{which} until that one is acknowledged",
        )
    if first.is_idempotent:
        return Party.LIBRARY.blamed("the producer is idempotent, but it gave a failed batch a new sequence number")
    return Party.SETTING.blamed(
        "without idempotence, the producer retried a failed batch after a later one had succeeded",
        "Set enable.idempotence=true, or max.in.flight.requests.per.connection=1",
    )
