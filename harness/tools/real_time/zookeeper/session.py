"""One session with an ensemble: its requests, and the classification of their outcomes.

An outcome is `ok`, or `fail` if nothing was changed. An update whose connection was lost or that timed out is
indeterminate (`info`), and the client continues with a new process id.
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
type Credentials = tuple[int, bytes]
#: Silences kazoo, because lost connections are expected in a run.
QUIET = logging.getLogger("fencepost.kazoo")
QUIET.addHandler(logging.NullHandler())
QUIET.propagate = False
#: Errors that mean that nothing was changed.
_REFUSALS = {BadVersionError: "BadVersion", NoNodeError: "NoNode", NodeExistsError: "NodeExists"}


class _Threads(SequentialThreadingHandler):  # type: ignore[misc]
    """Hides the traceback when a server mixes up the responses of two connections that share a session.

    The connection then ends, and its pending requests fail.
    """

    def spawn(self, func: Callable[..., object], *args: object, **named: object) -> threading.Thread:
        def work() -> None:
            try:
                func(*args, **named)
            except (RuntimeError, IndexError) as error:
                QUIET.warning("a connection ended: %s", error)

        return super().spawn(work)  # type: ignore[no-any-return]


class _Answer(NamedTuple):
    """A successful response.

    stat: the znode's; None if the response has none, or the znode does not exist.
    """

    stat: ZnodeStat | None


class ProcessId:
    """A client's process id in the history. It changes after each indeterminate operation."""

    def __init__(self, client: int, clients: int) -> None:
        self.client = self.number = client
        self._clients = clients

    def retire(self) -> None:
        """Switch to the next unused process id."""
        self.number += self._clients


class ZooKeeperSession:
    """One ZooKeeper session, which records its requests. Use it as a context manager.

    lost: set when the client learns that the session has expired.
    """

    def __init__(self, servers: str, process: ProcessId, recorder: Recorder) -> None:
        self.lost = threading.Event()
        self._process = process
        self._recorder = recorder
        self._credentials: Credentials | None = None
        #: Held during each request, and while another connection ends the session.
        self._in_use = threading.Lock()
        self._kazoo = KazooClient(
            servers,
            timeout=TIMEOUT_S,
            logger=QUIET,
            handler=_Threads(),
            command_retry=KazooRetry(max_tries=0),
            connection_retry=KazooRetry(max_tries=-1, delay=0.05, backoff=1, max_jitter=0.5),
        )
        self._kazoo.add_listener(self._on_state)

    @property
    def id(self) -> int | None:
        """ZooKeeper's session id, once connected."""
        return None if self._credentials is None else self._credentials[0]

    def __enter__(self) -> ZooKeeperSession:
        return self

    def __exit__(self, *_: object) -> None:
        if self.id is not None and self.lost.is_set():
            self._note(INVOKE, "close", None, epochs={"session": self.id})
            self._note(OK, "close", None, epochs={"session": self.id})
        self._kazoo.stop()
        self._kazoo.close()

    def _on_state(self, state: str) -> None:
        if state == KazooState.LOST:
            self.lost.set()

    def connect(self, gives_up: Callable[[], bool]) -> bool:
        """Wait for a session. Return False after giving up."""
        self._note(INVOKE, "connect", None)
        first = _first_session(self._kazoo)
        while not wait([first], 0.1).done:
            if gives_up():
                self._note(FAIL, "connect", None, error="no server")
                return False
        self._credentials = first.result()
        self._note(OK, "connect", None, epochs={"session": self._credentials[0]})
        return True

    def expire(self, servers: str) -> bool:
        """End the session from another thread, through one of these servers. Return whether it was open.

        The owner sends no request meanwhile, as in a real expiry. Each connection numbers its requests from 1, so a
        server can mistake one for the other's. If that hits a sync, ZooKeeper 3.9.4 exits with "Committed proposal
        cached out of order".
        """
        with self._in_use:
            return self._credentials is not None and _end_session(servers, self._credentials)

    # --- requests -----------------------------------------------------------------------------------------------------

    def write(self, path: str, value: int) -> int | None:
        """Write unconditionally. Return the new version."""
        return self._update("write", path, value, {}, lambda: self._kazoo.set_async(path, b"%d" % value))

    def compare_and_set(self, path: str, value: int, version: int) -> int | None:
        """Write if the znode has that version. Return the new version."""
        return self._update(
            "cas",
            path,
            value,
            {"expected_version": version},
            lambda: self._kazoo.set_async(path, b"%d" % value, version),
        )

    def read(self, path: str) -> int | None:
        """Read from the connected server. Return the version."""
        return self._read("read", path)

    def sync_read(self, path: str) -> int | None:
        """Read after the server has caught up with its leader. Return the version."""
        return self._read("sync-read", path)

    def acquire(self, path: str) -> int | None:
        """Take a lock by creating an ephemeral znode. Return its version."""
        return self._update(
            "acquire", path, None, {}, lambda: self._kazoo.create_async(path, b"", ephemeral=True, include_data=True)
        )

    def renew(self, path: str, version: int) -> int | None:
        """Prove that the lock is still held, by changing its znode. Return the new version."""
        return self._update(
            "renew", path, None, {"expected_version": version}, lambda: self._kazoo.set_async(path, b"", version)
        )

    def release(self, path: str) -> None:
        """Release a lock by deleting its znode."""
        self._update("release", path, None, {}, lambda: self._kazoo.delete_async(path))

    def owner(self, path: str) -> int | None:
        """Return the session that owns an ephemeral znode: 0 if there is no such znode, None if the request fails."""
        answer = self._ask("owner", path, None, {}, lambda: self._kazoo.exists_async(path), False)
        if answer is None:
            return None
        return 0 if answer.stat is None else int(answer.stat.ephemeralOwner)

    # --- outcomes -----------------------------------------------------------------------------------------------------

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
        """Send a request and record its outcome. Return None unless it succeeded."""
        try:
            with self._in_use:
                if self.lost.is_set():
                    # kazoo would send it in a new session, which does not hold this one's lock.
                    return None
                self._note(INVOKE, f, path, value, epochs=epochs or None)
                answer = call().get(timeout=_ANSWER_S)
        except (KazooException, RuntimeError, self._kazoo.handler.timeout_exception) as error:
            if isinstance(error, SessionExpiredError):
                # kazoo checks for expiry only when it connects, and a server may keep an expired session's connection.
                self.lost.set()
            refusal = _REFUSALS.get(type(error))
            in_doubt = changes and refusal is None
            self._note(INFO if in_doubt else FAIL, f, path, error=refusal or type(error).__name__, epochs=self._own())
            if in_doubt:
                self._process.retire()
            return None
        stat = _stat(answer)
        result = int(answer[0]) if f in ("read", "sync-read") else value
        self._note(
            OK,
            f,
            path,
            result,
            epochs={
                **self._own(),
                **({} if stat is None else {"version": stat.version, "zxid": stat.mzxid, "owner": stat.ephemeralOwner}),
            },
        )
        return _Answer(stat)

    def _own(self) -> dict[str, int]:
        """Return the session id in the form of an event's epochs: {"session": id}.

        Returns {} once the session is lost, because kazoo then opens a new one by itself, which has another id.
        """
        return {} if self.id is None or self.lost.is_set() else {"session": self.id}

    def _note(
        self,
        type_: str,
        f: str,
        path: str | None,
        value: Any = None,
        error: str | None = None,
        epochs: dict[str, int] | None = None,
    ) -> None:
        self._recorder.client(
            time_us=0, type_=type_, f=f, process=self._process.number, key=path, value=value, error=error, epochs=epochs
        )


def _version(answer: _Answer | None) -> int | None:
    return None if answer is None or answer.stat is None else int(answer.stat.version)


def _stat(answer: Any) -> ZnodeStat | None:
    """Return the znode's stat from a result. `exists` returns it alone; `create` and `get` return it second."""
    if isinstance(answer, ZnodeStat):
        return answer
    return answer[1] if isinstance(answer, tuple) else None


def _end_session(servers: str, credentials: Credentials) -> bool:
    """Close another client's session, which looks like an expiry to it. Return whether an open session was closed.

    The owner may take the session back before the close is sent. So the session counts as closed only when a server
    hands out another one in its place.
    """
    for attempt in range(_CLOSE_ATTEMPTS):
        given = _take_and_close(servers, credentials)
        if given != credentials:
            return attempt > 0 and given is not None
    return False


def _take_and_close(servers: str, credentials: Credentials) -> Credentials | None:
    """Connect with the credentials, then close the session. Return the session that was granted, or None."""
    kazoo = KazooClient(servers, client_id=credentials, timeout=TIMEOUT_S, logger=QUIET, handler=_Threads())
    try:
        return _first_session(kazoo).result(TIMEOUT_S)
    except TimeoutError:
        return None
    finally:
        kazoo.stop()
        kazoo.close()


def _first_session(kazoo: KazooClient) -> Future[Credentials]:
    """Start connecting. Return a future of the credentials, which kazoo exposes only while it is connected."""
    first: Future[Credentials] = Future()

    def note(state: str) -> None:
        if state == KazooState.CONNECTED and not first.done():
            first.set_result(kazoo.client_id)

    kazoo.add_listener(note)
    kazoo.start_async()
    return first
