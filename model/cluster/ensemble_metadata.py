"""Records the ensemble's committed transactions in the history, as Kafka metadata.

Each transaction is recorded once, by the first server that knows it is committed. A new leader may have applied
transactions that were uncommitted before its election. They are committed now, and are recorded first.
"""

from fencepost.model.kernel.node import Node
from fencepost.model.zk_controller.cluster_metadata import ClusterMetadata
from fencepost.model.zookeeper.transactions import Transaction


class EnsembleMetadata:
    """Observes the metadata of one cluster as the ensemble commits it."""

    def __init__(self, node: Node) -> None:
        self._metadata = ClusterMetadata(node)

    def on_committed(self, node: Node, transaction: Transaction) -> None:
        """Record the transaction, unless another server has already reported it."""
        if transaction.zxid > self._metadata.last_zxid:
            self._metadata.node = node
            self._metadata.apply(transaction)
