"""The client-facing side of a server: connections, reads, watches and the order of responses.

The server serves reads from its own tree, however stale that is. It forwards writes to the leader. The responses on one
connection keep the order of the requests, so a client reads its own writes (CommitProcessor, FinalRequestProcessor).
"""

from collections import deque
from typing import Any, Protocol

from fencepost.model.configuration.modelled import ZooKeeperConfig
from fencepost.model.kernel.connection import Connection, Reply
from fencepost.model.kernel.fencing_checks import fencing_check
from fencepost.model.kernel.node import Node
from fencepost.model.kernel.process import WorkQueue
from fencepost.model.protocol import zookeeper as zk
from fencepost.model.zookeeper.access import is_allowed, visible_acls
from fencepost.model.zookeeper.data_tree import Applied, DataTree
from fencepost.model.zookeeper.transactions import CloseSessionTxn, CreateSessionTxn, ZkTransaction
from fencepost.model.zookeeper.watches import Watches

_READS = (zk.GetDataOp, zk.GetChildrenOp, zk.ExistsOp, zk.GetAclOp, zk.SetWatchesOp)


class Upstream(Protocol):
    """The server's access to the leader: the `Leader` itself, or a `Learner`."""

    def submit(self, session_id: int, cxid: int, operation: zk.Operation, identities: tuple[zk.Identity, ...]) -> None:
        """Pass a write or a sync to the leader."""

    def revalidate(self, session_id: int, timeout_us: int) -> None:
        """Check that a session is alive and move it to this server. `ClientService.on_revalidated` gets the result."""

    def touch(self, session_id: int, timeout_us: int) -> None:
        """Report that a session's client is active."""

    def read_error(self, session_id: int) -> str | None:
        """Return the error for a read in this session, or None. Only the leader can check sessions."""

    @property
    def answers_sync_itself(self) -> bool:
        """Whether this server responds to a sync without asking another. True for the leader."""


class ClientConnection:
    """One client's connection. `waiting` holds the requests that have no response yet, in order."""

    __slots__ = ("identities", "reply", "session_id", "timeout_us", "waiting")

    def __init__(self, reply: Reply, timeout_us: int, identities: tuple[zk.Identity, ...]) -> None:
        self.reply = reply
        self.session_id = 0
        self.timeout_us = timeout_us
        self.identities = identities
        self.waiting: deque[zk.ClientRequest] = deque()


class ClientService:
    """Serves the clients of one server. While the server has no leader, `upstream` is None and clients are refused."""

    def __init__(self, node: Node, config: ZooKeeperConfig, tree: DataTree) -> None:
        self.upstream: Upstream | None = None
        self._node = node
        self._tree = tree
        self._config = config
        self._read_work_us = config.read_work_us
        self._child_work_us = config.child_work_us
        self._work_queue = WorkQueue(node)
        self._next_session_id = (node.node_id << 40) + node.now_us
        self._connections: dict[Connection, ClientConnection] = {}
        #: session -> its connection here, also while the session is being created or revalidated
        self._sessions: dict[int, ClientConnection] = {}
        self._watches: Watches[ClientConnection] = Watches(self._notify)
        node.handlers[zk.ConnectRequest] = self.on_connect
        node.handlers[zk.ClientRequest] = self.on_request
        node.handlers[zk.ClientPing] = self.on_ping

    def serve(self, upstream: Upstream, tree: DataTree) -> None:
        """Start accepting clients."""
        self.upstream = upstream
        self._tree = tree

    def stop(self) -> None:
        """Disconnect all clients, because the server has lost its leader."""
        self.upstream = None
        for connection in list(self._connections.values()):
            self._drop(connection)

    @property
    def clients(self) -> int:
        """The number of connected clients."""
        return len(self._connections)

    # --- safety checks ------------------------------------------------------------------------------------------------

    @fencing_check
    def is_behind_client(self, last_zxid_seen: int) -> bool:
        """Return whether the client has seen a later zxid than this server. If so, it must not read from here."""
        return last_zxid_seen > self._tree.last_zxid

    def negotiated_timeout_us(self, asked_us: int) -> int:
        """Return the requested session timeout, limited to the configured bounds."""
        return self._config.session_timeout_us(asked_us)

    def is_answered_here(self, operation: zk.Operation) -> bool:
        """Return whether this server responds locally: to a read, or to a sync if it is the leader."""
        if type(operation) is zk.SyncOp:
            return self.upstream is not None and self.upstream.answers_sync_itself
        return type(operation) in _READS

    # --- connections --------------------------------------------------------------------------------------------------

    def on_connect(self, request: zk.ConnectRequest, reply: Reply) -> None:
        """Create a session for a client, or resume its existing one."""
        if self.upstream is None or self.is_behind_client(request.last_zxid_seen):
            reply.connection.refuse()
            return
        connection = ClientConnection(reply, self.negotiated_timeout_us(request.timeout_us), request.identities)
        self._connections[reply.connection] = connection
        if request.session_id == 0:
            self._attach(connection, self.new_session_id(), request)
            operation = zk.CreateSessionOp(connection.timeout_us)
            self.upstream.submit(connection.session_id, 0, operation, connection.identities)
        else:
            former = self._sessions.get(request.session_id)
            if former is not None:
                self._drop(former)
            self._attach(connection, request.session_id, request)
            self.upstream.revalidate(connection.session_id, connection.timeout_us)

    def new_session_id(self) -> int:
        """Return a session id that is unique in the ensemble."""
        self._next_session_id += 1
        return self._next_session_id

    def _attach(self, connection: ClientConnection, session_id: int, request: zk.ConnectRequest) -> None:
        connection.session_id = session_id
        self._sessions[session_id] = connection
        value = {
            "session": session_id,
            "new": request.session_id == 0,
            "zxid": self._tree.last_zxid,
            "last_zxid_seen": request.last_zxid_seen,
        }
        self._node.observe("zk-session-attached", value=value)

    def on_revalidated(self, session_id: int, valid: bool) -> None:
        """Accept or reject a reconnecting client after the leader has checked its session."""
        connection = self._sessions.get(session_id)
        if connection is None:
            return
        if valid:
            connection.reply.push(zk.ConnectResponse(session_id, connection.timeout_us))
        else:
            connection.reply.push(zk.ConnectResponse(0, 0))
            self._drop(connection)

    def _drop(self, connection: ClientConnection) -> None:
        """Close a client's connection after all responses that were already sent."""
        connection.reply.hang_up()
        self.on_end(connection.reply.connection)

    def on_end(self, stream: Connection) -> None:
        """Drop the state of a connection that has ended. Its session stays alive."""
        connection = self._connections.pop(stream, None)
        if connection is None:
            return
        if self._sessions.get(connection.session_id) is connection:
            del self._sessions[connection.session_id]
        self._watches.forget(connection)

    # --- requests -----------------------------------------------------------------------------------------------------

    def on_ping(self, ping: zk.ClientPing, reply: Reply) -> None:
        """Extend the client's session and echo the ping."""
        connection = self._connection(reply)
        if connection is not None and self.upstream is not None:
            self.upstream.touch(connection.session_id, connection.timeout_us)
            reply.push(ping)

    def on_request(self, request: zk.ClientRequest, reply: Reply) -> None:
        """Forward a write at once. Respond to a read after all earlier requests of the connection."""
        connection = self._connection(reply)
        if connection is None or self.upstream is None:
            return
        self.upstream.touch(connection.session_id, connection.timeout_us)
        if self._read_work_us or self._child_work_us:
            self._work_queue.spend(self._work_us(request.operation), self._take_request, connection, request)
        else:
            self._take_request(connection, request)

    def _work_us(self, operation: zk.Operation) -> int:
        """Return this server's work time for a request. The time of a write is spent on the leader."""
        if type(operation) is zk.GetChildrenOp and self._child_work_us:
            return self._read_work_us + self._child_work_us * self._tree.child_count(operation.path)
        return self._read_work_us if self.is_answered_here(operation) else 0

    def _take_request(self, connection: ClientConnection, request: zk.ClientRequest) -> None:
        if connection.reply.connection not in self._connections or self.upstream is None:
            return
        connection.waiting.append(request)
        operation = request.operation
        if not self.is_answered_here(operation):
            self.upstream.submit(connection.session_id, request.xid, operation, connection.identities)
        elif len(connection.waiting) == 1:
            self._answer_read(connection)
        else:
            self._answer_ready_reads(connection)

    def _connection(self, reply: Reply) -> ClientConnection | None:
        connection = self._connections.get(reply.connection)
        if connection is None:
            reply.connection.refuse()
        return connection

    def _answer_ready_reads(self, connection: ClientConnection) -> None:
        waiting = connection.waiting
        while waiting and self.is_answered_here(waiting[0].operation) and self._answer_read(connection):
            pass

    def _answer_read(self, connection: ClientConnection) -> bool:
        """Respond to the oldest waiting request. Return False if the session has moved, which ends the connection."""
        assert self.upstream is not None
        error = self.upstream.read_error(connection.session_id)
        if error == zk.SESSIONMOVED:
            self._drop(connection)
            return False
        request = connection.waiting.popleft()
        result = zk.ZkResult(error) if error is not None else self._read(connection, request.operation)
        connection.reply.push(zk.ClientReply(request.xid, self._tree.last_zxid, result))
        return True

    # --- transactions -------------------------------------------------------------------------------------------------

    def on_applied(self, transaction: ZkTransaction, applied: Applied) -> None:
        """Fire the watches of an applied transaction. Then respond, if a client of this server requested it."""
        self._watches.trigger(applied.events)
        connection = self._sessions.get(transaction.session_id)
        if connection is None:
            return
        if isinstance(transaction.body, CreateSessionTxn):
            connection.reply.push(zk.ConnectResponse(connection.session_id, connection.timeout_us))
        elif self._is_own(connection, transaction):
            self._answer_write(connection, transaction, applied.result)
        elif isinstance(transaction.body, CloseSessionTxn):
            self._drop(connection)

    def _is_own(self, connection: ClientConnection, transaction: ZkTransaction) -> bool:
        """Return whether the transaction belongs to this connection's oldest waiting request."""
        return bool(connection.waiting) and connection.waiting[0].xid == transaction.cxid

    def _answer_write(self, connection: ClientConnection, transaction: ZkTransaction, result: zk.ZkResult) -> None:
        request = connection.waiting[0]
        if result.error == zk.SESSIONMOVED:
            self._drop(connection)
            return
        connection.waiting.popleft()
        connection.reply.push(zk.ClientReply(request.xid, transaction.zxid, result))
        if isinstance(request.operation, zk.CloseSessionOp):
            self._drop(connection)
        else:
            self._answer_ready_reads(connection)

    def on_synced(self, session_id: int, cxid: int) -> None:
        """Respond to a sync. This server now has all commits from before the leader received it."""
        connection = self._sessions.get(session_id)
        if connection is not None and connection.waiting and connection.waiting[0].xid == cxid:
            request = connection.waiting.popleft()
            assert isinstance(request.operation, zk.SyncOp)
            connection.reply.push(zk.ClientReply(cxid, self._tree.last_zxid, zk.ZkResult(path=request.operation.path)))
            self._answer_ready_reads(connection)

    # --- reading ------------------------------------------------------------------------------------------------------

    def _read(self, connection: ClientConnection, operation: Any) -> zk.ZkResult:
        if type(operation) is zk.SetWatchesOp:
            self._set_watches(connection, operation)
            return zk.ZkResult()
        if type(operation) is zk.SyncOp:
            return zk.ZkResult(path=operation.path)
        path = operation.path
        node = self._tree.get(path)
        if type(operation) is zk.ExistsOp and operation.watch:
            self._watches.add_data(path, connection)
        if node is None:
            return zk.ZkResult(zk.NONODE)
        stat = self._tree.stat(path, node)
        if type(operation) is zk.GetAclOp:
            acls = visible_acls(node.acl, connection.identities)
            return zk.ZkResult(zk.NOAUTH) if acls is None else zk.ZkResult(value=acls, stat=stat)
        # Since 3.8.4, exists also needs READ. Its watch is set even if the read is refused.
        if not is_allowed(node.acl, zk.READ, connection.identities):
            return zk.ZkResult(zk.NOAUTH)
        if type(operation) is zk.GetDataOp:
            if operation.watch:
                self._watches.add_data(path, connection)
            return zk.ZkResult(None, node.data, stat)
        if type(operation) is zk.GetChildrenOp:
            if operation.watch:
                self._watches.add_child(path, connection)
            return zk.ZkResult(None, self._tree.children(path), stat)
        return zk.ZkResult(None, None, stat)

    def _set_watches(self, connection: ClientConnection, operation: zk.SetWatchesOp) -> None:
        """Restore a client's watches, or fire them if their znodes have changed (DataTree.setWatches)."""
        for path in operation.data:
            node = self._tree.get(path)
            if node is None:
                self._notify(connection, zk.WatchEvent(zk.DELETED, path))
            elif node.mzxid > operation.relative_zxid:
                self._notify(connection, zk.WatchEvent(zk.CHANGED, path))
            else:
                self._watches.add_data(path, connection)
        for path in operation.exist:
            if self._tree.get(path) is not None:
                self._notify(connection, zk.WatchEvent(zk.CREATED, path))
            else:
                self._watches.add_data(path, connection)
        for path in operation.child:
            node = self._tree.get(path)
            if node is None:
                self._notify(connection, zk.WatchEvent(zk.DELETED, path))
            elif node.pzxid > operation.relative_zxid:
                self._notify(connection, zk.WatchEvent(zk.CHILD, path))
            else:
                self._watches.add_child(path, connection)

    def _notify(self, connection: ClientConnection, event: zk.WatchEvent) -> None:
        connection.reply.push(event)
