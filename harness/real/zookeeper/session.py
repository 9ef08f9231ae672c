"""One session with an ensemble: what is asked in it, and what its answers mean, in one place.

An answer is `ok`, or a refusal that changed nothing (`fail`). An update of which nobody knows whether it took effect,
because the connection was lost or no answer came in time, is `info`, and the client goes on as another process.
"""

import logging
import threading
from collections.abc import Callable
from concurrent.futures import Future, wait
from typing import Any, NamedTuple

from kazoo.client import KazooClient, KazooState
from kazoo.exceptions import BadVersionError, KazooException, NodeExistsError, NoNodeError, SessionExpiredError
from kazoo.handlers.threading import SequentialThreadingHandler
from kazoo.protocol.states import ZnodeStat
from kazoo.retry import KazooRetry

from fencepost.histories.event import FAIL, INFO, INVOKE, OK
from fencepost.histories.recorder import Recorder

TIMEOUT_S = 3.0
_ANSWER_S = 2.0
_CLOSE_ATTEMPTS = 20
#: A session's id and password.
Credentials = tuple[int, bytes]
#: Lost connections are what a trial is about; nobody need be warned of them.
QUIET = logging.getLogger("fencepost.kazoo")
QUIET.addHandler(logging.NullHandler())
QUIET.propagate = False
#: What is an answer, and says that nothing was changed.
_REFUSALS = {BadVersionError: "BadVersion", NoNodeError: "NoNode", NodeExistsError: "NodeExists"}


class _Threads(SequentialThreadingHandler):  # type: ignore[misc]
    """A connection ends with an error when a server mixes up the answers to two who use one session.

    What waits for an answer is told; the user need not see a traceback.
    """

    def spawn(self, func: Callable[..., object], *args: object, **named: object) -> threading.Thread:
        """See kazoo."""
        def work() -> None:
            try:
                func(*args, **named)
            except (RuntimeError, IndexError) as error:
                QUIET.warning("a connection ended: %s", error)

        return super().spawn(work)  # type: ignore[no-any-return]


class _Answer(NamedTuple):
    """What an answer tells of a znode: its versions, or None where it tells nothing or there is none."""

    stat: ZnodeStat | None


class Process:
    """Whose name operations are noted under: a client's number, and after one in doubt the next that is free."""

    def __init__(self, client: int, clients: int) -> None:
        self.client = self.number = client
        self._clients = clients

    def retire(self) -> None:
        """Somebody else goes on."""
        self.number += self._clients


class Session:
    """It ends with the block that it is used for.

    id: ZooKeeper's, once there is one. lost: the client has heard that it is over.
    """

    def __init__(self, servers: str, process: Process, recorder: Recorder) -> None:
        self.lost = threading.Event()
        self._process = process
        self._recorder = recorder
        self.id: int | None = None
        self._kazoo = KazooClient(
            servers, timeout=TIMEOUT_S, logger=QUIET, handler=_Threads(), command_retry=KazooRetry(max_tries=0),
            connection_retry=KazooRetry(max_tries=-1, delay=0.05, backoff=1, max_jitter=0.5))
        self._kazoo.add_listener(self._heed)

    def __enter__(self) -> "Session":
        return self

    def __exit__(self, *_: object) -> None:
        if self.id is not None and self.lost.is_set():
            self._note(INVOKE, "close", None, epochs={"session": self.id})
            self._note(OK, "close", None, epochs={"session": self.id})
        self._kazoo.stop()
        self._kazoo.close()

    def _heed(self, state: str) -> None:
        if state == KazooState.LOST:
            self.lost.set()

    def connect(self, gives_up: Callable[[], bool]) -> Credentials | None:
        """Wait for a server that lets the client in; gives by what somebody else can end the session, if one did."""
        self._note(INVOKE, "connect", None)
        first = _first_session(self._kazoo)
        while not wait([first], 0.1).done:
            if gives_up():
                self._note(FAIL, "connect", None, error="no server")
                return None
        self.id = first.result()[0]
        self._note(OK, "connect", None, epochs={"session": self.id})
        return first.result()

    # --- what can be asked --------------------------------------------------------------------------------------------

    def write(self, path: str, value: int) -> int | None:
        """Write whatever is there; the new version."""
        return self._update("write", path, value, {}, lambda: self._kazoo.set_async(path, b"%d" % value))

    def compare_and_set(self, path: str, value: int, version: int) -> int | None:
        """Write if the znode is at that version; the new one."""
        return self._update("cas", path, value, {"expected_version": version},
                            lambda: self._kazoo.set_async(path, b"%d" % value, version))

    def read(self, path: str) -> int | None:
        """What the server has that the client is connected to; the version."""
        return self._read("read", path)

    def sync_read(self, path: str) -> int | None:
        """The same, once the server has come as far as its leader; the version."""
        return self._read("sync-read", path)

    def acquire(self, path: str) -> int | None:
        """Take a lock: create an ephemeral znode; its version."""
        return self._update("acquire", path, None, {}, lambda: self._kazoo.create_async(
            path, b"", ephemeral=True, include_data=True))

    def renew(self, path: str, version: int) -> int | None:
        """Show that the lock is held: change its znode; the new version."""
        return self._update("renew", path, None, {"expected_version": version},
                            lambda: self._kazoo.set_async(path, b"", version))

    def release(self, path: str) -> None:
        """Give a lock back: delete its znode."""
        self._update("release", path, None, {}, lambda: self._kazoo.delete_async(path))

    def owner(self, path: str) -> int | None:
        """The session that owns an ephemeral znode; 0 if there is none, None if nobody answers."""
        answer = self._ask("owner", path, None, {}, lambda: self._kazoo.exists_async(path), False)
        if answer is None:
            return None
        return 0 if answer.stat is None else int(answer.stat.ephemeralOwner)

    # --- answers ------------------------------------------------------------------------------------------------------

    def _update(self, f: str, path: str, value: Any, epochs: dict[str, int], call: Callable[[], Any]) -> int | None:
        return _version(self._ask(f, path, value, epochs, call, True))

    def _read(self, f: str, path: str) -> int | None:
        def call() -> Any:
            if f == "sync-read":
                self._kazoo.sync_async(path).get(timeout=_ANSWER_S)
            return self._kazoo.get_async(path)

        return _version(self._ask(f, path, None, {}, call, False))

    def _ask(
        self, f: str, path: str, value: Any, epochs: dict[str, int], call: Callable[[], Any], changes: bool
    ) -> _Answer | None:
        """Ask, and note what the answer is; None if it is a refusal, or none."""
        self._note(INVOKE, f, path, value, epochs=epochs or None)
        try:
            answer = call().get(timeout=_ANSWER_S)
        except (KazooException, RuntimeError, self._kazoo.handler.timeout_exception) as error:
            if isinstance(error, SessionExpiredError):
                # Kazoo looks only when it connects, and a server may keep the connection of a session that is over.
                self.lost.set()
            refusal = _REFUSALS.get(type(error))
            in_doubt = changes and refusal is None
            self._note(INFO if in_doubt else FAIL, f, path, error=refusal or type(error).__name__, epochs=self._own())
            if in_doubt:
                self._process.retire()
            return None
        stat = _stat(answer)
        told = int(answer[0]) if f in ("read", "sync-read") else value
        self._note(OK, f, path, told, epochs={**self._own(), **({} if stat is None else {
            "version": stat.version, "zxid": stat.mzxid, "owner": stat.ephemeralOwner})})
        return _Answer(stat)

    def _own(self) -> dict[str, int]:
        """The session, where the answer was surely of it: once it is lost, kazoo begins a new one by itself."""
        return {} if self.id is None or self.lost.is_set() else {"session": self.id}

    def _note(
        self, type_: str, f: str, path: str | None, value: Any = None, error: str | None = None,
        epochs: dict[str, int] | None = None,
    ) -> None:
        self._recorder.client(0, type_, f, self._process.number, path, value, error, epochs)


def _version(answer: _Answer | None) -> int | None:
    return None if answer is None or answer.stat is None else int(answer.stat.version)


def _stat(answer: Any) -> ZnodeStat | None:
    """The part of an answer that tells the znode's versions; exists gives it alone, create and get behind another."""
    if isinstance(answer, ZnodeStat):
        return answer
    return answer[1] if isinstance(answer, tuple) else None


def end_session(servers: str, credentials: Credentials) -> bool:
    """Close a session in its owner's place, who learns of it as of an expiry; whether there was one, and it is over.

    The owner may take it back at any moment before the request to close it is sent. So it is over only when a server
    hands out another session in its place.
    """
    for attempt in range(_CLOSE_ATTEMPTS):
        given = _take_and_close(servers, credentials)
        if given != credentials:
            return attempt > 0 and given is not None
    return False


def _take_and_close(servers: str, credentials: Credentials) -> Credentials | None:
    """Ask for a session, and for the end of the one that is given; which that was, None if no server gave any."""
    kazoo = KazooClient(servers, client_id=credentials, timeout=TIMEOUT_S, logger=QUIET, handler=_Threads())
    try:
        return _first_session(kazoo).result(TIMEOUT_S)
    except TimeoutError:
        return None
    finally:
        kazoo.stop()
        kazoo.close()


def _first_session(kazoo: KazooClient) -> Future[Credentials]:
    """Begin to connect. The session is noted as it is given: kazoo tells it only while the connection lasts."""
    first: Future[Credentials] = Future()

    def note(state: str) -> None:
        if state == KazooState.CONNECTED and not first.done():
            first.set_result(kazoo.client_id)

    kazoo.add_listener(note)
    kazoo.start_async()
    return first
