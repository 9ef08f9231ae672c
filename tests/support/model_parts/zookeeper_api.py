"""A ZooKeeper client with a method for each operation. The model itself submits operations as data."""

from typing import Any

from fencepost.model.protocol.zookeeper import (
    OPEN_ACL,
    Acls,
    CreateOp,
    DeleteOp,
    ExistsOp,
    GetAclOp,
    GetChildrenOp,
    GetDataOp,
    MultiOp,
    MultiPart,
    SetAclOp,
    SetDataOp,
    SyncOp,
)
from fencepost.model.zookeeper.client import Callback, ZooKeeperClient


class ZooKeeperApi(ZooKeeperClient):
    def create(
        self,
        path: str,
        data: Any,
        callback: Callback,
        *context: Any,
        ephemeral: bool = False,
        sequential: bool = False,
        acl: Acls = OPEN_ACL,
    ) -> None:
        """Create a znode; the result has its path and stat."""
        self.submit(CreateOp(path, data, ephemeral, sequential, acl), callback, context)

    def delete(self, path: str, version: int, callback: Callback, *context: Any) -> None:
        """Delete a znode without children. version -1: any."""
        self.submit(DeleteOp(path, version), callback, context)

    def set_data(self, path: str, data: Any, version: int, callback: Callback, *context: Any) -> None:
        """Replace a znode's data; the result has the new stat."""
        self.submit(SetDataOp(path, data, version), callback, context)

    def set_acl(self, path: str, acl: Acls, version: int, callback: Callback, *context: Any) -> None:
        """Replace a znode's access control list; the version is the list's."""
        self.submit(SetAclOp(path, acl, version), callback, context)

    def get_data(self, path: str, callback: Callback, *context: Any, watch: bool = False) -> None:
        """Read the data and the stat."""
        self.submit(GetDataOp(path, watch), callback, context)

    def exists(self, path: str, callback: Callback, *context: Any, watch: bool = False) -> None:
        """Read the stat. If the znode does not exist, the error is NONODE, and a watch waits for its creation."""
        self.submit(ExistsOp(path, watch), callback, context)

    def get_children(self, path: str, callback: Callback, *context: Any, watch: bool = False) -> None:
        """Read the sorted names of the children, and the stat."""
        self.submit(GetChildrenOp(path, watch), callback, context)

    def get_acl(self, path: str, callback: Callback, *context: Any) -> None:
        """Read the access control list and the stat."""
        self.submit(GetAclOp(path), callback, context)

    def multi(self, operations: tuple[MultiPart, ...], callback: Callback, *context: Any) -> None:
        """Apply all operations atomically, or none of them."""
        self.submit(MultiOp(operations), callback, context)

    def sync(self, path: str, callback: Callback, *context: Any) -> None:
        """Make the server catch up with the leader before it serves the next request."""
        self.submit(SyncOp(path), callback, context)
