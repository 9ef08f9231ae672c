"""Preloads an ensemble with znodes, as if an earlier epoch had created them."""

from collections.abc import Iterable
from typing import Any

from fencepost.model.kernel.disk import Cell, Disk
from fencepost.model.protocol.zookeeper import OPEN_ACL
from fencepost.model.zookeeper.data_tree import DataTree, Snapshot
from fencepost.model.zookeeper.paths import parent_of
from fencepost.model.zookeeper.storage import (
    ACCEPTED_EPOCH_FILE,
    CURRENT_EPOCH_FILE,
    LOG_BASE_FILE,
    SNAPSHOT_FILE,
)
from fencepost.model.zookeeper.transactions import (
    Body,
    CreateSessionTxn,
    CreateTxn,
    ZkTransaction,
    epoch_of,
    zxid_of,
)

#: The session that owns the preloaded ephemeral znodes.
_SESSION_ID = 1


def synthesise(
    znodes: Iterable[tuple[str, Any]],
    ephemerals: Iterable[tuple[str, Any]] = (),
    session_timeout_us: int = 0,
) -> Snapshot:
    """Return a snapshot with the persistent `znodes`, created in epoch 1. They are (path, data), parents first.

    ephemerals: znodes of one session without a client. It expires `session_timeout_us` after the ensemble starts.
    Raises ValueError if a parent is missing or a path is given twice.
    """
    tree = DataTree()
    for path, data in znodes:
        _create(tree, path, data, 0)
    for number, (path, data) in enumerate(ephemerals):
        if number == 0:
            _apply(tree, _SESSION_ID, CreateSessionTxn(session_timeout_us))
        _create(tree, path, data, _SESSION_ID)
    return tree.snapshot()


def _create(tree: DataTree, path: str, data: Any, session_id: int) -> None:
    parent = tree.get(parent_of(path))
    if parent is None or tree.get(path) is not None:
        raise ValueError(f"{path}: {'its parent is missing' if parent is None else 'it already exists'}")
    _apply(tree, session_id, CreateTxn(path, data, OPEN_ACL, session_id != 0, parent.cversion + 1))


def _apply(tree: DataTree, session_id: int, body: Body) -> None:
    """Apply the next transaction of epoch 1. It is never logged, so it needs no digest."""
    tree.apply(ZkTransaction(max(tree.last_zxid, zxid_of(1, 0)) + 1, session_id, 0, body, ""))


def write_to_disk(disk: Disk, snapshot: Snapshot) -> None:
    """Write a snapshot durably to the empty disk of a server before its first start. All servers need the same one."""
    epoch = epoch_of(snapshot.zxid)
    for name, content in (
        (SNAPSHOT_FILE, snapshot),
        (LOG_BASE_FILE, snapshot.zxid),
        (ACCEPTED_EPOCH_FILE, epoch),
        (CURRENT_EPOCH_FILE, epoch),
    ):
        cell: Cell[Any] = disk.cell(name, content)
        cell.write(content)
        cell.synced(cell.written())
