"""Compares what an application's producers sent with the final logs.

Records are equal if their timestamps, keys, values and headers are. A client's retry sends equal records, but so can an
application within one millisecond. So a record counts as a retry only while an equal one lacks its acknowledgement.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import NamedTuple

from fencepost.checkers.kafka.application.traffic import Attempt, Stored, Traffic
from fencepost.histories.plurals import count


class Damage(NamedTuple):
    """What went wrong with how many records, what causes it, and the events that show the first of them."""

    what: str
    cause: str
    events: tuple[int, ...]


def lost(traffic: Traffic, partition: str) -> Damage | None:
    """Return the acknowledged records that are not in the final log.

    A transaction's records count once its commit is acknowledged. Deleted and compacted offsets are left out.
    """
    log, left = traffic.logs[partition].value, Counter(record.hash for record in traffic.stored(partition))
    in_log = {base_offset for _, base_offset, _ in log["batches"]}
    missing: list[Attempt] = []
    for attempt in acknowledged(traffic.attempts[partition]):
        assert attempt.answer is not None
        offset = attempt.answer.value["base_offset"]
        if offset is None:
            may_be_removed = log["start_offset"] > 0 or log["is_compacted"]
        else:
            may_be_removed = offset < log["start_offset"] or (
                log["is_compacted"] and offset < log["end_offset"] and offset not in in_log)
        for each in () if may_be_removed else attempt.hashes or ():
            left[each] -= 1
            missing += [attempt] * (left[each] < 0)
    if not missing:
        return None
    first, acks = missing[0], missing[0].sent.value["acks"]
    cause = {
        0: f"The {first.producer} uses acks=0, so it never learns of a loss. Set acks=all",
        1: f"The {first.producer} uses acks=1: the leader acknowledges a record before a follower has it. Set acks=all",
    }.get(acks, "The producer uses acks=all, so the cluster lost them. Use three replicas, min.insync.replicas=2 and "
          "no unclean leader election")
    verb = "sent" if acks == 0 else "acknowledged"
    elected = [event.index for event in traffic.elections.get(partition, ()) if event.index > first.sent.index]
    return Damage(f"{partition} lost {count(len(missing), f'{verb} record')}", cause, (*first.events, *elected[:1]))


def acknowledged(attempts: dict[str, Attempt]) -> Iterator[Attempt]:
    """Yield the attempts that the application may take as done. A broker can acknowledge one batch twice."""
    seen: set[object] = set()
    for attempt in attempts.values():
        if attempt.answer is not None and attempt.is_acknowledged:
            batch = attempt.answer.value["base_offset"], *(attempt.sent.value["producer"] or [attempt.sent.index])
            if batch not in seen and (attempt.is_committed or not attempt.is_transactional):
                seen.add(batch)
                yield attempt


class Intended(NamedTuple):
    """What the application meant to write. copies: by hash. first: hash -> the attempt that first had it."""

    copies: Counter[str]
    first: dict[str, Attempt]


def intended(traffic: Traffic, partition: str) -> Intended:
    """Return the records that were sent, without retries."""
    result, unacknowledged, in_flight = Intended(Counter(), {}), Counter[str](), list[Attempt]()
    for attempt in traffic.attempts[partition].values():
        # The close of a connection can be recorded after the retry on the next one.
        for earlier in list(in_flight):
            if earlier.sent.value["connection"] != attempt.sent.value["connection"] or (
                    earlier.answer is not None and earlier.answer.index < attempt.sent.index):
                in_flight.remove(earlier)
                unacknowledged.update(earlier.hashes or ())
        for each in attempt.hashes or ():
            result.first.setdefault(each, attempt)
            if unacknowledged[each]:
                unacknowledged[each] -= 1
            else:
                result.copies[each] += 1
        if not attempt.is_acknowledged:
            in_flight.append(attempt)
    return result


def duplicated(traffic: Traffic, partition: str, meant: Intended) -> Damage | None:
    """Return the records that the log has more often than the application wrote them."""
    copies, firsts, repeats = Counter[str](), dict[str, Stored](), list[Stored]()
    for record in traffic.stored(partition):
        copies[record.hash] += 1
        firsts.setdefault(record.hash, record)
        if copies[record.hash] > meant.copies[record.hash]:
            repeats.append(record)
    if not repeats:
        return None
    one, other = firsts[repeats[0].hash], repeats[0]
    producers = [(record.attempt.sent.value["producer"] or [])[:2] for record in (one, other)]
    cause = (f"The {one.attempt.producer} got no acknowledgement and sent them again without idempotence. Set "
             "enable.idempotence=true")
    if producers[0]:
        cause = (f"The {one.attempt.producer} is idempotent, but it sent them again under another producer id or epoch "
                 f"({producers[0]}, then {producers[1]}). Use transactions, or remove duplicates when you read")
    return Damage(
        f"{partition} has {count(len(repeats), 'record')} twice, the first at offsets {one.offset} and {other.offset}",
        cause, (*one.attempt.events, *other.attempt.events))


def written_again(traffic: Traffic, topic: str, hosts: Sequence[int], since: int) -> Damage | None:
    """Return the records that the application's own code wrote again, after an error or after it was killed.

    Such copies differ in their timestamps. If the topic has any other equal records, the application repeats them on
    purpose, and none counts. hosts: the node of each instance. since: the application's first event.
    """
    by_body: dict[str, dict[str, tuple[str, Stored]]] = {}
    done = set[str]()
    for partition in traffic.partitions_of(topic):
        done.update(each for attempt in acknowledged(traffic.attempts[partition]) for each in attempt.hashes or ())
        for record in traffic.stored(partition):
            if record.attempt.bodies and record.attempt.sent.index >= since:
                by_body.setdefault(record.attempt.bodies[record.place], {}).setdefault(record.hash, (partition, record))

    def was_killed(one: Stored, other: Stored) -> bool:
        stops = traffic.stops.get(hosts[one.attempt.sent.value["instance"]], ())
        return any(one.attempt.sent.index < index < other.attempt.sent.index for index in stops)

    pairs = [pair for copies in by_body.values()
             for pair in pairwise(sorted(copies.values(), key=lambda copy: copy[1].attempt.sent.index))]
    if not pairs or len(by_body) == 1 or any(
            one.attempt is other.attempt or (one.hash in done and not was_killed(one, other))
            for (_, one), (_, other) in pairs):
        return None
    (partition, one), (other_partition, other) = pairs[0]
    cause = ("was killed, and wrote them again after its restart. Continue after the last record in the log, or accept "
             "this with --allow duplicates" if was_killed(one, other) else
             "got no acknowledgement, and the application sent them again. Leave retries to an idempotent producer")
    return Damage(
        f"{topic} has {count(len(pairs), 'record')} twice with different timestamps, the first at offset {one.offset} "
        f"of {partition} and offset {other.offset} of {other_partition}", f"The {one.attempt.producer} {cause}",
        (*one.attempt.events, *other.attempt.events))


def given_up(traffic: Traffic, topic: str) -> int:
    """Return the number of records outside transactions that were sent, never acknowledged, and are in no final log."""
    sent, settled = set[str](), set[str]()
    for partition in traffic.partitions_of(topic):
        in_log = {record.attempt.sent.index for record in traffic.stored(partition)}
        for attempt in traffic.attempts[partition].values():
            is_settled = attempt.is_transactional or attempt.is_acknowledged or attempt.sent.index in in_log
            (settled if is_settled else sent).update(
                attempt.bodies or [name for name in attempt.ids if name is not None])
    return len(sent - settled)


def reordered(traffic: Traffic, partition: str, meant: Intended) -> Damage | None:
    """Return the records that are behind one that was sent later.

    Only records that shared a connection have an order, because two producers can have the same client id. Records of
    transactions have none: after an abort, the application may write them in another order.
    """
    latest: dict[int, tuple[int, Stored]] = {}
    seen, late = set[str](), list[tuple[Stored, Stored]]()
    for record in traffic.stored(partition):
        if meant.copies[record.hash] == 1 and record.hash not in seen and not record.attempt.is_transactional:
            seen.add(record.hash)
            sent, kept = meant.first[record.hash].sent, record.attempt.sent
            is_retry = sent.value["producer"] is None and sent.value["instance"] == kept.value["instance"]
            connections = [sent.value["connection"], *[kept.value["connection"]] * is_retry]
            index, ahead = max((latest.get(one, (-1, record)) for one in connections), key=lambda one: one[0])
            if sent.index < index:
                late.append((record, ahead))
            else:
                latest.update(dict.fromkeys(connections, (sent.index, record)))
    if not late:
        return None
    record, ahead = late[0]
    first = meant.first[record.hash]
    remedy = "Do not send a failed record again yourself" if first.sent.value["producer"] else (
        "Set enable.idempotence=true, or max.in.flight.requests.per.connection=1")
    return Damage(
        f"{partition} has {count(len(late), 'record')} out of order: the one at offset {record.offset} was sent before "
        f"the one at offset {ahead.offset}",
        f"The {first.producer} retried a failed batch after a later one had succeeded. {remedy}",
        (*first.events, *ahead.attempt.events, *record.attempt.events))
