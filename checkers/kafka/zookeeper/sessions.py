"""Checks the sessions and watches of the simulated ZooKeeper servers.

Examples of violations:

- ZkSingleSystemImage: a client has read at zxid 0x500000007, and a server at zxid 0x500000003 accepts its connection.
- ZkClientOrder: a client moves to another server and writes there. An earlier write through the first server is logged
  after that.
- ZkEphemeralsGone: a session is closed at zxid 0x500000007, and a read at 0x500000009 shows one of its ephemeral
  znodes.
- ZkSessionKept: a session with a timeout of 4 s expires 3 s after its last heartbeat.
- ZkWatchBeforeData: a client watches /controller, and reads its new data before it gets the watch event.
"""

from collections import defaultdict
from types import MappingProxyType
from typing import NamedTuple

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.observations import has_known_timing
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, WITH_ZOOKEEPER, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

SINGLE_IMAGE = Rule(
    "ZkSingleSystemImage",
    "A client never sees an older state than it has seen, whichever server it connects to.",
    "guide",
    modes=WITH_ZOOKEEPER,
    layer=Layer.CONSENSUS,
)
CLIENT_ORDER = Rule(
    "ZkClientOrder",
    "The requests of a session take effect and are answered in the order in which they were sent.",
    "guide",
    modes=WITH_ZOOKEEPER,
    layer=Layer.CONSENSUS,
)
EPHEMERALS_GONE = Rule(
    "ZkEphemeralsGone",
    "After a session has ended, its ephemeral znodes are gone and its writes fail.",
    "guide",
    modes=WITH_ZOOKEEPER,
    layer=Layer.CONSENSUS,
)
SESSION_KEPT = Rule(
    "ZkSessionKept",
    "A session expires only if the leader has not heard from its client for the session timeout.",
    "guide",
    modes=WITH_ZOOKEEPER,
    kind=MECHANISM,
    layer=Layer.CONSENSUS,
)
WATCH_BEFORE_DATA = Rule(
    "ZkWatchBeforeData",
    "A client gets the watch event for a change before it can read that change.",
    "guide",
    modes=WITH_ZOOKEEPER,
    layer=Layer.CONSENSUS,
)


_WRITES = frozenset({"Create", "Delete", "SetData", "SetAcl", "Multi"})


class _Watch(NamedTuple):
    """A watch, with the index of the event that set it.

    zxid: the last change that the client saw there; None if the znode did not exist.
    """

    zxid: int | None
    event: int


class _Session:
    """The state that the client of one session has seen.

    logged: (zxid, request, event index) of its last write that took effect.
    data, child: its watches, by path.
    """

    __slots__ = ("child", "data", "event", "logged", "xid", "zxid")

    def __init__(self) -> None:
        #: The last request that was answered and the last zxid seen, and the index of that response's event.
        self.xid = self.zxid = 0
        self.event = -1
        self.logged = (0, 0, -1)
        self.data: dict[str | None, _Watch] = {}
        self.child: dict[str | None, _Watch] = {}


class ZooKeeperSessions(BaseChecker):
    """Checks what each session sees, and how it ends. Memory grows with the number of sessions and watches."""

    name = "zookeeper-sessions"
    claim = ClaimKind.METADATA_CONSISTENCY
    rules = (SINGLE_IMAGE, CLIENT_ORDER, EPHEMERALS_GONE, SESSION_KEPT, WATCH_BEFORE_DATA)
    due = MappingProxyType(
        {
            SINGLE_IMAGE: ev.ZkSessionAttached | ev.ZkAnswered,
            CLIENT_ORDER: ev.ZkAnswered,
            SESSION_KEPT: ev.ZkSessionExpired,
        }
    )
    views = (View.ZOOKEEPER,)
    needs = frozenset({"zk-session", "zk-answered", "zk-watch"})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        self._sessions: dict[int, _Session] = defaultdict(_Session)
        #: session -> the first report of its end
        self._closed: dict[int, ev.ZkSession] = {}

    @property
    def is_applicable(self) -> bool:
        return bool(self.header.zookeepers) and super().is_applicable

    # --- sessions -----------------------------------------------------------------------------------------------------

    @handles()
    def _on_attached(self, event: ev.ZkSessionAttached) -> None:
        seen, has = event.last_zxid_seen, event.zxid
        self.compared(SINGLE_IMAGE)
        if seen > has:
            self.report(
                SINGLE_IMAGE,
                f"At {seconds(event.time_us)} server {event.node}, whose last zxid is {has:#x}, accepted session "
                f"{event.session}, whose client has seen {seen:#x}. A client must never see an older state.",
                event,
            )

    @handles()
    def _on_session(self, event: ev.ZkSession) -> None:
        if event.what != "closed":
            return
        self._closed.setdefault(event.session, event)
        self.compared(EPHEMERALS_GONE)
        if event.left:
            self.report(
                EPHEMERALS_GONE,
                f"At {seconds(event.time_us)} server {event.node} closed session {event.session}, but kept its "
                f"ephemeral znodes {', '.join(event.left)}.",
                event,
            )

    def _last_direct_write(self, expiry: ev.ZkSessionExpired) -> ev.ZkAppend | None:
        """Return the last write that proves that the leader has heard from the session, or None.

        The history does not record pings, so writes are the only evidence. They count only if the client was connected
        to the leader itself, because a forwarded write does not renew a session. Nor do they count with simulated
        processing times, where a write may be logged long after it arrived.
        """
        timeline = self.state.timeline
        servers = {
            attached.node for attached in timeline.all(ev.ZkSessionAttached) if attached.session == expiry.session
        }
        if servers != {expiry.node} or not has_known_timing(self.header):
            return None
        for append in timeline.earlier(expiry.index, ev.ZkAppend, node=expiry.node):
            if any(session == expiry.session and request for _, _, _, session, request in append.entries):
                return append
        return None

    @handles()
    def _on_expired(self, event: ev.ZkSessionExpired) -> None:
        timeline = self.state.timeline
        write = self._last_direct_write(event)
        silent_us = min(event.silent_us, event.time_us - write.time_us) if write else event.silent_us
        granted = (
            begun for begun in timeline.all(ev.ZkSession) if (begun.session, begun.what) == (event.session, "created")
        )
        timeout_us = next(granted, event).timeout_us
        self.compared(SESSION_KEPT)
        if silent_us < timeout_us:
            self.report(
                SESSION_KEPT,
                f"At {seconds(event.time_us)} leader {event.node} expired session {event.session} "
                f"{seconds(silent_us)} after it last heard from its client. The timeout is {seconds(timeout_us)}.",
                event,
            )

    @handles()
    def _on_append(self, event: ev.ZkAppend) -> None:
        for zxid, _, kind, session, request in event.entries:
            if not request or kind == "Error":
                continue
            last_zxid, last, index = self._sessions[session].logged
            if zxid <= last_zxid:
                continue
            self.compared(CLIENT_ORDER)
            if request < last:
                self.report(
                    CLIENT_ORDER,
                    f"At {seconds(event.time_us)} server {event.node} logged request {request} of session {session} as "
                    f"zxid {zxid:#x}, after its later request {last} (zxid {last_zxid:#x}, event {index}).",
                    event,
                    (index,),
                )
            self._sessions[session].logged = (zxid, request, event.index)

    # --- responses ----------------------------------------------------------------------------------------------------

    @handles()
    def _on_answered(self, event: ev.ZkAnswered) -> None:
        session_id, xid, zxid, path = event.session, event.xid, event.zxid, event.path
        session = self._sessions[session_id]
        self.compared(CLIENT_ORDER)
        if xid <= session.xid:
            self.report(
                CLIENT_ORDER,
                f"At {seconds(event.time_us)} session {session_id} got the response to request {xid} "
                f"after the response to request {session.xid} (event {session.event}).",
                event,
                (session.event,),
            )
        self.compared(SINGLE_IMAGE)
        if zxid < session.zxid:
            self.report(
                SINGLE_IMAGE,
                f"At {seconds(event.time_us)} session {session_id} got a response at zxid {zxid:#x}, after one at "
                f"{session.zxid:#x} (event {session.event}). A client must never see an older state.",
                event,
                (session.event,),
            )
        session.xid, session.zxid, session.event = xid, zxid, event.index
        if session_id in self._closed or event.owner in self._closed:
            self._check_closed_sessions(event)
        if path in session.data or path in session.child:
            self._check_watches(event, session)
        if event.watch:
            self._set_watch(event, session)

    def _check_closed_sessions(self, event: ev.ZkAnswered) -> None:
        self.compared(EPHEMERALS_GONE)
        closed = self._closed.get(event.owner)
        if closed is not None and event.zxid >= closed.zxid:
            self.report(
                EPHEMERALS_GONE,
                f"At {seconds(event.time_us)} a response at zxid {event.zxid:#x} showed {event.path}, an ephemeral "
                f"znode of session {event.owner}, which was closed at {closed.zxid:#x} (event {closed.index}).",
                event,
                (closed.index,),
            )
        own = self._closed.get(event.session)
        if own is not None and event.error is None and event.operation in _WRITES and event.zxid > own.zxid:
            self.report(
                EPHEMERALS_GONE,
                f"At {seconds(event.time_us)} session {event.session} wrote {event.path} at zxid {event.zxid:#x}, "
                f"after it was closed at {own.zxid:#x} (event {own.index}).",
                event,
                (own.index,),
            )

    # --- watches ------------------------------------------------------------------------------------------------------

    def _set_watch(self, event: ev.ZkAnswered, session: _Session) -> None:
        if event.error is None:
            is_of_children = event.operation == "GetChildren"
            zxid = event.pzxid if is_of_children else event.mzxid
            if zxid is None:
                raise ValueError("the response has no stat")
            watches = session.child if is_of_children else session.data
            watches[event.path] = _Watch(zxid, event.index)
        elif event.error == "NONODE" and event.operation == "Exists":
            session.data[event.path] = _Watch(None, event.index)

    @handles()
    def _on_watch(self, event: ev.ZkWatch) -> None:
        session = self._sessions[event.session]
        if event.type_ != "child":
            session.data.pop(event.path, None)
        if event.type_ in ("child", "deleted"):
            session.child.pop(event.path, None)

    def _check_watches(self, event: ev.ZkAnswered, session: _Session) -> None:
        self.compared(WATCH_BEFORE_DATA)
        watched = session.data.get(event.path)
        if watched is not None and _shows_change(event, watched.zxid, event.mzxid):
            self._report_missed_watch(event, watched.event, "data")
            del session.data[event.path]
        watched_list = session.child.get(event.path)
        if watched_list is not None and _shows_change(event, watched_list.zxid, event.pzxid):
            self._report_missed_watch(event, watched_list.event, "list of children")
            del session.child[event.path]

    def _report_missed_watch(self, event: ev.ZkAnswered, watch_index: int, what: str) -> None:
        self.report(
            WATCH_BEFORE_DATA,
            f"At {seconds(event.time_us)} session {event.session} got a response to {event.operation} that shows a "
            f"change of the {what} of {event.path}. It watches that znode (event {watch_index}), but got no watch "
            "event.",
            event,
            (watch_index,),
        )


def _shows_change(event: ev.ZkAnswered, watched_zxid: int | None, zxid: int | None) -> bool:
    """Return whether a response shows that a znode has changed since the watch was set.

    watched_zxid: None if the znode did not exist then.
    zxid: of its last change; None if the response has none.
    """
    if event.error == "NONODE":
        return watched_zxid is not None and event.operation != "Create"
    return zxid is not None and (watched_zxid is None or zxid > watched_zxid)
