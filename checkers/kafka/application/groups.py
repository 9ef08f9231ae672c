"""Finds out how far a consumer group of the application has come, and when it last moved on.

The result is a `GroupLag`, from which the check of progress decides whether the group is stuck. Everything is read from
the requests that the consumers sent, and from the logs:

- The group's *position* in a partition is its committed offset. The records beyond it are *left*.
- A record *arrives* when it becomes readable: at its acknowledgement, or at the commit of its transaction.
- The group *owes* progress only in the topics that are its inputs. It may be assigned others, and never read them.

Example: orders-0 has ten records, and the group has committed offset 7. Three are left, and the oldest of them has
waited since its arrival.

A partition has the application's fetches (`reads`), the batches that were produced (`sends`), and the `commits` of each
group. A send without an `owner` is not the application's. The feed is Fencepost's own producer of input for the
topics `app_header.fed`; `app_header.topics` has the (input topics, output topics) of each pipeline.
"""

from bisect import bisect_right
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.kafka.application.requests import Group
from fencepost.checkers.kafka.guarantees.damage import Damage, Party
from fencepost.checkers.kafka.guarantees.traffic import AppendedRecords, GroupCommit, Partition, PolledRecords, Stored
from fencepost.histories import vocabulary as ev
from fencepost.histories.partition_names import topic_of

#: A consumer that has gone back so often without a fault is rebalancing endlessly.
_MOST_REREADS = 2
#: For so long after a fault, an exit may be due to a lock that a dead process still has.
LOCK_US = 65_000_000


class Advance(NamedTuple):
    """A commit or a fetch with which a consumer group has moved past a record.

    arrival_us: when the first record that it passed had become readable.
    is_of_input: the application has not written that record itself.
    """

    time_us: int
    arrival_us: int
    is_of_input: bool


@dataclass(slots=True, eq=False)
class GroupLag:
    """The lag of a consumer group at one time, and how it has advanced until then.

    left: the number of records that the group has yet to consume.
    behind: the partitions that have such records.
    oldest: the partition and the record that has waited longest.
    advances: its commits that passed a record; if it never commits, the deliveries of new records.
    is_delivered: all records have reached its consumers, or were jumped over.
    has_jumped: its consumers have gone past records that are left, without fetching them.
    is_looping: a consumer keeps reading the same records again.
    left_us: when its last consumer left the group; None while it has members.
    restarting: the instances that were stopped, and have not asked to join since.
    beyond_end: the partitions for which it has committed an offset that does not exist.
    set_back: the partitions whose offset a later commit has lowered.
    exempt: the non-empty partitions that it need not consume, because they are not among its inputs.
    """

    group: Group
    partitions: list[Partition]
    left: int = 0
    behind: list[str] = field(default_factory=list)
    oldest: tuple[Partition, Stored] | None = None
    advances: list[Advance] = field(default_factory=list)
    is_delivered: bool = True
    has_jumped: bool = False
    is_looping: bool = False
    left_us: int | None = None
    restarting: set[int] = field(default_factory=set)
    beyond_end: list[str] = field(default_factory=list)
    set_back: list[str] = field(default_factory=list)
    exempt: list[Partition] = field(default_factory=list)

    @property
    def is_assigned(self) -> bool:
        """Whether the group has got its partitions, or needs no assignment because its consumers choose them."""
        events = [event.f for event in self.group.membership]
        if self.left and (self.restarting or events[-1:] == ["app-join"]):
            return False  # a restarted instance waits until its old session has expired
        return "app-assignment" in events or "app-join" not in events

    @property
    def arrival_us(self) -> int:
        """When the oldest record that the group has yet to consume became readable."""
        return 0 if self.oldest is None else _arrival_us(AppendedRecords(0, (), self.oldest[1].send))


def lag_of(reader: ApplicationReader, group: Group, now_us: int, faults_end_us: int) -> GroupLag:
    """Return the lag of a consumer group. Records that arrived after `now_us` do not count."""
    partitions = _partitions(reader, group)
    owed = _owed_topics(reader, group, partitions)
    group_lag = GroupLag(group, [partition for partition in partitions if partition.topic in owed])
    group_lag.exempt = [
        partition for partition in partitions if partition.topic not in owed and partition.log and partition.log.batches
    ]
    last = {event.instance: event for event in group.membership if event.time_us <= now_us}
    if last and all(event.f == "app-leave" for event in last.values()):
        group_lag.left_us = max(event.time_us for event in last.values())
    group_lag.restarting = {
        instance
        for instance, event in last.items()
        for stop in reader.stops.get(instance, ())
        if stop.index > event.index
    }
    for partition in group_lag.partitions:
        _add_partition(group_lag, partition, now_us, faults_end_us, reader.expired.get(partition.key, 0))
    group_lag.advances.sort()
    return group_lag


def commit_beyond_end(reader: ApplicationReader, group_lag: GroupLag) -> Damage | None:
    """Return a finding if a group's last commit is beyond a partition's end, and beyond all that it has fetched."""
    name = group_lag.group.name
    for partition in group_lag.partitions:
        if partition.key not in group_lag.beyond_end or not (partition.log and partition.commits.get(name)):
            continue
        offset, event = partition.commits[name][-1]
        is_own = any(
            (commit_attempt.key, commit_attempt.offsets.get(partition.key)) == (name, offset)
            for commit_attempt in reader.commit_attempts
        )
        if is_own and offset > max((fetch_position([read]) for read in partition.reads), default=offset):
            what = (
                f"Group {name} committed offset {offset} of {partition.key}, which ends at {partition.log.next_offset}"
            )
            why = "its next consumer skips records or loses its position. Commit the last processed offset plus 1"
            return Damage(what, Party.APPLICATION_OR_LIBRARY.blamed(why), event, key=partition.key)
    return None


def unfetched(reader: ApplicationReader, group: Group, now_us: int) -> tuple[ev.AppAssignment, str] | None:
    """Return a group's current assignment, with an input partition in it that was never fetched; else None.

    Other partitions of its topic must have been fetched, because a consumer may pause a whole topic on purpose.
    """
    partitions = reader.partitions.values()
    topics = {partition.topic for partition in partitions if partition.reads} - {
        partition.topic for partition in partitions if partition.sends
    }
    waiting = {
        partition.key
        for partition in partitions
        if not partition.reads and partition.topic in topics.intersection(reader.app_header.fed)
    }
    last_by_instance = {event.instance: event for event in group.membership if event.time_us <= now_us}
    for event in last_by_instance.values():
        is_gone = any(stop.index > event.index for stop in reader.stops.get(event.instance, ()))
        if (
            isinstance(event, ev.AppAssignment)
            and not is_gone
            and (assigned_waiting := waiting.intersection(event.partitions))
        ):
            return event, min(assigned_waiting)
    return None


def crash_rounds(reader: ApplicationReader, group_lag: GroupLag, since_us: int, healed_us: int) -> int:
    """Return how many processes have fetched the oldest record since the last progress, and then exited.

    This detects a crash loop. The result is 0 if the last of those fetches came soon after the faults, which may still
    explain the exit. It is also 0 with `--recover-within`, because then only that time limit decides.
    """
    app_header = reader.app_header
    if group_lag.oldest is None or app_header.recover_within_us is not None:
        return 0
    partition, record = group_lag.oldest
    ends = {}
    for read in partition.reads:
        is_own = read.instance in group_lag.group.instances
        if is_own and read.answer.time_us >= since_us and record.offset in read.offsets:
            end = reader.ends.after(read.instance, read.answer.index)
            if end is not None and end.is_exit:
                ends[end] = read.answer.time_us
    may_meet_lock = healed_us and max(ends.values(), default=0) < healed_us + LOCK_US
    return 0 if may_meet_lock else len(ends)


def _owed_topics(reader: ApplicationReader, group: Group, partitions: list[Partition]) -> set[str]:
    """Return the topics in which a group must make progress.

    Those are the declared inputs and the topics that it commits, or all its topics if it has committed nothing.

    A group may subscribe to a topic only to be assigned its partitions, as Quix Streams does with a changelog.
    """
    committed = {partition.topic for partition in partitions if group.name in partition.commits}
    if not committed:
        return {partition.topic for partition in partitions}
    attempts = (commit for commit in reader.commit_attempts if commit.key == group.name)
    attempted = {topic_of(key) for commit in attempts for key in commit.offsets}
    return committed.union(attempted, reader.app_header.fed, *(sources for sources, _ in reader.app_header.topics))


def _partitions(reader: ApplicationReader, group: Group) -> list[Partition]:
    """Return the partitions that a group has subscribed to; otherwise those that it was assigned or has committed.

    A client may take minutes to notice a topic that is created after it has subscribed. A partition of a
    pipeline's input that nobody reads counts too.
    """
    joins = {(event.instance, event.client_id): event for event in group.membership if isinstance(event, ev.AppJoin)}
    subscribed = {topic: join.index for join in joins.values() for topic in join.topics}
    assigned = {key for event in group.membership if isinstance(event, ev.AppAssignment) for key in event.partitions}
    committed = {partition.topic for partition in reader.partitions.values() if group.name in partition.commits}
    inputs = committed.intersection(topic for sources, _ in reader.app_header.topics for topic in sources)

    def belongs_to_group(partition: Partition) -> bool:
        if partition.log is None or partition.is_deleted or (subscribed and partition.topic not in subscribed):
            return False
        is_unread_input = partition.topic in inputs and not partition.reads and not partition.commits
        existed_at_join = reader.created.get(partition.topic, 0) < subscribed.get(partition.topic, 0)
        return partition.key in assigned or group.name in partition.commits or is_unread_input or existed_at_join

    return list(filter(belongs_to_group, reader.partitions.values()))


def _add_partition(group_lag: GroupLag, partition: Partition, now_us: int, faults_end_us: int, expired: int) -> None:
    """Add one partition to a group's lag: its advances there, and the records that are left.

    expired: the offset below which retention has deleted its records.
    """
    assert partition.log is not None
    group = group_lag.group
    batches = partition.log.batches
    instances = group.instances
    reads = [read for read in partition.reads if not instances or read.instance in instances]
    commits = partition.commits.get(group.name, [])
    start = reads[0].from_offset if reads else partition.log.start_offset
    if group.has_tried_to_commit:
        steps = [(commit.offset, commit.event.time_us) for commit in commits]
    else:
        steps = [(read.offsets[-1] + 1, read.answer.time_us) for read in reads if read.offsets]
    group_lag.advances += _advances(batches, start, steps)
    committed = _committed(commits, reads, partition.log.next_offset) if commits else start
    if commits and committed > commits[-1].offset:
        group_lag.set_back.append(partition.key)
    position = max(committed, expired, partition.log.expired_below)
    if position > partition.log.next_offset:
        group_lag.beyond_end.append(partition.key)
    waiting = [batch for batch in batches[_index_of(position, batches) :] if _arrival_us(batch) <= now_us]
    if not waiting or waiting[0].send is None:
        return
    position_in_batch = max(0, position - waiting[0].offset)
    group_lag.behind.append(partition.key)
    group_lag.left += sum(len(batch.records) for batch in waiting) - position_in_batch
    if group_lag.oldest is None or _arrival_us(waiting[0]) < group_lag.arrival_us:
        group_lag.oldest = partition, Stored(waiting[0].offset + position_in_batch, waiting[0].send, position_in_batch)
    delivered = max((read.offsets[-1] for read in reads if read.offsets), default=-1)
    group_lag.is_delivered &= max(delivered, fetch_position(reads) - 1) >= waiting[-1].offset
    group_lag.has_jumped |= _has_jumped(reads, waiting)
    group_lag.is_looping |= _is_looping([read for read in reads if read.answer.time_us >= faults_end_us], position)


def fetch_position(reads: Sequence[PolledRecords]) -> int:
    """Return the offset that the consumers of a partition will fetch next; 0 before their first fetch."""
    return max([reads[-1].from_offset, *(offset + 1 for offset in reads[-1].offsets[-1:])]) if reads else 0


def _has_jumped(reads: Sequence[PolledRecords], waiting: Sequence[AppendedRecords]) -> bool:
    """Whether the consumers have jumped over one of these batches without ever fetching it."""
    fetched_to = waiting[0].offset
    for read in sorted(reads, key=lambda read: read.from_offset):
        if read.from_offset > fetched_to and _index_of(fetched_to, waiting) < _index_of(read.from_offset, waiting):
            return fetched_to < fetch_position(reads)
        fetched_to = max(fetched_to, fetch_position([read]))
    return False


def _advances(batches: Sequence[AppendedRecords], start: int, steps: list[tuple[int, int]]) -> Iterator[Advance]:
    """Yield each (offset, time) that went beyond all earlier ones while records were left, as an `Advance`."""
    reached = start
    for offset, time_us in steps:
        if offset <= reached:
            continue
        index = _index_of(reached, batches)
        if index < len(batches):
            send = batches[index].send
            yield Advance(time_us, _arrival_us(batches[index]), is_of_input=send is not None and send.owner is None)
        reached = offset


def _index_of(offset: int, batches: Sequence[AppendedRecords]) -> int:
    """Return the index of the first batch that has a record at or above this offset."""
    return bisect_right(batches, offset, key=lambda batch: batch.offset + len(batch.records))


def _committed(commits: list[GroupCommit], reads: list[PolledRecords], end_offset: int) -> int:
    """Return a group's position in a partition.

    A late commit of a lower offset undoes no work, unless a consumer really goes back to that offset.
    """
    last = commits[-1]
    highest = max([last.offset, *(commit.offset for commit in commits if commit.offset <= end_offset)])
    has_gone_back = any(read.answer.index > last.event.index and read.from_offset < highest for read in reads)
    return last.offset if has_gone_back else highest


def _arrival_us(batch: AppendedRecords) -> int:
    assert batch.send is not None
    return (batch.send.promise or batch.send.sent).time_us


def _is_looping(reads: list[PolledRecords], position: int) -> bool:
    """Whether one connection has fetched the record at this position again and again. A new consumer has another."""
    times = Counter(read.connection for read in reads if position in read.offsets)
    return any(number > _MOST_REREADS for number in times.values())
