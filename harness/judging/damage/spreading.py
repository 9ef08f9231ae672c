"""Follows damage from its subject to the objects that depend on it. The paths are the same for every cause.

A damaged replica makes its partition lose records when it becomes the leader. A missing broker makes a partition
unavailable if no other replica can lead. A damaged partition of an internal topic damages the groups and transactional
ids that it stores. An unavailable partition also blocks those that read or write it.

Example: a replica of __consumer_offsets-3 lacks the end of its log, and is then elected. The partition loses those
records, and the groups that it stores may lose their committed offsets.
"""

from collections.abc import Iterator

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.suite.damage import Damage, DamageKind
from fencepost.harness.judging.damage.healing import healed_us
from fencepost.harness.judging.triggers.history import History, Sign, name_of, time_of
from fencepost.histories import vocabulary as ev
from fencepost.histories.partition_names import key_of

#: The subject of such a sign is the name of a partition with its topic id. Violations name only the partition.
_OF_PARTITIONS = (DamageKind.REPLICA, DamageKind.CANDIDATE, DamageKind.RECORDS, DamageKind.PARTITION)


def entries_of(history: History, sign: Sign) -> Iterator[Damage]:
    """Yield the damage to a sign's subject, and to each object that depends on that subject."""
    event, until_us = sign.event, healed_us(history, sign)
    subject = key_of(sign.subject) if sign.kind in _OF_PARTITIONS else sign.subject
    entry = Damage(
        sign.cause,
        sign.kind,
        subject,
        proof=event.index,
        since_us=event.time_us,
        until_us=until_us,
        node=sign.node,
        events=sign.events,
        offsets=sign.offsets,
        group=sign.group,
    )
    match sign.kind:
        case DamageKind.REPLICA | DamageKind.CANDIDATE:
            yield entry
            yield from _through_leadership(history, sign, until_us)
        case DamageKind.RECORDS:
            yield from _of_lost_records(history, sign, entry)
        case DamageKind.BROKER:
            yield from _of_missing_broker(history, sign, entry)
        case DamageKind.PARTITION:
            dependants = (*history.stored_in(subject), *history.users_of(subject)) if sign.node is None else ()
            yield from (entry._replace(subject=name) for name in (subject, *dependants))
        case DamageKind.COORDINATOR | DamageKind.TRANSACTION:
            yield entry._replace(writer=sign.writer)
            yield from (entry._replace(subject=name) for name in history.stored_in(subject))
        case _:
            yield entry


def _through_leadership(history: History, sign: Sign, until_us: int) -> Iterator[Damage]:
    starts = history.later(sign.event.index, ev.LeaderStart, node=sign.node, key=key_of(sign.subject))
    start = next((start for start in starts if name_of(start) == sign.subject), None)
    if start is None or start.time_us > until_us:
        return
    offsets = range(start.end_offset, NEVER) if sign.offsets is None else sign.offsets
    if sign.kind is DamageKind.REPLICA:  # After one wrong record, no later record of this log can be trusted.
        offsets = range(offsets.start, NEVER)
        # Its followers keep their own records there, so the replicas disagree whoever leads next.
        yield Damage(sign.cause, sign.kind, start.key, start.index, start.time_us, until_us, offsets=offsets)
    yield from entries_of(history, Sign(start, sign.cause, sign.subject, DamageKind.RECORDS, offsets=offsets))


def _of_lost_records(history: History, sign: Sign, entry: Damage) -> Iterator[Damage]:
    start = sign.event
    if isinstance(start, ev.LeaderStart):
        earlier = history.earlier(start.index, ev.LeaderStart, key=start.key)
        is_resumed = any(
            (name_of(previous), previous.leader_epoch) == (sign.subject, start.leader_epoch) for previous in earlier
        )
        entry = entry._replace(epoch=start.leader_epoch if is_resumed else start.leader_epoch - 1)
        if is_resumed:  # The leader reuses offsets within its epoch, so its followers may never fetch again.
            end = history.until(sign.subject, start.index, lambda state: len(state.isr) >= len(state.replicas))
            yield from entries_of(history, Sign(start, sign.cause, sign.subject, DamageKind.PARTITION, time_of(end)))
    yield entry._replace(deleted_us=time_of(history.until(sign.subject, start.index, lambda _: False)))
    for owner in history.stored_in(entry.subject):
        yield from entries_of(history, Sign(start, sign.cause, owner, DamageKind.STORED_STATE))


def _of_missing_broker(history: History, sign: Sign, entry: Damage) -> Iterator[Damage]:
    broker = sign.node
    assert broker is not None
    yield entry._replace(node=None)
    for name, updates in list(history.metadata.updates.items()):
        states = [update.after for update in updates if update.event.time_us < entry.until_us]
        if not states or (state := states[-1]) is None or broker not in state.replicas:
            continue
        is_offline = state.leader < 0 and (state.may_elect(broker) or broker in state.last_known_elr)
        unserved = Sign(sign.event, sign.cause, name, DamageKind.PARTITION, entry.until_us)
        yield from entries_of(history, unserved if is_offline else unserved._replace(node=broker))
