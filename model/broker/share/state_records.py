"""The records of __share_group_state. A key's state is its last snapshot, with the updates that follow it."""

from dataclasses import dataclass
from typing import NamedTuple

from fencepost.histories.offset_ranges import offsets_in, ranges_of
from fencepost.model.protocol.share_group import ShareState, StoredRange


@dataclass(frozen=True, slots=True)
class ShareSnapshot:
    state: ShareState

    def __str__(self) -> str:
        return f"snapshot(s{self.state.state_epoch} {ShareUpdate(*self.state[1:])})"


class ShareUpdate(NamedTuple):
    """The record of a change to a share-partition. It has only the changed ranges, and no state epoch."""

    leader_epoch: int
    start_offset: int
    ranges: tuple[StoredRange, ...] = ()

    def __str__(self) -> str:
        ranges = "".join(
            f" {span.first}-{span.last}:{'done' if span.is_finished else span.deliveries}" for span in self.ranges
        )
        return f"e{self.leader_epoch} from {self.start_offset}{ranges}"


def stored_ranges(offsets: dict[int, tuple[bool, int]]) -> tuple[StoredRange, ...]:
    """Return the ranges for offset -> (whether it is finished, its delivery count)."""
    return tuple(StoredRange(first, last, *value) for first, last, value in ranges_of(sorted(offsets.items())))


def updated(state: ShareState, update: ShareUpdate) -> ShareState:
    """Return the state after an update.

    Writes can overtake each other, so the start offset never falls, and a finished record stays so. In Kafka the last
    start offset wins, and then the higher delivery count (PersisterStateBatchCombiner; SHARE-LATE-WRITE).
    """
    start_offset = max(state.start_offset, update.start_offset)
    offsets: dict[int, tuple[bool, int]] = {}
    ranges = [(span.first, span.last, span[2:]) for span in (*state.ranges, *update.ranges)]
    for offset, value in offsets_in(ranges, start_offset):
        offsets[offset] = max(value, offsets.get(offset, value))
    return ShareState(state.state_epoch, update.leader_epoch, start_offset, stored_ranges(offsets))
