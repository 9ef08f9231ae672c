"""Checksums of znodes, with which checkers compare a server's tree and snapshots with the committed transactions.

They are computed from the data itself, and not from the digest that a tree keeps.
"""

import zlib
from collections.abc import Mapping
from functools import lru_cache
from typing import Any

from fencepost.histories.zxids import folder_of
from fencepost.model.kernel.node import Node
from fencepost.model.zookeeper.data_tree import Znode
from fencepost.model.zookeeper.paths import SPECIAL_PATHS


@lru_cache(maxsize=4096)
def checksum(path: str, data: Any, version: int) -> int:
    """Return a positive number for this state of a znode, or 0 for one of the znodes that every new tree has."""
    return 0 if path in SPECIAL_PATHS else 1 + zlib.crc32(repr((path, data, version)).encode())


def observe_znodes(node: Node, what: str, zxid: int, znodes: Mapping[str, Znode]) -> None:
    """Record the sum of the checksums in each folder."""
    if not node.simulation.reports_copies:
        return
    rows: dict[str, int] = {}
    for path, znode in znodes.items():
        if number := checksum(path, znode.data, znode.version):
            folder = folder_of(path)
            rows[folder] = rows.get(folder, 0) + number
    node.observe("derived-state", value={"what": what, "offset": zxid, "rows": rows})
