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
from typing import Any

from fencepost.checkers.core.routing import Handler
from fencepost.checkers.core.rule import WITH_ZOOKEEPER, Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.kafka.zookeeper.observations import ZkAnswered, ZkSession, ZkWatch
from fencepost.checkers.state.shared import SharedState
from fencepost.histories.durations import seconds
from fencepost.histories.event import Event

SINGLE_IMAGE = Rule(
    "ZkSingleSystemImage",
    "A client never sees an older state than it has seen, whichever server it connects to.",
    "guide",
    modes=WITH_ZOOKEEPER,
)
CLIENT_ORDER = Rule(
    "ZkClientOrder",
    "The requests of a session take effect and are answered in the order in which they were sent.",
    "guide",
    modes=WITH_ZOOKEEPER,
)
EPHEMERALS_GONE = Rule(
    "ZkEphemeralsGone",
    "After a session has ended, its ephemeral znodes are gone and its writes fail.",
    "guide",
    modes=WITH_ZOOKEEPER,
)
SESSION_KEPT = Rule(
    "ZkSessionKept",
    "A session expires only if the leader has not heard from its client for the session timeout.",
    "guide",
    modes=WITH_ZOOKEEPER,
)
WATCH_BEFORE_DATA = Rule(
    "ZkWatchBeforeData",
    "A client gets the watch event for a change before it can read that change.",
    "guide",
    modes=WITH_ZOOKEEPER,
)


_WRITES = frozenset({"Create", "Delete", "SetData", "SetAcl", "Multi"})


class _Session:
    """The state that the client of one session has seen.

    logged: (zxid, request, event index) of its last write that took effect.
    data, child: its watches, as path -> (the zxid seen there, or None if the znode did not exist; event index).
    """

    __slots__ = ("child", "data", "event", "logged", "xid", "zxid")

    def __init__(self) -> None:
        #: The last request that was answered and the last zxid seen, and the index of that response's event.
        self.xid = self.zxid = 0
        self.event = -1
        self.logged = (0, 0, -1)
        self.data: dict[str, tuple[int | None, int]] = {}
        self.child: dict[str, tuple[int, int]] = {}


class ZooKeeperSessions(BaseChecker):
    """Memory grows with the number of sessions and watches."""

    name = "zookeeper-sessions"
    rules = (SINGLE_IMAGE, CLIENT_ORDER, EPHEMERALS_GONE, SESSION_KEPT, WATCH_BEFORE_DATA)
    views = (View.ZOOKEEPER,)
    needs = frozenset({"zk-session", "zk-answered", "zk-watch"})
    consumes = frozenset(
        {"zk-append", "zk-session", "zk-session-expired", "zk-session-attached", "zk-answered", "zk-watch"}
    )

    def __init__(self, header: dict[str, Any], state: SharedState) -> None:
        super().__init__(header, state)
        self._sessions: dict[int, _Session] = defaultdict(_Session)
        #: session -> (zxid of its end, event)
        self._closed: dict[int, tuple[int, int]] = {}

    @property
    def is_applicable(self) -> bool:
        return bool(self.header.get("zookeepers")) and super().is_applicable

    def handler_for(self, event: Event) -> Handler | None:
        handlers: dict[str, Handler] = {
            "zk-answered": self._on_answered,
            "zk-append": self._on_append,
            "zk-watch": self._on_watch,
            "zk-session-attached": self._on_attached,
            "zk-session": self._on_session,
            "zk-session-expired": self._on_expired,
        }
        return handlers[event.f]

    # --- sessions -----------------------------------------------------------------------------------------------------

    def _on_attached(self, event: Event) -> None:
        seen, has = event.value["last_zxid_seen"], event.value["zxid"]
        if seen > has:
            self.report(
                SINGLE_IMAGE,
                f"At {seconds(event.time_us)} server {event.node}, whose last zxid is {has:#x}, accepted session "
                f"{event.value['session']}, whose client has seen {seen:#x}. A client must never see an older state.",
                event,
            )

    def _on_session(self, event: Event) -> None:
        change = ZkSession(event)
        if change.what != "closed":
            return
        self._closed.setdefault(change.session, (change.zxid, event.index))
        if change.left:
            self.report(
                EPHEMERALS_GONE,
                f"At {seconds(event.time_us)} server {event.node} closed session {change.session}, but kept its "
                f"ephemeral znodes {', '.join(change.left)}.",
                event,
            )

    def _on_expired(self, event: Event) -> None:
        silent_us, timeout_us = event.value["silent_us"], event.value["timeout_us"]
        if silent_us < timeout_us:
            self.report(
                SESSION_KEPT,
                f"At {seconds(event.time_us)} leader {event.node} expired session {event.value['session']} "
                f"{seconds(silent_us)} after it last heard from its client. The timeout is {seconds(timeout_us)}.",
                event,
            )

    def _on_append(self, event: Event) -> None:
        for zxid, _, kind, session, request in event.value["entries"]:
            if not request or kind == "Error":
                continue
            last_zxid, last, index = self._sessions[session].logged
            if zxid <= last_zxid:
                continue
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

    def _on_answered(self, event: Event) -> None:
        value = event.value
        session_id, xid, zxid, path = value["session"], value["xid"], value["zxid"], value["path"]
        session = self._sessions[session_id]
        if xid <= session.xid:
            self.report(
                CLIENT_ORDER,
                f"At {seconds(event.time_us)} session {session_id} got the response to request {xid} "
                f"after the response to request {session.xid} (event {session.event}).",
                event,
                (session.event,),
            )
        if zxid < session.zxid:
            self.report(
                SINGLE_IMAGE,
                f"At {seconds(event.time_us)} session {session_id} got a response at zxid {zxid:#x}, after one at "
                f"{session.zxid:#x} (event {session.event}). A client must never see an older state.",
                event,
                (session.event,),
            )
        session.xid, session.zxid, session.event = xid, zxid, event.index
        if session_id in self._closed or value.get("owner", 0) in self._closed:
            self._check_closed_sessions(event, ZkAnswered(event))
        if path in session.data or path in session.child:
            self._check_watches(event, ZkAnswered(event), session)
        if value.get("watch"):
            self._set_watch(event, ZkAnswered(event), session)

    def _check_closed_sessions(self, event: Event, answer: ZkAnswered) -> None:
        closed = self._closed.get(answer.owner)
        if closed is not None and answer.zxid >= closed[0]:
            self.report(
                EPHEMERALS_GONE,
                f"At {seconds(event.time_us)} a response at zxid {answer.zxid:#x} showed {answer.path}, an ephemeral "
                f"znode of session {answer.owner}, which was closed at {closed[0]:#x} (event {closed[1]}).",
                event,
                (closed[1],),
            )
        own = self._closed.get(answer.session)
        if own is not None and event.error is None and answer.operation in _WRITES and answer.zxid > own[0]:
            self.report(
                EPHEMERALS_GONE,
                f"At {seconds(event.time_us)} session {answer.session} wrote {answer.path} at zxid {answer.zxid:#x}, "
                f"after it was closed at {own[0]:#x} (event {own[1]}).",
                event,
                (own[1],),
            )

    # --- watches ------------------------------------------------------------------------------------------------------

    def _set_watch(self, event: Event, answer: ZkAnswered, session: _Session) -> None:
        if event.error is None:
            if answer.operation == "GetChildren":
                session.child[answer.path] = (answer.pzxid, event.index)
            else:
                session.data[answer.path] = (answer.mzxid, event.index)
        elif event.error == "NONODE" and answer.operation == "Exists":
            session.data[answer.path] = (None, event.index)

    def _on_watch(self, event: Event) -> None:
        fired = ZkWatch(event)
        session = self._sessions[fired.session]
        if fired.type != "child":
            session.data.pop(fired.path, None)
        if fired.type in ("child", "deleted"):
            session.child.pop(fired.path, None)

    def _check_watches(self, event: Event, answer: ZkAnswered, session: _Session) -> None:
        watched = session.data.get(answer.path)
        if watched is not None and _shows_change(event, answer, watched[0], getattr(answer, "mzxid", None)):
            self._report_missed_watch(event, answer, watched[1], "data")
            del session.data[answer.path]
        watched_list = session.child.get(answer.path)
        if watched_list is not None and _shows_change(event, answer, watched_list[0], getattr(answer, "pzxid", None)):
            self._report_missed_watch(event, answer, watched_list[1], "list of children")
            del session.child[answer.path]

    def _report_missed_watch(self, event: Event, answer: ZkAnswered, watch_index: int, what: str) -> None:
        self.report(
            WATCH_BEFORE_DATA,
            f"At {seconds(event.time_us)} session {answer.session} got a response to {answer.operation} that shows a "
            f"change of the {what} of {answer.path}. It watches that znode (event {watch_index}), but got no watch "
            "event.",
            event,
            (watch_index,),
        )


def _shows_change(event: Event, answer: ZkAnswered, watched_zxid: int | None, zxid: int | None) -> bool:
    """Return whether a response shows that a znode has changed since the watch was set.

    watched_zxid: None if the znode did not exist then. zxid: of its last change; None if the response has none.
    """
    if event.error == "NONODE":
        return watched_zxid is not None and answer.operation != "Create"
    return zxid is not None and (watched_zxid is None or zxid > watched_zxid)
