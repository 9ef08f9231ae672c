"""The steps that the history records for one input: its fetches, the writes of its output, and what passed it.

`story` puts them into words, and `pipelines.losses` derives a diagnosis from them, so that the two agree.
"""

from collections.abc import Collection, Iterator
from functools import cached_property

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.kafka.application.process_ends import ProcessEnd
from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.kafka.guarantees.traffic import GroupCommit, PolledRecords, Stored
from fencepost.histories import vocabulary as ev


class InputSteps:
    """What the consumers of one service did with one record.

    instances: those of the service. If they are not known, all readers count.
    reads: their fetches from the record's partition, also those that got nothing.
    deliveries: the fetches that had the record.
    commits: the offsets that their groups have stored for the partition, in the order of the history.
    """

    def __init__(self, reader: ApplicationReader, record: Stored, instances: Collection[int] = ()) -> None:
        self._reader, self._instances, self.record = reader, instances, record
        self.partition = partition = reader.partition_of(record)
        self.reads = [read for read in partition.reads if not instances or read.instance in instances]
        self.deliveries = [read for read in self.reads if record.offset in read.offsets]
        readers = {*instances, *(read.instance for read in self.reads)}
        self._groups = {commit.key for commit in reader.commit_attempts if commit.instance in readers}
        self._groups.update(name for name, group in reader.groups.items() if readers.intersection(group.instances))
        commits = (commit for name in partition.commits if name in self._groups for commit in partition.commits[name])
        self.commits = sorted(commits, key=lambda commit: commit.event.index)

    def of(self, other: Stored) -> InputSteps:
        """Return the steps of another input of the same service."""
        return InputSteps(self._reader, other, self._instances)

    @cached_property
    def passing_commit(self) -> GroupCommit | None:
        """The first stored offset beyond the record."""
        return next((commit for commit in self.commits if commit.offset > self.record.offset), None)

    @property
    def passed_at(self) -> int:
        """The index of the event of `passing_commit`, or `NEVER`."""
        return NEVER if self.passing_commit is None else self.passing_commit.event.index

    @cached_property
    def passing_request(self) -> ev.AppCommit | None:
        """The request of `passing_commit`."""
        stored = self.passing_commit
        requests = [
            request
            for request in self._reader.commit_attempts
            if stored and request.key in self._groups and request.index < stored.event.index
            if request.offsets.get(self.partition.key) == stored.offset
        ]
        return requests[-1] if requests else None

    @cached_property
    def end_after_commit(self) -> tuple[ev.AppCommit, ProcessEnd] | None:
        """`passing_request`, and the end of the process that sent it, if that has ended."""
        if (request := self.passing_request) is None:
            return None
        end = self._reader.ends.after(request.instance, request.index)
        return end and (request, end)

    @cached_property
    def jump(self) -> PolledRecords | None:
        """The fetch with which a consumer went on beyond the record, although no commit had sent it there.

        A process that has the record fetches ahead while it works, which is no jump.
        """
        if self.partition.key in self._reader.shared:  # the broker chooses the records of a share consumer
            return None
        beyond = [read for read in self.reads if read.from_offset > self.record.offset]
        if not self.deliveries:
            # A consumer may commit the position at which it begins, before its first fetch is answered.
            has_begun_there = len(beyond) == len(self.reads)
            return next((read for read in beyond if has_begun_there or read.answer.index < self.passed_at), None)
        last = self.deliveries[-1]
        end = self._reader.ends.after(last.instance, last.answer.index)
        groups = (group.instances for group in self._reader.groups.values() if last.instance in group.instances)
        peers, position = {last.instance}.union(*groups), last.offsets[-1] + 1
        first_commit = self.commits[0].event.index if self.commits else NEVER
        for read in beyond:
            if last.answer.index < read.answer.index < self.passed_at and read.instance in peers:
                is_reset = read.from_offset > position and read.answer.index < first_commit
                if is_reset or (end is not None and end.event <= read.answer.index and not self._has_record(read)):
                    return read
                position = max(position, read.offsets[-1] + 1 if read.offsets else read.from_offset)
        return None

    def _has_record(self, read: PolledRecords) -> bool:
        """Whether the process of this fetch has received the record."""
        life = self._reader.ends.lifetime(read.instance, read.answer.index)
        return any(delivery.instance == read.instance and delivery.answer.index in life for delivery in self.deliveries)

    def deletions(self) -> Iterator[tuple[int, int]]:
        """Yield each log start offset that retention has set for the partition, with the index of its event."""
        yield from ((deletion.log_start_offset, deletion.index) for deletion in self.partition.deletions)
        for fault in self._reader.faults.values():
            if self.partition.key in fault.event.log_starts:
                yield fault.event.log_starts[self.partition.key], fault.event.index

    @cached_property
    def failed_calls(self) -> list[ev.DependencyStep]:
        """The calls to a dependency that failed after their instance had fetched the record, and before the commit."""
        return [
            call
            for call in self._reader.failed_calls
            if any(
                read.instance == call.instance and read.asked.index < call.index < self.passed_at
                for read in self.deliveries
            )
        ]
