"""Kafka's coordinator validates a write when it decides on it, and appends it with a batch a little later.

*CommittedOffsetNeverOverwrittenByStaleGeneration*, *AtMostOnceOwner*, *OffsetInUseNeverExpires.* If the group has
changed while a commit or a tombstone waited in a batch, its comparison with the members is counted as not checked.
"""

from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev

_CHANGES = ev.GroupGeneration, ev.GroupAssignment, ev.GroupMemberRemoved, ev.ConsumerGroupChanged


def has_changed_in_batch(state: SharedState, write: ev.OffsetsAccepted | ev.Tombstone) -> bool:
    """Return whether the coordinator has changed the group between its decision and the append."""
    if write.batched_us is None:
        return False
    change = state.timeline.last(write.index, *_CHANGES, node=write.node, key=write.key)
    return change is not None and change.time_us >= write.batched_us
