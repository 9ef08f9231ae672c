"""Attributes fetches to consumer groups. A fetch names no group, so only its circumstances can.

It is another group's if it comes from another instance, or has that group's client id or connection. Groups that none
of these tells apart are *rivals*. Each has its own connections, so a record must reach one for each group.
"""

from collections.abc import Sequence
from functools import cached_property

from fencepost.checkers.kafka.application.groups import fetch_position
from fencepost.checkers.kafka.application.progress import ApplicationProgress
from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.kafka.application.requests import Group
from fencepost.checkers.kafka.guarantees.traffic import Partition, PolledRecords
from fencepost.histories.vocabulary import AppAssignment, AppCommit, AppRequest


class GroupFetches:
    """The fetches of one partition that may be those of one group.

    sent: by offset, those of `reads` that had the record.
    rivals: by group, the positions in the history of those `reads` that may be that group's instead.
    """

    def __init__(self, progress: ApplicationProgress, group: Group, partition: Partition) -> None:
        self._reader = reader = progress.reader
        self._group, self._partition = group, partition
        self._current = [other for other in reader.groups.values() if other.name not in progress.replaced]
        self._commits: dict[str, list[AppCommit]] = {name: [] for name in reader.groups}
        for commit in reader.commit_attempts:
            self._commits[commit.key].append(commit)
        self.reads = self._possible_reads(group)
        self.sent: dict[int, list[PolledRecords]] = {}
        for read in self.reads:
            for offset in read.offsets:
                self.sent.setdefault(offset, []).append(read)
        own = {read.answer.index for read in self.reads}
        self.rivals = {
            other.name: shared
            for other in self._current
            if other is not group and group in self._current and self._has_partition(other)
            if (shared := own.intersection(read.answer.index for read in self._possible_reads(other)))
        }

    def may_hide_skip(self, offset: int) -> bool:
        """Return whether all fetches of a record may be those of rivals."""
        reads = self.sent[offset]
        if not all(any(read.answer.index in shared for shared in self.rivals.values()) for read in reads):
            return False
        if (commit := self._passing(self._group.name, offset)) is None:
            return False
        life = self._reader.ends.lifetime(commit.instance, commit.index)
        passing = filter(None, (self._passing(name, offset) for name in self.rivals))
        groups = 1 + sum(other.instance == commit.instance and other.index in life for other in passing)
        connections = {
            read.connection for read in reads if read.instance == commit.instance and read.answer.index in life
        }
        return len(connections) < groups or any(
            read.instance == commit.instance and life.start <= read.answer.index < commit.index and offset in passed
            for read, passed in self._jumps
        )

    def _passing(self, group: str, offset: int) -> AppCommit | None:
        return next(
            (commit for commit in self._commits[group] if commit.offsets.get(self._partition.key, 0) > offset), None
        )

    @cached_property
    def _jumps(self) -> list[tuple[PolledRecords, range]]:
        """The fetches that neither continue another nor begin at a committed offset, with the skipped offsets."""
        last = {read.connection: read for read in self.reads}
        commits = [commit for listed in self._partition.commits.values() for commit in listed]
        positions: dict[int | None, int] = {}
        jumps = []
        for read in self.reads:
            index, position = read.answer.index, positions.get(read.connection)
            if position is None:  # it may replace a connection that has closed
                closed = (old for old in last.values() if old.instance == read.instance and old.answer.index < index)
                position = max((fetch_position([old]) for old in closed), default=0)
            if read.from_offset > position and not any(
                commit.offset == read.from_offset and commit.event.index < index for commit in commits
            ):
                jumps.append((read, range(position, read.from_offset)))
            positions[read.connection] = fetch_position([read])
        return jumps

    def _has_partition(self, group: Group) -> bool:
        return group.name in self._partition.commits or any(
            isinstance(event, AppAssignment) and self._partition.key in event.partitions for event in group.membership
        )

    def _possible_reads(self, group: Group) -> list[PolledRecords]:
        own = [*group.membership, *self._commits[group.name]]
        instances = {request.instance for request in own}
        foreign = {
            mark
            for other in self._current
            if group.membership
            for request in other.membership
            for mark in _marks(request)
        }
        foreign.difference_update(*map(_marks, own))
        return [
            read
            for read in self._partition.reads
            if read.instance in instances
            and isinstance(read.answer, AppRequest)
            and foreign.isdisjoint(_marks(read.answer))
        ]


def _marks(request: AppRequest) -> list[tuple[int, int | str | None]]:
    return [(request.instance, request.client_id), (request.instance, request.connection)]


def start_at_end(reader: ApplicationReader, partition: Partition, group: str, reads: Sequence[PolledRecords]) -> int:
    """Return where a fed partition ended before the feed and a group's first start, if it began there; otherwise 0.

    reads: the group's fetches.
    """
    if partition.topic not in reader.app_header.fed or partition.log is None or not reads or group not in reader.groups:
        return 0
    first_event = reader.app_header.first_event
    if any(commit.event.index < first_event for commit in partition.commits.get(group, ())):
        return 0
    fed = (send.sent.index for send in partition.sends if send.owner is None and send.sent.index >= first_event)
    began = min([reads[0].answer.index, *(request.index for request in reader.groups[group].membership[:1]), *fed])
    ends = (
        offset + len(records) for offset, records, send in partition.log.batches if send and send.sent.index < began
    )
    end = max(ends, default=0)
    return end if all(read.from_offset >= end for read in reads) else 0
