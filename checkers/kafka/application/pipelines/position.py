"""How far the consumers of a pipeline have come in one input partition."""

from collections.abc import Sequence

from fencepost.checkers.kafka.application import expiry
from fencepost.checkers.kafka.application.group_fetches import start_at_end
from fencepost.checkers.kafka.application.groups import fetch_position
from fencepost.checkers.kafka.application.progress import ApplicationProgress
from fencepost.checkers.kafka.guarantees.traffic import Partition, PolledRecords

#: A consumer that has got no record for this long is not about to go back, and a relay is not about to retry.
QUIET_US = 5_000_000


class Position:
    """Decides which records of an input partition a pipeline's consumers have passed for good.

    instances: those of the pipeline's service; none if that is not known.
    worked_to: the offset of the last input that has an output.
    shares: the share groups in which the service reads the partition.
    """

    def __init__(
        self, progress: ApplicationProgress, partition: Partition, instances: Sequence[int], worked_to: int
    ) -> None:
        self._progress, self._partition, self._worked_to = progress, partition, worked_to
        reader = progress.reader
        # Another service may read the same topic, and its progress says nothing about this one.
        instance_reads = [read for read in partition.reads if read.instance in instances]
        groups = (
            {commit_attempt.key for commit_attempt in reader.commit_attempts if commit_attempt.instance in instances}
            if instance_reads
            else partition.commits
        )
        self._reads = instance_reads or partition.reads
        self._commits = [
            commits
            for group, commits in partition.commits.items()
            if group in groups and group not in progress.replaced
        ]
        starts = (start_at_end(reader, partition, group, self._reads) for group in partition.commits if group in groups)
        self._start = min(starts, default=0)
        joined = {
            name for name, group in reader.groups.items() if not instance_reads or set(group.instances) & set(instances)
        }
        self.shares = [share for name, share in reader.shared.get(partition.key, {}).items() if name in joined]
        self._deliveries: dict[int, list[PolledRecords]] = {}
        for read in self._reads:
            for offset in read.offsets:
                self._deliveries.setdefault(offset, []).append(read)
        fetched_us = max((read.answer.time_us for read in self._reads if read.offsets), default=0)
        self._idle_us = progress.now_us - max(fetched_us, progress.healed_us)

    def deliveries(self, offset: int) -> Sequence[PolledRecords]:
        """Return the fetches that had this record."""
        return self._deliveries.get(offset, ())

    def has_expired_unread(self, offset: int) -> bool:
        """Whether a consumer has asked for the partition, but retention had deleted the record."""
        log = self._partition.log
        if log is None or offset >= log.expired_below or not self._reads or self.deliveries(offset):
            return False
        return expiry.deletion_of(self._partition, offset) is not None

    def is_before_start(self, offset: int) -> bool:
        """Whether the record is older than the feed and the service's groups, which began at the end of the log."""
        return offset < self._start and not self.shares

    def was_passed_in_setup(self, offset: int) -> bool:
        """Whether the group had committed past this record before the application began."""
        began = self._progress.reader.app_header.first_event
        return any(
            commit.offset > offset and commit.event.index < began for commits in self._commits for commit in commits
        )

    def has_passed(self, offset: int) -> bool:
        """Whether the consumers are done with this record, so that a missing output will not come."""
        if self.shares:  # they get records in any order
            is_finished = all(share.is_finished(offset) for share in self.shares)
            names = [share.group for share in self.shares]
            others = [
                commits
                for name, commits in self._partition.commits.items()
                if name not in names and commits in self._commits
            ]
            return is_finished and all(offset < commits[-1].offset for commits in others)
        if self.has_expired_unread(offset) or self._has_jumped_over(offset):
            return True
        if self._commits:
            return offset < min(commits[-1].offset for commits in self._commits)
        return offset < self._worked_to and not self._may_be_in_work(offset)

    def _has_jumped_over(self, offset: int) -> bool:
        position, log = fetch_position(self._reads), self._partition.log
        is_quiet = self._idle_us >= QUIET_US or (log is not None and position >= log.next_offset)
        return offset < position and is_quiet and not self.deliveries(offset)

    def _may_be_in_work(self, offset: int) -> bool:
        """Whether a process may still be working on this record.

        Without commits, a process that has fetched a record may finish it after later ones.
        """
        reader = self._progress.reader
        if (
            not reader.app_header.was_stopped
            or reader.app_header.must_catch_up
            or self._idle_us >= self._progress.limit_us
        ):
            return False
        is_held = any(not reader.has_ended_since(read.instance, read.answer.index) for read in self.deliveries(offset))
        return is_held or self._idle_us < QUIET_US
