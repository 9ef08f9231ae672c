"""Explains skipped input by the offset at which a consumer has resumed.

No request shows `auto.offset.reset`. But that setting applies only without a valid committed offset, so a consumer that
begins beyond one has chosen its position itself.
"""

from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.kafka.application.reset_policy import began_at_end
from fencepost.checkers.kafka.guarantees.damage import Blame, Party
from fencepost.checkers.kafka.guarantees.traffic import Partition, Read, Stored


def past_commit(reader: ApplicationReader, record: Stored) -> tuple[Blame, tuple[int, ...]] | None:
    """Explain a skipped record by a fetch that passed it while it was uncommitted; or return None."""
    partition = reader.partitions.get(str(record.send.sent.key))
    if partition is None or partition.key in reader.expired or partition.deletions or partition.key in reader.shared:
        return None
    if (jump := _jump_past(reader, partition, record.offset)) is None:
        return None
    groups = {commit.key for commit in reader.commit_attempts if commit.instance == jump.instance}
    groups.update(name for name, group in reader.groups.items() if jump.instance in group.instances)
    committed = [
        commit.offset
        for group, commits in partition.commits.items()
        for commit in commits
        if group in groups and commit.event.index < jump.answer.index
    ]
    is_restarted = reader.ends.lifetime(jump.instance, jump.answer.index).start > 0
    who = f"{'after its restart, ' if is_restarted else ''}{reader.app_header.name_of(jump.instance or 0)}"
    what, events = f"{who} went on at offset {jump.from_offset} of {partition.key}", (jump.answer.index,)
    if committed and max(committed) <= record.offset:
        why = f"{what}, although its group had committed only offset {max(committed)}"
        return Party.APPLICATION.blamed(why, "Do not seek past input that is not processed"), events
    if committed or not is_restarted:
        return None
    if not (reader.commit_attempts or reader.app_header.committing):
        return Party.APPLICATION.blamed(f"it commits no offsets, and {what}"), events
    return began_at_end(f"the group had no offset for that partition yet, and {what}"), events


def _jump_past(reader: ApplicationReader, partition: Partition, offset: int) -> Read | None:
    """Return the first fetch beyond a record that no living process had received."""
    later = [read for read in partition.reads if read.from_offset > offset]
    for last in [read for read in partition.reads if offset in read.offsets][-1:]:
        peers = {last.instance}.union(
            *(group.instances for group in reader.groups.values() if last.instance in group.instances)
        )
        end = reader.ends.after(last.instance, last.answer.index)
        later = [read for read in later if end and read.instance in peers and read.answer.index >= end.event]
    return next(iter(later), None)
