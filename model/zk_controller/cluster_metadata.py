"""Reports the Kafka metadata that a ZooKeeper server has applied, as `metadata-applied` observations.

The server plays the role of a KRaft controller for the checkers. It reports each committed transaction that changes
Kafka's metadata, with the records and the digest of the resulting image, under the epoch of the zxid.
"""

from collections.abc import Iterable
from typing import Any

from fencepost.model.controller.result import record_as_data
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.image import MetadataImage
from fencepost.model.zk_controller.metadata_records import MetadataRecords, TreeNode, offset_of
from fencepost.model.zookeeper.transactions import ZkTransaction, epoch_of


class ClusterMetadata:
    """Tracks the metadata of one Kafka cluster (one chroot) on one server.

    node: the ZooKeeper server.
    image: the result of the transactions so far. A broker epoch is a czxid; a partition epoch is a znode version.
    last_zxid: the last tracked transaction. If the server's tree is at another zxid, call `resync` before `apply`.
    """

    def __init__(self, node: Node, chroot: str = "") -> None:
        self.node = node
        self._records = MetadataRecords(chroot)
        self.image = MetadataImage()
        self.last_zxid = 0

    def load(self, tree: Iterable[TreeNode], last_zxid: int) -> None:
        """Initialize from a whole tree, without reporting it."""
        for offset, record in self._records.resync(tree, last_zxid):
            self.image.apply(record, offset)
        self.last_zxid = last_zxid

    def resync(self, tree: Iterable[TreeNode], last_zxid: int) -> None:
        """Catch up with a tree that jumped to `last_zxid`, by a snapshot or by replaying the log on disk."""
        self._report(self._records.resync(tree, last_zxid), last_zxid, offset_of(last_zxid + 1))

    def apply(self, transaction: ZkTransaction) -> None:
        """Report the transaction that follows `last_zxid`."""
        records = self._records.apply(transaction.zxid, transaction.body)
        self._report(records, transaction.zxid, records[-1][0] + 1 if records else 0)

    def _report(self, records: list[tuple[int, Any]], zxid: int, end_offset: int) -> None:
        self.last_zxid = zxid
        for offset, record in records:
            self.image.apply(record, offset)
        if records:
            value = {
                "end_offset": end_offset,
                "digest": self.image.digest,
                "role": "controller",
                "records": [[offset, *record_as_data(record)] for offset, record in records],
            }
            self.node.observe("metadata-applied", value=value, leader_epoch=epoch_of(zxid))
