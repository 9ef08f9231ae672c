"""Replays ZooKeeper's committed transactions, for a comparison with the trees and snapshots of its servers.

The history has a checksum of each znode that a transaction writes. A server reports their sum for each folder.
"""

from bisect import bisect_right

from fencepost.histories import vocabulary as ev
from fencepost.histories.zxids import folder_of

#: The lower half of a zxid counts the transactions of its epoch.
_COUNTER = 0xFFFFFFFF


class CommittedTrees:
    """The tree after each committed transaction."""

    def __init__(self) -> None:
        self._checksums: dict[str, int] = {}
        self._zxids = [0]
        self._folders: list[dict[str, int]] = [{}]

    def take(self, event: ev.ZkCommitted) -> None:
        """Apply the next transaction."""
        folders = dict(self._folders[-1])
        for path, checksum in event.znodes.items():
            folder = folder_of(path)
            folders[folder] = folders.get(folder, 0) + checksum - self._checksums.get(path, 0)
            self._checksums[path] = checksum
        self._zxids.append(event.zxid)
        self._folders.append(folders)

    def wrong_folders(self, report: ev.DerivedState, is_established: bool) -> list[str] | None:
        """Return the folders in which a tree differs from the committed one. None if its zxid was not committed.

        A new leader's tree is at the start of its epoch, which follows all transactions of earlier epochs.
        is_established: the epoch of the tree's zxid has had a leader.
        """
        place = bisect_right(self._zxids, report.offset) - 1
        is_start = not report.offset & _COUNTER and is_established
        if self._zxids[place] != report.offset and not is_start:
            return None
        folders = self._folders[place]
        return sorted(name for name in {**folders, **report.rows} if folders.get(name, 0) != report.rows.get(name, 0))
