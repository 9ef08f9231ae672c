"""Finds the records that a topic has more often than the application wrote them.

*duplicate.* Example: broker 1 appends "p1-7" at offset 9 of orders-0 and the connection breaks. The retry is appended
at offset 10. A retry may also go to another partition, so all partitions of a topic are compared together.

*duplicate.* For Fencepost's own clients without idempotence, Kafka documents this as at-least-once delivery. It is
tolerated as `duplicate-without-idempotence`, and is a violation with `--strict`. Only committed copies count.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import chain
from typing import NamedTuple

from fencepost.checkers.kafka.guarantees import retries
from fencepost.checkers.kafka.guarantees.damage import Damage, Party, references
from fencepost.checkers.kafka.guarantees.traffic import Log, Partition, Reader, Send, Stored
from fencepost.checkers.policy import causes
from fencepost.checkers.policy.causes import NO_CAUSE, Cause
from fencepost.histories.plurals import count

#: A record in a log, with its partition.
_Copy = tuple[Partition, Stored]


class Duplicates(NamedTuple):
    """The records that the logs of one topic have more often than they were meant.

    damage: one finding for each cause.
    ambiguous: the number of copies that may be meant, or may be retries.
    """

    damage: list[Damage]
    ambiguous: int = 0


class _Surplus(NamedTuple):
    """One content that is there `number` times too often, and two of its copies."""

    number: int
    one: _Copy
    other: _Copy


def find_duplicates(logs: Sequence[tuple[Partition, Log]], reader: Reader, counts_restarts: bool) -> Duplicates:
    """Check the logs of one topic.

    counts_restarts: a restarted instance must not write its records again.
    """
    stored = retries.repeated(
        chain.from_iterable(batch.records for _, log in logs for batch in log.batches if batch.send is not None)
    )
    if not stored:
        return Duplicates([])
    sends = sorted((send for partition, _ in logs for send in partition.sends), key=lambda send: send.number)
    if all(send.indeterminate_from is None and not send.life for send in sends) and _has_each_once(logs):
        return Duplicates([])
    intents = retries.by_content(sends, stored, counts_restarts)
    surplus = {record: number - intents[record].meant for record, number in stored.items()}
    on_purpose = {record: 0 for record, number in surplus.items() if number > 0 and intents[record].meant > 1}
    ambiguous = sum(surplus[record] for record in on_purpose)
    pairs = {record: intents[record].repeats for record in surplus}
    stamped = retries.by_timestamp(sends, on_purpose)
    surplus |= {record: stored[record] for record in on_purpose}
    pairs |= {record: [] for record in on_purpose}
    for (record, _), intent in stamped.items():
        surplus[record] -= intent.meant
        pairs[record] += intent.repeats
    wrong = {record: number for record, number in surplus.items() if number > 0}
    found = [
        _Surplus(wrong[record], *_two_copies(copies, pairs[record])) for record, copies in _copies(logs, wrong).items()
    ]
    return Duplicates(list(_explain(found, reader)), ambiguous - sum(wrong.get(record, 0) for record in on_purpose))


def _has_each_once(logs: Sequence[tuple[Partition, Log]]) -> bool:
    """Whether no send is in the logs twice."""
    sends = Counter(batch.send for _, log in logs for batch in log.batches if batch.send is not None)
    return sends.total() == len(sends)


def _copies(logs: Sequence[tuple[Partition, Log]], wanted: dict[str, int]) -> dict[str, list[_Copy]]:
    found: dict[str, list[_Copy]] = {}
    if wanted:
        for partition, log in logs:
            for offset, records, send in log.batches:
                for place, record in enumerate(records):
                    if record in wanted and send is not None:
                        found.setdefault(record, []).append((partition, Stored(offset + place, send, place)))
    return found


def _two_copies(copies: Sequence[_Copy], repeats: Sequence[tuple[Send, Send]]) -> tuple[_Copy, _Copy]:
    """Return the copies of a send and of its repetition; if the log lacks such a pair, the first two."""
    by_send = {copy[1].send: copy for copy in reversed(copies)}
    for earlier, later in repeats:
        if earlier in by_send and later in by_send:
            return by_send[earlier], by_send[later]
    first, second, *_ = sorted(copies, key=lambda copy: copy[1].send.number)
    return first, second


def _explain(found: Sequence[_Surplus], reader: Reader) -> Iterator[Damage]:
    groups: dict[tuple[Party, Cause], list[_Surplus]] = {}
    for each in found:
        send = each.one[1].send
        cause = (
            Cause(causes.RETRY_DUPLICATE)
            if send.has_hidden_retries
            else (reader.why_misplaced(each.one[0], send) if send.is_transactional else NO_CAUSE)
        )
        if cause == NO_CAUSE:
            cause = reader.why_unaware(each.one[0], each.one[1], each.other[1])
        groups.setdefault((_blame(each)[0], cause), []).append(each)
    for (_, cause), group in groups.items():
        (partition, one), (other_partition, other) = group[0].one, group[0].other
        party, *words = _blame(group[0])
        assert partition.log is not None
        where = (
            f"offsets {one.offset} and {other.offset} of {partition.key}"
            if partition is other_partition
            else f"offset {one.offset} of {partition.key} and offset {other.offset} of {other_partition.key}"
        )
        yield Damage(
            f"{partition.topic} has {count(sum(each.number for each in group), 'record')} twice. The first"
            f"{'' if one.send.name else f', {one.record},'} is at {where}",
            party.blamed(*words),
            other.send.answer or other.send.sent,
            (*one.send.events, *other.send.events),
            partition.key,
            cause=cause,
            records=references([each.one[1][1:] for each in group]),
        )


def _blame(surplus: _Surplus) -> tuple[Party, str, str]:
    """Return who is at fault, the evidence and the advice."""
    (partition, first), (_, second) = surplus.one, surplus.other
    one, other = first.send, second.send
    is_restamped = one.stamps[first.place : first.place + 1] != other.stamps[second.place : second.place + 1]
    if one.has_hidden_retries or (one is not other and not is_restamped and not one.is_idempotent):
        return (
            Party.SETTING,
            f"the {one.producer} got no acknowledgement, and retried with enable.idempotence=false",
            "Set enable.idempotence=true",
        )
    if one is other or (one.sequenced is not None and one.sequenced == other.sequenced):
        return Party.CLUSTER, "it appended one batch twice", ""
    if one.life != other.life:
        return (
            Party.APPLICATION,
            f"instance {one.owner} was stopped, and wrote the same again after its restart",
            f"If it is meant to, accept this with --allow duplicates:{partition.topic}",
        )
    if not is_restamped and one.sequenced is not None and other.sequenced is not None:
        how = (
            "another sequence number"
            if one.sequenced[:2] == other.sequenced[:2]
            else (f"another producer id or epoch ({list(one.sequenced[:2])}, then {list(other.sequenced[:2])})")
        )
        return (
            Party.LIBRARY,
            f"the {one.producer} is idempotent, but it sent the record again under {how}",
            "" if one.is_transactional else "Use transactions, or remove duplicates when you read",
        )
    if one.is_transactional:
        return (
            Party.APPLICATION,
            "it took a transaction for aborted whose commit was indeterminate, and wrote the record again",
            "Repeat the commit until it is decided",
        )
    return (
        Party.APPLICATION,
        f"the {one.producer} got no acknowledgement, and the record was sent again with a new "
        "timestamp, as by the application's own retry",
        "Leave retries to an idempotent producer",
    )
