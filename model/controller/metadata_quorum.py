"""The controller's view of its Raft replica."""

from collections.abc import Callable
from typing import Any, Protocol

from fencepost.model.protocol.raft import SnapshotId, Voter
from fencepost.model.raft.listener import RaftListener


class MetadataQuorum(Protocol):
    """The part of the Raft replica that the controller uses."""

    state: str
    epoch: int

    @property
    def high_watermark(self) -> int | None:
        """The committed offset that this replica knows."""

    @property
    def next_offset(self) -> int:
        """The offset that the next appended record gets."""

    def register(self, listener: RaftListener) -> None:
        """Notify `listener` of commits, snapshots and leader changes."""

    def append(self, epoch: int, records: tuple[Any, ...]) -> int:
        """Append one batch and return its first offset. Raises NotLeaderError."""

    def resign(self, epoch: int) -> None:
        """Give up the leadership of that epoch; does nothing if the epoch has ended."""

    def freeze_snapshot(self, snapshot_id: SnapshotId, entries: tuple[Any, ...], digest: str) -> bool:
        """Write a snapshot of the committed state."""

    def add_voter(self, voter: Voter, answer: Callable[..., None], *args: Any) -> None:
        """Make a replica a voter; `answer(error or None, *args)` follows."""

    def remove_voter(self, voter: Voter, answer: Callable[..., None], *args: Any) -> None:
        """Make a voter an observer; `answer(error or None, *args)` follows."""
