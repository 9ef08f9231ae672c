"""Derives where a share group may begin in a partition, from its settings and the leader's log.

Example: the group has share.auto.offset.reset=earliest, and the log starts at 0. If the leader begins at offset 10, the
group is still owed the records from offset 0 on.
"""

from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.durations import reset_duration_us


def highest_reset_offset(state: SharedState, loaded: ev.ShareLoaded) -> int:
    """Return the highest offset that share.auto.offset.reset can have given to this loading."""
    resets = state.settings.of_group(loaded.node, loaded.group, "share.auto.offset.reset", "latest")
    return max(_reset_offset(state, loaded, reset) for reset in resets)


def highest_stored_offset(state: SharedState, loaded: ev.ShareLoaded, share_partition: str) -> int:
    """Return the highest start offset that a leader has stored, or that an administrator has asked for."""
    timeline = state.timeline
    # A real client's requests are not in the history, so for them the coordinator's change must do.
    causes = ("write",) if ev.SharePoll.F in timeline.header.operations else ("write", "initialize", "reset")
    stored = [
        change.state[2]
        for change in timeline.all(ev.ShareStateChanged)
        if change.share_partition == share_partition and change.why in causes and change.state is not None
    ]
    requests = timeline.all(ev.AlterShareOffsets, key=loaded.group)
    return max([0, *stored, *(request.offset or 0 for request in requests if request.topic == topic_of(loaded.key))])


def _reset_offset(state: SharedState, loaded: ev.ShareLoaded, reset: str) -> int:
    partition = state.ledger.of(loaded)
    log = partition.replica(loaded.node)
    if reset == "earliest":
        return log.start
    if reset.startswith("by_duration"):
        for entry in log.entries[log.start :]:
            append = None if entry.offset in log.absent else state.appends.of(partition, entry)
            if append is not None and state.clocks.longest_age_us(append, loaded) <= reset_duration_us(reset):
                return entry.offset
    return log.end if log.high_watermark is None else log.high_watermark
