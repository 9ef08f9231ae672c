"""The clients of an ensemble. Each writes and reads znodes, and takes and releases locks, in a random order.

A client has one session at a time, and opens a new one when the old one has expired. Clients switch to new znodes every
few seconds, which keeps the check fast. At the end, all znodes are read on every server.
"""

import threading
import time
from collections.abc import Callable, Sequence

from kazoo.client import KazooClient
from kazoo.exceptions import KazooException

from fencepost.harness.engines.servers.server_host import ServerError
from fencepost.harness.runtime.deadlines import stop_clients
from fencepost.harness.tools.real_time.hosts.host import Host
from fencepost.harness.tools.real_time.zookeeper.ensemble import Ensemble
from fencepost.harness.tools.real_time.zookeeper.session import QUIET, ProcessId, ZooKeeperSession
from fencepost.histories.vocabulary import Heal
from fencepost.model.kernel.randomness import Stream

_ROOT = "/fencepost"
#: How long the same znodes are used, and how many registers there are at a time.
_PERIOD_US, _REGISTERS = 5_000_000, 3
#: The pause between two operations. A client does about 150 a second.
_REST_S = 0.005
_POLL_INTERVAL_S = 0.2
_PREPARE_S = 60
_WORK = (("write", 30), ("compare-and-set", 20), ("read", 30), ("sync-read", 15), ("lock", 5))


class ZooKeeperClients:
    """All clients of a run. Implements `run.execution.Clients`.

    duration_us: the length of the fault period.
    """

    def __init__(self, ensemble: Ensemble, seed: int, duration_us: int) -> None:
        self._ensemble = ensemble
        self._periods = duration_us // _PERIOD_US + 1
        self._clients = [
            _ZooKeeperClient(index, ensemble.host(node), ensemble, Stream(seed, f"client {index}"), self._periods)
            for index, node in enumerate(ensemble.client_ids)
        ]
        self._threads: list[threading.Thread] = []

    def prepare(self) -> None:
        """Create the registers' znodes. Raises ServerError."""
        kazoo = KazooClient(self._ensemble.connect_string, logger=QUIET)
        try:
            kazoo.start(timeout=_PREPARE_S)
            for period in range(self._periods):
                for path in _registers(period):
                    kazoo.create_async(path, b"0", makepath=True).get(timeout=_PREPARE_S)
        except (KazooException, kazoo.handler.timeout_exception) as error:
            raise ServerError(
                f"the znodes of the run cannot be created ({type(error).__name__})",
                self._ensemble.host(self._ensemble.zookeepers[0]),
            ) from None
        finally:
            kazoo.stop()
            kazoo.close()

    def start(self) -> None:
        self._threads = [client.start() for client in self._clients]

    def begin_recovery(self) -> None:
        heal = next(event for event in reversed(self._ensemble.recorder.events) if isinstance(event, Heal))
        # Share the servers among the clients, at least one each. `outside` has those that a fault has removed for good.
        servers = [node for node in self._ensemble.zookeepers if node not in heal.outside]
        for index, client in enumerate(self._clients):
            client.visit(servers[index :: len(self._clients)] or [servers[index % len(servers)]])

    @property
    def have_ended(self) -> bool:
        return all(client.ended.is_set() for client in self._clients)

    def stop(self, limit_s: float) -> list[str]:
        for client in self._clients:
            client.ended.set()
        return stop_clients(self._threads, lambda number: self._clients[number].failure, limit_s)

    def afterwards(self) -> None:
        """Do nothing: there are no final requests."""


def _registers(period: int) -> list[str]:
    return [f"{_ROOT}/{period}-{register}" for register in range(_REGISTERS)]


class _ZooKeeperClient:
    """One ZooKeeper client, which reads, writes and takes locks in its own thread.

    ended: set when it has done its final reads, or must stop.
    failure: the exception that ended it, which is a bug in Fencepost.
    """

    def __init__(self, index: int, host: Host, ensemble: Ensemble, rng: Stream, periods: int) -> None:
        self.ended = threading.Event()
        self.failure: Exception | None = None
        self._healed = threading.Event()
        self._to_visit: Sequence[int] = ()
        self._host = host
        self._ensemble = ensemble
        self._rng = rng
        self._periods = periods
        self._process = ProcessId(index, len(ensemble.client_ids))
        self._versions: dict[str, int] = {}
        self._written = 0
        self._locks: dict[str, None] = {}
        #: The sessions that the client knows to have expired.
        self._expired: dict[int | None, None] = {}

    def start(self) -> threading.Thread:
        """Start the client in a thread on its host."""
        return self._host.start_thread(self._run_guarded)

    def visit(self, servers: Sequence[int]) -> None:
        """End the workload, and read all znodes on each of these servers."""
        self._to_visit = servers
        self._healed.set()

    def _run_guarded(self) -> None:
        try:
            self._run_client()
        except Exception as failure:
            self.failure = failure
        self.ended.set()

    def _run_client(self) -> None:
        while not (self._healed.is_set() or self.ended.is_set()):
            self._in_session(self._ensemble.connect_string, self._work)
        for server in self._to_visit:
            while not self.ended.is_set() and not self._in_session(self._ensemble.address(server), self._read_all):
                pass

    def _in_session(self, servers: str, work: Callable[[ZooKeeperSession], bool]) -> bool:
        """Run `work` in a new session. Return its result, or False if no session could be opened."""
        with ZooKeeperSession(servers, self._process, self._ensemble.recorder) as session:
            is_done = False
            if session.connect(self.ended.is_set):
                self._ensemble.sessions[self._host.node_id] = session
                is_done = work(session)
            if session.lost.is_set():
                self._expired[session.id] = None
            return is_done

    def _work(self, session: ZooKeeperSession) -> bool:
        while not (session.lost.is_set() or self.ended.is_set() or self._healed.is_set()):
            self._do(session, self._rng.weighted(_WORK))
            time.sleep(_REST_S)
        return True

    def _do(self, session: ZooKeeperSession, work: str) -> None:
        period = min(self._ensemble.now_us // _PERIOD_US, self._periods - 1)
        path = self._rng.choice(_registers(period))
        if work == "lock":
            self._take_lock(session, f"{_ROOT}/lock-{period}")
        elif work == "read":
            self._learn(path, session.read(path))
        elif work == "sync-read":
            self._learn(path, session.sync_read(path))
        else:
            expected = self._versions.get(path, 0) if work == "compare-and-set" else None
            self._learn(path, self._write(session, path, expected))

    def _write(self, session: ZooKeeperSession, path: str, expected: int | None = None) -> int | None:
        """Write a unique value."""
        self._written += 1
        value = self._written * 1_000 + self._process.client
        if expected is None:
            return session.write(path, value)
        return session.compare_and_set(path, value, expected)

    def _learn(self, path: str, version: int | None) -> None:
        if version is not None:
            self._versions[path] = version

    def _take_lock(self, session: ZooKeeperSession, path: str) -> None:
        """Take the lock if it is free, renew it a few times, and release it."""
        version = session.acquire(path)
        self._locks[path] = None
        for _ in range(self._rng.between(1, 5)):
            if version is None:
                return
            time.sleep(_REST_S)
            version = session.renew(path, version)
        if version is not None:
            session.release(path)

    def _read_all(self, session: ZooKeeperSession) -> bool:
        """Write once, then read all registers. The write ensures that the reads are not stale."""
        if self._write(session, _registers(self._periods - 1)[0]) is None:
            return False
        paths = [path for period in range(self._periods) for path in _registers(period)]
        return all(session.read(path) is not None for path in paths) and self._sees_free_locks(session)

    def _sees_free_locks(self, session: ZooKeeperSession) -> bool:
        """Wait until no lock belongs to an expired session. ZooKeeper may release it late (see `client_locks`)."""
        for path in self._locks:
            while (owner := session.owner(path)) is None or owner in self._expired:
                if self.ended.wait(_POLL_INTERVAL_S) or session.lost.is_set():
                    return False
        return True
