"""The leader's session tracking: liveness, ownership and expiry (SessionTrackerImpl, ExpiryQueue).

A session expires at the first tick boundary after its last activity plus its timeout. The leader sees the activity of
its own clients at once, and that of other clients in the learners' ping replies. A new leader restarts every session's
timeout.
"""

from collections.abc import Callable

from fencepost.model.kernel.node import Node
from fencepost.model.protocol.zookeeper import SESSIONEXPIRED, SESSIONMOVED

#: The owner of the sessions whose clients are connected to the leader itself.
OWN_CLIENTS = 0


class _Session:
    """One session. `owner` is None until its first write or revalidation."""

    __slots__ = ("closing", "expires_us", "owner", "timeout_us", "touched_us")

    def __init__(self, timeout_us: int) -> None:
        self.timeout_us = timeout_us
        self.closing = False
        self.owner: int | None = None
        self.touched_us = 0
        self.expires_us = 0


class SessionTracker:
    """All sessions of the ensemble. It calls `expire(session id)` once for each session that expires."""

    def __init__(self, node: Node, tick_time_us: int, expire: Callable[[int], None]) -> None:
        self._node = node
        self._tick_time_us = tick_time_us
        self._expire = expire
        self._sessions: dict[int, _Session] = {}
        #: tick boundary -> the sessions that may expire then
        self._buckets: dict[int, dict[int, None]] = {}
        self._stopped = False

    def stop(self) -> None:
        """Stop expiring sessions, because this server is no longer the leader."""
        self._stopped = True

    def track(self, session_id: int, timeout_us: int) -> None:
        """Start tracking a new session, or one that a new leader takes over."""
        if session_id not in self._sessions:
            self._sessions[session_id] = _Session(timeout_us)
        self.touch(session_id, timeout_us)

    def session_ids(self) -> list[int]:
        """Return the tracked sessions, sorted."""
        return sorted(self._sessions)

    def remove(self, session_id: int) -> None:
        """Drop a session whose close is committed."""
        self._sessions.pop(session_id, None)

    def touch(self, session_id: int, timeout_us: int) -> bool:
        """Restart the session's timeout. Return whether the session is alive."""
        session = self._sessions.get(session_id)
        if session is None or session.closing:
            return False
        session.timeout_us = timeout_us
        session.touched_us = self._node.now_us
        expires_us = self.expiry_us(self._node.now_us, timeout_us)
        if expires_us > session.expires_us:
            session.expires_us = expires_us
            self._enter_bucket(session_id, expires_us)
        return True

    def set_closing(self, session_id: int) -> None:
        """Reject all further requests of a session whose close has been proposed."""
        session = self._sessions.get(session_id)
        if session is not None:
            session.closing = True

    def set_owner(self, session_id: int, owner: int) -> None:
        """Assign the session to the server that its client is now connected to."""
        self._sessions[session_id].owner = owner

    # --- safety checks ------------------------------------------------------------------------------------------------

    def session_error(self, session_id: int, owner: int) -> str | None:
        """Return the error for a request of this session that came through `owner`, or None."""
        session = self._sessions.get(session_id)
        if session is None or session.closing:
            return SESSIONEXPIRED
        if session.owner is None:
            session.owner = owner
        return SESSIONMOVED if self.has_moved(session.owner, owner) else None

    def has_moved(self, owner: int, sender: int) -> bool:
        """Return whether a request came through a server that the client has left."""
        return owner != sender

    def expiry_us(self, now_us: int, timeout_us: int) -> int:
        """Return the expiry time of a session that is active now: the first tick boundary after its timeout."""
        return ((now_us + timeout_us) // self._tick_time_us + 1) * self._tick_time_us

    # --- expiry -------------------------------------------------------------------------------------------------------

    def _enter_bucket(self, session_id: int, expires_us: int) -> None:
        bucket = self._buckets.get(expires_us)
        if bucket is None:
            bucket = self._buckets[expires_us] = {}
            self._node.schedule(expires_us - self._node.now_us, self._expire_bucket, expires_us)
        bucket[session_id] = None

    def _expire_bucket(self, expires_us: int) -> None:
        bucket = self._buckets.pop(expires_us)
        if self._stopped:
            return
        for session_id in bucket:
            session = self._sessions.get(session_id)
            if session is not None and not session.closing and session.expires_us == expires_us:
                session.closing = True
                value = {
                    "session": session_id,
                    "timeout_us": session.timeout_us,
                    "silent_us": self._node.now_us - session.touched_us,
                }
                self._node.observe("zk-session-expired", value=value)
                self._expire(session_id)

    def close_now(self, session_id: int) -> bool:
        """Close a session early, as anyone with its password can. Return whether it was alive."""
        session = self._sessions.get(session_id)
        if session is None or session.closing or self._stopped:
            return False
        session.closing = True
        self._expire(session_id)
        return True
