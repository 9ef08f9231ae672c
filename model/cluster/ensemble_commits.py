"""Records what the ensemble commits: Kafka's metadata, and the offsets and partition owners of consumer groups.

Each transaction is recorded once, by the first server that knows it is committed. A new leader may have applied
transactions that were uncommitted before its election. They are committed now, and are recorded first. An offset is
recorded as `offset-commit-accepted`, like a coordinator's; the zxid gives the order.
"""

from collections.abc import Iterator

from fencepost.model.kernel.node import Node
from fencepost.model.protocol.group import partition_name
from fencepost.model.zk_client.offset_znodes import NO_OFFSET
from fencepost.model.zk_client.znodes import OFFSETS, OWNERS, partition_of
from fencepost.model.zk_controller import znodes
from fencepost.model.zk_controller.cluster_metadata import ClusterMetadata
from fencepost.model.zookeeper import transactions as txns
from fencepost.model.zookeeper.checksums import checksum


class EnsembleCommits:
    """Observes the transactions of one cluster."""

    def __init__(self, node: Node) -> None:
        self._metadata = ClusterMetadata(node)
        #: Whether a KRaft controller holds /controller.
        self.is_claimed = False

    def on_committed(self, node: Node, transaction: txns.ZkTransaction, is_by_operator: bool) -> None:
        """Record the transaction, unless another server has already reported it."""
        if transaction.zxid > self._metadata.last_zxid:
            self._metadata.node = node
            self._metadata.apply(transaction)
            checksums = {change.path: _checksum_after(change) for change in changes_of(transaction.body)}
            value = {"zxid": transaction.zxid, "znodes": checksums}
            announced = [path for change in changes_of(transaction.body) if (path := _announced_by(change))]
            node.observe("zk-committed", value={**value, "announces": announced} if announced else value)
            was_claimed = self.is_claimed
            for change in changes_of(transaction.body):
                if change.path == znodes.CONTROLLER:
                    self.is_claimed = not isinstance(change, txns.DeleteTxn) and change.data.kraft_controller_epoch >= 0
                    if self.is_claimed and isinstance(change, txns.CreateTxn):
                        node.at_point("migration.claim-committed")
                if isinstance(change, txns.DeleteTxn):
                    _observe_owner(node, change.path, None, transaction)
                else:
                    _observe_offset(node, change, transaction)
                    if isinstance(change, txns.CreateTxn):
                        _observe_owner(node, change.path, change.data, transaction)
            # If the quorum loses /controller in any other way, that is no rollback, and no broker may be elected.
            if was_claimed and not self.is_claimed and is_by_operator:
                node.observe("migration-released")


def changes_of(body: txns.Body) -> Iterator[txns.CreateTxn | txns.DeleteTxn | txns.SetDataTxn]:
    """Yield the changes of znodes that a transaction makes."""
    if isinstance(body, txns.CloseSessionTxn):
        yield from map(txns.DeleteTxn, body.paths)
    for part in body.parts if isinstance(body, txns.MultiTxn) else (body,):
        if isinstance(part, txns.CreateTxn | txns.DeleteTxn | txns.SetDataTxn):
            yield part


def _announced_by(change: txns.CreateTxn | txns.DeleteTxn | txns.SetDataTxn) -> str | None:
    if isinstance(change, txns.CreateTxn) and isinstance(change.data, znodes.AclChangeZnode | znodes.ConfigChangeZnode):
        return znodes.announced_path(change.data)
    return None


def _checksum_after(change: txns.CreateTxn | txns.DeleteTxn | txns.SetDataTxn) -> int:
    if isinstance(change, txns.DeleteTxn):
        return 0
    return checksum(change.path, change.data, change.version if isinstance(change, txns.SetDataTxn) else 0)


def _observe_offset(node: Node, change: txns.CreateTxn | txns.SetDataTxn, transaction: txns.ZkTransaction) -> None:
    found = partition_of(change.path, OFFSETS)
    if found is None or int(change.data) == NO_OFFSET:
        return
    group, place = found
    name = partition_name(place)
    value = {
        "store": "zookeeper",
        "session": transaction.session_id,
        "offsets": {name: int(change.data)},
        "zxid": transaction.zxid,
    }
    node.observe("offset-commit-accepted", key=group, value=value)


def _observe_owner(node: Node, path: str, owner: str | None, transaction: txns.ZkTransaction) -> None:
    found = partition_of(path, OWNERS)
    if found is not None:
        group, place = found
        value = {
            "partition": partition_name(place),
            "owner": owner,
            "session": transaction.session_id,
            "zxid": transaction.zxid,
        }
        node.observe("partition-owned", key=group, value=value)
