"""Records the offsets and partition owners that consumer groups commit to ZooKeeper.

Each transaction is recorded once, by the first server that knows it is committed. An offset is recorded as
`offset-commit-accepted`, like a coordinator's; the zxid gives the order.
"""

from collections.abc import Iterator

from fencepost.model.kernel.node import Node
from fencepost.model.protocol.group import partition_name
from fencepost.model.zk_client.offset_znodes import NO_OFFSET
from fencepost.model.zk_client.znodes import OFFSETS, OWNERS, partition_of
from fencepost.model.zookeeper.transactions import (
    Body,
    CloseSessionTxn,
    CreateTxn,
    DeleteTxn,
    MultiTxn,
    SetDataTxn,
    Transaction,
)


class EnsembleOffsets:
    """Observes the consumer groups of one cluster."""

    def __init__(self) -> None:
        self._last_zxid = 0

    def on_committed(self, node: Node, transaction: Transaction) -> None:
        """Record the transaction, unless another server has already reported it."""
        if transaction.zxid > self._last_zxid:
            self._last_zxid = transaction.zxid
            for change in _changes(transaction.body):
                if isinstance(change, DeleteTxn):
                    _observe_owner(node, change.path, None, transaction)
                else:
                    _observe_offset(node, change, transaction)
                    if isinstance(change, CreateTxn):
                        _observe_owner(node, change.path, change.data, transaction)


def _changes(body: Body) -> Iterator[CreateTxn | DeleteTxn | SetDataTxn]:
    if isinstance(body, CloseSessionTxn):
        yield from map(DeleteTxn, body.paths)
    for part in body.parts if isinstance(body, MultiTxn) else (body,):
        if isinstance(part, CreateTxn | DeleteTxn | SetDataTxn):
            yield part


def _observe_offset(node: Node, change: CreateTxn | SetDataTxn, transaction: Transaction) -> None:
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


def _observe_owner(node: Node, path: str, owner: str | None, transaction: Transaction) -> None:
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
