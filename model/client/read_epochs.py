"""Lets a consumer detect that a log was truncated below its position (KIP-320).

The consumer validates its position with OffsetsForLeaderEpoch after it loads a committed offset, and after the leader
epoch changes.
"""

from fencepost.model.protocol.data import OffsetsForLeaderEpochRequest, OffsetsForLeaderEpochResponse
from fencepost.model.protocol.group import TopicPartition

_UNKNOWN = -1


class ReadEpochs:
    """The leader epoch of the record before each position of one consumer."""

    __slots__ = ("_checked", "_read")

    def __init__(self) -> None:
        self._read: dict[TopicPartition, int] = {}
        #: partition -> the leader epoch in which the position was last validated
        self._checked: dict[TopicPartition, int] = {}

    def read_in(self, place: TopicPartition) -> int:
        """The leader epoch of the record before the position; -1 if it is unknown."""
        return self._read.get(place, _UNKNOWN)

    def note_committed(self, place: TopicPartition, epoch: int) -> None:
        """Record that the position was loaded from a committed offset with this leader epoch."""
        self._read[place] = epoch
        self._checked.pop(place, None)

    def note_read(self, place: TopicPartition, epoch: int) -> None:
        """Record the leader epoch of the last record that was read."""
        self._read[place] = epoch

    def question(self, place: TopicPartition, leader_epoch: int) -> OffsetsForLeaderEpochRequest | None:
        """Return the request that validates the position; None if it is valid already or cannot be validated."""
        if self.read_in(place) == _UNKNOWN or self._checked.get(place) == leader_epoch:
            self._checked[place] = leader_epoch
            return None
        return OffsetsForLeaderEpochRequest(*place, -1, leader_epoch, self.read_in(place))

    def take_answer(
        self, place: TopicPartition, leader_epoch: int, response: OffsetsForLeaderEpochResponse, position: int
    ) -> int:
        """Return the validated position: the old one, or the offset at which the leader's log diverges.

        If the leader does not know the epoch, return 0 (auto.offset.reset=earliest).
        """
        self._checked[place] = leader_epoch
        if response.end_offset < position:
            self._read[place] = response.leader_epoch
        return max(0, min(position, response.end_offset))
