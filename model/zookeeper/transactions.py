"""Transactions: writes that the leader has validated, so that applying them cannot fail.

As in ZooKeeper, a failed write is a transaction too (`ErrorTxn`). It uses a zxid and is logged.
"""

import hashlib
from typing import Any, NamedTuple

from fencepost.model.protocol.zookeeper import Acls

#: A zxid is an epoch and a counter; the counter has this many bits.
COUNTER_BITS = 32


def zxid_of(epoch: int, counter: int) -> int:
    """Return the zxid of an epoch's `counter`-th transaction."""
    return epoch << COUNTER_BITS | counter


def epoch_of(zxid: int) -> int:
    return zxid >> COUNTER_BITS


def counter_of(zxid: int) -> int:
    """Return the counter of a zxid. 0 marks the start of an epoch, and no transaction has it."""
    return zxid & ((1 << COUNTER_BITS) - 1)


class CreateTxn(NamedTuple):
    """Create a znode; `parent_cversion` is the parent's count of created children afterwards."""

    path: str
    data: Any
    acl: Acls
    ephemeral: bool
    parent_cversion: int


class DeleteTxn(NamedTuple):
    """Delete a znode."""

    path: str


class SetDataTxn(NamedTuple):
    """Replace the data; `version` is the one afterwards."""

    path: str
    data: Any
    version: int


class SetAclTxn(NamedTuple):
    """Replace the access control list; `version` is the one afterwards."""

    path: str
    acl: Acls
    version: int


class CheckTxn(NamedTuple):
    """A check in a multi has passed. It changes nothing."""

    path: str


class CreateSessionTxn(NamedTuple):
    """Create the transaction's session with its negotiated timeout."""

    timeout_us: int


class CloseSessionTxn(NamedTuple):
    """Close the transaction's session and delete its ephemeral znodes, which are at `paths`."""

    paths: tuple[str, ...]


class ErrorTxn(NamedTuple):
    """A failed write. It changes nothing. In a failed multi, the parts before the failed one have `error` None."""

    error: str | None


class MultiTxn(NamedTuple):
    """Several changes under one zxid; when one failed, every part is an `ErrorTxn`."""

    parts: tuple[CreateTxn | DeleteTxn | SetDataTxn | CheckTxn | ErrorTxn, ...]


Body = (
    CreateTxn | DeleteTxn | SetDataTxn | SetAclTxn | CheckTxn | CreateSessionTxn | CloseSessionTxn | ErrorTxn | MultiTxn
)


def kind_of(body: Body) -> str:
    """Return the kind's name in histories, such as Create or Multi. Every failed write is an Error."""
    is_failed = type(body) is MultiTxn and body.parts and type(body.parts[0]) is ErrorTxn
    return "Error" if is_failed else type(body).__name__[:-3]


class ZkTransaction(NamedTuple):
    """A logged transaction.

    session_id, cxid: the client's session and its number for the request.
    digest: a hash of the other fields. Checkers compare transactions by it.
    """

    zxid: int
    session_id: int
    cxid: int
    body: Body
    digest: str


def transaction(zxid: int, session_id: int, cxid: int, body: Body) -> ZkTransaction:
    """Return a transaction with its digest."""
    material = repr((zxid, session_id, cxid, type(body).__name__, body)).encode()
    return ZkTransaction(zxid, session_id, cxid, body, hashlib.blake2b(material, digest_size=6).hexdigest())
