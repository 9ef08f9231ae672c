"""Finds the records that Kafka has promised to keep, and that a final log lacks.

A *final log* is what a partition holds at the end of the run, as a client or a broker has read it. A send is *due* in
such a log if it was promised before that read began.

*NoAckedRecordLost.* Example: "p1-7" is acknowledged at offset 57 of orders-0, and the final read has "p2-9" there.

*NoAckedRecordLost.* Records are counted by content, so two equal ones need two copies. A missing record is lost if the
log is whole, goes past its offset, or has a record that was sent after its acknowledgement. Otherwise it cannot be
checked: a new leader's high watermark may lag, and retention, DeleteRecords or compaction may have removed it. On a
real cluster that Fencepost has started, a record below the log start offset is lost unless a setting or a request
explains that. It is also lost if the replicas' files show that.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from fencepost.checkers.core.details import Details
from fencepost.checkers.core.findings import Offsets
from fencepost.checkers.kafka.guarantees.damage import Damage, Party, described, references, unless_flaw
from fencepost.checkers.kafka.guarantees.traffic import Log, Partition, Reader, Send
from fencepost.checkers.policy.causes import NO_CAUSE, Cause
from fencepost.checkers.state.removals import last_removal
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.plurals import count
from fencepost.histories.vocabulary import ACKS_ALL

#: Why records could not be checked.
NOT_READ = "acknowledged records were not read back in the end"
REMOVED = "acknowledged records are missing below the log start offset (lost, or removed by retention or DeleteRecords)"
COMPACTED = "acknowledged records are missing where the log is compacted"
BEYOND_END = "acknowledged records are missing beyond the end of the final read"
_NOT_BY_ACKS = "with acks=1, only a new leader or a disk fault may take a record, and only before it is replicated"

#: A setting that permits a loss -> how it does so, and what helps.
_SETTINGS = {
    "acks=0": ("with acks=0, the producer never learns of a loss", "Set acks=all"),
    "acks=1": ("with acks=1, the leader acknowledges a record before a follower has it", "Set acks=all"),
    "replication.factor=1": ("the partition has only one replica", "Give it three"),
    "min.insync.replicas=1": (
        "with min.insync.replicas=1, one replica can acknowledge a record alone",
        "Set min.insync.replicas=2",
    ),
    "unclean.leader.election.enable=true": (
        "with unclean elections, a replica without the record can become the leader",
        "Set unclean.leader.election.enable=false",
    ),
}


class Missing(NamedTuple):
    """A record that Kafka has promised to keep (its send, and its position in that send), and the log that lacks it."""

    send: Send
    place: int
    log: Log

    @property
    def offset(self) -> int | None:
        return None if self.send.offset is None else self.send.offset + self.place


class Losses(NamedTuple):
    """What has become of the promised records of a partition.

    lost: in the order of sending.
    unchecked: the number of records that could not be checked, by the reason.
    compared: the sends that were due.
    unsure: the records of `unchecked` that the last final log lacks.
    """

    lost: list[Missing]
    unchecked: Counter[str]
    compared: list[Send]
    unsure: list[Missing]


def find_losses(partition: Partition) -> Losses:
    """Compare the promised records of a partition with its final logs."""
    promised = list(promised_sends(partition.sends))
    lost: dict[tuple[Send, int], Missing] = {}
    unchecked = Counter({NOT_READ: sum(len(send.records) for send in promised)})
    due = list[Send]()
    unsure: list[Missing] = []
    for log in partition.finals:
        # Clients may not see hidden records, such as markers. Only a broker's own (internal) log must have them.
        due = [
            send
            for send in promised
            if send.promise is not None and send.promise.index < log.began and (log.is_internal or not send.is_hidden)
        ]
        due = [send for send in due if send not in log.deleted]
        newest = max((batch.send.sent.index for batch in log.batches if batch.send is not None), default=-1)
        unchecked, unsure = Counter(), []
        for missing in _missing(due, log):
            if (why := _why_unchecked(missing, newest)) is None:
                lost.setdefault((missing.send, missing.place), missing)
            else:
                unchecked[why] += 1
                unsure.append(missing)
    if lost:
        # With a proven loss, the missing tail needs no mention of its own.
        del unchecked[BEYOND_END]
    return Losses(
        sorted(lost.values(), key=lambda missing: (missing.send.sent.index, missing.place)), +unchecked, due, unsure
    )


def promised_sends(sends: Sequence[Send]) -> Iterator[Send]:
    """Yield the sends whose records must stay. A broker acknowledges the retry of an idempotent batch again."""
    seen: dict[object, list[Sequence[str]]] = {}
    for send in sends:
        if send.promise is not None:
            earlier = [] if send.sequenced is None else seen.setdefault((send.sequenced, send.offset), [])
            if send.records not in earlier:
                earlier.append(send.records)
                yield send


def _missing(due: Sequence[Send], log: Log) -> Iterator[Missing]:
    """Yield the records of the `due` sends that the log lacks.

    Records are counted by content. If several sends have an equal record and the log has too few copies, the loss is
    attributed to the sends whose own batches are not in the log.
    """
    own = {batch.send for batch in log.batches}
    if own.issuperset(due):
        return
    lacking = Counter(record for send in due for record in send.records)
    lacking.subtract(log.records())
    for send in due:
        if send in own:
            continue
        for position, record in enumerate(send.records):
            if lacking[record] > 0:
                lacking[record] -= 1
                yield Missing(send, position, log)


def _why_unchecked(missing: Missing, newest: int) -> str | None:
    """Return why a missing record does not count as lost, such as retention or compaction; None if it is lost.

    newest: the index of the last send that the log has.
    """
    log, offset, promise = missing.log, missing.offset, missing.send.promise
    assert promise is not None
    if (offset or 0) < log.start_offset:
        return None if missing.send in log.cut_off or missing.send in log.lost_below else REMOVED
    if (offset or 0) < log.compacted_below and (offset is None or log.batch_at(offset) is None):
        return COMPACTED
    is_passed = offset is not None and offset < log.end_offset
    return None if log.is_whole or is_passed or promise.index < newest else BEYOND_END


def explain_losses(partition: Partition, lost: Sequence[Missing], reader: Reader) -> Iterator[Damage]:
    """Yield one finding for each cause."""
    causes = {send: reader.why_lost(partition, send) for send in dict.fromkeys(missing.send for missing in lost)}
    groups: dict[tuple[Cause, bool], list[Missing]] = {}
    for missing in lost:
        groups.setdefault((causes[missing.send][0], _overwritten_by(missing) is None), []).append(missing)
    for group in groups.values():
        send, place, _ = group[0]
        damage = _damage(partition, group, *causes[send])
        removal = last_removal(reader.state.timeline, partition.key, send.records[place], group[0].offset)
        if removal is not None and removal.index < damage.event.index:
            damage = damage._replace(details=replace(damage.details, harm=removal.index))
        # Offsets serve only to recognise flaws. An application's run names none, and may lack the events for them.
        yield damage if reader.header.application else damage._replace(offsets=_offsets_of(partition, group, reader))


def _offsets_of(partition: Partition, lost: Sequence[Missing], reader: Reader) -> Offsets | None:
    """Return the offsets of the lost records, from their acknowledgements or else from the leaders' logs."""
    places = []
    for missing in lost:
        copies = reader.state.ledger.written(partition.key, missing.send.records[missing.place])
        written = [(entry.offset, entry.epoch) for _, entry in copies if missing.offset in (None, entry.offset)]
        places += written or ([] if missing.offset is None else [(missing.offset, -1)])
    return Offsets(min(places)[0], max(places)[0], max(epoch for _, epoch in places)) if places else None


def _overwritten_by(missing: Missing) -> Send | None:
    """Return the other batch with the same sequence number, for which the broker has taken this one."""
    batch = None if missing.offset is None else missing.log.batch_at(missing.offset)
    other = None if batch is None else batch.send
    return other if other is not None and other.sequenced and other.sequenced == missing.send.sequenced else None


def _damage(partition: Partition, lost: Sequence[Missing], cause: Cause, leader: Event | None) -> Damage:
    """Describe records that were lost for one cause, and blame the client library, a setting or the cluster."""
    send, place, log = lost[0]
    offset = lost[0].offset
    assert send.promise is not None
    verb = "sent" if send.acks == 0 else "acknowledged"
    acks = "all" if send.acks < 0 else send.acks
    where = "" if offset is None else f" at offset {offset}"
    what = (
        f"{partition.key} lost {count(len(lost), f'{verb} record')}. At {seconds(send.promise.time_us)} "
        f"{described(send, place)} was {verb} with acks={acks}{where}. {log.source} {_instead(lost[0])}"
    )
    records = references([(missing.send, missing.place) for missing in lost])
    if (other := _overwritten_by(lost[0])) is not None:
        assert send.sequenced is not None
        blame = Party.LIBRARY.blamed(
            f"the {send.producer} sent different records under the sequence number {send.sequenced.sequence}, so the "
            "broker took the second batch for a retry of the first"
        )
        return Damage(what, blame, send.promise, (*other.events, *send.events), partition.key, records=records)
    if isinstance(leader, ev.LeaderStart | ev.LeaderSeen):
        what += f". Broker {leader.node} became the leader in epoch {leader.leader_epoch} at {seconds(leader.time_us)}"
    setting = cause.setting
    if setting is None and send.acks != ACKS_ALL and cause != NO_CAUSE:
        setting = f"acks={send.acks}"
    # The same run may lose other records with acks=1 by design, so the reader needs to know the difference.
    why = _NOT_BY_ACKS if send.acks == 1 else ""
    blame = Party.CLUSTER.blamed(why) if setting is None else Party.SETTING.blamed(*_SETTINGS.get(setting, ()))
    others = (*send.events, *(() if leader is None else (leader.index,)))
    node = None if leader is None else leader.node
    return Damage(
        what=what,
        blame=unless_flaw(blame, cause, send),
        event=log.event,
        others=others,
        key=partition.key,
        node=node,
        cause=cause,
        records=records,
        details=Details(
            nodes=() if log.broker is None else (log.broker,),
            times_us=tuple(event.time_us for event in (send.promise, leader) if event is not None),
        ),
    )


def _instead(missing: Missing) -> str:
    found = None if missing.offset is None else missing.log.record_at(missing.offset)
    if missing.send in missing.log.cut_off:
        return f"begins at offset {missing.log.start_offset}, which no setting or request explains"
    if found is None:
        return "does not have it"
    has_own_name = missing.send.name is None and found != missing.send.records[missing.place]
    return f"has {found if has_own_name else 'another record'} at that offset"
