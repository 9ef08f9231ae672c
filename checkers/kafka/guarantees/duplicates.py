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
from fencepost.checkers.kafka.guarantees.damage import Blame, Damage, Party, references, unless_flaw
from fencepost.checkers.kafka.guarantees.traffic import Log, Partition, Reader, Send, Stored
from fencepost.checkers.policy import causes
from fencepost.checkers.policy.causes import NO_CAUSE, Cause
from fencepost.histories.text import flags
from fencepost.histories.text.plurals import count


class _Copy(NamedTuple):
    """One copy of a record in a log. `stored` has its offset, the send that wrote it, and its place in that batch."""

    partition: Partition
    stored: Stored


class Duplicates(NamedTuple):
    """The records that the logs of one topic have more often than the application meant to write them.

    damage: one finding for each cause.
    ambiguous: the number of copies that may be meant, or may be retries.
    """

    damage: list[Damage]
    ambiguous: int = 0


class _Surplus(NamedTuple):
    """A record that is in the logs `number` times too often, and two of its copies."""

    number: int
    one: _Copy
    other: _Copy


def find_duplicates(logs: Sequence[tuple[Partition, Log]], reader: Reader, counts_restarts: bool) -> Duplicates:
    """Find the duplicate records in the logs of one topic.

    A record is known by its content, and an application may write equal contents on purpose. So the sends are sorted
    into new writes and retries, which gives each record's *intent*: how often it was meant, and which sends repeat
    which. A send's `life` counts the restarts of its process.

    counts_restarts: a restarted instance must not write its records again.
    """
    stored = retries.repeated(
        chain.from_iterable(batch.records for _, log in logs for batch in log.batches if batch.send is not None)
    )
    if not stored:
        return Duplicates([])
    sends = sorted((send for partition, _ in logs for send in partition.sends), key=lambda send: send.number)
    # If no send was indeterminate and no process restarted, nothing is a retry, so the equal records were all meant.
    if all(send.indeterminate_from is None and not send.life for send in sends) and _has_each_once(logs):
        return Duplicates([])
    intents = retries.by_content(sends, stored, counts_restarts)
    surplus = {record: number - intents[record].meant for record, number in stored.items()}
    repeats = {record: intents[record].repeats for record in stored}
    # If a content is also written several times on purpose, only an equal timestamp proves a retry.
    doubtful = {record: number for record, number in surplus.items() if number > 0 and intents[record].meant > 1}
    for record in doubtful:
        surplus[record] = stored[record]
        repeats[record] = []
    for (record, _), intent in retries.by_timestamp(sends, doubtful).items():
        surplus[record] -= intent.meant
        repeats[record] += intent.repeats
    proven = {record: number for record, number in surplus.items() if number > 0}
    found = []
    for record, copies in _copies(logs, proven).items():
        one, other = _two_copies(copies, repeats[record])
        found.append(_Surplus(proven[record], one, other))
    ambiguous = sum(number - proven.get(record, 0) for record, number in doubtful.items())
    return Duplicates(list(_explain(found, reader)), ambiguous)


def _has_each_once(logs: Sequence[tuple[Partition, Log]]) -> bool:
    """Whether no send is in the logs twice."""
    sends = Counter(batch.send for _, log in logs for batch in log.batches if batch.send is not None)
    return sends.total() == len(sends)


def _copies(logs: Sequence[tuple[Partition, Log]], wanted: dict[str, int]) -> dict[str, list[_Copy]]:
    found: dict[str, list[_Copy]] = {}
    if wanted:
        for partition, log in logs:
            for offset, records, send in log.batches:
                for position, record in enumerate(records):
                    if record in wanted and send is not None:
                        found.setdefault(record, []).append(_Copy(partition, Stored(offset + position, send, position)))
    return found


def _two_copies(copies: Sequence[_Copy], repeats: Sequence[tuple[Send, Send]]) -> tuple[_Copy, _Copy]:
    """Return the copies of a send and of its repetition; if the log lacks such a pair, the first two."""
    by_send = {copy.stored.send: copy for copy in reversed(copies)}
    for earlier, later in repeats:
        if earlier in by_send and later in by_send:
            return by_send[earlier], by_send[later]
    first, second, *_ = sorted(copies, key=lambda copy: copy.stored.send.number)
    return first, second


def _explain(found: Sequence[_Surplus], reader: Reader) -> Iterator[Damage]:
    """Yield one finding for all duplicates that have the same party at fault and the same cause."""
    groups: dict[tuple[Party | None, Cause], list[_Surplus]] = {}
    for surplus in found:
        cause = _cause(surplus, reader)
        groups.setdefault((_blame(surplus).party, cause), []).append(surplus)
    for (_, cause), group in groups.items():
        yield _damage(group, cause)


def _cause(surplus: _Surplus, reader: Reader) -> Cause:
    """Return why Kafka's guarantees may allow this duplicate, such as a leader that had lost the producer's state."""
    partition, first = surplus.one
    if first.send.has_hidden_retries:
        return Cause(causes.RETRY_DUPLICATE)
    if first.send.is_transactional and (cause := reader.why_misplaced(partition, first.send)) != NO_CAUSE:
        return cause
    return reader.why_unaware(partition, first, surplus.other.stored)


def _damage(group: Sequence[_Surplus], cause: Cause) -> Damage:
    partition, one = group[0].one
    other_partition, other = group[0].other
    assert partition.log is not None
    if partition is other_partition:
        where = f"offsets {one.offset} and {other.offset} of {partition.key}"
    else:
        where = f"offset {one.offset} of {partition.key} and offset {other.offset} of {other_partition.key}"
    records = count(sum(surplus.number for surplus in group), "record")
    first = "The first" if one.send.name else f"The first, {one.record},"  # an application's record is only a hash
    return Damage(
        what=f"{partition.topic} has {records} twice. {first} is at {where}",
        blame=unless_flaw(_blame(group[0]), cause, one.send),
        event=other.send.answer or other.send.sent,
        others=(*one.send.events, *other.send.events),
        key=partition.key,
        cause=cause,
        records=references([(surplus.one.stored.send, surplus.one.stored.place) for surplus in group]),
    )


def _blame(surplus: _Surplus) -> Blame:
    """Return who is at fault, the evidence and the advice.

    `sequenced` is a batch's (producer id, epoch, sequence). `has_hidden_retries` marks one of Fencepost's own producers
    without idempotence, whose retries are not in the history.
    """
    (partition, first), (_, second) = surplus.one, surplus.other
    one, other = first.send, second.send
    # A library's retry keeps the record's timestamp. The application's own gets a new one.
    is_restamped = one.stamps[first.place : first.place + 1] != other.stamps[second.place : second.place + 1]
    # Only the same process can retry. Another may repeat the timestamp too, as Kafka Streams copies that of the input.
    is_retry = one is not other and not is_restamped and (one.owner, one.life) == (other.owner, other.life)
    if one.has_hidden_retries or (is_retry and not one.is_idempotent):
        return Party.SETTING.blamed(
            f"the {one.producer} got no acknowledgement, and retried with enable.idempotence=false",
            "Set enable.idempotence=true",
        )
    if one is other or (one.sequenced is not None and one.sequenced == other.sequenced):
        return Party.CLUSTER.blamed("it appended one batch twice")
    if one.owner != other.owner and None not in (one.owner, other.owner):
        return Party.APPLICATION.blamed(f"instances {one.owner} and {other.owner} each wrote it")
    if one.life != other.life:
        return Party.APPLICATION.blamed(
            f"instance {one.owner} was stopped, and wrote the same again after its restart",
            f"If it is meant to, accept this with {flags.allow('duplicates', partition.topic)}",
        )
    if not is_restamped and one.sequenced is not None and other.sequenced is not None:
        *first_producer, _ = one.sequenced
        *second_producer, _ = other.sequenced
        how = "another sequence number"
        if first_producer != second_producer:
            how = f"another producer id or epoch ({first_producer}, then {second_producer})"
        return Party.LIBRARY.blamed(
            f"the {one.producer} is idempotent, but it sent the record again under {how}",
            "" if one.is_transactional else "Use transactions, or remove duplicates when you read",
        )
    if one.is_transactional:
        return Party.APPLICATION.blamed(
            "it took a transaction for aborted whose commit was indeterminate, and wrote the record again",
            "Repeat the commit until it is decided",
        )
    return Party.APPLICATION.blamed(
        f"the {one.producer} got no acknowledgement, and the record was sent again with a new "
        "timestamp, as by the application's own retry",
        "Leave retries to an idempotent producer",
    )
