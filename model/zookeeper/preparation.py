"""The leader validates each write and turns it into a transaction (PrepRequestProcessor).

A write is proposed before earlier writes are applied, so the checks look at the outstanding changes first and at the
tree second. The checks run in ZooKeeper's order, which decides the error that a client gets.
"""

from collections import deque
from dataclasses import dataclass, replace
from typing import Any

from fencepost.model.protocol import zookeeper as zk
from fencepost.model.zookeeper import transactions as txns
from fencepost.model.zookeeper.access import fix_up_acls, is_allowed
from fencepost.model.zookeeper.data_tree import DataTree
from fencepost.model.zookeeper.paths import SPECIAL_PATHS, is_valid_path, parent_of

Identities = tuple[zk.Identity, ...]


class RefusedError(Exception):
    """A check failed; `error` is ZooKeeper's code."""

    def __init__(self, error: str) -> None:
        super().__init__(error)
        self.error = error


@dataclass(slots=True)
class ChangeRecord:
    """The fields of a znode that the checks need."""

    version: int
    cversion: int
    aversion: int
    owner: int
    child_count: int
    acl: zk.Acls

    def with_children(self, cversion: int, child_count: int) -> ChangeRecord:
        return ChangeRecord(self.version, cversion, self.aversion, self.owner, child_count, self.acl)


class Preparation:
    """Validates writes against a tree and the changes that are proposed but not yet applied."""

    def __init__(self, tree: DataTree) -> None:
        self._tree = tree
        #: The changes as (zxid, path) in order; and path -> (zxid of its last change, record or None if deleted)
        self._changes: deque[tuple[int, str]] = deque()
        self._changed: dict[str, tuple[int, ChangeRecord | None]] = {}

    def paths(self) -> list[str]:
        """Return the paths that have outstanding changes, sorted."""
        return sorted(self._changed)

    def prepare(
        self,
        zxid: int,
        session_id: int,
        operation: zk.WriteOp,
        identities: Identities,
        session_error: str | None,
    ) -> txns.Body:
        """Return the transaction for the operation. `session_error` is set if the session may not write."""
        if type(operation) is zk.CreateSessionOp:
            return txns.CreateSessionTxn(operation.timeout_us)
        if type(operation) is zk.CloseSessionOp:
            return self._close_session(zxid, session_id)
        if type(operation) is zk.MultiOp:
            return self._multi(zxid, session_id, operation, identities, session_error)
        try:
            if session_error is not None:
                raise RefusedError(session_error)
            body: txns.Body = self._single(zxid, session_id, operation, identities)
            return body
        except RefusedError as refused:
            return txns.ErrorTxn(refused.error)

    def applied(self, zxid: int) -> None:
        """Drop the outstanding changes up to `zxid`, because the tree now has them."""
        changes = self._changes
        while changes and changes[0][0] <= zxid:
            change_zxid, path = changes.popleft()
            changed = self._changed.get(path)
            if changed is not None and changed[0] == change_zxid:
                del self._changed[path]

    # --- single operations --------------------------------------------------------------------------------------------

    def _single(self, zxid: int, session_id: int, operation: Any, identities: Identities) -> Any:
        if type(operation) is zk.CreateOp:
            return self._create(zxid, session_id, operation, identities)
        if type(operation) is zk.DeleteOp:
            return self._delete(zxid, operation, identities)
        if type(operation) is zk.SetDataOp:
            return self._set_data(zxid, operation, identities)
        if type(operation) is zk.SetAclOp:
            return self._set_acl(zxid, operation, identities)
        assert isinstance(operation, zk.CheckOp)
        return self._check(operation, identities)

    def _create(self, zxid: int, session_id: int, operation: zk.CreateOp, identities: Identities) -> txns.CreateTxn:
        path = operation.path
        if "/" not in path or "\0" in path:
            raise RefusedError(zk.BADARGUMENTS)
        acl = self._fixed_acl(operation.acl, identities)
        parent_path = parent_of(path)
        parent = self._existing(parent_path)
        self._check_permission(parent.acl, zk.CREATE, identities)
        if operation.sequential:
            path = f"{path}{parent.cversion:010d}"
        self._check_path(path)
        if self._record(path) is not None:
            raise RefusedError(zk.NODEEXISTS)
        if parent.owner:
            raise RefusedError(zk.NOCHILDRENFOREPHEMERALS)
        cversion = parent.cversion + 1
        self._change(zxid, parent_path, parent.with_children(cversion, parent.child_count + 1))
        self._change(zxid, path, ChangeRecord(0, 0, 0, session_id if operation.ephemeral else 0, 0, acl))
        return txns.CreateTxn(path, operation.data, acl, operation.ephemeral, cversion)

    def _delete(self, zxid: int, operation: zk.DeleteOp, identities: Identities) -> txns.DeleteTxn:
        path = operation.path
        if "/" not in path or "\0" in path or path in SPECIAL_PATHS:
            raise RefusedError(zk.BADARGUMENTS)
        parent = self._existing(parent_of(path))
        self._check_permission(parent.acl, zk.DELETE, identities)
        node = self._existing(path)
        self._next_version(node.version, operation.version)
        if node.child_count:
            raise RefusedError(zk.NOTEMPTY)
        self._remove(zxid, path)
        return txns.DeleteTxn(path)

    def _set_data(self, zxid: int, operation: zk.SetDataOp, identities: Identities) -> txns.SetDataTxn:
        self._check_path(operation.path)
        node = self._existing(operation.path)
        self._check_permission(node.acl, zk.WRITE, identities)
        version = self._next_version(node.version, operation.version)
        changed = ChangeRecord(version, node.cversion, node.aversion, node.owner, node.child_count, node.acl)
        self._change(zxid, operation.path, changed)
        return txns.SetDataTxn(operation.path, operation.data, version)

    def _set_acl(self, zxid: int, operation: zk.SetAclOp, identities: Identities) -> txns.SetAclTxn:
        self._check_path(operation.path)
        acl = self._fixed_acl(operation.acl, identities)
        node = self._existing(operation.path)
        self._check_permission(node.acl, zk.ADMIN, identities)
        version = self._next_version(node.aversion, operation.version)
        self._change(zxid, operation.path, replace(node, aversion=version, acl=acl))
        return txns.SetAclTxn(operation.path, acl, version)

    def _check(self, operation: zk.CheckOp, identities: Identities) -> txns.CheckTxn:
        self._check_path(operation.path)
        node = self._existing(operation.path)
        self._check_permission(node.acl, zk.READ, identities)
        self._next_version(node.version, operation.version)
        return txns.CheckTxn(operation.path)

    # --- multi and session close --------------------------------------------------------------------------------------

    def _multi(
        self,
        zxid: int,
        session_id: int,
        operation: zk.MultiOp,
        identities: Identities,
        session_error: str | None,
    ) -> txns.MultiTxn:
        before = dict(self._changed)
        changes = len(self._changes)
        parts: list[Any] = []
        for part in operation.operations:
            try:
                if session_error is not None:
                    raise RefusedError(session_error)
                parts.append(self._single(zxid, session_id, part, identities))
            except RefusedError as refused:
                self._roll_back(before, changes)
                left = len(operation.operations) - len(parts) - 1
                return txns.MultiTxn(
                    (
                        *(txns.ErrorTxn(None) for _ in parts),
                        txns.ErrorTxn(refused.error),
                        *(txns.ErrorTxn(zk.RUNTIMEINCONSISTENCY) for _ in range(left)),
                    )
                )
        return txns.MultiTxn(tuple(parts))

    def _roll_back(self, before: dict[str, tuple[int, ChangeRecord | None]], changes: int) -> None:
        self._changed = before
        while len(self._changes) > changes:
            self._changes.pop()

    def _close_session(self, zxid: int, session_id: int) -> txns.CloseSessionTxn:
        paths = dict.fromkeys(self._tree.ephemerals(session_id))
        for path, (_, record) in self._changed.items():
            if record is not None and record.owner == session_id:
                paths[path] = None
            else:  # deleted, and perhaps created again by somebody else
                paths.pop(path, None)
        ordered = tuple(sorted(paths))
        for path in ordered:
            self._remove(zxid, path)
        return txns.CloseSessionTxn(ordered)

    # --- the checks ---------------------------------------------------------------------------------------------------

    def _check_path(self, path: str) -> None:
        if not is_valid_path(path):
            raise RefusedError(zk.BADARGUMENTS)

    def _fixed_acl(self, acls: zk.Acls, identities: Identities) -> zk.Acls:
        fixed = fix_up_acls(acls, identities)
        if fixed is None:
            raise RefusedError(zk.INVALIDACL)
        return fixed

    def _check_permission(self, acls: zk.Acls, permission: int, identities: Identities) -> None:
        if not is_allowed(acls, permission, identities):
            raise RefusedError(zk.NOAUTH)

    def _next_version(self, current: int, expected: int) -> int:
        """Return the version after this change. An expected version of -1 matches any."""
        if expected not in (-1, current):
            raise RefusedError(zk.BADVERSION)
        return current + 1

    # --- the tree with the outstanding changes ------------------------------------------------------------------------

    def _existing(self, path: str) -> ChangeRecord:
        record = self._record(path)
        if record is None:
            raise RefusedError(zk.NONODE)
        return record

    def _record(self, path: str) -> ChangeRecord | None:
        changed = self._changed.get(path)
        if changed is not None:
            return changed[1]
        node = self._tree.get(path)
        if node is None:
            return None
        return ChangeRecord(
            node.version, node.cversion, node.aversion, node.owner, self._tree.child_count(path), node.acl
        )

    def _change(self, zxid: int, path: str, record: ChangeRecord | None) -> None:
        self._changes.append((zxid, path))
        self._changed[path] = (zxid, record)

    def _remove(self, zxid: int, path: str) -> None:
        parent_path = parent_of(path)
        parent = self._existing(parent_path)
        self._change(zxid, parent_path, parent.with_children(parent.cversion, parent.child_count - 1))
        self._change(zxid, path, None)
